/* Each verdict of overload_decide, at the edges of its rule. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "overload/decision.h"

#define KIB(n) (UINT64_C(n) << 10)
#define MIB(n) (UINT64_C(n) << 20)

/* One client has filled a pool of 8 MiB from 64 connections. */
#define LEAK .limit = MIB(8), .used = MIB(8), .clients = 1, .connections = 64
/* The same pool as that client sees it, on one of those connections. */
#define LEAKER LEAK, .client_held = MIB(8), .connection_held = KIB(128)
/* Four other clients have 4 MiB in flight, of which this pool has half. */
#define CROWD        .limit = MIB(8), .used = MIB(2), .clients = 4, .connections = 4
#define CROWD_MEMORY .kind_bytes = MIB(4), .all_bytes = MIB(4), .clients = 4

static const struct row {
    const char *name;
    enum overload_verdict verdict;
    struct overload_request request;
    struct overload_usage usage;
    struct overload_memory memory;
} ROWS[] = {
    {"a connection of a leaking client stays within its allowance", ADMIT_ALLOWANCE,
     .request = {.amount = KIB(128)}, .usage = {LEAKER, .allowance = KIB(256)}},
    {"it exceeds its allowance", WAIT_FOR_SHARE, .request = {.amount = KIB(128) + 1},
     .usage = {LEAKER, .allowance = KIB(256)}},

    {"another client asks for an eighth beside a leak", ADMIT_GUARANTEED,
     .request = {.amount = MIB(1)}, .usage = {LEAK}},
    {"it asks for more", ADMIT_OVERDRAFT, .request = {.amount = MIB(1) + 1}, .usage = {LEAK}},
    {"a new connection of the leaking client asks for little", ADMIT_GUARANTEED,
     .request = {.amount = KIB(16)}, .usage = {LEAK, .client_held = MIB(8)}},
    {"it asks for more", WAIT_FOR_SHARE, .request = {.amount = KIB(16) + 1},
     .usage = {LEAK, .client_held = MIB(8)}},

    {"a value passes one client that has all spare memory", ADMIT_BESIDE_ONE,
     .request = {.amount = MIB(3)}, .usage = {LEAK},
     .memory = {.kind_bytes = MIB(8), .all_bytes = MIB(8), .clients = 1}},
    {"a larger request does not", WAIT_FOR_MEMORY, .request = {.amount = MIB(3) + 1},
     .usage = {LEAK}, .memory = {.kind_bytes = MIB(8), .all_bytes = MIB(8), .clients = 1}},
    {"nor does a value beside two clients", WAIT_FOR_MEMORY, .request = {.amount = MIB(2)},
     .usage = {LEAK}, .memory = {.kind_bytes = MIB(8), .all_bytes = MIB(8), .clients = 2}},
    {"the only client waits for its own work on another thread", WAIT_FOR_MEMORY,
     .request = {.amount = MIB(1)}, .usage = {.limit = MIB(8)},
     .memory = {.kind_bytes = MIB(2), .all_bytes = MIB(2), .client_bytes = MIB(2), .clients = 1}},

    {"the spare memory holds all that is in flight", ADMIT_FITS, .request = {.amount = MIB(1)},
     .usage = {CROWD}, .memory = {CROWD_MEMORY, .spare_bytes = MIB(5)}},
    {"it lacks a byte", WAIT_FOR_MEMORY, .request = {.amount = MIB(1)}, .usage = {CROWD},
     .memory = {CROWD_MEMORY, .spare_bytes = MIB(5) - 1}},
    {"none is spare, but a sixth of the free memory holds it", ADMIT_FITS,
     .request = {.amount = MIB(1)}, .usage = {CROWD},
     .memory = {CROWD_MEMORY, .free_bytes = MIB(30)}},
    {"that lacks a byte", WAIT_FOR_MEMORY, .request = {.amount = MIB(1)}, .usage = {CROWD},
     .memory = {CROWD_MEMORY, .free_bytes = MIB(30) - 1}},
    {"a response has grown beyond the spare memory", WAIT_FOR_MEMORY, .request = {.begun = MIB(1)},
     .usage = {CROWD, .client_held = MIB(1), .connection_held = MIB(1)},
     .memory = {CROWD_MEMORY, .spare_bytes = MIB(5) - 1}},
    {"only other kinds of work are in flight", ADMIT_FITS, .request = {.amount = MIB(1)},
     .usage = {CROWD}, .memory = {.kind_bytes = MIB(2) - 1, .all_bytes = MIB(30), .clients = 4}},
    {"a small request does not wait for memory", ADMIT_FITS, .request = {.amount = KIB(64)},
     .usage = {CROWD, .client_held = MIB(1), .connection_held = MIB(1)},
     .memory = {CROWD_MEMORY, .is_claimed = true}},
    {"nor does a short response", ADMIT_FITS, .request = {.amount = MIB(1), .is_short = true},
     .usage = {CROWD}, .memory = {CROWD_MEMORY, .is_claimed = true}},
    {"another thread has waited for the memory that is free now", WAIT_FOR_THREAD,
     .request = {.amount = MIB(1)}, .usage = {.limit = MIB(8)}, .memory = {.is_claimed = true}},

    {"an empty pool admits more than its limit", ADMIT_ALONE, .request = {.amount = MIB(20)},
     .usage = {.limit = MIB(8)}},
    {"so does one that only streams use", ADMIT_ALONE,
     .request = {.amount = MIB(20), .is_alone = true}, .usage = {LEAKER}},

    {"a request fills the pool", ADMIT_FITS, .request = {.amount = MIB(6)},
     .usage = {CROWD, .client_held = MIB(1)}},
    {"it would take the headroom", WAIT_FOR_SHARE, .request = {.amount = MIB(6), .headroom = 1},
     .usage = {CROWD, .client_held = MIB(1)}},
    {"it would overtake others", WAIT_FOR_SHARE,
     .request = {.amount = MIB(6), .is_behind_others = true},
     .usage = {CROWD, .client_held = MIB(1)}},

    {"a short response passes the long ones of its client", ADMIT_SHORT,
     .request = {.amount = MIB(1), .is_short = true}, .usage = {LEAKER}},
    {"but only by an eighth of the limit", WAIT_FOR_SHARE,
     .request = {.amount = MIB(1) + 1, .is_short = true}, .usage = {LEAKER}},

    {"a client stays within an equal share of a full pool", ADMIT_OVERDRAFT,
     .request = {.amount = MIB(2)},
     .usage =
         {.limit = MIB(8), .used = MIB(10), .client_held = MIB(2), .clients = 2, .connections = 9}},
    {"it exceeds that share", WAIT_FOR_SHARE, .request = {.amount = MIB(2) + 1},
     .usage =
         {.limit = MIB(8), .used = MIB(10), .client_held = MIB(2), .clients = 2, .connections = 9}},
    {"the overdraft is used up", WAIT_FOR_OVERDRAFT, .request = {.amount = MIB(2)},
     .usage = {.limit = MIB(8), .used = MIB(10) + 1, .clients = 2, .connections = 9}},
};
enum { ROWS_COUNT = sizeof(ROWS) / sizeof(ROWS[0]) };

static void test_each_row_gets_its_verdict(void **state)
{
    (void)state;
    for (const struct row *row = ROWS; row < ROWS + ROWS_COUNT; row++) {
        enum overload_verdict verdict = overload_decide(&row->request, &row->usage, &row->memory);

        if (verdict != row->verdict)
            fail_msg("row %d, %s: %s", (int)(row - ROWS), row->name, overload_reason(verdict));
    }
}

static void test_each_verdict_has_a_row_and_a_reason(void **state)
{
    bool has_row[OVERLOAD_VERDICTS] = {false};

    (void)state;
    for (const struct row *row = ROWS; row < ROWS + ROWS_COUNT; row++)
        has_row[row->verdict] = true;
    for (enum overload_verdict verdict = 0; verdict < OVERLOAD_VERDICTS; verdict++) {
        bool waits = verdict == WAIT_FOR_MEMORY || verdict == WAIT_FOR_THREAD ||
                     verdict == WAIT_FOR_SHARE || verdict == WAIT_FOR_OVERDRAFT;

        assert_true(has_row[verdict]);
        assert_non_null(overload_reason(verdict));
        assert_int_equal(overload_admits(verdict), !waits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_row_gets_its_verdict),
        cmocka_unit_test(test_each_verdict_has_a_row_and_a_reason),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
