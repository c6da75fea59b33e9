/* Leases: linearizable reads without a round of heartbeats (dissertation 6.4.1).  What they assume is in
 * docs/internals/decisions/0018-replication.md.
 *
 * With each receipt a follower promises to vote for nobody, not for itself either, and says for how long.
 * While the promises of a quorum last, no other leader can be elected, which is all that a round would
 * have proved.  The leader counts only the promises that it got, so members may differ in settings and version.
 *
 * A promise is more than having a live leader (election.c): it also holds when the connection breaks, when
 * the term changes, and after a restart. */
#include "raft/core.h"

/* --- every member --- */

uint64_t raft_promise_us(uint64_t election_timeout_us)
{
    return election_timeout_us < RAFT_PROMISE_MAX_US ? election_timeout_us : RAFT_PROMISE_MAX_US;
}

uint64_t raft__promise(struct raft *r)
{
    uint64_t promise_us = raft_promise_us(r->config.election_timeout_us);

    if (!r->config.lease_reads)
        return 0;
    r->promised_until_us = r->now_us + promise_us;
    return promise_us;
}

bool raft__has_promised(const struct raft *r)
{
    return r->now_us < r->promised_until_us;
}

/* --- the leader --- */

/* Rounds are so far apart that those which are remembered reach further back than a lease. */
void raft__lease_renew(struct raft *r)
{
    struct raft_lease_round *rounds = r->lease_rounds;
    uint64_t apart_us = raft_promise_us(r->config.election_timeout_us) / RAFT_LEASE_ROUNDS;

    if (!r->config.lease_reads || r->now_us < rounds[0].begun_us + apart_us)
        return;
    for (uint32_t i = RAFT_LEASE_ROUNDS - 1; i > 0; i--)
        rounds[i] = rounds[i - 1];
    r->read_seq++;
    r->read_seq_for_all = r->read_seq;
    rounds[0] = (struct raft_lease_round){.seq = r->read_seq, .begun_us = r->now_us};
}

/* The latest round that had begun when this number was sent; NULL if it is forgotten. */
static const struct raft_lease_round *round_of(const struct raft *r, uint64_t seq)
{
    for (uint32_t i = 0; i < RAFT_LEASE_ROUNDS && r->lease_rounds[i].begun_us != 0; i++) {
        if (r->lease_rounds[i].seq <= seq)
            return &r->lease_rounds[i];
    }
    return NULL;
}

/* The promise was given after the round began, nobody knows how soon (R-L5).  Only half of it is used, so
 * the member's clock may go twice as fast as ours (R-L6). */
void raft__lease_extend(struct raft *r, struct raft_peer *p, const struct raft_message *m)
{
    const struct raft_lease_round *round = round_of(r, m->read_seq);
    uint64_t promise_us = m->promise_us;
    uint64_t until_us;

    if (round == NULL || m->read_seq > r->read_seq || promise_us > RAFT_PROMISE_MAX_US)
        return;
    until_us = round->begun_us + promise_us / 2;
    p->lease_until_us = max_u64(p->lease_until_us, until_us);
}

/* The election of a hand-over ignores promises.  Its messages may arrive at any later time, also when the
 * hand-over was given up, so there is no lease for the rest of the term (R-L7). */
void raft__lease_give_up(struct raft *r)
{
    r->handed_over_term = r->hard.term;
}

/* Computed each time from the present members and the time of the latest event, which is not earlier than
 * any read that waits.  No timer has to end a lease (R-L8). */
bool raft__has_lease(const struct raft *r)
{
    uint64_t until_us[MEMBERS_MAX];

    if (!r->config.lease_reads)
        return false;
    if (r->handed_over_term == r->hard.term)
        return false;
    for (uint32_t i = 0; i < r->peers_count; i++)
        until_us[i] = i == r->self_slot ? RAFT_NEVER : r->peers[i].lease_until_us;
    return r->now_us < raft__agreed_value(r, until_us);
}
