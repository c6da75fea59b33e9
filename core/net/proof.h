/* Whether the other end of a connection is the node that it says it is.
 *
 * Raft thread.  Each call judges anew, so a certificate that has expired or was revoked meanwhile no
 * longer proves anything. */
#ifndef NET_PROOF_H
#define NET_PROOF_H

#include <stdbool.h>
#include <stddef.h>

#include "plugin/transport.h"

typedef void proof_certificate_fn(void *ctx, const struct dkv_certificate *certificate);

/* True also for a transport that cannot prove names: then nobody on the network must be able to reach the
 * port (peer.insecure).  Else why_out has a sentence. */
bool proof_holds(struct dkv_transport *transport, struct bufferevent *bev, const char *name,
                 struct dkv_certificate *certificate_out, char *why_out, size_t size);

#endif
