/* The checker against all orders of small histories, tried one by one, and against bugs that are planted in
 * long ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rng.h"
#include "blackbox/linear.h"

enum { SMALL = 7, VALUES = 4, SMALL_HISTORIES = 30000, LONG = 20000, LONG_CLIENTS = 12 };

static const struct linear_limits no_limits = {.end_ns = UINT64_MAX, .memory = (size_t)1 << 30};

static enum linear check(const struct operation *ops, size_t count, struct texts *values)
{
    struct linear_search search = {.limits = &no_limits};

    return linear_check(&search, ops, count, values);
}

/* The value after the operation, or -1. */
static int do_it(const struct operation *op, int value)
{
    if (op->condition == IS && value != (int)op->wanted)
        return -1;
    if (op->condition == IS_NOT && value == (int)op->wanted)
        return -1;
    return op->change == SET ? (int)op->value : value;
}

static bool can_be_next(const struct operation *ops, size_t count, unsigned done, size_t next)
{
    for (size_t i = 0; i < count; i++) {
        if ((done & 1u << i) == 0 && ops[i].answered && ops[i].end < ops[next].start)
            return false;
    }
    return true;
}

/* Every order, without any idea of which are worth it. */
static bool explain(const struct operation *ops, size_t count, unsigned done, int value)
{
    bool all = true;

    for (size_t i = 0; i < count; i++)
        all = all && ((done & 1u << i) != 0 || !ops[i].answered);
    if (all)
        return true;
    for (size_t i = 0; i < count; i++) {
        int after = do_it(&ops[i], value);

        if ((done & 1u << i) == 0 && after >= 0 && can_be_next(ops, count, done, i) &&
            explain(ops, count, done | 1u << i, after))
            return true;
    }
    return false;
}

static struct operation random_operation(struct rng *rng, uint64_t time_max)
{
    struct operation op = {.answered = rng_below(rng, 5) != 0};

    op.start = rng_below(rng, time_max);
    op.end = op.start + rng_below(rng, time_max / 2);
    op.condition = (uint8_t)rng_below(rng, 3);
    op.wanted = (uint32_t)rng_below(rng, VALUES);
    op.change = rng_below(rng, 2) == 0 ? KEEP : SET;
    op.value = op.change == SET ? (uint32_t)rng_below(rng, VALUES) : 0;
    if (op.change == KEEP)
        op.answered = true;
    if (op.change == KEEP && op.condition == ALWAYS)
        op.condition = IS;
    return op;
}

static void add_values(struct texts *values)
{
    texts_init(values);
    for (char name = '1'; name < '0' + VALUES; name++)
        (void)texts_number(values, &name, 1);
}

static void agrees_with_all_orders(void **state)
{
    struct texts values;
    struct rng rng;
    unsigned refused = 0;

    (void)state;
    add_values(&values);
    rng_init(&rng, 1);
    for (unsigned round = 0; round < SMALL_HISTORIES; round++) {
        size_t count = 1 + rng_below(&rng, SMALL);
        struct operation ops[SMALL];
        bool possible;

        for (size_t i = 0; i < count; i++)
            ops[i] = random_operation(&rng, 16);
        possible = explain(ops, count, 0, VALUE_ABSENT);
        if ((check(ops, count, &values) == LINEAR_YES) != possible)
            fail_msg("history %u of this seed: %s is right", round, possible ? "yes" : "no");
        refused += !possible;
        if (!possible) {
            struct linear_search search = {.limits = &no_limits};
            size_t left = linear_window(&search, ops, count, &values);

            assert_in_range(left, 1, count);
            if (explain(ops, left, 0, VALUE_ABSENT))
                fail_msg("history %u of this seed: what is shown can be explained", round);
        }
    }
    /* Both answers are frequent, or this test would show little. */
    assert_in_range(refused, SMALL_HISTORIES / 5, SMALL_HISTORIES * 4 / 5);
    texts_fini(&values);
}

/* What clients of a correct register could have seen: each operation takes effect at some time between its
 * start and its end.  Every value is written once. */
static void play(struct operation *ops, struct texts *values, struct rng *rng)
{
    uint64_t free_at[LONG_CLIENTS] = {0}, now = 0;
    uint32_t value = VALUE_ABSENT;

    for (size_t i = 0; i < LONG; i++) {
        uint32_t client = (uint32_t)rng_below(rng, LONG_CLIENTS);
        struct operation *op = &ops[i];

        now = (now > free_at[client] ? now : free_at[client]) + 1 + rng_below(rng, 20);
        *op = (struct operation){.client = client, .answered = true, .condition = IS};
        op->start = now - rng_below(rng, now - free_at[client] < 100 ? now - free_at[client] : 100);
        op->end = now + rng_below(rng, 100);
        free_at[client] = op->end + 1;
        if (rng_below(rng, 2) == 0) {
            op->wanted = value;
            continue;
        }
        op->change = SET;
        op->condition = ALWAYS;
        op->value = texts_number(values, (char *)&i, sizeof(i));
        op->answered = rng_below(rng, 50) != 0;
        if (op->answered || rng_below(rng, 2) == 0)
            value = op->value;
    }
}

static void finds_one_stale_read_in_a_long_history(void **state)
{
    struct operation *ops = xcalloc(LONG, sizeof(*ops));
    struct texts values;
    struct rng rng;
    size_t planted = 0;

    (void)state;
    texts_init(&values);
    rng_init(&rng, 2);
    play(ops, &values, &rng);
    assert_int_equal(check(ops, LONG, &values), LINEAR_YES);
    for (size_t i = LONG / 2; i < LONG && planted < 20; i += 97) {
        uint32_t saved = ops[i].wanted;

        if (ops[i].change != KEEP || ops[i - 5000].change != SET)
            continue;
        ops[i].wanted = ops[i - 5000].value;
        assert_int_equal(check(ops, LONG, &values), LINEAR_NO);
        ops[i].wanted = saved;
        planted++;
    }
    assert_int_equal(planted, 20);
    free(ops);
    texts_fini(&values);
}

/* Writes whose order is open, and reads that no order explains. */
static void says_when_it_does_not_know(void **state)
{
    const struct linear_limits little = {.end_ns = UINT64_MAX, .memory = 1 << 16}, late = {0};
    struct linear_search search = {.limits = &little};
    struct operation ops[42] = {0};
    struct texts values;

    (void)state;
    texts_init(&values);
    for (uint32_t i = 0; i < 40; i++) {
        ops[i] = (struct operation){.answered = true, .change = SET, .end = 10};
        ops[i].value = texts_number(&values, (char *)&i, sizeof(i));
    }
    ops[40] = (struct operation){.answered = true, .condition = IS, .start = 11, .end = 12};
    ops[40].wanted = ops[0].value;
    ops[41] = (struct operation){.answered = true, .condition = IS_NOT, .start = 11, .end = 12};
    ops[41].wanted = ops[0].value;
    assert_int_equal(linear_check(&search, ops, 42, &values), LINEAR_UNKNOWN);
    search.configurations = 0;
    search.limits = &late;
    assert_int_equal(linear_check(&search, ops, 42, &values), LINEAR_UNKNOWN);
    texts_fini(&values);
}

static int read_text(struct history *history, const char *text)
{
    FILE *file = fmemopen((void *)(uintptr_t)text, strlen(text), "r");
    int rc;

    history_init(history);
    rc = history_read(history, file, "test");
    fclose(file);
    return rc;
}

static void reads_its_own_format(void **state)
{
    static const char *const wrong[] = {"1 10 20 a get\n",           "1 10 20 a put 1 perhaps\n",
                                        "1 20 10 a get 1\n",         "x y z a delete maybe\n",
                                        "1 10 20 a cas 1 2\n",       "1 10 20 a fly 1\n",
                                        "1 10 20x a put 1 created\n"};
    struct history history;

    (void)state;
    assert_int_equal(read_text(&history, "# a comment\n"
                                         "1 10 20 a put 1 created\n"
                                         "1 30 40 a cas 1 2 done\n"
                                         "2 30 50 a cas 1 3 failed\n"
                                         "1 50 60 a get 2\n"
                                         "2 60 70 a refused no_leader\n"
                                         "1 70 80 a delete found\n"
                                         "1 90 95 a get -\n"),
                     0);
    assert_int_equal(history.count, 6);
    assert_int_equal(check(history.operations, history.count, &history.values), LINEAR_YES);
    history.operations[0].condition = IS_NOT; /* it was there before */
    assert_int_equal(check(history.operations, history.count, &history.values), LINEAR_NO);
    history_fini(&history);
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(read_text(&history, wrong[i]), -1);
        history_fini(&history);
    }
}

enum { APPENDS = 14, HARD_KEY = APPENDS + 2 };

/* A write, concurrent appends, and a read that none of their 14! orders explains. */
static void make_hard_key(struct operation ops[HARD_KEY], struct texts *values)
{
    ops[0] = (struct operation){.answered = true,
                                .change = SET,
                                .value = texts_number(values, "a", 1),
                                .start = 1,
                                .end = 2};
    for (int i = 1; i <= APPENDS; i++) {
        char text[200];

        memset(text, 'a' + i, sizeof(text));
        ops[i] = (struct operation){.answered = true,
                                    .change = APPEND,
                                    .value = texts_number(values, text, sizeof(text)),
                                    .start = 3,
                                    .end = 4};
    }
    ops[APPENDS + 1] = (struct operation){.answered = true,
                                          .condition = IS,
                                          .wanted = texts_number(values, "never", 5),
                                          .start = 5,
                                          .end = 6};
}

static void appended_values_count_towards_the_memory_limit(void **state)
{
    const struct linear_limits limits = {.end_ns = UINT64_MAX, .memory = 1 << 20};
    struct linear_search search = {.limits = &limits};
    struct operation ops[HARD_KEY];
    struct texts values;
    uint32_t count;

    (void)state;
    texts_init(&values);
    make_hard_key(ops, &values);
    count = values.count;
    assert_int_equal(linear_check(&search, ops, HARD_KEY, &values), LINEAR_UNKNOWN);
    /* Each configuration has a value of its own, of 200 bytes or more. */
    assert_in_range(search.configurations, 100, limits.memory / 200);
    assert_int_equal(values.count, count);
    assert_int_equal(texts_number(&values, "never", 5), ops[APPENDS + 1].wanted);
    texts_fini(&values);
}

static void a_hard_key_does_not_starve_the_others(void **state)
{
    const struct linear_limits limits = {.end_ns = UINT64_MAX, .memory = 16 << 20};
    struct linear_search alone = {.limits = &limits}, search = {.limits = &limits};
    struct operation hard[HARD_KEY];
    struct linear_key keys[] = {{.operations = hard, .count = HARD_KEY},
                                {.operations = &hard[APPENDS + 1], .count = 1},
                                {.operations = hard, .count = 1}};
    struct texts values;

    (void)state;
    texts_init(&values);
    make_hard_key(hard, &values);
    assert_int_equal(linear_check(&alone, hard, HARD_KEY, &values), LINEAR_UNKNOWN);
    /* The time is over, but the clock is read only after fewer steps than the hard key takes. */
    assert_true(alone.configurations > 4096);
    search.limits = &(struct linear_limits){.end_ns = 0, .memory = limits.memory};
    search.configurations = 1;
    linear_check_keys(&search, keys, 3, &values);
    assert_int_equal(keys[0].result, LINEAR_UNKNOWN);
    assert_int_equal(keys[1].result, LINEAR_NO);
    assert_int_equal(keys[2].result, LINEAR_YES);
    texts_fini(&values);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_all_orders),
        cmocka_unit_test(finds_one_stale_read_in_a_long_history),
        cmocka_unit_test(says_when_it_does_not_know),
        cmocka_unit_test(appended_values_count_towards_the_memory_limit),
        cmocka_unit_test(a_hard_key_does_not_starve_the_others),
        cmocka_unit_test(reads_its_own_format),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
