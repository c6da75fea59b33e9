/* The list of the add-ons, and the way of requests to them. */
#include "replica/loop.h"

#include "base/assert.h"
#include "replica/archive/api.h"
#include "replica/backup/api.h"
#include "replica/history/api.h"
#include "replica/purge/api.h"

/* The archive comes after backup, whose state and view it builds on. */
static const struct replica_addon *const ADDONS[] = {&backup__addon, &archive__addon, &undo__addon,
                                                     &purge__addon, NULL};

void addons__open(struct replica *r)
{
    r->addons = ADDONS;
    NOTIFY_ADDONS(r, open, r);
}

void addons__ask(struct replica *r, struct request *request)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->ask != NULL && (*at)->request_kind == request->kind) {
            (*at)->ask(r, request);
            return;
        }
    }
    dkv_assert(!"a module or an add-on takes each kind of request");
}
