/* Clients: each asks any node, waits or loses patience, and tries again elsewhere.  Every answer is held
 * against the one history when it comes. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/blob.h"
#include "base/codec.h"
#include "base/mem.h"
#include "clusters.h"
#include "kv/command.h"
#include "kv/value.h"
#include "kv/versions.h"
#include "model.h"

enum { PATIENCE_US = 500000, RETRY_US = 30000, PUT_BYTES = 8 };

struct operation {
    union {
        struct request head;
        struct request_write write;
        struct request_renew renewal;
        struct request_barrier barrier;
    };
    struct world *world;
    uint32_t client, node, key;
    struct kv_command command; /* op 0: a read */
    struct txn_request txn;    /* if it has a number, the command does not count */
    uint64_t put, value_len, asked_us;
    uint64_t txn_hash, txn_asked_us;
    bool is_in_use;   /* The cluster had applied a command of its version before it was asked. */
    raft_index since; /* everything up to here was applied somewhere before it was asked */
};

struct client {
    struct operation *waits_for; /* NULL: for nothing, or not any more */
    uint64_t acts_us;            /* asks, or gives up; other events for it are out of date */
    struct operation again;      /* what failed, if again.world is set */
    uint64_t known_revision;
    uint32_t known_key;
};

struct clients {
    struct client *client;
    uint64_t count, open, burst_until_us;
    bool are_stopped;
    struct compressor compressor;
};

static void act_in(struct world *w, uint32_t client, uint64_t in_us)
{
    w->clients->client[client].acts_us = w->now_us + in_us;
    world_push(w, (struct event){
                      .at_us = w->now_us + in_us, .kind = EVENT_CLIENT, .from = (uint16_t)client});
}

void clients_new(struct world *w)
{
    struct clients *c = w->clients = xcalloc(1, sizeof(*c));

    c->count = w->plan->settings.clients;
    c->client = xcalloc(c->count, sizeof(*c->client));
    for (uint32_t i = 0; i < c->count; i++)
        act_in(w, i, world_chance(w, 1000000));
}

void clients_free(struct world *w)
{
    compressor_fini(&w->clients->compressor);
    free(w->clients->client);
    free(w->clients);
}

void clients_burst(struct world *w, uint64_t for_us)
{
    struct clients *c = w->clients;

    c->burst_until_us = w->now_us + for_us;
    for (uint32_t i = 0; i < c->count; i++) {
        if (c->client[i].waits_for == NULL)
            act_in(w, i, world_chance(w, w->plan->settings.think_us));
    }
}

static uint64_t think_us(const struct world *w)
{
    const struct plan_settings *s = &w->plan->settings;

    return s->idle_us == 0 || w->now_us < w->clients->burst_until_us ? s->think_us : s->idle_us;
}

void clients_stop(struct world *w)
{
    w->clients->are_stopped = true;
}

bool clients_are_quiet(const struct world *w)
{
    return w->clients->are_stopped && w->clients->open == 0;
}

/* --- answers --- */

static bool was_certainly_not_done(int status)
{
    return status != DKV_OK && status != DKV_EUNCERTAIN;
}

static void check_write(struct operation *o)
{
    struct world *w = o->world;
    const struct kv_result *result = &o->write.result;
    const struct kv_command *c = &o->command;
    bool holds;

    switch (result->outcome) {
    case KV_OUTCOME_CREATED:
    case KV_OUTCOME_REPLACED:
    case KV_OUTCOME_DELETED:
        if (result->revision <= ledger_revision_of(w, o->since))
            world_fail(w, o->node, "I-19: a write took effect before it was asked");
        ledger_claim(w, o->node, o->key, o->put, result->revision);
        return;
    case KV_OUTCOME_NOT_FOUND:
    case KV_OUTCOME_CONDITION:
        break;
    default:
        world_fail(w, o->node, "I-19: a write ended with outcome %u", result->outcome);
    }
    if (!ledger_had(w, o->key, result->revision, o->since))
        world_fail(w, o->node,
                   "I-19: a write was refused because of revision %llu of a key, which it "
                   "did not have since it was asked",
                   (unsigned long long)result->revision);
    holds = result->outcome == KV_OUTCOME_NOT_FOUND
                ? result->revision != 0
                : ((c->flags & KV_IF_REVISION) != 0 && c->match == result->revision) ||
                      ((c->flags & KV_IF_ABSENT) != 0 && result->revision == 0);
    if (holds)
        world_fail(w, o->node, "I-19: a condition held, and the write was refused");
}

/* Answers the revision. */
static uint64_t check_key(struct node *n, uint32_t key, const char *rule)
{
    struct world *w = n->world;
    const struct fake_store *store = n->host->store;
    char name[KEY_BYTES + 8];
    const struct fake_pair *pair;
    struct kv_record record = {.revision = 0};
    uint64_t put = 0, revision = ledger_revision(w, key, store->index);

    (void)snprintf(name, sizeof(name), "%ck%07u", KV_SPACE_USER, key);
    pair = fake_store_find(store, name, KEY_BYTES + 1);
    if (pair != NULL) {
        if (kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, &record) != DKV_OK)
            world_fail(w, n->number, "I-21: a record is damaged");
        put = get_u64(ledger_plain(w, n->number, record).value.data);
    }
    if (record.revision != revision || put != ledger_put(w, key, store->index))
        world_fail(w, n->number, "%s: a read gives revision %llu of key %u instead of %llu", rule,
                   (unsigned long long)record.revision, key, (unsigned long long)revision);
    return revision;
}

void clients_check_content(struct node *n)
{
    const struct plan_settings *s = &n->world->plan->settings;

    for (uint32_t key = 0; key < s->keys + s->cold_keys; key++)
        (void)check_key(n, key, "I-21");
}

/* A worker reads the storage as soon as it hears that it may. */
static void read_key(struct operation *o)
{
    struct world *w = o->world;

    check_read(w->nodes[o->node], o->since);
    w->clients->client[o->client].known_key = o->key;
    w->clients->client[o->client].known_revision = check_key(w->nodes[o->node], o->key, "I-19");
}

/* A write that has changed nothing does not say where in the log it is. */
static raft_index index_of_answer(const struct operation *o)
{
    uint32_t outcome = o->write.result.outcome;

    if (o->command.op == 0)
        return o->world->hosts[o->node].store->index;
    return outcome == KV_OUTCOME_NOT_FOUND || outcome == KV_OUTCOME_CONDITION
               ? o->since
               : o->write.result.revision;
}

static bool has_answer(const struct operation *o)
{
    return o->head.status == DKV_OK || (o->txn.is_renewal && o->head.status == DKV_ENOENT);
}

static void check_txn(struct operation *o)
{
    struct world *w = o->world;

    w->totals.writes++;
    if (o->txn.is_renewal)
        txn_check_renewal(w->nodes[o->node], &o->renewal, ledger_revision_of(w, o->since),
                          o->txn_asked_us);
    else
        ledger_claim_result(w, o->node, o->txn_hash, o->since, &o->write.result);
}

/* A cluster that has applied a command of some version always accepts such commands. */
static void check_refusal(struct operation *o)
{
    struct world *w = o->world;

    w->totals.refused++;
    if (o->put != 0)
        ledger_refuse(w, o->node, o->put);
    if (o->head.status == DKV_EINVAL)
        world_fail(w, o->node, "L-5: a valid command is refused as invalid");
    if (o->head.status == DKV_ENOTSUP && o->is_in_use)
        world_fail(w, o->node, "L-5: a command is refused although its version is in use");
}

static void check_answer(struct operation *o)
{
    struct world *w = o->world;
    int status = o->head.status;

    if (w->nodes[o->node]->is_dying) {
        w->totals.unknown++;
        return;
    }
    if (o->txn.number != 0 && has_answer(o)) {
        check_txn(o);
    } else if (was_certainly_not_done(status)) {
        check_refusal(o);
    } else if (status != DKV_OK) {
        w->totals.unknown++;
    } else if (world_has_clusters(w)) {
        w->totals.reads += o->command.op == 0;
        w->totals.writes += o->command.op != 0;
        histories_acknowledge(w->nodes[o->node], o->asked_us, o->since, index_of_answer(o));
    } else if (o->command.op == 0) {
        w->totals.reads++;
        read_key(o);
    } else {
        w->totals.writes++;
        check_write(o);
    }
}

/* A client of a transaction may miss its answer.  One that must wait for a member's hello, or for leases to
 * end, does something else meanwhile. */
static bool is_tried_again(const struct operation *o)
{
    if (o->head.status == DKV_ENOTSUP || o->head.status == REQUEST_EDEADLINES)
        return false;
    return !has_answer(o) || o->world->nodes[o->node]->is_dying ||
           (o->txn.number != 0 && world_chance(o->world, 8) == 0);
}

static void on_done(struct request *request)
{
    struct operation *o = container_of(request, struct operation, head);
    struct world *w = o->world;
    struct client *client = &w->clients->client[o->client];

    world_note(w, o->node, request->kind == REQUEST_BARRIER ? "read answered" : "write answered",
               (uint64_t)-request->status, o->put + o->txn.number);
    check_answer(o);
    w->clients->open--;
    if (client->waits_for == o) {
        client->waits_for = NULL;
        if (is_tried_again(o)) {
            client->again = *o;
            act_in(w, o->client, RETRY_US + world_chance(w, RETRY_US));
        } else {
            act_in(w, o->client, world_chance(w, 2 * think_us(w)));
        }
    }
    free(o);
}

/* --- questions --- */

static void choose_command(struct world *w, const struct client *client, struct operation *o)
{
    const struct plan_settings *s = &w->plan->settings;
    uint64_t dice = world_chance(w, 100);

    if (s->txn_percent != 0 && world_chance(w, 100) < s->txn_percent) {
        o->txn = txn_choose(w);
        return;
    }
    o->key = (uint32_t)world_chance(w, s->keys);
    if (s->cold_keys != 0 && world_chance(w, 4) == 0)
        o->key = (uint32_t)(s->keys + world_chance(w, s->cold_keys));
    if (dice < s->reads_percent)
        return;
    o->command.op = dice < s->reads_percent + s->deletes_percent ? KV_OP_DELETE : KV_OP_PUT;
    o->value_len = PUT_BYTES + world_chance(w, s->value_max);
    if (world_chance(w, 100) >= s->conditions_percent)
        return;
    if (client->known_revision != 0) {
        o->key = client->known_key;
        o->command.flags = KV_IF_REVISION;
        o->command.match = client->known_revision;
    } else {
        o->command.flags = KV_IF_ABSENT;
    }
}

static void encode(struct operation *o)
{
    static uint8_t value[64 << 10];
    char name[KEY_BYTES + 1];
    struct kv_command command = o->command;

    (void)snprintf(name, sizeof(name), "k%07u", o->key);
    command.key = (struct dkv_slice){name, KEY_BYTES};
    o->put = 0;
    if (command.op == KV_OP_PUT) {
        o->put = ledger_new_put(o->world);
        put_u64(value, o->put);
        /* Long values compress, but still span sectors. */
        for (uint64_t i = PUT_BYTES; i < o->value_len; i++)
            value[i] = (uint8_t)(((i * i + o->put) * i * UINT64_C(0x9e3779b97f4a7c15)) >> 59);
        command.value = (struct dkv_slice){value, (size_t)o->value_len};
    }
    o->write.command = kv_command_encode(&command);
    (void)kv_command_compress(&o->world->clients->compressor, &o->write.command);
}

static void encode_txn(struct operation *o)
{
    unsigned version;

    o->head.kind = o->txn.is_renewal ? REQUEST_RENEW : REQUEST_WRITE;
    o->txn_asked_us = model_now_us(o->world);
    o->is_in_use = o->world->model->clock_ms != 0;
    if (o->txn.is_renewal) {
        o->renewal.lease = o->txn.lease;
        return;
    }
    o->write.command = txn_encode(&o->txn);
    version = kv_command_version(o->write.command->bytes, o->write.command->len);
    if (version == KV_SINCE_NUMBERS)
        o->is_in_use = o->world->model->has_added;
    else if (version == KV_SINCE_THIS_RELEASE)
        o->is_in_use = o->world->model->has_version_9;
    o->txn_hash = ledger_request_hash(&(struct raft_entry){
        .type = RAFT_ENTRY_DATA, .data = o->write.command->bytes, .len = o->write.command->len});
}

static struct node *any_node(struct world *w)
{
    for (uint32_t tries = 0; tries < 2 * w->count; tries++) {
        struct node *n = w->nodes[world_chance(w, w->count)];

        if (node_is_up(n) && w->now_us >= n->paused_until_us)
            return n;
    }
    return NULL;
}

static void ask(struct world *w, uint32_t number, struct node *n)
{
    struct client *client = &w->clients->client[number];
    struct operation *o = xcalloc(1, sizeof(*o));

    if (client->again.world != NULL) {
        o->key = client->again.key;
        o->command = client->again.command;
        o->value_len = client->again.value_len;
        o->txn = client->again.txn;
        client->again.world = NULL;
    } else {
        choose_command(w, client, o);
    }
    o->world = w;
    o->client = number;
    o->node = n->number;
    o->asked_us = w->now_us;
    o->since = world_has_clusters(w) ? histories_acknowledged(n) : ledger_applied(w);
    o->head.done = on_done;
    o->head.kind = o->command.op == 0 ? REQUEST_BARRIER : REQUEST_WRITE;
    list_init(&o->head.link);
    if (o->txn.number != 0)
        encode_txn(o);
    else if (o->command.op != 0)
        encode(o);
    client->waits_for = o;
    client->acts_us = NEVER;
    if (world_has_clusters(w)) /* or all would soon wait at nodes without a quorum */
        act_in(w, number, world_chance(w, PATIENCE_US / 2));
    else if (world_chance(w, 8) == 0)
        act_in(w, number, world_chance(w, PATIENCE_US));
    w->clients->open++;
    node_touch(n);
    replica_ask(n->host->replica, &o->head);
    node_touched(n);
}

void clients_act(struct world *w, uint32_t number)
{
    struct clients *all = w->clients;
    struct client *client = &all->client[number];
    struct node *n;

    if (client->acts_us != w->now_us || all->are_stopped)
        return;
    if (client->waits_for != NULL) /* its answer is checked all the same when it comes */
        client->again = *client->waits_for;
    client->waits_for = NULL;
    n = any_node(w);
    if (n == NULL)
        act_in(w, number, 10 * RETRY_US);
    else
        ask(w, number, n);
}
