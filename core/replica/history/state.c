#include "replica/history/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/apply.h"
#include "replica/identity/identity.h"
#include "replica/time/api.h"

enum {
    TIME_US = 250,
    MAINTAIN_US = 1000 * 1000,
    /* The log and the storage find freed space within this time.  Less is not worth waiting for. */
    FREEING_US = 3 * 1000 * 1000,
    FREED_BYTES_MIN = 1 << 20
};

static void undo__open(struct replica *r)
{
    dkv_assert(r->config.history != NULL || r->config.history_disk == NULL);
    r->undo = xcalloc(1, sizeof(*r->undo));
    list_init(&r->undo->writer.chunks);
    list_init(&r->undo->fetch.transfer.arrived);
}

static void undo__close(struct replica *r)
{
    struct undo_transfer *t = &r->undo->fetch.transfer;

    for (size_t i = 0; i < UNDO_EXPORTS_MAX; i++)
        buf_fini(&r->undo->supply.exports[i].chunk.bytes);
    undo__free_chunks(t, &t->arrived);
    undo__free_chunks(t, &r->undo->writer.chunks);
    free(r->undo);
    r->undo = NULL;
}

static void undo__check(const struct replica *r)
{
    const struct undo_fetch *f = &r->undo->fetch;

    dkv_assert(f->has_gap || !f->is_hopeless);
    dkv_assert((f->has_gap && !f->is_hopeless) || undo__is_transfer_over(&f->transfer));
    dkv_assert(f->lacking_count <= MEMBERS_MAX);
    dkv_assert(f->transfer.asked_count <= UNDO_ASKED_MAX);
}

static void undo__note_reach(struct replica *r)
{
    if (r->config.history_disk != NULL) {
        struct history_reach reach = history_get_reach(r->config.history);

        /* A full disk has cost the files, and their gap opens only with the next job. */
        r->undo->is_fetching =
            reach.floor < reach.oldest || r->undo->shortage == SHORTAGE_DISK || undo__can_retry(r);
    }
}

static bool undo__is_fetching(const struct replica *r)
{
    return r->undo->is_fetching;
}

static void undo__recover(struct replica *r, raft_index last)
{
    struct history_disk *disk = r->config.history_disk;
    struct history_span gap;

    if (disk == NULL)
        return;
    /* An answer to the last process must not pass for one to this process. */
    r->undo->fetch.transfer.ticket = r->env->ops->random(r->env);
    history_disk_truncate(disk, last);
    history_disk_presume_time(disk, r->config.wall_clock_us / 1000);
    if (replica__is_alone(&r->config) && !r->lacks_content && history_disk_follow(disk, &gap))
        history_disk_give_up(disk, &gap);
    undo__note_reach(r);
}

/* The writer is behind by the whole window. */
static bool undo__holds_applies(const struct replica *r)
{
    return r->config.history_disk != NULL && history_awaits_files(r->config.history);
}

static uint64_t disk_bytes(const struct replica *r)
{
    return r->config.history_disk != NULL ? history_get_reach(r->config.history).disk_bytes : 0;
}

static bool is_storage_full(const struct replica *r)
{
    return r->storage_is_full || r->refuses_values != NULL;
}

static enum undo_shortage find_shortage(const struct replica *r)
{
    if (wal_is_full(r->wal) || r->now_us < r->undo->space_wanted_until_us)
        return SHORTAGE_DISK;
    if (!is_storage_full(r))
        return SHORTAGE_NONE;
    return r->undo->shortage == SHORTAGE_DISK ? SHORTAGE_DISK : SHORTAGE_STORAGE;
}

static bool undo__free_space(struct replica *r)
{
    if (disk_bytes(r) == 0)
        return false;
    r->undo->space_wanted_until_us = r->now_us + FREEING_US;
    return true;
}

static bool undo__is_freeing_space(const struct replica *r)
{
    if (r->config.history_disk == NULL || (!wal_is_full(r->wal) && !is_storage_full(r)))
        return false;
    return find_shortage(r) > r->undo->shortage || r->now_us < r->undo->freeing_until_us;
}

static void maintain(const struct replica *r, struct undo_job *w)
{
    bool is_tight = w->shortage == SHORTAGE_DISK || history_disk_is_tight(r->config.history_disk);
    uint64_t before = disk_bytes(r);

    if (is_tight && w->shortage == SHORTAGE_STORAGE)
        w->shortage = SHORTAGE_DISK;
    if (w->shortage == SHORTAGE_STORAGE)
        history_disk_forget_peak(r->config.history_disk);
    history_disk_maintain(r->config.history_disk, w->shortage == SHORTAGE_DISK);
    w->has_freed_space = is_tight && disk_bytes(r) + FREED_BYTES_MIN <= before;
}

static int import_chunks(struct history_disk *disk, struct list *chunks)
{
    FOR_EACH (fetched_chunk, fetched, chunks, link) {
        int status = history_disk_import(disk, &fetched->chunk);

        if (status != DKV_PENDING)
            return status;
    }
    return DKV_PENDING;
}

static void work(struct replica_job *job)
{
    struct undo_state *s = container_of(job, struct undo_state, writer.job);
    struct history_disk *disk = job->replica->config.history_disk;
    struct undo_job *w = &s->writer;

    if (w->differs)
        history_disk_distrust(disk);
    if (w->maintains)
        maintain(job->replica, w);
    w->import_status = import_chunks(disk, &w->chunks);
    if (w->gives_up)
        history_disk_give_up(disk, &s->fetch.gap);
    if (w->reopens_gap)
        history_disk_reopen_gap(disk);
    w->has_gap = history_disk_follow(disk, &w->gap);
}

static void done(struct replica_job *job)
{
    struct undo_state *s = container_of(job, struct undo_state, writer.job);
    struct replica *r = job->replica;

    s->shortage = s->writer.shortage;
    if (s->writer.has_freed_space)
        s->freeing_until_us = r->now_us + FREEING_US;
    undo__take_result(r, &s->writer);
    undo__note_reach(r);
}

static void run_writer(struct replica *r)
{
    struct undo_state *s = r->undo;
    uint64_t reset_floor = history_reset_floor(r->config.history);
    enum undo_shortage shortage = find_shortage(r);
    bool retries = r->now_us >= s->fetch.retry_us && undo__can_retry(r);
    bool maintains = retries || r->now_us >= s->maintain_us || shortage != s->shortage;
    bool is_awaited = s->fetch.is_hopeless || !list_is_empty(&s->fetch.transfer.arrived);

    if (!maintains && !is_awaited && reset_floor == s->reset_floor &&
        !history_disk_is_due(r->config.history_disk))
        return;
    if (maintains)
        s->maintain_us = r->now_us + MAINTAIN_US;
    if (retries)
        s->fetch.is_postponed = false;
    s->reset_floor = reset_floor;
    s->writer = (struct undo_job){.maintains = maintains,
                                  .shortage = shortage,
                                  .differs = r->differs,
                                  .reopens_gap = retries,
                                  .gives_up = s->fetch.is_hopeless};
    undo__take_arrived(&s->fetch.transfer, &s->writer.chunks);
    replica__submit(r, ENV_QUEUE_HISTORY, &s->writer.job, work, done);
}

static void undo__turn(struct replica *r)
{
    struct undo_state *s = r->undo;

    if (r->config.history == NULL)
        return;
    if (r->now_us >= s->time_us || history_now_ms(r->config.history) == 0) {
        s->time_us = r->now_us + TIME_US;
        history_set_time(r->config.history, time__settled_ms(r),
                         replica_identity(r)->founded_us / 1000);
    }
    if (r->now_us >= s->expire_us) {
        s->expire_us = r->now_us + MAINTAIN_US;
        history_expire(r->config.history);
    }
    if (r->config.history_disk == NULL)
        return;
    replica__retry_apply(r);
    undo__fetch(r);
    if (!s->writer.job.is_busy)
        run_writer(r);
}

const struct replica_addon undo__addon = {
    .open = undo__open,
    .recover = undo__recover,
    .close = undo__close,
    .check = undo__check,
    .begin_turn = undo__turn,
    .content_replaced = undo__note_reach,
    .free_space = undo__free_space,
    .answers[ADDON_IS_FREEING_SPACE] = undo__is_freeing_space,
    .answers[ADDON_FETCHES_HISTORY] = undo__is_fetching,
    .answers[ADDON_HOLDS_APPLIES] = undo__holds_applies,
};
