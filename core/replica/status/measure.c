/* Samples this node's syncs, loop delay and batches. */
#include "replica/status/state.h"

#include "base/assert.h"
#include "base/file.h"
#include "replica/apply.h"
#include "replica/snapshot/folder.h"

#define PROBE_PATH SNAPSHOT_DIR "/sync.tmp"

/* CPU quotas have round periods. A timer in step with one would always meet the same phase. */
enum { TIMER_INTERVAL_US = 161803 };
enum { PROBE_INTERVAL_US = 5 * 1000 * 1000, PROBE_BYTES = 4096 };

uint64_t status__ranked(uint64_t *values, size_t count, size_t rank)
{
    dkv_assert(rank < count);
    for (size_t i = 1; i < count; i++) {
        uint64_t value = values[i];
        size_t at = i;

        for (; at > 0 && values[at - 1] > value; at--)
            values[at] = values[at - 1];
        values[at] = value;
    }
    return values[rank];
}

void status__window_add(struct sample_window *window, uint64_t us)
{
    for (size_t i = TIMING_SAMPLES - 1; i > 0; i--)
        window->us[i] = window->us[i - 1];
    window->us[0] = us;
    if (window->count < TIMING_SAMPLES)
        window->count++;
}

uint64_t status__window_median(const struct sample_window *window)
{
    struct sample_window copy = *window;

    return copy.count == 0 ? 0 : status__ranked(copy.us, copy.count, (copy.count - 1) / 2);
}

static void add_sample(struct sample_sum *sum, uint64_t us)
{
    sum->us += us;
    sum->count++;
}

static uint64_t take_mean(struct sample_sum *sum)
{
    uint64_t mean_us = sum->count == 0 ? 0 : sum->us / sum->count;

    *sum = (struct sample_sum){0};
    return mean_us;
}

uint64_t status__deadline_us(const struct replica *r)
{
    return r->status->timing.measure.timer_us;
}

void status__sample_loop(struct replica *r)
{
    struct measure_state *m = &r->status->timing.measure;
    uint64_t late_us;

    if (r->now_us < m->timer_us)
        return;
    late_us = m->timer_us == 0 ? 0 : r->now_us - m->timer_us;
    add_sample(&m->loop_delay, late_us);
    m->timer_us = r->now_us + TIMER_INTERVAL_US - late_us % TIMER_INTERVAL_US;
}

void status__sample_batch(struct replica *r, uint64_t took_us)
{
    add_sample(&r->status->timing.measure.apply, took_us);
}

/* --- the disk --- */

/* A probe that fails says nothing about speed. The log reports a disk that is full or broken. */
static void probe_disk(struct replica_job *job)
{
    static const uint8_t block[PROBE_BYTES];
    struct measure_state *m = container_of(job, struct measure_state, probe);
    struct env *env = job->replica->env;
    struct fs *fs = env->fs;
    struct fs_file *file;
    uint64_t began_us;

    m->probe_took_us = UINT64_MAX;
    (void)fs->ops->remove(fs, PROBE_PATH);
    if (fs->ops->open(fs, PROBE_PATH, FS_WRITE | FS_CREATE, &file) != DKV_OK)
        return;
    began_us = env->ops->now_us(env);
    if (file_write(file, block, sizeof(block), 0) == DKV_OK && fs->ops->sync(file) == DKV_OK)
        m->probe_took_us = env->ops->now_us(env) - began_us;
    file_close(file);
    (void)fs->ops->remove(fs, PROBE_PATH);
}

/* A new file syncs more slowly than the log, so a probe can only lower the figure. */
static void disk_probed(struct replica_job *job)
{
    struct measure_state *m = container_of(job, struct measure_state, probe);

    m->sync_us = min_u64(m->sync_us, m->probe_took_us);
    m->probe_due_us = job->replica->now_us + PROBE_INTERVAL_US;
}

/* An idle log would keep its last figure for ever, so a disk that was slow is probed. */
static uint64_t sample_sync(struct replica *r)
{
    struct measure_state *m = &r->status->timing.measure;
    uint64_t log_us = wal_sync_us(r->wal, r->now_us);
    struct raft_status status;
    struct wal_stats log;

    if (r->config.is_volatile)
        return 0;
    raft_status(r->raft, &status);
    wal_stats(r->wal, &log);
    if (log_us != m->log_sync_us || log.written_bytes != m->log_written_bytes) {
        m->log_written_bytes = log.written_bytes;
        m->sync_us = m->log_sync_us = log_us;
        m->probe_due_us = r->now_us + TIMING_INTERVAL_US;
    }
    if (m->sync_us >= status__noise_us(r) && status.durable >= status.last &&
        r->now_us >= m->probe_due_us && !m->probe.is_busy && !r->is_stopping)
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &m->probe, probe_disk, disk_probed);
    return m->sync_us;
}

/* A storage that is full, away or being replaced is not slow, and has its own report. */
static uint64_t sample_apply(struct replica *r)
{
    uint64_t mean_us = take_mean(&r->status->timing.measure.apply);

    if (r->storage_is_full || r->trouble[0] != '\0' || replica__lacks_valid_state(r))
        return 0;
    return apply__is_busy(r) ? max_u64(mean_us, r->now_us - apply__busy_since_us(r)) : mean_us;
}

void status__end_interval(struct replica *r)
{
    struct measure_state *m = &r->status->timing.measure;

    status__window_add(&m->syncs, sample_sync(r));
    status__window_add(&m->loop_delays, take_mean(&m->loop_delay));
    status__window_add(&m->applies, sample_apply(r));
}
