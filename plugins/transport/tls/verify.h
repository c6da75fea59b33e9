/* May this peer come in?  The certificate must lead to a CA that is trusted for the role, must be valid
 * now and not revoked, and must name somebody whom the role lets in. */
#ifndef TLS_VERIFY_H
#define TLS_VERIFY_H

#include "identity.h"
#include "keyring.h"

/* Called by OpenSSL in the handshake, for SSL_CTX_set_cert_verify_callback. */
int verify_in_handshake(X509_STORE_CTX *context, void *arg);

/* Judges by what `keyring` says now: chain, dates, revocation and names.  wanted (may be NULL) is whom the
 * peer should be: a node, as in identity.h, or a host for DKV_ROLE_HTTP_CLIENT.  cert is NULL if the peer
 * has shown none.  False: identity_out->why has a sentence. */
bool verify_peer(const struct keyring *keyring, int role, X509 *cert, STACK_OF(X509) * others,
                 const char *wanted, struct identity *identity_out);

/* One purpose of a certificate, X509_PURPOSE_SSL_SERVER or X509_PURPOSE_SSL_CLIENT, against one store.
 * *expires_out (may be NULL): when the first certificate from there up to the CA ends.  False: *why_out has
 * why and chain_error. */
bool verify_chain(X509_STORE *store, int purpose, X509 *cert, STACK_OF(X509) * others,
                  int64_t *expires_out, struct identity *why_out);

/* Checks the dates and the purpose of one certificate of an HTTPS server's chain, without a trust store.
 * The leaf has depth 0.  False: as verify_chain(). */
bool verify_for_https(X509 *cert, int depth, struct identity *why_out);

/* A new empty store with the rules that hold for all of them. */
X509_STORE *verify_store_new(void);

#endif
