/* The log's beginning and its end, and the mark in between. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/site.h"
#include "wal/internal.h"

enum { MARK_IDLE_US = 20 * 1000 };

/* Both copies of vote and base are good again after a start. */
static int repair_copies(struct wal *w, const struct wal_recovery *recovery)
{
    struct wal__base base = {.index = recovery->base_index,
                             .term = recovery->base_term,
                             .first_seq = w->base_first_seq,
                             .data = recovery->base_data,
                             .data_len = recovery->base_data_len};
    int status = wal__write_loss(w, recovery);

    if (status == DKV_OK && !w->base_is_whole)
        status = wal__base_write(w->config.env->fs, &w->config.identity, &base);
    return status;
}

static int sync_file(struct fs *fs, const char *path)
{
    struct fs_file *file;
    int status = fs->ops->open(fs, path, FS_READ | FS_WRITE, &file);

    return status == DKV_OK ? file_finish(file, fs->ops->sync(file)) : status;
}

/* What a killed process did last may be in the page cache only, names too: before anybody relies on
 * it, and before the other copy is written over, it is on disk. */
static int sync_copies(struct fs *fs)
{
    static const char *const paths[] = {WAL__VOTE_PATH, WAL__BASE_PATH};
    int status = fs->ops->sync_dir(fs, WAL__DIR);

    for (int i = 0; i < 2 && status == DKV_OK; i++) {
        status = sync_file(fs, paths[i]);
        if (status == DKV_ENOENT)
            status = DKV_OK;
    }
    return status;
}

static int sync_last_segment(struct wal *w)
{
    const struct wal__segment *last = wal__last_segment(w);
    char path[WAL__PATH_MAX];

    if (last == NULL)
        return DKV_OK;
    wal__segment_path(path, &last->super);
    return sync_file(w->config.env->fs, path);
}

static int create_files(struct wal *w, struct dkv_error *err)
{
    struct fs *fs = w->config.env->fs;
    int status = wal__vote_open(fs, &w->config.identity, true, true, &w->vote, err);

    wal__vote_close(&w->vote);
    return status == DKV_OK ? wal__base_create(fs, &w->config.identity) : status;
}

static int open_folder(struct wal *w, struct wal_recovery *recovery, struct dkv_error *err)
{
    struct fs *fs = w->config.env->fs;
    bool is_new;
    int status = fs->ops->mkdir(fs, WAL__DIR);

    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, ".");
    if (status == DKV_OK)
        status = sync_copies(fs);
    if (status == DKV_OK)
        status = wal__is_new(fs, &is_new);
    if (status != DKV_OK)
        return dkv_error_set(err, status, WAL__DIR ": %s", status_text(status));
    /* A node that ran before has these files: recovery says that they are missing. */
    if (is_new && !w->config.was_used)
        status = create_files(w, err);
    if (status == DKV_OK)
        status = wal__recover(w, true, recovery, err);
    if (status != DKV_OK)
        return status;
    site_pass("start.log_read");
    status = repair_copies(w, recovery);
    if (status != DKV_OK)
        return dkv_error_set(err, status, WAL__DIR ": write what the start has found: %s",
                             status_text(status));
    site_pass("start.copies_repaired");
    wal__resume_growth(w);
    return wal__find_spares(w);
}

int wal_open(const struct wal_config *config, struct wal **wal_out,
             struct wal_recovery *recovery_out, struct dkv_error *err)
{
    struct wal *w = xcalloc(1, sizeof(*w));
    int status = DKV_OK;

    dkv_assert(config->spare_segments < WAL__SPARES_MAX);
    w->config = *config;
    if (config->first_segment_bytes == 0 || config->first_segment_bytes > config->segment_bytes)
        w->config.first_segment_bytes = config->segment_bytes;
    w->spare_bytes = w->config.first_segment_bytes;
    w->next_seq = 1;
    list_init(&w->jobs);
    *recovery_out = (struct wal_recovery){0};
    if (!config->is_volatile) {
        status = open_folder(w, recovery_out, err);
        if (status == DKV_OK) {
            status = sync_last_segment(w);
            if (status == DKV_OK)
                status = wal__first_spare(w);
            /* An end that was cut off stays to be seen until something is written behind it. */
            if (status == DKV_OK && !recovery_out->tail_unknown && recovery_out->cut[0] == '\0')
                status = wal__renew_last(w);
            if (status != DKV_OK)
                (void)dkv_error_set(err, status, WAL__DIR ": make the log ready: %s",
                                    status_text(status));
        }
    }
    if (status != DKV_OK) {
        wal_recovery_fini(recovery_out);
        wal_close(&w);
        return status;
    }
    *wal_out = w;
    return DKV_OK;
}

/* The durable mark of a batch is in the header of the next one.  When none follows for a while, a
 * record of its own carries it, so that rot in the last batch is not taken for a torn write. */
uint64_t wal__mark_due_us(const struct wal *w)
{
    const struct wal__segment *s;

    if (!w->has_segment || w->marked_index == w->durable_index || !list_is_empty(&w->jobs) ||
        w->has_failed)
        return UINT64_MAX;
    s = &w->segments[w->segments_count - 1];
    if (s->slots_used + 1 >= wal__slots(s->super.file_bytes) ||
        wal__pad_block(s->data_end) + WAL__BLOCK > s->super.file_bytes)
        return UINT64_MAX;
    return w->idle_since_us + MARK_IDLE_US;
}

void wal__mark(struct wal *w)
{
    const struct raft_entry nothing = {0};
    struct wal__job *job = wal__new_job(w);

    job->is_mark = true;
    wal__gather(w, job, WAL__RECORD_MARK, &nothing);
    w->marked_index = w->durable_index;
    wal__start_jobs(w);
}

bool wal_quiesce(struct wal *wal)
{
    wal->is_quiescing = true;
    return !wal->job_is_busy;
}

void wal_seal(struct wal *wal)
{
    const struct raft_entry nothing = {0};
    struct wal__segment *s = wal__last_segment(wal);
    struct wal__job *job;

    if (wal->config.is_volatile || wal->has_failed || !wal->has_segment)
        return;
    while (!list_is_empty(&wal->jobs)) {
        job = container_of(wal->jobs.next, struct wal__job, link);
        if (wal->job_is_busy || !wal__prepare_job(wal, job) || wal__run_job(job) != DKV_OK)
            return; /* what was acknowledged is on disk; there is just no seal */
        list_remove(&job->link);
        if (job->last_index != 0)
            wal->durable_index = job->last_index;
        wal__free_job(job);
    }
    job = wal__new_job(wal);
    if (s->slots_used < wal__slots(s->super.file_bytes) && wal__has_room(wal, job, 0)) {
        wal__gather(wal, job, WAL__RECORD_SEAL, &nothing);
        job->syncs_file = true;
        if (wal__prepare_job(wal, job))
            (void)wal__run_job(job);
    }
    list_remove(&job->link);
    wal__free_job(job);
}

void wal_close(struct wal **wal)
{
    struct wal *w = *wal;
    struct list *node;

    if (w == NULL)
        return;
    *wal = NULL;
    while ((node = list_pop(&w->jobs)) != NULL)
        wal__free_job(container_of(node, struct wal__job, link));
    wal__free_compaction(w);
    wal__free_holes(w);
    wal__close_spares(w);
    wal__residue_fini(&w->residue);
    file_close(w->current);
    wal__vote_close(&w->vote);
    for (uint32_t i = 0; i < w->segments_count; i++)
        free(w->segments[i].offsets);
    free(w->segments);
    free(w);
}
