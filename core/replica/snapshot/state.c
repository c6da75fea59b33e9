/* The life cycle and the invariants of the snapshot room, and what other rooms ask of it. */
#include "replica/snapshot/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void snapshots__open(struct replica *r)
{
    r->snapshots = xcalloc(1, sizeof(*r->snapshots));
    list_init(&r->snapshots->receiver.chunks);
}

void snapshots__close(struct replica *r)
{
    struct snapshots *s = r->snapshots;

    snapshot__senders_fini(r);
    snapshot__receiver_fini(r);
    buf_fini(&s->repair.summary);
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

const struct snapshot_file *snapshot__newest(const struct replica *r)
{
    return &r->snapshots->newest;
}

void snapshot__start_with(struct replica *r, const struct snapshot_file *newest)
{
    r->snapshots->newest = *newest;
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
    return r->snapshots->receiver.is_busy;
}

const atomic_bool *snapshot__stop_flag(const struct replica *r)
{
    return &r->snapshots->is_stopping;
}
