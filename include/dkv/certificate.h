/* How a transport describes a certificate to the daemon.  Since ABI 1.3. */
#ifndef DKV_CERTIFICATE_H
#define DKV_CERTIFICATE_H

#include <stdint.h>

#define DKV_KEY_HASH_BYTES 32u /* the SHA-256 of the bits of a public key */
#define DKV_SERIAL_BYTES   20u

/* Two CAs may have the same name and use the same serials, so an issuer is known by its key. */
struct dkv_certificate_id {
    uint8_t issuer_key[DKV_KEY_HASH_BYTES]; /* zeros if the issuer is not known */
    uint8_t serial[DKV_SERIAL_BYTES];       /* big-endian; a longer one is hashed */
};

struct dkv_certificate {
    int64_t not_before, not_after; /* seconds since 1970; not_after is 0 if there is none */
    struct dkv_certificate_id id;
    uint32_t reserved;
    uint8_t key[DKV_KEY_HASH_BYTES];
    uint8_t root_key[DKV_KEY_HASH_BYTES]; /* of the last certificate of its chain */
    char name[256], issuer[128];          /* for people, in UTF-8 */
};

enum dkv_certificate_kind {
    DKV_CERTIFICATE_OWN = 1,
    DKV_CERTIFICATE_ISSUER = 2,    /* a CA above that one */
    DKV_CERTIFICATE_NODE_CA = 3,   /* is trusted to sign nodes */
    DKV_CERTIFICATE_CLIENT_CA = 4, /* is trusted to sign clients */
    /* An entry of a revocation list, of which only `id` is set.  The daemon keeps it for good and
     * passes it to all nodes, so the list's signature must have been checked. */
    DKV_CERTIFICATE_REVOKED = 5
};

/* Borrows the certificate during the call. */
typedef void dkv_certificate_fn(void *ctx, int kind, const struct dkv_certificate *certificate);

#endif
