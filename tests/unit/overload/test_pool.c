/* The pools of four threads under one memory limit, on a simulated clock.
 *
 * In each round, every thread ends the requests that are due, and then admits those that wait, in
 * the order of their arrival.  The memory of the node is its data plus three copies of each request. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <cmocka.h>

#include "base/minmax.h"
#include "base/rng.h"
#include "base/slice.h"
#include "overload/warning.h"

#define MIB(n) (UINT64_C(n) << 20)

enum { THREADS = 4, CONNECTIONS_MAX = 256, COPIES = 3, ROUNDS = 3000 };
enum { ROUND_US = 2000, WORK_ROUNDS = 5, NEVER = ROUNDS + 1 };

/* It sends one request after another. */
struct connection {
    struct pool_holder *holder;
    struct pool *pool;
    uint64_t amount;
    unsigned work_rounds; /* for which a request holds its amount */
    size_t held;
    unsigned since, longest_wait, served;
};

static struct node {
    struct overload *overload;
    struct overload_thread threads[THREADS];
    struct pool pools[THREADS];
    struct connection connections[CONNECTIONS_MAX];
    size_t count;
    uint64_t data_bytes, peak_bytes, now_us;
    unsigned round;
} node;

static int setup(void **state)
{
    (void)state;
    node = (struct node){.overload = overload_new(MIB(256)), .data_bytes = MIB(170)};
    for (size_t i = 0; i < THREADS; i++) {
        overload_thread_init(&node.threads[i], node.overload);
        pool_init(&node.pools[i], POOL_BODIES, MIB(2));
    }
    return 0;
}

static void disconnect_last(void)
{
    struct connection *c = &node.connections[--node.count];

    pool_set(c->pool, c->holder, &c->held, 0);
    pool_holder_unref(c->holder);
}

static int teardown(void **state)
{
    (void)state;
    while (node.count > 0)
        disconnect_last();
    for (size_t i = 0; i < THREADS; i++) {
        assert_int_equal(node.pools[i].used + node.pools[i].clients + node.pools[i].holders, 0);
        overload_thread_fini(&node.threads[i]);
    }
    assert_int_equal(overload_pressure(node.overload)->in_flight[WORK_HTTP_BODIES], 0);
    overload_free(&node.overload);
    return 0;
}

/* The client's address is 192.0.2.`host`. */
static struct connection *connect_to(size_t thread, uint32_t host, uint64_t amount,
                                     unsigned work_rounds)
{
    const struct sockaddr_in from = {.sin_family = AF_INET,
                                     .sin_addr.s_addr = htonl(UINT32_C(0xc0000200) + host)};
    struct connection *c = &node.connections[node.count++];

    *c = (struct connection){
        .holder = pool_holder_new(&node.threads[thread], (const struct sockaddr *)&from),
        .pool = &node.pools[thread],
        .amount = amount,
        .work_rounds = work_rounds,
        .since = node.round};
    return c;
}

static uint64_t used_bytes(void)
{
    uint64_t bytes = node.data_bytes;

    for (size_t i = 0; i < THREADS; i++)
        bytes += COPIES * node.pools[i].used;
    return bytes;
}

static int by_arrival(const void *left, const void *right)
{
    const struct connection *a = *(struct connection *const *)left;
    const struct connection *b = *(struct connection *const *)right;

    if (a->since != b->since)
        return a->since < b->since ? -1 : 1;
    return a < b ? -1 : 1;
}

static void admit_waiting(struct connection **waiting, size_t count)
{
    bool is_behind_others = false;

    qsort((void *)waiting, count, sizeof(struct connection *), by_arrival);
    for (size_t i = 0; i < count; i++) {
        struct connection *c = waiting[i];
        const struct overload_request request = {.amount = c->amount,
                                                 .is_behind_others = is_behind_others};

        c->longest_wait = (unsigned)max_u64(c->longest_wait, node.round - c->since);
        if (!pool_admits_request(c->pool, c->holder, &request)) {
            is_behind_others = true;
            continue;
        }
        pool_set(c->pool, c->holder, &c->held, c->amount);
        c->since = node.round;
        c->served++;
    }
}

static void run_thread(size_t thread)
{
    struct connection *waiting[CONNECTIONS_MAX];
    size_t count = 0;

    pressure_begin_retry(&node.threads[thread].pressure);
    for (struct connection *c = node.connections; c < node.connections + node.count; c++) {
        if (c->pool != &node.pools[thread])
            continue;
        if (c->held > 0 && node.round >= c->since + c->work_rounds) {
            pool_set(c->pool, c->holder, &c->held, 0);
            c->since = node.round;
        }
        if (c->held == 0)
            waiting[count++] = c;
    }
    admit_waiting(waiting, count);
    pool_sweep(&node.pools[thread], node.now_us);
}

static void run(unsigned rounds)
{
    struct pressure *pressure = overload_pressure(node.overload);
    struct rng rng;

    rng_init(&rng, 1);
    for (unsigned end = node.round + rounds; node.round < end; node.round++) {
        uint64_t first = rng_below(&rng, THREADS);

        node.now_us += ROUND_US;
        if (pressure_take_sample_due(pressure, node.now_us))
            pressure_sample(pressure, used_bytes(), node.now_us);
        for (size_t i = 0; i < THREADS; i++)
            run_thread((first + i) % THREADS);
        node.peak_bytes = max_u64(node.peak_bytes, used_bytes());
    }
}

static void flood(uint32_t clients, uint64_t amount, unsigned work_rounds)
{
    for (uint32_t i = 0; i < 50 * THREADS; i++)
        (void)connect_to(i % THREADS, 1 + i / THREADS % clients, amount, work_rounds);
}

/* Each thread's pool would admit one such request, and four of them would kill the node. */
static void check_largest_requests(uint32_t clients)
{
    struct connection *small = connect_to(0, 200, 10000, WORK_ROUNDS);

    flood(clients, MIB(8), WORK_ROUNDS);
    run(ROUNDS);
    assert_true(node.peak_bytes < node.data_bytes + COPIES * MIB(9));
    assert_true(pressure_is_contested(overload_pressure(node.overload)));
    assert_int_equal(small->longest_wait, 0);
}

static void test_one_client_stays_within_the_memory(void **state)
{
    (void)state;
    check_largest_requests(1);
}

static void test_many_clients_stay_within_the_memory(void **state)
{
    (void)state;
    check_largest_requests(50);
}

static void test_no_thread_starves(void **state)
{
    (void)state;
    node.data_bytes = MIB(240);
    flood(1, MIB(2), WORK_ROUNDS);
    run(ROUNDS);
    for (size_t i = 0; i < node.count; i++)
        assert_true(node.connections[i].served > 0);
}

static void test_spare_memory_lets_all_threads_work(void **state)
{
    (void)state;
    node.data_bytes = MIB(60);
    flood(1, MIB(2), WORK_ROUNDS);
    run(100);
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(node.pools[i].used, MIB(2));
    assert_false(pressure_is_contested(overload_pressure(node.overload)));
}

static void test_slow_programs_stall_no_other_behind_their_proxy(void **state)
{
    struct connection *other;

    (void)state;
    node.data_bytes = MIB(160);
    node.pools[0].limit = MIB(24);
    for (int i = 0; i < 8; i++)
        (void)connect_to(0, 1, MIB(1), NEVER);
    other = connect_to(0, 1, MIB(1), WORK_ROUNDS);
    run(100);
    assert_int_equal(other->longest_wait, 0);
    assert_false(pressure_is_contested(overload_pressure(node.overload)));
}

static void test_a_value_passes_a_leak_on_any_thread(void **state)
{
    char text[OVERLOAD_WARNING_SIZE];

    (void)state;
    node.data_bytes = MIB(200);
    flood(1, MIB(8), NEVER);
    run(10);
    for (uint32_t i = 0; i < THREADS; i++) {
        struct connection *other = connect_to(i, 200, MIB(2), WORK_ROUNDS);

        run(300);
        assert_true(other->served > 0);
        assert_int_equal(other->longest_wait, 0);
        disconnect_last();
    }
    assert_true(node.peak_bytes <= node.data_bytes + COPIES * MIB(10));
    overload_describe_full(node.overload, node.now_us, sizeof(text), text);
    assert_non_null(strstr(text, "(http.max_bytes_in_flight), 192.0.2.1 holds the most"));
}

static void test_a_claim_ends_with_its_request(void **state)
{
    struct connection *first = connect_to(0, 1, MIB(8), NEVER);
    struct connection *second = connect_to(1, 1, MIB(8), NEVER);
    struct pressure_thread *waiter = &node.threads[1].pressure;

    (void)state;
    pressure_sample(overload_pressure(node.overload), node.data_bytes, 0);
    pool_set(first->pool, first->holder, &first->held, first->amount);
    assert_false(pool_admits(second->pool, second->holder, second->amount));
    pool_set(first->pool, first->holder, &first->held, 0);
    assert_false(pool_admits(first->pool, first->holder, first->amount));
    for (int retries = 0; retries < 2; retries++) {
        assert_true(pressure_must_retry(waiter));
        pressure_begin_retry(waiter);
    }
    assert_false(pressure_must_retry(waiter));
    assert_true(pool_admits(first->pool, first->holder, first->amount));
}

static void test_a_growing_request_waits_only_for_others(void **state)
{
    struct connection *first = connect_to(0, 1, MIB(16), NEVER);
    struct connection *second = connect_to(1, 1, MIB(1), NEVER);

    (void)state;
    pressure_sample(overload_pressure(node.overload), node.data_bytes, 0);
    for (struct connection *c = first; c <= second; c++) {
        const struct overload_request grown = {.begun = c->amount};

        c->pool->limit = MIB(24);
        pool_set(c->pool, c->holder, &c->held, c->amount);
        assert_int_equal(pool_admits_request(c->pool, c->holder, &grown), c == first);
    }
}

static void test_an_identity_takes_its_connection_to_another_client(void **state)
{
    struct connection *first = connect_to(0, 1, MIB(8), NEVER);
    struct connection *second = connect_to(0, 1, MIB(2), NEVER);

    (void)state;
    pool_set(first->pool, first->holder, &first->held, first->amount);
    assert_false(pool_admits(second->pool, second->holder, second->amount));
    assert_true(pool_holder_identify(first->holder, slice_of("leaker")));
    assert_int_equal(pool_client_held(first->pool, first->holder), MIB(8));
    assert_int_equal(pool_client_held(second->pool, second->holder), 0);
    assert_true(pool_admits(second->pool, second->holder, second->amount));
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_one_client_stays_within_the_memory),
        RUN(test_many_clients_stay_within_the_memory),
        RUN(test_no_thread_starves),
        RUN(test_spare_memory_lets_all_threads_work),
        RUN(test_slow_programs_stall_no_other_behind_their_proxy),
        RUN(test_a_value_passes_a_leak_on_any_thread),
        RUN(test_a_claim_ends_with_its_request),
        RUN(test_a_growing_request_waits_only_for_others),
        RUN(test_an_identity_takes_its_connection_to_another_client),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
