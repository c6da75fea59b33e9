/* Clients that append events to one prefix, follow all of them by cursor, and delete those that
 * every such client has read. */
#include "../model.h"
#include "actors.h"
#include "base/codec.h"
#include "kv/append.h"
#include "service/keys.h"
#include "service/txn/txn.h"

#define PREFIX "a/"

enum {
    STORED_MAX = 12,
    REPEAT_MAX_US = 5 * 1000 * 1000,
    IMPORT_LEAD = 2000,
    IMPORT_POSITION = 9999,
    IMPORT_ONE_IN = 64,
    SERIAL_BITS = 32
};

/* All attempts of an append follow from this. */
struct event_of_client {
    uint64_t value; /* 0: there is none, or it stands for an imported key */
    uint64_t since, asked_us;
    bool has_receipt;
};

struct appender {
    struct actor actor;
    struct event_of_client repeats;
    uint64_t serial;
    char cursor[KEY_NAME_SIZE];
    uint64_t read_through;      /* the revision of its last page */
    char newest[KEY_NAME_SIZE]; /* of the appends up to there, also if a restore has dropped it */
    bool is_waiting;
};

struct event_call {
    struct call call;
    struct event_of_client event;
    uint8_t value[sizeof(uint64_t)];
    char key[KEY_NAME_SIZE];
    struct key_set page;
    struct kv_txn_op op;
    struct kv_txn_visitor visitor;
    struct service_txn txn;
    struct service_list list;
};

static struct event_call *call_of(const struct service_op *op)
{
    return container_of(op, struct event_call, call.op);
}

static struct appender *appender_of(struct actor *a)
{
    return container_of(a, struct appender, actor);
}

static void fini(struct call *call)
{
    service_txn_fini(&call_of(&call->op)->txn);
    service_list_fini(&call_of(&call->op)->list);
}

static void finish(struct event_call *c)
{
    appender_of(c->call.actor)->is_waiting = false;
    actor_think(c->call.actor);
    service_op_close(&c->call.op);
}

static void send_op(struct event_call *c, service_done_fn *done)
{
    c->txn.txn.block = (struct kv_txn_block){.then_ops = &c->op, .then_count = 1};
    service_txn(&c->call.op, &c->txn, done);
}

/* --- appending --- */

static void check_appended(const struct event_call *c)
{
    const struct kv_range all = prefix_range(PREFIX);
    struct world *w = c->call.actor->world;
    bool is_found = false;

    for (const struct key_change *change = changes_after(w, &all, c->event.since); change != NULL;
         change = changes_next(w, &all, change)) {
        if (change->after.value != c->event.value)
            continue;
        if (change->revision == c->txn.result.revision)
            is_found = strcmp(change->after.name, c->key) == 0;
        else if (!changes_have_restore(w, c->event.since, NEVER))
            world_fail(w, c->call.node->number, "S-8: the append of %s has also made %s", c->key,
                       change->after.name);
    }
    if (!is_found)
        world_fail(w, c->call.node->number, "S-8: revision %llu has not appended %s",
                   U(c->txn.result.revision), c->key);
    w->judged[JUDGED_APPENDS]++;
}

static void on_result(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    (void)op;
    memcpy(((struct event_call *)ctx)->key, result->key.data, result->key.len);
}

static void on_appended(struct service_op *op, int status)
{
    struct event_call *c = call_of(op);

    status = call_answer(&c->call, "append answered", status);
    if (status == DKV_OK)
        check_appended(c);
    if (status == DKV_OK && !kv_result_is_replayed(&c->txn.result))
        call_check_write_rights(&c->call, c->txn.result.revision, "an append");
    if (c->event.has_receipt && (status != DKV_OK || actor_dares(c->call.actor, 4)))
        appender_of(c->call.actor)->repeats = c->event;
    finish(c);
}

static void send_append(struct event_call *c)
{
    put_u64(c->value, c->event.value);
    c->op = (struct kv_txn_op){.kind = KV_TXN_APPEND,
                               .range = prefix_range(PREFIX),
                               .value = {c->value, sizeof(c->value)}};
    c->visitor = (struct kv_txn_visitor){.end = on_result, .ctx = c};
    c->txn.visitor = &c->visitor;
    if (c->event.has_receipt)
        c->txn.idempotency_key = c->op.value;
    send_op(c, on_appended);
}

static void start_append(struct event_call *c)
{
    struct actor *a = c->call.actor;

    c->event = (struct event_of_client){
        .value = (uint64_t)a->number << SERIAL_BITS | ++appender_of(a)->serial,
        .since = c->call.since,
        .asked_us = c->call.asked_us,
        .has_receipt = !world_has_few_deadlines(a->world) && world_chance(a->world, 2) == 0};
    send_append(c);
}

/* --- importing and deleting --- */

static void on_written(struct service_op *op, int status)
{
    (void)call_answer(&call_of(op)->call, "write of the events answered", status);
    finish(call_of(op));
}

static void start_import(struct event_call *c)
{
    const struct dkv_slice key = kv_append_key((uint8_t *)c->key, slice_of(PREFIX),
                                               c->call.since + IMPORT_LEAD, IMPORT_POSITION);

    c->op = (struct kv_txn_op){
        .kind = KV_TXN_PUT, .range.key = key, .value = {c->value, sizeof(c->value)}};
    send_op(c, on_written);
}

/* With the prefix as its end, the range is empty. */
static void start_trim(struct event_call *c)
{
    const struct actors *actors = c->call.actor->world->actors;
    const char *least = appender_of(c->call.actor)->cursor;

    for (uint32_t i = 0; i < actors->count; i++) {
        if (actors->all[i]->role == &appender_role &&
            strcmp(appender_of(actors->all[i])->cursor, least) < 0)
            least = appender_of(actors->all[i])->cursor;
    }
    memcpy(c->key, least, sizeof(c->key));
    c->op = (struct kv_txn_op){.kind = KV_TXN_DELETE,
                               .range = {KV_RANGE_BETWEEN, slice_of(PREFIX),
                                         slice_of(least[0] != '\0' ? c->key : PREFIX)}};
    send_op(c, on_written);
}

/* --- following --- */

static void on_item(struct service_list *list, struct dkv_slice key, const struct kv_record *record)
{
    const struct key_state state = key_state_of(key, record);

    if (state.value != 0)
        key_set_put(&container_of(list, struct event_call, list)->page, &state);
}

/* The page must have the appends since the last one, in the order of the log. */
static void check_page(struct event_call *c, struct appender *reader)
{
    const struct kv_range all = prefix_range(PREFIX);
    struct world *w = reader->actor.world;
    size_t count = 0;

    for (const struct key_change *change = changes_after(w, &all, reader->read_through);
         change != NULL && change->revision <= c->list.revision;
         change = changes_next(w, &all, change)) {
        if (change->after.value == 0)
            continue;
        if (change->before.revision != 0 || strcmp(change->after.name, reader->newest) <= 0)
            world_fail(w, c->call.node->number, "S-8: %s is appended after %s", change->after.name,
                       reader->newest);
        memcpy(reader->newest, change->after.name, sizeof(reader->newest));
        if (changes_have_restore(w, change->revision, c->list.revision))
            continue;
        if (count == c->page.count ||
            memcmp(&c->page.keys[count++], &change->after, sizeof(change->after)) != 0)
            world_fail(w, c->call.node->number, "S-8: a cursor misses %s", change->after.name);
        memcpy(reader->cursor, change->after.name, sizeof(reader->cursor));
        w->judged[JUDGED_FOLLOWED_APPENDS]++;
    }
    if (count != c->page.count)
        world_fail(w, c->call.node->number, "S-8: a cursor sees %s again",
                   c->page.keys[count].name);
    reader->read_through = c->list.revision;
}

static void on_listed(struct service_op *op, int status)
{
    struct event_call *c = call_of(op);

    if (call_answer(&c->call, "events answered", status) == DKV_OK && c->list.is_exact &&
        !c->list.has_more)
        check_page(c, appender_of(c->call.actor));
    finish(c);
}

static void start_list(struct event_call *c)
{
    int status = service_authorize_prefix(&c->call.op, ACCESS_LIST, slice_of(PREFIX));

    if (status == DKV_OK)
        status = service_authorize_prefix(&c->call.op, ACCESS_READ, slice_of(PREFIX));
    c->list = (struct service_list){.limit = KEY_SET_MAX, .item = on_item};
    buf_set(&c->list.prefix, slice_of(PREFIX));
    buf_set(&c->list.after, slice_of(appender_of(c->call.actor)->cursor));
    if (status == DKV_OK)
        service_list(&c->call.op, &c->list, SERVICE_LINEARIZABLE, on_listed);
    else
        on_listed(&c->call.op, status);
}

/* --- the client --- */

static void start_any(struct event_call *c)
{
    const struct kv_range all = prefix_range(PREFIX);
    struct world *w = c->call.actor->world;
    struct key_set stored;
    uint64_t dice = world_chance(w, 4);

    /* The record of changes holds only so many keys. */
    changes_keys_at(w, &all, NEVER, &stored);
    if (dice == 0)
        start_list(c);
    else if (stored.count >= STORED_MAX)
        (dice == 1 ? start_trim : start_list)(c);
    else if (world_chance(w, IMPORT_ONE_IN) == 0)
        start_import(c);
    else
        start_append(c);
}

static void act(struct actor *a)
{
    struct appender *appender = appender_of(a);
    struct event_call *c;
    struct node *n;

    if (appender->is_waiting)
        return;
    a->is_done = actor_may_leave(a);
    c = a->is_done ? NULL : call_open(a, sizeof(*c), NEEDS_TOKEN, fini);
    if (c == NULL)
        return;
    n = c->call.node;
    appender->is_waiting = true;
    c->event = appender->repeats;
    appender->repeats.value = 0;
    if (c->event.value != 0 && c->call.asked_us < c->event.asked_us + REPEAT_MAX_US)
        send_append(c);
    else
        start_any(c);
    node_touched(n);
}

const struct role appender_role = {.name = "appender", .size = sizeof(struct appender), .act = act};
