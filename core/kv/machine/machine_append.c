/* The sequence number of a transaction's appends (kv/append.h), which is chosen before it runs.
 *
 * The number follows from the revision and the records alone.  The tails only spare a scan, so
 * members that remember different ones choose the same number. */
#include <stdlib.h>

#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "common/scratch.h"
#include "kv/machine/machine_private.h"

/* --- the tails --- */

static struct dkv_slice prefix_of(const struct machine_tail *tail)
{
    return (struct dkv_slice){tail->prefix.data, tail->prefix.len};
}

static struct machine_tail *find_tail(struct machine_appends *a, struct dkv_slice prefix)
{
    for (size_t i = 0; i < a->tail_count; i++) {
        if (kv_key_compare(prefix_of(&a->tails[i]), prefix) == 0)
            return &a->tails[i];
    }
    return NULL;
}

static void remember_tail(struct machine_appends *a, struct dkv_slice prefix, uint64_t sequence)
{
    struct machine_tail *tail = find_tail(a, prefix);

    if (tail == NULL && a->tail_count < MACHINE__TAILS_MAX)
        tail = &a->tails[a->tail_count++];
    else if (tail == NULL)
        tail = &a->tails[a->replaced_tails++ % MACHINE__TAILS_MAX];
    buf_set(&tail->prefix, prefix);
    tail->free_from = sequence;
}

void machine__move_tails(struct kv_machine *m, struct dkv_slice created)
{
    for (size_t i = 0; i < m->appends.tail_count; i++) {
        struct machine_tail *tail = &m->appends.tails[i];

        tail->free_from =
            max_u64(tail->free_from, kv_append_sequence_after(prefix_of(tail), created));
    }
}

void machine__forget_appends(struct kv_machine *m)
{
    for (size_t i = 0; i < m->appends.tail_count; i++)
        buf_fini(&m->appends.tails[i].prefix);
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

static int pass_mark(struct kv_machine *m, struct dkv_slice prefix)
{
    struct machine_search *search = &m->appends.search;
    SCRATCH uint8_t key[KV_KEY_BYTES_MAX];
    struct overlay_item *item;
    uint64_t mark;
    int status = machine__read(m, kv_mark_key(key, prefix), &item);

    if (status != DKV_OK || !item->exists)
        return status;
    if (kv_mark_decode(item->key, item->record.value, &mark) != DKV_OK)
        return KV_EDAMAGED;
    search->low = max_u64(search->low, mark + 1);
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
    remember_tail(&m->appends, prefix, search->low);
    return DKV_OK;
}

int machine__choose_sequence(struct kv_machine *m, uint64_t *sequence_out)
{
    struct machine_appends *a = &m->appends;
    struct machine_search *search = &a->search;

    for (; search->done < a->prefixes.count && search->low <= KV_SEQUENCE_MAX; search->done++) {
        struct dkv_slice prefix = a->prefixes.at[search->done];
        const struct machine_tail *tail = find_tail(a, prefix);
        int status = pass_mark(m, prefix);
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
        struct overlay_item *item = machine__item(m, kv_mark_key(key, m->appends.prefixes.at[i]));

        if (sequence > m->revision || item->exists)
            machine__write(m, item, sequence > m->revision ? &mark : NULL);
    }
}
