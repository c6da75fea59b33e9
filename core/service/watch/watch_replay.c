/* Watches that are far behind get their changes through the indexes of the history.
 *
 * They share one pass at a time.  Within it, those of one range and of about the same position share
 * their changes.  A pass serves the oldest revisions first, so the watches are served in rounds: one
 * that has moved waits until all others have.  Watches with long results have their own rounds.
 *
 * They do not wait in a service_queue, which serves one client at a time: many clients that resume
 * would then each read the same files. */
#include <stdlib.h>

#include "base/blob.h"
#include "base/mem.h"
#include "service/read/history_jobs.h"
#include "service/watch/watch_private.h"

enum { PASS_GROUPS = 1024, PASS_WATCHES = 65536 }; /* More watches of a group cost no more reads. */
enum { RANGE_CHANGES = 4096, FEW_RANGES = 64, SHORT_BYTES = 256 << 10 };

struct watch_replay {
    struct service_op op;
    struct watchers *watchers;
    struct changes_read read;
    struct list *members; /* the watches of each range */
    size_t next_range;    /* The members of the one before it are in `replaying`. */
    bool is_read;
    int status;
};

/* --- the watches that wait --- */

void watch__init_replays(struct watchers *w)
{
    list_init(&w->short_replays.this_round);
    list_init(&w->short_replays.next_round);
    list_init(&w->long_replays.this_round);
    list_init(&w->long_replays.next_round);
    list_init(&w->replaying);
}

void watch__enqueue_replay(struct watchers *w, struct service_watch *watch, enum replay_round round)
{
    bool is_long = watch->position < watch->group->long_until;
    struct replay_queue *queue = is_long ? &w->long_replays : &w->short_replays;

    list_push(round == REPLAY_THIS_ROUND ? &queue->this_round : &queue->next_round, &watch->link);
}

static bool has_waiting(const struct replay_queue *queue)
{
    return !list_is_empty(&queue->this_round) || !list_is_empty(&queue->next_round);
}

/* NULL if no watch waits. */
static struct replay_queue *next_queue(struct watchers *w)
{
    struct replay_queue *first = w->was_pass_long ? &w->short_replays : &w->long_replays;
    struct replay_queue *second = w->was_pass_long ? &w->long_replays : &w->short_replays;

    if (has_waiting(first))
        return first;
    return has_waiting(second) ? second : NULL;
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
    uint64_t change_bytes = 2 * (uint64_t)backend->value_max + SHORT_BYTES;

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

static void begin_pass(struct watchers *w, struct replay_queue *queue)
{
    struct service_watch **watches = xcalloc(min_u64(w->count, PASS_WATCHES), sizeof(void *));
    struct history_reach reach = history_get_reach(service_history(w->service));
    struct list *due = &queue->this_round;
    size_t count = 0, groups = 0;

    w->was_pass_long = queue == &w->long_replays;
    if (list_is_empty(due))
        list_splice(due, &queue->next_round);
    while (groups < PASS_GROUPS && count < PASS_WATCHES && !list_is_empty(due)) {
        struct service_watch *watch = container_of(list_pop(due), struct service_watch, link);

        if (count == 0 || watch->group != watches[count - 1]->group)
            groups++;
        /* After the stall, watch__catch_up ends it unless the gap is still being filled. */
        if (watch->position < reach.oldest)
            watch__stall(w, watch);
        else
            watches[count++] = watch;
    }
    if (count > 0)
        read_for(w, watches, count);
    else
        watch__want_turn(w);
    free((void *)watches);
}

/* --- its results --- */

static void deliver(struct watchers *w, struct service_watch *watch,
                    const struct history_pass_range *range)
{
    const struct history_run run = {
        .blobs = {range->changes}, .count = range->changes != NULL, .through = range->after};
    bool moves = watch->position < run.through;
    uint32_t client = service__client_hash(watch->op);
    /* One pass serves all of a client's many ranges, or they would fill the round. */
    bool was_served =
        moves || (client == w->served_client && w->replay->read.pass.count > FEW_RANGES);

    if (range->dropped > 0 || range->changes != NULL)
        w->served_client = client;
    if (range->dropped > 0 || (range->changes != NULL && range->changes->len > SHORT_BYTES))
        watch->group->long_until = max_u64(watch->group->long_until, run.through + 1);
    if (moves && !watch__deliver_run(w, watch, &run))
        return;
    if (watch->position < run.through) {
        list_push_front(&w->replaying, &watch->link);
    } else if (range->is_done) {
        watch->is_far = false;
        watch__place(w, watch);
    } else if (range->dropped > 0 && watch->position == run.through) {
        watch__stall(w, watch);
    } else {
        watch__enqueue_replay(w, watch, was_served ? REPLAY_NEXT_ROUND : REPLAY_THIS_ROUND);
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
    struct replay_queue *queue;

    if (w->replay != NULL && w->replay->is_read) {
        if (serve_members(w, w->replay))
            watch__close_replay(w);
        else
            watch__want_turn(w);
        watch__forget_encodings(w);
    }
    queue = w->replay == NULL ? next_queue(w) : NULL;
    if (queue == NULL)
        return;
    if (!pressure_is_short(pressure->node) || pressure_may_run_alone(pressure, WORK_REPLAYS))
        begin_pass(w, queue);
}
