#include "wal/wal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/file.h"
#include "base/mem.h"
#include "wal/internal.h"

/* --- small things --- */

void wal__segment_path(char to[WAL__PATH_MAX], const struct wal__super *super)
{
    snprintf(to, WAL__PATH_MAX, WAL__DIR "/%016llx-%016llx.%s", (unsigned long long)super->seq,
             (unsigned long long)super->first_index, super->is_cut ? "cut" : "seg");
}

void wal__fail(struct wal *w, const char *what, int status)
{
    char why[160];

    if (w->has_failed)
        return;
    w->has_failed = true;
    snprintf(why, sizeof(why),
             "write-ahead log: %s: %s; what was written last may be lost, so nothing is tried "
             "again. Look "
             "at the disk, then start dkvd again",
             what, status_text(status));
    w->config.env->ops->fail_stop(w->config.env, EXIT_CODE_IO, why);
}

/* --- segments in memory --- */

struct wal__segment *wal__last_segment(struct wal *w)
{
    return w->segments_count == 0 ? NULL : &w->segments[w->segments_count - 1];
}

struct wal__segment *wal__add_segment(struct wal *w, const struct wal__super *super)
{
    w->segments =
        array_reserve(w->segments, w->segments_count, &w->segments_cap, sizeof(w->segments[0]));
    w->segments[w->segments_count] =
        (struct wal__segment){.super = *super, .data_end = wal__data_offset(super->file_bytes)};
    return &w->segments[w->segments_count++];
}

void wal__segment_add(struct wal__segment *s, raft_index index, uint64_t offset)
{
    if (s->first == 0)
        s->first = index;
    dkv_assert(index == s->first + s->count);
    s->offsets = array_reserve(s->offsets, s->count, &s->offsets_cap, sizeof(s->offsets[0]));
    s->offsets[s->count++] = (uint32_t)(offset / 8);
}

void wal__segment_cut(struct wal__segment *s, raft_index from)
{
    if (s->first == 0 || s->first + s->count <= from)
        return;
    s->count = from > s->first ? (uint32_t)(from - s->first) : 0;
    if (s->count == 0)
        s->first = 0;
}

static uint64_t segment_bytes_after(const struct wal__segment *s, raft_index index)
{
    if (s->first == 0 || s->count == 0 || index >= s->first + s->count - 1)
        return 0;
    return s->data_end - (uint64_t)s->offsets[index < s->first ? 0 : index + 1 - s->first] * 8;
}

uint64_t wal_bytes_after(const struct wal *wal, raft_index index)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < wal->segments_count; i++)
        bytes += segment_bytes_after(&wal->segments[i], index);
    return bytes;
}

void wal_stats(const struct wal *wal, struct wal_stats *stats_out)
{
    *stats_out = wal->stats;
    for (uint32_t i = 0; i < wal->segments_count; i++)
        stats_out->file_bytes += wal->segments[i].super.file_bytes;
    for (uint32_t i = 0; i < wal->ready_count; i++)
        stats_out->file_bytes += wal->ready[i].bytes;
    stats_out->file_bytes += wal__pool_bytes(&wal->recycled);
}

bool wal_is_full(const struct wal *wal)
{
    return wal->is_full || wal->awaits_name;
}

bool wal_is_exhausted(const struct wal *wal)
{
    return (wal->is_full && wal->ready_count < 2) || wal->awaits_name;
}

/* --- gathering: raft thread --- */

struct wal__job *wal__new_job(struct wal *w)
{
    struct wal__job *job = xcalloc(1, sizeof(*job));

    job->wal = w;
    list_push(&w->jobs, &job->link);
    return job;
}

void wal__free_job(struct wal__job *job)
{
    file_close(job->closes);
    free(job->records);
    buf_fini(&job->data);
    buf_fini(&job->slots);
    buf_fini(&job->base_data);
    free(job);
}

/* The job that still takes records, made if need be. */
static struct wal__job *open_job(struct wal *w)
{
    struct wal__job *last;

    if (list_is_empty(&w->jobs))
        return wal__new_job(w);
    last = container_of(w->jobs.prev, struct wal__job, link);
    if ((w->job_is_busy && w->jobs.next == w->jobs.prev) || last->lacks_name)
        return wal__new_job(w);
    return last->is_reset || last->is_mark || last->records_count >= WAL__JOB_RECORDS_MAX
               ? wal__new_job(w)
               : last;
}

struct wal__super wal__new_super(const struct wal *w, uint64_t seq, raft_index first_index,
                                 uint64_t bytes)
{
    struct env *env = w->config.env;

    return (struct wal__super){.identity = w->config.identity,
                               .seq = seq,
                               .first_index = first_index,
                               .salt = env->ops->random(env),
                               .durable = w->durable_index,
                               .file_bytes = bytes,
                               .reach = wal__reach_first(bytes)};
}

/* A segment of its own from first_index on; what earlier ones have from there is void. */
static struct wal__job *roll(struct wal *w, struct wal__job *job, raft_index first_index,
                             uint32_t first_len)
{
    uint64_t bytes = wal__next_segment_bytes(w, first_len);
    struct wal__super super = wal__new_super(w, w->next_seq++, first_index, bytes);

    if (job->records_count > 0 || job->opens_segment)
        job = wal__new_job(w);
    if (super.durable >= first_index)
        super.durable = first_index - 1;
    for (uint32_t i = 0; i < w->segments_count; i++)
        wal__segment_cut(&w->segments[i], first_index);
    job->opens_segment = job->needs_spare = true;
    job->super = super;
    wal__add_segment(w, &super)->is_own = true;
    w->has_segment = true;
    w->chain = 0;
    return job;
}

void wal__open_segment(struct wal *w)
{
    (void)roll(w, wal__new_job(w), w->last_index + 1, 0);
    wal__start_jobs(w);
}

bool wal__has_room(const struct wal *w, const struct wal__job *job, uint32_t len)
{
    const struct wal__segment *s = &w->segments[w->segments_count - 1];
    uint64_t at = job->records_count == 0 ? wal__pad_block(s->data_end) : s->data_end;

    return at + WAL__RECORD_HEADER + wal__pad8(len) <= s->super.file_bytes &&
           s->slots_used < wal__slots(s->super.file_bytes);
}

void wal__gather(struct wal *w, struct wal__job *job, uint8_t type, const struct raft_entry *entry)
{
    struct wal__segment *s = wal__last_segment(w);
    uint64_t padded = wal__pad8(entry->len);
    struct wal__record *record;
    uint8_t *to;

    if (job->records_count == 0) {
        s->data_end = wal__pad_block(s->data_end);
        job->data_offset = s->data_end;
        job->slot = s->slots_used;
    }
    job->records =
        array_reserve(job->records, job->records_count, &job->records_cap, sizeof(*record));
    record = &job->records[job->records_count++];
    *record =
        (struct wal__record){.type = type,
                             .data_len = entry->len,
                             .index = entry->index,
                             .term = entry->term,
                             .data_offset = (uint32_t)(s->data_end / 8),
                             .data_sum = wal__payload_sum(entry->data, entry->len, entry->index,
                                                          entry->term, s->super.salt)};
    record->chain = w->chain = wal__chain(w->chain, record);
    to = buf_reserve(&job->data, WAL__RECORD_HEADER + padded);
    if (entry->len > 0)
        memcpy(to + WAL__RECORD_HEADER, entry->data, entry->len);
    memset(to + WAL__RECORD_HEADER + entry->len, 0, padded - entry->len);
    job->data.len += WAL__RECORD_HEADER + padded;
    if (type < WAL__RECORD_MARK)
        wal__segment_add(s, entry->index, s->data_end);
    s->data_end += WAL__RECORD_HEADER + padded;
    s->slots_used++;
}

/* What a segment begins with is written before it has its name, so a start may find it in a spare, and
 * reads no more of that than the first reach. */
static bool job_is_full(const struct wal *w, const struct wal__job *job, uint32_t len)
{
    const struct wal__segment *s;
    uint64_t bytes = job->super.file_bytes, reach = wal__reach_first(bytes);

    if (!job->opens_segment)
        return job->records_count >= WAL__JOB_RECORDS_MAX;
    s = &w->segments[w->segments_count - 1];
    return WAL__ZONE_OFFSET + (s->slots_used + 1) * WAL__RECORD_HEADER >
               wal__slots_end(bytes, reach) ||
           s->data_end + WAL__RECORD_HEADER + wal__pad8(len) > wal__data_end(bytes, reach);
}

/* The job that takes an entry next: maybe a new one, maybe in a new segment. */
static struct wal__job *job_for(struct wal *w, struct wal__job *job, const struct raft_entry *entry)
{
    /* First: a new job begins on a new block, which the segment may not have. */
    if (job_is_full(w, job, entry->len))
        job = wal__new_job(w);
    if (w->has_segment && wal__has_room(w, job, entry->len))
        return job;
    job = roll(w, job, entry->index, entry->len);
    return job_is_full(w, job, entry->len) ? wal__new_job(w) : job;
}

static struct wal__job *gather_entries(struct wal *w, struct wal__job *job,
                                       const struct wal_batch *batch)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct raft_entry *entry = &batch->entries[i];

        job = job_for(w, job, entry);
        dkv_assert(wal__has_room(w, job, entry->len));
        wal__gather(w, job, (uint8_t)entry->type, entry);
        w->last_index = job->last_index = entry->index;
    }
    return job;
}

void wal_submit(struct wal *wal, const struct wal_batch *batch)
{
    struct wal__job *job = open_job(wal);

    dkv_assert(batch->ticket > 0);
    if (wal->config.is_volatile) {
        job->ticket = batch->ticket;
        wal__start_jobs(wal);
        return;
    }
    if (batch->hard != NULL) {
        /* Before the entries of this batch, after those of earlier ones. */
        if (job->records_count > 0)
            job = wal__new_job(wal);
        job->has_hard = true;
        job->hard = *batch->hard;
        wal->keeps_cut_files = batch->hard->cut_index != 0;
    }
    if (batch->truncate_from != 0) {
        dkv_assert(batch->truncate_from <= wal->last_index);
        job = roll(wal, job, batch->truncate_from, 0);
        wal__keep_holes(wal, 0, batch->truncate_from - 1);
        wal->last_index = job->last_index = batch->truncate_from - 1;
    }
    job = gather_entries(wal, job, batch);
    job->ticket = batch->ticket;
    wal__start_jobs(wal);
}

int wal_write_vote(struct wal *wal, const struct raft_hard_state *hard, struct dkv_error *err)
{
    int status;

    if (wal->config.is_volatile)
        return DKV_OK;
    dkv_assert(hard->term >= wal->vote.hard.term);
    status = wal__vote_write(&wal->vote, &wal->config.identity, hard);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "write " WAL__VOTE_PATH ": %s", status_text(status));
    return DKV_OK;
}

void wal_submit_reset(struct wal *wal, raft_index index, raft_term term, const void *base_data,
                      uint32_t base_data_len)
{
    struct wal__job *job = wal__new_job(wal);

    dkv_assert(base_data_len <= WAL_BASE_DATA_MAX);
    job->is_reset = true;
    wal->resets++;
    job->base_index = index;
    job->base_term = term;
    buf_add(&job->base_data, base_data, base_data_len);
    for (uint32_t i = 0; i < wal->segments_count; i++) {
        wal->segments[i].first = 0;
        wal->segments[i].count = 0;
    }
    wal->holes_count = 0;
    job = roll(wal, job, index + 1, 0);
    wal->last_index = job->last_index = index;
    wal__start_jobs(wal);
}

static void work(struct env_job *base)
{
    struct wal__job *job = container_of(base, struct wal__job, job);
    struct env *env = job->wal->config.env;
    uint64_t since_us = env->ops->now_us(env);

    job->status = job->wal->config.is_volatile ? DKV_OK : wal__run_job(job);
    job->took_us = env->ops->now_us(env) - since_us;
}

static void done(struct env_job *base)
{
    struct wal__job *job = container_of(base, struct wal__job, job);
    struct wal *w = job->wal;

    w->job_is_busy = false;
    if (job->opens_segment)
        w->awaits_name = job->lacks_name;
    if (job->lacks_name) {
        w->name_due_us = w->config.env->ops->now_us(w->config.env) + WAL__RETRY_US;
        wal__start_jobs(w);
        return;
    }
    list_remove(&job->link);
    if (job->status != DKV_OK) {
        wal__fail(w, job->what, job->status);
        wal__free_job(job);
        return;
    }
    if (job->last_index != 0)
        w->durable_index = job->last_index;
    w->stats.written_bytes += job->data.len + job->slots.len;
    if (job->records_count > 0 && !job->is_mark) {
        histogram_observe(&w->stats.sync, job->took_us);
        w->batch_bytes = (15 * w->batch_bytes + job->data.len) / 16;
    }
    w->idle_since_us = w->config.env->ops->now_us(w->config.env);
    /* A simulated job takes its time before it runs. */
    if (job->syncs > 0)
        w->sync_us =
            (job->took_us != 0 ? job->took_us : w->idle_since_us - job->started_us) / job->syncs;
    if (job->is_reset) {
        w->base_index = job->base_index;
        w->resets--;
        wal__remove_before(w, job->super.seq);
        w->config.on_reset(w->config.ctx);
    }
    if (job->is_vote)
        w->config.on_vote(w->config.ctx, job->ticket);
    else if (job->ticket != 0)
        w->config.on_durable(w->config.ctx, job->ticket);
    wal__free_job(job);
    wal__start_jobs(w);
}

static bool give_file(struct wal *w, struct wal__job *job)
{
    if (job->needs_spare && !w->config.is_volatile) {
        struct fs_file *file = wal__take_spare(w, job);

        if (file == NULL) {
            wal__make_spares(w);
            return false;
        }
        job->closes = w->current;
        job->syncs_closed = !w->current_is_synced;
        w->current = file;
        job->needs_spare = false;
        wal__make_spares(w);
    }
    job->file = w->current;
    return true;
}

/* Twice as far as is needed, and at most a sixteenth of the file further.  On a slow disk it
 * goes to the end of the file at once. */
static void extend_reach(struct wal *w, struct wal__job *job)
{
    struct wal__super *super = &w->current_super;
    uint64_t step = super->file_bytes / WAL__ZONE_SHARE / 16;
    uint64_t slots = (uint64_t)(job->slot + job->records_count) * WAL__RECORD_HEADER;
    uint64_t data = job->data_offset + job->data.len - wal__data_offset(super->file_bytes);
    uint64_t needed = (data + WAL__ZONE_SHARE - 2) / (WAL__ZONE_SHARE - 1);

    needed = wal__pad_block(slots > needed ? slots : needed);
    if (super->reach >= wal__reach_max(super->file_bytes))
        return;
    if (wal__is_slow(w) && job->syncs_file) {
        job->extends_ahead = needed <= super->reach;
        super->reach = wal__reach_max(super->file_bytes);
    } else if (needed > super->reach) {
        dkv_assert(!job->opens_segment);
        super->reach = wal__pad_block(needed + (needed < step ? needed : step));
    } else {
        return;
    }
    job->extends_reach = true;
    job->super = *super;
}

static bool has_config(const struct wal__job *job)
{
    for (uint32_t i = 0; i < job->records_count; i++) {
        if (job->records[i].type == RAFT_ENTRY_CONFIG)
            return true;
    }
    return false;
}

/* False when it has to wait for a spare segment, or for space for its name. */
bool wal__prepare_job(struct wal *w, struct wal__job *job)
{
    if (job->lacks_name)
        return w->name_due_us == 0;
    /* Both replace the base file, and the reset's is the newer one. */
    if (job->is_reset && w->compaction != NULL)
        return false;
    if (!give_file(w, job))
        return false;
    if (job->opens_segment) {
        job->saves_syncs = wal__is_slow(w);
        if (job->saves_syncs)
            job->super.reach = wal__reach_max(job->super.file_bytes);
        w->current_super = job->super;
        w->batch_seq = 0;
        w->has_loose_mark = false;
        job->syncs_file = true;
        if (w->durable_index >= job->super.first_index &&
            job->super.durable < job->super.first_index)
            w->durable_index = job->super.first_index - 1;
    }
    if (job->records_count > 0) {
        wal__encode_job(job, w->durable_index, ++w->batch_seq, w->current_super.salt);
        job->syncs_file = job->syncs_file || (wal__is_slow(w) && !job->is_mark);
        extend_reach(w, job);
        /* What is on disk behind a mark that is not would look like a log with a hole. */
        job->syncs_file = job->syncs_file || w->has_loose_mark;
        /* A start must find a change of members even if its block is lost, so both headers are synced. */
        job->syncs_file = job->syncs_file || has_config(job);
        w->has_loose_mark = job->is_mark;
        w->current_is_synced = job->syncs_file;
    }
    return true;
}

/* Entries may have to wait until somebody makes space, and no leader can be elected without the votes
 * behind them.  Those need none, and a vote that is newer than the log is what a crash leaves too. */
static struct wal__job *take_vote(struct wal *w)
{
    struct wal__job *vote = NULL;

    FOR_EACH (wal__job, job, &w->jobs, link) {
        if (!job->has_hard)
            continue;
        if (vote == NULL)
            vote = xcalloc(1, sizeof(*vote));
        *vote = (struct wal__job){
            .wal = w, .ticket = job->ticket, .has_hard = true, .is_vote = true, .hard = job->hard};
        job->has_hard = false;
    }
    if (vote != NULL)
        list_push_front(&w->jobs, &vote->link);
    return vote;
}

void wal__start_jobs(struct wal *w)
{
    struct wal__job *job;

    if (w->job_is_busy || w->has_failed || w->is_quiescing || list_is_empty(&w->jobs))
        return;
    job = container_of(w->jobs.next, struct wal__job, link);
    if (!wal__prepare_job(w, job))
        job = take_vote(w);
    if (job == NULL)
        return;
    w->job_is_busy = true;
    job->started_us = w->config.env->ops->now_us(w->config.env);
    job->syncs = wal__count_syncs(job);
    job->job = (struct env_job){.work = work, .done = done};
    w->config.env->ops->submit(w->config.env, ENV_QUEUE_LOG, &job->job);
}
