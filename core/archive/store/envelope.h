/* The form of an object in the bucket: compressed with zstd, encrypted with AES-256-GCM, and bound
 * to its name.  docs/internals/archive-format.md has the layout.  Any thread. */
#ifndef ARCHIVE_STORE_ENVELOPE_H
#define ARCHIVE_STORE_ENVELOPE_H

#include <stdbool.h>

#include "base/buf.h"

enum {
    ENVELOPE_KEY_BYTES = 32,
    ENVELOPE_KEYS_MAX = 64,
    ENVELOPE_CONTENT_MAX = 15 << 20,
    ENVELOPE_BYTES_MAX = 16 << 20
};

struct envelope_keys {
    /* The first key encrypts.  Unencrypted objects are then refused, because no key vouches for
     * them. */
    bool encrypts;
    size_t count;
    uint8_t items[ENVELOPE_KEYS_MAX][ENVELOPE_KEY_BYTES];
};

/* Both replace the content of `to`. */
int envelope_seal(const struct envelope_keys *keys, const char *name, struct dkv_slice content,
                  struct buf *to, struct dkv_error *err);
/* Decrypts `sealed` in place.  DKV_ECORRUPT: it is truncated, altered or swapped, and the text
 * says which.  ARCHIVE_EKEY: no key fits.  DKV_ENOTSUP: a later version wrote it. */
int envelope_open(const struct envelope_keys *keys, const char *name, struct buf *sealed,
                  struct buf *to, struct dkv_error *err);

#endif
