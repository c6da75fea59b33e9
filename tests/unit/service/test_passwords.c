/* The queue of passwords under a flood, with a backend that hashes when the test says so. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/mem.h"
#include "service/backend.h"
#include "service/auth/passwords.h"
#include "service/service.h"
#include "../../lib/system_backend.h"

enum { ADMITTED = 256, DELAYED = 1024 };

static struct {
    struct service_backend backend;
    struct service *service;
    struct service_hash *hash;
    unsigned open, refused, hashed, sweeps_wanted;
} world;

struct login {
    struct service_op op;
    struct service_password job;
};

static const char *peer(const struct service_op *op)
{
    (void)op;
    return "127.0.0.1";
}

static bool is_connected(const struct service_op *op)
{
    return !op->is_closed;
}

static uint64_t age_us(const struct service_op *op)
{
    (void)op;
    return 0;
}

static void release(struct service_op *op)
{
    world.open--;
    free(container_of(op, struct login, op));
}

static void on_derived(struct service_op *op, int status)
{
    if (status == DKV_OK)
        passwords__record(world.service, &container_of(op, struct login, op)->job, false);
    world.hashed += status == DKV_OK;
    world.refused += status == SERVICE_EPASSWORDS_BUSY;
    service_op_close(op);
}

static void submit(unsigned count, const char *user, bool may_linger)
{
    static const struct service_front_end front_end = {
        .peer = peer, .is_connected = is_connected, .age_us = age_us, .release = release};

    for (unsigned i = 0; i < count; i++) {
        struct login *login = xcalloc(1, sizeof(*login));

        login->job =
            (struct service_password){.user = user, .password = "wrong", .may_linger = may_linger};
        world.open++;
        service_op_init(&login->op, world.service, &front_end);
        passwords__derive(&login->op, &login->job, on_derived);
    }
}

static bool take_hash(struct service_backend *backend, struct service_hash *hash)
{
    (void)backend;
    world.hash = hash;
    return true;
}

static void on_sweep_wanted(struct service_backend *backend)
{
    (void)backend;
    world.sweeps_wanted++;
}

static unsigned hash_all(void)
{
    for (world.hashed = 0; world.hash != NULL;) {
        struct service_hash *hash = world.hash;

        world.hash = NULL;
        hash->is_derived = true;
        hash->done(hash);
    }
    return world.hashed;
}

static int setup(void **state)
{
    (void)state;
    world.backend = (struct service_backend){.hash = take_hash,
                                             .sweep_wanted = on_sweep_wanted,
                                             .reads_max = 512,
                                             .request_timeout_us = 1};
    world.service = system_service_new(&world.backend);
    world.hash = NULL;
    world.refused = world.sweeps_wanted = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    service_cancel(world.service);
    assert_int_equal(world.open, 0);
    service_free(&world.service);
    return 0;
}

static void test_a_bounded_number_of_refusals_waits_for_the_sweep(void **state)
{
    (void)state;
    submit(ADMITTED + 1, "app", false);
    assert_int_equal(world.refused, 1);
    submit(DELAYED + 1, "app", true);
    assert_int_equal(world.refused, 2);
    (void)service_sweep(world.service);
    assert_int_equal(world.refused, 2 + DELAYED);
    submit(1, "app", true);
    assert_int_equal(world.sweeps_wanted, 2);
}

static void test_an_overflow_pauses_only_those_who_keep_failing(void **state)
{
    (void)state;
    submit(ADMITTED + 1, "app", true);
    assert_int_equal(hash_all(), 1);
    submit(1, NULL, false); /* An admin sets a password. */
    assert_int_equal(hash_all(), 1);
    (void)service_sweep(world.service);
    assert_int_equal(hash_all(), ADMITTED - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_bounded_number_of_refusals_waits_for_the_sweep,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_overflow_pauses_only_those_who_keep_failing, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
