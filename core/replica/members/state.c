/* The life cycle and the invariants of the members module. */
#include "replica/members/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void members__open(struct replica *r)
{
    r->members = xcalloc(1, sizeof(*r->members));
    list_init(&r->members->changes);
}

void members__close(struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++)
        members__free_peer(&r->peers[i]);
    free(r->members->hellos);
    free(r->members);
    r->members = NULL;
}

void members__check(const struct replica *r)
{
    dkv_assert(r->peers_count <= MEMBERS_MAX);
    dkv_assert(r->members->joiners.count <= JOINERS_MAX);
    dkv_assert((r->members->changes_count == 0) == list_is_empty(&r->members->changes));
}
