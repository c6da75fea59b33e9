#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/table.h"

enum { MEMBERS = 5000 };

static struct member {
    struct kv_table_link link;
    size_t key;
} members[MEMBERS];

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    return (struct dkv_slice){&((const struct member *)link)->key, sizeof(size_t)};
}

static bool has(const struct kv_table *table, size_t i)
{
    const struct dkv_slice key = {&i, sizeof(i)};

    return kv_table_find(table, kv_table_hash(table, key), key) == &members[i].link;
}

static void add_all(struct kv_table *table)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        size_t buckets = table->bucket_count;

        members[i].key = i;
        assert_false(has(table, i));
        kv_table_add(table, kv_table_hash(table, key_of(&members[i].link)), &members[i].link);
        assert_in_range(table->bucket_count, table->count, buckets + 1);
        assert_true(has(table, i / 2));
    }
}

static void it_grows_and_shrinks_by_a_few_buckets_at_a_time(void **state)
{
    struct kv_table table;

    (void)state;
    kv_table_init(&table, (const uint64_t[]){1, 2}, key_of);
    add_all(&table);
    /* The second one finds the table sparse, and shrinks it. */
    kv_table_clear(&table, NULL);
    kv_table_clear(&table, NULL);
    add_all(&table);
    for (size_t i = 0; i < MEMBERS; i++) {
        size_t buckets = table.bucket_count;

        assert_true(has(&table, i));
        kv_table_remove(&table, &members[i].link);
        assert_false(has(&table, i));
        assert_in_range(table.bucket_count, buckets - 16, buckets);
    }
    assert_int_equal(table.bucket_count, 256);
    kv_table_fini(&table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_grows_and_shrinks_by_a_few_buckets_at_a_time),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
