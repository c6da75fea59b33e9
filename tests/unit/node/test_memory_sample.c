#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdbool.h>

#include "base/block_cache.h"
#include "node/serve/memory_sample.h"

static const uint64_t AMPLE_BYTES = UINT64_C(1) << 40;
static const struct settings_memory small_pod = {.mmap_threshold_bytes = 128 << 10};

static void sample(struct pressure *pressure, const struct settings_memory *settings)
{
    pressure->sample_due_us = 0;
    memory_sample_if_due(pressure, settings);
}

static bool keeps_blocks(void)
{
    block_cache_free(block_cache_alloc(1 << 20));
    return block_cache_bytes() > 0;
}

static int disable_cache(void **state)
{
    (void)state;
    block_cache_set_enabled(false);
    return 0;
}

static void test_nothing_is_kept_once_memory_is_short(void **state)
{
    struct pressure pressure = {.limit_bytes = AMPLE_BYTES};

    (void)state;
    sample(&pressure, &small_pod);
    assert_true(keeps_blocks());
    pressure.limit_bytes = 4096;
    sample(&pressure, &small_pod);
    assert_false(keeps_blocks());
    pressure.limit_bytes = AMPLE_BYTES;
    sample(&pressure, &small_pod);
    assert_true(keeps_blocks());
}

static void test_nothing_is_kept_once_memory_is_contested(void **state)
{
    struct pressure pressure = {.limit_bytes = AMPLE_BYTES};

    (void)state;
    sample(&pressure, &small_pod);
    assert_true(keeps_blocks());
    pressure_contest(&pressure);
    sample(&pressure, &small_pod);
    assert_false(keeps_blocks());
}

static void test_nothing_is_kept_where_malloc_keeps_it(void **state)
{
    struct pressure unlimited = {0}, high = {.limit_bytes = AMPLE_BYTES};

    (void)state;
    sample(&unlimited, &(struct settings_memory){0});
    assert_false(keeps_blocks());
    sample(&high, &(struct settings_memory){.mmap_threshold_bytes = 8 << 20});
    assert_false(keeps_blocks());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_nothing_is_kept_once_memory_is_short, disable_cache),
        cmocka_unit_test_teardown(test_nothing_is_kept_once_memory_is_contested, disable_cache),
        cmocka_unit_test_teardown(test_nothing_is_kept_where_malloc_keeps_it, disable_cache),
    };

    return cmocka_run_group_tests_name("node/memory_sample", tests, NULL, NULL);
}
