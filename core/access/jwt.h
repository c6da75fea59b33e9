/* Verifies JSON Web Tokens that others have signed.  A key serves any thread, a verifier one. */
#ifndef ACCESS_JWT_H
#define ACCESS_JWT_H

#include "access/users.h"

struct jwt_key;
struct jwt_verifier;

struct jwt_claims {
    char user[ACCESS_USER_NAME_MAX + 1];
    int64_t not_before_s, expires_s, revision; /* 0: absent */
};

enum jwt_verdict { JWT_SIGNED, JWT_REFUSED, JWT_BUSY };

/* Takes a public key or a certificate. */
int jwt_key_new(struct dkv_slice pem, struct jwt_key **key_out, struct dkv_error *err);
void jwt_key_free(struct jwt_key **key);

/* Borrows the key.  The result is released with free(). */
struct jwt_verifier *jwt_verifier_new(const struct jwt_key *key);
/* Checks only the signature.  JWT_BUSY: verifying has used up its share of the thread's time. */
enum jwt_verdict jwt_verify(struct jwt_verifier *verifier, struct dkv_slice text);

bool jwt_is_shaped(struct dkv_slice text);
/* Does not check the signature. */
bool jwt_read_claims(struct dkv_slice text, struct jwt_claims *claims_out);

#endif
