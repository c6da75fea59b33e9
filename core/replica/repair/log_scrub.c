/* Reads the log and the snapshot that a start would use, once a day, so that damage is found while other nodes
 * still have a copy.  A start has just read both, so the first time is a day after it. */
#include "replica/repair/state.h"

#include "base/log.h"
#include "replica/snapshot/api.h"

enum { STEP_BYTES = 400 << 10 }; /* in each tenth of a second */

struct scrub {
    struct replica *replica;
    uint64_t next_us;
    raft_index next, last; /* entries that are still to be read; next 0: no pass is under way */
    bool is_reading;
    struct wal_read read;
    struct replica_job job;
    struct snapshot_file file;
    struct dkv_error err;
    int status;
};

static void on_read(struct wal_read *read)
{
    struct scrub *s = container_of(read, struct scrub, read);

    s->is_reading = false;
    s->next = read->first + (read->count > 0 ? read->count : 1);
    replica__note_read(s->replica, read);
    free(read->entries);
    blob_unref(read->payload);
}

static void verify_work(struct replica_job *job)
{
    struct scrub *s = container_of(job, struct scrub, job);

    s->status =
        snapshot__verify(s->replica->env->fs, &s->file, snapshot__stop_flag(s->replica), &s->err);
}

static void verify_done(struct replica_job *job)
{
    struct scrub *s = container_of(job, struct scrub, job);

    if ((s->status != DKV_ECORRUPT && s->status != DKV_EIO && s->status != DKV_ENOENT) ||
        s->file.index != snapshot__startable(s->replica))
        return;
    log_error("snapshot", "snapshot.damaged", "a snapshot file is damaged; another one is made",
              LOG_STR("err", s->err.text), LOG_END);
    snapshot__distrust(s->replica, &s->file);
}

static void end_with_snapshot(struct replica *r, struct scrub *s)
{
    s->next = 0;
    s->next_us = r->now_us + r->config.check_interval_us;
    s->file.index = snapshot__startable(r);
    s->file.term = raft_term_at(r->raft, s->file.index);
    if (s->file.term == 0)
        return;
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &s->job, verify_work, verify_done);
}

void replica__scrub(struct replica *r)
{
    struct scrub *s = r->repair->scrub;
    struct raft_status status;

    if (r->config.check_interval_us == 0 || r->config.is_volatile || r->is_stopping)
        return;
    if (s == NULL) {
        s = r->repair->scrub = xcalloc(1, sizeof(*s));
        s->replica = r;
        s->next_us = r->now_us + r->config.check_interval_us;
    }
    if (s->is_reading || s->job.is_busy || r->now_us < s->next_us)
        return;
    raft_status(r->raft, &status);
    if (s->next == 0 || s->last > status.durable)
        s->last = status.durable;
    if (s->next <= status.compacted)
        s->next = status.compacted + 1;
    if (s->next > s->last) {
        end_with_snapshot(r, s);
        return;
    }
    s->is_reading = true;
    s->read = (struct wal_read){.first = s->next,
                                .last = s->last,
                                .bytes_max = STEP_BYTES,
                                .is_direct = true,
                                .done = on_read};
    wal_read(r->wal, &s->read);
}
