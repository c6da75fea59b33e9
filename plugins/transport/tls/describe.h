/* Describes certificates and revocation lists to the daemon.  Any thread. */
#ifndef TLS_DESCRIBE_H
#define TLS_DESCRIBE_H

#include "keyring.h"

/* A chain begins with its leaf, which has depth 0, and each certificate is signed by the next. */
struct dkv_certificate_id describe_id(const STACK_OF(X509) * chain, int depth);
void describe_certificate(const STACK_OF(X509) * chain, int depth,
                          struct dkv_certificate *certificate_out);
/* Appends the name and the serial of a refused certificate to the reason, in ASCII. */
void describe_refused(const X509 *cert, char *why, size_t size);
/* As dkv_transport_ops.certificates. */
void describe_keyring(const struct keyring *keyring, dkv_certificate_fn *each, void *ctx);

#endif
