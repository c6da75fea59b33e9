/* What the files said when they were read: who we are and whom we trust.  Never changed, so any thread
 * reads it without a lock; a reload makes another one, and connections keep the one they began with. */
#ifndef TLS_KEYRING_H
#define TLS_KEYRING_H

#include <openssl/ssl.h>

#include "tls.h"

struct keyring {
    atomic_uint references;
    char *cluster, *node;
    char node_domain[254];        /* "": none */
    uint32_t uses;                /* DKV_USE_*, never 0 */
    struct socket_options socket; /* no file, but of the same moment */
    SSL_CTX *contexts[4];         /* by role: DKV_ROLE_* - 1; NULL if it is not served */
    X509_STORE *nodes, *clients;  /* who signs them, and what was revoked */
    STACK_OF(X509_CRL) * lists;   /* shared with both stores; NULL if there are none */
    int (*is_revoked)(void *ctx, const struct dkv_certificate_id *id); /* the daemon's, or NULL */
    void *revoked_ctx;
    int64_t client_certs; /* enum client_certs */
    char ciphers[256];    /* of TLS 1.2, in the syntax of OpenSSL */
    X509 *own;
    STACK_OF(X509) * others; /* between it and the CA */
    EVP_PKEY *key;
    bool is_signed_by_ca;
    int64_t expires;  /* seconds since 1970: the first certificate from our own up to the CA */
    int64_t crl_next; /* when the revocation list should be replaced, or 0 */
};

/* Reads the files and checks that they work for the roles of args->uses.  May block. */
int keyring_open(const struct dkv_transport_args *args, struct keyring **keyring_out,
                 struct dkv_error *err);
bool keyring_serves(const struct keyring *keyring, int role);
/* Gives one that differs from `old` only by the revocation lists of the options.  They may revoke this node too.
 * May block. */
int keyring_with_lists(const struct keyring *old, const struct tls_options *options,
                       struct keyring **keyring_out, struct dkv_error *err);
struct keyring *keyring_ref(struct keyring *keyring);
void keyring_unref(struct keyring *keyring);

#endif
