#include "service/read/changelog.h"

#include <stdlib.h>

#include "base/mem.h"
#include "service/read/history_jobs.h"

/* Passes that find nothing, or lose a file to a compaction, are followed by so many more. */
enum { RETRIES_MAX = 8, LIMIT_MAX = 10000 };

struct changelog_state {
    struct changes_read read;
    struct history_pass_range range;
    struct service_changelog *log;
    service_done_fn *done;
    struct buf times; /* one for each change */
    uint64_t shown;
    bool ends_at_gap;
    unsigned retries;
};

static struct changelog_state *state_of(const struct service_op *op)
{
    return container_of(op->compound, struct changelog_state, read);
}

/* --- times --- */

static int find_moment_at(struct history_job *job)
{
    struct history_times *times = history_times_open(job->history, job->reader);
    int status = history_moment_at(times, job->time_ms, job->ctx);

    history_times_close(&times);
    return status;
}

void service_moment_at(struct service_op *op, uint64_t time_ms, struct history_moment *moment_out,
                       service_done_fn *done)
{
    struct history_job *job;

    service__begin(op, done);
    op->is_list = false;
    job = history_job_new(op, moment_out);
    job->time_ms = time_ms;
    history_job_submit(job, find_moment_at, history_job_finish);
}

static int find_times(struct history_job *job)
{
    struct changelog_state *s = job->ctx;
    struct history_times *times = history_times_open(job->history, job->reader);
    struct kv_change change;

    for (size_t offset = 0; kv_changes_next(s->range.changes, &offset, &change);) {
        uint64_t time_ms = history_time_of(times, change.revision);

        buf_add(&s->times, &time_ms, sizeof(time_ms));
    }
    history_times_close(&times);
    return DKV_OK;
}

/* --- a page --- */

/* No index has the writers, so a page of one writer looks at as many changes as a page can have. */
static size_t changes_to_read(const struct service_changelog *log)
{
    return log->by.name.len == 0 && log->limit < LIMIT_MAX ? log->limit : LIMIT_MAX;
}

static int offer(struct service *service, struct changelog_state *s, struct kv_change *change)
{
    struct service_changelog *log = s->log;

    if (s->shown == log->limit) {
        log->has_more = true;
    } else if (log->by.name.len > 0 && !service_writer_matches(&log->by, change)) {
        log->unknown_writers += change->writer.kind == KV_WRITER_UNKNOWN;
    } else {
        int status = values__decompress_old(service, change);

        if (status == DKV_OK)
            status = values__decompress_new(service, change);
        if (status != DKV_OK)
            return status;
        log->item(log, change);
        if (++s->shown == log->limit && log->by.name.len > 0) {
            log->revision = change->revision;
            buf_set(&log->after, change->key);
        }
    }
    return DKV_OK;
}

static void on_times(struct history_job *job, int status)
{
    struct changelog_state *s = job->ctx;
    const uint64_t *times = (const void *)s->times.data;
    struct kv_change change;

    for (size_t at = 0; status == DKV_OK && kv_changes_next(s->range.changes, &at, &change);) {
        s->log->time_ms = *times++;
        status = offer(job->op->service, s, &change);
    }
    service_fill_turn(job->op->service);
    service__finish(job->op, status);
}

static void note_next_page(const struct changelog_state *s)
{
    struct service_changelog *log = s->log;

    log->has_more = !s->range.is_done || s->ends_at_gap;
    log->revision = s->range.is_done ? s->range.after : s->range.until;
    buf_reset(&log->after);
    if (!s->range.is_done)
        buf_add(&log->after, s->range.after_key.data, s->range.after_key.len);
}

static void read_page(struct service_op *op);

static void on_changes(struct service_op *op, int status)
{
    struct changelog_state *s = state_of(op);
    bool may_go_on = status == SERVICE_ECOMPACTED || status == HISTORY_EFETCHING;

    if (status == DKV_OK) {
        note_next_page(s);
        may_go_on = s->log->has_more;
    }
    if (status == DKV_OK && s->range.changes != NULL) {
        service__begin(op, s->done);
        history_job_submit(history_job_new(op, s), find_times, on_times);
    } else if (may_go_on && s->retries++ < RETRIES_MAX) {
        read_page(op);
    } else {
        s->done(op, status);
    }
}

static void read_page(struct service_op *op)
{
    struct changelog_state *s = state_of(op);
    struct service_changelog *log = s->log;
    struct history_pass *pass = &s->read.pass;
    struct history_reach reach = history_get_reach(service_history(op->service));

    log->oldest = reach.floor;
    s->ends_at_gap = reach.floor < reach.oldest && log->since < reach.oldest;
    history_pass_fini(pass);
    s->range =
        (struct history_pass_range){.keys = log->keys,
                                    .after = log->since > reach.oldest ? log->since : reach.oldest,
                                    .until = log->revision,
                                    .limit = changes_to_read(log)};
    if (s->range.until <= s->range.after) {
        bool is_in_gap = log->revision > log->since && log->revision > reach.floor;

        log->has_more = false;
        s->done(op, is_in_gap ? HISTORY_EFETCHING : DKV_OK);
        return;
    }
    *pass = (struct history_pass){.ranges = &s->range,
                                  .count = 1,
                                  .is_backward = true,
                                  .keys_only = log->keys_only,
                                  .deletes_only = log->deletes_only};
    s->range.after_key = kv_arena_copy(&pass->arena, reads_slice(&log->after));
    service__read_changes(op, &s->read, on_changes);
}

static void on_revision(struct service_op *op, int status)
{
    struct changelog_state *s = state_of(op);

    service_unpin(op);
    if (status != DKV_OK) {
        s->done(op, status);
        return;
    }
    if (s->log->revision == 0)
        s->log->revision = op->revision;
    read_page(op);
}

void service_changelog(struct service_op *op, struct service_changelog *log,
                       enum service_consistency consistency, service_done_fn *done)
{
    dkv_assert(log->limit > 0 && log->item != NULL);
    if (log->state == NULL)
        log->state = xcalloc(1, sizeof(*log->state));
    log->state->shown = log->unknown_writers = 0;
    log->state->log = log;
    log->state->done = done;
    log->state->retries = 0;
    buf_reset(&log->state->times);
    op->compound = &log->state->read;
    op->seen_keys = (struct kv_range){.kind = KV_RANGE_PREFIX, .key = kv_range_prefix(&log->keys)};
    service_await_revision(op, log->revision, consistency, on_revision);
}

void service_changelog_fini(struct service_changelog *log)
{
    buf_fini(&log->after);
    if (log->state == NULL)
        return;
    history_pass_fini(&log->state->read.pass);
    buf_fini(&log->state->times);
    free(log->state);
    log->state = NULL;
}
