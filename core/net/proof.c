#include "net/proof.h"

#include <stdio.h>
#include <string.h>

bool proof_holds(struct dkv_transport *transport, struct bufferevent *bev, const char *name,
                 struct dkv_certificate *certificate_out, char *why_out, size_t size)
{
    struct dkv_peer peer = {.flags = 0};
    int status;

    if (!(transport->caps & DKV_CAP_PEER_NAME))
        return true;
    snprintf(peer.name, sizeof(peer.name), "%s", name); /* a certificate may have several */
    status = transport->ops->peer(transport, transport_plugin_bev(bev), &peer);
    *certificate_out = peer.certificate;
    if (status != DKV_OK || !(peer.flags & DKV_PEER_VERIFIED))
        snprintf(why_out, size, "it does not prove that it is node %s%s%s", name,
                 peer.detail[0] == '\0' ? "" : ": ", peer.detail);
    else if (strcmp(peer.name, name) != 0)
        snprintf(why_out, size, "its certificate names %s, not node %s", peer.name, name);
    else
        return true;
    return false;
}
