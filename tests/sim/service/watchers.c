/* Watchers follow a range from node to node, and observers follow the leaders of the election. */
#include "actors.h"
#include "service/lock/election.h"

enum { LOOK_US = 400 * 1000, BACK_MAX = 600 };

struct watch_call {
    struct call call;
    struct service_watch watch;
};

struct watcher {
    struct actor actor;
    struct watch_call *call;
    struct kv_range keys; /* Its key is empty until it has chosen. */
    uint64_t position;    /* It has all changes up to here. */
    bool is_paused;
};

static struct call *call_of(const struct service_watch *watch)
{
    return container_of(watch->op, struct call, op);
}

static struct watcher *watcher_of(const struct service_watch *watch)
{
    return container_of(call_of(watch)->actor, struct watcher, actor);
}

/* --- what a watch shows --- */

static void advance(const struct service_watch *watch, uint64_t revision)
{
    struct watcher *watcher = watcher_of(watch);
    struct world *w = watcher->actor.world;
    const struct key_change *missed = changes_after(w, &watcher->keys, watcher->position);
    uint32_t node = call_of(watch)->node->number;

    if (revision <= watcher->position)
        return;
    if (revision > changes_revision(w))
        world_fail(w, node, "S-1: a watch is at revision %llu, which nobody has applied",
                   U(revision));
    if (changes_have_restore(w, watcher->position, revision))
        world_fail(w, node, "S-1: the watch of %s passes a restore between %llu and %llu",
                   watcher->actor.name, U(watcher->position), U(revision));
    if (missed != NULL && missed->revision <= revision)
        world_fail(w, node, "S-1: the watch of %s loses the event of %s at revision %llu",
                   watcher->actor.name, missed->after.name, U(missed->revision));
    watcher->position = revision;
}

static void check_events(const struct service_watch *watch, struct service_changes *changes)
{
    struct watcher *watcher = watcher_of(watch);
    struct world *w = watcher->actor.world;
    const struct key_change *due = changes_after(w, &watcher->keys, changes->revision - 1);
    uint32_t node = call_of(watch)->node->number;
    struct kv_change change;
    size_t cursor = 0;

    while (service_changes_next(changes, &cursor, &change) &&
           service_changes_decompress(changes, &change, true)) {
        const struct key_change got = {
            change.revision, key_state_of(change.key, change.has_old ? &change.old_record : NULL),
            key_state_of(change.key, change.has_new ? &change.new_record : NULL)};

        if (due == NULL || memcmp(due, &got, sizeof(got)) != 0)
            world_fail(w, node, "S-1: the event of %s at revision %llu is not that of the log",
                       got.after.name, U(got.revision));
        due = changes_next(w, &watcher->keys, due);
        w->judged[JUDGED_EVENTS]++;
        w->judged[JUDGED_REPLAYED_EVENTS] += change.revision <= call_of(watch)->since;
    }
    if (due != NULL && due->revision == changes->revision)
        world_fail(w, node, "S-1: revision %llu comes without its event of %s", U(due->revision),
                   due->after.name);
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct watcher *watcher = watcher_of(watch);
    struct actor *a = &watcher->actor;
    struct call *call = call_of(watch);

    if (call->node->is_dying)
        return SERVICE_TAKEN;
    world_note(a->world, call->node->number, "event", a->number, changes->revision);
    if (changes->revision <= watcher->position || watcher->is_paused)
        world_fail(a->world, call->node->number,
                   "S-1: %s gets revision %llu twice, late or during a pause; it is at %llu",
                   a->name, U(changes->revision), U(watcher->position));
    advance(watch, changes->revision - 1);
    check_events(watch, changes);
    call_check_rights(call, changes->revision, "an event");
    if (actor_dares(a, 32))
        return world_chance(a->world, 2) == 0 ? SERVICE_NOT_TAKEN : SERVICE_UNFINISHED;
    watcher->position = changes->revision;
    watcher->is_paused = actor_dares(a, 32);
    return watcher->is_paused ? SERVICE_TAKEN_PAUSE : SERVICE_TAKEN;
}

static void on_progress(struct service_watch *watch, uint64_t revision)
{
    struct call *call = call_of(watch);

    if (call->node->is_dying)
        return;
    advance(watch, revision);
    call->actor->world->judged[JUDGED_PROGRESS]++;
    call_check_rights(call, service_newest_revision(watch->op->service), "a progress notice");
}

static void check_compaction(struct call *call, uint64_t position)
{
    struct history_status window = history_get_status(call->node->host->history);

    /* A compaction binds watches before the window has dropped its changes. */
    if (window.is_open && position >= window.floor &&
        position + 1 >= history_compacted(call->node->host->history))
        world_fail(call->actor->world, call->node->number,
                   "S-1: a watch at revision %llu is compacted, and the window begins at %llu",
                   U(position), U(window.floor));
}

static void end_watch(struct watcher *watcher, int status, uint64_t position)
{
    struct call *call = &watcher->call->call;

    if (call_answer(call, "watch ended", status) == SERVICE_ECOMPACTED) {
        check_compaction(call, position);
        watcher->keys.key.len = 0;
    }
    watcher->call = NULL;
    watcher->is_paused = false;
    service_op_close(&call->op);
}

static void on_ended(struct service_watch *watch, int status)
{
    if (!call_of(watch)->node->is_dying)
        advance(watch, service_watch_position(watch));
    end_watch(watcher_of(watch), status, service_watch_position(watch));
}

/* --- the watcher --- */

static void choose_keys(struct watcher *watcher)
{
    const struct kv_range ranges[] = {prefix_range("d/"),
                                      prefix_range("t"),
                                      prefix_range("k"),
                                      key_range("d/1"),
                                      key_range("l/0"),
                                      {KV_RANGE_BETWEEN, {"d/2", 3}, {"k", 1}},
                                      {KV_RANGE_BETWEEN, {"a", 1}, {"", 0}}};
    struct world *w = watcher->actor.world;
    uint64_t back = world_chance(w, actor_dares(&watcher->actor, 2) ? BACK_MAX : 8);
    raft_index applied = ledger_applied(w);

    watcher->keys = ranges[world_chance(w, sizeof(ranges) / sizeof(ranges[0]))];
    watcher->position = ledger_revision_of(w, applied > back ? applied - back : 0);
    if (actor_dares(&watcher->actor, 16))
        watcher->position = changes_revision(w) + back % 8;
}

static void start_watch(struct watcher *watcher)
{
    static const struct service_watch_ops ops = {.changes = on_changes,
                                                 .progress = on_progress,
                                                 .ended = on_ended,
                                                 .has_custom_progress = true};
    static const struct service_watch_ops etcd_ops = {.changes = on_changes,
                                                      .progress = on_progress,
                                                      .ended = on_ended,
                                                      .has_custom_progress = true,
                                                      .outlives_leader = true};
    struct actor *a = &watcher->actor;
    struct watch_call *c = watcher->call = call_open(a, sizeof(*c), NEEDS_TOKEN, NULL);
    struct node *n;
    int status;

    if (c == NULL)
        return;
    n = c->call.node;
    if (watcher->keys.key.len == 0)
        choose_keys(watcher);
    world_note(a->world, n->number, "watch starts", a->number, watcher->position);
    c->watch = (struct service_watch){.op = &c->call.op, .ops = a->is_user ? &etcd_ops : &ops};
    status = service_watch_start(&c->watch, &(struct service_watch_scope){.keys = watcher->keys},
                                 watcher->position);
    if (status != DKV_OK)
        end_watch(watcher, status, watcher->position);
    node_touched(n);
}

static void cancel_watch(struct watcher *watcher)
{
    struct service_watch *watch = &watcher->call->watch;

    service_watch_cancel(watch);
    on_ended(watch, SERVICE_EGONE);
}

static void act_as_watcher(struct actor *a)
{
    struct watcher *watcher = container_of(a, struct watcher, actor);
    struct node *n;

    actor_wake(a, 1 + world_chance(a->world, 2 * LOOK_US));
    if (watcher->call == NULL) {
        start_watch(watcher);
        return;
    }
    if (!call_reach(&watcher->call->call))
        return;
    n = watcher->call->call.node;
    if (actor_may_leave(a) && changes_after(a->world, &watcher->keys, watcher->position) == NULL) {
        cancel_watch(watcher);
        a->is_done = true;
        a->world->judged[JUDGED_TURNS]++;
    } else if (actor_dares(a, 16)) {
        cancel_watch(watcher);
        if (actor_dares(a, 2))
            watcher->keys.key.len = 0;
    } else if (watcher->is_paused && !actor_dares(a, 2)) {
        watcher->is_paused = false;
        service_watch_resume(&watcher->call->watch);
    }
    node_touched(n);
}

const struct role watcher_role = {"watcher", sizeof(struct watcher), act_as_watcher, true};

/* --- the observer --- */

struct observe_call {
    struct call call;
    struct service_observer observer;
    uint64_t revision; /* of the last answer; 0: there was none */
    struct key_state leader;
};

struct observer {
    struct actor actor;
    struct observe_call *call;
};

static void fini_observer(struct call *call)
{
    service_observer_fini(&container_of(call, struct observe_call, call)->observer);
}

/* Only a history that is gone excuses a leader that the observer has not seen. */
static void check_none_missed(const struct observe_call *c, const struct kv_range *keys)
{
    struct world *w = c->call.actor->world;
    struct history_status window = history_get_status(c->call.node->host->history);

    if (!window.is_open || window.floor > c->revision ||
        history_compacted(c->call.node->host->history) > c->revision + 1)
        return;
    for (const struct key_change *change = changes_after(w, keys, c->revision);
         change != NULL && change->revision < c->observer.revision;
         change = changes_next(w, keys, change)) {
        struct key_state leader = changes_oldest_at(w, keys, change->revision);

        if (leader.revision != 0 && leader.revision != c->leader.revision)
            world_fail(w, c->call.node->number, "S-1: an observer misses %s at revision %llu",
                       leader.name, U(change->revision));
    }
}

static void check_observed(struct observe_call *c, bool has_leader)
{
    const struct kv_range keys = prefix_range("e/");
    const struct service_observer *o = &c->observer;
    struct world *w = c->call.actor->world;
    struct key_state got = {0}, leader = changes_oldest_at(w, &keys, o->revision);

    if (has_leader)
        got = key_state_of((struct dkv_slice){o->key.data, o->key.len}, c->call.op.record);
    if (memcmp(&got, &leader, sizeof(got)) != 0 || o->revision < c->call.since ||
        o->revision < c->revision)
        world_fail(w, c->call.node->number,
                   "S-4: an observer sees \"%s\" lead at revision %llu, after %llu; it is \"%s\"",
                   got.name, U(o->revision), U(c->revision), leader.name);
    if (c->revision != 0)
        check_none_missed(c, &keys);
    call_check_rights(&c->call, o->revision, has_leader ? "a leader's name" : "an empty election");
    c->revision = o->revision;
    c->leader = got;
    w->judged[JUDGED_OBSERVATIONS]++;
}

static void close_observer(struct observe_call *c)
{
    container_of(c->call.actor, struct observer, actor)->call = NULL;
    service_op_close(&c->call.op);
}

static void on_observed(struct service_op *op, int status)
{
    struct observe_call *c = container_of(op, struct observe_call, call.op);

    status = call_answer(&c->call, "observed", status);
    if (status == DKV_OK || status == SERVICE_ENO_CANDIDATE)
        check_observed(c, status == DKV_OK);
    if (status != DKV_OK || c->call.has_left || c->call.node->host->serving.is_stopping) {
        close_observer(c);
        return;
    }
    service_observe_next(&c->observer, on_observed);
}

static void act_as_observer(struct actor *a)
{
    struct observer *observer = container_of(a, struct observer, actor);
    struct observe_call *c = observer->call;
    struct node *n;

    actor_wake(a, LOOK_US);
    if (c != NULL) {
        if ((!actor_may_leave(a) && !actor_dares(a, 32)) || !call_reach(&c->call))
            return;
        n = c->call.node;
        c->call.has_left = true;
        service_observer_abandon(&c->observer);
        node_touched(n);
        return;
    }
    a->is_done = actor_may_leave(a);
    c = observer->call = a->is_done ? NULL : call_open(a, sizeof(*c), NEEDS_TOKEN, fini_observer);
    if (c == NULL)
        return;
    n = c->call.node;
    c->observer = (struct service_observer){.prefix = slice_of("e/")};
    call_race_revocation(&c->call, DELAY_REQUESTS, 4);
    service_observe(&c->call.op, &c->observer, on_observed);
    node_touched(n);
}

const struct role observer_role = {"observer", sizeof(struct observer), act_as_observer, true};
