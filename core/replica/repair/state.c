/* The life cycle and the invariants of the repair module, and what other modules ask of it. */
#include "replica/repair/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void repair__open(struct replica *r)
{
    r->repair = xcalloc(1, sizeof(*r->repair));
}

void repair__close(struct replica *r)
{
    free(r->repair->check);
    free(r->repair->scrub);
    free(r->repair->compare.marks);
    free(r->repair);
    r->repair = NULL;
}

void repair__check(const struct replica *r)
{
    dkv_assert(!r->repair->is_rebuilding || r->repair->content.index != 0);
}

raft_index repair__compact_through(const struct replica *r)
{
    return r->repair->log.forget;
}

raft_index repair__rebuild_index(const struct replica *r)
{
    return r->repair->content.index;
}

void repair__require_content_at(struct replica *r, raft_index index)
{
    r->repair->log.content_least = index;
}

bool repair__is_undecided(const struct replica *r)
{
    return r->repair->compare.is_undecided;
}

raft_index repair__agreed_index(const struct replica *r)
{
    return r->repair->compare.agreed_index;
}
