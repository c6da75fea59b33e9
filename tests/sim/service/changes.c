#include "changes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "../model.h"
#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "kv/machine/machine_private.h"

struct changes {
    struct world *world;
    struct fake_store *store;
    struct kv_machine *machine; /* NULL at first, and after a restore */
    uint32_t node;              /* that has applied the present entry first */
    raft_index index;           /* of that entry */
    struct key_set now;
    struct buf log;      /* struct key_change, by revision */
    struct buf tables;   /* struct access_table *, by revision */
    struct buf restores; /* their revisions */
};

/* --- keys --- */

static struct dkv_slice name_of(const struct key_state *key)
{
    return (struct dkv_slice){key->name, strlen(key->name)};
}

struct key_state key_state_of(struct dkv_slice key, const struct kv_record *record)
{
    struct key_state state = {0};

    dkv_assert(key.len < KEY_NAME_SIZE);
    memcpy(state.name, key.data, key.len);
    if (record == NULL)
        return state;
    state.revision = record->revision;
    state.created = record->create_revision;
    state.lease = record->lease;
    state.version = record->changes;
    state.value = record->value.len == sizeof(uint64_t)
                      ? get_u64(record->value.data)
                      : XXH3_64bits(record->value.data, record->value.len);
    return state;
}

void key_set_put(struct key_set *set, const struct key_state *key)
{
    size_t at = 0;

    while (at < set->count && strcmp(set->keys[at].name, key->name) < 0)
        at++;
    if (at < set->count && strcmp(set->keys[at].name, key->name) == 0)
        memmove(&set->keys[at], &set->keys[at + 1], (--set->count - at) * sizeof(*key));
    if (key->revision == 0)
        return;
    dkv_assert(set->count < KEY_SET_MAX);
    memmove(&set->keys[at + 1], &set->keys[at], (set->count++ - at) * sizeof(*key));
    set->keys[at] = *key;
}

bool key_sets_are_equal(const struct key_set *a, const struct key_set *b)
{
    return a->count == b->count && memcmp(a->keys, b->keys, a->count * sizeof(a->keys[0])) == 0;
}

/* --- recording --- */

static void record(struct changes *c, const struct key_change *change)
{
    buf_add(&c->log, change, sizeof(*change));
    key_set_put(&c->now, &change->after);
}

static void on_changes(void *ctx, struct blob *blob)
{
    struct changes *c = ctx;
    struct kv_change change;

    for (size_t at = 0; kv_changes_next(blob, &at, &change);) {
        struct key_change noted = {.revision = change.revision};

        if (kv_key_is_own(change.key))
            continue;
        if (change.has_old)
            change.old_record = ledger_plain(c->world, c->node, change.old_record);
        noted.before = key_state_of(change.key, change.has_old ? &change.old_record : NULL);
        if (change.has_new)
            change.new_record = ledger_plain(c->world, c->node, change.new_record);
        noted.after = key_state_of(change.key, change.has_new ? &change.new_record : NULL);
        record(c, &noted);
        if (noted.after.name[0] == 'd' && change.has_new && noted.after.value < VALUE_IS_REPEATED)
            ledger_note_put(c->world, c->node, noted.after.value, c->index);
    }
}

static void on_tokens(void *ctx, uint64_t revision, struct dkv_slice value)
{
    struct changes *c = ctx;
    struct access_table *table = NULL;
    struct dkv_error err = {0};

    if (access_table_new(value, revision, &table, &err) != DKV_OK)
        world_fail(c->world, c->node, "S-6: the table of tokens cannot be read: %s", err.text);
    buf_add(&c->tables, (const void *)&table, sizeof(struct access_table *));
}

static void on_publish(void *ctx, uint64_t visible)
{
    (void)ctx;
    (void)visible;
}

static void on_close(void *ctx)
{
    (void)ctx;
}

static void on_reset(void *ctx, uint64_t floor, uint64_t visible)
{
    (void)floor;
    on_publish(ctx, visible);
}

static void close_machine(struct changes *c)
{
    if (c->machine == NULL)
        return;
    kv_machine_close(&c->machine);
    fake_store_free(c->store);
}

void changes_prepare(struct node *n)
{
    struct changes *c = n->world->key_changes;
    struct kv_machine_config config = {.tokens = on_tokens,
                                       .tokens_ctx = c,
                                       .history = {.append = on_changes,
                                                   .publish = on_publish,
                                                   .close = on_close,
                                                   .reset = on_reset,
                                                   .ctx = c}};
    struct dkv_error err = {0};
    int status;

    if (c == NULL || c->machine != NULL || n->host->store->index != ledger_applied(n->world))
        return;
    config.home = n->host->machine->config.home;
    c->store = fake_store_copy(n->host->store);
    status = kv_machine_open(&c->store->base, NULL, &config, &c->machine, &err);
    dkv_assert(status == DKV_OK);
}

struct kv_result changes_apply(struct world *w, uint32_t node, const struct raft_entry *e)
{
    struct changes *c = w->key_changes;
    struct kv_result result = {0};
    struct kv_batch batch = {.entries = e, .count = 1, .results = &result};
    int status;

    c->node = node;
    c->index = e->index;
    status = kv_machine_apply(c->machine, &batch);
    dkv_assert(status == DKV_OK);
    return result;
}

static void restore_key(struct changes *c, const struct restored *content, struct dkv_slice name,
                        size_t value_len)
{
    uint8_t value[sizeof(uint64_t)];
    const struct kv_record stored = {.changes = 1,
                                     .create_revision = 1,
                                     .revision = content->key_revision,
                                     .value = {value, value_len}};

    put_u64(value, content->put);
    record(c, &(struct key_change){content->revision, key_state_of(name, NULL),
                                   key_state_of(name, &stored)});
}

void changes_restore(struct world *w, const struct restored *content)
{
    const struct plan_settings *s = &w->plan->settings;
    struct changes *c = w->key_changes;
    char name[KEY_NAME_SIZE];

    close_machine(c);
    buf_add_u64(&c->restores, content->revision);
    while (c->now.count > 0)
        record(c, &(struct key_change){content->revision, c->now.keys[0],
                                       key_state_of(name_of(&c->now.keys[0]), NULL)});
    for (uint32_t key = 0; key < s->keys + s->cold_keys; key++) {
        (void)snprintf(name, sizeof(name), "k%07u", key);
        if (restored_has_key(content, key))
            restore_key(c, content, (struct dkv_slice){name, KEY_BYTES}, sizeof(uint64_t));
    }
    for (uint32_t key = 0; key < MODEL_KEYS; key++) {
        if (restored_has_key(content, key))
            restore_key(c, content, model_key_name(key), 1);
    }
}

/* The callers of the model's transactions have names of one letter. */
bool changes_is_from_service(const struct kv_command *command)
{
    struct kv_txn *txn = NULL;
    bool has_long_name;

    if (command->op < KV_OP_TXN)
        return kv_key_is_own(command->key) ||
               strchr("dl", *(const char *)command->key.data) != NULL;
    if (command->op != KV_OP_TXN || kv_txn_decode(command->payload, &txn) != DKV_OK)
        return false;
    has_long_name = txn->caller.len > 1;
    free(txn);
    return has_long_name;
}

void changes_open(struct world *w)
{
    w->key_changes = xcalloc(1, sizeof(*w->key_changes));
    w->key_changes->world = w;
}

static struct access_table *table_at(const struct changes *c, size_t age)
{
    size_t count = c->tables.len / sizeof(struct access_table *);

    return age < count ? ((struct access_table **)(void *)c->tables.data)[count - 1 - age] : NULL;
}

void changes_close(struct world *w)
{
    struct changes *c = w->key_changes;

    if (c == NULL)
        return;
    close_machine(c);
    for (size_t age = 0; table_at(c, age) != NULL; age++)
        access_table_unref(table_at(c, age));
    buf_fini(&c->log);
    buf_fini(&c->tables);
    buf_fini(&c->restores);
    free(c);
}

/* --- questions --- */

uint64_t changes_revision(const struct world *w)
{
    return ledger_revision_of(w, ledger_applied(w));
}

uint64_t changes_leases(const struct world *w)
{
    return w->key_changes->machine == NULL ? 0 : kv_machine_state(w->key_changes->machine)->leases;
}

static const struct key_change *log_of(const struct world *w, size_t *count_out)
{
    *count_out = w->key_changes->log.len / sizeof(struct key_change);
    return (const void *)w->key_changes->log.data;
}

void changes_keys_at(const struct world *w, const struct kv_range *range, uint64_t revision,
                     struct key_set *set_out)
{
    const struct key_set *now = &w->key_changes->now;
    size_t count;
    const struct key_change *log = log_of(w, &count);

    set_out->count = 0;
    for (size_t i = 0; i < now->count; i++) {
        if (kv_range_contains(range, name_of(&now->keys[i])))
            set_out->keys[set_out->count++] = now->keys[i];
    }
    for (; count > 0 && log[count - 1].revision > revision; count--) {
        if (kv_range_contains(range, name_of(&log[count - 1].before)))
            key_set_put(set_out, &log[count - 1].before);
    }
}

static const struct key_change *find_from(const struct world *w, const struct kv_range *range,
                                          size_t at)
{
    size_t count;
    const struct key_change *log = log_of(w, &count);

    while (at < count && !kv_range_contains(range, name_of(&log[at].after)))
        at++;
    return at < count ? &log[at] : NULL;
}

const struct key_change *changes_after(const struct world *w, const struct kv_range *range,
                                       uint64_t revision)
{
    size_t at;
    const struct key_change *log = log_of(w, &at);

    while (at > 0 && log[at - 1].revision > revision)
        at--;
    return find_from(w, range, at);
}

const struct key_change *changes_next(const struct world *w, const struct kv_range *range,
                                      const struct key_change *change)
{
    size_t count;

    return find_from(w, range, (size_t)(change - log_of(w, &count)) + 1);
}

struct key_state changes_oldest_at(const struct world *w, const struct kv_range *range,
                                   uint64_t revision)
{
    struct key_state oldest = {0};
    struct key_set set;

    changes_keys_at(w, range, revision, &set);
    for (size_t i = 0; i < set.count; i++) {
        if (oldest.revision == 0 || set.keys[i].created < oldest.created)
            oldest = set.keys[i];
    }
    return oldest;
}

bool changes_have_restore(const struct world *w, uint64_t after, uint64_t through)
{
    const struct buf *restores = &w->key_changes->restores;

    for (size_t at = 0; at < restores->len; at += sizeof(uint64_t)) {
        if (get_u64(restores->data + at) > after && get_u64(restores->data + at) <= through)
            return true;
    }
    return false;
}

const struct access_table *changes_table(const struct world *w, size_t age)
{
    return table_at(w->key_changes, age);
}
