/* Writes: proposed by a leader, handed to forward.c by a follower, held while there is no
 * leader, and answered when they are applied, or when their time is up. */
#include "replica/client/state.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/site.h"
#include "kv/command.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"
#include "replica/members/api.h"
#include "replica/status/api.h"

/* What one turn proposes at most; the rest goes the turn after. */
enum { PROPOSAL_MAX = 4096 };

void replica__complete_write(struct replica *r, struct request_write *write, int status,
                             struct kv_result result)
{
    list_remove(&write->head.link);
    blob_unref(write->command);
    write->command = NULL;
    write->result = result;
    r->client->writes_count--;
    request_answer(&write->head, status);
}

void replica__fail_write(struct replica *r, struct request_write *write, int status)
{
    replica__complete_write(r, write, status, (struct kv_result){0});
}

void replica__ask_write(struct replica *r, struct request_write *write)
{
    write->accepted_us = r->now_us;
    write->head.deadline_us = write->accepted_us + r->config.request_timeout_us;
    r->client->writes_count++;
    list_push(&r->client->writes_new, &write->head.link);
    r->needs_turn = true;
}

/* No member reads RENEW yet, so the request waits for the next turn and is refused. */
void replica__ask_renewal(struct replica *r, struct request_renew *renewal)
{
    renewal->write = (struct request_write){.head = renewal->write.head, .command = blob_try(1)};
    dkv_assert(renewal->write.command != NULL);
    renewal->write.command->bytes[0] = UINT8_MAX;
    replica__ask_write(r, &renewal->write);
}

bool replica_has_writes(const struct replica *replica)
{
    return replica->client->writes_count > 0;
}

/* --- as leader --- */

static void reserve_proposal(struct replica *r)
{
    if (r->client->proposal_cap > 0)
        return;
    r->client->proposal_cap = PROPOSAL_MAX;
    r->client->payloads = xreallocarray(NULL, PROPOSAL_MAX, sizeof(*r->client->payloads));
    r->client->proposed = xreallocarray(NULL, PROPOSAL_MAX, sizeof(*r->client->proposed));
}

static uint32_t collect(struct replica *r)
{
    uint32_t count = 0;

    for (struct list *at = r->client->writes_new.next;
         at != &r->client->writes_new && count < PROPOSAL_MAX; at = at->next) {
        struct request_write *write = container_of(at, struct request_write, head.link);

        r->client->proposed[count] = write;
        r->client->payloads[count++] = (struct raft_payload){
            .data = write->command->bytes, .len = write->command->len, .owner = write->command};
    }
    return count;
}

/* Deletes make room.  And the token of a client who fills the store must be revocable; all tokens together are
 * small. */
static bool may_use_reserve(const struct request_write *write)
{
    struct kv_command command;

    return kv_command_decode(write->command->bytes, write->command->len, &command) == DKV_OK &&
           (command.op == KV_OP_DELETE || (kv_key_is_own(command.key) && !command.is_old));
}

/* True if something is left to propose.  What a leader cannot apply would be done, and nobody would hear of
 * it: its deletes wait until it has handed over to a node that can. */
static bool refuse_for_space(struct replica *r)
{
    struct list *at = r->client->writes_new.next;
    bool takes_deletes;

    if (!replica__lacks_space(r))
        return true;
    takes_deletes = !replica__lacks_reserve(r) && (!r->storage_is_full || replica__has_heir(r));
    while (at != &r->client->writes_new) {
        struct request_write *write = container_of(at, struct request_write, head.link);

        at = at->next;
        if (!takes_deletes || !may_use_reserve(write))
            replica__fail_write(r, write, DKV_ENOSPC);
    }
    return !r->storage_is_full && !list_is_empty(&r->client->writes_new);
}

static void refuse_values(struct replica *r)
{
    struct list *at = r->client->writes_new.next;

    while (at != &r->client->writes_new) {
        struct request_write *write = container_of(at, struct request_write, head.link);
        struct kv_command command;

        at = at->next;
        if (kv_command_decode(write->command->bytes, write->command->len, &command) == DKV_OK &&
            command.op == KV_OP_PUT && !may_use_reserve(write))
            replica__fail_write(r, write, DKV_ENOSPC);
    }
}

/* Refuses the new writes that some member cannot read. */
static void refuse_unreadable(struct replica *r)
{
    struct list *at = r->client->writes_new.next;
    unsigned most = members__read_by_all(r);

    while (at != &r->client->writes_new) {
        struct request_write *write = container_of(at, struct request_write, head.link);

        at = at->next;
        if (kv_command_version(write->command->bytes, write->command->len) > most)
            replica__fail_write(r, write, DKV_ENOTSUP);
    }
}

static void propose_as_leader(struct replica *r)
{
    raft_index first = 0;
    raft_term term = 0;
    struct raft_event event = {.type = RAFT_PROPOSE};

    reserve_proposal(r);
    event.propose.payloads = r->client->payloads;
    event.propose.count = collect(r);
    event.propose.first_out = &first;
    event.propose.term_out = &term;
    if (replica__step(r, &event) != DKV_OK)
        return; /* they stay, and are tried again in the next turn, until their time is up */
    for (uint32_t i = 0; i < event.propose.count; i++) {
        struct request_write *write = r->client->proposed[i];

        list_remove(&write->head.link);
        pending_push(&r->client->pending, first + i, term, write);
    }
    phases_note(&r->client->phases, PHASE_PROPOSED, first + event.propose.count - 1, r->now_us);
    site_pass("leader.proposed");
    r->needs_turn = r->needs_turn || !list_is_empty(&r->client->writes_new);
}

static void expire_list(struct replica *r, struct list *writes, uint64_t now_us, int status);

static bool waits_for_identity(const struct replica *r)
{
    return (identity__is_founding(r) && !MUTANT(602)) || identity__must_wait(r);
}

void replica__propose(struct replica *r)
{
    if (replica_is_fenced(r))
        expire_list(r, &r->client->writes_new, UINT64_MAX, REQUEST_EFENCED);
    if (r->role == RAFT_LEADER)
        replica__refuse_outdated(r);
    if (list_is_empty(&r->client->writes_new))
        return;
    if (r->role == RAFT_LEADER && !refuse_for_space(r))
        return;
    if (r->role == RAFT_LEADER && replica__cannot_judge(r))
        return; /* it cannot judge them, and hands over */
    if (r->role == RAFT_LEADER && (replica__writes_wait_for_tokens(r) || waits_for_identity(r)))
        return;
    if (r->role == RAFT_LEADER && r->refuses_values != NULL)
        refuse_values(r);
    if (r->role == RAFT_LEADER) {
        refuse_unreadable(r);
        if (!list_is_empty(&r->client->writes_new))
            propose_as_leader(r);
        return;
    }
    replica__forward(r);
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
            replica__complete_write(r, s.write, DKV_OK, batch->results[MUTANT(81) ? 0 : i]);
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
            replica__fail_write(r, write, MUTANT(80) ? DKV_EUNAVAIL : DKV_EUNCERTAIN);
    }
}

/* --- ends --- */

/* http.request_timeout can become shorter while the node runs: a later write may have an earlier deadline. */
static void expire_list(struct replica *r, struct list *writes, uint64_t now_us, int status)
{
    struct list *at = writes->next;

    while (at != writes) {
        struct request_write *write = container_of(at, struct request_write, head.link);

        at = at->next;
        if (write->head.deadline_us <= now_us)
            replica__fail_write(r, write, status);
    }
}

static void expire_pending(struct replica *r, uint64_t now_us, int status)
{
    bool is_reported = false;

    for (size_t i = 0; i < r->client->pending.count; i++) {
        struct pending_slot *slot = pending_at(&r->client->pending, i);
        struct request_write *write = slot->write;

        if (write == NULL || write->head.deadline_us > now_us)
            continue;
        is_reported = is_reported || replica__tell_if_slow(r, write, slot->index);
        slot->write = NULL;
        replica__fail_write(r, write, status);
    }
}

/* Why this node has held back what was asked of it. */
static int held_for(const struct replica *r)
{
    if (r->role != RAFT_LEADER || replica__cannot_judge(r))
        return DKV_EUNAVAIL;
    if (r->storage_is_full)
        return DKV_ENOSPC;
    /* DKV_ENOMEM: too much is not committed yet. */
    return replica__writes_wait_for_tokens(r) || waits_for_identity(r) ? DKV_EUNAVAIL : DKV_ENOMEM;
}

void replica__expire_writes(struct replica *r)
{
    expire_list(r, &r->client->writes_new, r->now_us, held_for(r));
    replica__expire_forwarded(r, r->now_us);
    expire_pending(r, r->now_us, MUTANT(82) ? DKV_EUNAVAIL : DKV_EUNCERTAIN);
}

void replica__cancel_writes(struct replica *r)
{
    expire_list(r, &r->client->writes_new, UINT64_MAX, DKV_ECANCELED);
    replica__expire_forwarded(r, UINT64_MAX);
    expire_pending(r, UINT64_MAX, DKV_EUNCERTAIN);
}
