/* What holds whenever a turn has ended.  A replica that goes on without it could give a wrong
 * answer, or none, so it stops.  Each check is cheap, because this runs in every turn. */
#include "base/assert.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "replica/loop.h"
#include "replica/lease/api.h"
#include "replica/members/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"

void replica__check_invariants(struct replica *r)
{
    dkv_assert(r->role != RAFT_LEADER || r->leader == r->config.self);
    apply__check(r);
    client__check(r);
    lease__check(r);
    members__check(r);
    snapshots__check(r);
    repair__check(r);
    status__check(r);
    NOTIFY_ADDONS(r, check, r);
}
