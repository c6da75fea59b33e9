/* Requests wait here while the node has no revision that it may put into a header, or lacks the
 * newest tokens and users. */
#include <stdlib.h>

#include "api/etcd/wire/rpc.h"
#include "overload/warning.h"
#include "service/read/revisions.h"

/* A write has a revision of its own.  Streams decide for each request, and clients need the member
 * list to find another node. */
static bool needs_revision(const struct rpc_method *method)
{
    if (method->needs == NEEDS_WRITE || method->kind == RPC_BIDIRECTIONAL ||
        method->response == &pb__member_list_response__descriptor)
        return false;
    return method->is_data ||
           protobuf_c_message_descriptor_get_field_by_name(method->response, "header") != NULL;
}

/* Status and Authenticate matter most on a node in trouble, so they go without a revision there. */
static bool may_omit_revision(const struct rpc_method *method)
{
    return !method->is_data && method->needs != NEEDS_LEASES &&
           method->response != &pb__lease_response__descriptor;
}

/* etcd's clients do not repeat a write that is refused just after a start or `auth enable`.  They do
 * reopen streams of watches and renewals, which another node then serves sooner. */
int rpc__admit(struct rpc *rpc)
{
    /* A stream of watches needs no token to begin, but a valid one vouches for the connection. */
    bool is_optional = rpc->method->outlives_input;
    int status = service_admit(&rpc->op, is_optional ? NEEDS_TOKEN : rpc->method->needs);

    /* Each watch of a stream is admitted by itself, perhaps much later. */
    if (!is_optional)
        rpc__log_client(rpc);
    if (status == DKV_OK && rpc->transport != NULL &&
        (is_optional || rpc->method->needs != NEEDS_NOTHING)) {
        if (rpc->share != NULL)
            rpc->share->is_authenticated = true;
        if (!pool_holder_identify(rpc->holder, service_caller_name(&rpc->op))) {
            overload_log_refusal(rpc->holder->overdrawn, rpc->holder);
            return DKV_ENOMEM;
        }
    }
    if (is_optional)
        status = service_admit(&rpc->op, NEEDS_NOTHING);
    rpc->awaits_tokens =
        service_awaits_tokens(&rpc->op, status) && rpc->method->kind != RPC_BIDIRECTIONAL;
    if (status == DKV_OK && rpc->lacks_body)
        return SERVICE_ETOKENS_BEHIND;
    return rpc->awaits_tokens ? DKV_OK : status;
}

static void on_confirmed(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);

    if (status != DKV_OK && rpc->transport != NULL) {
        rpc_end(rpc, status);
    } else if (rpc_goes_on(rpc, DKV_OK) &&
               rpc_goes_on(rpc, rpc->is_handled ? SERVICE_ETOKENS_BEHIND : rpc__admit(rpc))) {
        rpc->is_doubted = false;
        rpc_schedule(rpc);
    }
}

static void handle(struct rpc *rpc)
{
    dkv_assert(!rpc->awaits_tokens);
    rpc->is_handled = true;
    rpc->method->handle(rpc);
}

static void on_settled(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    struct service_header header = service_header(op->service);

    if (status != DKV_ECANCELED && may_omit_revision(rpc->method))
        status = DKV_OK;
    else if (status == DKV_EUNCERTAIN && header.leader_id == 0)
        status = DKV_EUNAVAIL;
    if (rpc__is_past_deadline(rpc))
        rpc__end_for_deadline(rpc);
    else if (rpc_goes_on(rpc, status) && rpc_goes_on(rpc, service_admit(op, rpc->method->needs)))
        handle(rpc);
}

/* The node's own barrier may end after this one. */
static void on_caught_up(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);

    if (rpc__is_past_deadline(rpc))
        rpc__end_for_deadline(rpc);
    else if (rpc_goes_on(rpc, status) && rpc_goes_on(rpc, rpc__admit(rpc)))
        rpc__handle_when_settled(rpc);
}

void rpc__handle_when_settled(struct rpc *rpc)
{
    if (rpc->awaits_tokens)
        service_barrier(&rpc->op, on_caught_up);
    else if (service_is_settled(rpc->op.service) || !needs_revision(rpc->method) ||
             (may_omit_revision(rpc->method) && etcd_server_is_leaderless(rpc->server)))
        handle(rpc);
    else
        service_await_settled(&rpc->op, on_settled);
}

void rpc__restart(struct rpc *rpc)
{
    /* A get is answered before the storage has let go of the op. */
    if (rpc->op.is_held) {
        rpc_schedule(rpc);
        return;
    }
    if (rpc->hooks != NULL && rpc->hooks->fini != NULL)
        rpc->hooks->fini(rpc);
    free(rpc->state);
    rpc->state = NULL;
    rpc->hooks = NULL;
    rpc_set_state_bytes(rpc, 0);
    rpc->is_handled = false;
    if (!rpc__acquire(rpc, RPC_FOR_RESPONSE)) {
        if (!rpc__may_keep_input(rpc))
            rpc_end(rpc, DKV_ENOMEM);
        return;
    }
    rpc->must_restart = false;
    rpc->arena.bytes_max += rpc->arena.bytes; /* The plan of a transaction is made again. */
    if (rpc->awaits_tokens)
        service_barrier(&rpc->op, on_caught_up);
    else
        service_await_settled(&rpc->op, on_settled);
}

bool rpc_retry_with_tokens(struct rpc *rpc, int status)
{
    bool may_restart = rpc->is_handled && rpc->method != NULL && rpc->method->kind == RPC_UNARY;

    if (rpc->has_ended || rpc->transport == NULL)
        return false;
    if (status == DKV_ENOMEM && rpc->wanted_bytes > 0) {
        rpc->must_restart = true;
        rpc_schedule(rpc);
        return true;
    }
    if ((may_restart || rpc->input_received == 0) && service_doubts_refusal(&rpc->op, status)) {
        rpc->is_doubted = true;
        service_confirm_refusal(&rpc->op, status, on_confirmed);
        return true;
    }
    if (!may_restart || !service_awaits_tokens(&rpc->op, status))
        return false;
    rpc->op.is_write = false;
    rpc->awaits_tokens = rpc->must_restart = true;
    rpc_schedule(rpc);
    return true;
}

bool rpc_read_goes_on(struct rpc *rpc, uint64_t revision)
{
    dkv_assert(!rpc->op.is_write && !rpc->has_ended && !rpc->has_begun_response);
    if (service_may_show(rpc->op.service, revision))
        return true;
    rpc->must_restart = true;
    rpc_schedule(rpc);
    return false;
}
