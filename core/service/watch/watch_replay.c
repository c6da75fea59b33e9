/* Watches that are far behind get their changes through the indexes of the history.
 *
 * They share one pass at a time.  Within it, those of one range and of about the same position share
 * their changes.  A pass serves the oldest revisions first and ends after about a megabyte, so some of
 * its watches may get nothing.  There are two kinds of passes:
 *
 *  - The usual one is for all clients, so that many who resume do not each read the same files.  It serves the
 *    watches in rounds: one that has got changes waits until all others have, or are up to date.
 *  - If it does not finish the round, which one client can fill with thousands of long results, the
 *    next pass is for one lane of service/lanes.h. */
#include <stdlib.h>

#include "base/blob.h"
#include "base/mem.h"
#include "service/read/history_jobs.h"
#include "service/watch/watch_private.h"

enum { PASS_GROUPS = 1024, PASS_WATCHES = 65536 }; /* More watches of a group cost no more reads. */
enum { RANGE_CHANGES = 4096, CHANGE_OVERHEAD_BYTES = 256 << 10 };

struct watch_replay {
    struct service_op op;
    struct watchers *watchers;
    struct changes_read read;
    struct list *members; /* the watches of each range */
    size_t next_range;    /* The members of the one before it are in `replaying`. */
    bool is_read;
    int status;
};

/* The watches that were taken for the next pass. */
struct selection {
    struct service_watch **watches;
    size_t count, groups;
    bool is_full;
};

/* --- the watches that wait --- */

void watch__enqueue_replay(struct watchers *w, struct service_watch *watch, enum replay_round round)
{
    watch->is_round_odd = round == REPLAY_THIS_ROUND ? w->is_round_odd : !w->is_round_odd;
    service_lanes_push(&w->replays, watch->op, &watch->link);
}

static enum replay_round round_of(const struct watchers *w, const struct service_watch *watch)
{
    return watch->is_round_odd == w->is_round_odd ? REPLAY_THIS_ROUND : REPLAY_NEXT_ROUND;
}

/* The watch stays in its lane if the pass is full. */
static void take(struct watchers *w, struct selection *s, struct service_watch *watch)
{
    bool is_new_group = watch->group->last_pass != w->passes;

    s->is_full = s->count == PASS_WATCHES || (is_new_group && s->groups == PASS_GROUPS);
    if (s->is_full)
        return;
    if (is_new_group)
        s->groups++;
    watch->group->last_pass = w->passes;
    list_remove(&watch->link);
    s->watches[s->count++] = watch;
}

static void take_this_round(struct watchers *w, struct selection *s)
{
    for (unsigned index = 0; index < SERVICE_LANES; index++) {
        struct list *lane = service_lanes_at(&w->replays, index);

        if (lane == NULL)
            continue;
        FOR_EACH (service_watch, watch, lane, link) {
            if (round_of(w, watch) == REPLAY_THIS_ROUND)
                take(w, s, watch);
            if (s->is_full)
                return;
        }
    }
}

static void take_from_all_lanes(struct watchers *w, struct selection *s)
{
    take_this_round(w, s);
    if (s->count > 0)
        return;
    w->is_round_odd = !w->is_round_odd;
    take_this_round(w, s);
}

static void take_from_next_lane(struct watchers *w, struct selection *s)
{
    struct list *lane = service_lanes_next(&w->replays);

    while (!list_is_empty(lane) && !s->is_full)
        take(w, s, container_of(lane->next, struct service_watch, link));
}

/* --- the front end of its own reads --- */

static bool is_connected(const struct service_op *op)
{
    return service_watch_count(op->service) > 0;
}

static void release(struct service_op *op)
{
    struct watch_replay *replay = container_of(op, struct watch_replay, op);
    struct history_pass_range *ranges = replay->read.pass.ranges;

    pressure_add(op->service->backend->pressure, WORK_REPLAYS, -1);
    history_pass_fini(&replay->read.pass);
    free(ranges);
    free(replay->members);
    free(replay);
}

static const struct service_front_end front_end = {.is_connected = is_connected,
                                                   .release = release};

void watch__close_replay(struct watchers *w)
{
    if (w->replay != NULL)
        service_op_close(&w->replay->op);
    w->replay = NULL;
}

/* --- beginning a pass --- */

/* Neighbouring keys share the pages of an index. */
static int by_range_then_position(const void *left, const void *right)
{
    const struct service_watch *a = *(struct service_watch *const *)left;
    const struct service_watch *b = *(struct service_watch *const *)right;
    int order;

    if (a->group == b->group)
        return (a->position > b->position) - (a->position < b->position);
    order = kv_key_compare(watch__keys(a->group).key, watch__keys(b->group).key);
    if (order != 0)
        return order;
    return (uintptr_t)a->group < (uintptr_t)b->group ? -1 : 1;
}

/* The keys are copied, because a group ends with its last watch. */
static void add_range(struct watch_replay *replay, const struct service_watch *watch)
{
    struct history_pass *pass = &replay->read.pass;
    struct kv_range keys = watch__keys(watch->group);

    keys.key = kv_arena_copy(&pass->arena, keys.key);
    keys.end = kv_arena_copy(&pass->arena, keys.end);
    list_init(&replay->members[pass->count]);
    pass->ranges[pass->count++] = (struct history_pass_range){
        .keys = keys, .after = watch->position, .until = UINT64_MAX, .limit = RANGE_CHANGES};
}

static void on_read(struct service_op *op, int status)
{
    struct watch_replay *replay = container_of(op, struct watch_replay, op);

    replay->is_read = true;
    replay->status = status;
    watch__want_turn(replay->watchers);
}

/* A larger revision waits, but only while that can free memory.  Its encoding is a second copy.  The
 * change of one key always passes, or a single busy writer would hold up ordinary watches.  0 is no limit. */
static uint64_t revision_bytes_max(const struct service_backend *backend)
{
    const struct pressure *pressure = backend->pressure->node;
    uint64_t change_bytes = 2 * (uint64_t)backend->value_max + CHANGE_OVERHEAD_BYTES;

    if (!pressure_is_contested(pressure))
        return 0;
    return max_u64(pressure_spare_bytes(pressure) / 2, change_bytes);
}

static void read_for(struct watchers *w, struct service_watch **watches, size_t count)
{
    struct watch_replay *replay = xcalloc(1, sizeof(*replay));
    struct history_pass *pass = &replay->read.pass;

    pressure_add(w->service->backend->pressure, WORK_REPLAYS, 1);
    w->replay = replay;
    replay->watchers = w;
    replay->members = xreallocarray(NULL, count, sizeof(*replay->members));
    pass->ranges = xreallocarray(NULL, count, sizeof(*pass->ranges));
    qsort((void *)watches, count, sizeof(struct service_watch *), by_range_then_position);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || watches[i]->group != watches[i - 1]->group ||
            watches[i]->position - pass->ranges[pass->count - 1].after > WATCH_NEAR_REVISIONS)
            add_range(replay, watches[i]);
        list_push(&replay->members[pass->count - 1], &watches[i]->link);
    }
    service_op_init(&replay->op, w->service, &front_end);
    pass->revision_bytes = revision_bytes_max(w->service->backend);
    service__read_changes(&replay->op, &replay->read, on_read);
}

/* After the stall, watch__catch_up ends such a watch unless the gap is still being filled. */
static void stall_those_before_the_history(struct watchers *w, struct selection *s)
{
    uint64_t oldest = history_get_reach(service_history(w->service)).oldest;
    size_t kept = 0;

    for (size_t i = 0; i < s->count; i++) {
        if (s->watches[i]->position < oldest)
            watch__stall(w, s->watches[i]);
        else
            s->watches[kept++] = s->watches[i];
    }
    s->count = kept;
}

static void begin_pass(struct watchers *w)
{
    struct selection s = {.watches = (struct service_watch **)xcalloc(
                              min_u64(w->count, PASS_WATCHES), sizeof(void *))};

    w->passes++;
    w->is_pass_shared = !(w->is_pass_shared && w->is_round_unfinished);
    if (w->is_pass_shared)
        take_from_all_lanes(w, &s);
    else
        take_from_next_lane(w, &s);
    w->is_round_unfinished = s.is_full;
    dkv_assert(s.count > 0);
    stall_those_before_the_history(w, &s);
    if (s.count > 0)
        read_for(w, s.watches, s.count);
    else
        watch__want_turn(w);
    free((void *)s.watches);
}

/* --- its results --- */

static void deliver(struct watchers *w, struct service_watch *watch,
                    const struct history_pass_range *range)
{
    const struct history_run run = {
        .blobs = {range->changes}, .count = range->changes != NULL, .through = range->after};
    bool moves = watch->position < run.through;
    bool was_served = moves && range->changes != NULL;

    if (moves && !watch__deliver_run(w, watch, &run))
        return;
    if (watch->position < run.through) {
        list_push_front(&w->replaying, &watch->link);
    } else if (range->is_done) {
        watch->is_far = false;
        watch__place(w, watch);
    } else if (range->dropped > 0 && watch->position == run.through) {
        watch__stall(w, watch);
    } else if (was_served) {
        watch__enqueue_replay(w, watch, REPLAY_NEXT_ROUND);
    } else {
        w->is_round_unfinished = true;
        watch__enqueue_replay(w, watch, round_of(w, watch));
    }
}

/* False: the budget is spent before all members have been served. */
static bool serve_members(struct watchers *w, struct watch_replay *replay)
{
    const struct history_pass *pass = &replay->read.pass;

    watch__refresh_rights(w);
    while (watch__has_budget(w)) {
        struct service_watch *watch;

        if (list_is_empty(&w->replaying)) {
            if (replay->next_range == pass->count)
                return true;
            list_splice(&w->replaying, &replay->members[replay->next_range++]);
            continue;
        }
        watch = container_of(list_pop(&w->replaying), struct service_watch, link);
        w->spent += WATCH_LOOK_COST;
        if (replay->status == DKV_OK)
            deliver(w, watch, &pass->ranges[replay->next_range - 1]);
        else if (replay->status == DKV_EIO)
            watch__end(w, watch, SERVICE_EAWAY);
        else
            watch__stall(w, watch);
    }
    return false;
}

void watch__replay(struct watchers *w)
{
    struct pressure_thread *pressure = w->service->backend->pressure;

    if (w->replay != NULL && w->replay->is_read) {
        if (serve_members(w, w->replay))
            watch__close_replay(w);
        else
            watch__want_turn(w);
        watch__forget_encodings(w);
    }
    if (w->replay != NULL || service_lanes_are_empty(&w->replays))
        return;
    if (!pressure_is_short(pressure->node) || pressure_may_run_alone(pressure, WORK_REPLAYS))
        begin_pass(w);
}
