/* From the history window to the watches.
 *
 * The thread follows the window once for all synced watches: it marks the groups that a revision
 * touches, and delivers to their members, over several turns if they are many.  A watch that was
 * paused, or starts in the past, reads the window by itself until it has caught up. */
#include "base/blob.h"
#include "service/watch_private.h"

enum { ENCODING_KEEP_MAX = 16 << 10 };

static size_t size_of(const struct kv_change *change)
{
    return change->key.len + (change->has_old ? change->old_record.value.len : 0) +
           (change->has_new ? change->new_record.value.len : 0);
}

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

static void forget_encodings(struct watchers *w)
{
    w->changes_group = NULL;
    for (size_t i = 0; i < SERVICE_ENCODINGS_MAX; i++) {
        struct buf *encoding = &w->changes.encodings[i];

        if (encoding->cap > ENCODING_KEEP_MAX)
            buf_fini(encoding);
        encoding->len = 0;
    }
}

static void drop_blob(struct watchers *w)
{
    if (w->blob != NULL)
        blob_unref(w->blob);
    w->blob = NULL;
}

void watch__release_changes(struct watchers *w)
{
    drop_blob(w);
    for (size_t i = 0; i < SERVICE_ENCODINGS_MAX; i++)
        buf_fini(&w->changes.encodings[i]);
}

static void stall(struct watchers *w, struct service_watch *watch)
{
    watch->state = WATCH_STALLED;
    list_push(&w->stalled, &watch->link);
}

/* Offers w->changes.  False: the watch is paused, stalled or gone. */
static bool offer(struct watchers *w, struct service_watch *watch)
{
    enum service_delivery delivery;

    dkv_assert(watch->position < w->changes.revision && w->current == NULL);
    watch->position = w->changes.revision - 1;
    if (!watch__keeps_rights(w, watch))
        return false;
    w->spent += WATCH_CALLBACK_COST + w->changes.bytes;
    w->changes.keys = watch__keys(watch->group);
    w->current = watch;
    delivery = watch->ops->changes(watch, &w->changes);
    if (w->current == NULL)
        return false;
    w->current = NULL;
    if (delivery != SERVICE_NOT_TAKEN)
        watch->position = w->changes.revision;
    if (delivery == SERVICE_TAKEN)
        return true;
    list_remove(&watch->link);
    if (delivery == SERVICE_NOT_TAKEN)
        stall(w, watch);
    else
        watch->state = WATCH_PAUSED;
    return false;
}

/* --- the synced watches --- */

struct marking {
    struct watchers *w;
    size_t begin, end, bytes; /* of one change */
};

static void mark(struct watch_group *group, void *ctx)
{
    const struct marking *change = ctx;

    if (list_is_empty(&group->in_due)) {
        if (list_is_empty(&group->synced))
            return;
        list_push(&change->w->due, &group->in_due);
        list_splice(&group->pending, &group->synced);
        group->begin = (uint32_t)change->begin;
        group->bytes = 0;
    }
    dkv_assert(change->end <= UINT32_MAX);
    group->end = (uint32_t)change->end;
    group->bytes += (uint32_t)change->bytes;
}

/* Marks the groups of the next revision in the blob, and moves on to it.  False: there is none. */
static bool mark_revision(struct watchers *w, const struct blob *blob, uint64_t through,
                          size_t *offset)
{
    struct marking marking = {.w = w, .end = *offset};
    struct kv_change change;
    uint64_t revision = 0;

    dkv_assert(list_is_empty(&w->due));
    while (kv_changes_next(blob, &marking.end, &change) && change.revision <= through &&
           (revision == 0 || change.revision == revision)) {
        marking.begin = *offset;
        *offset = marking.end;
        if (change.revision <= w->position)
            continue;
        revision = change.revision;
        marking.bytes = size_of(&change);
        if (!kv_key_is_own(change.key))
            w->spent += WATCH_LOOK_COST * watch__index_match(&w->index, change.key, mark, &marking);
    }
    if (revision != 0)
        w->position = revision;
    return revision != 0;
}

static void set_up_changes(struct watchers *w, const struct watch_group *group)
{
    forget_encodings(w);
    w->changes_group = group;
    w->changes.revision = w->position;
    w->changes.blob = w->blob;
    w->changes.begin = group->begin;
    w->changes.end = group->end;
    w->changes.bytes = group->bytes;
    w->spent += WATCH_ENCODING_FACTOR * w->changes.bytes;
}

/* False: the budget is spent before all have been served.  Any callback may free any group. */
static bool deliver_due(struct watchers *w)
{
    while (!list_is_empty(&w->due)) {
        struct watch_group *group = container_of(w->due.next, struct watch_group, in_due);
        struct service_watch *watch;

        if (list_is_empty(&group->pending)) {
            list_remove(&group->in_due);
            w->changes_group = NULL;
            continue;
        }
        if (!watch__has_budget(w))
            return false;
        watch = container_of(list_pop(&group->pending), struct service_watch, link);
        list_push(&group->synced, &watch->link);
        if (watch->position >= w->position)
            continue;
        if (w->changes_group != group)
            set_up_changes(w, group);
        (void)offer(w, watch);
    }
    drop_blob(w);
    return true;
}

static bool follow_blob(struct watchers *w, struct blob *blob, uint64_t through)
{
    size_t offset = 0;

    while (watch__has_budget(w)) {
        if (!mark_revision(w, blob, through, &offset))
            return true;
        if (list_is_empty(&w->due))
            continue;
        w->blob = blob_ref(blob);
        if (!deliver_due(w))
            return false;
    }
    return false;
}

/* The thread has missed changes.  Each watch finds out by itself whether it needs them. */
static void fall_behind(struct watchers *w)
{
    uint64_t missed_after = w->position;

    w->position = service_newest_revision(w->service);
    for (struct list *at = w->all.next; at != &w->all; at = at->next) {
        struct service_watch *watch = container_of(at, struct service_watch, in_all);

        if (watch->state != WATCH_SYNCED)
            continue;
        if (watch->position < missed_after)
            watch->position = missed_after;
        list_remove(&watch->link);
        watch__place(w, watch);
    }
}

/* False: there is more to do. */
static bool follow_run(struct watchers *w)
{
    struct history_run run;
    bool is_done = true;

    if (history_read(service_history(w->service), w->position, &run) != DKV_OK) {
        fall_behind(w);
        return false;
    }
    /* A revocation is published before its revision is visible, so this order cannot miss one. */
    if (run.count > 0)
        watch__refresh_rights(w);
    for (size_t i = 0; i < run.count && is_done; i++)
        is_done = follow_blob(w, run.blobs[i], run.through);
    if (is_done && run.through > w->position)
        w->position = run.through;
    is_done = is_done && !run.has_more;
    history_run_release(&run);
    return is_done;
}

void watch__follow(struct watchers *w)
{
    if (!deliver_due(w) || (w->count > 0 && !follow_run(w)))
        watch__want_turn(w);
    else
        forget_encodings(w);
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

    forget_encodings(w);
    found->blob = blob;
    found->revision = 0;
    found->bytes = 0;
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
        found->bytes += size_of(&change);
    }
    w->spent += WATCH_ENCODING_FACTOR * found->bytes;
    return found->revision != 0;
}

/* False: the watch is paused, stalled or gone. */
static bool catch_up_run(struct watchers *w, struct service_watch *watch,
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
        stall(w, watch);
}

void watch__catch_up(struct watchers *w)
{
    if (list_is_empty(&w->catching_up))
        return;
    while (watch__has_budget(w) && !list_is_empty(&w->catching_up)) {
        struct service_watch *watch =
            container_of(list_pop(&w->catching_up), struct service_watch, link);
        struct history_run run;

        w->spent += WATCH_CALLBACK_COST;
        if (history_read(service_history(w->service), watch->position, &run) != DKV_OK) {
            watch__end(w, watch, SERVICE_ECOMPACTED);
            continue;
        }
        watch__refresh_rights(w);
        if (catch_up_run(w, watch, &run))
            go_on(w, watch, &run);
        history_run_release(&run);
    }
    forget_encodings(w);
    if (!list_is_empty(&w->catching_up))
        watch__want_turn(w);
}
