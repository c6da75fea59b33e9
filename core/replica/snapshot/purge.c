/* A purge needs the log compacted and the older snapshots gone now, however small they are. */
#include "replica/snapshot/state.h"

#include "base/assert.h"
#include "replica/log.h"

static bool is_covered(const struct replica *r, raft_index cut)
{
    return (r->config.storage_is_durable ? r->snapshots->synced : r->snapshots->startable) >= cut;
}

int snapshot__cover(struct replica *r, raft_index cut, struct dkv_error *err)
{
    struct snapshots *s = r->snapshots;

    if (r->state.index < cut)
        return DKV_PENDING;
    if (is_covered(r, cut))
        return DKV_OK;
    if (s->failure.status != DKV_OK && r->now_us < s->retry_us) {
        *err = s->failure;
        return err->status;
    }
    s->failure.status = DKV_OK;
    if (r->config.storage_is_durable)
        s->sync_wanted = true;
    else
        s->file_wanted = true;
    return DKV_PENDING;
}

void snapshot__force_cut(struct replica *r, raft_index cut)
{
    struct raft_status status;

    dkv_assert(is_covered(r, cut) && !replica__lacks_valid_state(r));
    raft_status(r->raft, &status);
    if (cut >= status.compacted && cut <= status.durable && cut < replica__first_fetched(r))
        snapshot__compact_log(r, cut);
}

bool snapshot__release_before(struct replica *r, raft_index index)
{
    struct snapshots *s = r->snapshots;

    dkv_assert(is_covered(r, index));
    if ((s->making != MAKING_NOTHING && s->pinned < index) || !snapshot__drop_transfer(r, index))
        return false;
    snapshot__stop_older(r, index);
    if (s->newest.index < index) {
        s->newest = (struct snapshot_file){0};
        s->newest_is_bad = false;
    }
    if (s->older < index)
        s->older = 0;
    if (s->startable < index)
        s->startable = 0;
    return true;
}
