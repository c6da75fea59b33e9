/* What the cache keeps, for how long, and what it passes on. */
/* stages: main gcc asan tsan */
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cache_fixture.h"

static const struct cache_setup usual = {.size = 1 << 20};

static void test_a_key_is_asked_for_once(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k", "v"), DKV_OK);
    assert_false(cache_has(&c, "k"));
    assert_true(cache_has(&c, "k"));
    assert_string_equal(cache_read(&c, "k"), "v");
    assert_int_equal(cache_stat(&c, "hits"), 2);
    assert_int_equal(cache_stat(&c, "misses"), 1);
    assert_int_equal(cache_stat(&c, "cached_keys"), 1);
    assert_int_equal(cache_stat(&c, "inner_gets"), 1);
    cache_close(&c);
}

static void test_an_absent_key_is_asked_for_once(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_false(cache_has(&c, "k"));
    assert_true(cache_has(&c, "k"));
    assert_string_equal(cache_read(&c, "k"), "-");
    assert_int_equal(cache_put(&c, "k", "v"), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "v");
    cache_close(&c);
}

static void test_a_written_key_stays_with_its_new_value(void **state)
{
    static const char *const values[] = {"1", "a value that is longer than the one before it", "",
                                         NULL, "2"};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    (void)cache_read(&c, "k");
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        assert_int_equal(cache_put(&c, "k", values[i]), DKV_OK);
        assert_string_equal(cache_read(&c, "k"), values[i] == NULL ? "-" : values[i]);
    }
    assert_int_equal(c.inner->gets, 1);
    assert_int_equal(cache_stat(&c, "cached_keys"), 1);
    cache_close(&c);
}

static void test_the_last_change_of_a_key_in_a_batch_counts(void **state)
{
    struct dkv_mutation changes[] = {cache_change("a", "1"), cache_change("b", "1"),
                                     cache_change("a", NULL), cache_change("b", NULL),
                                     cache_change("a", "2")};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    (void)cache_read(&c, "a");
    (void)cache_read(&c, "b");
    assert_int_equal(cache_apply(&c, 1, changes, 5), DKV_OK);
    assert_string_equal(cache_read(&c, "a"), "2");
    assert_string_equal(cache_read(&c, "b"), "-");
    cache_close(&c);
}

/* After a restart the daemon may send what the store has already. */
static void test_a_repeated_batch_brings_back_no_old_value(void **state)
{
    struct dkv_mutation old = cache_change("k", "old");
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    c.inner->content->index = 5;
    assert_string_equal(cache_read(&c, "k"), "-");
    assert_int_equal(cache_apply(&c, 5, &old, 1), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "-");
    c.index = 6;
    assert_int_equal(cache_put(&c, "k", "new"), DKV_OK);
    assert_int_equal(cache_apply(&c, 7, &old, 1), DKV_OK);
    assert_string_equal(cache_read(&c, "k"), "new");
    cache_close(&c);
}

/* --- memory --- */

enum { ENTRY_BYTES = 56, STEP = 16 };

static uint64_t cost(size_t key_len, size_t value_len)
{
    return (ENTRY_BYTES + key_len + value_len + STEP - 1) / STEP * STEP;
}

static void test_every_byte_is_counted(void **state)
{
    char key[16], value[301];
    uint64_t empty, expected;
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    expected = empty = cache_stat(&c, "cache_bytes");
    for (unsigned i = 0; i < 300; i++) {
        (void)snprintf(key, sizeof(key), "%u", i * 37);
        memset(value, 'v', i);
        value[i] = '\0';
        assert_int_equal(cache_put(&c, key, i % 5 == 0 ? NULL : value), DKV_OK);
        assert_int_equal(cache_stat(&c, "cache_bytes"), expected);
        (void)cache_read(&c, key);
        expected += cost(strlen(key), i % 5 == 0 ? 0 : i);
        assert_int_equal(cache_stat(&c, "cache_bytes"), expected);
    }
    assert_int_equal(cache_put(&c, "37", "longer by some bytes, which count"), DKV_OK);
    assert_int_equal(cache_stat(&c, "cache_bytes"), expected + cost(2, 33) - cost(2, 1));
    cache_close(&c);
}

/* The same by malloc()'s own account. */
static void test_what_is_counted_is_what_malloc_gives(void **state)
{
    enum { KEYS = 2000 };
    struct mallinfo2 before, after;
    uint64_t used, taken;
    char key[16];
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    (void)cache_read(&c, "first");
    used = cache_stat(&c, "cache_bytes");
    before = mallinfo2();
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%u", i);
        (void)cache_read(&c, key);
    }
    after = mallinfo2();
    used = cache_stat(&c, "cache_bytes") - used;
    taken = after.uordblks - before.uordblks;
    cache_close(&c);
    if (taken == 0)
        skip(); /* another allocator, as that of a sanitizer */
    assert_in_range(taken, used - used / 100, used + used / 100);
}

static void test_it_never_has_more_than_its_size(void **state)
{
    static char value[9000];
    struct cache c;
    char key[16];

    (void)state;
    cache_open(&c, &(struct cache_setup){.size = 64 << 10});
    for (unsigned i = 0; i < 5000; i++) {
        size_t len = i * 7919 % sizeof(value);

        (void)snprintf(key, sizeof(key), "%u", i * 31 % 700);
        memset(value, 'v', sizeof(value));
        value[len] = '\0';
        assert_int_equal(cache_put(&c, key, value), DKV_OK);
        assert_in_range(cache_stat(&c, "cache_bytes"), 0, 64 << 10);
        (void)cache_read(&c, key);
        assert_in_range(cache_stat(&c, "cache_bytes"), 0, 64 << 10);
        value[len] = 'v'; /* what is there grows */
        value[sizeof(value) - 1] = '\0';
        assert_int_equal(cache_put(&c, key, value), DKV_OK);
        assert_in_range(cache_stat(&c, "cache_bytes"), 0, 64 << 10);
    }
    assert_true(cache_stat(&c, "evictions") > 0);
    assert_true(cache_stat(&c, "cached_keys") > 0);
    cache_close(&c);
}

static void test_a_value_that_is_too_big_is_not_kept(void **state)
{
    static char value[40 << 10];
    struct cache c;

    (void)state;
    memset(value, 'v', sizeof(value) - 1);
    cache_open(&c, &(struct cache_setup){.size = 64 << 10});
    (void)cache_read(&c, "small");
    (void)cache_read(&c, "grows");
    assert_int_equal(cache_put(&c, "big", value), DKV_OK);
    assert_false(cache_has(&c, "big"));
    assert_false(cache_has(&c, "big"));
    assert_int_equal(cache_put(&c, "grows", value), DKV_OK);
    assert_false(cache_has(&c, "grows"));
    assert_true(cache_has(&c, "small"));
    assert_int_equal(cache_stat(&c, "cached_keys"), 1);
    cache_close(&c);
}

static void test_what_is_read_often_stays(void **state)
{
    struct cache c;
    char key[16];

    (void)state;
    cache_open(&c, &(struct cache_setup){.size = 64 << 10});
    for (unsigned i = 0; i < 20000; i++) {
        if (i % 50 == 0)
            assert_true(cache_has(&c, "often") || i < 1000);
        (void)snprintf(key, sizeof(key), "%u", i);
        (void)cache_read(&c, key);
    }
    cache_close(&c);
}

/* --- expiry --- */

static void test_an_entry_expires_after_it_was_written(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &(struct cache_setup){.size = 1 << 20, .expire_after_write_ms = 1000});
    c.now_ms = UINT32_MAX * 100ull - 550; /* the clock of the entries turns over */
    (void)cache_read(&c, "k");
    c.now_ms += 900; /* up to a tenth of a second is too early, none too late */
    assert_true(cache_has(&c, "k"));
    c.now_ms += 100;
    assert_false(cache_has(&c, "k"));
    assert_int_equal(cache_stat(&c, "expired"), 1);
    c.now_ms += 600;
    assert_int_equal(cache_put(&c, "k", "v"), DKV_OK);
    c.now_ms += 900;
    assert_true(cache_has(&c, "k"));
    c.now_ms += 100;
    assert_false(cache_has(&c, "k"));
    cache_close(&c);
}

static void test_an_entry_expires_after_it_was_read(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &(struct cache_setup){.size = 1 << 20, .expire_after_access_ms = 1000});
    (void)cache_read(&c, "k");
    for (unsigned i = 0; i < 5; i++) {
        c.now_ms += 900;
        assert_true(cache_has(&c, "k"));
    }
    c.now_ms += 1000;
    assert_false(cache_has(&c, "k"));
    cache_close(&c);
}

static void test_what_has_expired_gives_its_memory_back(void **state)
{
    struct cache c;
    char key[16];

    (void)state;
    cache_open(&c, &(struct cache_setup){.size = 64 << 10, .expire_after_access_ms = 1000});
    for (unsigned i = 0; i < 200; i++) {
        (void)snprintf(key, sizeof(key), "old-%u", i);
        (void)cache_read(&c, key);
    }
    for (unsigned i = 0; i < 2000; i++) {
        c.now_ms += 100;
        (void)snprintf(key, sizeof(key), "new-%u", i);
        (void)cache_read(&c, key);
    }
    assert_true(cache_stat(&c, "expired") >= 200);
    assert_int_equal(cache_stat(&c, "evictions"), 0);
    cache_close(&c);
}

static void test_without_the_options_nothing_expires(void **state)
{
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    (void)cache_read(&c, "k");
    c.now_ms += 1000ull * 3600 * 24 * 365;
    assert_true(cache_has(&c, "k"));
    cache_close(&c);
}

/* --- what is passed on --- */

static unsigned listed;

static int count_one(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)read;
    (void)key;
    (void)value;
    listed++;
    return 0;
}

static void test_lists_counts_and_syncs_go_to_the_store_and_fill_nothing(void **state)
{
    struct dkv_scan scan = {.read.emit = count_one, .prefix = {"k", 1}};
    struct dkv_summary summary = {.count = 0};
    struct dkv_index index = {.index = 0};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    assert_int_equal(cache_put(&c, "k1", "v"), DKV_OK);
    assert_int_equal(cache_put(&c, "k2", "v"), DKV_OK);
    listed = 0;
    assert_int_equal(c.store->ops->scan(c.reader, &scan), DKV_OK);
    assert_int_equal(listed, 2);
    assert_int_equal(c.store->ops->summary(c.reader, &summary), DKV_OK);
    assert_int_equal(summary.count, 2);
    assert_int_equal(summary.revision, 2);
    assert_int_equal(c.store->ops->sync(c.store, &index), DKV_OK);
    assert_int_equal(index.index, 2);
    assert_int_equal(cache_stat(&c, "cached_keys"), 0);
    cache_close(&c);
}

static void test_why_the_store_does_not_answer_is_passed_on(void **state)
{
    struct dkv_error why = {0};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    c.store->ops->explain(c.store, &why);
    assert_string_equal(why.text, "");
    c.inner->get_status = DKV_EUNAVAIL;
    c.store->ops->explain(c.store, &why);
    assert_int_equal(why.status, DKV_EUNAVAIL);
    assert_string_equal(why.text, "held by the test");
    cache_close(&c);
}

/* --- opening --- */

static void test_a_size_beyond_the_memory_of_the_machine_is_refused(void **state)
{
    struct dkv_store *store = NULL;
    struct dkv_error err = {0};
    struct dkv_store_args args = {.size = sizeof(args)};
    struct cache c;

    (void)state;
    cache_open(&c, &usual);
    *(uint64_t *)c.options = 1ull << 40; /* size is the first */
    args.host = &c.host;
    args.options = c.options;
    assert_int_equal(c.plugin.storage.open(&args, &store, &err), DKV_EINVAL);
    assert_null(store);
    assert_non_null(strstr(err.text, "size is 1048576M, but this machine has "));
    cache_close(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_key_is_asked_for_once),
        cmocka_unit_test(test_an_absent_key_is_asked_for_once),
        cmocka_unit_test(test_a_written_key_stays_with_its_new_value),
        cmocka_unit_test(test_the_last_change_of_a_key_in_a_batch_counts),
        cmocka_unit_test(test_a_repeated_batch_brings_back_no_old_value),
        cmocka_unit_test(test_every_byte_is_counted),
        cmocka_unit_test(test_what_is_counted_is_what_malloc_gives),
        cmocka_unit_test(test_it_never_has_more_than_its_size),
        cmocka_unit_test(test_a_value_that_is_too_big_is_not_kept),
        cmocka_unit_test(test_what_is_read_often_stays),
        cmocka_unit_test(test_an_entry_expires_after_it_was_written),
        cmocka_unit_test(test_an_entry_expires_after_it_was_read),
        cmocka_unit_test(test_what_has_expired_gives_its_memory_back),
        cmocka_unit_test(test_without_the_options_nothing_expires),
        cmocka_unit_test(test_lists_counts_and_syncs_go_to_the_store_and_fill_nothing),
        cmocka_unit_test(test_why_the_store_does_not_answer_is_passed_on),
        cmocka_unit_test(test_a_size_beyond_the_memory_of_the_machine_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
