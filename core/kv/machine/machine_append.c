/* The sequence number of a transaction's appends (kv/append.h), which is chosen before it runs.
 *
 * The number follows from the revision and the records alone.  The tails only spare reads, so
 * members that remember different ones choose the same number. */
#include <stdlib.h>

#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "common/scratch.h"
#include "kv/machine/machine_private.h"

/* --- the tails --- */

enum {
    TAIL_BYTES_MAX = 4 << 20,
    /* Each prefix is hashed, so a key with more of them would take quadratic time. */
    PREFIXES_OF_KEY_MAX = 8
};

/* A prefix of recent appends.  No key exists in its kv_append_range from `free_from` on. */
struct tail {
    struct kv_table_link link;
    uint64_t free_from;
    bool lacks_mark;
    size_t len;
    uint8_t prefix[];
};

static struct dkv_slice prefix_of(const struct kv_table_link *link)
{
    const struct tail *tail = (const struct tail *)link;

    return (struct dkv_slice){tail->prefix, tail->len};
}

static void free_tail(struct kv_table_link *link)
{
    free(link);
}

static void forget_tails(struct machine_appends *a)
{
    if (a->tail_bytes == 0)
        return;
    kv_table_clear(&a->tails, free_tail);
    kv_table_fini(&a->tails);
    a->tail_bytes = 0;
}

static struct tail *find_tail(const struct machine_appends *a, struct dkv_slice prefix)
{
    if (a->tail_bytes == 0)
        return NULL;
    return (struct tail *)kv_table_find(&a->tails, kv_table_hash(&a->tails, prefix), prefix);
}

static void remember_tail(struct kv_machine *m, struct dkv_slice prefix, uint64_t sequence)
{
    struct machine_appends *a = &m->appends;
    struct tail *tail = find_tail(a, prefix);

    if (tail == NULL) {
        if (a->tail_bytes >= TAIL_BYTES_MAX)
            forget_tails(a);
        if (a->tail_bytes == 0)
            kv_table_init(&a->tails, m->config.hash_key, prefix_of);
        tail = xcalloc(1, sizeof(*tail) + prefix.len);
        tail->len = prefix.len;
        memcpy(tail->prefix, prefix.data, prefix.len);
        kv_table_add(&a->tails, kv_table_hash(&a->tails, prefix), &tail->link);
        a->tail_bytes += sizeof(*tail) + prefix.len;
    }
    tail->free_from = sequence;
}

void machine__move_tails(struct kv_machine *m, struct dkv_slice created)
{
    struct machine_appends *a = &m->appends;
    struct dkv_slice prefix = {created.data, 0};

    for (size_t count = 0; a->tail_bytes > 0 && kv_append_next_prefix(created, &prefix); count++) {
        struct tail *tail = find_tail(a, prefix);

        if (tail != NULL)
            tail->free_from = max_u64(tail->free_from, kv_append_sequence_after(prefix, created));
        if (count == PREFIXES_OF_KEY_MAX)
            forget_tails(a);
    }
}

void machine__forget_appends(struct kv_machine *m)
{
    forget_tails(&m->appends);
    free(m->appends.prefixes.at);
    free(m->appends.bounds);
    m->appends = (struct machine_appends){0};
}

/* --- the number --- */

static int collect_prefix(void *ctx, const struct kv_txn_op *op)
{
    struct machine_appends *a = ctx;
    size_t count = a->prefixes.count;

    if (op->kind == KV_TXN_APPEND &&
        (count == 0 || kv_key_compare(a->prefixes.at[count - 1], op->range.key) != 0))
        ARRAY_PUSH(&a->prefixes, op->range.key);
    return 0;
}

/* A put of the same transaction may have the key that an append would make.  That key ends in a
 * suffix, so its length tells its prefix. */
static int pass_own_put(void *ctx, const struct kv_txn_op *op)
{
    struct machine_search *search = ctx;
    struct dkv_slice key = op->range.key;

    if (kv_op_stores_key(op) && op->range.kind == KV_RANGE_KEY &&
        key.len > KV_APPEND_SUFFIX_BYTES) {
        const struct dkv_slice prefix = {key.data, key.len - KV_APPEND_SUFFIX_BYTES};

        search->low = max_u64(search->low, kv_append_sequence_after(prefix, key));
    }
    return 0;
}

void machine__begin_appends(struct kv_machine *m)
{
    struct machine_appends *a = &m->appends;

    a->prefixes.count = 0;
    a->search = (struct machine_search){.low = m->revision};
    (void)kv_txn_walk(m->txn, &(struct kv_txn_walker){.op = collect_prefix, .ctx = a});
    if (a->prefixes.count > 0)
        (void)kv_txn_walk(m->txn, &(struct kv_txn_walker){.op = pass_own_put, .ctx = &a->search});
}

static int pass_mark(struct kv_machine *m, struct dkv_slice prefix, const struct tail *tail)
{
    struct machine_search *search = &m->appends.search;
    SCRATCH uint8_t key[KV_KEY_BYTES_MAX];
    struct overlay_item *item;
    uint64_t mark;
    int status;

    if (tail != NULL && tail->lacks_mark)
        machine__know_absent(m, kv_mark_key(key, prefix));
    status = machine__read(m, kv_mark_key(key, prefix), &item);
    if (status != DKV_OK || !item->exists)
        return status;
    if (kv_mark_decode(item->key, item->record.value, &mark) != DKV_OK)
        return KV_EDAMAGED;
    search->low = max_u64(search->low, mark + 1);
    /* A restore brings back an older mark, which keeps its lead to pass the dropped keys. */
    if (mark >= m->revision && item->record.revision < m->revision)
        search->low = max_u64(search->low, mark + (m->revision - item->record.revision));
    return DKV_OK;
}

static void begin_probe(struct kv_machine *m, struct dkv_slice prefix, uint64_t sequence)
{
    struct machine_appends *a = &m->appends;

    if (a->bounds == NULL)
        a->bounds = xmalloc(sizeof(*a->bounds));
    a->search.probed = sequence;
    a->search.range = kv_append_range(a->bounds, prefix, sequence);
    machine__seek_first(m, &a->search.range);
}

/* Not every storage scans backwards, so this bisects the numbers.  Usually the first probe finds no
 * key, and ends the search. */
static int pass_keys(struct kv_machine *m, struct dkv_slice prefix)
{
    struct machine_search *search = &m->appends.search;
    const struct kv_source_read read = {.range = &search->range};
    struct kv_record record;
    struct dkv_slice key;

    if (search->high == 0) {
        search->high = KV_SEQUENCE_MAX + 1;
        begin_probe(m, prefix, search->low);
    }
    for (;;) {
        int status = machine__next(&m->source, &read, &key, &record);

        if (status == DKV_OK)
            search->low = kv_append_sequence_after(prefix, key);
        else if (status == DKV_ENOENT)
            search->high = search->probed;
        else
            return status;
        if (search->low >= search->high)
            break;
        begin_probe(m, prefix, search->low + (search->high - search->low) / 2);
    }
    search->high = 0;
    remember_tail(m, prefix, search->low);
    return DKV_OK;
}

int machine__choose_sequence(struct kv_machine *m, uint64_t *sequence_out)
{
    struct machine_appends *a = &m->appends;
    struct machine_search *search = &a->search;

    for (; search->done < a->prefixes.count && search->low <= KV_SEQUENCE_MAX; search->done++) {
        struct dkv_slice prefix = a->prefixes.at[search->done];
        const struct tail *tail = find_tail(a, prefix);
        int status = pass_mark(m, prefix, tail);
        bool is_known = search->high == 0 && tail != NULL && tail->free_from <= search->low;

        if (status == DKV_OK && !is_known && search->low <= KV_SEQUENCE_MAX)
            status = pass_keys(m, prefix);
        if (status != DKV_OK)
            return status;
    }
    *sequence_out = search->low;
    return DKV_OK;
}

/* A mark that the revision has overtaken is needless. */
void machine__write_marks(struct kv_machine *m, uint64_t sequence)
{
    SCRATCH uint8_t key[KV_KEY_BYTES_MAX];
    uint8_t value[sizeof(sequence)];
    const struct kv_record mark = {.changes = 1,
                                   .create_revision = m->revision,
                                   .revision = m->revision,
                                   .value = {value, sizeof(value)}};

    put_u64(value, sequence);
    for (size_t i = 0; i < m->appends.prefixes.count; i++) {
        struct dkv_slice prefix = m->appends.prefixes.at[i];
        struct overlay_item *item = machine__item(m, kv_mark_key(key, prefix));
        struct tail *tail = find_tail(&m->appends, prefix);

        if (sequence > m->revision || item->exists)
            machine__write(m, item, sequence > m->revision ? &mark : NULL);
        if (tail != NULL)
            tail->lacks_mark = !item->exists;
    }
}
