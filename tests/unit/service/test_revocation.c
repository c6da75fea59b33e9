/* A client that loses its rights while its request waits learns nothing about the state after that,
 * not even that something is absent.  Its token stays valid, so authentication alone is not enough. */
#include "fixture.h"

#include "service/backup.h"
#include "service/keys.h"
#include "service/lock/election.h"
#include "service/lock/lock.h"
#include "service/lock/lock_list.h"
#include "service/txn/leases.h"

enum { LEASE = 7, LONG_MS = 600000 };

static struct client {
    struct caller caller;
    struct service_list list;
    struct service_count count;
    struct service_txn txn;
    struct service_lease lease;
    struct service_lock lock;
    struct service_lock_list locks;
    struct service_campaign campaign;
    struct service_observer observer;
    struct service_watch watch;
    struct service_backup backup;
    int status; /* DKV_PENDING until it has ended */
} client;
static struct service_op *const op = &client.caller.op;

static void on_done(struct service_op *ended, int status)
{
    assert_ptr_equal(ended, op);
    assert_int_equal(client.status, DKV_PENDING);
    client.status = status;
}

static void lose_rights(void)
{
    assert_int_equal(client.status, DKV_PENDING);
    publish_tokens("\"allow read other/\"");
}

static void lose_rights_during_read(void)
{
    settle();
    assert_false(list_is_empty(&world.serving->reads));
    lose_rights();
}

static void expect_refusal(void)
{
    world.hooks->holds_reads = false;
    settle();
    assert_int_equal(client.status, SERVICE_EFORBIDDEN);
}

static void authorize_prefix(void)
{
    assert_int_equal(service_authorize_prefix(op, ACCESS_LIST, slice_of("")), DKV_OK);
    assert_int_equal(service_authorize_prefix(op, ACCESS_READ, slice_of("")), DKV_OK);
}

static void put_on_lease(const char *key)
{
    const struct kv_txn_op ops[] = {{.kind = KV_TXN_GRANT, .lease = LEASE, .ttl_ms = LONG_MS},
                                    {.kind = KV_TXN_PUT,
                                     .range = {.kind = KV_RANGE_KEY, .key = slice_of(key)},
                                     .value = slice_of("secret"),
                                     .lease = LEASE}};

    (void)apply_ops(ops, 2, "app");
}

/* --- keys --- */

static void a_get(void **state)
{
    (void)state;
    assert_int_equal(service_authorize(op, ACCESS_READ, slice_of("k")), DKV_OK);
    service_get(op, slice_of("k"), SERVICE_LINEARIZABLE, on_done);
    lose_rights_during_read();
    (void)put("k", "secret");
    expect_refusal();
}

/* A front end waits between the check and the read when it looks up the revision of a time. */
static void a_stale_get_at_a_later_revision(void **state)
{
    (void)state;
    assert_int_equal(service_authorize(op, ACCESS_READ, slice_of("k")), DKV_OK);
    lose_rights();
    service_get_at(op, slice_of("k"), put("k", "secret"), SERVICE_STALE, on_done);
    expect_refusal();
}

static void skip_key(struct service_list *list, struct dkv_slice key,
                     const struct kv_record *record)
{
    (void)list;
    (void)key;
    (void)record;
}

static void a_list_that_starts_again(void **state)
{
    (void)state;
    authorize_prefix();
    client.list = (struct service_list){.limit = 1, .item = skip_key};
    service_list(op, &client.list, SERVICE_LINEARIZABLE, on_done);
    lose_rights_during_read();
    overflow_window();
    overflow_window();
    expect_refusal();
}

static void a_count(void **state)
{
    (void)state;
    authorize_prefix();
    service_count(op, &client.count, SERVICE_LINEARIZABLE, on_done);
    answer_requests();
    lose_rights();
    expect_refusal();
}

/* The error would tell that the key has become large, or which branch a condition has chosen. */
static void a_transaction_whose_answer_is_too_large(void **state)
{
    enum { GETS = 64 };
    static const struct kv_txn_visitor visitor;
    static struct kv_txn_op gets[GETS];
    static char value[400000];

    (void)state;
    memset(value, 'v', sizeof(value) - 1);
    for (size_t i = 0; i < GETS; i++)
        gets[i] = (struct kv_txn_op){.kind = KV_TXN_GET, .range.key = slice_of("k")};
    client.txn = (struct service_txn){.txn.block = {.then_ops = gets, .then_count = GETS},
                                      .consistency = SERVICE_LINEARIZABLE,
                                      .visitor = &visitor};
    world.hooks->holds_requests = true;
    service_txn(op, &client.txn, on_done);
    lose_rights();
    (void)put("k", value);
    world.hooks->holds_requests = false;
    expect_refusal();
}

/* --- leases --- */

static void a_read_of_a_missing_lease(void **state)
{
    (void)state;
    client.lease.id = LEASE;
    service_lease_read(op, &client.lease, on_done);
    lose_rights();
    expect_refusal();
}

static void a_renewal_of_a_missing_lease(void **state)
{
    (void)state;
    client.lease.id = LEASE;
    service_lease_renew(op, &client.lease, on_done);
    lose_rights_during_read();
    expect_refusal();
}

static void reject_lease(struct service_lease *lease)
{
    (void)lease;
    fail();
}

static void an_empty_list_of_leases(void **state)
{
    (void)state;
    client.lease.item = reject_lease;
    service_lease_list(op, &client.lease, on_done);
    lose_rights();
    expect_refusal();
}

/* --- locks and elections --- */

static void a_lock_that_its_lease_holds_already(void **state)
{
    (void)state;
    put_on_lease("l");
    client.lock =
        (struct service_lock){.key = slice_of("l"), .value = slice_of("v"), .lease = LEASE};
    service_lock(op, &client.lock, on_done);
    lose_rights_during_read();
    expect_refusal();
}

static void skip_lock(struct service_lock_list *list, const struct lock_report *report)
{
    (void)list;
    (void)report;
}

static void a_list_of_locks(void **state)
{
    (void)state;
    authorize_prefix();
    client.locks.limit = 1;
    client.locks.item = skip_lock;
    service_lock_list(op, &client.locks, on_done);
    lose_rights_during_read();
    put_on_lease("e/7");
    expect_refusal();
}

static void campaign(void)
{
    client.campaign = (struct service_campaign){.prefix = slice_of("e/"),
                                                .key = slice_of("e/7"),
                                                .value = slice_of("v"),
                                                .lease = LEASE,
                                                .ttl_ms = LONG_MS};
    service_campaign(op, &client.campaign, on_done);
}

static void a_candidate_that_would_win(void **state)
{
    (void)state;
    campaign();
    lose_rights_during_read();
    expect_refusal();
}

static void a_candidate_whose_key_is_deleted(void **state)
{
    (void)state;
    world.hooks->holds_answers = true;
    campaign();
    settle();
    lose_rights();
    (void)put("e/7", NULL);
    world.hooks->holds_answers = false;
    expect_refusal();
}

static void an_observer_of_an_empty_election(void **state)
{
    (void)state;
    client.observer.prefix = slice_of("e/");
    service_observe(op, &client.observer, on_done);
    lose_rights();
    expect_refusal();
}

/* --- watches, which tell that nothing has changed --- */

static enum service_delivery reject_changes(struct service_watch *watch,
                                            struct service_changes *changes)
{
    (void)watch;
    (void)changes;
    fail();
    return SERVICE_TAKEN;
}

static void on_ended(struct service_watch *watch, int status)
{
    on_done(watch->op, status);
}

static void watch_until(uint64_t deadline_us)
{
    static const struct service_watch_ops ops = {.changes = reject_changes, .ended = on_ended};
    const struct service_watch_scope scope = {.keys = {.kind = KV_RANGE_KEY, .key = slice_of("k")},
                                              .deadline_us = deadline_us};

    client.watch = (struct service_watch){.op = op, .ops = &ops};
    assert_int_equal(service_watch_start(&client.watch, &scope, SOLO_BASE_REVISION), DKV_OK);
}

static void a_watch_at_its_deadline(void **state)
{
    (void)state;
    watch_until(service_now_us(world.service) + 1);
    lose_rights();
    run_ms(1000);
    expect_refusal();
}

static void a_watch_on_a_node_that_stops(void **state)
{
    (void)state;
    watch_until(0);
    lose_rights();
    service_drain(world.service);
    expect_refusal();
}

/* --- backups --- */

static void a_backup(void **state)
{
    (void)state;
    publish_tokens("\"allow admin *\"");
    assert_int_equal(service_admit(op, NEEDS_BACKUP), DKV_OK);
    service_backup_begin(op, &client.backup, SERVICE_STALE, on_done);
    lose_rights();
    expect_refusal();
    assert_false(client.backup.is_open);
}

static void a_backup_of_several_pieces(void **state)
{
    static char value[400000];
    struct rng rng;

    /* Compression must not fit them into one piece. */
    rng_init(&rng, 1);
    for (char key[] = "a"; key[0] < 'i'; key[0]++) {
        for (size_t i = 0; i + 1 < sizeof(value); i++)
            value[i] = (char)(1 + rng_below(&rng, 127));
        (void)put(key, value);
    }
    a_backup(state);
    assert_int_equal(client.backup.request.step, BACKUP_ABORT);
}

static int begin_test(void **state)
{
    (void)setup(state);
    client = (struct client){.status = DKV_PENDING};
    caller_admit(&client.caller, "app");
    world.hooks->holds_reads = true;
    return 0;
}

static int end_test(void **state)
{
    service_op_close(op);
    service_list_fini(&client.list);
    service_count_fini(&client.count);
    service_txn_fini(&client.txn);
    service_lease_fini(&client.lease);
    service_lock_fini(&client.lock);
    service_lock_list_fini(&client.locks);
    service_campaign_fini(&client.campaign);
    service_observer_fini(&client.observer);
    buf_fini(&client.backup.request.data);
    return teardown(state);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(a_get),
        RUN(a_stale_get_at_a_later_revision),
        RUN(a_list_that_starts_again),
        RUN(a_count),
        RUN(a_transaction_whose_answer_is_too_large),
        RUN(a_read_of_a_missing_lease),
        RUN(a_renewal_of_a_missing_lease),
        RUN(an_empty_list_of_leases),
        RUN(a_lock_that_its_lease_holds_already),
        RUN(a_list_of_locks),
        RUN(a_candidate_that_would_win),
        RUN(a_candidate_whose_key_is_deleted),
        RUN(an_observer_of_an_empty_election),
        RUN(a_watch_at_its_deadline),
        RUN(a_watch_on_a_node_that_stops),
        RUN(a_backup),
        RUN(a_backup_of_several_pieces),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
