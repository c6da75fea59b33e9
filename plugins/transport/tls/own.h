/* The node's own certificate: reads it with its key and chain, and checks it for the roles that it
 * serves.  Called while a keyring is built; may block. */
#ifndef TLS_OWN_H
#define TLS_OWN_H

#include "keyring.h"

/* Fills own, others and key.  The leaf is the certificate that matches the key, wherever it stands in
 * the file. */
int own_read(struct keyring *keyring, const struct tls_options *options, struct dkv_error *err);
/* Needs the trust stores.  Sorts `others` from the leaf upwards, adds the intermediate CAs that only
 * `ca` has, and fills expires. */
int own_check(struct keyring *keyring, const struct tls_options *options, struct dkv_error *err);
/* True if the certificate says where to download its issuer, as those of public CAs do, and the chain
 * lacks that issuer. */
bool own_lacks_intermediate(const struct keyring *keyring);

#endif
