/* The invariants of a world with several clusters.  Each identity has a history of its own, which
 * takes the place of the ledger: what was applied at each index, and what clients were told. */
#include "clusters.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "raft/raft.h"
#include "replica/identity/record.h"

enum {
    CONTACT_US = 1200000, /* a refused node calls again within a second */
    LIFT_US = 2 * TIMEOUT_US,
    /* until a leader has stepped down, and its followers have noticed */
    QUORUM_US = (5 + RAFT_GRACE_TIMEOUTS_MAX) * T_US,
    HISTORIES_MAX = 256
};

/* Of a younger cluster with an older one. */
struct contact {
    uint64_t since_us, last_us; /* last_us 0: there is none */
    uint64_t older_served_us;   /* first, for a request asked during the contact; 0: it has not */
};

struct history {
    struct cluster_identity identity;
    uint32_t number;
    uint64_t *hashes; /* of the entries, by index; 0: nobody has applied it */
    raft_index hashes_max, acknowledged;
    uint64_t served_us, turned_us[NODES_MAX];
    /* Fences count from 1.  A fence is in force if it is committed, and no lift was asked for. */
    uint32_t fence_committed, fence_lifted;
    uint64_t fenced_us, lifts_until_us;
    struct contact with[HISTORIES_MAX];
};

struct histories {
    struct history *all[HISTORIES_MAX];
    uint32_t count;
};

void histories_free(struct world *w)
{
    for (uint32_t i = 0; w->histories != NULL && i < w->histories->count; i++) {
        free(w->histories->all[i]->hashes);
        free(w->histories->all[i]);
    }
    free(w->histories);
}

struct history *history_of(const struct node *n)
{
    struct world *w = n->world;
    const struct cluster_identity *identity;
    struct history *h;

    if (!node_is_up(n) || !cluster_identity_is_set(identity = replica_identity(n->host->replica)))
        return NULL;
    if (w->histories == NULL)
        w->histories = xcalloc(1, sizeof(*w->histories));
    for (uint32_t i = w->histories->count; i > 0; i--) {
        if (cluster_identity_equal(&w->histories->all[i - 1]->identity, identity))
            return w->histories->all[i - 1];
    }
    if (w->histories->count == HISTORIES_MAX)
        world_fail(w, n->number, "the plan makes too many clusters");
    if (cluster_identity_is_adopted(identity))
        world_fail(w, n->number,
                   "R-C7: a new cluster has adopted its identity, and counts as older");
    h = w->histories->all[w->histories->count++] = xcalloc(1, sizeof(*h));
    h->identity = *identity;
    h->number = w->histories->count;
    world_note(w, n->number, "founds cluster", h->number, 0);
    return h;
}

uint32_t history_number(const struct history *h)
{
    return h->number;
}

bool history_has_served(const struct history *h, uint64_t since_us)
{
    return h->served_us > since_us;
}

struct node *history_leader(const struct world *w, const struct history *h)
{
    struct node *leader = NULL;

    for (uint32_t i = 0; i < w->count; i++) {
        struct node *n = w->nodes[i];

        if (history_of(n) == h && n->seen.role == RAFT_LEADER &&
            (leader == NULL || n->seen.term > leader->seen.term))
            leader = n;
    }
    return leader;
}

static bool is_older(const struct history *a, const struct history *b)
{
    return cluster_identity_is_older(&a->identity, &b->identity);
}

/* --- what a node takes in --- */

static void note_committed_fence(struct node *n, struct history *h, raft_index commit)
{
    static struct cluster_record record;
    const struct raft_members *members = raft_members_at(core_of(n), commit);

    if (members == NULL ||
        !cluster_record_decode(members->context, members->context_len, &record) ||
        !record.fence.is_set || !cluster_identity_equal(&record.identity, &h->identity) ||
        record.fences_lifted < h->fence_committed)
        return;
    h->fence_committed = record.fences_lifted + 1;
    h->fenced_us = n->world->now_us;
    if (n->world->now_us < h->lifts_until_us)
        h->fence_lifted = h->fence_committed;
    world_note(n->world, n->number, "commits a fence of cluster", h->number, h->fence_committed);
}

void histories_turn(struct node *n)
{
    struct history *h = history_of(n);
    struct raft_status status;

    raft_status(core_of(n), &status);
    if (status.role == RAFT_LEADER && n->seen.role != RAFT_LEADER) {
        n->world->totals.elections++;
        world_note(n->world, n->number, "leads", status.hard.term, status.last);
    }
    n->seen.role = status.role;
    n->seen.term = status.hard.term;
    if (h == NULL)
        return;
    h->turned_us[n->number] = n->world->now_us;
    if (status.commit != n->seen.commit && replica_is_fenced(n->host->replica))
        note_committed_fence(n, h, status.commit);
    n->seen.commit = status.commit;
}

void histories_apply(struct node *n, const struct kv_batch *batch)
{
    struct history *h = history_of(n);

    for (const struct raft_entry *e = batch->entries; e < batch->entries + batch->count; e++) {
        if (h == NULL && e->type == RAFT_ENTRY_DATA)
            world_fail(n->world, n->number, "R-C7: a new cluster has data, and no identity");
        if (h == NULL)
            continue;
        if (e->index >= h->hashes_max) {
            h->hashes = xreallocarray(h->hashes, 2 * e->index, sizeof(*h->hashes));
            memset(h->hashes + h->hashes_max, 0,
                   (2 * e->index - h->hashes_max) * sizeof(*h->hashes));
            h->hashes_max = 2 * e->index;
        }
        if (h->hashes[e->index] != 0 && h->hashes[e->index] != ledger_hash(e))
            world_fail(n->world, n->number,
                       "R-C3: applies something else as entry %llu than others of its cluster",
                       (unsigned long long)e->index);
        h->hashes[e->index] = ledger_hash(e);
    }
}

void histories_deliver(struct node *from, struct node *to, const struct event *frame)
{
    const struct history *theirs = history_of(from), *ours = history_of(to);
    bool is_foreign = theirs != NULL && ours != NULL && theirs != ours;
    struct raft_status before, after;

    if (is_foreign)
        raft_status(core_of(to), &before);
    replica_frame(to->host->replica, from->id, frame->frame_type, frame->payload);
    if (!is_foreign)
        return;
    raft_status(core_of(to), &after);
    if (after.last != before.last || after.commit != before.commit)
        world_fail(to->world, to->number, "R-C3: takes entries from another cluster");
}

/* --- fences --- */

/* Most voters have run lately.  During a change of members, another one is enough. */
static bool may_have_quorum(const struct node *n, uint64_t since_us)
{
    const struct history *h = history_of(n);
    const struct replica_member *m;
    uint32_t voters = 0, running = 0;
    raft_index index;

    for (size_t i = 0; (m = replica_member_at(n->host->replica, i)) != NULL; i++) {
        voters += !m->is_learner;
        running += !m->is_learner && (m->id == n->id || h->turned_us[place_of(m->id)] > since_us);
    }
    return 2 * running > voters ||
           (!replica_members_are_settled(n->host->replica, &index) && running > 1);
}

void histories_check_fence(struct node *fenced, struct node *by)
{
    struct world *w = fenced->world;

    world_note(w, fenced->number, "is fenced by", by->number + 1, 0);
    if (history_of(by) == NULL || history_of(fenced) == NULL ||
        !is_older(history_of(by), history_of(fenced)))
        world_fail(w, fenced->number, "R-C4: is fenced by a cluster that is not older");
    if (w->now_us > QUORUM_US && !may_have_quorum(by, w->now_us - QUORUM_US))
        world_fail(w, fenced->number, "R-C4: is fenced by a leftover without a quorum");
}

void histories_lift(struct node *n)
{
    struct history *h = history_of(n);

    h->fence_lifted = h->fence_committed + 1;
    h->lifts_until_us = n->world->now_us + LIFT_US;
}

/* --- contact --- */

static bool is_sound(const struct world *w, uint32_t from, uint32_t to)
{
    const struct link *link = &w->links[from][to];

    return w->now_us >= link->cut_until_us && w->now_us >= w->nodes[to]->paused_until_us &&
           !w->nodes[to]->loses_power;
}

/* What it hears reaches the others of its cluster, and what it says is true of them. */
static bool is_in_touch(const struct node *n)
{
    const struct world *w = n->world;
    const struct history *h = history_of(n);
    const struct node *leader = h == NULL ? NULL : history_leader(w, h);

    if (h == NULL || w->now_us < h->lifts_until_us || n->loses_power)
        return false;
    for (uint32_t i = 0; i < w->count; i++) {
        if (i != n->number && history_of(w->nodes[i]) == h &&
            (!is_sound(w, n->number, i) || !is_sound(w, i, n->number) ||
             !w->links[n->number][i].is_up))
            return false;
    }
    return leader == NULL ||
           (replica_leader(n->host->replica) == leader->id &&
            replica_is_fenced(n->host->replica) == replica_is_fenced(leader->host->replica));
}

bool histories_can_meet(const struct node *a, const struct node *b)
{
    return history_of(a) != history_of(b) && is_in_touch(a) && is_in_touch(b);
}

static uint64_t delivery_us(const struct world *w)
{
    return w->plan->settings.delay_us + w->plan->settings.jitter_us + 1000;
}

void histories_meet(struct node *a, struct node *b)
{
    struct world *w = a->world;
    struct history *one = history_of(a), *other = history_of(b);
    struct contact *contact =
        is_older(one, other) ? &other->with[one->number - 1] : &one->with[other->number - 1];

    if (contact->last_us == 0 || w->now_us > contact->last_us + CONTACT_US) {
        *contact = (struct contact){.since_us = w->now_us + delivery_us(w)};
        world_note(w, a->number, "clusters meet", one->number, other->number);
    }
    contact->last_us = w->now_us;
}

void histories_disturb(struct world *w)
{
    for (uint32_t i = 0; w->histories != NULL && i < w->histories->count; i++)
        memset(w->histories->all[i]->with, 0, w->histories->count * sizeof(struct contact));
}

/* --- what clients are told --- */

raft_index histories_acknowledged(const struct node *n)
{
    return history_of(n) == NULL ? 0 : history_of(n)->acknowledged;
}

static bool lasts(const struct world *w, const struct contact *contact)
{
    return contact->last_us != 0 && w->now_us <= contact->last_us + CONTACT_US;
}

/* The younger cluster may serve until the older one does, and never after. */
static void check_rivals(struct node *n, struct history *h, uint64_t asked_us)
{
    struct world *w = n->world;

    for (uint32_t i = 0; i < w->histories->count; i++) {
        struct contact *younger = &w->histories->all[i]->with[h->number - 1], *older = &h->with[i];

        if (lasts(w, younger) && asked_us > younger->since_us && younger->older_served_us == 0)
            younger->older_served_us = w->now_us;
        if (lasts(w, older) && older->older_served_us != 0 &&
            asked_us > older->older_served_us + delivery_us(w))
            world_fail(w, n->number, "R-C1: clusters %u and %u have met, and both acknowledge",
                       i + 1, h->number);
    }
}

void histories_acknowledge(struct node *n, uint64_t asked_us, raft_index since, raft_index index)
{
    struct history *h = history_of(n);
    struct world *w = n->world;

    if (h == NULL)
        return;
    if (index < since)
        world_fail(w, n->number, "I-19: answers at entry %llu, and %llu was acknowledged before",
                   (unsigned long long)index, (unsigned long long)since);
    if (h->fence_committed > h->fence_lifted && asked_us > h->fenced_us)
        world_fail(w, n->number, "R-C2: cluster %u acknowledges, and its fence was not lifted",
                   h->number);
    check_rivals(n, h, asked_us);
    h->acknowledged = index > h->acknowledged ? index : h->acknowledged;
    h->served_us = w->now_us;
}

/* --- after the faults, before an operator acts --- */

static bool do_all_members_run(const struct node *n)
{
    const struct replica_member *m;

    for (size_t i = 0; (m = replica_member_at(n->host->replica, i)) != NULL; i++) {
        const struct node *other = n->world->nodes[place_of(m->id)];

        if (other->id != m->id || history_of(other) != history_of(n))
            return false;
    }
    return replica_member(n->host->replica, n->id) != NULL;
}

void histories_check_healed(struct world *w, uint64_t since_us)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];
        const struct history *h = history_of(n);

        if (h != NULL && !replica_is_fenced(n->host->replica) && !history_has_served(h, since_us) &&
            (history_leader(w, h) == n || do_all_members_run(n)))
            world_fail(w, i,
                       "I-22: after all faults were over, cluster %u is not fenced, has a "
                       "quorum, and does not serve",
                       h->number);
    }
}
