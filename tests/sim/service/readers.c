/* Clients that read, write and run transactions on the keys "d/0" to "d/3", and read all others. */
#include "../model.h"
#include "actors.h"
#include "base/codec.h"
#include "service/keys.h"
#include "service/read/changelog.h"
#include "service/txn/leases.h"

enum { DATA_KEYS = 4, BACK_MAX = 400, REPEAT_MAX_US = 5 * 1000 * 1000 };

static const char *const data_keys[DATA_KEYS] = {"d/0", "d/1", "d/2", "d/3"};
static const char *const prefixes[] = {"d/", "d/", "t", "k", "e/"};

/* All attempts of a transaction with an idempotency key follow from this. */
struct transfer {
    uint64_t value; /* 0: the transaction only reads */
    const char *tested, *written;
    uint64_t expected; /* the revision of `tested` */
    uint64_t since, asked_us;
};

struct reader {
    struct actor actor;
    struct transfer repeats; /* if it has a value */
    bool is_waiting;
};

struct read_call {
    struct call call;
    enum service_consistency consistency;
    struct kv_range keys;
    uint64_t revision; /* that it asks for; 0: the newest */
    struct key_set got;
    size_t changes;
    const struct actor *owner; /* of the lease that it tries */

    struct transfer transfer;
    uint8_t value[sizeof(uint64_t)];
    struct kv_condition condition;
    struct kv_txn_op ops[2];
    struct kv_txn_visitor visitor;

    struct service_list list;
    struct service_count count;
    struct service_changelog log;
    struct service_txn txn;
    struct service_delete deletion;
    struct service_lease lease;
};

static struct read_call *call_of(const struct service_op *op)
{
    return container_of(op, struct read_call, call.op);
}

static struct world *world_of(const struct read_call *c)
{
    return c->call.actor->world;
}

static void fini(struct call *call)
{
    struct read_call *c = call_of(&call->op);

    service_list_fini(&c->list);
    service_count_fini(&c->count);
    service_changelog_fini(&c->log);
    service_txn_fini(&c->txn);
    service_txn_fini(&c->deletion.step);
    service_lease_fini(&c->lease);
}

static void finish(struct read_call *c)
{
    container_of(c->call.actor, struct reader, actor)->is_waiting = false;
    actor_think(c->call.actor);
    service_op_close(&c->call.op);
}

static void note_key(struct read_call *c, struct dkv_slice key, const struct kv_record *record)
{
    const struct key_state state = key_state_of(key, record);

    key_set_put(&c->got, &state);
}

/* --- reads --- */

static bool shows(const struct read_call *c, uint64_t revision)
{
    struct key_set due;

    changes_keys_at(world_of(c), &c->keys, revision, &due);
    return key_sets_are_equal(&due, &c->got);
}

/* A read of the present shows the revision that it names, and a get may show any later one. */
static void check_shown(const struct read_call *c, uint64_t revision, bool may_be_later,
                        const char *what)
{
    struct world *w = world_of(c);
    bool is_linearizable = c->revision == 0 && c->consistency == SERVICE_LINEARIZABLE;
    const struct key_change *later = changes_after(w, &c->keys, revision);

    if (revision > changes_revision(w) || (is_linearizable && revision < c->call.since))
        world_fail(w, c->call.node->number, "S-2: %s is at revision %llu, and was asked at %llu",
                   what, U(revision), U(c->call.since));
    while (!shows(c, revision)) {
        if (!may_be_later || later == NULL)
            world_fail(w, c->call.node->number, "S-2: %s of %.*s at revision %llu differs", what,
                       (int)c->keys.key.len, (const char *)c->keys.key.data, U(revision));
        revision = later->revision;
        later = changes_next(w, &c->keys, later);
    }
    call_check_rights(&c->call, revision, what);
    w->judged[c->revision == 0 ? JUDGED_READS : JUDGED_PAST_READS]++;
}

/* Nothing that was written after a revocation may be shown, nor anything to a read that began then. */
static void check_read_rights(const struct read_call *c, const char *what)
{
    uint64_t revision = c->consistency == SERVICE_LINEARIZABLE ? c->call.since : 0;

    for (size_t i = 0; i < c->got.count; i++)
        revision = c->got.keys[i].revision > revision ? c->got.keys[i].revision : revision;
    call_check_rights(&c->call, revision, what);
}

static void on_got(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);

    status = call_answer(&c->call, "get answered", status);
    if (status == DKV_OK)
        note_key(c, c->keys.key, op->record);
    if (status == DKV_OK || status == DKV_ENOENT) {
        check_shown(c, c->revision != 0 ? c->revision : op->revision, c->revision == 0, "a get");
        check_read_rights(c, "a value");
    }
    finish(c);
}

/* A read of the present may show what is written while it waits for the storage. */
static void race_revocation(struct read_call *c)
{
    if (c->revision == 0)
        call_race_revocation(&c->call, DELAY_READS, 4);
}

static void start_get(struct read_call *c)
{
    static const char *const keys[] = {"d/0", "d/1", "k0000000", "k0000001", "t1"};
    struct service_op *op = &c->call.op;
    int status;

    c->keys = key_range(keys[world_chance(world_of(c), sizeof(keys) / sizeof(keys[0]))]);
    race_revocation(c);
    status = service_authorize(op, ACCESS_READ, c->keys.key);
    if (status != DKV_OK)
        on_got(op, status);
    else if (c->revision != 0)
        service_get_at(op, c->keys.key, c->revision, c->consistency, on_got);
    else
        service_get(op, c->keys.key, c->consistency, on_got);
}

static int authorize_prefix(struct read_call *c)
{
    int status = service_authorize_prefix(&c->call.op, ACCESS_LIST, c->keys.key);

    return status == DKV_OK ? service_authorize_prefix(&c->call.op, ACCESS_READ, c->keys.key)
                            : status;
}

static void on_item(struct service_list *list, struct dkv_slice key, const struct kv_record *record)
{
    note_key(container_of(list, struct read_call, list), key, record);
}

static void on_listed(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);

    if (call_answer(&c->call, "list answered", status) == DKV_OK) {
        if (c->list.is_exact && !c->list.has_more)
            check_shown(c, c->list.revision, false, "a list");
        check_read_rights(c, "a list");
    }
    finish(c);
}

static void start_list(struct read_call *c)
{
    int status = authorize_prefix(c);

    race_revocation(c);
    c->list = (struct service_list){.revision = c->revision, .limit = KEY_SET_MAX, .item = on_item};
    buf_add(&c->list.prefix, c->keys.key.data, c->keys.key.len);
    if (status == DKV_OK)
        service_list(&c->call.op, &c->list, c->consistency, on_listed);
    else
        on_listed(&c->call.op, status);
}

static void on_counted(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);
    struct world *w = world_of(c);

    status = call_answer(&c->call, "count answered", status);
    if (status == DKV_OK)
        call_check_rights(&c->call, c->count.newest, "a count");
    if (status == DKV_OK) {
        changes_keys_at(w, &c->keys, c->count.revision, &c->got);
        if (c->got.count != c->count.count)
            world_fail(w, c->call.node->number, "S-2: a count at revision %llu is %llu, not %zu",
                       U(c->count.revision), U(c->count.count), c->got.count);
    }
    if (status == DKV_OK && c->revision != 0) {
        check_read_rights(c, "a count");
        w->judged[JUDGED_PAST_READS]++;
    }
    finish(c);
}

static void start_count(struct read_call *c)
{
    int status = authorize_prefix(c);

    race_revocation(c);
    c->count.revision = c->revision;
    buf_add(&c->count.prefix, c->keys.key.data, c->keys.key.len);
    if (status == DKV_OK)
        service_count(&c->call.op, &c->count, c->consistency, on_counted);
    else
        on_counted(&c->call.op, status);
}

static void on_logged_change(struct service_changelog *log, const struct kv_change *change)
{
    struct read_call *c = container_of(log, struct read_call, log);
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = change->key};
    const struct key_change *due = changes_after(world_of(c), &key, change->revision - 1);
    const struct key_change got = {
        change->revision, key_state_of(change->key, change->has_old ? &change->old_record : NULL),
        key_state_of(change->key, change->has_new ? &change->new_record : NULL)};

    if (due == NULL || memcmp(due, &got, sizeof(got)) != 0)
        world_fail(world_of(c), c->call.node->number,
                   "S-2: the changelog's change of %s at revision %llu differs", got.after.name,
                   U(got.revision));
    c->changes++;
}

static void on_logged(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);
    struct world *w = world_of(c);
    uint64_t after = c->log.oldest > c->log.since ? c->log.oldest : c->log.since;
    size_t count = 0;

    if (call_answer(&c->call, "changelog answered", status) == DKV_OK && !c->log.has_more) {
        for (const struct key_change *change = changes_after(w, &c->keys, after);
             change != NULL && change->revision <= op->revision;
             change = changes_next(w, &c->keys, change))
            count++;
        if (c->changes < count)
            world_fail(w, c->call.node->number,
                       "S-2: a changelog from revision %llu to %llu has %zu of %zu changes",
                       U(after), U(op->revision), c->changes, count);
        check_read_rights(c, "a changelog");
        w->judged[JUDGED_PAST_READS]++;
    }
    finish(c);
}

static void start_changelog(struct read_call *c)
{
    int status = authorize_prefix(c);

    c->log = (struct service_changelog){.keys = c->keys,
                                        .since = c->revision != 0 ? c->revision : c->call.since,
                                        .limit = BACK_MAX,
                                        .item = on_logged_change};
    if (status == DKV_OK)
        service_changelog(&c->call.op, &c->log, c->consistency, on_logged);
    else
        on_logged(&c->call.op, status);
}

/* --- writes --- */

/* The ledger sees to it that a refused value never appears, and that none does twice. */
static void note_failure(const struct read_call *c, int status)
{
    if (status != DKV_EUNCERTAIN && c->transfer.value != 0 && c->transfer.value < VALUE_IS_REPEATED)
        ledger_refuse(world_of(c), c->call.node->number, c->transfer.value);
}

static void check_written(const struct read_call *c, uint64_t revision, bool is_written)
{
    const struct transfer *t = &c->transfer;
    const struct kv_range key = key_range(t->written);
    struct world *w = world_of(c);
    bool is_found = false;

    for (const struct key_change *change = changes_after(w, &key, t->since); change != NULL;
         change = changes_next(w, &key, change)) {
        if (change->after.value != t->value)
            continue;
        if (change->revision != revision && !changes_have_restore(w, t->since, NEVER))
            world_fail(w, c->call.node->number,
                       "S-3: a write is answered with revision %llu, and took effect at %llu",
                       U(revision), U(change->revision));
        is_found = is_found || change->revision == revision;
    }
    if (is_found != is_written || revision <= t->since)
        world_fail(w, c->call.node->number, "S-3: revision %llu is not what its answer says",
                   U(revision));
    w->judged[JUDGED_WRITES]++;
}

static void on_put(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);

    status = call_answer(&c->call, "put answered", status);
    if (status == DKV_OK) {
        check_written(c, service_write_result(op)->revision, true);
        call_check_write_rights(&c->call, service_write_result(op)->revision, "a put");
    } else {
        note_failure(c, status);
    }
    finish(c);
}

static void choose_transfer(struct read_call *c)
{
    struct world *w = world_of(c);
    struct transfer *t = &c->transfer;
    struct kv_range tested;

    *t = (struct transfer){
        .value = ledger_new_put(w), .since = c->call.since, .asked_us = c->call.asked_us};
    t->tested = data_keys[world_chance(w, DATA_KEYS)];
    t->written = data_keys[world_chance(w, DATA_KEYS)];
    tested = key_range(t->tested);
    t->expected = changes_oldest_at(w, &tested, t->since - world_chance(w, t->since % 16)).revision;
}

static void start_put(struct read_call *c)
{
    struct kv_command command = {.op = KV_OP_PUT, .value = {c->value, sizeof(c->value)}};
    int status;

    choose_transfer(c);
    put_u64(c->value, c->transfer.value);
    command.key = slice_of(c->transfer.written);
    c->call.op.is_write = true;
    status = service_authorize(&c->call.op, ACCESS_WRITE, command.key);
    if (status == DKV_OK)
        service_write(&c->call.op, &command, on_put);
    else
        on_put(&c->call.op, status);
}

static bool on_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                      const struct kv_record *record)
{
    (void)op;
    note_key(ctx, key, record);
    return true;
}

static void check_txn(struct read_call *c)
{
    const struct kv_result *result = &c->txn.result;
    bool has_succeeded = kv_result_outcome(result) == KV_OUTCOME_SUCCEEDED;
    bool writes = c->transfer.value != 0;
    struct world *w = world_of(c);
    struct key_state tested = changes_oldest_at(w, &c->condition.range, result->revision - writes);

    if (has_succeeded != (tested.revision == c->transfer.expected))
        world_fail(w, c->call.node->number, "S-3: the transaction at %llu takes the wrong branch",
                   U(result->revision));
    if (!writes) {
        check_shown(c, result->revision, false, "a transaction");
        check_read_rights(c, "a transaction's reads");
        return;
    }
    check_written(c, result->revision, has_succeeded);
    if (!kv_result_is_replayed(result))
        call_check_write_rights(&c->call, result->revision, "a transaction");
    if (c->txn.has_results && !shows(c, result->revision))
        world_fail(w, c->call.node->number, "S-3: the results of the transaction at %llu differ",
                   U(result->revision));
    w->judged[JUDGED_TXN_RESULTS] += c->txn.has_results;
    w->judged[JUDGED_REPEATED_WRITES] += kv_result_is_replayed(result);
}

static void on_txn(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);
    struct reader *reader = container_of(c->call.actor, struct reader, actor);

    status = call_answer(&c->call, "transaction answered", status);
    if (status == DKV_OK)
        check_txn(c);
    else
        note_failure(c, status);
    if (c->transfer.value >= VALUE_IS_REPEATED &&
        (status != DKV_OK || actor_dares(&reader->actor, 2)))
        reader->repeats = c->transfer;
    finish(c);
}

/* If the tested key has the expected revision, it writes another.  Both branches read all keys. */
static void send_txn(struct read_call *c)
{
    const struct transfer *t = &c->transfer;

    put_u64(c->value, t->value);
    c->keys = prefix_range("d/");
    c->revision = 0;
    c->condition = (struct kv_condition){
        .range = key_range(t->tested), .target = KV_TARGET_REVISION, .number = t->expected};
    c->ops[0] = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range = key_range(t->written), .value = {c->value, sizeof(c->value)}};
    c->ops[1] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = c->keys};
    c->visitor = (struct kv_txn_visitor){.record = on_record, .ctx = c};
    c->txn = (struct service_txn){.txn.block = {.conditions = &c->condition,
                                                .condition_count = 1,
                                                .then_ops = &c->ops[t->value == 0],
                                                .then_count = t->value == 0 ? 1 : 2,
                                                .else_ops = &c->ops[1],
                                                .else_count = 1},
                                  .consistency = c->consistency,
                                  .visitor = &c->visitor};
    if (t->value >= VALUE_IS_REPEATED)
        c->txn.idempotency_key = (struct dkv_slice){c->value, sizeof(c->value)};
    service_txn(&c->call.op, &c->txn, on_txn);
}

static void start_txn(struct read_call *c)
{
    uint64_t dice = world_chance(world_of(c), 4);

    choose_transfer(c);
    if (dice == 0)
        c->transfer.value = 0;
    if (dice == 1 && !world_has_few_deadlines(world_of(c)))
        c->transfer.value |= VALUE_IS_REPEATED;
    send_txn(c);
}

static void on_deleted(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);
    struct world *w = world_of(c);
    struct key_set before;

    if (call_answer(&c->call, "delete answered", status) == DKV_OK) {
        changes_keys_at(w, &c->keys, c->deletion.revision - 1, &before);
        if (!shows(c, c->deletion.revision) || before.count != c->deletion.deleted ||
            c->deletion.revision <= c->call.since)
            world_fail(w, c->call.node->number, "S-3: the delete at %llu is not what it says",
                       U(c->deletion.revision));
        call_check_write_rights(&c->call, c->deletion.revision, "a delete");
        w->judged[JUDGED_WRITES]++;
    }
    finish(c);
}

static void start_delete(struct read_call *c)
{
    c->keys = (struct kv_range){KV_RANGE_BETWEEN, slice_of("d/1"), slice_of("d/3")};
    c->deletion.range = c->keys;
    service_delete_range(&c->call.op, &c->deletion, on_deleted);
}

/* --- leases of others --- */

/* Only users share their leases. */
static void on_foreign_lease(struct service_op *op, int status)
{
    struct read_call *c = call_of(op);
    struct world *w = world_of(c);
    bool is_shared = c->call.actor->is_user && c->owner->is_user;

    status = call_answer(&c->call, "foreign renewal answered", status);
    if (status == DKV_OK && !is_shared)
        world_fail(w, c->call.node->number, "S-6: %s renews a lease of %s", c->call.actor->name,
                   c->owner->name);
    w->judged[JUDGED_FOREIGN_LEASES] += status == DKV_OK || status == SERVICE_ENOT_OWNER;
    finish(c);
}

static void start_foreign_renewal(struct read_call *c)
{
    const struct actors *actors = world_of(c)->actors;

    c->owner = actors->all[world_chance(world_of(c), actors->count)];
    c->lease.id = c->owner->lease;
    service_lease_renew(&c->call.op, &c->lease, on_foreign_lease);
}

/* --- the client --- */

static void act(struct actor *a)
{
    static void (*const starts[])(struct read_call *) = {
        start_get, start_get, start_list, start_list, start_count,  start_changelog,
        start_put, start_txn, start_txn,  start_txn,  start_delete, start_foreign_renewal};
    struct reader *reader = container_of(a, struct reader, actor);
    struct world *w = a->world;
    raft_index back = world_chance(w, world_chance(w, 2) == 0 ? BACK_MAX : 8);
    struct read_call *c;
    struct node *n;

    if (reader->is_waiting)
        return;
    a->is_done = actor_may_leave(a);
    c = a->is_done ? NULL : call_open(a, sizeof(*c), NEEDS_TOKEN, fini);
    if (c == NULL)
        return;
    n = c->call.node;
    reader->is_waiting = true;
    c->consistency = world_chance(w, 4) == 0 ? SERVICE_STALE : SERVICE_LINEARIZABLE;
    c->keys = prefix_range(prefixes[world_chance(w, sizeof(prefixes) / sizeof(prefixes[0]))]);
    if (world_chance(w, 2) == 0 && back < ledger_applied(w))
        c->revision = ledger_revision_of(w, ledger_applied(w) - back);
    c->transfer = reader->repeats;
    reader->repeats.value = 0;
    if (c->transfer.value != 0 && c->call.asked_us < c->transfer.asked_us + REPEAT_MAX_US)
        send_txn(c);
    else
        starts[world_chance(w, sizeof(starts) / sizeof(starts[0]))](c);
    node_touched(n);
}

const struct role reader_role = {"reader", sizeof(struct reader), act, false};
