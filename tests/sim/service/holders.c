/* Lockers and candidates.  They acquire, keep their lease alive, and release or vanish.
 *
 * Some lockers ask as etcd's clients do, for the same names.  Between their turns, lockers write to
 * the locks of others and delete the prefix of all locks.
 *
 * A client relies on its lock for as long as its lease was promised to live, by the fastest clock.
 * Only a restore may break that promise. */
#include <stdio.h>

#include "../model.h"
#include "actors.h"
#include "service/keys.h"
#include "service/lock/election.h"
#include "service/lock/lock.h"
#include "service/txn/leases.h"

enum { ELECTION = LOCKS, LOOK_US = 100 * 1000, LONG_WAIT_MS = 60 * 1000 };

enum phase { PHASE_IDLE, PHASE_GRANTING, PHASE_ACQUIRING, PHASE_HOLDING, PHASE_RELEASING };
enum way { WAY_OWN_LEASE, WAY_TTL, WAY_TICKET, WAY_CANDIDATE, WAY_IDEMPOTENT };

/* What a client knows of one acquisition. */
struct claim {
    uint64_t number;
    uint32_t what; /* the number of a lock, or ELECTION */
    enum way way;
    char key[KEY_NAME_SIZE], ticket[KEY_NAME_SIZE];
    char prefix[sizeof("l/0/")]; /* of a candidate; empty for others */
    uint64_t lease, ttl_ms, fence;
    uint64_t since, asked_us; /* of its first request */
    uint64_t promised_us;     /* by model_now_us */
};

struct holder_call {
    struct call call;
    struct claim claim;
    struct service_lock lock;
    struct service_campaign campaign;
    struct service_lease lease;
    struct service_delete removal;
};

struct holder {
    struct actor actor;
    enum phase phase;
    struct claim claim;
    struct holder_call *call; /* that it waits for */
    uint64_t renews_us, releases_us;
    bool is_lease_gone, has_had_turn;
};

static struct holder_call *call_of(const struct service_op *op)
{
    return container_of(op, struct holder_call, call.op);
}

static struct holder *holder_of(const struct holder_call *c)
{
    return container_of(c->call.actor, struct holder, actor);
}

/* --- the checks --- */

static bool relies(const struct holder *h)
{
    const struct world *w = h->actor.world;

    return h->phase == PHASE_HOLDING && model_now_us(w) < h->claim.promised_us &&
           !changes_have_restore(w, h->claim.since, NEVER);
}

static bool is_candidate(const struct claim *claim)
{
    return claim->prefix[0] != '\0';
}

static bool has_own_lease(const struct claim *claim)
{
    return claim->way == WAY_OWN_LEASE || claim->way == WAY_CANDIDATE;
}

static struct kv_range keys_of(const struct claim *claim)
{
    return is_candidate(claim) ? prefix_range(claim->prefix) : key_range(claim->key);
}

static void check_alone(const struct holder *h, uint32_t node)
{
    struct world *w = h->actor.world;
    const struct kv_range keys = keys_of(&h->claim);
    uint64_t *newest_fence = &w->actors->fences[h->claim.what];
    struct key_state owner;

    if (!relies(h))
        return;
    for (uint32_t i = 0; i < w->actors->count; i++) {
        const struct actor *a = w->actors->all[i];
        const struct holder *other;

        if (a == &h->actor || a->role != h->actor.role)
            continue;
        other = container_of(a, const struct holder, actor);
        if (other->claim.what == h->claim.what && relies(other))
            world_fail(w, node, "S-4: both %s and %s hold %s", a->name, h->actor.name,
                       h->claim.what == ELECTION ? "the leadership" : h->claim.key);
    }
    owner = changes_oldest_at(w, &keys, NEVER);
    if (owner.lease != h->claim.lease)
        world_fail(w, node, "S-4: %s relies on %s, and the log has \"%s\" with another lease",
                   h->actor.name, h->claim.key, owner.name);
    if (h->claim.fence < *newest_fence)
        world_fail(w, node, "S-5: the fencing token of %s falls from %llu to %llu", h->claim.key,
                   U(*newest_fence), U(h->claim.fence));
    w->judged[JUDGED_FENCES] += h->claim.fence > *newest_fence;
    *newest_fence = h->claim.fence;
    w->judged[h->claim.what == ELECTION ? JUDGED_LEADERS : JUDGED_HOLDERS]++;
}

/* Also for a client that has left.  `revision` is the one at which the answer says that it held. */
static void check_acquired(const struct holder_call *c, uint64_t revision)
{
    const struct claim *claim = &c->claim;
    const struct kv_range keys = keys_of(claim);
    struct world *w = c->call.actor->world;
    struct key_state owner = changes_oldest_at(w, &keys, revision);

    if (strcmp(owner.name, claim->key) != 0 || owner.lease != claim->lease ||
        owner.created != claim->fence || claim->fence <= claim->since)
        world_fail(w, c->call.node->number,
                   "S-5: %s gets %s with the fencing token %llu; at revision %llu the log has "
                   "\"%s\" with %llu",
                   c->call.actor->name, claim->key, U(claim->fence), U(revision), owner.name,
                   U(owner.created));
    if (is_candidate(claim))
        call_check_rights(&c->call, service_newest_revision(c->call.op.service), "the leadership");
    else if (claim->fence > c->call.since && claim->way == WAY_TTL)
        call_check_write_rights(&c->call, claim->fence, "a lock");
}

/* --- answers --- */

static void fini(struct call *call)
{
    struct holder_call *c = call_of(&call->op);

    service_lock_fini(&c->lock);
    service_campaign_fini(&c->campaign);
    service_lease_fini(&c->lease);
    service_txn_fini(&c->removal.step);
}

/* False: the client no longer waits for it. */
static bool take_call(struct holder_call *c)
{
    struct holder *h = holder_of(c);

    if (h->call != c)
        return false;
    h->call = NULL;
    actor_wake(&h->actor, 1 + world_chance(h->actor.world, LOOK_US / 4));
    return true;
}

static void on_granted(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);
    struct holder *h = holder_of(c);

    status = call_answer(&c->call, "grant answered", status);
    if (take_call(c) && status == DKV_OK) {
        h->claim.lease = h->actor.lease = c->lease.id;
        h->claim.promised_us = c->call.asked_us + 1000 * h->claim.ttl_ms;
        h->phase = PHASE_ACQUIRING;
        if (h->claim.way == WAY_CANDIDATE)
            (void)snprintf(h->claim.key, sizeof(h->claim.key), "%s%llx", h->claim.prefix,
                           U(c->lease.id));
    }
    service_op_close(op);
}

static void on_renewed(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);
    struct holder *h = holder_of(c);
    uint64_t promised_us = c->call.asked_us + 1000 * c->claim.ttl_ms;

    status = call_answer(&c->call, "renewal answered", status);
    if (c->claim.number == h->claim.number) {
        h->is_lease_gone = h->is_lease_gone || status == SERVICE_ENO_LEASE;
        if (status == DKV_OK && promised_us > h->claim.promised_us)
            h->claim.promised_us = promised_us;
        check_alone(h, c->call.node->number);
    }
    service_op_close(op);
}

static void begin_to_hold(struct holder *h, const struct holder_call *c)
{
    struct world *w = h->actor.world;

    h->claim.fence = c->claim.fence;
    h->claim.lease = h->actor.lease = c->claim.lease;
    if (!has_own_lease(&h->claim))
        h->claim.promised_us = h->claim.asked_us + 1000 * h->claim.ttl_ms;
    h->phase = PHASE_HOLDING;
    h->releases_us = w->now_us + world_chance(w, actor_dares(&h->actor, 8) ? 4000000 : 300000);
    w->judged[JUDGED_TURNS] += w->is_healed && !h->has_had_turn;
    h->has_had_turn = w->is_healed;
    check_alone(h, c->call.node->number);
}

/* Only a request that names its acquisition can be repeated. */
static void after_failure(struct holder *h, int status)
{
    bool is_final = status == SERVICE_ENO_LEASE || status == SERVICE_ECANDIDATE_GONE ||
                    (status == SERVICE_ELOCKED && h->claim.way == WAY_IDEMPOTENT);

    if (is_final || h->claim.way == WAY_TTL || actor_dares(&h->actor, 4))
        h->phase = PHASE_IDLE;
}

static void on_acquired(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);
    bool is_lock = !is_candidate(&c->claim);

    status = call_answer(&c->call, is_lock ? "lock answered" : "campaign answered", status);
    c->call.actor->world->judged[JUDGED_NAMES_TAKEN] += status == SERVICE_ENAME_TAKEN;
    if (status == DKV_OK) {
        c->claim.fence = is_lock ? c->lock.fence : c->campaign.create_revision;
        c->claim.lease = is_lock ? c->lock.lease : c->claim.lease;
        world_note(c->call.actor->world, c->call.node->number, "acquired", c->call.actor->number,
                   c->claim.fence);
    }
    if (take_call(c)) {
        if (status == DKV_OK)
            begin_to_hold(holder_of(c), c);
        else
            after_failure(holder_of(c), status);
    }
    if (status == DKV_OK)
        check_acquired(c, is_lock ? c->claim.fence : c->campaign.revision);
    service_op_close(op);
}

static void on_released(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);

    status = call_answer(&c->call, "release answered", status);
    if (take_call(c) && (status == DKV_OK || status == SERVICE_ELOCK_GONE ||
                         status == SERVICE_ENO_LEASE || world_chance(c->call.actor->world, 2) == 0))
        holder_of(c)->phase = PHASE_IDLE;
    service_op_close(op);
}

/* The key exists only as a lock, so the put must never succeed. */
static void on_put(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);
    struct world *w = c->call.actor->world;

    status = call_answer(&c->call, "put on a lock answered", status);
    if (status == DKV_OK && kv_result_outcome(service_write_result(op)) != KV_OUTCOME_CONDITION)
        world_fail(w, c->call.node->number, "S-4: a put has taken %s off its lease", c->claim.key);
    w->judged[JUDGED_REFUSED_PUTS] += status == SERVICE_ELOCK_HELD;
    (void)take_call(c);
    service_op_close(op);
}

static void on_deleted(struct service_op *op, int status)
{
    struct holder_call *c = call_of(op);
    struct world *w = c->call.actor->world;

    if (call_answer(&c->call, "delete of all locks answered", status) == DKV_OK &&
        c->removal.deleted > 0)
        world_fail(w, c->call.node->number, "S-4: the delete of a prefix has ended a lock");
    w->judged[JUDGED_LOCKS_LEFT] += c->removal.locks_left;
    (void)take_call(c);
    service_op_close(op);
}

/* --- requests --- */

static void start_put(struct holder_call *c)
{
    struct world *w = c->call.actor->world;
    const struct kv_range locks = prefix_range("l/");
    struct key_state held = changes_oldest_at(w, &locks, NEVER);
    struct kv_command put = {.op = KV_OP_PUT, .flags = KV_IF_EXISTS, .value = slice_of("data")};
    int status;

    (void)snprintf(c->claim.key, sizeof(c->claim.key), "%s",
                   held.revision != 0 ? held.name : "l/0");
    put.key = slice_of(c->claim.key);
    c->call.op.is_write = true;
    status = service_authorize(&c->call.op, ACCESS_WRITE, put.key);
    if (status == DKV_OK)
        service_write(&c->call.op, &put, on_put);
    else
        on_put(&c->call.op, status);
}

/* A node protects candidates from a range only once it has applied an entry of their version. */
static void start_delete(struct holder_call *c)
{
    c->removal.range = prefix_range("l/");
    if (c->call.node->host->serving.header.protects_locks)
        service_delete_range(&c->call.op, &c->removal, on_deleted);
    else
        start_put(c);
}

static void start_lock(struct holder_call *c)
{
    struct actor *a = c->call.actor;
    const struct claim *claim = &c->claim;

    c->lock = (struct service_lock){.key = slice_of(claim->key), .value = slice_of(a->name)};
    if (claim->way == WAY_OWN_LEASE)
        c->lock.lease = claim->lease;
    else
        c->lock.ttl_ms = claim->ttl_ms;
    if (claim->way == WAY_IDEMPOTENT)
        c->lock.idempotency_key = slice_of(claim->ticket);
    else
        c->lock.wait_ms = actor_dares(a, 2) ? world_chance(a->world, 2000) : LONG_WAIT_MS;
    if (claim->way == WAY_TICKET) {
        c->lock.ticket = slice_of(claim->ticket);
        c->lock.keeps_ticket = true;
    }
    service_lock(&c->call.op, &c->lock, on_acquired);
}

static void start_campaign(struct holder_call *c)
{
    c->campaign = (struct service_campaign){.prefix = slice_of(c->claim.prefix),
                                            .key = slice_of(c->claim.key),
                                            .value = slice_of(c->call.actor->name),
                                            .lease = c->claim.lease};
    call_race_revocation(&c->call, DELAY_READS, 4);
    service_campaign(&c->call.op, &c->campaign, on_acquired);
}

static void start_grant(struct holder_call *c)
{
    c->lease.ttl_ms = c->claim.ttl_ms;
    service_lease_grant(&c->call.op, &c->lease, on_granted);
}

static void start_renewal(struct holder_call *c)
{
    c->lease.id = c->claim.lease;
    service_lease_renew(&c->call.op, &c->lease, on_renewed);
}

static void start_release(struct holder_call *c)
{
    if (is_candidate(&c->claim) || world_chance(c->call.actor->world, 4) == 0) {
        c->lease.id = c->claim.lease;
        service_lease_revoke(&c->call.op, &c->lease, on_released);
        return;
    }
    c->lock = (struct service_lock){.key = slice_of(c->claim.key), .fence = c->claim.fence};
    service_unlock(&c->call.op, &c->lock, on_released);
}

static void ask(struct holder *h, void (*start)(struct holder_call *c))
{
    struct holder_call *c = call_open(&h->actor, sizeof(*c), NEEDS_TOKEN, fini);
    struct node *n;

    if (c == NULL)
        return;
    n = c->call.node;
    c->claim = h->claim;
    if (start != start_renewal) {
        h->call = c;
        world_note(n->world, n->number, "holder asks in phase", h->actor.number, h->phase);
    }
    start(c);
    node_touched(n);
}

/* The request goes on without its client, and its answer is judged all the same. */
static void leave(struct holder *h)
{
    struct holder_call *c = h->call;
    struct node *n = c->call.node;

    h->call = NULL;
    c->call.has_left = true;
    world_note(n->world, n->number, "holder leaves", h->actor.number, h->phase);
    if (h->phase != PHASE_ACQUIRING)
        return;
    after_failure(h, h->is_lease_gone ? SERVICE_ENO_LEASE : SERVICE_EGONE);
    if (is_candidate(&c->claim))
        service_campaign_abandon(&c->campaign);
    else
        service_lock_abandon(&c->lock);
    node_touched(n);
}

/* --- the client --- */

static void choose_claim(struct holder *h)
{
    struct actor *a = &h->actor;
    struct world *w = a->world;
    struct claim *claim = &h->claim;
    uint32_t number = (uint32_t)claim->number + 1;

    *claim = (struct claim){.number = number,
                            .what = ELECTION,
                            .prefix = "e/",
                            .ttl_ms = 1000 + world_chance(w, 2000),
                            .since = changes_revision(w),
                            .asked_us = model_now_us(w)};
    (void)snprintf(claim->ticket, sizeof(claim->ticket), "%u", number);
    (void)snprintf(claim->key, sizeof(claim->key), "e/%u.%u", a->number % 100, number % 1000000);
    if (a->role == &locker_role) {
        claim->what = world_chance(w, 4) == 0;
        claim->way = (enum way)world_chance(w, WAY_IDEMPOTENT);
        if (!world_has_few_deadlines(w) && actor_dares(a, 8))
            claim->way = WAY_IDEMPOTENT;
        (void)snprintf(claim->key, sizeof(claim->key), "l/%u", claim->what);
        (void)snprintf(claim->prefix, sizeof(claim->prefix), "%s",
                       claim->way != WAY_CANDIDATE ? ""
                       : claim->what == 0          ? "l/0/"
                                                   : "l/1/");
    }
    h->phase = has_own_lease(claim) ? PHASE_GRANTING : PHASE_ACQUIRING;
    h->is_lease_gone = false;
    h->renews_us = w->now_us + 1000 * claim->ttl_ms / 3;
}

static void stop_holding(struct holder *h)
{
    check_alone(h, 0);
    h->phase = actor_dares(&h->actor, 8) ? PHASE_IDLE : PHASE_RELEASING;
}

static void act(struct actor *a)
{
    struct holder *h = container_of(a, struct holder, actor);
    struct world *w = a->world;

    actor_wake(a, LOOK_US / 2 + world_chance(w, LOOK_US));
    if (h->phase == PHASE_IDLE && h->call == NULL) {
        a->is_done = h->has_had_turn && actor_may_leave(a);
        if (a->is_done)
            return;
        if (world_chance(w, 4) == 0)
            choose_claim(h);
        else if (a->role == &locker_role && world_chance(w, 4) == 0)
            ask(h, world_chance(w, 2) == 0 ? start_put : start_delete);
    }
    if (h->phase == PHASE_HOLDING && (w->now_us >= h->releases_us || h->is_lease_gone))
        stop_holding(h);
    if ((h->phase == PHASE_ACQUIRING || h->phase == PHASE_HOLDING) && h->claim.lease != 0 &&
        w->now_us >= h->renews_us) {
        h->renews_us = w->now_us + 1000 * h->claim.ttl_ms / 3;
        ask(h, start_renewal);
    }
    if (h->call != NULL) {
        if (actor_dares(a, 24) && call_reach(&h->call->call))
            leave(h);
    } else if (h->phase == PHASE_GRANTING) {
        ask(h, start_grant);
    } else if (h->phase == PHASE_ACQUIRING) {
        ask(h, is_candidate(&h->claim) ? start_campaign : start_lock);
    } else if (h->phase == PHASE_RELEASING) {
        ask(h, start_release);
    }
}

const struct role locker_role = {"locker", sizeof(struct holder), act, false};
const struct role candidate_role = {"candidate", sizeof(struct holder), act, false};
