/* Has the storage rewrite its files. One that cannot do so in the background asks for a copy, during
 * which nothing is applied, so no write of the cluster would be answered if this node led. A leader
 * therefore first finds out whether a copy is needed, and then transfers leadership. */
#include "replica/purge/state.h"

#include "base/assert.h"
#include "base/error.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/space.h"
#include "replica/status/api.h"

static bool may_lead(const struct heir_candidate *c)
{
    return replica__can_store_and_apply(c->peer) && status__can_take_over(c) &&
           replica__is_in_contact(c->replica, c->progress);
}

static void transfer_leadership(struct replica *r)
{
    struct purge_rewrite *w = &r->purge->rewrite;
    const struct replica_peer *to = replica__find_heir(r, may_lead);

    w->work.may_copy = true;
    w->work.call.step = 0;
    w->transfer_until_us = r->now_us + 2 * raft_patience_us(r->raft);
    w->phase = to != NULL && replica__transfer_leadership(r, to) == DKV_OK ? REWRITE_TRANSFER
                                                                           : REWRITE_DUE;
}

static void on_rewritten(struct apply_job *job)
{
    struct replica *r = job->owner;
    struct purge_rewrite *w = &r->purge->rewrite;

    dkv_assert(w->phase == REWRITE_RUNNING);
    w->phase = w->work.is_pending ? REWRITE_DUE : REWRITE_OVER;
    if (w->phase == REWRITE_OVER)
        r->purge->tick_us = 0;
    r->needs_turn = true;
}

static void do_nothing(struct replica_job *job)
{
    (void)job;
}

static void on_queue_free(struct replica_job *job)
{
    struct replica *r = job->replica;
    struct purge_rewrite *w = &r->purge->rewrite;

    w->job = (struct apply_job){
        .kind = APPLY_REWRITE, .rewrite = &w->work, .done = on_rewritten, .owner = r};
    if (replica__lacks_valid_state(r) || r->is_stopping) {
        w->job.status = dkv_error_set(&w->job.err, DKV_EUNAVAIL, "its storage is being rebuilt");
        w->phase = REWRITE_OVER;
        return;
    }
    r->config.ops->apply(r->config.ctx, &w->job);
}

int purge__rewrite(struct replica *r, uint32_t flags, struct dkv_error *err)
{
    struct purge_rewrite *w = &r->purge->rewrite;

    /* Another thread may have the work, and the plugin writes to its flags. */
    if (w->phase == REWRITE_RUNNING)
        return DKV_PENDING;
    if (w->phase == REWRITE_IDLE) {
        w->work = (struct kv_rewrite){.call.flags = flags,
                                      .is_cancelled = snapshot__stop_flag(r),
                                      .may_copy = r->role != RAFT_LEADER};
        w->phase = REWRITE_DUE;
    }
    dkv_assert((w->work.call.flags & ~DKV_REWRITE_BACKGROUND) == flags);
    if (w->phase == REWRITE_OVER && w->work.needs_copy && !w->work.may_copy)
        transfer_leadership(r);
    /* Writes that this node has proposed are answered only once it has applied them. */
    if (w->phase == REWRITE_TRANSFER &&
        ((r->role != RAFT_LEADER && r->state.term == r->term) || r->now_us >= w->transfer_until_us))
        w->phase = REWRITE_DUE;
    if (w->phase == REWRITE_DUE) {
        /* The applier may use this queue, and must not wait there behind a backup. */
        w->phase = REWRITE_RUNNING;
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &w->queue_job, do_nothing, on_queue_free);
    }
    if (w->phase != REWRITE_OVER)
        return DKV_PENDING;
    w->phase = REWRITE_IDLE;
    *err = w->job.err;
    if (w->job.status == DKV_ECORRUPT)
        replica_storage_damaged(r, err->text);
    /* Only a copy by the daemon is compared with the digest as it is made. */
    if (w->job.status == DKV_OK && !w->work.needs_copy && atomic_load(&w->work.copied) > 0)
        replica__check_soon(r);
    return w->job.status;
}

void purge__defragment(struct replica *r)
{
    struct purge_state *p = r->purge;
    struct dkv_error err = {0};
    int status;

    if (p->rewrite.phase == REWRITE_IDLE)
        list_splice(&p->defragments_served, &p->defragments_waiting);
    if (list_is_empty(&p->defragments_served))
        return;
    status = purge__rewrite(r, 0, &err);
    /* A plugin without rewrite() has no space to give back. */
    if (status != DKV_PENDING)
        purge__answer_all(r, &p->defragments_served, status == DKV_ENOTSUP ? DKV_OK : status,
                          err.text);
}
