/* The order of a table that has only the hash table so far, made beside everything else.
 *
 * A thread opens a view and puts what it sees into an order that is still its own.  Then the order
 * becomes the table's, and apply() keeps it up to date.  What was changed in the meantime is known by the
 * links that the view has caused, and is done last.  Each step is short, so nobody waits for long. */
#include <signal.h>
#include <stdlib.h>

#include "run.h"
#include "store.h"

/* A list of the old content is of no use any more. */
static bool is_given_up(struct memory_store *s, const struct table *table)
{
    bool is_replaced;

    rwlock_read(&s->lock);
    is_replaced = s->table != table;
    rwlock_unlock(&s->lock);
    return is_replaced || atomic_load(&s->is_closing);
}

/* Nobody else has the order yet, but the revisions of entries are read under the lock. */
static bool add_run(struct memory_store *s, struct order *order, struct run *run)
{
    run_sort(run);
    for (size_t i = 0; i < run->count;) {
        size_t end = i + MEMORY_SLICE / 4 < run->count ? i + MEMORY_SLICE / 4 : run->count;

        if (!order_reserve(order, end - i))
            return false;
        for (size_t next = end; next < end + MEMORY_SLICE / 4 && next < run->count; next++)
            __builtin_prefetch(run->items[next].entry);
        rwlock_read(&s->lock);
        for (; i < end; i++)
            (void)order_set(order, run->items[i].entry);
        rwlock_unlock(&s->lock);
    }
    run->count = 0;
    return true;
}

static bool fill(struct memory_view *view, struct order *order, struct run *run)
{
    const struct entry *found[MEMORY_WALK_BATCH];
    size_t count;

    while (memory_view_walk(view, found, &count)) {
        if (is_given_up(view->store, view->table))
            return false;
        if (run->count + count > RUN_MAX && !add_run(view->store, order, run))
            return false;
        for (size_t i = 0; i < count; i++) {
            if (!run_add(run, (struct entry *)(uintptr_t)found[i]))
                return false;
        }
    }
    return add_run(view->store, order, run);
}

/* False: no memory for it. */
static bool catch_up(struct memory_view *view, uint64_t mark)
{
    struct memory_store *s = view->store;
    struct table *table = view->table;
    uint64_t left = 0;
    bool is_good = true;

    memory_slice_begin(s);
    left = table->links_made - mark;
    memory_slice_end(s);
    while (left > 0 && is_good) {
        size_t count = left < MEMORY_SLICE ? (size_t)left : MEMORY_SLICE;

        memory_slice_begin(s);
        is_good = order_reserve(table->order, count);
        if (is_good)
            left -= table_catch_up(table, count);
        memory_slice_end(s);
    }
    memory_slice_begin(s);
    table->is_ordered = is_good;
    memory_slice_end(s);
    return is_good;
}

static struct order *take_order(struct memory_store *s, struct table *table)
{
    struct order *order;

    memory_slice_begin(s);
    order = table->order;
    table->order = NULL;
    memory_slice_end(s);
    return order;
}

/* False: no memory for it. */
static bool make_order(struct memory_store *s)
{
    struct order *order = calloc(1, sizeof(*order));
    struct memory_view *view;
    struct run run = {.items = NULL};
    bool is_filled, is_good;
    uint64_t mark;

    memory_slice_begin(s);
    view = memory_view_pin(s);
    mark = s->table->links_made;
    table_mark(s->table);
    memory_slice_end(s);
    is_filled = view != NULL && order != NULL && fill(view, order, &run);
    run_clear(&run);
    is_good = is_filled || (view != NULL && is_given_up(s, view->table));
    if (is_filled) {
        memory_slice_begin(s);
        view->table->order = order;
        memory_slice_end(s);
        is_good = catch_up(view, mark);
        order = is_good ? NULL : take_order(s, view->table);
    }
    if (view != NULL)
        memory_view_close(view);
    if (order != NULL)
        order_clear(order);
    free(order);
    return is_good;
}

static bool is_wanted(struct memory_store *s)
{
    bool is_ordered;

    rwlock_read(&s->lock);
    is_ordered = s->table->is_ordered;
    rwlock_unlock(&s->lock);
    return !is_ordered && !atomic_load(&s->is_closing);
}

static void *run(void *ctx)
{
    struct memory_store *s = ctx;
    int status = DKV_OK;

    /* Again if a restore has put a new table in the place of the old. */
    while (status == DKV_OK && is_wanted(s))
        status = make_order(s) ? DKV_OK : DKV_ENOMEM;
    (void)pthread_mutex_lock(&s->ordering);
    s->is_running = false;
    s->ordering_status = status;
    memory_readers_wake(s);
    (void)pthread_mutex_unlock(&s->ordering);
    return NULL;
}

int memory_ordering_start(struct memory_store *s)
{
    sigset_t all, before;

    if (s->is_running)
        return DKV_OK;
    if (s->has_thread)
        (void)pthread_join(s->thread, NULL);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    s->has_thread = s->is_running = pthread_create(&s->thread, NULL, run, s) == 0;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return s->has_thread ? DKV_OK : DKV_ENOMEM;
}

void memory_ordering_end(struct memory_store *s)
{
    atomic_store(&s->is_closing, true);
    if (s->has_thread)
        (void)pthread_join(s->thread, NULL);
}
