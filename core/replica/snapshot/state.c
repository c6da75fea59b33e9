/* The life cycle and the invariants of the snapshot module, and what other modules ask of it. */
#include "replica/snapshot/state.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

void snapshots__open(struct replica *r)
{
    r->snapshots = xcalloc(1, sizeof(*r->snapshots));
    list_init(&r->snapshots->receiver.chunks);
    list_init(&r->snapshots->receiver.batch);
    snapshot__content_replaced(r);
}

void snapshots__close(struct replica *r)
{
    struct snapshots *s = r->snapshots;

    snapshot__senders_fini(r);
    snapshot__receiver_fini(r);
    free(s->info);
    free(s->receiver.info);
    free(s->install_members);
    free(s);
    r->snapshots = NULL;
}

void snapshots__check(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;

    dkv_assert(s->older == 0 || s->older < s->startable);
    dkv_assert(r->is_restoring == (s->install.index != 0));
    dkv_assert(s->restore_again_us == 0 || r->is_restoring);
}

void snapshot__tick(struct replica *r)
{
    snapshot__senders_tick(r);
    snapshot__receiver_tick(r);
    snapshot__retention_tick(r);
    snapshot__fit_tick(r);
}

const struct snapshot_file *snapshot__newest(const struct replica *r)
{
    return &r->snapshots->newest;
}

bool replica_has_durable_data(const struct replica *replica)
{
    SCRATCH struct raft_status status;

    if (replica__lacks_valid_state(replica))
        return false;
    if (replica->config.storage_is_durable)
        return true;
    raft_status(replica->raft, &status);
    return replica->snapshots->startable >= status.compacted;
}

void snapshot__start_with(struct replica *r, const struct snapshot_file *newest)
{
    r->snapshots->newest = *newest;
}

void snapshot__adopt(struct replica *r, const struct snapshot_file *file)
{
    snapshot__note_newest(r, file);
    snapshot__note_startable(r, file->index);
}

void snapshot__describe(const struct replica *r, raft_index index,
                        struct kv_snapshot_info *info_out)
{
    const struct raft_members *members = raft_members_at(r->raft, index);

    dkv_assert(raft_members_size(members) <= sizeof(info_out->members));
    memcpy(info_out->cluster_id, r->config.cluster_id, sizeof(info_out->cluster_id));
    info_out->index = index;
    info_out->term = raft_term_at(r->raft, index);
    info_out->chunk_bytes = r->config.file_chunk_bytes;
    info_out->members_len = (uint32_t)raft_members_encode(members, info_out->members);
}

void snapshot__restore(struct replica *r, const struct snapshot_file *file, struct apply_job *job,
                       void (*done)(struct apply_job *job))
{
    *job = (struct apply_job){
        .kind = APPLY_RESTORE, .done = done, .owner = r, .is_cancelled = snapshot__stop_flag(r)};
    snapshot__path(job->path, file);
    r->config.ops->apply(r->config.ctx, job);
}

raft_index snapshot__startable(const struct replica *r)
{
    return r->snapshots->startable;
}

void snapshot__want_file(struct replica *r)
{
    r->snapshots->file_wanted = true;
}

bool snapshot__lacks_space(const struct replica *r)
{
    return r->snapshots->lacks_space;
}

bool snapshot__lacks_support(const struct replica *r)
{
    return r->snapshots->is_impossible && r->snapshots->file_wanted;
}

bool snapshot__is_receiving(const struct replica *r)
{
    return r->snapshots->receiver.job.is_busy || snapshot__has_live_source(r);
}

const atomic_bool *snapshot__stop_flag(const struct replica *r)
{
    return &r->snapshots->is_stopping;
}
