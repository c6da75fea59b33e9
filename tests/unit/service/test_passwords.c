/* The queue of passwords under a flood, with a backend that hashes when the test says so. */
#include "fixture.h"

#include "base/mem.h"
#include "service/auth/passwords.h"

enum { ADMITTED = 256, DELAYED = 1024 };

static struct {
    struct service_hash *hash;
    unsigned open, refused, hashed, sweeps_wanted;
    unsigned source; /* of the next logins */
    bool is_right;
} flood;

struct login {
    struct caller caller;
    struct service_password job;
};

static void release(struct caller *caller)
{
    flood.open--;
    free(container_of(caller, struct login, caller));
}

static void on_derived(struct service_op *op, int status)
{
    if (status == DKV_OK)
        passwords__record(world.service, &container_of(op, struct login, caller.op)->job,
                          flood.is_right);
    flood.hashed += status == DKV_OK;
    flood.refused += status == SERVICE_EPASSWORDS_BUSY;
    service_op_close(op);
}

static void submit(unsigned count, const char *user, bool may_linger)
{
    for (unsigned i = 0; i < count; i++) {
        struct login *login = xcalloc(1, sizeof(*login));

        login->job = (struct service_password){
            .user = user, .password = flood.is_right ? "right" : "wrong", .may_linger = may_linger};
        flood.open++;
        caller_open(&login->caller, (struct service_credentials){.certificate = ""});
        (void)snprintf(login->caller.address, sizeof(login->caller.address), "%u", flood.source);
        login->caller.release = release;
        passwords__derive(&login->caller.op, &login->job, on_derived);
    }
}

/* With bcrypt the flood would take a quarter of a minute. */
static bool take_hash(struct service_backend *backend, struct service_hash *hash)
{
    (void)backend;
    flood.hash = hash;
    return true;
}

static void on_sweep_wanted(struct service_backend *backend)
{
    (void)backend;
    flood.sweeps_wanted++;
}

static void hash_one(void)
{
    struct service_hash *hash = flood.hash;

    flood.hash = NULL;
    hash->is_derived = true;
    hash->job.done(&hash->job);
}

static unsigned hash_all(void)
{
    for (flood.hashed = 0; flood.hash != NULL;)
        hash_one();
    return flood.hashed;
}

static int begin_test(void **state)
{
    (void)setup(state);
    world.backend->hash = take_hash;
    world.backend->sweep_wanted = on_sweep_wanted;
    memset(&flood, 0, sizeof(flood));
    return 0;
}

static int end_test(void **state)
{
    (void)teardown(state);
    assert_int_equal(flood.open, 0);
    return 0;
}

static void test_a_bounded_number_of_refusals_waits_for_the_sweep(void **state)
{
    (void)state;
    submit(ADMITTED + 1, "app", false);
    assert_int_equal(flood.refused, 1);
    submit(DELAYED + 1, "app", true);
    assert_int_equal(flood.refused, 2);
    (void)service_sweep(world.service);
    assert_int_equal(flood.refused, 2 + DELAYED);
    submit(1, "app", true);
    assert_int_equal(flood.sweeps_wanted, 2);
}

static void test_a_slowed_source_gets_two_turns_a_second_and_holds_up_nobody(void **state)
{
    (void)state;
    submit(20, "app", false);
    assert_int_equal(hash_all(), 5);
    assert_int_equal(flood.open, 8);
    assert_int_equal(flood.refused, 7);
    submit(1, NULL, false); /* An admin sets a password. */
    submit(1, "other", false);
    assert_int_equal(hash_all(), 2);
    run_ms(1000);
    assert_true(service_sweep(world.service));
    assert_int_equal(hash_all(), 2);
}

static void expect_next_turn(unsigned source)
{
    flood.source = source;
    flood.is_right = true;
    submit(1, "root", false);
    flood.is_right = false;
    hash_one();
    assert_string_equal(flood.hash->input.password, "right");
}

static void test_a_clean_source_goes_before_many_that_were_never_checked(void **state)
{
    (void)state;
    for (flood.source = 1; flood.source <= 1000; flood.source++)
        submit(3, "root", false);
    expect_next_turn(0);
}

static void test_a_known_source_goes_before_many_that_try_once(void **state)
{
    (void)state;
    flood.is_right = true;
    submit(1, "root", false);
    hash_one();
    flood.is_right = false;
    for (flood.source = 1; flood.source <= 300; flood.source++)
        submit(1, "root", false);
    expect_next_turn(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_bounded_number_of_refusals_waits_for_the_sweep,
                                        begin_test, end_test),
        cmocka_unit_test_setup_teardown(
            test_a_slowed_source_gets_two_turns_a_second_and_holds_up_nobody, begin_test, end_test),
        cmocka_unit_test_setup_teardown(
            test_a_clean_source_goes_before_many_that_were_never_checked, begin_test, end_test),
        cmocka_unit_test_setup_teardown(test_a_known_source_goes_before_many_that_try_once,
                                        begin_test, end_test),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
