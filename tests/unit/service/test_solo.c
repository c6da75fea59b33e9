/* The simulated node that other tests stand on, and its hooks for faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "../../sim/solo.h"
#include "service/auth/rights.h"
#include "service/keys.h"
#include "service/txn/leases.h"

static const struct dkv_slice key = {"a", 1};
static const struct kv_command put = {.op = KV_OP_PUT, .key = {"a", 1}, .value = {"1", 1}};
static struct solo solo;
static struct service_op op;
static int status;

static struct service_credentials credentials(const struct service_op *of)
{
    (void)of;
    return (struct service_credentials){.kind = CREDENTIALS_TOKEN,
                                        .secret = {HOST_FIRST_TOKEN, strlen(HOST_FIRST_TOKEN)}};
}

static bool is_connected(const struct service_op *of)
{
    (void)of;
    return true;
}

static uint64_t age_us(const struct service_op *of)
{
    (void)of;
    return 0;
}

static void on_done(struct service_op *of, int result)
{
    (void)of;
    status = result;
}

static void begin(enum access_right right)
{
    static const struct service_front_end front_end = {
        .credentials = credentials, .is_connected = is_connected, .age_us = age_us};

    status = DKV_PENDING;
    service_op_init(&op, solo.host.serving.service, &front_end);
    op.is_write = right == ACCESS_WRITE;
    assert_int_equal(service_admit(&op, NEEDS_TOKEN), DKV_OK);
    assert_int_equal(service_authorize(&op, right, key), DKV_OK);
}

static int settled_status(void)
{
    solo_settle(&solo);
    return status;
}

static int get(void)
{
    begin(ACCESS_READ);
    service_get(&op, key, SERVICE_LINEARIZABLE, on_done);
    return settled_status();
}

static int setup(void **state)
{
    (void)state;
    solo_init(&solo, 1);
    solo.host.asks_for_tokens = true;
    (void)solo_start(&solo);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    solo_fini(&solo);
    return 0;
}

static void a_write_stops_at_each_hook(void **state)
{
    struct host_hooks *hooks = &solo.host.serving.hooks;
    uint64_t before = service_newest_revision(solo.host.serving.service);

    (void)state;
    hooks->holds_requests = hooks->holds_answers = true;
    begin(ACCESS_WRITE);
    service_write(&op, &put, on_done);
    assert_int_equal(settled_status(), DKV_PENDING);
    assert_int_equal(service_newest_revision(op.service), before);
    hooks->holds_requests = false;
    assert_int_equal(settled_status(), DKV_PENDING);
    assert_int_equal(service_newest_revision(op.service), before + 1);
    hooks->holds_answers = false;
    assert_int_equal(settled_status(), DKV_OK);
}

static void reads_fail_wait_and_end_with_the_node(void **state)
{
    struct host_hooks *hooks = &solo.host.serving.hooks;

    (void)state;
    (void)solo_put(&solo, key, "1");
    hooks->read_status = DKV_EUNAVAIL;
    assert_int_equal(get(), SERVICE_EAWAY);
    *hooks = (struct host_hooks){.holds_reads = true};
    assert_int_equal(get(), DKV_PENDING);
    solo_stop(&solo);
    assert_int_equal(status, DKV_ECANCELED);
    hooks->holds_reads = false;
    (void)solo_start(&solo);
    assert_int_equal(get(), DKV_OK);
}

static void tokens_come_from_the_log(void **state)
{
    uint64_t revision = solo_put_tokens(&solo, "{\"version\":1,\"tokens\":[]}");

    (void)state;
    solo_stop(&solo);
    assert_int_equal(access_table_revision(service_tokens(solo_start(&solo))), revision);
}

static uint64_t grant(void)
{
    struct service_lease lease = {.ttl_ms = 1000};

    begin(ACCESS_WRITE);
    service_lease_grant(&op, &lease, on_done);
    assert_int_equal(settled_status(), DKV_OK);
    service_lease_fini(&lease);
    return lease.id;
}

static void a_seed_gives_the_same_lease_which_expires_in_its_time(void **state)
{
    uint64_t id = grant();
    struct node_view view;

    (void)teardown(state);
    (void)setup(state);
    assert_int_equal(grant(), id);
    solo_run(&solo, 900000);
    service_node_view(op.service, &view);
    assert_int_equal(view.leases, 1);
    solo_run(&solo, 2000000);
    service_node_view(op.service, &view);
    assert_int_equal(view.leases, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_stops_at_each_hook, setup, teardown),
        cmocka_unit_test_setup_teardown(reads_fail_wait_and_end_with_the_node, setup, teardown),
        cmocka_unit_test_setup_teardown(tokens_come_from_the_log, setup, teardown),
        cmocka_unit_test_setup_teardown(a_seed_gives_the_same_lease_which_expires_in_its_time,
                                        setup, teardown)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
