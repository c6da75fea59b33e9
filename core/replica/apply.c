/* Committed entries on their way through the applier, one run at a time.
 *
 * Only this file sets r->state, in batch_applied and in apply__content_replaced. Whatever has to
 * hear of every change of the content is called from these two. */
#include "replica/apply.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/site.h"
#include "kv/compressed.h"
#include "replica/addon.h"
#include "replica/client/api.h"
#include "replica/lease/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"

enum { LOOK_US = 1000 * 1000, DECOMPRESSED_BYTES_MAX = 4 << 20 };

struct apply_state {
    struct apply_job entries_job;
    bool is_applying;
    bool is_part;     /* The run ends early, and Raft hands out the rest again. */
    bool was_refused; /* The storage has failed this batch before. */
    uint64_t applying_since_us, last_batch_us;
    uint32_t steps;             /* of the batch, as last seen */
    uint64_t progress_us;       /* when they last changed */
    struct raft_entry *entries; /* of the job, with a reference each */
    struct kv_result *entry_results;
    uint64_t *entry_marks;
    size_t entries_cap;
    uint64_t retry_apply_us; /* 0: no */

    struct apply_job look_job;
    bool is_looking;
    uint64_t look_us; /* when the storage is asked again */
};

static void drop_entries(struct replica *r)
{
    for (size_t i = 0; i < r->apply->entries_job.batch.count; i++)
        blob_unref(r->apply->entries[i].owner);
    r->apply->entries_job.batch.count = 0;
}

/* A storage that is away comes back; anything else could make replicas differ. */
static void on_failed(struct replica *r, int status)
{
    raft_index first = r->apply->entries[0].index;
    raft_index last = r->apply->entries[r->apply->entries_job.batch.count - 1].index;

    if (status == DKV_ECORRUPT)
        replica__fail(
            r, EXIT_CODE_DAMAGE,
            "entries %llu to %llu cannot be applied: one is corrupted or of a newer version",
            (unsigned long long)first, (unsigned long long)last);
    else if (status == DKV_ETOOBIG)
        replica__fail(
            r, EXIT_CODE_IO,
            "entries %llu to %llu have a key or value from before cluster.key_max or "
            "cluster.value_max was lowered; give this node a storage backend that holds it",
            (unsigned long long)first, (unsigned long long)last);
    else
        replica__fail(r, EXIT_CODE_IO, "storage failed at entries %llu to %llu: %s",
                      (unsigned long long)first, (unsigned long long)last, status_text(status));
}

bool replica__may_pass(int status)
{
    return status == DKV_EUNAVAIL || status == DKV_EUNCERTAIN || status == DKV_ENOSPC;
}

static void abandon(struct replica *r)
{
    r->apply->retry_apply_us = 0;
    r->apply->is_applying = r->storage_is_full = false;
    drop_entries(r);
}

void replica__abandon_retry(struct replica *r)
{
    if (r->apply->retry_apply_us != 0)
        abandon(r);
}

static void note_room(struct replica *r, const struct apply_job *job)
{
    if (job->full != NULL && r->refuses_values == NULL)
        log_warn("storage", "storage.full",
                 "the storage is full: new values are refused, reads and deletions go on",
                 LOG_STR("err", job->full), LOG_END);
    else if (job->full == NULL && r->refuses_values != NULL)
        log_info("storage", "storage.has_room", "the storage has free space again", LOG_END);
    r->refuses_values = job->full;
}

void replica_storage_trouble(struct replica *replica, const char *why)
{
    struct replica *r = replica;

    if (why[0] != '\0' && r->trouble[0] == '\0')
        log_warn("storage", "storage.away", "the storage of this node does not answer",
                 LOG_STR("storage", r->config.storage_name), LOG_STR("err", why), LOG_END);
    else if (why[0] == '\0' && r->trouble[0] != '\0')
        log_info("storage", "storage.back", "the storage of this node answers again",
                 LOG_STR("storage", r->config.storage_name), LOG_END);
    (void)snprintf(r->trouble, sizeof(r->trouble), "%s", why);
}

static void looked(struct apply_job *job)
{
    struct replica *r = job->owner;

    r->apply->is_looking = false;
    lease__take_report(r, &job->deadlines);
    if (job->err.status == DKV_EINVAL || job->err.status == DKV_EPERM) {
        replica__fail(r, job->err.status == DKV_EPERM ? EXIT_CODE_PERMISSION : EXIT_CODE_CONFIG,
                      "the storage is misconfigured: %s", job->err.text);
        return;
    }
    note_room(r, job);
    if (!r->config.storage_is_away)
        replica_storage_trouble(r, job->err.text);
}

/* Also once for each new content, before anybody writes: that brings its deadlines. */
void replica__look_at_storage(struct replica *r)
{
    bool wants = r->apply->look_us == 0 || r->refuses_values != NULL || r->config.storage_explains;

    if (r->apply->is_looking || r->now_us < r->apply->look_us || !wants)
        return;
    r->apply->look_us = r->now_us + LOOK_US;
    r->apply->is_looking = true;
    r->apply->look_job = (struct apply_job){.kind = APPLY_LOOK, .done = looked, .owner = r};
    r->config.ops->apply(r->config.ctx, &r->apply->look_job);
}

void apply__content_replaced(struct replica *r, const struct kv_state *state)
{
    r->state = state != NULL ? *state : (struct kv_state){0};
    r->lacks_content = state == NULL;
    if (state != NULL)
        r->storage_is_full = false;
    status__publish_header(r);
    lease__content_replaced(r);
    snapshot__content_replaced(r);
    NOTIFY_ADDONS(r, content_replaced, r);
    if (r->state.is_v2)
        r->apply->look_us = 0;
}

static void batch_applied(struct replica *r, struct apply_job *job)
{
    struct raft_event event = {.type = r->apply->is_part ? RAFT_APPLIED_PART : RAFT_APPLIED};
    uint64_t took_us = r->env->ops->now_us(r->env) - r->apply->applying_since_us;

    r->storage_is_full = false;
    histogram_observe(&r->counters.apply, took_us);
    status__sample_batch(r, took_us);
    if (!r->apply->was_refused)
        r->apply->last_batch_us = took_us;
    replica__note_marks(r, &job->batch);
    r->state = job->state;
    note_room(r, job);
    site_pass("apply.stored");
    lease__take_report(r, &job->deadlines);
    lease__batch_applied(r, &job->batch);
    NOTIFY_ADDONS(r, batch_applied, r, &job->batch);
    replica__answer_applied(r, &job->batch);
    site_pass("apply.answered");
    drop_entries(r);
    event.index = r->state.index;
    (void)replica__step(r, &event);
    replica__release_barriers(r);
}

static void on_applied(struct apply_job *job)
{
    struct replica *r = job->owner;

    if (r->is_restoring && (replica__may_pass(job->status) || job->status == KV_EDAMAGED)) {
        abandon(r); /* the snapshot has them, and replaces what is damaged */
        return;
    }
    if (replica__may_pass(job->status)) {
        /* Once more: the storage answers a batch that it has already with DKV_OK. */
        r->apply->retry_apply_us = replica__now(r) + 100000;
        r->storage_is_full = job->status == DKV_ENOSPC;
        r->apply->was_refused = true;
        r->apply->last_batch_us = 0;
        return;
    }
    if (job->status == KV_EDAMAGED) {
        replica_storage_damaged(r, "a record that a write needs is corrupted");
        r->apply->retry_apply_us = replica__now(r) + 100000;
        return;
    }
    r->apply->is_applying = false;
    if (job->status != DKV_OK) {
        on_failed(r, job->status);
        drop_entries(r);
        return;
    }
    batch_applied(r, job);
}

static void reserve_entries(struct replica *r, size_t count)
{
    if (count <= r->apply->entries_cap)
        return;
    r->apply->entries = xreallocarray(r->apply->entries, count, sizeof(*r->apply->entries));
    r->apply->entry_results =
        xreallocarray(r->apply->entry_results, count, sizeof(*r->apply->entry_results));
    r->apply->entry_marks =
        xreallocarray(r->apply->entry_marks, count, sizeof(*r->apply->entry_marks));
    r->apply->entries_cap = count;
}

bool replica__is_restore(const struct raft_entry *entry)
{
    dkv_assert(entry != NULL);
    return entry->type == RAFT_ENTRY_DATA &&
           kv_command_peek_op(entry->data, entry->len) == KV_OP_RESTORE;
}

/* Raft limits a run by its bytes in the log.  But the history window grows by the decompressed values,
 * and can wait for its files only between runs. */
static size_t run_length(const struct replica *r, raft_index first, raft_index last)
{
    size_t count = 0, bytes = 0;

    for (; first + count <= last && bytes < DECOMPRESSED_BYTES_MAX; count++) {
        const struct raft_entry *entry = raft_entry_at(r->raft, first + count);

        if (replica__is_restore(entry))
            break;
        if (entry->type == RAFT_ENTRY_DATA)
            bytes += kv_entry_decompressed_len(entry->data, entry->len);
    }
    return count;
}

void replica__apply(struct replica *r, raft_index first, raft_index last)
{
    size_t count;

    if (r->is_damaged)
        return; /* results could be wrong; the next start applies them */
    dkv_assert(!r->apply->is_applying);
    count = run_length(r, first, last);
    if (count == 0) {
        NOTIFY_ADDONS(r, apply_restore, r, raft_entry_at(r->raft, first));
        return;
    }
    r->apply->is_part = first + count <= last;
    reserve_entries(r, count);
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *entry = raft_entry_at(r->raft, first + i);

        dkv_assert(entry != NULL);
        r->apply->entries[i] = *entry;
        if (entry->owner != NULL)
            (void)blob_ref(entry->owner);
    }
    r->apply->entries_job.kind = APPLY_ENTRIES;
    r->apply->entries_job.done = on_applied;
    r->apply->entries_job.owner = r;
    r->apply->entries_job.batch = (struct kv_batch){.entries = r->apply->entries,
                                                    .count = count,
                                                    .results = r->apply->entry_results,
                                                    .marks = r->apply->entry_marks};
    site_pass("apply.committed");
    r->apply->is_applying = true;
    r->apply->was_refused = false;
    r->apply->steps = 0;
    r->apply->applying_since_us = r->apply->progress_us = r->now_us;
    if (hooks__ask(r, ADDON_HOLDS_APPLIES))
        r->apply->retry_apply_us = r->now_us;
    else
        r->config.ops->apply(r->config.ctx, &r->apply->entries_job);
}

void replica__retry_apply(struct replica *r)
{
    if (r->apply->retry_apply_us == 0 || r->apply->retry_apply_us > r->now_us || r->is_damaged)
        return;
    if (hooks__ask(r, ADDON_HOLDS_APPLIES))
        return;
    r->apply->retry_apply_us = 0;
    r->config.ops->apply(r->config.ctx, &r->apply->entries_job);
}

bool apply__is_busy(const struct replica *r)
{
    return r->apply->is_applying;
}

uint64_t apply__busy_since_us(const struct replica *r)
{
    return r->apply->applying_since_us;
}

/* A batch that is tried again repeats its steps, which is no progress. */
void apply__watch_progress(struct replica *r)
{
    struct apply_state *a = r->apply;
    uint32_t steps = atomic_load_explicit(&a->entries_job.batch.steps, memory_order_relaxed);

    if (steps != a->steps && !a->was_refused)
        a->progress_us = r->now_us;
    a->steps = steps;
}

uint64_t apply__stalled_us(const struct replica *r)
{
    return r->apply->is_applying ? r->now_us - r->apply->progress_us : 0;
}

uint64_t apply__last_batch_us(const struct replica *r)
{
    return r->apply->last_batch_us;
}

void apply__open(struct replica *r)
{
    r->apply = xcalloc(1, sizeof(*r->apply));
    apply__content_replaced(r, &r->config.state);
}

void apply__close(struct replica *r)
{
    drop_entries(r);
    kv_deadlines_fini(&r->apply->entries_job.deadlines);
    kv_deadlines_fini(&r->apply->look_job.deadlines);
    free(r->apply->entries);
    free(r->apply->entry_results);
    free(r->apply->entry_marks);
    free(r->apply);
    r->apply = NULL;
}

/* Only what is committed is applied, and no more than one batch at a time. */
void apply__check(const struct replica *r)
{
    dkv_assert(r->state.index <= r->commit_index);
    dkv_assert(!r->lacks_content || r->state.index == 0);
    dkv_assert(r->apply->is_applying == (r->apply->entries_job.batch.count > 0));
    dkv_assert(r->apply->retry_apply_us == 0 || r->apply->is_applying);
}
