/* Writes: proposed by a leader, handed to forward.c by a follower, held while there is no
 * leader, and answered when they are applied, or when their time is up. */
#include "replica/client/state.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/refusals.h"
#include "base/site.h"
#include "kv/timer.h"
#include "replica/identity/identity.h"
#include "replica/lease/api.h"
#include "replica/time/api.h"

/* What one turn proposes at most; the rest goes the turn after. */
enum { PROPOSAL_MAX = 4096 };

static enum proposal_failure failure_of(int status)
{
    switch (status) {
    case DKV_EUNAVAIL:
        return FAILURE_NO_LEADER;
    case DKV_EUNCERTAIN:
        return FAILURE_TIMEOUT;
    case DKV_ENOSPC:
        return FAILURE_NO_SPACE;
    case DKV_ENOMEM:
        return FAILURE_OVERLOADED;
    case DKV_ECANCELED:
        return FAILURE_STOPPING;
    default:
        return FAILURE_REJECTED;
    }
}

/* Every write that ends with DKV_ENOMEM comes here, while it still counts and has its command. */
static void log_overload(const struct replica *r, const struct request_write *write)
{
    bool is_accepted = write->command != NULL;

    if (!is_accepted && r->client->writes_count > r->config.requests_pending_max)
        LOG_OVERLOADED("writes at the leader (fixed)", "a follower has sent one more",
                       LOG_U64("limit", r->config.requests_pending_max), LOG_END);
    else if (!is_accepted)
        LOG_OVERLOADED("bytes of followers' writes at the leader (a 16th of its memory limit)",
                       "a follower has sent one more",
                       LOG_U64("limit", r->config.forwarded_bytes_max), LOG_END);
    else if (r->role != RAFT_LEADER)
        LOG_OVERLOADED(
            "writes on their way to the leader",
            "the link had no room within http.request_timeout, or the leader logs a limit",
            LOG_END);
    else
        LOG_OVERLOADED(
            "bytes of uncommitted writes (64 MiB, less under a memory limit)",
            "disks, links or the CPU were too slow to take it within http.request_timeout",
            LOG_U64("limit", r->config.uncommitted_bytes_max), LOG_END);
}

void replica__complete_write(struct replica *r, struct request_write *write, int status,
                             struct kv_result result)
{
    if (status == DKV_ENOMEM)
        log_overload(r, write);
    list_remove(&write->head.link);
    blob_unref(write->command);
    write->command = NULL;
    write->result = result;
    r->client->writes_count--;
    r->client->new_deadlines -= write->new_deadlines;
    if (write->head.kind == REQUEST_RENEW) {
        struct request_renew *renewal = container_of(write, struct request_renew, write);

        renewal->ttl_ms = result.revision;
        renewal->may_wait = status == DKV_EUNAVAIL && client__renewal_may_wait(r, renewal);
        renewal->wait_max_us = status == DKV_EUNAVAIL ? client__renewal_wait_max_us(r, renewal) : 0;
    } else if (status != DKV_OK) {
        r->counters.proposals_failed[failure_of(status)]++;
    }
    request_answer(&write->head, status);
}

void replica__fail_write(struct replica *r, struct request_write *write, int status)
{
    replica__complete_write(r, write, status, (struct kv_result){0});
}

void replica__ask_write(struct replica *r, struct request_write *write)
{
    write->new_deadlines = 0;
    write->accepted_us = r->now_us;
    /* If its time has passed on the way here, the next turn ends it before it is proposed. */
    if (write->head.deadline_us != 0 && write->head.deadline_us + r->client->grace.us <= r->now_us)
        r->expiry_us = min_u64(r->expiry_us, r->now_us);
    else
        write->head.deadline_us = write->accepted_us + r->config.limits.request_timeout_us;
    write->give_up_us = UINT64_MAX;
    r->client->writes_count++;
    client__queue_write(r, write);
    r->needs_turn = true;
}

/* Its command is only for the way to the leader, which merges the renewals of a turn. */
void replica__ask_renewal(struct replica *r, struct request_renew *renewal)
{
    struct request head = renewal->write.head;

    renewal->write = (struct request_write){
        .head = head, .command = kv_renew_encode(&(struct kv_renewal){.lease = renewal->lease}, 1)};
    dkv_assert(renewal->write.command != NULL); /* Its few bytes fail only where xmalloc would. */
    replica__ask_write(r, &renewal->write);
}

/* FORWARD_RESULT carries the TTL in the place of a revision. */
void client__answer_renewal(struct replica *r, struct request_renew *renewal, int status,
                            uint64_t ttl_ms)
{
    replica__complete_write(r, &renewal->write, status, (struct kv_result){.revision = ttl_ms});
}

void client__retry_writes(struct replica *r, struct list *writes)
{
    list_splice(writes, &r->client->writes_new);
    list_splice(&r->client->writes_new, writes);
    r->needs_turn = true;
}

bool replica_has_writes(const struct replica *replica)
{
    return replica->client->writes_count > 0;
}

bool replica_has_relayed_writes(const struct replica *replica)
{
    return !list_is_empty(&replica->client->writes_relayed);
}

/* --- as leader --- */

static void reserve_proposal(struct replica *r)
{
    if (r->client->payloads != NULL)
        return;
    r->client->payloads = xreallocarray(NULL, PROPOSAL_MAX, sizeof(*r->client->payloads));
    r->client->proposed = xreallocarray(NULL, PROPOSAL_MAX, sizeof(*r->client->proposed));
}

static uint32_t collect(struct replica *r)
{
    uint32_t count = 0;

    for (struct list *at = r->client->writes_new.next;
         at != &r->client->writes_new && count < PROPOSAL_MAX; at = at->next) {
        struct request_write *write = container_of(at, struct request_write, head.link);
        struct blob *entry = write->command;

        r->client->proposed[count] = write;
        r->client->payloads[count++] =
            (struct raft_payload){.data = entry->bytes, .len = entry->len, .owner = entry};
    }
    return count;
}

static void propose_as_leader(struct replica *r)
{
    raft_index first = 0;
    raft_term term = 0;
    struct raft_event event = {.type = RAFT_PROPOSE};

    reserve_proposal(r);
    event.propose.count = collect(r);
    if (event.propose.count == 0)
        return;
    event.propose.first_out = &first;
    event.propose.term_out = &term;
    if (time__propose(r, &event, r->client->payloads, &r->client->proposed[0]->command) != DKV_OK)
        return; /* they stay, and are tried again in the next turn, until their time is up */
    for (uint32_t i = 0; i < event.propose.count; i++) {
        struct request_write *write = r->client->proposed[i];

        list_remove(&write->head.link);
        pending_push(&r->client->pending, first + i, term, write);
    }
    phases_note(&r->client->phases, PHASE_PROPOSED, first + event.propose.count - 1, r->now_us);
    site_pass("leader.proposed");
    r->needs_turn = r->needs_turn || event.propose.count == PROPOSAL_MAX;
}

/* http.request_timeout can become shorter while the node runs: a later write may have an earlier deadline. */
static void expire_list(struct replica *r, struct list *writes, uint64_t now_us, int status)
{
    FOR_EACH (request_write, write, writes, head.link) {
        if (client__write_deadline_us(r, write) <= now_us)
            replica__fail_write(r, write, status);
    }
}

void replica__propose(struct replica *r)
{
    struct kv_command_traits all;

    client__review_relayed(r);
    if (replica_is_fenced(r)) {
        client__release_writes(r);
        expire_list(r, &r->client->writes_new, UINT64_MAX, REQUEST_EFENCED);
    }
    client__pace_writes(r);
    if (list_is_empty(&r->client->writes_new))
        return;
    if (r->role != RAFT_LEADER)
        replica__forward(r);
    else if (client__admit_writes(r, &all) && lease__tick_before_writes(r, &all))
        propose_as_leader(r);
}

/* --- results --- */

void replica__answer_applied(struct replica *r, const struct kv_batch *batch)
{
    struct pending_slot *slot;
    bool is_reported = false;

    while ((slot = pending_first(&r->client->pending)) != NULL &&
           slot->index <= batch->state.index) {
        struct pending_slot s = *slot;
        size_t i = (size_t)(s.index - batch->entries[0].index);

        dkv_assert(s.index >= batch->entries[0].index && i < batch->count);
        pending_pop(&r->client->pending);
        if (s.write == NULL)
            continue;
        is_reported = is_reported || replica__tell_if_slow(r, s.write, s.index);
        /* An entry of another term is committed at this index, so ours never will be. */
        if (batch->entries[i].term != s.term)
            replica__fail_write(r, s.write, DKV_EUNAVAIL);
        else
            replica__complete_write(r, s.write, DKV_OK, batch->results[i]);
    }
}

void replica__answer_overtaken(struct replica *r)
{
    struct pending_slot *slot;

    while ((slot = pending_first(&r->client->pending)) != NULL && slot->index <= r->state.index) {
        struct request_write *write = slot->write;

        pending_pop(&r->client->pending);
        if (write != NULL)
            replica__fail_write(r, write, DKV_EUNCERTAIN);
    }
}

/* Entries that left our log.  A copy may be in another log and be committed later by a leader that
 * has it, so no client hears that it was not done. */
void replica__drop_pending(struct replica *r, raft_index from, raft_term term)
{
    struct pending_slot *slot;

    while ((slot = pending_last(&r->client->pending)) != NULL && slot->index >= from &&
           slot->term <= term) {
        struct request_write *write = slot->write;

        pending_pop_last(&r->client->pending);
        if (write != NULL)
            replica__fail_write(r, write, DKV_EUNCERTAIN);
    }
}

/* --- ends --- */

static void expire_pending(struct replica *r, uint64_t now_us, int status)
{
    bool is_reported = false;

    for (size_t i = 0; i < r->client->pending.count; i++) {
        struct pending_slot *slot = pending_at(&r->client->pending, i);
        struct request_write *write = slot->write;

        if (write == NULL || client__write_deadline_us(r, write) > now_us)
            continue;
        is_reported = is_reported || replica__tell_if_slow(r, write, slot->index);
        slot->write = NULL;
        replica__fail_write(r, write, status);
    }
}

/* Half the grace is left for the way through the log, or for the refusal to reach a follower. */
static void expire_held(struct replica *r, int status)
{
    struct list expired;

    list_init(&expired);
    fair_queue_take_expired(&r->client->writes_held,
                            r->now_us - min_u64(r->now_us, r->client->grace.us / 2), &expired);
    expire_list(r, &expired, UINT64_MAX, status);
}

void replica__expire_writes(struct replica *r)
{
    int status = client__hold_status(r);

    expire_held(r,
                r->role != RAFT_LEADER && replica__can_reach(r, r->leader) ? DKV_ENOMEM : status);
    expire_list(r, &r->client->writes_new, r->now_us, status);
    lease__time_out_renewals(r, r->now_us, status);
    expire_list(r, &r->client->writes_relayed, r->now_us, DKV_EUNCERTAIN);
    expire_pending(r, r->now_us, DKV_EUNCERTAIN);
}

void replica__cancel_writes(struct replica *r)
{
    client__release_writes(r);
    expire_list(r, &r->client->writes_new, UINT64_MAX, DKV_ECANCELED);
    lease__time_out_renewals(r, UINT64_MAX, DKV_ECANCELED);
    expire_list(r, &r->client->writes_relayed, UINT64_MAX, DKV_EUNCERTAIN);
    expire_pending(r, UINT64_MAX, DKV_EUNCERTAIN);
}
