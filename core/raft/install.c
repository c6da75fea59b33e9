/* Snapshots, both ways (dissertation 5).  The bytes are the driver's business; the core decides who
 * needs one, whether one that came is of use, and what becomes of the log. */
#include "raft/core.h"

/* Is it from the leader of this term? */
static int check_sender(struct raft *r, const struct raft_event *event)
{
    raft_term term = event->snapshot.term;
    raft_id from = event->snapshot.from;

    if (term > RAFT_NUMBER_MAX || from == 0 || from == r->config.self)
        return DKV_EINVAL;
    if (term < r->hard.term) {
        raft__send(r, (struct raft_message){
                          .type = RAFT_MSG_APPEND_REPLY, .flags = RAFT_REJECT, .to = from});
        return RAFT_ESTALE;
    }
    if (term > r->hard.term)
        raft__become_follower(r, term, from, RAFT_WHY_HIGHER_TERM);
    return r->role == RAFT_LEADER ? DKV_EINVAL : DKV_OK;
}

/* It may have stepped down within this term, and then its bytes must not delay an election. */
static int on_former_leader(struct raft *r, const struct raft_event *event)
{
    if (r->role == RAFT_FOLLOWER && r->leader == event->snapshot.from &&
        r->hard.term == event->snapshot.term)
        raft__become_follower(r, r->hard.term, 0, RAFT_WHY_QUORUM_LOST);
    return RAFT_ESTALE;
}

/* Every offer and chunk also counts as hearing from the leader. */
int raft__on_snapshot_chunk(struct raft *r, const struct raft_event *event)
{
    int rc = event->snapshot.has_stepped_down ? on_former_leader(r, event) : check_sender(r, event);

    if (rc != DKV_OK)
        return rc;
    raft__hear_leader(r, event->snapshot.from);
    r->receipt_due = true; /* a long transfer must not look like silence to the leader either */
    return DKV_OK;
}

/* The log is replaced whole: it lacks the snapshot's last entry, or contradicts it, and then what
 * follows cannot be committed either. */
static void replace_log(struct raft *r, raft_index index, raft_term term,
                        const struct raft_members *members)
{
    if (r->role != RAFT_FOLLOWER) /* the leader was not heard while the file was verified */
        raft__become_follower(r, r->hard.term, 0, RAFT_WHY_SNAPSHOT);
    raft__drop_range(r, r->apply_handed + 1, r->tail.last, RAFT_WHY_SNAPSHOT);
    r->install_members = *members;
    r->install = (struct raft_install){index, term, &r->install_members};
    r->installing = r->restoring = true;
    r->install_handed = false;
    raft__tail_reset(&r->tail, index, term);
    raft__conf_reset(r, index, &r->install_members);
    raft__stash_free(&r->apply_stash);
    r->apply_fetch_first = 0;
    r->commit = index;
    r->matched = index;
    r->truncate_from = 0;
    r->persist_next = index + 1;
    r->durable = 0;
    for (uint32_t i = 0; i < r->tickets_count; i++)
        r->tickets[(r->tickets_head + i) % r->tickets_max].claim = 0;
}

int raft__on_snapshot_received(struct raft *r, const struct raft_event *event)
{
    raft_index index = event->snapshot.snapshot_index;
    raft_term term = event->snapshot.snapshot_term;

    if (event->snapshot.members == NULL || index == 0 || index > RAFT_SNAPSHOT_INDEX_MAX ||
        term == 0 || term > event->snapshot.term ||
        raft_members_check(event->snapshot.members) != DKV_OK)
        return DKV_EINVAL;
    if (index > r->commit && term < raft__tail_term(&r->tail, r->commit))
        return DKV_EINVAL; /* terms never fall along a log */
    if (r->restoring)
        return RAFT_EBUSY;
    /* A snapshot holds only what is committed, so that of an earlier leader is as good. */
    if (check_sender(r, event) == DKV_EINVAL || r->role == RAFT_LEADER)
        return DKV_EINVAL;
    r->ack_due = true;
    if (index <= r->commit) { /* nothing new; the leader learns how far we are */
        r->matched = max_u64(r->matched, r->commit);
        return RAFT_ESTALE;
    }
    if (raft__tail_term(&r->tail, index) == term) { /* the log has it all: no need to install */
        r->commit = index;
        r->matched = max_u64(r->matched, index);
        return RAFT_ESTALE;
    }
    replace_log(r, index, term, event->snapshot.members);
    return DKV_OK;
}

/* To restore may take minutes.  What a crash leaves now is a snapshot with a log behind it, so entries can
 * be taken and promised; they are only applied later. */
int raft__on_snapshot_stored(struct raft *r, raft_index index)
{
    if (!r->installing || index != r->install.index)
        return DKV_EINVAL;
    r->installing = false;
    r->durable = index;
    r->ack_due = true;
    return DKV_OK;
}

int raft__on_snapshot_installed(struct raft *r, raft_index index)
{
    if (!r->restoring || index != r->install.index)
        return DKV_EINVAL;
    if (r->installing)
        (void)raft__on_snapshot_stored(r, index);
    r->restoring = r->lacks_state = false;
    r->applied = index;
    r->apply_handed = index;
    return DKV_OK;
}

int raft__on_snapshot_started(struct raft *r, const struct raft_event *event)
{
    struct raft_peer *p = raft__peer(r, event->sent.peer);

    if (r->role != RAFT_LEADER || p == NULL || !p->snapshot_asked)
        return RAFT_ESTALE;
    p->snapshot_index = event->sent.index;
    return DKV_OK;
}

/* Success is only a hint: the peer's own reply counts.  After a failure the peer is probed, which
 * leads to the next attempt if it still needs one. */
int raft__on_snapshot_sent(struct raft *r, const struct raft_event *event)
{
    struct raft_peer *p = raft__peer(r, event->sent.peer);
    raft_index next;

    if (r->role != RAFT_LEADER || p == NULL || p->state != RAFT_PEER_SNAPSHOT || !p->snapshot_asked)
        return RAFT_ESTALE;
    next = p->match + 1;
    if (event->sent.ok && event->sent.index >= next && event->sent.index <= r->tail.last)
        next = event->sent.index + 1;
    raft__peer_probe(p, next);
    if (!event->sent.ok)
        p->paused_until_us = r->now_us + r->config.election_timeout_us;
    return DKV_OK;
}

/* The first entry that the peer may lack.  Only its acknowledgements release entries, because next
 * is a guess, which a refusal can lower. */
static raft_index needs_from(const struct raft *r, const struct raft_peer *p)
{
    if (p->state == RAFT_PEER_SNAPSHOT)
        return p->snapshot_index + 1;
    return min_u64(p->next, max_u64(p->match, r->tail.base) + 1);
}

/* A peer that has been silent for long gets a snapshot instead, and so does one that needs more than
 * there is. */
raft_index raft_retain_for(const struct raft *r, raft_id member)
{
    uint32_t slot = raft__slot(r, member);
    raft_index own = r->applied + 1, needs;

    if (r->role != RAFT_LEADER || slot == MEMBERS_MAX || member == r->config.self ||
        r->peers[slot].contact_us + 10 * raft_timeout_us(r) < r->now_us)
        return own;
    needs = needs_from(r, &r->peers[slot]);
    return needs > r->tail.base && needs < own ? needs : own;
}

raft_index raft_retain_from(const struct raft *r)
{
    raft_index from = r->applied + 1;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        raft_index needs = raft_retain_for(r, r->peers[i].id);

        from = min_u64(from, needs);
    }
    return from;
}
