/* Locks have one holder, hand over in order and with one attempt, and leave nothing behind. */
#include "fixture.h"

#include "base/blob.h"
#include "service/lock/lock.h"
#include "service/lock/lock_lease.h"

enum { CLIENTS = 12, LONG_MS = 600000, WAIT_MS = 1000, GATE = 1 };

static struct client {
    struct caller caller;
    struct service_lock lock;
    int status; /* DKV_PENDING until it has ended */
} clients[CLIENTS];
static size_t client_count;

static void on_done(struct service_op *op, int status)
{
    container_of(op, struct client, caller.op)->status = status;
}

static struct client *client_new(const char *token)
{
    struct client *c = &clients[client_count++];

    assert_true(client_count <= CLIENTS);
    *c = (struct client){.lock = {.key = slice_of("lock")}, .status = DKV_PENDING};
    caller_admit(&c->caller, token);
    return c;
}

/* lease 0: with a TTL. */
static struct client *acquire(const char *token, uint64_t lease, uint64_t wait_ms)
{
    struct client *c = client_new(token);

    c->lock.lease = lease;
    c->lock.ttl_ms = lease == 0 ? LONG_MS : 0;
    c->lock.wait_ms = wait_ms;
    service_lock(&c->caller.op, &c->lock, on_done);
    settle();
    return c;
}

static int release(uint64_t fence)
{
    struct client *c = client_new("other");

    c->lock.fence = fence;
    service_unlock(&c->caller.op, &c->lock, on_done);
    settle();
    return c->status;
}

static void grant(uint64_t lease, const char *owner)
{
    (void)apply_ops(&(struct kv_txn_op){KV_TXN_GRANT, .lease = lease, .ttl_ms = LONG_MS}, 1, owner);
}

static uint64_t lease_count(void)
{
    return kv_machine_state(world.solo.host.machine)->leases;
}

/* Grants or revokes the gate (0) or a ticket, as another node would. */
static void change_queue(enum kv_txn_op_kind kind, uint64_t ticket)
{
    struct lock_name name;
    struct kv_txn_op op = {kind, .ttl_ms = LONG_MS};
    const struct kv_txn txn = {.caller = {name.owner, LOCK_OWNER_BYTES},
                               .block = {.then_ops = &op, .then_count = 1}};

    lock_name_init(&name, slice_of("lock"));
    op.lease = ticket != 0 ? lock_ticket_id(&name, ticket) : name.gate;
    (void)apply_txn(&txn);
}

static void test_nobody_overtakes_a_waiter_of_another_node(void **state)
{
    struct client *waiter;

    (void)state;
    change_queue(KV_TXN_GRANT, 0);
    change_queue(KV_TXN_GRANT, 9);
    assert_int_equal(acquire("app", 0, 0)->status, SERVICE_ELOCKED);
    waiter = acquire("app", 0, LONG_MS);
    change_queue(KV_TXN_GRANT, 1);
    settle();
    assert_int_equal(waiter->status, DKV_PENDING);
    change_queue(KV_TXN_REVOKE, 9);
    settle();
    assert_int_equal(waiter->status, DKV_OK);
    assert_int_equal(release(waiter->lock.fence), DKV_OK);
    assert_int_equal(acquire("app", 0, 0)->status, SERVICE_ELOCKED);
    change_queue(KV_TXN_REVOKE, 1);
    assert_int_equal(acquire("app", 0, 0)->status, DKV_OK);
}

static void test_an_uncontended_lock_takes_one_entry(void **state)
{
    (void)state;
    assert_int_equal(acquire("app", 0, LONG_MS)->status, DKV_OK);
    assert_int_equal(world.serving->asked[REQUEST_WRITE], 1);
    assert_int_equal(lease_count(), 1);
}

static void test_a_handover_takes_one_attempt(void **state)
{
    struct client *holder = acquire("app", 0, 0);
    struct client *first = acquire("app", 0, LONG_MS), *second = acquire("app", 0, WAIT_MS);

    (void)state;
    assert_int_equal(holder->status, DKV_OK);
    assert_int_equal(acquire("app", 0, 0)->status, SERVICE_ELOCKED);
    assert_int_equal(lease_count(), 1 + GATE + 2);
    world.serving->asked[REQUEST_WRITE] = 0;
    assert_int_equal(release(holder->lock.fence), DKV_OK);
    /* These are the release, the attempt and the revocation of its ticket. */
    assert_int_equal(world.serving->asked[REQUEST_WRITE], 3);
    assert_int_equal(first->status, DKV_OK);
    assert_true(first->lock.fence > holder->lock.fence);
    assert_int_equal(release(holder->lock.fence), SERVICE_ELOCK_GONE);
    assert_int_equal(second->status, DKV_PENDING);
    assert_int_equal(lease_count(), 1 + GATE + 1);
    run_ms(WAIT_MS + 500);
    assert_int_equal(second->status, SERVICE_ELOCKED);
    world.refuses_waiters = true;
    assert_int_equal(acquire("app", 0, LONG_MS)->status, SERVICE_ETOO_MANY_WAITING);
}

static void test_a_lease_gets_its_lock_again_but_only_for_its_owner(void **state)
{
    struct client *first, *repeated, *later;

    (void)state;
    grant(7, "app");
    (void)put("lock", "plain");
    first = acquire("app", 7, LONG_MS);
    repeated = acquire("app", 7, LONG_MS);
    (void)put("lock", NULL);
    settle();
    later = acquire("app", 7, 0);
    assert_int_equal(first->status, DKV_OK);
    assert_int_equal(repeated->status, DKV_OK);
    assert_int_equal(later->status, DKV_OK);
    assert_int_equal(repeated->lock.fence, first->lock.fence);
    assert_int_equal(later->lock.fence, first->lock.fence);
    assert_int_equal(acquire("other", 7, 0)->status, SERVICE_ENOT_OWNER);
    assert_int_equal(acquire("app", 8, LONG_MS)->status, SERVICE_ENO_LEASE);
}

static void test_waiters_that_cannot_take_the_lock_make_way(void **state)
{
    struct client *revoked, *without_lease, *last;

    (void)state;
    grant(7, "other");
    (void)put("lock", "plain");
    without_lease = acquire("other", 7, LONG_MS);
    revoked = acquire("app", 0, LONG_MS);
    last = acquire("other", 0, LONG_MS);
    (void)apply_ops(&(struct kv_txn_op){KV_TXN_REVOKE, .lease = 7}, 1, "other");
    (void)put("lock", NULL);
    turn();
    publish_tokens(NULL);
    settle();
    assert_int_equal(without_lease->status, SERVICE_ENO_LEASE);
    assert_int_equal(revoked->status, SERVICE_EUNAUTHENTICATED);
    assert_int_equal(last->status, DKV_OK);
}

static void test_a_client_that_leaves_during_its_attempt_keeps_nothing(void **state)
{
    struct client *gone, *next;

    (void)state;
    (void)put("lock", "plain");
    gone = acquire("app", 0, LONG_MS);
    next = acquire("app", 0, LONG_MS);
    (void)put("lock", NULL);
    while (!has_requests())
        turn();
    service_lock_abandon(&gone->lock);
    assert_int_equal(gone->status, DKV_PENDING);
    settle();
    assert_int_equal(gone->status, SERVICE_EGONE);
    assert_int_equal(next->status, DKV_OK);
    assert_int_equal(lease_count(), 1 + GATE);
}

static void test_a_deletion_that_has_left_the_window_is_not_missed(void **state)
{
    struct client *first, *second;

    (void)state;
    (void)put("lock", "plain");
    first = acquire("app", 0, LONG_MS);
    second = acquire("app", 0, LONG_MS);
    (void)put("lock", NULL);
    overflow_window();
    settle();
    assert_int_equal(first->status, DKV_OK);
    assert_int_equal(second->status, DKV_PENDING);
    assert_int_equal(release(first->lock.fence), DKV_OK);
    assert_int_equal(second->status, DKV_OK);
}

static void test_a_repetition_gets_the_first_answer(void **state)
{
    (void)state;
    /* The gate makes the two requests propose different transactions. */
    change_queue(KV_TXN_GRANT, 0);
    for (int i = 0; i < 2; i++) {
        struct client *c = client_new("app");

        c->lock.ttl_ms = LONG_MS;
        c->lock.idempotency_key = slice_of("once");
        service_lock(&c->caller.op, &c->lock, on_done);
        while (i == 0 && lease_count() == GATE) {
            turn();
            c->caller.has_left = world.serving->asked[REQUEST_WRITE] == 2 && has_requests();
            answer_requests();
        }
        settle();
        assert_int_equal(c->status, DKV_OK);
        assert_int_equal(c->lock.is_replayed, i == 1);
    }
    assert_int_equal(clients[1].lock.fence, clients[0].lock.fence);
    assert_int_equal(clients[1].lock.lease, clients[0].lock.lease);
    assert_int_equal(release(clients[1].lock.fence), DKV_OK);
    assert_int_equal(lease_count(), GATE);
}

static bool is_for_lock_queue(const struct blob *command)
{
    struct kv_command decoded;
    struct kv_txn *txn;
    bool is_internal;

    assert_int_equal(kv_command_decode(command->bytes, command->len, &decoded), DKV_OK);
    if (kv_txn_decode(decoded.payload, &txn) != DKV_OK)
        return false;
    is_internal = lock_lease_is_internal(&(struct kv_lease){.owner = txn->caller});
    free(txn);
    return is_internal;
}

/* The replica refuses a revoked token only if the write names the tokens that let it in. */
static bool check_tokens_revision(void *ctx, struct request *request)
{
    (void)ctx;
    if (request->kind == REQUEST_WRITE &&
        !is_for_lock_queue(container_of(request, struct request_write, head)->command))
        assert_int_equal(request->tokens_revision, world.tokens_revision);
    return false;
}

static int begin_test(void **state)
{
    client_count = 0;
    (void)setup(state);
    world.hooks->ask = check_tokens_revision;
    return 0;
}

static int end_test(void **state)
{
    service_drain(world.service);
    settle();
    for (size_t i = 0; i < client_count; i++) {
        service_op_close(&clients[i].caller.op);
        service_lock_fini(&clients[i].lock);
    }
    return teardown(state);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_nobody_overtakes_a_waiter_of_another_node),
        RUN(test_an_uncontended_lock_takes_one_entry),
        RUN(test_a_handover_takes_one_attempt),
        RUN(test_a_lease_gets_its_lock_again_but_only_for_its_owner),
        RUN(test_waiters_that_cannot_take_the_lock_make_way),
        RUN(test_a_client_that_leaves_during_its_attempt_keeps_nothing),
        RUN(test_a_deletion_that_has_left_the_window_is_not_missed),
        RUN(test_a_repetition_gets_the_first_answer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
