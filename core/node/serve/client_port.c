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
    struct dkv_transport *transport = transport_of(ctx);

    return transport->ops->wrap(transport, base, fd, DKV_ROLE_HTTP_SERVER, NULL, bev_out, err);
}

static int wrap_grpc(void *ctx, struct event_base *base, evutil_socket_t fd,
                     struct bufferevent **bev_out, struct dkv_error *err)
{
    struct dkv_transport *transport = transport_of(ctx);

    return transport->ops->wrap(transport, base, fd, DKV_ROLE_GRPC_SERVER, NULL, bev_out, err);
}

static void flush(void *ctx, struct bufferevent *bev)
{
    struct dkv_transport *transport = transport_of(ctx);

    (void)transport->ops->flush(transport, bev);
}

static int end(void *ctx, struct bufferevent *bev)
{
    struct dkv_transport *transport = transport_of(ctx);

    return transport->ops->end(transport, bev);
}

static bool identify(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out)
{
    struct dkv_transport *transport = transport_of(ctx);
    struct trust *trust = ((struct client_port *)ctx)->trust;
    struct dkv_peer peer = {.flags = 0};

    if (transport->ops->peer(transport, bev, &peer) != DKV_OK)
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
    struct dkv_transport *transport = transport_of(ctx);

    transport->ops->explain(transport, bev, why_out);
}

struct http_transport client_port_transport(struct client_port *port)
{
    const struct dkv_transport *transport = port->transport;

    return (struct http_transport){
        .ctx = port,
        .wrap = port->speaks_grpc && (transport->caps & DKV_CAP_GRPC) != 0 ? wrap_grpc : wrap,
        .flush = transport->ops->flush == NULL ? NULL : flush,
        .end = transport->ops->end == NULL ? NULL : end,
        .identify = transport->caps & DKV_CAP_PEER_NAME ? identify : NULL,
        .epoch = port->trust == NULL ? NULL : trust_epoch(port->trust),
        .is_revoked = is_revoked,
        .explain = transport->ops->explain == NULL ? NULL : explain,
        .is_encrypted = (transport->caps & DKV_CAP_ENCRYPTED) != 0};
}
