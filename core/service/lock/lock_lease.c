#include "service/lock/lock_lease.h"

#include <stdlib.h>
#include <string.h>

#include "access/secret.h"
#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "kv/txn.h"
#include "service/backend.h"

enum {
    RENEW_US = LOCK_LEASE_TTL_MS * 1000 / 4,
    /* Many waiters must not crowd out the clients' writes. */
    IN_FLIGHT_MAX = 256
};

enum step { STEP_GRANT, STEP_RENEW, STEP_REVOKE, STEP_NONE };

struct lock_lease {
    struct lock_keeper *keeper;
    struct list link; /* empty while its request is in flight */
    struct lock_name name;
    uint64_t id, due_us;
    enum step next;
    bool is_refused;
    void (*refused)(void *ctx);
    void *ctx;
    struct request_renew request;
};

/* --- names --- */

void lock_name_init(struct lock_name *name, struct dkv_slice key)
{
    struct access_hash hash;

    access_hash_of(key, &hash);
    /* The ids that dkv chooses for clients have 63 bits. */
    name->gate = get_u64(hash.bytes) | UINT64_C(1) << 63;
    name->owner[0] = 0;
    memcpy(name->owner + 1, hash.bytes, LOCK_OWNER_BYTES - 1);
}

uint64_t lock_ticket_id(const struct lock_name *name, uint64_t random)
{
    uint64_t suffix = random & UINT64_MAX >> 8 * LOCK_ID_PREFIX_BYTES;

    return name->gate ^ (suffix != 0 ? suffix : 1);
}

bool lock_lease_is_internal(const struct kv_lease *lease)
{
    return lease->owner.len == LOCK_OWNER_BYTES && *(const uint8_t *)lease->owner.data == 0;
}

bool lock_has_ticket(const struct lock_name *name, const struct kv_lease *lease)
{
    return lock_lease_is_internal(lease) && lease->id != name->gate &&
           memcmp(lease->owner.data, name->owner, LOCK_OWNER_BYTES) == 0;
}

/* --- requests --- */

static void make_ready(struct lock_lease *lease)
{
    struct lock_keeper *keeper = lease->keeper;

    if (lease->next == STEP_NONE) {
        free(lease);
        return;
    }
    list_push(&keeper->ready, &lease->link);
    keeper->backend->turn_wanted(keeper->backend);
}

/* Chooses the next step, and says whether it is due at once. */
static bool advance(struct lock_lease *lease, int status)
{
    if (lease->next == STEP_REVOKE || lease->next == STEP_NONE)
        return true;
    lease->is_refused =
        lease->next == STEP_GRANT && (status == REQUEST_EDEADLINES || status == DKV_ENOSPC);
    if (lease->next == STEP_GRANT && status == DKV_OK) {
        lease->next = STEP_RENEW;
        /* A lease that was there before may be about to expire. */
        return kv_result_outcome(&lease->request.write.result) == KV_OUTCOME_LEASE_EXISTS;
    }
    if (status == DKV_ENOENT)
        lease->next = STEP_GRANT;
    return status == DKV_ENOENT;
}

static void on_answered(struct request *request)
{
    struct lock_lease *lease = container_of(request, struct lock_lease, request.write.head);
    struct lock_keeper *keeper = lease->keeper;

    dkv_assert(keeper->in_flight > 0 && list_is_empty(&lease->link));
    if (keeper->in_flight-- == IN_FLIGHT_MAX)
        keeper->backend->turn_wanted(keeper->backend);
    if (advance(lease, request->status)) {
        make_ready(lease);
        return;
    }
    lease->due_us = keeper->backend->now_us(keeper->backend) + RENEW_US;
    list_push(&keeper->resting, &lease->link);
    if (lease->is_refused && lease->refused != NULL)
        lease->refused(lease->ctx);
}

static int encode(const struct lock_lease *lease, struct blob **command_out)
{
    const struct kv_txn_op op = {.kind = lease->next == STEP_GRANT ? KV_TXN_GRANT : KV_TXN_REVOKE,
                                 .lease = lease->id,
                                 .ttl_ms = LOCK_LEASE_TTL_MS};
    const struct kv_txn txn = {.caller = {lease->name.owner, LOCK_OWNER_BYTES},
                               .block = {.then_ops = &op, .then_count = 1}};

    return kv_txn_encode(&txn, command_out);
}

static void ask(struct lock_keeper *keeper, struct list *from)
{
    struct lock_lease *lease = container_of(list_pop(from), struct lock_lease, link);
    struct request_write *write = &lease->request.write;
    int status = DKV_OK;

    dkv_assert(lease->next != STEP_NONE);
    lease->request = (struct request_renew){
        .write.head = {.kind = REQUEST_RENEW, .done = on_answered}, .lease = lease->id};
    if (lease->next != STEP_RENEW) {
        write->head.kind = REQUEST_WRITE;
        status = encode(lease, &write->command);
    }
    if (lease->next == STEP_REVOKE)
        lease->next = STEP_NONE;
    keeper->in_flight++;
    if (status == DKV_OK)
        keeper->backend->ops->ask(keeper->backend, &write->head);
    else
        request_answer(&write->head, status);
}

/* --- the keeper --- */

void lock_keeper_init(struct lock_keeper *keeper, struct service_backend *backend)
{
    *keeper = (struct lock_keeper){.backend = backend};
    list_init(&keeper->ready);
    list_init(&keeper->resting);
}

void lock_keeper_fini(struct lock_keeper *keeper)
{
    dkv_assert(keeper->in_flight == 0 && list_is_empty(&keeper->resting));
    FOR_EACH (lock_lease, lease, &keeper->ready, link)
        free(lease);
}

void lock_keeper_turn(struct lock_keeper *keeper, uint64_t now_us)
{
    while (keeper->in_flight < IN_FLIGHT_MAX && !list_is_empty(&keeper->ready))
        ask(keeper, &keeper->ready);
    while (keeper->in_flight < IN_FLIGHT_MAX && !list_is_empty(&keeper->resting) &&
           container_of(keeper->resting.next, struct lock_lease, link)->due_us <= now_us)
        ask(keeper, &keeper->resting);
}

struct lock_lease *lock_lease_open(struct lock_keeper *keeper, const struct lock_name *name,
                                   uint64_t id, void (*refused)(void *ctx), void *ctx)
{
    struct lock_lease *lease = xmalloc(sizeof(*lease));

    *lease = (struct lock_lease){.keeper = keeper,
                                 .name = *name,
                                 .id = id,
                                 .next = STEP_GRANT,
                                 .refused = refused,
                                 .ctx = ctx};
    make_ready(lease);
    return lease;
}

bool lock_lease_is_refused(const struct lock_lease *lease)
{
    return lease->is_refused;
}

void lock_lease_close(struct lock_lease *lease, bool revokes)
{
    dkv_assert(lease->next == STEP_GRANT || lease->next == STEP_RENEW);
    lease->next = revokes ? STEP_REVOKE : STEP_NONE;
    if (list_is_empty(&lease->link))
        return;
    list_remove(&lease->link);
    make_ready(lease);
}
