#include "node/serve/client_port.h"

#include <stdio.h>

#include "base/clock.h"
#include "trust/trust.h"

static struct dkv_transport *transport_of(const struct client_port *port)
{
    return port->transport;
}

static int wrap(void *ctx, struct event_base *base, evutil_socket_t fd,
                struct bufferevent **bev_out, struct dkv_error *err)
{
    const struct client_port *port = ctx;
    bool is_grpc = port->speaks_grpc && (port->transport->caps & DKV_CAP_GRPC) != 0;
    int role = is_grpc ? DKV_ROLE_GRPC_SERVER : DKV_ROLE_HTTP_SERVER;
    int status = port->transport->ops->wrap(port->transport, base, fd, role, NULL, bev_out, err);

    if (status == DKV_OK || status == DKV_PENDING)
        *bev_out = transport_adapt(*bev_out);
    return status;
}

static void flush(void *ctx, struct bufferevent *bev)
{
    (void)transport_flush(transport_of(ctx), bev);
}

static int end(void *ctx, struct bufferevent *bev)
{
    return transport_of(ctx)->ops->end(transport_of(ctx), transport_plugin_bev(bev));
}

static bool identify(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out)
{
    struct dkv_transport *transport = transport_of(ctx);
    struct trust *trust = ((struct client_port *)ctx)->trust;
    struct dkv_peer peer = {.flags = 0};

    if (transport->ops->peer(transport, transport_plugin_bev(bev), &peer) != DKV_OK)
        return false;
    if ((peer.flags & DKV_PEER_VERIFIED) != 0) {
        (void)snprintf(name_out, HTTP_IDENTITY_MAX, "%s", peer.name);
        (void)snprintf(common_name_out, HTTP_IDENTITY_MAX, "%s", peer.common_name);
        *id_out = peer.certificate.id;
        if (trust != NULL && peer.certificate.not_after != 0)
            trust_note_client(trust, &peer.certificate, clock_wall_s());
    }
    return true;
}

static bool is_revoked(void *ctx, const struct dkv_certificate_id *id)
{
    return trust_is_revoked(((struct client_port *)ctx)->trust, id);
}

static void explain(void *ctx, struct bufferevent *bev, struct dkv_error *why_out)
{
    transport_of(ctx)->ops->explain(transport_of(ctx), transport_plugin_bev(bev), why_out);
}

struct http_transport client_port_transport(struct client_port *port)
{
    const struct dkv_transport *transport = port->transport;

    return (struct http_transport){
        .ctx = port,
        .wrap = wrap,
        .flush = transport->ops->flush == NULL ? NULL : flush,
        .end = transport->ops->end == NULL ? NULL : end,
        .identify = transport->caps & DKV_CAP_PEER_NAME ? identify : NULL,
        .epoch = port->trust == NULL ? NULL : trust_epoch(port->trust),
        .is_revoked = is_revoked,
        .explain = transport->ops->explain == NULL ? NULL : explain,
        .is_encrypted = (transport->caps & DKV_CAP_ENCRYPTED) != 0,
    };
}
