/* The life cycle and the invariants of the status module. */
#include "replica/status/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"

void status__open(struct replica *r)
{
    r->status = xcalloc(1, sizeof(*r->status));
    list_init(&r->status->queries);
    r->status->health.result = VIEW_HEALTH_STARTING;
}

void status__close(struct replica *r)
{
    buf_fini(&r->status->warnings);
    free(r->status);
    r->status = NULL;
}

void status__check(const struct replica *r)
{
    const struct status_state *s = r->status;

    dkv_assert(list_is_empty(&s->queries) ||
               container_of(s->queries.prev, struct request_cluster, head.link)->ticket <
                   r->next_request_id);
}
