/* A node that serves etcd's API proposes an empty transaction, which only moves the revision.
 *
 * etcd's clients watch from the revision of a header, not from the one after it.  The history
 * window cannot serve that while the revision is its floor, as it may be after a start, a snapshot
 * or a restore.  The entry also records that all members read version 3, which that API needs even
 * when a member is down later. */
#include "replica/client/state.h"

#include "base/assert.h"
#include "kv/txn.h"
#include "replica/identity/identity.h"
#include "replica/members/api.h"
#include "replica/status/api.h"

enum { RETRY_ELECTIONS = 5 };

static bool serves_etcd(const struct replica *r)
{
    return r->config.etcd_url[0] != '\0';
}

bool client__holds_reads(const struct replica *r)
{
    return serves_etcd(r) && apply__is_at_floor(r) && !r->client->empty_txn.has_released_reads;
}

static void release_reads(struct replica *r)
{
    r->client->empty_txn.has_released_reads = true;
    replica__release_barriers(r);
}

static void on_done(struct request *request)
{
    struct empty_txn *e = container_of(request, struct empty_txn, write.head);

    e->is_pending = false;
}

/* The reserve of a full log is kept for the entries that are needed. */
static bool may_propose(const struct replica *r)
{
    return members__read_by_all(r) >= KV_COMMAND_VERSION_TXN && !replica__lacks_space(r) &&
           !replica_is_fenced(r) && !r->is_stopping && !replica__cannot_judge(r);
}

/* Entries that are on their way move the revision too. */
static bool has_caught_up(const struct replica *r)
{
    return r->state.term == r->term && r->state.index >= r->commit_index;
}

static void propose(struct replica *r)
{
    struct empty_txn *e = &r->client->empty_txn;

    dkv_assert(!e->is_pending);
    e->retry_us = r->now_us + RETRY_ELECTIONS * r->config.election_us;
    e->write = (struct request_write){.head = {.kind = REQUEST_WRITE, .done = on_done}};
    if (kv_txn_encode(&(struct kv_txn){0}, &e->write.command) != DKV_OK)
        return;
    e->is_pending = true;
    replica__ask_write(r, &e->write);
}

void client__propose_empty_txn(struct replica *r)
{
    struct empty_txn *e = &r->client->empty_txn;

    if (!serves_etcd(r) || r->leader == 0)
        return;
    if (r->state.is_v2 && !apply__is_at_floor(r))
        e->retry_us = 0;
    else if (!e->is_pending && r->now_us >= e->retry_us && may_propose(r) && has_caught_up(r))
        propose(r);

    /* A read must not fail for the sake of a later watch, so it waits one election timeout at most. */
    if (!apply__is_at_floor(r)) {
        e->has_released_reads = false;
        e->hold_until_us = 0;
    } else if (e->hold_until_us == 0 && may_propose(r)) {
        e->hold_until_us = r->now_us + r->config.election_us;
    } else if (r->now_us >= e->hold_until_us && !e->has_released_reads) {
        release_reads(r);
    }
}
