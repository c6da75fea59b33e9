/* A node that needs content, and has a damaged snapshot file, says what is intact in it.  The leader then
 * sends a patch in place of its whole file (kv/snapshot_patch.h).  After any error the node asks for the
 * whole file. */
#include "replica/snapshots.h"

#include "kv/snapshot_patch.h"

void snapshot__note_damaged(struct replica *r, const struct snapshot_file *file)
{
    struct snapshot_repair *repair = &r->snapshots->repair;

    repair->damaged = file != NULL ? *file : (struct snapshot_file){0};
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

bool snapshot__ask(struct replica *r, raft_index least)
{
    struct snapshot_repair *repair = &r->snapshots->repair;

    if (!repair->is_busy && repair->summarized.index != repair->damaged.index)
        summarize(r, repair);
    if (repair->is_busy)
        return false;
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, least);
    buf_add(&r->frame, repair->summary.data, repair->summary.len);
    (void)replica__send(r, r->leader, FRAME_SNAPSHOT_WANTED, &r->frame);
    return true;
}
