/* What the operations of a transaction say about its results, before anything is read. */
#include "service/keys.h"
#include "service/txn/txn_private.h"

enum {
    /* This limit is for front ends without on_progress(). */
    SHOWN_BYTES_MAX = 16 << 20,
    /* Beyond so many pairs of operations, a get counts as followed by a write of its keys. */
    COMPARISONS_MAX = 1 << 16
};

static struct kv_txn branch_as_txn(const struct service_txn *t, bool succeeded)
{
    const struct kv_txn_block *block = &t->txn.block;

    return (struct kv_txn){
        .block = {.then_ops = succeeded ? block->then_ops : block->else_ops,
                  .then_count = succeeded ? block->then_count : block->else_count}};
}

/* The range that begins later has its first key in the other. */
static bool overlap(const struct kv_range *a, const struct kv_range *b)
{
    return kv_range_contains(a, b->key) || kv_range_contains(b, a->key);
}

/* --- the writes after a get --- */

struct later_write {
    const struct kv_txn_op *get;
    bool is_after_get;
    size_t comparisons;
};

static int is_later_write(void *ctx, const struct kv_txn_op *op)
{
    struct later_write *search = ctx;

    search->comparisons++;
    search->is_after_get |= op == search->get;
    return search->is_after_get && kv_op_has(op, KV_WRITES_KEYS) && op->kind != KV_TXN_APPEND &&
           overlap(&op->range, &search->get->range);
}

static bool find_later_write(const struct kv_txn *branch, struct later_write *search)
{
    return kv_txn_walk(branch, &(struct kv_txn_walker){.op = is_later_write, .ctx = search}) != 0;
}

bool service_txn_writes_after(const struct service_txn *txn, const struct kv_txn_op *get)
{
    const struct kv_txn then = branch_as_txn(txn, true), otherwise = branch_as_txn(txn, false);

    return find_later_write(&then, &(struct later_write){.get = get}) ||
           find_later_write(&otherwise, &(struct later_write){.get = get});
}

/* --- a whole branch --- */

struct survey {
    const struct service_txn *t;
    const struct kv_txn *branch;
    uint64_t get_bytes, previous_bytes;
    size_t comparisons;
    bool replaces_shown;
};

static uint64_t most_records(const struct kv_txn_op *op)
{
    if (op->range.kind == KV_RANGE_KEY)
        return 1;
    return op->kind == KV_TXN_GET && op->limit != 0 ? min_u64(op->limit, UINT16_MAX) : UINT16_MAX;
}

static int survey_op(void *ctx, const struct kv_txn_op *op)
{
    struct survey *s = ctx;
    const struct service *service = s->t->op->service;
    uint64_t most = most_records(op) * (service_key_max(service) + service_value_max(service));
    struct later_write search = {.get = op};

    if ((op->flags & KV_OP_PREVIOUS) != 0) {
        s->previous_bytes += most;
        s->replaces_shown = true;
    }
    if (op->kind != KV_TXN_GET || (op->flags & KV_GET_COUNT_ONLY) != 0)
        return 0;
    s->get_bytes += most;
    if (!s->replaces_shown)
        s->replaces_shown =
            s->comparisons > COMPARISONS_MAX || find_later_write(s->branch, &search);
    s->comparisons += search.comparisons;
    return 0;
}

struct txn_shape txn__shape(const struct service_txn *t, bool succeeded)
{
    const struct kv_txn branch = branch_as_txn(t, succeeded);
    struct survey s = {.t = t, .branch = &branch};

    if (t->visitor == NULL || kv_txn_is_read_only(&branch))
        return (struct txn_shape){0};
    (void)kv_txn_walk(&branch, &(struct kv_txn_walker){.op = survey_op, .ctx = &s});
    return (struct txn_shape){.writes = true,
                              .replaces_shown = s.replaces_shown,
                              .result_bytes_max =
                                  s.get_bytes + min_u64(s.previous_bytes, KV_CHANGE_BYTES_MAX)};
}

size_t txn__result_bytes_max(const struct service_txn *t)
{
    return t->on_progress != NULL ? t->result_bytes_max : SHOWN_BYTES_MAX;
}

/* The records may have grown since the dry run, and one entry replaces no more than this margin. */
bool service_txn_must_show(const struct service_txn *txn, size_t bytes)
{
    return txn->replaces_shown && bytes <= txn__result_bytes_max(txn) + KV_CHANGE_BYTES_MAX;
}
