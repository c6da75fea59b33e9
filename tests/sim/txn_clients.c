/* The commands of version 3 that clients send, and what an answer to a renewal promises. */
#include "model.h"

#include "base/assert.h"
#include "base/codec.h"

#define U(x) ((unsigned long long)(x))

enum { RECENT = 40, RECENT_IN_STALL = 1000, LIST_MAX = 3, POOL = 64 };

/* Mostly one that exists, and often the same as before, so that some renewals need no entry. */
static uint64_t choose_lease(struct world *w, uint64_t recent)
{
    const struct model *m = w->model;
    uint64_t newest = m->requests_count - 1, oldest = newest > recent ? newest - recent : 1;

    if (world_chance(w, 8) != 0) {
        for (uint64_t id = oldest; id < newest; id++) {
            if (m->requests[id].lease.exists && world_chance(w, 3) != 0)
                return id;
        }
    }
    return oldest + world_chance(w, newest - oldest + 1);
}

static bool are_all_disks_stalled(const struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (node_is_up(w->nodes[i]) && w->nodes[i]->disk_until_us <= w->now_us)
            return false;
    }
    return true;
}

struct txn_request txn_choose(struct world *w)
{
    struct txn_request request = {.number = model_new_request(w)};
    bool is_stalled = are_all_disks_stalled(w);

    request.seed = rng_next(&w->rng);
    request.lease = choose_lease(w, is_stalled ? RECENT_IN_STALL : RECENT);
    request.revision = model_version_at(w, NEVER)->keys[world_chance(w, MODEL_KEYS)].revision;
    /* Otherwise every client would soon wait for a write, and none renew from memory. */
    request.is_renewal = world_chance(w, 3) == 0 || is_stalled;
    request.is_range_delete = w->plan->settings.range_deletes != 0 && world_chance(w, 8) == 0;
    request.seldom_compacts = w->plan->settings.history_bytes != 0;
    return request;
}

/* --- commands --- */

/* Owns the parts of one transaction. */
struct builder {
    const struct txn_request *request;
    struct rng rng;
    struct kv_condition conditions[POOL];
    struct kv_txn_op ops[POOL];
    struct kv_txn_block inner;
    size_t conditions_count, ops_count;
    bool has_inner, has_grant, has_revoke, has_add;
};

static uint32_t below(struct builder *b, uint32_t bound)
{
    return (uint32_t)rng_below(&b->rng, bound);
}

static struct dkv_slice any_key(struct builder *b)
{
    return model_key_name(below(b, MODEL_KEYS));
}

static struct dkv_slice any_value(struct builder *b)
{
    return (struct dkv_slice){&"a37"[below(b, 3)], 1};
}

static uint64_t any_ttl_ms(struct builder *b)
{
    uint32_t most_ms = below(b, 2) == 0 ? 800 : 5000;

    return 100 + below(b, most_ms);
}

/* No range has a key of the ledger, whose names begin with "k". */
static struct kv_range any_range(struct builder *b)
{
    struct kv_range range = {.key = any_key(b)};
    uint32_t dice = below(b, 10);

    if (dice == 0)
        return (struct kv_range){.kind = KV_RANGE_PREFIX, .key = {"t", 1}};
    if (dice <= 2)
        range.kind = KV_RANGE_BETWEEN;
    if (dice == 2)
        range.end = any_key(b);
    return range;
}

static struct kv_condition *add_condition(struct builder *b)
{
    struct kv_condition *c = &b->conditions[b->conditions_count++];

    dkv_assert(b->conditions_count <= POOL);
    c->range = any_range(b);
    c->target = (enum kv_target)below(b, KV_TARGET_VALUE + 1);
    c->relation = (enum kv_relation)below(b, KV_GREATER + 1);
    if (c->target == KV_TARGET_VALUE)
        c->value = any_value(b);
    else if (c->target == KV_TARGET_EXISTS || c->target == KV_TARGET_VERSION)
        c->number = below(b, 2);
    else
        c->number = c->target == KV_TARGET_LEASE ? b->request->lease : b->request->revision;
    return c;
}

static struct kv_txn_op any_put(struct builder *b)
{
    struct kv_txn_op op = {.kind = KV_TXN_PUT, .range.key = any_key(b)};
    uint32_t dice = below(b, 12);

    op.flags = dice == 0 ? KV_PUT_IGNORE_VALUE : dice == 1 ? KV_PUT_IGNORE_LEASE : 0;
    if (op.flags != KV_PUT_IGNORE_VALUE)
        op.value = any_value(b);
    if (op.flags != KV_PUT_IGNORE_LEASE && below(b, 2) == 0)
        op.lease = b->has_grant ? b->request->number : b->request->lease;
    return op;
}

/* The bounds keep a sum to one digit. */
static struct kv_addition any_addition(struct builder *b)
{
    struct kv_addition addition = {.by = (int64_t)below(b, 8) - 3};

    b->has_add = true;
    addition.min = below(b, 2);
    addition.max = 9 - below(b, 3);
    return addition;
}

static struct kv_txn_op any_add(struct builder *b)
{
    struct kv_txn_op op = {.kind = KV_TXN_ADD, .range.key = any_key(b)};

    op.addition = any_addition(b);
    if (below(b, 4) == 0)
        op.lease = b->has_grant ? b->request->number : b->request->lease;
    return op;
}

static struct kv_txn_op any_require(struct builder *b)
{
    struct kv_condition *c = add_condition(b);

    if (below(b, 3) == 0) {
        *c = (struct kv_condition){
            .target = KV_TARGET_NUMBER, .relation = c->relation, .range.key = any_key(b)};
        c->number = below(b, 10);
    }
    return (struct kv_txn_op){.kind = KV_TXN_REQUIRE, .condition = c};
}

static void fill_block(struct builder *b, struct kv_txn_block *block);

static struct kv_txn_op any_op(struct builder *b)
{
    uint32_t dice = below(b, 16);

    if (dice <= 2 && !b->has_grant && !b->has_revoke) {
        b->has_grant = true;
        return (struct kv_txn_op){
            .kind = KV_TXN_GRANT, .lease = b->request->number, .ttl_ms = any_ttl_ms(b)};
    }
    if (dice == 3 && !b->has_revoke) {
        b->has_revoke = true;
        return (struct kv_txn_op){.kind = KV_TXN_REVOKE, .lease = b->request->lease};
    }
    if (dice == 4 && !b->has_inner) {
        b->has_inner = true;
        fill_block(b, &b->inner);
        return (struct kv_txn_op){.kind = KV_TXN_INNER, .inner = &b->inner};
    }
    if (dice == 5)
        return any_require(b);
    if (dice >= 6 && dice <= 8)
        return (struct kv_txn_op){.kind = dice == 6 ? KV_TXN_GET : KV_TXN_DELETE,
                                  .range = any_range(b)};
    return dice <= 10 ? any_add(b) : any_put(b);
}

static const struct kv_txn_op *add_ops(struct builder *b, size_t count)
{
    struct kv_txn_op *ops = &b->ops[b->ops_count];

    b->ops_count += count;
    dkv_assert(b->ops_count <= POOL);
    for (size_t i = 0; i < count; i++)
        ops[i] = any_op(b);
    return ops;
}

static void fill_block(struct builder *b, struct kv_txn_block *block)
{
    block->conditions = &b->conditions[b->conditions_count];
    block->condition_count = below(b, LIST_MAX);
    for (size_t i = 0; i < block->condition_count; i++)
        (void)add_condition(b);
    block->then_count = 1 + below(b, LIST_MAX);
    block->then_ops = add_ops(b, block->then_count);
    block->else_count = below(b, LIST_MAX);
    block->else_ops = add_ops(b, block->else_count);
}

/* Now and then a client uses the idempotency key of an earlier request. */
static void add_caller(struct builder *b, struct kv_txn *txn)
{
    uint32_t dice = below(b, 8);

    if (dice >= 2)
        txn->caller = (struct dkv_slice){dice == 2 ? "b" : "a", 1};
    if (dice % 4 == 0)
        txn->flags |= KV_TXN_ADMIN;
    if (below(b, 2) == 0)
        return;
    txn->flags |= KV_TXN_RECEIPT;
    put_u64(txn->receipt_name, below(b, 16) == 0 ? b->request->lease : b->request->number);
    txn->receipt_request[0] = (uint8_t)b->request->number;
    txn->receipt_ttl_ms = any_ttl_ms(b);
}

static struct kv_command any_plain_write(struct builder *b)
{
    struct kv_command command = {.op = KV_OP_DELETE, .key = any_key(b)};

    if (below(b, 4) != 0) {
        command.op = KV_OP_PUT;
        command.value = any_value(b);
    }
    return command;
}

static void fill_plain(struct builder *b, struct kv_plain_txn *plain)
{
    struct kv_command command = any_plain_write(b);
    uint32_t dice = command.op == KV_OP_PUT ? below(b, 3) : 0;
    bool is_add = command.op == KV_OP_PUT && below(b, 2) == 0;

    if (is_add)
        command.value.len = 0;
    if (below(b, 4) == 0)
        command.flags = below(b, 2) == 0 ? KV_IF_ABSENT : KV_IF_EXISTS;
    if (dice == 2)
        kv_txn_from_command(&command, b->request->number, any_ttl_ms(b), plain);
    else
        kv_txn_from_command(&command, dice == 1 ? b->request->lease : 0, 0, plain);
    if (is_add)
        kv_plain_txn_make_add(plain, any_addition(b));
}

/* The other requests then write to this lock, and delete ranges around it. */
static void fill_lock(struct builder *b, struct kv_txn_block *block)
{
    struct dkv_slice key = any_key(b);

    b->conditions[0] = kv_condition_lock_is_free(key);
    b->ops[0] = kv_grant_for_key(b->request->number, any_ttl_ms(b));
    b->ops[1] = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range.key = key, .value = any_value(b), .lease = b->request->number};
    *block = (struct kv_txn_block){
        .conditions = b->conditions, .condition_count = 1, .then_ops = b->ops, .then_count = 2};
}

static struct blob *encode(const struct kv_txn *txn)
{
    struct blob *command = NULL;
    int status = kv_txn_encode(txn, &command);

    dkv_assert(status == DKV_OK);
    return command;
}

static struct blob *encode_range_delete(struct builder *b)
{
    struct kv_txn_op op = {.kind = KV_TXN_DELETE, .flags = below(b, 2) == 0 ? KV_DELETE_STEP : 0};

    if (below(b, 4) == 0)
        op.flags |= KV_DELETE_ENDS_LOCKS;
    do
        op.range = any_range(b);
    while (op.range.kind == KV_RANGE_KEY);
    return encode(&(struct kv_txn){.block = {.then_ops = &op, .then_count = 1}});
}

struct blob *txn_encode(const struct txn_request *request)
{
    struct builder b = {.request = request};
    struct kv_plain_txn plain = {0};
    uint32_t dice;

    rng_init(&b.rng, request->seed);
    if (request->is_range_delete)
        return encode_range_delete(&b);
    dice = below(&b, 20);
    if (dice == 0 && (!request->seldom_compacts || below(&b, 100) == 0))
        return kv_command_encode_revision(KV_OP_COMPACT,
                                          below(&b, 4) == 0 ? NEVER / 2 : request->revision + 1);
    if (dice <= 2) {
        struct kv_command write = any_plain_write(&b);

        return kv_command_encode(&write);
    }
    if (dice <= 8)
        fill_plain(&b, &plain);
    else if (dice == 9)
        fill_lock(&b, &plain.txn.block);
    else
        fill_block(&b, &plain.txn.block);
    add_caller(&b, &plain.txn);
    /* Nodes of 0.11 send adds without this flag. */
    if (b.has_add && below(&b, 4) != 0)
        plain.txn.flags |= KV_TXN_ADDS_ATTACH;
    return encode(&plain.txn);
}

/* --- answers --- */

void txn_check_renewal(struct node *n, const struct request_renew *renewal, uint64_t since,
                       uint64_t asked_us)
{
    const struct model_request *of = &n->world->model->requests[renewal->lease];
    const struct model_timer *lease = &of->lease;

    /* A grant that was sent again has made a new lease, and the answer may be about either. */
    if (lease->lives > 1 && lease->begun > since)
        return;
    if (renewal->write.head.status == DKV_ENOENT) {
        if (lease->exists && lease->begun <= since &&
            !model_lease_is_expired(n->world->model, renewal->lease))
            world_fail(n->world, n->number,
                       "L-4: lease %llu exists, and a renewal does not find it", U(renewal->lease));
        return;
    }
    if ((!lease->exists && lease->ended <= since) || renewal->ttl_ms != of->ttl_ms)
        world_fail(n->world, n->number, "L-4: lease %llu is renewed, and has ended or another TTL",
                   U(renewal->lease));
    n->world->totals.renewals++;
    model_promise(n->world, n->number, renewal->lease, asked_us + 1000 * of->ttl_ms);
}
