/* The service Lease.  etcd counts in seconds, and dkv in milliseconds. */
#include <event2/buffer.h>

#include "api/etcd/methods.h"
#include "service/leases.h"
#include "service/rights.h"

enum { TTL_MIN_S = 2, MS_PER_S = 1000 };

struct lease {
    struct service_lease base;
    struct evbuffer *items; /* packed keys or leases; NULL if the method has none */
    bool lacks_memory;
};

static void fini(struct rpc *rpc)
{
    struct lease *lease = rpc->state;

    service_lease_fini(&lease->base);
    if (lease->items != NULL)
        evbuffer_free(lease->items);
}

static struct lease *begin(struct rpc *rpc, int64_t id)
{
    static const struct rpc_hooks hooks = {.fini = fini};
    struct lease *lease =
        rpc->state != NULL ? rpc->state : rpc_add_state(rpc, sizeof(*lease), &hooks);

    lease->base.id = (uint64_t)id;
    lease->base.txn.awaits_apply = true;
    return lease;
}

static Pb__LeaseResponse response_for(const struct rpc *rpc, uint64_t revision, Pb__Header *header)
{
    const struct lease *lease = rpc->state;
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;

    response.header = rpc_header(rpc, revision, header);
    response.id = (int64_t)lease->base.id;
    return response;
}

/* The native API grants less than a second too, and to clients 0 means that the lease has ended. */
static int64_t granted_s(const struct lease *lease)
{
    return lease->base.ttl_ms < MS_PER_S ? 1 : (int64_t)(lease->base.ttl_ms / MS_PER_S);
}

static void add_item(struct service_lease *base, const void *message)
{
    struct lease *lease = container_of(base, struct lease, base);
    struct rpc *rpc = rpc_of(base->op);

    lease->lacks_memory |= !rpc_may_hold(rpc, 0);
    if (!lease->lacks_memory)
        message_add(lease->items, message);
    rpc_set_state_bytes(rpc, evbuffer_get_length(lease->items));
}

/* --- grant and revoke --- */

static void on_granted(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    const struct lease *lease = rpc->state;
    Pb__LeaseResponse response;
    Pb__Header header;

    if (!rpc_goes_on(rpc, status))
        return;
    response = response_for(rpc, lease->base.txn.result.revision, &header);
    response.ttl = granted_s(lease);
    rpc_send(rpc, &response, NULL);
}

void etcd_lease_grant(struct rpc *rpc)
{
    const Pb__GrantRequest *request = rpc->request;
    uint64_t ttl_s = request->ttl < TTL_MIN_S ? TTL_MIN_S : (uint64_t)request->ttl;
    struct lease *lease;

    if (!rpc_goes_on(rpc, ttl_s > KV_TTL_MS_MAX / MS_PER_S ? SERVICE_ETTL : DKV_OK))
        return;
    lease = begin(rpc, request->id);
    lease->base.ttl_ms = ttl_s * MS_PER_S;
    service_lease_grant(&rpc->op, &lease->base, on_granted);
}

static void on_revoked(struct service_op *op, int status)
{
    const struct lease *lease = rpc_of(op)->state;

    if (rpc_goes_on(rpc_of(op), status))
        rpc_send_header(rpc_of(op), lease->base.txn.result.revision);
}

void etcd_lease_revoke(struct rpc *rpc)
{
    const Pb__Lease *request = rpc->request;

    service_lease_revoke(&rpc->op, &begin(rpc, request->id)->base, on_revoked);
}

/* --- keep-alive --- */

static void on_renewed(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    Pb__LeaseResponse response;
    Pb__Header header;

    if (!rpc_goes_on(rpc, status == SERVICE_ENO_LEASE ? DKV_OK : status))
        return;
    response = response_for(rpc, 0, &header);
    response.ttl = status == DKV_OK ? granted_s(rpc->state) : 0;
    rpc_send(rpc, &response, NULL);
    rpc_next(rpc);
}

/* The stream may be older than a change of access.mode, or the end of its token. */
void etcd_lease_keep_alive(struct rpc *rpc)
{
    const Pb__Lease *request = rpc->request;

    if (rpc_goes_on(rpc, service_admit(&rpc->op, rpc->method->needs)))
        service_lease_renew(&rpc->op, &begin(rpc, request->id)->base, on_renewed);
}

/* --- reading --- */

static void add_key(struct service_lease *base, struct dkv_slice key)
{
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;
    ProtobufCBinaryData bytes = message_bytes(key);

    response.n_keys = 1;
    response.keys = &bytes;
    add_item(base, &response);
}

static void on_read(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    const struct lease *lease = rpc->state;
    Pb__LeaseResponse response;
    Pb__Header header;

    if (lease->lacks_memory)
        status = DKV_ENOMEM;
    if (!rpc_goes_on(rpc, status == SERVICE_ENO_LEASE ? DKV_OK : status))
        return;
    response = response_for(rpc, 0, &header);
    response.ttl = status == DKV_OK ? (int64_t)(lease->base.remaining_ms / MS_PER_S) : -1;
    response.grantedttl = status == DKV_OK ? granted_s(lease) : 0;
    rpc_send(rpc, &response, lease->items);
}

void etcd_lease_time_to_live(struct rpc *rpc)
{
    const Pb__TimeToLiveRequest *request = rpc->request;
    struct lease *lease = begin(rpc, request->id);

    lease->base.is_public = true;
    if (request->keys) {
        lease->items = message_buffer_new();
        lease->base.key = add_key;
    }
    service_lease_read(&rpc->op, &lease->base, on_read);
}

static void add_lease(struct service_lease *base)
{
    Pb__LeasesResponse response = PB__LEASES_RESPONSE__INIT;
    Pb__Lease lease = PB__LEASE__INIT, *one = &lease;

    lease.id = (int64_t)base->id;
    response.n_leases = 1;
    response.leases = &one;
    add_item(base, &response);
}

static void on_listed(struct service_op *op, int status)
{
    Pb__LeasesResponse response = PB__LEASES_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const struct lease *lease = rpc->state;
    Pb__Header header;

    if (!rpc_goes_on(rpc, lease->lacks_memory ? DKV_ENOMEM : status))
        return;
    response.header = rpc_header(rpc, 0, &header);
    rpc_send(rpc, &response, lease->items);
}

void etcd_lease_list(struct rpc *rpc)
{
    struct lease *lease = begin(rpc, 0);

    lease->items = message_buffer_new();
    lease->base.item = add_lease;
    service_lease_list(&rpc->op, &lease->base, on_listed);
}
