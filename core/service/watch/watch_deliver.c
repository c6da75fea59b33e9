/* From the history window to the watches.
 *
 * The thread follows the window once for all synced watches: it finds the groups that a revision
 * touches, and delivers to their members, over several turns if they are many.  A watch that was
 * paused, or starts in the past, reads the window by itself until it has caught up.  If it is far
 * behind, watch_replay.c serves it first. */
#include "base/blob.h"
#include "service/watch/watch_private.h"

enum { ENCODING_KEEP_MAX = 16 << 10 };

static bool is_in(const struct kv_range *keys, const struct kv_change *change)
{
    return !kv_key_is_own(change->key) && kv_range_contains(keys, change->key);
}

bool service_changes_next(const struct service_changes *changes, size_t *cursor,
                          struct kv_change *change_out)
{
    if (*cursor == 0)
        *cursor = changes->begin;
    while (*cursor < changes->end && kv_changes_next(changes->blob, cursor, change_out)) {
        dkv_assert(change_out->revision == changes->revision);
        if (is_in(&changes->keys, change_out))
            return true;
    }
    return false;
}

bool service_changes_decompress(struct service_changes *changes, struct kv_change *change,
                                bool wants_old)
{
    struct service *service = container_of(changes, struct watchers, changes)->service;

    changes->status = values__decompress_new(service, change);
    if (changes->status == DKV_OK && wants_old)
        changes->status = values__decompress_old(service, change);
    return changes->status == DKV_OK;
}

void watch__forget_encodings(struct watchers *w)
{
    w->has_match_changes = false;
    for (size_t i = 0; i < SERVICE_ENCODINGS_MAX; i++) {
        struct buf *encoding = &w->changes.encodings[i];

        if (encoding->cap > ENCODING_KEEP_MAX)
            buf_fini(encoding);
        encoding->len = 0;
    }
}

static void drop_blob(struct watchers *w)
{
    blob_unref(w->blob);
    w->blob = NULL;
}

void watch__release_changes(struct watchers *w)
{
    drop_blob(w);
    watch__match_move(w, NULL);
    buf_fini(&w->match.keys);
    for (size_t i = 0; i < SERVICE_ENCODINGS_MAX; i++)
        buf_fini(&w->changes.encodings[i]);
}

void watch__stall(struct watchers *w, struct service_watch *watch)
{
    watch->state = WATCH_STALLED;
    list_push(&w->stalled, &watch->link);
}

/* The front end walks this part of the blob, which for short keys is far more than their bytes. */
static size_t cost_of(const struct service_changes *changes)
{
    return max_u64(changes->end - changes->begin, changes->bytes);
}

static struct list *queue_of(struct watchers *w, const struct service_watch *watch)
{
    if (watch->state == WATCH_REPLAYING)
        return &w->replaying;
    return watch->state == WATCH_SYNCED ? &w->pending : &w->catching_up;
}

/* Offers w->changes.  False: the watch is unfinished, paused, stalled or gone. */
static bool offer(struct watchers *w, struct service_watch *watch)
{
    enum service_delivery delivery;

    dkv_assert(watch->position < w->changes.revision && w->current == NULL);
    watch->position = w->changes.revision - 1;
    if (!watch__keeps_rights(w, watch))
        return false;
    w->spent += WATCH_CALLBACK_COST + cost_of(&w->changes);
    w->changes.keys = watch__keys(watch->group);
    w->changes.status = DKV_OK;
    w->current = watch;
    delivery = watch->ops->changes(watch, &w->changes);
    if (w->current == NULL)
        return false;
    w->current = NULL;
    if (w->changes.status != DKV_OK) {
        watch__end(w, watch, SERVICE_EAWAY);
        return false;
    }
    if (delivery == SERVICE_UNFINISHED) {
        list_remove(&watch->link);
        list_push_front(queue_of(w, watch), &watch->link);
        w->spent += SERVICE_TURN_BYTES_MAX;
        return false;
    }
    if (delivery != SERVICE_NOT_TAKEN)
        watch->position = w->changes.revision;
    if (delivery == SERVICE_TAKEN)
        return true;
    list_remove(&watch->link);
    if (delivery == SERVICE_NOT_TAKEN)
        watch__stall(w, watch);
    else
        watch->state = WATCH_PAUSED;
    return false;
}

/* --- the synced watches --- */

static void set_up_changes(struct watchers *w)
{
    watch__forget_encodings(w);
    w->has_match_changes = true;
    w->changes.revision = w->position;
    w->changes.blob = w->blob;
    w->changes.begin = w->match.begin;
    w->changes.end = w->match.end;
    w->changes.bytes = w->match.bytes;
    w->spent += WATCH_ENCODING_FACTOR * cost_of(&w->changes);
}

static void deliver(struct watchers *w, struct service_watch *watch)
{
    list_push(&watch->group->synced, &watch->link);
    if (watch->position >= w->position)
        return;
    if (!w->has_match_changes)
        set_up_changes(w);
    (void)offer(w, watch);
}

/* The thread has missed changes.  Each watch finds out by itself whether it needs them. */
static void leave_behind(struct watchers *w, struct service_watch *watch)
{
    watch->position = service_watch_position(watch);
    watch__place(w, watch);
    if (watch->state != WATCH_SYNCED && watch->ops->fell_behind != NULL)
        watch->ops->fell_behind(watch);
}

/* False: the pass has seen all groups. */
static bool next_group(struct watchers *w)
{
    w->has_match_changes = false;
    if (w->blob != NULL)
        return watch__match_step(w);
    watch__match_move(w, watch__index_next(&w->index, w->match.group, (struct dkv_slice){"", 0}));
    if (w->match.group != NULL)
        list_splice(&w->pending, &w->match.group->synced);
    return w->match.group != NULL;
}

/* False: the budget is spent before all have been served. */
static bool finish_pass(struct watchers *w)
{
    while (w->delivered < w->position) {
        struct list *node;

        if (!watch__has_budget(w))
            return false;
        w->spent += WATCH_LOOK_COST;
        node = list_pop(&w->pending);
        if (node != NULL && w->blob != NULL)
            deliver(w, container_of(node, struct service_watch, link));
        else if (node != NULL)
            leave_behind(w, container_of(node, struct service_watch, link));
        else if (!next_group(w))
            w->delivered = w->position;
    }
    drop_blob(w);
    return true;
}

static bool follow_blob(struct watchers *w, struct blob *blob)
{
    size_t offset = 0;

    while (watch__has_budget(w)) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the run has a reference of its own. */
        uint64_t revision = watch__match_begin(w, blob, &offset);

        if (revision == 0)
            return true;
        w->delivered = revision - 1;
        w->position = revision;
        w->blob = blob_ref(blob);
        if (!finish_pass(w))
            return false;
    }
    return false;
}

/* False: there is more to do. */
static bool follow_run(struct watchers *w)
{
    struct history_run run;
    bool is_done = true;

    if (history_read(service_history(w->service), w->position, &run) != DKV_OK) {
        w->position = max_u64(w->position, service_newest_revision(w->service));
        return false;
    }
    /* A revocation is published before its revision is visible, so this order cannot miss one. */
    if (run.count > 0)
        watch__refresh_rights(w);
    for (size_t i = 0; i < run.count && is_done; i++)
        is_done = follow_blob(w, run.blobs[i]);
    if (is_done && run.through > w->position)
        w->delivered = w->position = run.through;
    is_done = is_done && !run.has_more;
    history_run_release(&run);
    return is_done;
}

void watch__follow(struct watchers *w)
{
    if (!finish_pass(w) || (w->count > 0 && !follow_run(w)))
        watch__want_turn(w);
    else
        watch__forget_encodings(w);
}

/* --- the watches that are behind --- */

/* Sets w->changes up with the next revision in the blob that the watch wants.  False: there is none. */
static bool find_changes(struct watchers *w, const struct service_watch *watch,
                         const struct blob *blob, uint64_t through, size_t *offset)
{
    const struct kv_range keys = watch__keys(watch->group);
    struct service_changes *found = &w->changes;
    struct kv_change change;
    size_t next = *offset;

    watch__forget_encodings(w);
    found->blob = blob;
    found->revision = 0;
    found->begin = found->end = found->bytes = 0;
    for (; kv_changes_next(blob, &next, &change) && change.revision <= through; *offset = next) {
        if (found->revision != 0 && change.revision != found->revision)
            break;
        w->spent += WATCH_LOOK_COST / 2;
        if (change.revision <= watch->position || !is_in(&keys, &change))
            continue;
        if (found->revision == 0)
            found->begin = *offset;
        found->revision = change.revision;
        found->end = next;
        found->bytes += watch__change_bytes(&change);
    }
    w->spent += WATCH_ENCODING_FACTOR * cost_of(found);
    return found->revision != 0;
}

bool watch__deliver_run(struct watchers *w, struct service_watch *watch,
                        const struct history_run *run)
{
    for (size_t i = 0; i < run->count; i++) {
        uint64_t last = kv_changes_last(run->blobs[i]);
        size_t offset = 0;

        while (find_changes(w, watch, run->blobs[i], run->through, &offset)) {
            if (!offer(w, watch))
                return false;
            if (!watch__has_budget(w))
                return true;
        }
        if (last > watch->position && last <= run->through)
            watch->position = last;
        if (!watch__has_budget(w))
            return true;
    }
    watch->position = run->through;
    return true;
}

static void go_on(struct watchers *w, struct service_watch *watch, const struct history_run *run)
{
    /* While a storage is rebuilt, the window can end before the position of the thread. */
    if (run->has_more || watch->position != run->through || watch->position >= w->position)
        watch__place(w, watch);
    else
        watch__stall(w, watch);
}

static void leave_to_replay(struct watchers *w, struct service_watch *watch)
{
    int status = watch->position < service_oldest_revision(w->service)
                     ? SERVICE_ECOMPACTED
                     : service_check_reach(w->service, watch->position);
    bool skips_gaps = watch->ops->skips_gaps || watch->kind == SERVICE_WATCH_LOCK;

    watch->is_far = true;
    if (status == DKV_OK) {
        watch->state = WATCH_REPLAYING;
        watch__enqueue_replay(w, watch, REPLAY_NEXT_ROUND);
    } else if (status == HISTORY_EFETCHING && !skips_gaps) {
        watch__stall(w, watch);
    } else {
        watch__end(w, watch, SERVICE_ECOMPACTED);
    }
}

void watch__catch_up(struct watchers *w)
{
    if (list_is_empty(&w->catching_up))
        return;
    while (watch__has_budget(w) && !list_is_empty(&w->catching_up)) {
        struct service_watch *watch =
            container_of(list_pop(&w->catching_up), struct service_watch, link);
        struct history_run run;

        watch->state = WATCH_CATCHING_UP;
        w->spent += WATCH_CALLBACK_COST;
        if (watch->is_far ||
            history_read(service_history(w->service), watch->position, &run) != DKV_OK) {
            leave_to_replay(w, watch);
            continue;
        }
        watch__refresh_rights(w);
        if (watch__deliver_run(w, watch, &run))
            go_on(w, watch, &run);
        history_run_release(&run);
    }
    watch__forget_encodings(w);
    if (!list_is_empty(&w->catching_up))
        watch__want_turn(w);
}
