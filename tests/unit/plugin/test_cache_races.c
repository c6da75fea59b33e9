/* The cache while answers of the inner store are late, missing or uncertain: nobody ever reads an old
 * value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "cache_fixture.h"

static const struct cache_setup usual = {.size = 1 << 20};

static void test_an_answer_from_before_a_batch_is_not_kept(void **state)
{
    struct asked asked;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    c.inner->holds_gets = true;
    cache_ask(c.reader, &asked, "k");
    c.inner->holds_gets = false;
    assert_int_equal(cache_put(&c, "k", "new"), DKV_OK);
    assert_int_equal(asked.status, DKV_PENDING);
    held_store_answer(c.inner, 0);
    assert_int_equal(asked.status, DKV_OK);
    assert_string_equal(asked.value, "old"); /* as the store said when it was asked */
    assert_string_equal(cache_read(&c, "k"), "new");
    assert_int_equal(cache_stat(&c, "late_fills"), 1);
    cache_close(&c);
}

static void test_neither_is_one_from_before_a_deletion_or_a_restore(void **state)
{
    struct dkv_restore *restore;
    struct dkv_op op = {.done = NULL};
    struct asked asked[2];
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    assert_int_equal(cache_put(&c, "l", "old"), DKV_OK);
    c.inner->holds_gets = true;
    cache_ask(c.reader, &asked[0], "k");
    cache_ask(c.reader, &asked[1], "l");
    c.inner->holds_gets = false;
    assert_int_equal(cache_put(&c, "k", NULL), DKV_OK);
    held_store_answer(c.inner, 0);
    assert_string_equal(cache_read(&c, "k"), "-");
    assert_int_equal(c.store->ops->restore_open(c.store, 1, &restore), DKV_OK);
    assert_int_equal(c.store->ops->restore_commit(restore, &op), DKV_OK);
    held_store_answer(c.inner, 0);
    assert_string_equal(cache_read(&c, "l"), "-");
    cache_close(&c);
}

static void test_a_restore_replaces_what_is_in_the_cache(void **state)
{
    struct dkv_mutation put = cache_change("k", "restored");
    struct dkv_restore_write write = {.puts = &put, .count = 1};
    struct dkv_op op = {.done = NULL};
    struct dkv_restore *restore;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "old");
    (void)cache_read(&c, "absent");
    assert_int_equal(c.store->ops->restore_open(c.store, 1, &restore), DKV_OK);
    assert_int_equal(c.store->ops->restore_write(restore, &write), DKV_OK);
    assert_true(cache_has(&c, "k"));
    assert_int_equal(c.store->ops->restore_commit(restore, &op), DKV_OK);
    assert_int_equal(cache_stat(&c, "cached_keys"), 0);
    assert_string_equal(cache_read(&c, "k"), "restored");
    assert_true(cache_has(&c, "k"));
    cache_close(&c);
}

static void test_after_a_restore_to_an_earlier_index_batches_count_from_there(void **state)
{
    struct dkv_mutation put = cache_change("k", "again");
    struct dkv_op op = {.done = NULL};
    struct dkv_restore *restore;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    assert_int_equal(c.store->ops->restore_open(c.store, 1, &restore), DKV_OK);
    assert_int_equal(c.store->ops->restore_commit(restore, &op), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "-");
    assert_int_equal(cache_apply(&c, 2, &put, 1), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "again");
    cache_close(&c);
}

/* --- batches that are pending, or fail --- */

struct batch {
    struct dkv_apply apply;
    struct dkv_mutation change;
    int status;
};

static void batch_done(struct dkv_op *op, int status)
{
    struct batch *batch = (struct batch *)op;

    assert_int_equal(batch->status, DKV_PENDING);
    batch->status = status;
}

static void begin(struct cache *c, struct batch *batch, const char *key, const char *value)
{
    batch->change = cache_change(key, value);
    batch->apply = (struct dkv_apply){
        .op = {.done = batch_done}, .index = c->index + 1, .mutations = &batch->change, .count = 1};
    batch->status = DKV_PENDING;
    batch->status = c->store->ops->apply(c->store, &batch->apply);
}

static void test_while_a_batch_is_pending_the_store_says_what_is_there(void **state)
{
    struct batch batch;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    (void)cache_read(&c, "k");
    (void)cache_read(&c, "other");
    c.inner->holds_applies = true;
    begin(&c, &batch, "k", "new");
    assert_int_equal(batch.status, DKV_PENDING);
    assert_string_equal(cache_read(&c, "k"),
                        "new"); /* it has the batch, though it has not said so */
    assert_false(cache_has(&c, "k"));
    assert_true(cache_has(&c, "other"));
    held_store_answer(c.inner, 0);
    assert_int_equal(batch.status, DKV_OK);
    assert_true(cache_has(&c, "k"));
    assert_string_equal(cache_read(&c, "k"), "new");
    cache_close(&c);
}

static void test_after_a_failure_that_changed_nothing_the_entries_are_right(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "old"), DKV_OK);
    (void)cache_read(&c, "k");
    c.inner->apply_status = DKV_ENOSPC;
    assert_int_equal(cache_put(&c, "k", "new"), DKV_ENOSPC);
    assert_true(cache_has(&c, "k"));
    assert_string_equal(cache_read(&c, "k"), "old");
    c.index--;
    assert_int_equal(cache_put(&c, "k", "new"), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "new");
    cache_close(&c);
}

static void uncertain(struct cache *c, bool is_applied, bool is_late)
{
    struct batch batch;

    cache_open(c, &usual);
    assert_int_equal(cache_put(c, "k", "old"), DKV_OK);
    (void)cache_read(c, "k");
    (void)cache_read(c, "other");
    c->inner->apply_status = is_late ? DKV_EUNAVAIL : DKV_EUNCERTAIN;
    c->inner->is_applied_anyway = is_applied;
    c->inner->holds_applies = is_late;
    begin(c, &batch, "k", "new");
    if (is_late)
        held_store_answer(c->inner, 0);
    c->inner->holds_applies = false;
    assert_int_equal(batch.status, is_late ? DKV_EUNAVAIL : DKV_EUNCERTAIN);
    for (unsigned i = 0; i < 2; i++) {
        assert_false(cache_has(c, "k")); /* again and again */
        assert_false(cache_has(c, "k"));
        assert_string_equal(cache_read(c, "k"), is_applied ? "new" : "old");
        assert_true(cache_has(c, "other"));
        c->inner->apply_status = DKV_EUNAVAIL;
        begin(c, &batch, "k", "new");
        assert_int_equal(batch.status, DKV_EUNAVAIL);
    }
    begin(c, &batch, "k", "new");
    assert_int_equal(batch.status, DKV_OK);
    assert_string_equal(cache_read(c, "k"), "new");
    assert_true(cache_has(c, "k"));
    cache_close(c);
}

static void test_keys_stay_closed_until_an_uncertain_batch_is_settled(void **state)
{
    struct cache c;

    (void)state;
    uncertain(&c, false, false);
    uncertain(&c, true, false);
    uncertain(&c, false, true);
}

/* The daemon may find out that the batch was applied, and go on with the next one. */
static void test_any_batch_that_succeeds_settles_an_uncertain_one(void **state)
{
    struct batch batch;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    c.inner->apply_status = DKV_EUNCERTAIN;
    c.inner->is_applied_anyway = true;
    begin(&c, &batch, "k", "new");
    assert_int_equal(batch.status, DKV_EUNCERTAIN);
    c.index = 1;
    assert_int_equal(cache_put(&c, "other", "v"), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "new");
    assert_true(cache_has(&c, "k"));
    cache_close(&c);
}

static void test_after_an_uncertain_restore_nothing_is_kept_until_it_is_settled(void **state)
{
    struct dkv_op op = {.done = NULL};
    struct dkv_restore *restore;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    (void)cache_read(&c, "k");
    assert_int_equal(c.store->ops->restore_open(c.store, 5, &restore), DKV_OK);
    c.inner->other_status = DKV_EUNCERTAIN;
    assert_int_equal(c.store->ops->restore_commit(restore, &op), DKV_EUNCERTAIN);
    assert_false(cache_has(&c, "k"));
    assert_false(cache_has(&c, "k"));
    assert_int_equal(c.store->ops->restore_open(c.store, 5, &restore), DKV_OK);
    assert_int_equal(c.store->ops->restore_commit(restore, &op), DKV_OK);
    assert_false(cache_has(&c, "k"));
    assert_true(cache_has(&c, "k"));
    cache_close(&c);
}

/* --- a store that is away, damaged or closed --- */

static void test_while_the_store_is_away_hits_are_still_right(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "v"), DKV_OK);
    (void)cache_read(&c, "k");
    c.inner->get_status = DKV_EUNAVAIL;
    assert_string_equal(cache_read(&c, "k"), "v");
    assert_string_equal(cache_read(&c, "l"), "backend is unavailable");
    c.inner->get_status = DKV_OK;
    assert_string_equal(cache_read(&c, "l"), "-"); /* the failure was not kept */
    cache_close(&c);
}

static void test_a_value_that_came_before_a_failure_is_not_kept(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "v"), DKV_OK);
    c.inner->is_value_emitted = true;
    c.inner->get_status = DKV_EIO;
    assert_string_equal(cache_read(&c, "k"), "I/O error");
    assert_int_equal(cache_stat(&c, "cached_keys"), 0);
    cache_close(&c);
}

static void lose_by_get(struct cache *c)
{
    c->inner->get_status = DKV_ELOST;
    assert_string_equal(cache_read(c, "unknown"), "data that was applied is gone");
    c->inner->get_status = DKV_OK;
}

static void lose_by_apply(struct cache *c)
{
    c->inner->apply_status = DKV_ELOST;
    assert_int_equal(cache_put(c, "unknown", "v"), DKV_ELOST);
}

static void lose_by_scan(struct cache *c)
{
    struct dkv_scan scan = {.limit = 1};

    c->inner->other_status = DKV_ECORRUPT;
    assert_int_equal(c->store->ops->scan(c->reader, &scan), DKV_ECORRUPT);
}

static void lose_by_summary(struct cache *c)
{
    struct dkv_summary summary = {.count = 0};

    c->inner->other_status = DKV_ECORRUPT;
    assert_int_equal(c->store->ops->summary(c->reader, &summary), DKV_ECORRUPT);
}

static void lose_by_sync(struct cache *c)
{
    struct dkv_index index = {.index = 0};

    c->inner->other_status = DKV_ELOST;
    assert_int_equal(c->store->ops->sync(c->store, &index), DKV_ELOST);
}

static void lose_by_snapshot(struct cache *c)
{
    struct dkv_snapshot *snapshot;

    c->inner->other_status = DKV_ECORRUPT;
    assert_int_equal(c->store->ops->snapshot_open(c->store, &snapshot), DKV_ECORRUPT);
}

static void test_after_a_loss_nothing_is_answered_from_the_cache(void **state)
{
    static void (*const losses[])(struct cache *) = {
        lose_by_get, lose_by_apply, lose_by_scan, lose_by_summary, lose_by_sync, lose_by_snapshot};
    struct cache c;

    (void)state;
    for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
        cache_open(&c, &usual);
        (void)cache_read(&c, "k");
        assert_true(cache_has(&c, "k"));
        losses[i](&c);
        assert_false(cache_has(&c, "k"));
        assert_false(cache_has(&c, "k"));
        cache_close(&c);
    }
}

static void test_closing_answers_what_is_pending(void **state)
{
    struct asked asked[3];
    struct batch batch;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    c.inner->holds_gets = c.inner->holds_applies = true;
    for (unsigned i = 0; i < 3; i++)
        cache_ask(c.reader, &asked[i], "k");
    begin(&c, &batch, "k", "v");
    c.store->ops->reader_close(c.reader);
    c.reader = NULL;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(asked[i].status, DKV_ECANCELED);
    assert_int_equal(batch.status, DKV_PENDING);
    cache_close(&c);
    assert_int_equal(batch.status, DKV_ECANCELED);
}

static void test_the_store_learns_the_deadline(void **state)
{
    struct asked asked = {.get = {.read.op.deadline_ms = 1234, .key = {"k", 1}}};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(c.store->ops->get(c.reader, &asked.get), DKV_ENOENT);
    assert_int_equal(c.inner->get_deadline_ms, 1234);
    cache_close(&c);
}

/* --- everything at once --- */

enum { KEYS = 40, READERS = 4, ASKED = 40, TURNS = 60000 };

/* Every change of a key has a number, which is also its value; in a deletion nothing is there. */
struct history {
    uint32_t newest[KEYS];
    bool is_absent[KEYS][TURNS + 1];
};

struct question {
    struct asked asked;
    unsigned key;
    uint32_t oldest; /* change that may be seen */
    bool is_used;
};

struct chaos {
    struct cache c;
    struct dkv_reader *readers[READERS];
    struct question questions[ASKED];
    struct history *history;
    struct rng rng;
    char keys[KEYS][8];
    unsigned answered;
};

static void check_answer(struct chaos *x, struct question *q)
{
    const struct history *h = x->history;
    uint32_t seen = q->oldest, newest = h->newest[q->key];

    q->is_used = false;
    x->answered++;
    if (q->asked.status == DKV_OK) {
        seen = (uint32_t)strtoul(q->asked.value, NULL, 10);
        assert_in_range(seen, q->oldest, newest);
        return;
    }
    assert_int_equal(q->asked.status, DKV_ENOENT);
    while (seen <= newest && !h->is_absent[q->key][seen])
        seen++;
    assert_in_range(seen, q->oldest, newest);
}

static void ask_something(struct chaos *x)
{
    struct question *q = &x->questions[rng_below(&x->rng, ASKED)];

    if (q->is_used)
        return;
    q->is_used = true;
    q->key = (unsigned)rng_below(&x->rng, KEYS);
    q->oldest = x->history->newest[q->key];
    x->c.inner->holds_gets = rng_below(&x->rng, 3) != 0;
    cache_ask(x->readers[rng_below(&x->rng, READERS)], &q->asked, x->keys[q->key]);
    if (q->asked.status != DKV_PENDING)
        check_answer(x, q);
}

static void answer_something(struct chaos *x)
{
    if (x->c.inner->held_count > 0)
        held_store_answer(x->c.inner, rng_below(&x->rng, x->c.inner->held_count));
    for (unsigned i = 0; i < ASKED; i++)
        if (x->questions[i].is_used && x->questions[i].asked.status != DKV_PENDING)
            check_answer(x, &x->questions[i]);
}

/* Until it has succeeded, as the daemon does it, with questions and answers in between. */
static void change_something(struct chaos *x)
{
    static const int failures[] = {DKV_OK, DKV_OK, DKV_OK, DKV_EUNAVAIL, DKV_EUNCERTAIN};
    unsigned key = (unsigned)rng_below(&x->rng, KEYS);
    struct held_store *inner = x->c.inner;
    uint32_t number = x->history->newest[key] + 1;
    bool is_absent = rng_below(&x->rng, 3) == 0;
    struct batch batch;
    char value[16];

    (void)snprintf(value, sizeof(value), "%u", number);
    x->history->is_absent[key][number] = is_absent;
    do {
        inner->apply_status = failures[rng_below(&x->rng, 5)];
        inner->is_applied_anyway =
            inner->apply_status == DKV_EUNCERTAIN && rng_below(&x->rng, 2) == 0;
        inner->holds_applies = rng_below(&x->rng, 2) == 0;
        begin(&x->c, &batch, x->keys[key], is_absent ? NULL : value);
        if (inner->content->index == x->c.index + 1)
            x->history->newest[key] = number;
        for (unsigned i = 0; i < 6 || batch.status == DKV_PENDING; i++) {
            ask_something(x);
            answer_something(x);
        }
    } while (batch.status != DKV_OK);
    x->c.index++;
}

/* What is there, and one change more, comes as a snapshot. */
static void restore_everything(struct chaos *x)
{
    static const int failures[] = {DKV_OK, DKV_EUNAVAIL, DKV_EUNCERTAIN};
    unsigned key = (unsigned)rng_below(&x->rng, KEYS);
    const struct dkv_storage_ops *ops = x->c.store->ops;
    struct history *h = x->history;
    uint32_t number = h->newest[key] + 1;
    struct dkv_op op = {.done = NULL};
    struct dkv_restore *restore;
    int status;

    h->is_absent[key][number] = false;
    do {
        assert_int_equal(ops->restore_open(x->c.store, x->c.index + 1, &restore), DKV_OK);
        for (unsigned i = 0; i < KEYS; i++) {
            uint32_t newest = i == key ? number : h->newest[i];
            struct dkv_mutation put;
            char value[16];

            (void)snprintf(value, sizeof(value), "%u", newest);
            put = cache_change(x->keys[i], value);
            if (!h->is_absent[i][newest])
                assert_int_equal(
                    ops->restore_write(restore,
                                       &(struct dkv_restore_write){.puts = &put, .count = 1}),
                    DKV_OK);
        }
        x->c.inner->other_status = failures[rng_below(&x->rng, 3)];
        x->c.inner->is_applied_anyway =
            x->c.inner->other_status == DKV_EUNCERTAIN && rng_below(&x->rng, 2) == 0;
        status = ops->restore_commit(restore, &op);
        if (x->c.inner->content->index == x->c.index + 1)
            h->newest[key] = number;
        for (unsigned i = 0; i < 20; i++) {
            ask_something(x);
            answer_something(x);
        }
    } while (status != DKV_OK);
    x->c.index++;
}

static void test_random_reads_and_changes_never_show_an_old_value(void **state)
{
    struct chaos *x = calloc(1, sizeof(*x));
    struct dkv_error err = {0};

    (void)state;
    x->history = calloc(1, sizeof(*x->history));
    rng_init(&x->rng, 11);
    cache_open(&x->c, &(struct cache_setup){.size = 64 << 10, .expire_after_write_ms = 100});
    for (unsigned i = 0; i < READERS; i++)
        assert_int_equal(x->c.store->ops->reader_open(x->c.store, NULL, &x->readers[i], &err),
                         DKV_OK);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(x->keys[i], sizeof(x->keys[i]), "%u", i);
        x->history->is_absent[i][0] = true;
    }
    for (unsigned turn = 0; turn < TURNS / 6; turn++) {
        x->c.now_ms += 20;
        if (turn % 50 == 49)
            restore_everything(x);
        else
            change_something(x);
    }
    while (x->c.inner->held_count > 0)
        answer_something(x);
    assert_true(x->answered > TURNS / 4);
    assert_true(cache_stat(&x->c, "hits") > TURNS / 100);
    assert_true(cache_stat(&x->c, "late_fills") > TURNS / 100);
    for (unsigned i = 0; i < READERS; i++)
        x->c.store->ops->reader_close(x->readers[i]);
    cache_close(&x->c);
    free(x->history);
    free(x);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_answer_from_before_a_batch_is_not_kept),
        cmocka_unit_test(test_neither_is_one_from_before_a_deletion_or_a_restore),
        cmocka_unit_test(test_a_restore_replaces_what_is_in_the_cache),
        cmocka_unit_test(test_after_a_restore_to_an_earlier_index_batches_count_from_there),
        cmocka_unit_test(test_while_a_batch_is_pending_the_store_says_what_is_there),
        cmocka_unit_test(test_after_a_failure_that_changed_nothing_the_entries_are_right),
        cmocka_unit_test(test_keys_stay_closed_until_an_uncertain_batch_is_settled),
        cmocka_unit_test(test_any_batch_that_succeeds_settles_an_uncertain_one),
        cmocka_unit_test(test_after_an_uncertain_restore_nothing_is_kept_until_it_is_settled),
        cmocka_unit_test(test_while_the_store_is_away_hits_are_still_right),
        cmocka_unit_test(test_a_value_that_came_before_a_failure_is_not_kept),
        cmocka_unit_test(test_after_a_loss_nothing_is_answered_from_the_cache),
        cmocka_unit_test(test_closing_answers_what_is_pending),
        cmocka_unit_test(test_the_store_learns_the_deadline),
        cmocka_unit_test(test_random_reads_and_changes_never_show_an_old_value),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
