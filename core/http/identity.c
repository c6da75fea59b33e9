/* Who is at the other end of an encrypted connection, and why one did not come about. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/refusals.h"
#include "base/slice.h"
#include "http/connection.h"
#include "http/server.h"

void http__conn_identify(struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;
    char name[HTTP_IDENTITY_MAX] = "", common_name[HTTP_IDENTITY_MAX] = "";
    bool is_lost;

    conn->proved_us = conn->server->now_us;
    if (transport->identify == NULL)
        return;
    if (transport->epoch != NULL)
        conn->proved_epoch = *transport->epoch;
    is_lost =
        !transport->identify(transport->ctx, conn->bev, name, common_name, &conn->certificate) ||
        (conn->identity != NULL && strcmp(conn->identity, name) != 0);
    if (conn->identity == NULL && name[0] != '\0')
        conn->identity = xstrdup(name);
    if (conn->common_name == NULL && common_name[0] != '\0')
        conn->common_name = xstrdup(common_name);
    if (conn->holder->identity[0] == '\0')
        (void)pool_holder_identify(conn->holder, slice_of(name[0] != '\0' ? name : common_name));
    if (is_lost) {
        http__conn_tell_failed(conn);
        http__conn_kill(conn);
    }
}

/* A returning node learns of old revocations just before it serves, and the sweep comes later. */
struct http_client http__conn_client(const struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;

    if (transport->epoch != NULL && *transport->epoch != conn->proved_epoch &&
        transport->is_revoked(transport->ctx, &conn->certificate))
        return (struct http_client){conn->holder->address, "", NULL, conn->stall_us};
    return (struct http_client){conn->holder->address, conn->identity != NULL ? conn->identity : "",
                                conn->common_name, conn->stall_us};
}

void http__conn_tell_failed(struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;
    struct dkv_error why = {0};
    char text[sizeof(why.text) + ADDRESS_TEXT_SIZE + 40];

    if (transport->explain != NULL)
        transport->explain(transport->ctx, conn->bev, &why);
    if (why.status == DKV_EPERM) {
        refusals_tell(REFUSED_CLIENT, conn->holder->address, why.text);
        return;
    }
    snprintf(text, sizeof(text), "a connection from %s has failed: %s", conn->holder->address,
             why.text[0] == '\0' ? "it ended before it was encrypted" : why.text);
    http__server_warn(conn->server, text);
}
