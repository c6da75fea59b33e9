/* Clients that write and touch their own keys with a TTL, and read those of all such clients.
 *
 * They judge by true time.  So they notice downtime that is lost or counted twice, which the model
 * cannot, because it takes the clocks from the log. */
#include <stdio.h>

#include "../model.h"
#include "actors.h"
#include "service/keys.h"
#include "service/touch.h"

enum {
    SESSION_KEYS = 4,
    TTL_MIN_MS = 300,
    TTL_SPREAD_MS = 8000,
    /* A read allows the leader a short lag, and each stop counts a little less than it took. */
    LATE_MAX_US = 600 * 1000,
    /* Both clocks are rounded down to milliseconds. */
    EARLY_MAX_US = 3 * 1000,
    RENEWAL_RESERVE_PERCENT = 25
};

struct session {
    char name[KEY_NAME_SIZE];
    uint64_t lease, ttl_ms; /* of the last put; 0: there was none */
    uint64_t revision;      /* of that put; 0: it may not have taken effect */
    uint64_t earliest_us;   /* by model_now_us: It must not end before. */
    uint64_t latest_us;     /* by the world's clock: It must not be served later; NEVER: unknown. */
    uint64_t jumped_more_us; /* of the world, at the put */
};

struct session_client {
    struct actor actor;
    struct session sessions[SESSION_KEYS];
    uint64_t puts;
    bool is_waiting;
};

struct session_call {
    struct call call;
    uint64_t begun_us;       /* by the world's clock */
    struct session *session; /* that it writes or touches */
    uint64_t was_latest_us;  /* of that session, before the touch */
    struct kv_range keys;
    struct key_set got;

    struct kv_txn_op ops[2];
    struct kv_txn_visitor visitor;
    struct service_txn txn;
    struct service_touch touch;
    struct service_list list;
    struct service_count count;
};

static struct session_call *call_of(const struct service_op *op)
{
    return container_of(op, struct session_call, call.op);
}

static struct session_client *client_of(struct actor *a)
{
    return container_of(a, struct session_client, actor);
}

static void fini(struct call *call)
{
    struct session_call *c = call_of(&call->op);

    service_txn_fini(&c->txn);
    service_touch_fini(&c->touch);
    service_list_fini(&c->list);
    service_count_fini(&c->count);
}

static void finish(struct session_call *c)
{
    client_of(c->call.actor)->is_waiting = false;
    actor_think(c->call.actor);
    service_op_close(&c->call.op);
}

/* --- the checks --- */

/* Other profiles have clocks that drift or jump, and are right again at each start. */
static bool is_late(const struct session_call *c, uint64_t latest_us)
{
    const struct world *w = c->call.actor->world;

    return strcmp(w->plan->profile, "service") != 0 && !w->was_clock_set_back &&
           latest_us != NEVER && c->begun_us > latest_us + LATE_MAX_US;
}

static void check_served(const struct session_call *c, const struct key_state *key)
{
    struct world *w = c->call.actor->world;

    for (uint32_t i = 0; i < w->actors->count; i++) {
        struct actor *a = w->actors->all[i];

        for (size_t k = 0; a->role == &session_role && k < SESSION_KEYS; k++) {
            const struct session *s = &client_of(a)->sessions[k];

            if (s->lease == key->lease && is_late(c, s->latest_us))
                world_fail(w, c->call.node->number, "T-1: %s is served %llu us after its end",
                           s->name, U(c->begun_us - s->latest_us));
        }
    }
    w->judged[JUDGED_LIVE_SESSIONS]++;
}

/* An answer shows just the keys of its revision, which a watch from there goes on with. */
static void check_keys(const struct session_call *c, uint64_t revision, const char *what)
{
    struct world *w = c->call.actor->world;
    struct key_set due;

    changes_keys_at(w, &c->keys, revision, &due);
    if (c->list.has_more && due.count > c->got.count)
        due.count = c->got.count;
    if (revision < c->call.since || !key_sets_are_equal(&due, &c->got))
        world_fail(w, c->call.node->number, "T-3: %s differs from the events up to revision %llu",
                   what, U(revision));
    for (size_t i = 0; i < c->got.count; i++)
        check_served(c, &c->got.keys[i]);
}

static void check_end(struct world *w, struct session *s)
{
    const struct kv_range key = key_range(s->name);
    uint64_t now_us = model_now_us(w) + w->jumped_more_us - s->jumped_more_us;
    const struct key_change *next = s->revision != 0 ? changes_after(w, &key, s->revision) : NULL;

    if (next == NULL)
        return;
    if (next->after.revision == 0 && !changes_have_restore(w, s->revision, NEVER) &&
        now_us + EARLY_MAX_US < s->earliest_us)
        world_fail(w, 0, "T-2: revision %llu ends %s at least %llu us early", U(next->revision),
                   s->name, U(s->earliest_us - now_us));
    w->judged[JUDGED_ENDED_SESSIONS]++;
    s->revision = 0;
}

/* --- writes --- */

static void on_put(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);
    struct session *s = c->session;

    if (call_answer(&c->call, "session put answered", status) == DKV_OK) {
        s->revision = c->txn.result.revision;
        s->earliest_us = c->call.asked_us + 1000 * s->ttl_ms;
        s->latest_us = c->call.actor->world->now_us + 1000 * s->ttl_ms;
    }
    finish(c);
}

static void start_put(struct session_call *c)
{
    struct actor *a = c->call.actor;
    struct session *s = c->session;

    s->lease = (uint64_t)a->number << 48 | ++client_of(a)->puts;
    s->ttl_ms = TTL_MIN_MS + world_chance(a->world, TTL_SPREAD_MS);
    s->revision = 0;
    s->latest_us = NEVER;
    s->jumped_more_us = a->world->jumped_more_us;
    c->ops[0] = kv_grant_for_key(s->lease, s->ttl_ms);
    c->ops[1] = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range = key_range(s->name), .value = {"v", 1}, .lease = s->lease};
    c->txn.txn.block = (struct kv_txn_block){.then_ops = c->ops, .then_count = 2};
    service_txn(&c->call.op, &c->txn, on_put);
}

/* A touch without an answer may take effect at any later time. */
static void on_touched(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);
    struct world *w = c->call.actor->world;
    struct session *s = c->session;

    status = call_answer(&c->call, "touch answered", status);
    if (status == DKV_ENOENT)
        s->latest_us = c->was_latest_us;
    if (status == DKV_OK && c->touch.lease.id == s->lease) {
        if (is_late(c, c->was_latest_us))
            world_fail(w, c->call.node->number, "T-1: %s is renewed %llu us after its end", s->name,
                       U(c->begun_us - c->was_latest_us));
        s->earliest_us = c->call.asked_us + 1000 * s->ttl_ms;
        if (c->was_latest_us != NEVER)
            s->latest_us = w->now_us + 10 * s->ttl_ms * (100 + RENEWAL_RESERVE_PERCENT);
    }
    finish(c);
}

static void start_touch(struct session_call *c)
{
    c->was_latest_us = c->session->latest_us;
    c->session->latest_us = NEVER;
    c->touch.key = slice_of(c->session->name);
    c->call.op.is_write = true;
    service_touch(&c->call.op, &c->touch, on_touched);
}

/* --- reads --- */

static bool on_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                      const struct kv_record *record)
{
    const struct key_state state = key_state_of(key, record);

    (void)op;
    key_set_put(&((struct session_call *)ctx)->got, &state);
    return true;
}

static void on_got(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);

    if (call_answer(&c->call, "session get answered", status) == DKV_OK) {
        const struct key_state key = key_state_of(slice_of(c->session->name), op->record);

        check_served(c, &key);
    }
    finish(c);
}

static void start_get(struct session_call *c)
{
    service_get(&c->call.op, slice_of(c->session->name), SERVICE_LINEARIZABLE, on_got);
}

static void on_item(struct service_list *list, struct dkv_slice key, const struct kv_record *record)
{
    (void)on_record(container_of(list, struct session_call, list), NULL, key, record);
}

static void on_listed(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);

    if (call_answer(&c->call, "session list answered", status) == DKV_OK && c->list.is_exact)
        check_keys(c, c->list.revision, "a list");
    finish(c);
}

static void start_list(struct session_call *c)
{
    c->list.limit = 1 + world_chance(c->call.actor->world, 32);
    c->list.item = on_item;
    buf_add(&c->list.prefix, c->keys.key.data, c->keys.key.len);
    service_list(&c->call.op, &c->list, SERVICE_LINEARIZABLE, on_listed);
}

static void on_counted(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);
    struct world *w = c->call.actor->world;

    if (call_answer(&c->call, "session count answered", status) == DKV_OK) {
        changes_keys_at(w, &c->keys, c->count.revision, &c->got);
        if (c->got.count != c->count.count)
            world_fail(w, c->call.node->number, "T-3: a count is %llu, and its revision has %zu",
                       U(c->count.count), c->got.count);
        check_keys(c, c->count.revision, "a count");
    }
    finish(c);
}

static void start_count(struct session_call *c)
{
    buf_add(&c->count.prefix, c->keys.key.data, c->keys.key.len);
    service_count(&c->call.op, &c->count, SERVICE_LINEARIZABLE, on_counted);
}

static void on_txn(struct service_op *op, int status)
{
    struct session_call *c = call_of(op);

    if (call_answer(&c->call, "session transaction answered", status) == DKV_OK)
        check_keys(c, c->txn.result.revision, "a transaction");
    finish(c);
}

static void start_txn(struct session_call *c)
{
    c->ops[0] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = key_range(c->session->name)};
    c->ops[1] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = c->keys};
    c->visitor = (struct kv_txn_visitor){.record = on_record, .ctx = c};
    c->txn = (struct service_txn){.txn.block = {.then_ops = c->ops, .then_count = 2},
                                  .visitor = &c->visitor};
    service_txn(&c->call.op, &c->txn, on_txn);
}

/* --- the client --- */

static int authorize(struct session_call *c)
{
    int status = service_authorize_prefix(&c->call.op, ACCESS_LIST, c->keys.key);

    return status == DKV_OK ? service_authorize_prefix(&c->call.op, ACCESS_READ, c->keys.key)
                            : status;
}

static void act(struct actor *a)
{
    static void (*const starts[])(struct session_call *) = {
        start_touch, start_get, start_get, start_list, start_list, start_count, start_txn};
    struct session_client *client = client_of(a);
    struct world *w = a->world;
    size_t number = world_chance(w, SESSION_KEYS);
    struct session_call *c;
    struct node *n;

    for (size_t i = 0; i < SESSION_KEYS; i++)
        check_end(w, &client->sessions[i]);
    if (client->is_waiting)
        return;
    a->is_done = actor_may_leave(a);
    c = a->is_done ? NULL : call_open(a, sizeof(*c), NEEDS_TOKEN, fini);
    if (c == NULL)
        return;
    n = c->call.node;
    client->is_waiting = true;
    c->begun_us = w->now_us;
    c->keys = prefix_range("s/");
    c->session = &client->sessions[number];
    (void)snprintf(c->session->name, KEY_NAME_SIZE, "s/%u/%zu", a->number % ACTORS_MAX, number);
    if (authorize(c) != DKV_OK)
        finish(c);
    else if (c->session->revision == 0 && world_chance(w, 2) == 0)
        start_put(c);
    else
        starts[world_chance(w, sizeof(starts) / sizeof(starts[0]))](c);
    node_touched(n);
}

const struct role session_role = {"session client", sizeof(struct session_client), act, false};
