/* The secret half of a token: 256 random bits as text, of which dkv keeps only the SHA-256.
 *
 * Pure functions but for the random numbers; any thread. */
#ifndef ACCESS_SECRET_H
#define ACCESS_SECRET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "dkv/types.h"

#define ACCESS_SECRET_LEN 47u /* "dkv_" and 43 characters of base64url */

struct access_hash {
    uint8_t bytes[32];
};

/* With a NUL behind it.  False if the system gives no random numbers. */
bool access_secret_make(char text_out[ACCESS_SECRET_LEN + 1]);
void access_secret_encode(const struct access_hash *bits, char text_out[ACCESS_SECRET_LEN + 1]);
/* Whether it looks like one that was made here. */
bool access_secret_is(struct dkv_slice text);
void access_hash_of(struct dkv_slice text, struct access_hash *hash_out);
/* In a time that does not depend on where they differ. */
bool access_hash_equal(const struct access_hash *a, const struct access_hash *b);

#endif
