/* Members that come and go: a new node asks all that it can reach
 * whether it may join, an operator lets it in, and it starts with what a member tells it.  A removed node hears
 * of it from a member that knows it for certain, and ends. */
#include "world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "clusters.h"
#include "endpoint.h"

enum { LOOK_US = 300000, TRIES = 10, VOTERS_MIN = 3 };

struct change {
    struct request_members request;
    struct world *world;
    uint32_t node;  /* the new one; NODES_MAX: nobody is new */
    uint32_t about; /* who is removed, demoted or promoted */
    uint32_t asked, tries;
    raft_id dead_id;    /* of the new node before it was emptied; 0: it was not */
    uint64_t starts_us; /* the new node does not run before */
    bool is_open, is_over;
};

static void look_later(struct world *w)
{
    world_push(w, (struct event){.at_us = w->now_us + LOOK_US, .kind = EVENT_MEMBERS});
}

static void name_of(char name[MEMBER_NAME_MAX], uint32_t node)
{
    (void)snprintf(name, MEMBER_NAME_MAX, "n%u", node + 1);
}

static bool is_member(const struct world *w, uint32_t node)
{
    return (past_members_now(w).all >> node & 1) != 0;
}

/* --- the operator --- */

static void on_done(struct request *request)
{
    struct change *c = container_of(request, struct change, request.head);

    c->is_open = false;
    if (request->status == DKV_OK) /* maybe by the turn that is not over yet */
        check_commit(c->world->nodes[c->asked]);
    /* What was refused stays undone; what may have happened is asked for again, and is done once all the same. */
    c->is_over = request->status != DKV_EUNCERTAIN && request->status != DKV_EUNAVAIL &&
                 request->status != DKV_ECANCELED && request->status != DKV_ENOENT;
    if (request->status == DKV_OK && c->request.action == MEMBER_PROMOTE)
        c->world->nodes[c->about]->is_demoted = false;
    if (request->status == DKV_OK && c->request.action == MEMBER_REMOVE &&
        is_member(c->world, c->about))
        world_fail(c->world, c->about,
                   "D3-9: its removal is said to be done, and is not committed");
    if (request->status == DKV_OK && c->request.peer[0] != '\0')
        world_fail(c->world, c->about, "a voter gets an address where nobody listens");
    world_note(c->world, 0, "members: answered", (uint64_t)-request->status, c->request.action);
}

static void ask(struct world *w, struct change *c)
{
    uint32_t n = (uint32_t)world_chance(w, w->count);

    if (!node_is_up(w->nodes[n]) || w->now_us < w->nodes[n]->paused_until_us)
        return;
    c->is_open = true;
    c->asked = n;
    c->tries++;
    c->request.head = (struct request){.kind = REQUEST_MEMBERS, .done = on_done};
    node_touch(w->nodes[n]);
    replica_ask(w->nodes[n]->host->replica, &c->request.head);
    node_touched(w->nodes[n]);
}

/* --- who leaves --- */

void members_leave(struct node *n)
{
    if (is_member(n->world, n->number))
        world_fail(n->world, n->number, "R-M10: a member hears that it was removed");
    world_note(n->world, n->number, "was removed", 0, 0);
    n->is_there = false;
    n->has_left = true;
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, 0);
    losses_free(n);
    host_replace_disk(n->host, fs_mem_new()); /* others can use the memory */
}

/* It was removed, and so were all that it knows.  Nobody can tell it, so the operator stops it. */
static bool is_forgotten(const struct world *w, uint32_t node)
{
    if (!node_is_up(w->nodes[node]) || is_member(w, node))
        return false;
    for (uint32_t i = 0; i < w->count; i++) {
        if (is_member(w, i) && replica_member(w->nodes[node]->host->replica, i + 1) != NULL)
            return false;
    }
    return true;
}

/* --- step by step --- */

bool members_are_calm(const struct world *w)
{
    struct member_sets now = past_members_now(w);

    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there != is_member(w, i))
            return false;
    }
    return w->changes_count == 0 && now.outgoing == 0;
}

void members_look(struct world *w)
{
    for (uint32_t i = w->changes_count; i > 0; i--) {
        struct change *c = w->changes[i - 1];

        if (c->dead_id != 0 && is_member(w, (uint32_t)c->dead_id - 1))
            world_fail(w, c->node, "a node that has stopped asking to join is let in");
        if (!c->is_open && (c->is_over || w->is_healed || c->tries >= TRIES)) {
            free(c);
            w->changes[i - 1] = w->changes[--w->changes_count];
            continue;
        }
        if (c->node != NODES_MAX && w->nodes[c->node]->members_count == 0 &&
            w->now_us >= c->starts_us)
            greeting_ask_to_join(w->nodes[c->node], NODES_MAX);
        if (!c->is_open)
            ask(w, c);
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (!w->nodes[i]->is_there && !w->nodes[i]->has_left && is_member(w, i))
            greeting_ask_to_join(w->nodes[i], NODES_MAX);
        else if (is_forgotten(w, i))
            members_leave(w->nodes[i]);
    }
    look_later(w);
}

static uint32_t make_room(struct world *w)
{
    uint32_t node = w->count++;

    w->nodes[node] = node_new(w, node);
    w->nodes[node]->is_there = false;
    return node;
}

static void add_change(struct world *w, enum member_action action, uint32_t about)
{
    bool is_new = (action == MEMBER_ADD && about == NODES_MAX) || action == MEMBER_REPLACE;
    struct change *c;

    if (w->changes_count == CHANGES_MAX || (is_new && w->count == NODES_MAX))
        return;
    c = w->changes[w->changes_count++] = xcalloc(1, sizeof(*c));
    *c = (struct change){.world = w, .about = about, .node = is_new ? make_room(w) : NODES_MAX};
    c->request.action = action;
    name_of(c->request.name, is_new ? c->node : about);
    if (action == MEMBER_ADD && !is_new)
        (void)snprintf(c->request.peer, sizeof(c->request.peer), "127.0.0.1:1");
    if (action == MEMBER_REPLACE) {
        name_of(c->request.old, about);
        w->nodes[c->node]->replaces = 1u << about;
    }
    if (action == MEMBER_REPLACE || action == MEMBER_REMOVE)
        w->nodes[about]->is_to_leave = true;
    if (action == MEMBER_DEMOTE) {
        w->nodes[about]->is_demoted = true;
        w->nodes[about]->replaces = 0;
    }
    if (!w->members_are_watched)
        look_later(w);
    w->members_are_watched = true;
}

/* The id that it had before belongs to a node that never runs. */
static void add_emptied(struct world *w, uint64_t away_us)
{
    struct change *c;
    uint32_t dead;

    if (w->changes_count == CHANGES_MAX || w->count + 2 > NODES_MAX)
        return;
    dead = make_room(w);
    w->nodes[dead]->has_left = true;
    add_change(w, MEMBER_ADD, NODES_MAX);
    c = w->changes[w->changes_count - 1];
    c->dead_id = REPLICA_ID(dead);
    c->starts_us = w->now_us + away_us;
    w->nodes[c->node]->id = c->dead_id;
    greeting_ask_to_join(w->nodes[c->node], NODES_MAX);
    endpoint_free(w->nodes[c->node]);
    w->nodes[c->node]->id = REPLICA_ID(c->node);
}

/* Also if all that was ever asked for is done. */
static bool can_do_without(const struct world *w, uint32_t node)
{
    uint32_t voters = past_members_now(w).voters, left = 0;

    for (uint32_t i = 0; i < w->count; i++)
        left += i != node && (voters >> i & 1) != 0 && !w->nodes[i]->is_to_leave &&
                !w->nodes[i]->is_demoted;
    return left >= VOTERS_MIN;
}

void members_change(struct world *w, const struct plan_item *item)
{
    uint32_t node = item->node - 1, size = (uint32_t)__builtin_popcount(past_members_now(w).all);

    if (item->verb == PLAN_ADD && size + w->changes_count < w->plan->settings.nodes_max)
        add_change(w, MEMBER_ADD, NODES_MAX);
    if (item->verb == PLAN_ADD_EMPTIED)
        add_emptied(w, item->for_us);
    for (uint32_t i = 0; i < w->count && item->verb == PLAN_PROMOTE; i++) {
        if (w->nodes[i]->is_demoted && is_member(w, i))
            add_change(w, MEMBER_PROMOTE, i);
    }
    if (node >= w->count)
        return;
    if (item->verb == PLAN_REPLACE)
        add_change(w, MEMBER_REPLACE, node);
    if (item->verb == PLAN_MISTYPE && (past_members_now(w).voters >> node & 1) != 0)
        add_change(w, MEMBER_ADD, node);
    if (item->verb == PLAN_LEAD)
        add_change(w, MEMBER_LEAD, node);
    if ((item->verb == PLAN_REMOVE || item->verb == PLAN_DEMOTE) && can_do_without(w, node))
        add_change(w, item->verb == PLAN_REMOVE ? MEMBER_REMOVE : MEMBER_DEMOTE, node);
}

/* Requests that are open belong to replicas that are gone by now. */
void members_free(struct world *w)
{
    for (uint32_t i = 0; i < w->changes_count; i++)
        free(w->changes[i]);
}
