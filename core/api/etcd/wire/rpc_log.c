/* The lines of calls in the access log. */
#include <event2/buffer.h>

#include "api/access_log.h"
#include "api/etcd/wire/routes.h"
#include "api/etcd/wire/rpc.h"

void rpc__log_client(struct rpc *rpc)
{
    if (access_log_is_on() && !rpc->has_ended && !rpc->method->is_probe)
        access_log_set_client(&rpc->log_entry, service_client_of(&rpc->op));
}

void rpc_log_login(struct rpc *rpc, const char *secret)
{
    const struct service_credentials shown = {.kind = CREDENTIALS_TOKEN,
                                              .secret = slice_of(secret)};

    if (access_log_is_on() && !rpc->has_ended)
        access_log_set_client(&rpc->log_entry,
                              service_client_by_credentials(rpc->op.service, shown));
}

/* As over HTTP, a response that has begun has the status 200, however it ends. */
static int status_of(const struct rpc *rpc, enum grpc_code code)
{
    if (rpc->http_status != 0)
        return rpc->http_status;
    if (rpc->method != NULL && rpc->method->kind == RPC_SERVER_STREAM &&
        (rpc->has_begun_response || evbuffer_get_length(rpc->output) > 0))
        return 200;
    return code == GRPC_CANCELED ? 0 : etcd_codes[code].http_status;
}

static void write_line(struct rpc *rpc, enum grpc_code code)
{
    const struct rpc_method *method = rpc->method != NULL ? rpc->method : rpc->asked;
    bool has_requests = method != NULL && method->kind == RPC_BIDIRECTIONAL;
    uint64_t since_us = has_requests && rpc->is_busy ? rpc->since_us : rpc->began_us;

    if (method != NULL && method->is_probe)
        return;
    if (!access_log_has_client(rpc->log_entry))
        access_log_set_client(&rpc->log_entry, service_client_by_credentials(
                                                   rpc->op.service, rpc__credentials(&rpc->op)));
    if (rpc->method != NULL && rpc->request != NULL && !rpc->is_logged)
        rpc->server->routes->log_keys(&rpc->log_entry, rpc);
    access_log_write(&rpc->log_entry,
                     &(struct access_result){.api = rpc->stream_id != 0 ? "grpc" : "gateway",
                                             .op = method != NULL ? method->name : NULL,
                                             .address = rpc->holder->address,
                                             .status = status_of(rpc, code),
                                             .code = etcd_codes[code].name,
                                             .duration_us = rpc->server->clock_us() - since_us});
}

void rpc_log_request(struct rpc *rpc, enum grpc_code code)
{
    if (access_log_is_on() && !rpc->has_ended)
        write_line(rpc, code);
    rpc->is_logged = true;
}

/* An error ends a stream in place of the answer to its next request, such as a malformed one. */
static bool is_line_due(const struct rpc *rpc)
{
    return !rpc->is_logged || (rpc->method != NULL && rpc->method->kind == RPC_BIDIRECTIONAL &&
                               rpc->code != GRPC_OK && rpc->code != GRPC_CANCELED);
}

void rpc__log_end(struct rpc *rpc)
{
    if (access_log_is_on() && is_line_due(rpc))
        write_line(rpc, rpc->code);
    if (rpc->log_entry != NULL)
        access_log_discard(&rpc->log_entry);
}

void rpc_log_refused_stream(struct etcd_server *server, const char *address)
{
    const enum grpc_code code =
        server->draining_us != 0 ? GRPC_UNAVAILABLE : GRPC_RESOURCE_EXHAUSTED;
    struct access_entry *entry = NULL;

    if (!access_log_is_on())
        return;
    access_log_write(&entry, &(struct access_result){.api = "grpc",
                                                     .address = address,
                                                     .status = etcd_codes[code].http_status,
                                                     .code = etcd_codes[code].name});
}
