/* etcd's rule that a branch of a transaction writes no key twice.
 *
 * The two branches of one inner transaction never both run, so only writes of different steps are
 * compared.  Like etcd, it overlooks a delete without an upper bound, and one in an inner transaction
 * that follows the put's.  The service runs those in their order. */
#include <stdlib.h>

#include "api/etcd/errors.h"
#include "api/etcd/handlers/plan.h"
#include "base/assert.h"
#include "base/mem.h"
#include "kv/txn.h"

/* Each level sorts the writes of all levels below it, so long keys are replaced by their ranks among
 * the keys of all puts. */
struct write {
    uint32_t rank, end_rank; /* A delete covers the ranks in [rank, end_rank). */
    uint32_t step;           /* of the branch that is being checked */
    bool is_inner;
};

struct write_keys {
    struct dkv_slice key, end; /* The end is empty for one key. */
    struct write *write;
};

/* The writes of a branch are the newest ones of each array. */
struct writes {
    struct write *puts, *deletes;
    size_t put_count, delete_count;
};

/* NULL if the step is neither a put nor a delete. */
static struct write *next_write(struct writes *w, const struct plan_step *step)
{
    if (step->request->op_case == PB__REQUEST_OP__OP_REQUEST_PUT)
        return &w->puts[w->put_count++];
    if (step->request->op_case == PB__REQUEST_OP__OP_REQUEST_DELETE_RANGE)
        return &w->deletes[w->delete_count++];
    return NULL;
}

/* --- ranks --- */

/* Visits the writes in the order of overlaps(). */
static void collect_keys(struct writes *w, struct write_keys *keys, const struct plan_block *block)
{
    for (int succeeded = 1; succeeded >= 0; succeeded--) {
        for (size_t i = 0; i < block->branches[succeeded].count; i++) {
            const struct plan_step *step = &block->branches[succeeded].steps[i];
            const Pb__RequestOp *request = step->request;
            struct write *write = next_write(w, step);

            if (step->inner != NULL)
                collect_keys(w, keys, step->inner);
            else if (request->op_case == PB__REQUEST_OP__OP_REQUEST_PUT)
                keys[write - w->puts] = (struct write_keys){
                    .key = message_slice(request->request_put->key), .write = write};
            else if (write != NULL)
                keys[write - w->puts] = (struct write_keys){
                    message_slice(request->request_delete_range->key),
                    message_slice(request->request_delete_range->range_end), write};
        }
    }
}

static int compare_keys(const void *a, const void *b)
{
    return kv_key_compare(((const struct write_keys *)a)->key, ((const struct write_keys *)b)->key);
}

/* How many of the sorted puts lie below the key, or with `or_equal` not above it. */
static uint32_t rank_of(const struct write_keys *puts, size_t count, struct dkv_slice key,
                        bool or_equal)
{
    size_t low = 0;

    while (low < count) {
        size_t middle = low + (count - low) / 2;

        if (kv_key_compare(puts[middle].key, key) < (int)or_equal)
            low = middle + 1;
        else
            count = middle;
    }
    return (uint32_t)low;
}

static void set_ranks(struct writes w, const struct plan *plan)
{
    struct write_keys *keys = xcalloc(plan->puts + plan->deletes, sizeof(*keys));

    collect_keys(&w, keys, &plan->root);
    dkv_assert(w.put_count == plan->puts && w.delete_count == plan->deletes);
    qsort(keys, plan->puts, sizeof(*keys), compare_keys);
    for (uint32_t i = 1; i < plan->puts; i++)
        keys[i].write->rank =
            compare_keys(&keys[i - 1], &keys[i]) == 0 ? keys[i - 1].write->rank : i;
    for (size_t i = plan->puts; i < plan->puts + plan->deletes; i++) {
        bool is_one_key = keys[i].end.len == 0;

        keys[i].write->rank = rank_of(keys, plan->puts, keys[i].key, false);
        keys[i].write->end_rank =
            rank_of(keys, plan->puts, is_one_key ? keys[i].key : keys[i].end, is_one_key);
    }
    free(keys);
}

/* --- conflicts --- */

static int compare_puts(const void *a, const void *b)
{
    return (int)((const struct write *)a)->rank - (int)((const struct write *)b)->rank;
}

static size_t lower_bound(const struct write *puts, size_t count, uint32_t rank)
{
    size_t low = 0;

    while (low < count) {
        size_t middle = low + (count - low) / 2;

        if (puts[middle].rank < rank)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* A segment tree over the sorted puts, with the latest step of each range.  A put outside the inner
 * transactions conflicts with every delete, so it counts as the latest. */
static uint32_t *index_steps(const struct write *puts, size_t count)
{
    uint32_t *tree = xcalloc(2 * count, sizeof(*tree));

    for (size_t i = 0; i < count; i++)
        tree[count + i] = puts[i].is_inner ? puts[i].step : UINT32_MAX;
    for (size_t i = count - 1; i > 0; i--)
        tree[i] = tree[2 * i] > tree[2 * i + 1] ? tree[2 * i] : tree[2 * i + 1];
    return tree;
}

static bool deletes_a_put(const struct write *removal, const struct write *puts, size_t count,
                          const uint32_t *tree)
{
    size_t low = count + lower_bound(puts, count, removal->rank);
    size_t high = count + lower_bound(puts, count, removal->end_rank);

    if (!removal->is_inner)
        return low < high;
    for (; low < high; low = (low + 1) / 2, high /= 2) {
        if (tree[low] > removal->step || tree[high - 1] > removal->step)
            return true;
    }
    return false;
}

static bool has_conflict(struct write *puts, size_t put_count, const struct write *deletes,
                         size_t delete_count)
{
    bool is_found = false;
    uint32_t *tree;

    qsort(puts, put_count, sizeof(*puts), compare_puts);
    for (size_t i = 1; i < put_count; i++) {
        if (puts[i - 1].step != puts[i].step && compare_puts(&puts[i - 1], &puts[i]) == 0)
            return true;
    }
    if (put_count == 0 || delete_count == 0)
        return false;
    tree = index_steps(puts, put_count);
    for (size_t i = 0; i < delete_count && !is_found; i++)
        is_found = deletes_a_put(&deletes[i], puts, put_count, tree);
    free(tree);
    return is_found;
}

static bool overlaps(struct writes *w, const struct plan_branch *branch);

/* Adds the writes of a step.  True: they overlap among themselves. */
static bool collect(struct writes *w, const struct plan_step *step)
{
    (void)next_write(w, step);
    return step->inner != NULL && (overlaps(w, &step->inner->branches[true]) ||
                                   overlaps(w, &step->inner->branches[false]));
}

static void label(struct write *writes, size_t begin, size_t end, size_t step, bool is_inner)
{
    for (size_t i = begin; i < end; i++) {
        writes[i].step = (uint32_t)step;
        writes[i].is_inner = is_inner;
    }
}

static bool overlaps(struct writes *w, const struct plan_branch *branch)
{
    const struct writes first = *w;

    for (size_t i = 0; i < branch->count; i++) {
        const struct writes before = *w;
        bool is_inner = branch->steps[i].inner != NULL;

        if (collect(w, &branch->steps[i]))
            return true;
        label(w->puts, before.put_count, w->put_count, i, is_inner);
        label(w->deletes, before.delete_count, w->delete_count, i, is_inner);
    }
    return branch->count > 1 &&
           has_conflict(w->puts + first.put_count, w->put_count - first.put_count,
                        w->deletes + first.delete_count, w->delete_count - first.delete_count);
}

int plan_check_overlap(const struct plan *plan)
{
    struct writes writes = {0};
    bool is_wrong;

    if (plan->puts == 0 || plan->puts + plan->deletes == 1)
        return DKV_OK;
    writes.puts = xcalloc(plan->puts + plan->deletes, sizeof(struct write));
    writes.deletes = writes.puts + plan->puts;
    set_ranks(writes, plan);
    is_wrong = overlaps(&writes, &plan->root.branches[true]) ||
               overlaps(&writes, &plan->root.branches[false]);
    free(writes.puts);
    return is_wrong ? ETCD_EDUPLICATE_KEY : DKV_OK;
}
