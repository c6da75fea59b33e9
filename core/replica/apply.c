/* Committed entries on their way through the applier, one run at a time. */
#include "replica/internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/site.h"

enum { LOOK_US = 1000 * 1000 };

static void drop_entries(struct replica *r)
{
    for (size_t i = 0; i < r->entries_job.batch.count; i++)
        blob_unref(r->entries[i].owner);
    r->entries_job.batch.count = 0;
}

/* A storage that is away comes back; anything else could make replicas differ. */
static void on_failed(struct replica *r, int status)
{
    raft_index first = r->entries[0].index;
    raft_index last = r->entries[r->entries_job.batch.count - 1].index;

    if (status == DKV_ECORRUPT)
        replica__fail(
            r, EXIT_CODE_DAMAGE,
            "entries %llu to %llu cannot be applied: one is damaged or of a newer version",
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
    r->retry_apply_us = 0;
    r->is_applying = r->storage_is_full = false;
    drop_entries(r);
}

void replica__abandon_retry(struct replica *r)
{
    if (r->retry_apply_us != 0)
        abandon(r);
}

static void note_room(struct replica *r, const struct apply_job *job)
{
    if (job->full != NULL && r->refuses_values == NULL)
        log_warn("storage", "storage.full",
                 "the storage is full: new values are refused, reads and deletions go on",
                 LOG_STR("err", job->full), LOG_END);
    else if (job->full == NULL && r->refuses_values != NULL)
        log_info("storage", "storage.has_room", "the storage has room again", LOG_END);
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

    r->is_looking = false;
    if (job->err.status == DKV_EINVAL) {
        replica__fail(r, EXIT_CODE_CONFIG, "the storage is misconfigured: %s", job->err.text);
        return;
    }
    note_room(r, job);
    if (!r->config.storage_is_away)
        replica_storage_trouble(r, job->err.text);
}

/* Also once after the start, before anybody writes. */
void replica__look_at_storage(struct replica *r)
{
    bool wants = r->look_us == 0 || r->refuses_values != NULL || r->config.storage_explains;

    if (r->is_looking || r->now_us < r->look_us || !wants)
        return;
    r->look_us = r->now_us + LOOK_US;
    r->is_looking = true;
    r->look_job = (struct apply_job){.kind = APPLY_LOOK, .done = looked, .owner = r};
    r->config.ops->apply(r->config.ctx, &r->look_job);
}

static void on_applied(struct apply_job *job)
{
    struct replica *r = container_of(job, struct replica, entries_job);
    struct raft_event event = {.type = RAFT_APPLIED};

    if (r->is_restoring && (replica__may_pass(job->status) || job->status == KV_EDAMAGED)) {
        abandon(r); /* the snapshot has them, and replaces what is damaged */
        return;
    }
    if (replica__may_pass(job->status)) {
        /* Once more: the storage answers a batch that it has already with DKV_OK. */
        r->retry_apply_us = replica__now(r) + 100000;
        r->storage_is_full = job->status == DKV_ENOSPC;
        return;
    }
    if (job->status == KV_EDAMAGED) {
        replica_storage_damaged(r, "a record that a write needs is damaged");
        r->retry_apply_us = replica__now(r) + 100000;
        return;
    }
    r->is_applying = false;
    if (job->status != DKV_OK) {
        on_failed(r, job->status);
        drop_entries(r);
        return;
    }
    r->storage_is_full = false;
    replica__note_marks(r, &job->batch);
    r->state = job->state;
    note_room(r, job);
    site_pass("apply.stored");
    replica__answer_applied(r, &job->batch);
    site_pass("apply.answered");
    drop_entries(r);
    event.index = r->state.index;
    (void)replica__step(r, &event);
    replica__release_barriers(r);
}

static void reserve_entries(struct replica *r, size_t count)
{
    if (count <= r->entries_cap)
        return;
    r->entries = xreallocarray(r->entries, count, sizeof(*r->entries));
    r->entry_results = xreallocarray(r->entry_results, count, sizeof(*r->entry_results));
    r->entry_marks = xreallocarray(r->entry_marks, count, sizeof(*r->entry_marks));
    r->entries_cap = count;
}

void replica__apply(struct replica *r, raft_index first, raft_index last)
{
    size_t count = (size_t)(last - first + 1);

    if (r->is_damaged)
        return; /* results could be wrong; the next start applies them */
    dkv_assert(!r->is_applying);
    reserve_entries(r, count);
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *entry = raft_entry_at(r->raft, first + i);

        dkv_assert(entry != NULL);
        r->entries[i] = *entry;
        if (entry->owner != NULL)
            (void)blob_ref(entry->owner);
    }
    r->entries_job.kind = APPLY_ENTRIES;
    r->entries_job.done = on_applied;
    r->entries_job.batch = (struct kv_batch){.entries = r->entries,
                                             .count = count,
                                             .results = r->entry_results,
                                             .marks = r->entry_marks};
    site_pass("apply.committed");
    r->is_applying = true;
    r->applying_since_us = r->now_us;
    r->config.ops->apply(r->config.ctx, &r->entries_job);
}

void replica__retry_apply(struct replica *r)
{
    if (r->retry_apply_us == 0 || r->retry_apply_us > r->now_us || r->is_damaged)
        return;
    r->retry_apply_us = 0;
    r->config.ops->apply(r->config.ctx, &r->entries_job);
}
