/* Barriers: one ReadIndex round for all reads of a turn, then a wait for the local apply. */
#include "replica/client/state.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/site.h"
#include "replica/addon.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"
#include "replica/lease/api.h"
#include "replica/time/api.h"

static void complete(struct request_barrier *barrier, int status)
{
    list_remove(&barrier->head.link);
    request_answer(&barrier->head, status);
}

static bool is_fenced_off(const struct replica *r, const struct request_barrier *barrier)
{
    return replica_is_fenced(r) && !barrier->ignores_fence;
}

static void tell_time(const struct replica *r, struct request_barrier *barrier)
{
    barrier->clock_ms = lease__clock_ms(r);
    lease__read_ttl_clock(r, barrier);
}

/* A follower may learn of a fence only from the entries that the barrier waits for. */
static void pass(struct replica *r, struct request_barrier *barrier)
{
    if (hooks__ask(r, ADDON_AWAITS_CONTENT)) {
        complete(barrier, REQUEST_ERESTORING);
        return;
    }
    barrier->revision = r->state.base + r->state.index;
    tell_time(r, barrier);
    if (barrier->wants_ttl_clock && barrier->lacks_ttl_clock) {
        list_remove(&barrier->head.link);
        list_push(&r->client->barriers_without_clock, &barrier->head.link);
        return;
    }
    if (barrier->wants_ages)
        barrier->ages = lease__renewal_ages(r, kv_timer_of_lease(barrier->lease));
    complete(barrier, is_fenced_off(r, barrier) ? REQUEST_EFENCED : DKV_OK);
}

static void refuse_fenced(struct replica *r)
{
    FOR_EACH (request_barrier, barrier, &r->client->barriers_new, head.link) {
        if (is_fenced_off(r, barrier))
            complete(barrier, REQUEST_EFENCED);
    }
}

void replica__ask_barrier(struct replica *r, struct request_barrier *barrier)
{
    uint64_t wait_us = r->config.limits.request_timeout_us;

    if (barrier->is_local) {
        tell_time(r, barrier);
        request_answer(&barrier->head, DKV_OK);
        return;
    }
    if (barrier->wait_max_us != 0 && barrier->wait_max_us < wait_us)
        wait_us = barrier->wait_max_us;
    barrier->head.deadline_us = r->now_us + wait_us;
    list_push(&r->client->barriers_new, &barrier->head.link);
    r->needs_turn = true;
}

static void expire(const struct replica *r, struct list *barriers, uint64_t now_us, int status)
{
    FOR_EACH (request_barrier, barrier, barriers, head.link) {
        uint64_t grace_us = barrier->wait_max_us == 0 ? r->client->grace.us : 0;

        if (barrier->head.deadline_us + grace_us <= now_us)
            complete(barrier, status);
    }
}

void replica__ask_reads(struct replica *r)
{
    SCRATCH struct raft_event event;
    struct read_batch *batch;
    uint64_t clock_ms;

    if (!list_is_empty(&r->client->barriers_without_clock) && time__ttl_clock(r, &clock_ms))
        list_splice(&r->client->barriers_new, &r->client->barriers_without_clock);
    if (replica_is_fenced(r))
        refuse_fenced(r);
    if (r->lacks_content || r->is_damaged) { /* another node has it */
        expire(r, &r->client->barriers_new, UINT64_MAX, DKV_EUNAVAIL);
        return;
    }
    if (list_is_empty(&r->client->barriers_new) || r->leader == 0 ||
        r->now_us < r->client->reads_pause_us || identity__must_wait(r))
        return;
    batch = xmalloc(sizeof(*batch));
    batch->id = r->client->next_batch++;
    list_init(&batch->barriers);
    event = (struct raft_event){.type = RAFT_READ, .read.context = batch->id};
    if (replica__step(r, &event) != DKV_OK) {
        free(batch); /* the barriers stay and are asked again next turn, until their time is up */
        return;
    }
    list_splice(&batch->barriers, &r->client->barriers_new);
    list_push(&r->client->batches, &batch->link);
}

static struct read_batch *take_batch(struct replica *r, uint64_t id)
{
    FOR_EACH (read_batch, batch, &r->client->batches, link) {
        if (batch->id == id) {
            list_remove(&batch->link);
            return batch;
        }
    }
    return NULL;
}

/* Rounds are confirmed in order, so the index almost always belongs at the end. */
static void wait_for(struct replica *r, struct request_barrier *barrier)
{
    struct list *at = r->client->barriers_waiting.prev;

    while (at != &r->client->barriers_waiting &&
           container_of(at, struct request_barrier, head.link)->index > barrier->index)
        at = at->prev;
    list_insert_before(at->next, &barrier->head.link);
}

void replica__read_ready(struct replica *r, uint64_t id, raft_index index)
{
    struct read_batch *batch = take_batch(r, id);
    struct list *node;

    if (batch == NULL)
        return;
    if (r->role == RAFT_LEADER)
        site_pass("leader.read_granted");
    else
        site_pass("follower.read_granted");
    while ((node = list_pop(&batch->barriers)) != NULL) {
        struct request_barrier *barrier = container_of(node, struct request_barrier, head.link);

        barrier->index = index;
        if (barrier->only_confirms)
            complete(barrier, is_fenced_off(r, barrier) ? REQUEST_EFENCED : DKV_OK);
        else if (index <= r->state.index)
            pass(r, barrier);
        else
            wait_for(r, barrier);
    }
    free(batch);
}

/* A read has no effect, so it is simply asked again, with a new id, until its time is up; but not
 * at once of who has just refused. */
void replica__read_failed(struct replica *r, const struct raft_read_failed *failed)
{
    struct read_batch *batch = take_batch(r, failed->context);

    if (failed->why == RAFT_WHY_REFUSED || failed->why == RAFT_WHY_LIMIT)
        r->client->reads_pause_us = r->now_us + r->config.heartbeat_us;

    if (batch == NULL)
        return;
    list_splice(&r->client->barriers_new, &batch->barriers);
    free(batch);
}

void replica__release_barriers(struct replica *r)
{
    while (!list_is_empty(&r->client->barriers_waiting)) {
        struct request_barrier *first =
            container_of(r->client->barriers_waiting.next, struct request_barrier, head.link);

        if (first->index > r->state.index)
            return;
        pass(r, first);
    }
}

static void expire_all(struct replica *r, uint64_t now_us, int status)
{
    expire(r, &r->client->barriers_new, now_us, status);
    expire(r, &r->client->barriers_without_clock, now_us, status);
    expire(r, &r->client->barriers_waiting, now_us,
           status == DKV_EUNAVAIL ? DKV_EUNCERTAIN : status);
    FOR_EACH (read_batch, batch, &r->client->batches, link) {
        expire(r, &batch->barriers, now_us, status);
        if (list_is_empty(&batch->barriers)) {
            list_remove(&batch->link);
            free(batch);
        }
    }
}

void replica__expire_reads(struct replica *r)
{
    FOR_EACH (request_barrier, barrier, &r->client->barriers_waiting, head.link) {
        if (barrier->wait_max_us != 0 && barrier->head.deadline_us <= r->now_us)
            barrier->is_only_slow = r->client->grace.keeps_up && !replica__lacks_valid_state(r);
    }
    expire_all(r, r->now_us, DKV_EUNAVAIL);
}

void replica__refuse_reads(struct replica *r)
{
    expire(r, &r->client->barriers_waiting, UINT64_MAX, DKV_EUNAVAIL);
    expire_all(r, UINT64_MAX, DKV_EUNAVAIL);
}

void replica__cancel_reads(struct replica *r)
{
    expire_all(r, UINT64_MAX, DKV_ECANCELED);
}
