/* What holds whenever a turn has ended.  A replica that goes on without it could give a wrong
 * answer, or none, so it stops.  Each check is cheap, because this runs in every turn. */
#include "base/assert.h"
#include "replica/snapshot/snapshots.h"

static struct request *first_of(const struct list *requests)
{
    return list_is_empty(requests) ? NULL : container_of(requests->next, struct request, link);
}

static struct request *last_of(const struct list *requests)
{
    return list_is_empty(requests) ? NULL : container_of(requests->prev, struct request, link);
}

static void check_role(const struct replica *r)
{
    dkv_assert(r->role != RAFT_LEADER || r->leader == r->config.self);
    dkv_assert(r->peers_count <= MEMBERS_MAX);
}

/* Only what is committed is applied, and no more than one batch at a time. */
static void check_applied(const struct replica *r)
{
    dkv_assert(r->state.index <= r->commit_index);
    dkv_assert(!r->lacks_content || r->state.index == 0);
    dkv_assert(r->is_applying == (r->entries_job.batch.count > 0));
    dkv_assert(r->retry_apply_us == 0 || r->is_applying);
}

/* A write is answered when its entry is applied, or has left the log: each that waits has an entry
 * in the log that is not applied. */
static void check_writes(struct replica *r)
{
    const struct pending_slot *first = pending_first(&r->pending),
                              *last = pending_last(&r->pending);
    struct request *relayed = last_of(&r->writes_relayed);

    dkv_assert(first == NULL || first->index > r->state.index);
    dkv_assert(last == NULL || r->is_restoring || last->term == raft_term_at(r->raft, last->index));
    dkv_assert(relayed == NULL ||
               container_of(relayed, struct request_write, head)->ticket < r->next_ticket);
    dkv_assert(r->writes_count > 0 || (relayed == NULL && list_is_empty(&r->writes_new)));
}

/* A read waits only for what is not applied yet, and the one that waits for least is the first. */
static void check_reads(const struct replica *r)
{
    struct request *first = first_of(&r->barriers_waiting), *last = last_of(&r->barriers_waiting);

    if (first == NULL)
        return;
    dkv_assert(container_of(first, struct request_barrier, head)->index > r->state.index);
    dkv_assert(container_of(first, struct request_barrier, head)->index <=
               container_of(last, struct request_barrier, head)->index);
}

static void check_snapshots(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;

    dkv_assert(s->older == 0 || s->older < s->startable);
    dkv_assert(r->is_restoring == (s->install.index != 0));
    dkv_assert(!s->is_rebuilding || s->content.index != 0);
    dkv_assert(s->restore_again_us == 0 || r->is_restoring);
}

void replica__check_invariants(struct replica *r)
{
    check_role(r);
    check_applied(r);
    check_writes(r);
    check_reads(r);
    check_snapshots(r);
}
