/* A node that needs content, and has a damaged snapshot file, says what is intact in it.  The leader then
 * sends a patch in place of its whole file (kv/files/snapshot_patch.h).  After any error the node asks for the
 * whole file. */
#include "replica/snapshot/state.h"

#include "kv/files/snapshot_patch.h"

enum { SUMMARY_BYTE_US = 32 }; /* 250 kbit/s */

void snapshot__note_damaged(struct replica *r, const struct snapshot_file *file)
{
    struct snapshot_repair *repair = &r->snapshots->repair;

    repair->damaged = file != NULL ? *file : (struct snapshot_file){0};
    repair->asked_term = 0;
    if (repair->is_busy)
        return;
    buf_fini(&repair->summary);
    repair->summarized.index = 0;
}

static void summarize_work(struct env_job *job)
{
    struct snapshot_repair *repair = container_of(job, struct snapshot_repair, job);
    struct replica *r = repair->replica;
    char path[SNAPSHOT_PATH_MAX];

    snapshot__path(path, &repair->summarized);
    repair->status = kv_snapshot_summarize(r->env->fs, path, repair->summarized.index,
                                           &r->snapshots->is_stopping, &repair->summary);
}

static void summarize_done(struct env_job *job)
{
    struct snapshot_repair *repair = container_of(job, struct snapshot_repair, job);

    repair->is_busy = false;
    if (repair->status != DKV_OK || repair->summarized.index != repair->damaged.index)
        snapshot__note_damaged(repair->replica, NULL);
}

static void summarize(struct replica *r, struct snapshot_repair *repair)
{
    repair->replica = r;
    repair->summarized = repair->damaged;
    repair->is_busy = true;
    repair->job = (struct env_job){.work = summarize_work, .done = summarize_done};
    r->env->ops->submit(r->env, ENV_QUEUE_SNAPSHOTS, &repair->job);
}

/* Repeated summaries must not fill a slow line.  So the wait doubles, up to a limit that grows with their
 * size.  A new leader is asked at once. */
static void note_asked(const struct replica *r, struct snapshot_repair *repair)
{
    uint64_t wait_max_us = repair->summary.len * SUMMARY_BYTE_US, wait_us;

    if (repair->asked_term != r->term)
        repair->first_asked_us = r->now_us;
    repair->asked_term = r->term;
    wait_us = r->now_us - repair->first_asked_us;
    repair->again_us = r->now_us + (wait_us < wait_max_us ? wait_us : wait_max_us);
}

bool snapshot__ask(struct replica *r, raft_index least)
{
    struct snapshot_repair *repair = &r->snapshots->repair;

    if (!repair->is_busy && repair->summarized.index != repair->damaged.index)
        summarize(r, repair);
    if (repair->is_busy || (repair->asked_term == r->term && r->now_us < repair->again_us))
        return false;
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, least);
    buf_add(&r->frame, repair->summary.data, repair->summary.len);
    if (replica__send(r, r->leader, FRAME_SNAPSHOT_WANTED, &r->frame))
        note_asked(r, repair);
    return true;
}
