/* etcd's rule that a branch of a transaction writes no key twice.
 *
 * The two branches of one inner transaction never both run, so only writes of different steps are
 * compared.  Like etcd, it overlooks a delete without an upper bound, and one in an inner transaction
 * that follows the put's.  The service runs those in their order. */
#include <stdlib.h>

#include "api/etcd/errors.h"
#include "api/etcd/handlers/plan.h"
#include "base/mem.h"
#include "kv/txn.h"

struct write {
    struct dkv_slice key, end; /* The end is empty for one key. */
    size_t step;               /* of the branch that is being checked */
    bool is_inner;
    size_t skip_to; /* of a sorted put: the next one that may conflict where this one does not */
};

/* The writes of a branch are the newest ones of each array. */
struct writes {
    struct write *puts, *deletes;
    size_t put_count, delete_count;
};

static int compare_puts(const void *a, const void *b)
{
    return kv_key_compare(((const struct write *)a)->key, ((const struct write *)b)->key);
}

/* How many of the sorted puts lie below the key, or with `or_equal` not above it. */
static size_t rank_of(const struct write *puts, size_t count, struct dkv_slice key, bool or_equal)
{
    size_t low = 0;

    while (low < count) {
        size_t middle = low + (count - low) / 2;

        if (kv_key_compare(puts[middle].key, key) < (int)or_equal)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

static bool deletes_a_put(const struct write *removal, const struct write *puts, size_t count)
{
    bool is_one_key = removal->end.len == 0;
    size_t end = rank_of(puts, count, is_one_key ? removal->key : removal->end, is_one_key);

    for (size_t i = rank_of(puts, count, removal->key, false); i < end; i = puts[i].skip_to) {
        if (removal->is_inner && puts[i].is_inner ? removal->step < puts[i].step
                                                  : removal->step != puts[i].step)
            return true;
    }
    return false;
}

/* A delete passes only puts of inner transactions up to its own step.  With these links it visits
 * one put for each step at most, however many are in its range. */
static void link_puts(struct write *puts, size_t count)
{
    for (size_t i = count; i-- > 0;) {
        size_t next = i + 1;

        while (next < count && puts[next].is_inner && puts[next].step <= puts[i].step)
            next = puts[next].skip_to;
        puts[i].skip_to = next;
    }
}

static bool has_conflict(struct write *puts, size_t put_count, const struct write *deletes,
                         size_t delete_count)
{
    qsort(puts, put_count, sizeof(*puts), compare_puts);
    for (size_t i = 1; i < put_count; i++) {
        if (puts[i - 1].step != puts[i].step && compare_puts(&puts[i - 1], &puts[i]) == 0)
            return true;
    }
    link_puts(puts, put_count);
    for (size_t i = 0; i < delete_count; i++) {
        if (deletes_a_put(&deletes[i], puts, put_count))
            return true;
    }
    return false;
}

static bool overlaps(struct writes *w, const struct plan_branch *branch);

/* Adds the writes of a step.  True: they overlap among themselves. */
static bool collect(struct writes *w, const struct plan_step *step)
{
    const Pb__RequestOp *request = step->request;

    if (request->op_case == PB__REQUEST_OP__OP_REQUEST_PUT)
        w->puts[w->put_count++] = (struct write){.key = message_slice(request->request_put->key)};
    if (request->op_case == PB__REQUEST_OP__OP_REQUEST_DELETE_RANGE)
        w->deletes[w->delete_count++] =
            (struct write){.key = message_slice(request->request_delete_range->key),
                           .end = message_slice(request->request_delete_range->range_end)};
    return step->inner != NULL && (overlaps(w, &step->inner->branches[true]) ||
                                   overlaps(w, &step->inner->branches[false]));
}

static void label(struct write *writes, size_t begin, size_t end, size_t step, bool is_inner)
{
    for (size_t i = begin; i < end; i++) {
        writes[i].step = step;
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
    is_wrong = overlaps(&writes, &plan->root.branches[true]) ||
               overlaps(&writes, &plan->root.branches[false]);
    free(writes.puts);
    return is_wrong ? ETCD_EDUPLICATE_KEY : DKV_OK;
}
