/* The service Lease.  etcd counts in seconds, and dkv in milliseconds. */
#include <event2/buffer.h>
#include <stdatomic.h>

#include "api/etcd/handlers/write.h"
#include "api/etcd/methods.h"
#include "base/array.h"
#include "base/minmax.h"
#include "service/txn/leases.h"
#include "service/read/revisions.h"

enum { TTL_MIN_S = 2, MS_PER_S = 1000, BATCH_MAX = 4096, RENEWALS_MAX = 12288 };

struct lease {
    struct service_lease base;
    struct evbuffer *items; /* packed keys; NULL if the method has none */
    bool lacks_memory;
    ARRAY(struct service_renewal) renewals; /* while they are in flight */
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

/* The native API grants less than a second too, and to clients 0 means that the lease has ended. */
static int64_t seconds_of(uint64_t ttl_ms)
{
    return ttl_ms < MS_PER_S ? 1 : (int64_t)(ttl_ms / MS_PER_S);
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
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;

    if (!rpc_goes_on(rpc, etcd_check_applied(op, lease->base.txn.result.revision, status)))
        return;
    response.id = (int64_t)lease->base.id;
    response.ttl = seconds_of(lease->base.ttl_ms);
    rpc_respond(rpc, lease->base.txn.result.revision, &response, NULL);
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

    if (rpc_goes_on(rpc_of(op), etcd_check_applied(op, lease->base.txn.result.revision, status)))
        rpc_send_header(rpc_of(op), lease->base.txn.result.revision);
}

void etcd_lease_revoke(struct rpc *rpc)
{
    const Pb__Lease *request = rpc->request;

    service_lease_revoke(&rpc->op, &begin(rpc, request->id)->base, on_revoked);
}

/* --- keep-alive --- */

/* Of all threads.  The leader limits the requests that its followers may have pending. */
static atomic_size_t renewals_in_flight;

/* Each stream takes at most half of what is free, so that busy ones get equal parts. */
static size_t batch_max(void)
{
    size_t used = atomic_load(&renewals_in_flight);
    size_t half = used < RENEWALS_MAX ? (RENEWALS_MAX - used) / 2 : 0;

    return half < BATCH_MAX ? half : BATCH_MAX;
}

static void add_renewal(struct rpc *rpc)
{
    struct lease *lease = rpc->state;
    const Pb__Lease *request = rpc->request;
    const struct service_renewal renewal = {.id = (uint64_t)request->id, .is_polled = true};

    ARRAY_PUSH(&lease->renewals, renewal);
    atomic_fetch_add(&renewals_in_flight, 1);
    rpc_set_state_bytes(rpc, lease->renewals.count * sizeof(renewal));
}

/* A request that is left behind a batch that waits could be that of a short lease.  So this returns
 * false if the batch has no room for all that have arrived, and the stream must end. */
static bool take_all_arrived(struct rpc *rpc)
{
    const struct lease *lease = rpc->state;
    size_t most = min_u64(lease->renewals.count + batch_max(), BATCH_MAX);

    while (rpc_take_another(rpc)) {
        if (lease->renewals.count == most)
            return false;
        add_renewal(rpc);
    }
    return true;
}

/* On the gateway the wait counts from the request, not from the beginning of the outage. Patroni
 * asks the same node again after an error, and turns to another only after its own time-out. */
static bool may_wait(const struct rpc *rpc, const struct service_renewal *renewal)
{
    bool is_gateway = rpc->share == NULL;

    return is_gateway ? rpc->server->clock_us() - rpc->since_us < renewal->wait_max_us
                      : renewal->may_wait;
}

/* A renewal may be repeated.  As with etcd, a stream then outlasts the loss of the leader, and an
 * outage that is short for each of its leases. */
static bool prepare_repetition(struct rpc *rpc)
{
    const struct lease *lease = rpc->state;
    size_t unavailable = 0, waiting = 0;

    if (rpc->has_ended || rpc->server->draining_us != 0 || service_op_is_overdue(&rpc->op))
        return false;
    for (size_t i = 0; i < lease->renewals.count; i++) {
        if (lease->renewals.at[i].status == DKV_EUNCERTAIN)
            return true;
        unavailable += lease->renewals.at[i].status == DKV_EUNAVAIL;
        waiting += may_wait(rpc, &lease->renewals.at[i]);
    }
    return waiting > 0 && waiting == unavailable && take_all_arrived(rpc);
}

static void send_renewals(struct rpc *rpc, const struct service_renewal *renewals, size_t count)
{
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;
    Pb__Header header;

    response.header = rpc_header(rpc, 0, &header);
    for (size_t i = 0; i < count; i++) {
        int status = renewals[i].status;

        /* After `no leader`, Go's client gives up the leases that require one. */
        if (status == DKV_EUNAVAIL && !etcd_server_is_leaderless(rpc->server))
            status = DKV_ECANCELED;
        if (!rpc_goes_on(rpc, status == SERVICE_ENO_LEASE ? DKV_OK : status))
            return;
        rpc_log_request(rpc, status == DKV_OK ? GRPC_OK : GRPC_NOT_FOUND);
        response.id = (int64_t)renewals[i].id;
        response.ttl = status == DKV_OK ? seconds_of(renewals[i].ttl_ms) : 0;
        rpc_send(rpc, &response, NULL);
    }
}

static void on_renewed(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    struct lease *lease = rpc->state;

    if (status == DKV_OK && prepare_repetition(rpc)) {
        service_lease_renew_all(op, &lease->base, lease->renewals.at, lease->renewals.count,
                                on_renewed);
        return;
    }
    rpc_set_state_bytes(rpc, 0);
    if (rpc_goes_on(rpc, status))
        send_renewals(rpc, lease->renewals.at, lease->renewals.count);
    atomic_fetch_sub(&renewals_in_flight, lease->renewals.count);
    free(lease->renewals.at);
    memset(&lease->renewals, 0, sizeof(lease->renewals));
    rpc_next(rpc);
}

/* Go's client has one stream for all its leases.  The requests that have arrived share a commit, and
 * are answered in their order. */
void etcd_lease_keep_alive(struct rpc *rpc)
{
    struct lease *lease = begin(rpc, 0);
    size_t most = batch_max();

    dkv_assert(lease->renewals.count == 0);
    do {
        add_renewal(rpc);
    } while (lease->renewals.count < most && rpc_take_another(rpc));
    service_lease_renew_all(&rpc->op, &lease->base, lease->renewals.at, lease->renewals.count,
                            on_renewed);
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
    Pb__LeaseResponse response = PB__LEASE_RESPONSE__INIT;

    if (lease->lacks_memory)
        status = DKV_ENOMEM;
    if (!rpc_goes_on(rpc, status == SERVICE_ENO_LEASE ? DKV_OK : status) ||
        !rpc_read_goes_on(rpc, service_newest_revision(op->service)))
        return;
    response.id = (int64_t)lease->base.id;
    response.ttl =
        status == DKV_OK ? (int64_t)(service_lease_promised_ms(&lease->base) / MS_PER_S) : -1;
    response.grantedttl = status == DKV_OK ? seconds_of(lease->base.ttl_ms) : 0;
    rpc_respond(rpc, 0, &response, lease->items);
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
