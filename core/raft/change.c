/* Members that change while the cluster works (dissertation 4.2 and 4.3).
 *
 * A configuration is in force from the moment when its entry is in the log.  Two things keep two
 * majorities from deciding apart: there is one change at a time, and each leader has an entry of its own
 * term committed first, so that it knows of every change that an earlier one may have completed.  The
 * second was missing in the first description of the algorithm (R-M1).
 *
 * A joint configuration ends by itself: the node that leads when it is committed appends what follows.  A
 * leader that is no voter any more leads until somebody else can. */
#include "raft/core.h"

#include <string.h>

#include "base/blob.h"

static bool is_changing(const struct raft *r)
{
    return r->confs[r->confs_count - 1].index > r->commit || r->quorum.outgoing != 0;
}

static int append_members(struct raft *r, const struct raft_members *members)
{
    struct blob *bytes = blob_try((uint32_t)raft_members_size(members));
    struct raft_payload payload;

    if (bytes == NULL)
        return DKV_ENOMEM;
    (void)raft_members_encode(members, bytes->bytes);
    payload = (struct raft_payload){bytes->bytes, bytes->len, bytes};
    raft__append_own(r, RAFT_ENTRY_CONFIG, &payload);
    blob_unref(bytes);
    raft__conf_append(r, raft__tail_at(&r->tail, r->tail.last));
    return DKV_OK;
}

static int set_context(struct raft_members *members, const void *context, uint32_t len)
{
    if (len > RAFT_CONTEXT_MAX)
        return DKV_ETOOBIG;
    members->context_len = (uint16_t)len;
    memcpy(members->context, context, len);
    return raft_members_check(members);
}

int raft__change(struct raft *r, const struct raft_event *event)
{
    struct raft_members next;
    int rc;

    if (r->role != RAFT_LEADER)
        return RAFT_ENOTLEADER;
    if (r->transfer_target != 0 || is_changing(r) || !raft__commit_is_current(r))
        return RAFT_EBUSY;
    rc = raft_members_change(raft__members(r), event->change.changes, event->change.count, &next);
    if (rc == DKV_OK && event->change.context != NULL)
        rc = set_context(&next, event->change.context, event->change.context_len);
    if (rc == DKV_OK && !raft_members_equal(&next, raft__members(r)))
        rc = append_members(r, &next);
    if (rc == DKV_OK && event->change.index_out != NULL)
        *event->change.index_out = r->confs[r->confs_count - 1].index;
    return rc;
}

/* The entry begins a new term.  No leader of that term can contradict it, because this node has voted for
 * itself there, and nobody else is asked. */
int raft__force_members(struct raft *r, const struct raft_start *start)
{
    const struct raft_members *members = start->forced_members;
    const struct raft_member *self = raft_members_find(members, r->config.self);

    if (raft_members_check(members) != DKV_OK || self == NULL || self->flags != RAFT_MEMBER_VOTER ||
        members->count != 1 || r->hard.term >= RAFT_NUMBER_MAX)
        return DKV_EINVAL;
    if (start->forced_cut > r->commit && start->forced_cut <= r->tail.last)
        raft__truncate(r, start->forced_cut);
    r->hard.cut_index = 0; /* the operator has accepted the loss */
    r->hard.term++;
    r->hard.vote = r->config.self;
    return append_members(r, members);
}

void raft__change_poll(struct raft *r)
{
    bool is_voter = r->self_slot < MEMBERS_MAX && (raft__voters(r) >> r->self_slot & 1) != 0;

    if (r->confs[r->confs_count - 1].index > r->commit || !raft__commit_is_current(r))
        return;
    if (r->quorum.outgoing != 0) {
        struct raft_members next; /* 37 KiB, which are cleared: not in every turn */

        raft_members_leave(raft__members(r), &next);
        (void)append_members(r, &next); /* without memory, the next turn tries again */
    } else if (!is_voter && r->transfer_target == 0) {
        (void)raft__transfer(r, 0, 0); /* again and again, until somebody has taken over */
    }
}
