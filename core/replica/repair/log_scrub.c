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
    struct verification verification;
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

static void verify_done(struct replica_job *job)
{
    const struct verification *v = container_of(job, struct verification, job);

    if ((v->status != DKV_ECORRUPT && v->status != DKV_EIO && v->status != DKV_ENOENT) ||
        v->file.index != snapshot__startable(job->replica))
        return;
    log_error("snapshot", "snapshot.damaged", "a snapshot file is corrupted; another one is made",
              LOG_STR("err", v->err.text), LOG_END);
    snapshot__distrust(job->replica, &v->file);
}

static void end_with_snapshot(struct replica *r, struct scrub *s)
{
    s->next = 0;
    s->next_us = r->now_us + r->config.check_interval_us;
    if (raft_term_at(r->raft, snapshot__startable(r)) != 0)
        repair__verify_snapshot(r, &s->verification, verify_done);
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
    if (s->is_reading || s->verification.job.is_busy || r->now_us < s->next_us)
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
