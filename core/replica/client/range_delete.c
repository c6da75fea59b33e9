/* A large range delete is answered when it is committed, before its values are read.
 *
 * The leader counts the keys first, and then proposes all steps together.  The count is their result
 * because no write comes between.  Later requests wait for all steps, so the leader gives up the count
 * when it gets another request, and the steps then take turns with the other writes. */
#include "replica/client/state.h"

#include "base/assert.h"
#include "base/site.h"
#include "replica/space.h"
#include "replica/time/api.h"

enum {
    LARGE_BYTES = 1 << 20,
    /* These limit how long the next request waits. */
    STEPS_MAX = 32,
    BYTES_MAX = 256 << 20
};

static bool can_apply(const struct replica *r)
{
    return !replica__lacks_valid_state(r) && !r->storage_is_full && r->refuses_values == NULL &&
           r->trouble[0] == '\0' && !r->is_stopping;
}

/* --- counting --- */

/* Moves *index over the ticks that follow it, which change no key. */
static bool log_ends_at(const struct replica *r, raft_index *index)
{
    SCRATCH struct raft_status status;

    raft_status(r->raft, &status);
    for (; *index < status.last; (*index)++) {
        const struct raft_entry *entry = raft_entry_at(r->raft, *index + 1);

        if (entry == NULL || entry->type != RAFT_ENTRY_DATA ||
            kv_command_peek_op(entry->data, entry->len) != KV_OP_TICK)
            return false;
    }
    return true;
}

static bool is_only_request(const struct replica *r)
{
    return r->client->writes_count == 1 && list_is_empty(&r->client->barriers_new) &&
           list_is_empty(&r->client->batches);
}

static bool may_go_on(struct replica *r, const struct request_write *write)
{
    struct range_delete *d = &r->client->range_delete;

    /* Release 0.4 cannot read the result. */
    return write->command == d->command && r->term == d->term && is_only_request(r) &&
           can_apply(r) && !replica__lacks_space(r) &&
           replica_common_version(r) >= KV_COMMAND_VERSION_5 &&
           r->now_us < write->accepted_us + r->config.limits.request_timeout_us / 4 &&
           log_ends_at(r, &d->index);
}

static void on_scanned(struct apply_job *job)
{
    struct replica *r = job->owner;

    r->client->range_delete.is_scanning = false;
    r->needs_turn = true;
}

static void scan(struct replica *r)
{
    struct range_delete *d = &r->client->range_delete;

    dkv_assert(!d->is_scanning);
    d->is_scanning = true;
    d->job =
        (struct apply_job){.kind = APPLY_COUNT, .done = on_scanned, .owner = r, .count = &d->count};
    r->config.ops->apply(r->config.ctx, &d->job);
}

void client__forget_count(struct replica *r)
{
    struct range_delete *d = &r->client->range_delete;

    kv_delete_count_fini(&d->count);
    blob_unref(d->command);
    d->command = NULL;
}

static bool begin_count(struct replica *r, const struct request_write *write)
{
    struct range_delete *d = &r->client->range_delete;
    struct kv_txn_op op;

    /* A write whose proposal was refused is not counted again. */
    if (d->is_scanning || !is_only_request(r) || write->command == d->command ||
        !kv_command_is_range_delete(write->command->bytes, write->command->len, &op))
        return false;
    /* A range that was too large is not counted again for each of its steps. */
    if (d->steps_to_skip > 0) {
        d->steps_to_skip--;
        return false;
    }
    client__forget_count(r);
    d->command = blob_ref(write->command);
    d->count.op = op;
    d->job.status = DKV_OK;
    d->term = r->term;
    d->index = r->state.index;
    return true;
}

static bool is_too_large(const struct kv_delete_count *count)
{
    return count->steps > (count->op.flags & KV_DELETE_STEP ? STEPS_MAX : 1) ||
           count->bytes > BYTES_MAX;
}

static bool is_large(const struct replica *r, const struct kv_delete_count *count)
{
    return count->bytes + count->keys * BUDGET_KEY >=
           (r->config.large_delete_bytes != 0 ? r->config.large_delete_bytes : LARGE_BYTES);
}

/* An error is left to the state machine, which meets it again. */
static int continue_count(struct replica *r, const struct request_write *write)
{
    struct range_delete *d = &r->client->range_delete;

    if (!may_go_on(r, write))
        return DKV_ECANCELED;
    if (d->is_scanning)
        return DKV_PENDING;
    if (d->job.status != DKV_OK)
        return d->job.status;
    if (is_too_large(&d->count)) {
        d->steps_to_skip = d->count.op.flags & KV_DELETE_STEP ? d->count.steps - 2 : 0;
        return DKV_ETOOBIG;
    }
    if (d->count.is_complete)
        return DKV_OK;
    scan(r);
    return DKV_PENDING;
}

/* The write waits for the last of its entries, and has its result already. */
static bool propose_steps(struct replica *r, struct request_write *write)
{
    const struct range_delete *d = &r->client->range_delete;
    raft_index first = 0, last = d->index + d->count.steps;
    struct raft_event event = {.type = RAFT_PROPOSE,
                               .propose = {.count = d->count.steps, .first_out = &first}};
    struct raft_payload payloads[STEPS_MAX];

    dkv_assert(d->count.steps > 0 && d->count.steps <= STEPS_MAX);
    for (uint32_t i = 0; i < d->count.steps; i++)
        payloads[i] = (struct raft_payload){
            .data = d->command->bytes, .len = d->command->len, .owner = d->command};
    if (time__propose(r, &event, payloads, &write->command) != DKV_OK)
        return false;
    dkv_assert(first == d->index + 1);
    write->result =
        (struct kv_result){kv_outcome_counted((uint32_t)d->count.keys), r->state.base + last};
    list_remove(&write->head.link);
    pending_push(&r->client->pending, last, raft_term_at(r->raft, last), write);
    phases_note(&r->client->phases, PHASE_PROPOSED, last, r->now_us);
    site_pass("leader.proposed");
    return true;
}

bool client__propose_range_delete(struct replica *r)
{
    struct request_write *write =
        container_of(r->client->writes_new.next, struct request_write, head.link);
    struct range_delete *d = &r->client->range_delete;
    int status;

    dkv_assert(r->role == RAFT_LEADER && !list_is_empty(&r->client->writes_new));
    if (!d->is_counting && !begin_count(r, write))
        return false;
    status = continue_count(r, write);
    d->is_counting = status == DKV_PENDING;
    return d->is_counting ||
           (status == DKV_OK && is_large(r, &d->count) && propose_steps(r, write));
}

/* --- the answer --- */

void client__acknowledge(struct replica *r, uint64_t revision)
{
    SCRATCH struct raft_status status;

    /* A follower gets the commit index with the result, and has not polled Raft since.  On a full
     * line the result may come first, and then the answer waits for the apply. */
    raft_status(r->raft, &status);
    /* Reads on this node will wait for the revision, so it must be near. */
    if (!can_apply(r) || revision > r->state.base + status.commit ||
        revision > kv_state_revision(&r->state) + STEPS_MAX + 1 ||
        revision < r->client->acknowledged)
        return;
    r->client->acknowledged = revision;
    if (r->config.header != NULL)
        r->config.header->acknowledged = revision;
}

bool client__lacks_acknowledged(const struct replica *r)
{
    return kv_state_revision(&r->state) < r->client->acknowledged;
}
