/* Configures OpenSSL for each role: protocol versions, ciphers, groups, ALPN and session tickets.
 * Called while a keyring is built.  `path` is that of the option cert, for messages. */
#ifndef TLS_CONTEXT_H
#define TLS_CONTEXT_H

#include "keyring.h"

/* Fills keyring->ciphers.  `wanted` may narrow and reorder the default, or be NULL. */
int context_choose_ciphers(struct keyring *keyring, const char *wanted, struct dkv_error *err);
/* Fills keyring->contexts for the roles that the keyring serves. */
int context_make_all(struct keyring *keyring, const char *path, struct dkv_error *err);
/* Runs a handshake in memory with each allowed protocol version, so that a key which one of them
 * cannot use is refused before a client finds out. */
int context_try(const struct keyring *keyring, const char *path, struct dkv_error *err);

#endif
