/* A search scans its range, and leaves an index behind.  The next search of that range brings the
 * index up to date from the history window, so writes cost nothing more. */
#include "service/lock/creation.h"

#include <stdlib.h>

#include "service/read/reads.h"

enum {
    RANGES_MAX = 32,
    BYTES_MAX = 4 << 20, /* of all indexes of a thread */
    /* Reading so many changes of the window takes as long as a scan, and as each of its keys. */
    CHANGES_PER_SCAN = 256,
    CHANGES_PER_KEY = 4,
    SEARCH_WORK = 32 * BUDGET_KEY,
    KEYS_PER_PROGRESS = 128
};

struct indexed_range {
    struct kv_range keys;
    struct buf bounds; /* of `keys`; empty if the slot is free */
    uint64_t epoch;    /* of the window */
    struct creation_index index;
    size_t bytes; /* its share of creation_indexes.bytes */
    bool is_filling;
    struct list waiters; /* searches, while it is filling */
};

struct creation_indexes {
    struct indexed_range ranges[RANGES_MAX];
    size_t bytes;
};

/* --- the indexes of a thread --- */

static bool is_free(const struct indexed_range *r)
{
    return r->bounds.len == 0;
}

static void drop(struct creation_indexes *all, struct indexed_range *r)
{
    dkv_assert(!r->is_filling);
    all->bytes -= r->bytes;
    creation_index_fini(&r->index);
    buf_fini(&r->bounds);
    *r = (struct indexed_range){0};
}

void creation__free(struct service *service)
{
    for (size_t i = 0; service->creation_indexes != NULL && i < RANGES_MAX; i++)
        drop(service->creation_indexes, &service->creation_indexes->ranges[i]);
    free(service->creation_indexes);
}

static struct indexed_range *find_range(struct creation_indexes *all, const struct kv_range *keys)
{
    for (struct indexed_range *r = all->ranges; r < all->ranges + RANGES_MAX; r++) {
        if (!is_free(r) && r->keys.kind == keys->kind &&
            kv_key_compare(r->keys.key, keys->key) == 0 &&
            kv_key_compare(r->keys.end, keys->end) == 0)
            return r;
    }
    return NULL;
}

/* From about this revision on, a new scan costs less than the changes since `through`. */
static uint64_t useful_until(const struct creation_index *index)
{
    return index->through + CHANGES_PER_SCAN + CHANGES_PER_KEY * (uint64_t)index->entries.count;
}

/* Many locks without waiters must not displace the index of a long queue.  It may return NULL. */
static struct indexed_range *least_useful(struct creation_indexes *all,
                                          const struct indexed_range *spared)
{
    struct indexed_range *least = NULL;

    for (struct indexed_range *r = all->ranges; r < all->ranges + RANGES_MAX; r++) {
        if (!is_free(r) && !r->is_filling && r != spared &&
            (least == NULL || useful_until(&r->index) < useful_until(&least->index)))
            least = r;
    }
    return least;
}

/* Counts what an index has grown by.  False: it does not fit. */
static bool make_room(struct creation_indexes *all, struct indexed_range *grown)
{
    struct indexed_range *other;

    all->bytes -= grown->bytes;
    grown->bytes = creation_index_bytes(&grown->index);
    all->bytes += grown->bytes;
    while (all->bytes > BYTES_MAX && (other = least_useful(all, grown)) != NULL)
        drop(all, other);
    return all->bytes <= BYTES_MAX;
}

/* NULL if all are filling. */
static struct indexed_range *free_range(struct creation_indexes *all)
{
    struct indexed_range *r;

    for (r = all->ranges; r < all->ranges + RANGES_MAX; r++) {
        if (is_free(r))
            return r;
    }
    r = least_useful(all, NULL);
    if (r != NULL)
        drop(all, r);
    return r;
}

/* --- following the window --- */

static bool apply_changes(struct service *service, struct indexed_range *r, const struct blob *blob)
{
    struct kv_change change;
    size_t offset = 0;

    service_spend(service, kv_changes_count(blob) * BUDGET_KEY);
    while (kv_changes_next(blob, &offset, &change)) {
        if (change.revision > r->index.through && !kv_key_is_own(change.key) &&
            kv_range_contains(&r->keys, change.key) && !creation_index_apply(&r->index, &change))
            return false;
    }
    r->index.through = kv_changes_last(blob);
    return make_room(service->creation_indexes, r);
}

/* It takes whole blobs, because the searches for their other revisions usually follow. */
static bool apply_run(struct service *service, struct indexed_range *r, uint64_t revision,
                      uint64_t *changes_left)
{
    struct history_run run;
    bool is_good = history_read(service_history(service), r->index.through, &run) == DKV_OK &&
                   run.through > r->index.through;
    size_t i;

    for (i = 0; is_good && i < run.count && r->index.through < revision; i++) {
        is_good = *changes_left > 0 && apply_changes(service, r, run.blobs[i]);
        *changes_left -= min_u64(*changes_left, kv_changes_count(run.blobs[i]));
    }
    if (is_good && i == run.count)
        r->index.through = run.through;
    history_run_release(&run);
    return is_good;
}

static bool reaches(struct service *service, struct indexed_range *r, uint64_t revision)
{
    uint64_t changes_left = useful_until(&r->index) - r->index.through;
    bool is_good = r->index.base <= revision;

    while (is_good && r->index.through < revision)
        is_good = apply_run(service, r, revision, &changes_left);
    return is_good && !creation_index_is_outdated(&r->index, revision) &&
           history_get_status(service_history(service)).epoch == r->epoch;
}

/* --- scanning --- */

static struct service_creation_search *search_of(const struct service_op *op)
{
    return container_of(op->query, struct service_creation_search, scan);
}

static void begin_filling(struct service_creation_search *s)
{
    struct service *service = s->op->service;
    struct indexed_range *r = free_range(service->creation_indexes);

    s->filled = r;
    if (r == NULL)
        return;
    buf_add(&r->bounds, s->keys.key.data, s->keys.key.len);
    buf_add(&r->bounds, s->keys.end.data, s->keys.end.len);
    buf_add_u8(&r->bounds, 0);
    r->keys = (struct kv_range){s->keys.kind,
                                {r->bounds.data, s->keys.key.len},
                                {r->bounds.data + s->keys.key.len, s->keys.end.len}};
    r->epoch = history_get_status(service_history(service)).epoch;
    r->index.base = r->index.through = s->query.revision;
    r->is_filling = true;
    list_init(&r->waiters);
}

static void end_filling(struct service_creation_search *s, bool is_complete)
{
    struct indexed_range *r = s->filled;

    s->filled = NULL;
    r->is_filling = false;
    FOR_EACH (service_creation_search, waiter, &r->waiters, link)
        service__defer(waiter->op, service__succeed);
    if (is_complete)
        creation_index_sort(&r->index);
    else
        drop(s->op->service->creation_indexes, r);
}

static bool on_key(struct service_range *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct service_creation_search *s = container_of(scan, struct service_creation_search, scan);

    creation_answer_add(&s->answer, &s->query, key, record->create_revision);
    if (s->filled != NULL &&
        (!creation_index_add(&s->filled->index, key, record->create_revision) ||
         !make_room(s->op->service->creation_indexes, s->filled)))
        end_filling(s, false);
    if (s->on_progress != NULL && s->answer.count % KEYS_PER_PROGRESS == 0)
        s->on_progress(s->op);
    return true;
}

static void on_scanned(struct service_op *op, int status)
{
    struct service_creation_search *s = search_of(op);

    if (s->filled != NULL)
        end_filling(s, status == DKV_OK);
    /* A waiter would keep the buffers of its scan for as long as it waits. */
    if (!op->is_held)
        service_range_fini(&s->scan);
    s->done(op, status);
}

static void scan(struct service_creation_search *s)
{
    buf_reset(&s->answer.key);
    s->answer = (struct creation_answer){.key = s->answer.key};
    s->scan = (struct service_range){
        .keys = s->keys, .revision = s->query.revision, .keys_only = true, .item = on_key};
    begin_filling(s);
    service__begin(s->op, on_scanned);
    reads_range_now(s->op, &s->scan);
}

/* --- the operation --- */

static void on_turn(struct service_op *op, int status)
{
    struct service_creation_search *s = search_of(op);
    struct creation_indexes *all = op->service->creation_indexes;
    struct indexed_range *r = find_range(all, &s->keys);

    service_spend(op->service, SEARCH_WORK);
    if (status != DKV_OK) {
        s->done(op, status);
    } else if (r != NULL && r->is_filling) {
        /* Searches that arrive together would otherwise all scan the same keys. */
        service__begin(op, on_turn);
        list_push(&r->waiters, &s->link);
    } else if (r != NULL && reaches(op->service, r, s->query.revision)) {
        creation_index_find(&r->index, &s->query, &s->answer);
        s->done(op, DKV_OK);
    } else {
        if (r != NULL)
            drop(all, r);
        scan(s);
    }
}

void service_search_creation(struct service_op *op, struct service_creation_search *search,
                             service_done_fn *done)
{
    dkv_assert(search->keys.kind != KV_RANGE_KEY && search->query.revision != 0);
    if (op->service->creation_indexes == NULL)
        op->service->creation_indexes = xcalloc(1, sizeof(struct creation_indexes));
    service_range_fini(&search->scan);
    search->op = op;
    search->done = done;
    op->query = &search->scan;
    op->is_list = true;
    service_defer(op, on_turn);
}

void service_creation_search_fini(struct service_creation_search *search)
{
    dkv_assert(search->filled == NULL);
    service_range_fini(&search->scan);
    buf_fini(&search->answer.key);
}
