/* What the files said when they were read: who we are and whom we trust.  Never changed, so any thread
 * reads it without a lock; a reload makes another one, and connections keep the one they began with. */
#ifndef TLS_KEYRING_H
#define TLS_KEYRING_H

#include <openssl/ssl.h>

#include "tls.h"

struct keyring {
    atomic_uint references;
    char *cluster, *node;
    struct socket_options socket; /* no file, but of the same moment */
    SSL_CTX *contexts[4];         /* by role: DKV_ROLE_* - 1 */
    X509_STORE *nodes, *clients;  /* who signs them, and what was revoked */
    int64_t client_certs;         /* enum client_certs */
    X509 *own;
    STACK_OF(X509) * others; /* between it and the CA */
    EVP_PKEY *key;
    int64_t expires;  /* seconds since 1970: the first certificate from our own up to the CA */
    int64_t crl_next; /* when the revocation list should be replaced, or 0 */
};

/* Reads the files and checks that this node could prove itself with them.  May block. */
int keyring_open(const struct tls_options *options, const char *cluster, const char *node,
                 struct keyring **keyring_out, struct dkv_error *err);
/* Gives one that differs from `old` only by the revocation lists of the options.  They may revoke this node too.
 * May block. */
int keyring_with_lists(const struct keyring *old, const struct tls_options *options,
                       struct keyring **keyring_out, struct dkv_error *err);
struct keyring *keyring_ref(struct keyring *keyring);
void keyring_unref(struct keyring *keyring);

#endif
