/* The table of deadlines against a plain array. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "replica/lease/timers.h"

enum { IDS = 600 };

/* Leases and receipts with equal ids are different timers. */
static struct kv_timer timer_of(uint64_t i)
{
    struct kv_timer timer = kv_timer_of_lease(1 + i / 2);

    timer.kind = i % 2 == 0 ? KV_TIMER_LEASE : KV_TIMER_RECEIPT;
    return timer;
}

static uint64_t number_of(struct kv_timer timer)
{
    bool is_receipt = timer.kind == KV_TIMER_RECEIPT;

    timer.kind = KV_TIMER_LEASE;
    return 2 * (kv_timer_lease(&timer) - 1) + is_receipt;
}

static void assert_equal(const struct timers *t, const uint64_t *deadlines, uint64_t clock_ms)
{
    struct kv_timer due[IDS];
    bool is_given[IDS] = {false};
    size_t count = timers_due(t, clock_ms, due, IDS);

    for (size_t i = 0; i < count; i++) {
        assert_false(is_given[number_of(due[i])]);
        assert_true(deadlines[number_of(due[i])] >= deadlines[number_of(due[0])]);
        is_given[number_of(due[i])] = true;
    }
    for (uint64_t i = 0; i < IDS; i++) {
        struct kv_timer timer = timer_of(i);
        const struct timer_node *node = timers_find(t, &timer);

        assert_int_equal(node == NULL ? 0 : node->deadline_ms, deadlines[i]);
        assert_true(node == NULL ||
                    (t->heap != NULL && &t->nodes[t->heap[node->slot].node] == node));
        assert_true(node == NULL || node->ttl_ms == i);
        assert_int_equal(is_given[i], node != NULL && deadlines[i] < clock_ms);
    }
    assert_int_equal(timers_has_due(t, clock_ms), count > 0);
    assert_int_equal(timers_due(t, clock_ms, due, 5), count < 5 ? count : 5);
}

static void test_the_table_follows_an_array_while_it_grows_and_shrinks(void **state)
{
    struct timers t = {.hash_key = {1, 2}};
    uint64_t deadlines[IDS] = {0};
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (unsigned step = 0; step < 40000; step++) {
        uint64_t i = rng_below(&rng, IDS);
        struct kv_timer timer = timer_of(i);
        bool is_growing = step / 10000 % 2 == 0;

        if (is_growing && rng_below(&rng, 8) != 0) {
            deadlines[i] = 1 + rng_below(&rng, 1000);
            timers_set(&t, &timer, deadlines[i], i);
        } else if (deadlines[i] != 0) {
            deadlines[i] = 0;
            timers_remove(&t, timers_find(&t, &timer));
        }
        if (step % 100 == 0)
            assert_equal(&t, deadlines, rng_below(&rng, 1100));
    }
    assert_int_equal(t.count, 0);
    assert_true(t.cap < IDS / 4);
    timers_clear(&t);
    assert_equal(&t, deadlines, UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_table_follows_an_array_while_it_grows_and_shrinks),
    };

    return cmocka_run_group_tests_name("timers", tests, NULL, NULL);
}
