/* What leads to a second cluster, and back to one: emptied nodes, growth from one node,
 * --recover-alone, lifted fences, and an operator who decides in the end.  All nodes have
 * cluster.auto_join.  The first ones have cluster.peers, and the others cluster.join with those. */
#include "clusters.h"

#include "endpoint.h"
#include "raft/raft.h"

enum { ASK_US = 400000, RESTART_US = 10000 };

/* --- empty nodes --- */

static void wipe(struct node *n, bool is_joining)
{
    uint64_t incarnation = n->dir.incarnation + 1;

    host_replace_disk(n->host, fs_mem_new());
    host_replace_storage(n->host, fake_store_new());
    n->host->has_log = false;
    endpoint_free(n);
    n->dir = (struct directory){.incarnation = incarnation, .is_joining = is_joining};
    n->id = REPLICA_ID(n->number) + (is_joining ? incarnation * NODES_MAX : 0);
    n->members_count = n->joined_index = 0;
}

static void empty(struct node *n, bool is_joining, uint64_t down_us)
{
    if (node_is_up(n))
        node_end(n, END_KILL, FS_MEM_KEEP_ALL, down_us);
    wipe(n, is_joining || n->number >= n->world->plan->settings.nodes);
    n->starts_us = n->world->now_us + down_us;
    node_look_later(n, down_us);
}

void clusters_join_instead(struct node *n)
{
    struct raft_status status;

    raft_status(core_of(n), &status);
    if (status.last != 0 || n->host->store->index != 0 || history_of(n) != NULL)
        world_fail(n->world, n->number, "R-C5: a node with data is told to discard it and join");
    world_note(n->world, n->number, "joins instead", 0, 0);
    empty(n, true, RESTART_US);
}

void clusters_open(struct world *w)
{
    w->skipped = CHECK_HISTORY;
    for (; w->count < w->plan->settings.nodes_max && w->count < NODES_MAX; w->count++) {
        w->nodes[w->count] = node_new(w, w->count);
        w->nodes[w->count]->is_there = false;
    }
}

void clusters_ask_to_join(struct node *n)
{
    struct world *w = n->world;

    n->starts_us = w->now_us + ASK_US;
    node_look_later(n, ASK_US);
    greeting_ask_to_join(n, n->dir.asks_all ? w->count : (uint32_t)w->plan->settings.nodes);
}

/* --- the operator --- */

static bool recover_alone(struct node *n, uint64_t down_us)
{
    struct raft_status status;

    if (history_of(n) == NULL || replica_member(n->host->replica, n->id) == NULL ||
        replica_has_old_members(n->host->replica, n->joined_index))
        return false;
    raft_status(core_of(n), &status);
    if (status.durable < status.last || status.is_installing || n->loses_power)
        return false;
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, down_us);
    n->dir.alone_term = status.hard.term + 1;
    return true;
}

static void on_lifted(struct request *request)
{
    struct node *n = container_of(request, struct node, lift.head);

    world_note(n->world, n->number, "lift answered", (uint64_t)-request->status, 0);
    n->lift.head.done = NULL;
}

static void lift(struct node *n, bool is_forced)
{
    if (history_of(n) == NULL || n->lift.head.done != NULL)
        return;
    histories_lift(n);
    n->lift = (struct request_members){.head = {.kind = REQUEST_MEMBERS, .done = on_lifted},
                                       .action = MEMBER_LIFT_FENCE,
                                       .is_forced = is_forced};
    node_touch(n);
    replica_ask(n->host->replica, &n->lift.head);
    node_touched(n);
}

static void grow(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (!w->nodes[i]->is_there) {
            w->nodes[i]->is_there = true;
            empty(w->nodes[i], true, 0);
            return;
        }
    }
}

static void expect(struct node *n, const struct plan_item *item)
{
    const struct history *h = history_of(n);

    if (h == NULL || history_number(h) != item->amount)
        world_fail(n->world, n->number, "it is of cluster %u, and the plan expects %u",
                   h == NULL ? 0 : history_number(h), (unsigned)item->amount);
    if (replica_is_fenced(n->host->replica) != (item->verb == PLAN_IS_FENCED) ||
        history_has_served(h, n->world->now_us - 1000000) != (item->verb == PLAN_SERVES))
        world_fail(n->world, n->number, "the plan expects \"%s\"", plan_verb_text(item->verb));
}

void clusters_carry_out(struct world *w, const struct plan_item *item)
{
    uint64_t nodes = item->nodes | (item->node == 0 ? 0 : 1ull << (item->node - 1));

    if (!world_has_clusters(w))
        world_fail(w, 0, "\"%s\" needs the setting clusters", plan_verb_text(item->verb));
    if (item->verb == PLAN_GROW)
        grow(w);
    for (uint32_t i = 0; i < w->count; i++) {
        struct node *n = w->nodes[i];

        if ((nodes >> i & 1) == 0)
            continue;
        if (item->verb >= PLAN_SERVES)
            expect(n, item);
        else if (item->verb == PLAN_EMPTY && n->is_there)
            empty(n, false, item->for_us);
        else if (item->verb == PLAN_RECOVER_ALONE)
            (void)recover_alone(n, item->for_us);
        else if (item->verb == PLAN_LIFT)
            lift(n, item->amount != 0);
    }
}

/* --- the end --- */

static int rank(const struct node *n)
{
    if (history_of(n) == NULL)
        return 0;
    if (history_leader(n->world, history_of(n)) != n)
        return 1;
    return replica_is_fenced(n->host->replica) ? 2 : 3;
}

/* Without data anywhere, the first nodes found a new cluster. */
static void start_over(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there)
            empty(w->nodes[i], false, RESTART_US);
    }
}

static bool let_others_join(struct node *leader)
{
    struct world *w = leader->world;
    bool has_acted = false;

    for (uint32_t i = 0; i < w->count; i++) {
        struct node *n = w->nodes[i];

        if (!n->is_there ||
            (history_of(n) == history_of(leader) && replica_leader(n->host->replica) == leader->id))
            continue;
        empty(n, true, RESTART_US);
        n->dir.asks_all = true;
        has_acted = true;
    }
    return has_acted;
}

bool clusters_keep_one(struct world *w)
{
    struct node *best = w->nodes[0];

    histories_disturb(w);
    for (uint32_t i = 1; i < w->count; i++)
        best = rank(w->nodes[i]) > rank(best) ? w->nodes[i] : best;
    world_note(w, best->number, "is kept, rank", (uint64_t)rank(best), 0);
    if (rank(best) == 0) {
        start_over(w);
    } else if (rank(best) == 1) {
        if (!recover_alone(best, RESTART_US))
            empty(best, true, RESTART_US);
    } else if (rank(best) == 2) {
        (void)let_others_join(best);
        lift(best, true);
    } else {
        return let_others_join(best) || !history_has_served(history_of(best), w->now_us - 1000000);
    }
    return true;
}
