#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <malloc.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#include "base/block_cache.h"
#include "base/buf.h"
#include "base/mem.h"
#include "base/rng.h"

static const size_t KIB = 1 << 10, MIB = 1 << 20;

static int enable(void **state)
{
    (void)state;
    block_cache_set_enabled(true);
    return 0;
}

static int disable(void **state)
{
    (void)state;
    block_cache_set_enabled(false);
    return 0;
}

static void test_a_block_serves_the_next_request_of_its_class(void **state)
{
    void *first = block_cache_alloc(1000000), *smaller, *larger;

    (void)state;
    block_cache_free(first);
    smaller = block_cache_alloc(MIB / 2);
    larger = block_cache_alloc(MIB + 1);
    assert_in_range(block_cache_bytes(), MIB, 2 * MIB - 1);
    assert_ptr_equal(block_cache_alloc(MIB), first);
    assert_int_equal(block_cache_bytes(), 0);
    assert_true(malloc_usable_size(first) >= MIB);
    block_cache_free(first);
    block_cache_free(smaller);
    block_cache_free(larger);
}

static void test_blocks_of_other_sizes_are_not_kept(void **state)
{
    (void)state;
    block_cache_free(NULL);
    block_cache_free(block_cache_alloc(0));
    block_cache_free(block_cache_alloc(BLOCK_CACHE_BLOCK_MIN / 2));
    block_cache_free(block_cache_alloc(BLOCK_CACHE_BLOCK_MAX + MIB));
    block_cache_free(xmalloc(MIB + MIB / 2));
    assert_int_equal(block_cache_bytes(), 0);
}

static void test_the_oldest_blocks_make_room(void **state)
{
    enum { COUNT = 2 * BLOCK_CACHE_BYTES_MAX / BLOCK_CACHE_BLOCK_MIN };
    void *small[COUNT], *large = block_cache_alloc(MIB);
    size_t bytes;

    (void)state;
    for (size_t i = 0; i < COUNT; i++)
        small[i] = block_cache_alloc(BLOCK_CACHE_BLOCK_MIN);
    for (size_t i = 0; i < COUNT; i++)
        block_cache_free(small[i]);
    block_cache_free(large);
    bytes = block_cache_bytes();
    assert_in_range(bytes, BLOCK_CACHE_BYTES_MAX - MIB, BLOCK_CACHE_BYTES_MAX);
    large = block_cache_alloc(MIB);
    assert_true(block_cache_bytes() <= bytes - MIB);
    block_cache_free(large);
}

static void test_a_disabled_cache_keeps_nothing(void **state)
{
    void *earlier = block_cache_alloc(MIB), *later;

    (void)state;
    block_cache_free(block_cache_alloc(MIB));
    assert_true(block_cache_bytes() >= MIB);
    block_cache_set_enabled(false);
    assert_int_equal(block_cache_bytes(), 0);
    later = block_cache_alloc(600 * KIB);
    assert_true(malloc_usable_size(later) < MIB);
    block_cache_free(earlier);
    block_cache_free(later);
    assert_int_equal(block_cache_bytes(), 0);
}

static void test_a_block_shrinks_to_its_class(void **state)
{
    uint8_t *block = memset(block_cache_alloc(2 * MIB), 7, 2 * MIB);

    (void)state;
    assert_ptr_equal(block_cache_resize(block, 2 * MIB, MIB + 1), block);
    block = block_cache_resize(block, 2 * MIB, 100 * KIB);
    assert_in_range(malloc_usable_size(block), 100 * KIB, 200 * KIB);
    assert_int_equal(block[100 * KIB - 1], 7);
    block_cache_free(block);
}

static bool fill_and_check_buf(uint64_t first, size_t count)
{
    struct buf buf = {0};
    bool is_intact = true;

    for (uint64_t i = first; i < first + count; i++)
        buf_add_u64(&buf, i);
    for (uint64_t i = first; i < first + count; i++)
        is_intact = is_intact && memcmp(buf.data + (i - first) * sizeof(i), &i, sizeof(i)) == 0;
    buf_fini(&buf);
    return is_intact;
}

static void test_a_buffer_grows_through_the_blocks_of_the_last(void **state)
{
    size_t bytes;

    (void)state;
    assert_true(fill_and_check_buf(0, 2 * MIB / sizeof(uint64_t)));
    bytes = block_cache_bytes();
    assert_true(bytes >= 4 * MIB - BLOCK_CACHE_BLOCK_MIN);
    assert_true(fill_and_check_buf(1, 2 * MIB / sizeof(uint64_t)));
    assert_int_equal(block_cache_bytes(), bytes);
}

/* Returns NULL if a buffer was damaged. */
static void *use_and_switch_cache(void *rng)
{
    for (int i = 0; i < 50; i++) {
        if (!fill_and_check_buf(rng_next(rng) / 2, rng_below(rng, 40000)))
            return NULL;
        block_cache_set_enabled(rng_below(rng, 8) != 0);
    }
    return rng;
}

static void test_threads_share_it(void **state)
{
    enum { THREADS = 4 };
    pthread_t threads[THREADS];
    struct rng rngs[THREADS];
    void *results[THREADS];

    (void)state;
    for (size_t i = 0; i < THREADS; i++) {
        rng_init(&rngs[i], i);
        assert_int_equal(pthread_create(&threads[i], NULL, use_and_switch_cache, &rngs[i]), 0);
    }
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(pthread_join(threads[i], &results[i]), 0);
    for (size_t i = 0; i < THREADS; i++)
        assert_non_null(results[i]);
    block_cache_set_enabled(false);
    assert_int_equal(block_cache_bytes(), 0);
}

#define ENABLED(test) cmocka_unit_test_setup_teardown(test, enable, disable)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ENABLED(test_a_block_serves_the_next_request_of_its_class),
        ENABLED(test_blocks_of_other_sizes_are_not_kept),
        ENABLED(test_the_oldest_blocks_make_room),
        ENABLED(test_a_disabled_cache_keeps_nothing),
        ENABLED(test_a_block_shrinks_to_its_class),
        ENABLED(test_a_buffer_grows_through_the_blocks_of_the_last),
        ENABLED(test_threads_share_it),
    };

    return cmocka_run_group_tests_name("base/block_cache", tests, NULL, NULL);
}
