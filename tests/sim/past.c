/* What one node alone cannot show: who has led in each term, which entries were ever in a log, and which members
 * were committed one after another. */
#include "world.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

#define U(x) ((unsigned long long)(x))

/* Newer ones take the place of older ones.  By then the ledger has those entries that were committed. */
enum { TERMS_KEPT = 1024, ENTRIES_KEPT = 2048 };

struct logged {
    raft_index index;
    raft_term term, term_before;
    uint64_t hash;
};

struct past {
    raft_term led[TERMS_KEPT];
    struct logged entries[ENTRIES_KEPT];
    struct member_sets members;
    uint32_t removed;
    raft_id made_up[32 - NODES_MAX];
};

void past_new(struct world *w)
{
    w->past = xcalloc(1, sizeof(*w->past));
    w->past->members.all = w->past->members.voters = (1u << w->plan->settings.nodes) - 1;
}

void past_free(struct world *w)
{
    free(w->past);
}

void past_leader(struct node *n, raft_term term)
{
    raft_term *led = &n->world->past->led[term % TERMS_KEPT];

    if (*led == term)
        world_fail(n->world, n->number, "I-1: term %llu has had a leader already", U(term));
    *led = term;
}

/* If the entry before has the same term too, it is the same by this very check, and so is all before it. */
void past_entry(struct node *n, const struct raft_entry *e, raft_term term_before)
{
    struct logged *known = &n->world->past->entries[(e->index + 257 * e->term) % ENTRIES_KEPT];
    struct logged now = {e->index, e->term, term_before, ledger_hash(e)};

    if (known->index == now.index && known->term == now.term &&
        (known->hash != now.hash || known->term_before != now.term_before))
        world_fail(n->world, n->number, "I-3: another log differs up to entry %llu of term %llu",
                   U(e->index), U(e->term));
    *known = now;
    restore_clients_see_entry(n, e);
}

/* --- members --- */

static bool is_majority(uint32_t nodes, uint32_t of)
{
    return of == 0 || 2 * __builtin_popcount(nodes & of) > __builtin_popcount(of);
}

static bool is_quorum(uint32_t nodes, struct member_sets of)
{
    return is_majority(nodes, of.voters) && is_majority(nodes, of.outgoing);
}

/* Tries every way to divide the nodes. */
static bool can_decide_apart(struct member_sets a, struct member_sets b)
{
    for (uint32_t side = a.all; side != 0; side = (side - 1) & a.all) {
        if (is_quorum(side, a) && is_quorum(~side, b))
            return true;
    }
    return false;
}

static void check_replaced(struct node *n, struct member_sets next)
{
    struct world *w = n->world;

    for (uint32_t i = 0; i < w->count; i++) {
        if ((next.voters >> i & 1) != 0 && (next.voters & w->nodes[i]->replaces) != 0)
            world_fail(w, i, "R-M5: it votes, and so does the node that it replaces");
    }
}

/* A unit test may add members with any id, which never run.  They get the bits behind those of the nodes,
 * and 0 when none is left. */
static uint32_t bit_of(struct past *p, raft_id id)
{
    uint32_t i = 0;

    if (id <= NODES_MAX)
        return 1u << (id - 1);
    while (p->made_up[i] != 0 && p->made_up[i] != id) {
        if (NODES_MAX + ++i == 32)
            return 0;
    }
    p->made_up[i] = id;
    return 1u << (NODES_MAX + i);
}

void past_members(struct node *n, const struct raft_members *committed)
{
    struct world *w = n->world;
    struct past *p = w->past;
    struct member_sets next = {0};

    for (uint32_t i = 0; i < committed->count; i++) {
        const struct raft_member *m = &committed->member[i];
        uint32_t bit = bit_of(p, m->id);

        dkv_assert(bit != 0 || m->flags == RAFT_MEMBER_LEARNER);
        next.all |= bit;
        next.voters |= (m->flags & RAFT_MEMBER_VOTER) != 0 ? bit : 0;
        next.outgoing |= (m->flags & RAFT_MEMBER_OUTGOING) != 0 ? bit : 0;
    }
    world_note(w, n->number, "commits members, voters", next.all, next.voters);
    if (can_decide_apart(p->members, next))
        world_fail(w, n->number, "I-15: the old members and the new ones can decide apart");
    if ((next.all & p->removed) != 0)
        world_fail(w, n->number, "D3-14: a node that was removed is a member again");
    check_replaced(n, next);
    w->totals.changes += next.voters != p->members.voters;
    p->removed |= p->members.all & ~next.all;
    p->members = next;
}

struct member_sets past_members_now(const struct world *w)
{
    return w->past->members;
}
