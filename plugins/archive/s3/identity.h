/* Fetches temporary credentials from a provider, and renews them.  Each instance of the plugin has
 * its own, so there is no lock. */
#ifndef S3_IDENTITY_H
#define S3_IDENTITY_H

#include "credentials.h"
#include "http.h"
#include "provider.h"

/* It begins zeroed but for the provider, and its owner wipes it. */
struct identity {
    struct provider provider;
    struct credentials credentials;
    uint64_t asked_ms, renew_ms, expiry_ms; /* on the host's monotonic clock */
};

/* Checks the provider's token without the network.  DKV_EUNAVAIL: its file may come later. */
int identity_check(const struct provider *provider, struct dkv_error *err);

/* Makes identity->credentials valid.  A failed renewal is only logged until they expire. */
int identity_refresh(struct identity *identity, struct http *http, struct dkv_error *err);

/* Replaces credentials that S3 has refused.  False if there are no others to try. */
bool identity_replace(struct identity *identity, struct http *http);

#endif
