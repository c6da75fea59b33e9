/* The services v3lock and v3election.  A lock is an election without a value. */
#include "service/lock/election.h"

#include "api/etcd/handlers/write.h"
#include "api/etcd/methods.h"

enum { DEFAULT_TTL_MS = 60 * 1000 };

static void add_prefix(struct buf *to, ProtobufCBinaryData name)
{
    buf_add(to, message_slice(name).data, name.len);
    buf_add_u8(to, '/');
}

/* --- Lock and Campaign --- */

struct candidate {
    struct service_campaign campaign;
    struct buf key;
};

static void stop_candidate(struct rpc *rpc)
{
    struct candidate *candidate = rpc->state;

    service_campaign_abandon(&candidate->campaign);
}

static void fini_candidate(struct rpc *rpc)
{
    struct candidate *candidate = rpc->state;

    service_campaign_fini(&candidate->campaign);
    buf_fini(&candidate->key);
}

/* The key is the one that Go's client would write, with a sign before a negative lease. */
static struct service_campaign *new_campaign(struct rpc *rpc, ProtobufCBinaryData name,
                                             int64_t lease)
{
    static const struct rpc_hooks hooks = {.stop = stop_candidate, .fini = fini_candidate};
    struct candidate *candidate = rpc_add_state(rpc, sizeof(*candidate), &hooks);
    struct service_campaign *c = &candidate->campaign;

    c->lease = lease != 0 ? (uint64_t)lease : service_txn_new_lease(&rpc->op, &c->txn);
    c->ttl_ms = lease != 0 ? 0 : DEFAULT_TTL_MS;
    add_prefix(&candidate->key, name);
    buf_addf(&candidate->key, "%s%llx", lease < 0 ? "-" : "",
             (unsigned long long)(lease < 0 ? 0 - c->lease : c->lease));
    c->prefix = (struct dkv_slice){candidate->key.data, name.len + 1};
    c->key = (struct dkv_slice){candidate->key.data, candidate->key.len};
    c->value = (struct dkv_slice){"", 0};
    rpc_set_state_bytes(rpc, sizeof(*candidate) + candidate->key.cap);
    return c;
}

static void on_locked(struct service_op *op, int status)
{
    Pb__LockResponse response = PB__LOCK_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const struct candidate *candidate = rpc->state;

    if (!rpc_goes_on(rpc, status))
        return;
    response.key = message_bytes(candidate->campaign.key);
    rpc_respond(rpc, candidate->campaign.revision, &response, NULL);
}

void etcd_lock(struct rpc *rpc)
{
    const Pb__LockRequest *request = rpc->request;
    struct service_campaign *campaign = new_campaign(rpc, request->name, request->lease);

    campaign->keeps_value = true;
    service_campaign(&rpc->op, campaign, on_locked);
}

static void on_elected(struct service_op *op, int status)
{
    Pb__CampaignResponse response = PB__CAMPAIGN_RESPONSE__INIT;
    Pb__LeaderKey leader = PB__LEADER_KEY__INIT;
    struct rpc *rpc = rpc_of(op);
    const Pb__CampaignRequest *request = rpc->request;
    const struct candidate *candidate = rpc->state;

    if (!rpc_goes_on(rpc, status == SERVICE_ECANDIDATE_GONE ? ETCD_ENOT_ELECTED : status))
        return;
    leader.name = request->name;
    leader.key = message_bytes(candidate->campaign.key);
    leader.rev = (int64_t)candidate->campaign.create_revision;
    leader.lease = (int64_t)candidate->campaign.lease;
    response.leader = &leader;
    rpc_respond(rpc, candidate->campaign.revision, &response, NULL);
}

void etcd_campaign(struct rpc *rpc)
{
    const Pb__CampaignRequest *request = rpc->request;
    struct service_campaign *campaign = new_campaign(rpc, request->name, request->lease);

    campaign->value = message_slice(request->value);
    service_campaign(&rpc->op, campaign, on_elected);
}

/* --- Unlock, Resign and Proclaim --- */

struct change {
    struct service_txn txn;
    struct kv_condition condition;
    struct kv_txn_op ops[2];
    int else_status;
};

static void fini_change(struct rpc *rpc)
{
    struct change *change = rpc->state;

    service_txn_fini(&change->txn);
}

static struct kv_range only(ProtobufCBinaryData key)
{
    return (struct kv_range){.kind = KV_RANGE_KEY, .key = message_slice(key)};
}

/* Unless `leader` is NULL, the operations run only while its key has its create revision. */
static struct change *new_change(struct rpc *rpc, const Pb__LeaderKey *leader)
{
    static const struct rpc_hooks hooks = {.fini = fini_change};
    struct change *change = rpc_add_state(rpc, sizeof(*change), &hooks);

    if (leader != NULL)
        change->condition = (struct kv_condition){.range = only(leader->key),
                                                  .target = KV_TARGET_CREATED,
                                                  .number = (uint64_t)leader->rev};
    change->txn.awaits_apply = true;
    change->txn.txn.block = (struct kv_txn_block){.conditions = &change->condition,
                                                  .condition_count = leader != NULL,
                                                  .then_ops = change->ops};
    return change;
}

static void add_op(struct change *change, struct kv_txn_op op)
{
    change->ops[change->txn.txn.block.then_count++] = op;
}

static void on_changed(struct service_op *op, int status)
{
    const struct change *change = rpc_of(op)->state;
    const struct kv_result *result = &change->txn.result;

    if (status == DKV_OK && kv_result_outcome(result) == KV_OUTCOME_ELSE)
        status = change->else_status;
    if (rpc_goes_on(rpc_of(op), etcd_check_applied(op, result->revision, status)))
        rpc_send_header(rpc_of(op), result->revision);
}

static void delete_key(struct rpc *rpc, ProtobufCBinaryData key, const Pb__LeaderKey *leader)
{
    struct change *change = new_change(rpc, leader);

    add_op(change, (struct kv_txn_op){.kind = KV_TXN_DELETE, .range = only(key)});
    change->txn.is_unlock = true;
    service_txn(&rpc->op, &change->txn, on_changed);
}

void etcd_unlock(struct rpc *rpc)
{
    const Pb__UnlockRequest *request = rpc->request;

    delete_key(rpc, request->key, NULL);
}

void etcd_resign(struct rpc *rpc)
{
    const Pb__ResignRequest *request = rpc->request;

    if (request->leader == NULL)
        rpc_end(rpc, ETCD_ENO_LEADER_KEY);
    else
        delete_key(rpc, request->leader->key, request->leader);
}

void etcd_proclaim(struct rpc *rpc)
{
    const Pb__ProclaimRequest *request = rpc->request;
    struct change *change;
    uint64_t lease;

    if (request->leader == NULL) {
        rpc_end(rpc, ETCD_ENO_LEADER_KEY);
        return;
    }
    change = new_change(rpc, request->leader);
    change->else_status = ETCD_ENOT_ELECTED;
    lease = (uint64_t)request->leader->lease;
    if (lease == 0) {
        lease = service_txn_new_lease(&rpc->op, &change->txn);
        add_op(change,
               (struct kv_txn_op){.kind = KV_TXN_GRANT, .lease = lease, .ttl_ms = DEFAULT_TTL_MS});
    }
    add_op(change, (struct kv_txn_op){.kind = KV_TXN_PUT,
                                      .range = only(request->leader->key),
                                      .value = message_slice(request->value),
                                      .lease = lease});
    service_txn(&rpc->op, &change->txn, on_changed);
}

/* --- Leader and Observe --- */

struct observation {
    struct service_observer observer;
    struct buf prefix;
};

static void send_leader(struct rpc *rpc, const struct service_observer *observer)
{
    Pb__LeaderResponse response = PB__LEADER_RESPONSE__INIT;
    const struct dkv_slice key = {observer->key.data, observer->key.len};
    Pb__KeyValue kv;

    response.kv = etcd_key_value(key, rpc->op.record, &kv);
    rpc_respond(rpc, observer->revision, &response, NULL);
}

static void on_observed(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    const struct observation *observation = rpc->state;
    bool is_stream = rpc->method->kind == RPC_SERVER_STREAM;

    if (status == DKV_OK && !rpc_may_hold(rpc, op->record->value.len))
        status = DKV_ENOMEM;
    if (!rpc_goes_on(rpc, is_stream && status == SERVICE_ENO_CANDIDATE ? DKV_OK : status))
        return;
    if (is_stream && !rpc->is_logged)
        rpc_log_request(rpc, GRPC_OK);
    if (status == DKV_OK)
        send_leader(rpc, &observation->observer);
    if (is_stream)
        rpc_await_room(rpc);
}

static void observe_next(struct rpc *rpc)
{
    struct observation *observation = rpc->state;

    service_observe_next(&observation->observer, on_observed);
}

static void stop_observation(struct rpc *rpc)
{
    struct observation *observation = rpc->state;

    service_observer_abandon(&observation->observer);
}

static void fini_observation(struct rpc *rpc)
{
    struct observation *observation = rpc->state;

    service_observer_fini(&observation->observer);
    buf_fini(&observation->prefix);
}

void etcd_observe(struct rpc *rpc)
{
    static const struct rpc_hooks hooks = {
        .has_room = observe_next, .stop = stop_observation, .fini = fini_observation};
    const Pb__LeaderRequest *request = rpc->request;
    struct observation *o = rpc_add_state(rpc, sizeof(*o), &hooks);

    add_prefix(&o->prefix, request->name);
    o->observer.prefix = (struct dkv_slice){o->prefix.data, o->prefix.len};
    service_observe(&rpc->op, &o->observer, on_observed);
}
