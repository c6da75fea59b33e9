/* The one history: what is committed, what each entry does to the keys, and what clients have heard.  It judges every
 * entry by itself, so that an error of the state machine shows, and answers each question about the past in a
 * few steps, because a client's answer is about the newest versions of one key. */
#include "world.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "kv/command.h"
#include "kv/value.h"
#include "model.h"
#include "service/changes.h"

#define REFUSED UINT64_MAX

struct record { /* an entry */
    raft_term term;
    uint64_t hash;    /* 0: it is committed, and nobody has applied it yet */
    uint64_t digest;  /* of the state after it; 0: no node has stopped there */
    uint64_t mark;    /* of that state, by the first node that has applied the entry */
    uint64_t base;    /* its revision minus its index */
    uint64_t time_ms; /* by the log; 0: unknown */
    uint64_t request_hash;
    struct kv_result result;
    bool is_claimed;
};

struct version { /* of a key */
    raft_index since;
    uint64_t put, revision; /* 0: it was deleted */
};

struct key {
    struct version *versions;
    uint32_t count, max;
};

struct ledger {
    struct record *records; /* [index] */
    raft_index committed, applied, max;
    uint64_t known_ms; /* the last time in the log that was not unknown */
    struct key *keys;
    uint64_t keys_count;
    uint64_t *puts; /* the entry of each; 0: there is none yet; REFUSED */
    uint64_t puts_count, puts_max;
    struct kv_decompressor decompressor;
};

void ledger_new(struct world *w)
{
    const struct plan_settings *s = &w->plan->settings;
    struct ledger *l = w->ledger = xcalloc(1, sizeof(*l));

    l->keys_count = s->keys + s->cold_keys;
    l->keys = xcalloc(l->keys_count, sizeof(*l->keys));
    l->puts_count = 1;
}

void ledger_free(struct world *w)
{
    struct ledger *l = w->ledger;

    for (uint64_t i = 0; i < l->keys_count; i++)
        free(l->keys[i].versions);
    free(l->keys);
    free(l->records);
    free(l->puts);
    kv_decompressor_fini(&l->decompressor);
    free(l);
}

/* --- what is committed --- */

raft_index ledger_committed(const struct world *w)
{
    return w->ledger->committed;
}

raft_index ledger_applied(const struct world *w)
{
    return w->ledger->applied;
}

raft_term ledger_term(const struct world *w, raft_index index)
{
    return index == 0 || index > w->ledger->committed ? 0 : w->ledger->records[index].term;
}

uint64_t ledger_revision_of(const struct world *w, raft_index index)
{
    return index == 0 ? 0 : w->ledger->records[index].base + index;
}

/* 0 if no applied entry has this revision. Answers are about recent entries. */
static raft_index index_of(const struct world *w, uint64_t revision)
{
    raft_index index = w->ledger->applied;

    while (ledger_revision_of(w, index) > revision)
        index--;
    return ledger_revision_of(w, index) == revision ? index : 0;
}

static struct record *record_at(struct ledger *l, raft_index index)
{
    if (index >= l->max) {
        raft_index max = l->max == 0 ? 1024 : l->max * 2;

        dkv_assert(index < max);
        l->records = xreallocarray(l->records, max, sizeof(*l->records));
        memset(l->records + l->max, 0, (max - l->max) * sizeof(*l->records));
        l->max = max;
    }
    return &l->records[index];
}

static void change(struct key *key, raft_index index, uint64_t put, uint64_t revision)
{
    if (key->count == key->max) {
        key->max = key->max == 0 ? 16 : key->max * 2;
        key->versions = xreallocarray(key->versions, key->max, sizeof(*key->versions));
    }
    key->versions[key->count++] =
        (struct version){.since = index, .put = put, .revision = put == 0 ? 0 : revision};
}

/* No batch has a RESTORE, so the ledger applies it as soon as it is committed and next in line. */
static void apply_restores(struct world *w, uint32_t node)
{
    struct ledger *l = w->ledger;
    const struct restored *content;

    while ((content = restore_clients_apply(w, l->applied + 1)) != NULL) {
        if (content->revision <= ledger_revision_of(w, l->applied) ||
            content->revision <= content->key_revision)
            world_fail(w, node, "I-19: a restore goes back to revision %llu",
                       (unsigned long long)content->revision);
        l->applied++;
        l->records[l->applied].base = content->revision - l->applied;
        l->records[l->applied].time_ms = l->known_ms = content->time_ms;
        for (uint32_t key = 0; key < l->keys_count; key++)
            change(&l->keys[key], l->applied, restored_has_key(content, key) ? content->put : 0,
                   content->key_revision);
        model_restore(w, content);
        if (w->key_changes != NULL)
            changes_restore(w, content);
        w->totals.restores++;
    }
}

void ledger_commit(struct world *w, uint32_t node, raft_index index, raft_term term)
{
    struct ledger *l = w->ledger;
    struct record *r = record_at(l, index);

    if (index <= l->committed) {
        if (r->term != term)
            world_fail(w, node, "I-7: entry %llu is committed with term %llu, and here it has %llu",
                       (unsigned long long)index, (unsigned long long)r->term,
                       (unsigned long long)term);
        return;
    }
    if (index != l->committed + 1)
        world_fail(w, node, "I-5: commit %llu leaves a gap", (unsigned long long)index);
    l->committed = index;
    r->term = term;
    apply_restores(w, node);
}

/* --- what it does --- */

uint64_t ledger_hash(const struct raft_entry *e)
{
    return (XXH3_64bits(e->data, e->len) + 2 * e->type) | 1;
}

/* The leader adds a trailer, which also changes the first two bytes. */
uint64_t ledger_request_hash(const struct raft_entry *e)
{
    struct kv_trailer trailer;
    unsigned version;
    size_t len;

    if (e->type != RAFT_ENTRY_DATA ||
        !kv_trailer_split(e->data, e->len, &trailer, &len, &version) || len < KV_PAYLOAD_OFFSET)
        return ledger_hash(e);
    return (XXH3_64bits((const uint8_t *)e->data + KV_PAYLOAD_OFFSET, len - KV_PAYLOAD_OFFSET) +
            2 * (((const uint8_t *)e->data)[1] & ~KV_HAS_TRAILER)) |
           1;
}

struct kv_record ledger_plain(struct world *w, uint32_t node, struct kv_record record)
{
    if (kv_record_decompress(&w->ledger->decompressor, &record) != DKV_OK)
        world_fail(w, node, "I-21: a compressed value is damaged");
    return record;
}

static struct key *find_key(struct world *w, struct dkv_slice name)
{
    uint64_t number = 0;
    const char *at = name.data;

    for (size_t i = 1; i < name.len; i++)
        number = number * 10 + (uint64_t)(at[i] - '0');
    dkv_assert(name.len == KEY_BYTES && number < w->ledger->keys_count);
    return &w->ledger->keys[number];
}

static const struct version *newest(const struct key *key)
{
    return key->count == 0 ? NULL : &key->versions[key->count - 1];
}

void ledger_note_put(struct world *w, uint32_t node, uint64_t put, raft_index index)
{
    struct ledger *l = w->ledger;

    dkv_assert(put != 0 && put < l->puts_count);
    if (l->puts[put] == REFUSED)
        world_fail(w, node, "D3-9: entry %llu does a write that was answered as not done",
                   (unsigned long long)index);
    if (l->puts[put] != 0)
        world_fail(w, node, "D3-10: entries %llu and %llu are the same request",
                   (unsigned long long)l->puts[put], (unsigned long long)index);
    l->puts[put] = index;
}

static bool holds(const struct kv_command *c, uint64_t revision)
{
    if (c->flags & KV_IF_REVISION)
        return revision != 0 && revision == c->match;
    if (c->flags & KV_IF_EXISTS)
        return revision != 0;
    return !(c->flags & KV_IF_ABSENT) || revision == 0;
}

static struct kv_result judge(struct world *w, uint32_t node, const struct raft_entry *e)
{
    const struct version *now;
    struct kv_command c;
    struct key *key;
    uint64_t own = ledger_revision_of(w, e->index), revision, put = 0;
    struct kv_result recorded = {0};

    if (w->key_changes != NULL)
        recorded = changes_apply(w, node, e);
    if (e->type != RAFT_ENTRY_DATA)
        return (struct kv_result){.outcome = KV_OUTCOME_NONE, .revision = 0};
    if (kv_command_decode(e->data, e->len, &c) != DKV_OK)
        world_fail(w, node, "I-3: entry %llu is no command", (unsigned long long)e->index);
    if (w->key_changes != NULL && changes_is_from_service(&c))
        return recorded;
    if (model_judges(&c))
        return model_apply(w, node, &c, own);
    key = find_key(w, c.key);
    now = newest(key);
    revision = now == NULL ? 0 : now->revision;
    if (c.op == KV_OP_PUT) {
        const struct kv_record written = {.value = c.value, .plain_len = c.plain_len};

        put = get_u64(ledger_plain(w, node, written).value.data);
        ledger_note_put(w, node, put, e->index);
    }
    if (!holds(&c, revision))
        return (struct kv_result){.outcome = KV_OUTCOME_CONDITION, .revision = revision};
    if (c.op == KV_OP_DELETE && revision == 0)
        return (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0};
    change(key, e->index, put, own);
    if (c.op == KV_OP_DELETE)
        return (struct kv_result){.outcome = KV_OUTCOME_DELETED, .revision = own};
    return (struct kv_result){.outcome = revision == 0 ? KV_OUTCOME_CREATED : KV_OUTCOME_REPLACED,
                              .revision = own};
}

/* Each node ends its batches elsewhere. */
static void check_mark(struct node *n, struct record *r, raft_index index, uint64_t mark)
{
    if (n->world->hand != NULL || host_has_diverged(n->host) || mark == 0)
        return;
    if (r->mark != 0 && r->mark != mark)
        world_fail(n->world, n->number, "I-21: after entry %llu the state is not that of others",
                   (unsigned long long)index);
    r->mark = mark;
}

/* A step back of up to a second only pauses the time, also if unknown times lie between. */
static uint64_t take_time(struct ledger *l, const struct raft_entry *e)
{
    struct kv_command c;

    if (e->type != RAFT_ENTRY_DATA || kv_command_decode(e->data, e->len, &c) != DKV_OK ||
        !c.trailer.has_time)
        return l->records[e->index - 1].time_ms;
    if (c.trailer.time_ms == 0)
        return 0;
    if (c.trailer.time_ms > l->known_ms || l->known_ms - c.trailer.time_ms > 1000)
        l->known_ms = c.trailer.time_ms;
    return l->known_ms;
}

bool ledger_allows_time(const struct world *w, uint64_t revision, uint64_t time_ms)
{
    const struct ledger *l = w->ledger;
    raft_index index = index_of(w, revision);

    if (l->records[index].time_ms == time_ms)
        return true;
    for (raft_index later = index + 1; time_ms == 0 && later <= l->applied; later++) {
        if (l->records[later].time_ms != 0 && l->records[later].time_ms < l->records[index].time_ms)
            return true;
    }
    return false;
}

/* The model does not work out whether a result carries the TTL clock. */
static bool is_same_result(const struct kv_result *wanted, const struct kv_result *result)
{
    return ((wanted->outcome ^ result->outcome) & ~KV_RESULT_HAS_CLOCK) == 0 &&
           wanted->revision == result->revision;
}

void ledger_apply(struct world *w, struct node *n, const struct kv_batch *batch)
{
    struct ledger *l = w->ledger;

    for (size_t i = 0; i < batch->count; i++) {
        const struct raft_entry *e = &batch->entries[i];
        const struct kv_result *result = &batch->results[i];
        struct record *r;

        if (e->index > l->committed)
            world_fail(w, n->number, "I-5: applies entry %llu, which is not committed",
                       (unsigned long long)e->index);
        r = record_at(l, e->index);
        if (e->index == l->applied + 1) {
            r->hash = ledger_hash(e);
            r->request_hash = ledger_request_hash(e);
            r->base = l->records[l->applied].base;
            r->time_ms = take_time(l, e);
            /* A unit test writes any keys and commands, so the first node sets the measure. */
            r->result = w->hand == NULL ? judge(w, n->number, e) : *result;
            w->model->has_version_9 |= e->type == RAFT_ENTRY_DATA &&
                                       kv_command_version(e->data, e->len) >= KV_COMMAND_VERSION_9;
            l->applied = e->index;
            apply_restores(w, n->number);
        }
        if (r->term != e->term || r->hash != ledger_hash(e))
            world_fail(w, n->number, "I-5: applies something else as entry %llu than others",
                       (unsigned long long)e->index);
        if (world_checks(w, CHECK_CONTENT))
            model_check_sum(n, e->index, &r->result, result);
        if (world_checks(w, CHECK_CONTENT) && !is_same_result(&r->result, result))
            world_fail(
                w, n->number, "I-21: entry %llu ends with %u and revision %llu, not %u and %llu",
                (unsigned long long)e->index, result->outcome, (unsigned long long)result->revision,
                r->result.outcome, (unsigned long long)r->result.revision);
        if (world_checks(w, CHECK_CONTENT))
            check_mark(n, r, e->index, batch->marks[i]);
    }
}

void ledger_state(struct world *w, struct node *n, const struct kv_state *state)
{
    struct record *r;
    uint64_t digest = state->digest.low ^ state->digest.high ^ state->keys << 32;

    /* No batch has a RESTORE: the entry is applied by loading a snapshot of it. */
    if (w->hand != NULL && state->index == w->ledger->applied + 1 &&
        state->index <= w->ledger->committed)
        w->ledger->applied = state->index;
    if (state->index == 0 || state->index > w->ledger->applied)
        return;
    if (w->plan->settings.txn_percent != 0)
        model_check_node(n, state);
    r = record_at(w->ledger, state->index);
    if (r->digest == 0)
        r->digest = digest | 1;
    else if (r->digest != (digest | 1))
        world_fail(w, n->number, "I-21: after entry %llu the content is not that of others",
                   (unsigned long long)state->index);
}

/* --- the answers that clients got --- */

uint64_t ledger_new_put(struct world *w)
{
    struct ledger *l = w->ledger;

    if (l->puts_count >= l->puts_max) {
        uint64_t max = l->puts_max == 0 ? 1024 : l->puts_max * 2;

        l->puts = xreallocarray(l->puts, max, sizeof(*l->puts));
        memset(l->puts + l->puts_max, 0, (max - l->puts_max) * sizeof(*l->puts));
        l->puts_max = max;
    }
    return l->puts_count++;
}

void ledger_refuse(struct world *w, uint32_t node, uint64_t put)
{
    if (w->ledger->puts[put] != 0)
        world_fail(w, node,
                   "D3-9: a client hears that its write was not done, and it is entry %llu",
                   (unsigned long long)w->ledger->puts[put]);
    w->ledger->puts[put] = REFUSED;
}

void ledger_claim(struct world *w, uint32_t node, uint32_t key, uint64_t put, uint64_t revision)
{
    struct ledger *l = w->ledger;
    raft_index index = index_of(w, revision);
    struct record *r;

    if (index == 0)
        world_fail(w, node, "I-19: a write is done with revision %llu, which nobody has applied",
                   (unsigned long long)revision);
    r = record_at(l, index);
    if (r->is_claimed)
        world_fail(w, node, "D3-11: entry %llu is the answer to two requests",
                   (unsigned long long)index);
    r->is_claimed = true;
    if (put != 0 ? l->puts[put] != index : ledger_revision(w, key, index) != 0)
        world_fail(w, node, "D3-11: entry %llu is the answer to another request",
                   (unsigned long long)index);
}

void ledger_claim_result(struct world *w, uint32_t node, uint64_t hash, raft_index since,
                         const struct kv_result *result)
{
    struct ledger *l = w->ledger;

    for (raft_index index = since + 1; index <= l->applied; index++) {
        struct record *r = &l->records[index];

        if (r->request_hash == hash && !r->is_claimed && is_same_result(&r->result, result)) {
            if (kv_result_has_number(result) && r->result.number != result->number)
                world_fail(w, node, "N-1: a client hears another sum than entry %llu has",
                           (unsigned long long)index);
            r->is_claimed = true;
            return;
        }
    }
    world_fail(w, node, "D3-11: no entry of a request has its answer, outcome %u and revision %llu",
               result->outcome, (unsigned long long)result->revision);
}

/* The newest version that is not younger; NULL: there was none. */
static const struct version *version_at(const struct key *key, raft_index index)
{
    for (uint32_t i = key->count; i > 0; i--) {
        if (key->versions[i - 1].since <= index)
            return &key->versions[i - 1];
    }
    return NULL;
}

uint64_t ledger_revision(const struct world *w, uint32_t key, raft_index index)
{
    const struct version *v = version_at(&w->ledger->keys[key], index);

    return v == NULL ? 0 : v->revision;
}

uint64_t ledger_put(const struct world *w, uint32_t key, raft_index index)
{
    const struct version *v = version_at(&w->ledger->keys[key], index);

    return v == NULL ? 0 : v->put;
}

bool ledger_had(const struct world *w, uint32_t key, uint64_t revision, raft_index since)
{
    const struct key *k = &w->ledger->keys[key];

    for (uint32_t i = k->count; i > 0 && k->versions[i - 1].since > since; i--) {
        if (k->versions[i - 1].revision == revision)
            return true;
    }
    return ledger_revision(w, key, since) == revision;
}
