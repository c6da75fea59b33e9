/* When the lmdb plugin commits, and what that takes of memory and of the file. */
#include "lmdb_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "format/readahead.h"
#include "order.h"
#include "schedule.h"

#define MIB ((uint64_t)1 << 20)

enum { BORN_MS = 5000, INTERVAL_MS = 60000, SOON_MS = 1000, EARLY_MS = 6000 };

static struct generation current;
static struct lmdb_store store = {
    .options = {.commit_interval_ms = INTERVAL_MS, .commit_ops = 1000000, .overlay_max = 128 * MIB},
    .env = {.page_size = PAGE_BYTES,
            .limit = 2048 * MIB,
            .disk_reserve = 256 * MIB,
            .room = UINT64_MAX},
    .commit_limit = 64 * MIB,
    .current = &current};

/* The delay of a generation that is still being written, over a tree of this size; 0: none. */
static uint64_t delay_ms(size_t keys, uint64_t bytes, uint64_t tree_bytes)
{
    uint64_t due_ms;

    current.born_ms = BORN_MS;
    current.written_ms = BORN_MS + INTERVAL_MS;
    current.used = current.count = keys;
    current.bytes = current.live_bytes = bytes;
    atomic_store(&store.env.file_bytes, tree_bytes);
    due_ms = schedule_due_ms(&store);
    return due_ms == 0 ? 0 : due_ms - BORN_MS;
}

static void test_a_generation_waits_until_it_is_large(void **state)
{
    (void)state;
    assert_int_equal(delay_ms(300000, 31 * MIB, 90 * MIB), INTERVAL_MS);
    current.bytes = 63 * MIB;
    assert_int_equal(schedule_due_ms(&store), BORN_MS + INTERVAL_MS);
    current.bytes = 64 * MIB;
    assert_int_equal(schedule_due_ms(&store), 0);
    assert_int_equal(delay_ms(30000, 32 * MIB, 90 * MIB), 0);
    assert_int_equal(delay_ms(1000000, 31 * MIB, 90 * MIB), 0);
    assert_int_equal(delay_ms(12000, 10 * MIB, 100 * MIB), INTERVAL_MS);
    assert_int_equal(delay_ms(13000, 10 * MIB, 100 * MIB), EARLY_MS);
    assert_int_equal(delay_ms(1000, 5 * MIB, MIB), INTERVAL_MS);
    assert_int_equal(delay_ms(1000, 6 * MIB, MIB), 0);
    assert_int_equal(delay_ms(12000, 10 * MIB, 1024 * MIB), INTERVAL_MS);
    assert_int_equal(delay_ms(13000, 10 * MIB, 1024 * MIB), 0);
}

/* A tree of 150 MiB has 38,400 pages. */
static void test_keys_that_copy_the_whole_tree_wait_for_commit_bytes(void **state)
{
    (void)state;
    assert_int_equal(delay_ms(76000, 12 * MIB, 150 * MIB), EARLY_MS);
    assert_int_equal(delay_ms(77000, 12 * MIB, 150 * MIB), INTERVAL_MS);
    assert_int_equal(delay_ms(350000, 63 * MIB, 150 * MIB), INTERVAL_MS);
    assert_int_equal(delay_ms(360000, 64 * MIB, 150 * MIB), 0);
}

static void test_a_commit_takes_a_part_of_the_last_room(void **state)
{
    (void)state;
    atomic_store(&store.env.room, 512 * MIB);
    assert_int_equal(delay_ms(30000, MIB, 200 * MIB), EARLY_MS);
    assert_int_equal(delay_ms(33000, MIB, 200 * MIB), 0);
    atomic_store(&store.env.room, 100 * MIB);
    assert_int_equal(delay_ms(15000, MIB, 200 * MIB), EARLY_MS);
    assert_int_equal(delay_ms(17000, MIB, 200 * MIB), 0);
    atomic_store(&store.env.room, UINT64_MAX);
}

static void test_a_pause_of_the_writes_ends_the_wait(void **state)
{
    (void)state;
    assert_int_equal(delay_ms(10, MIB, 100 * MIB), INTERVAL_MS);
    current.written_ms = BORN_MS + 7;
    assert_int_equal(schedule_due_ms(&store), BORN_MS + 7 + SOON_MS);
}

static void test_a_store_that_may_be_full_commits_soon(void **state)
{
    (void)state;
    assert_int_equal(delay_ms(10, MIB, 2047 * MIB), SOON_MS);
    atomic_store(&store.env.disk_full, true);
    assert_int_equal(delay_ms(10, MIB, 100 * MIB), SOON_MS);
    atomic_store(&store.env.disk_full, false);
}

static bool has_committed(const struct lmdb_store *real)
{
    return real->committed == real->applied;
}

static bool has_sorted(const struct lmdb_store *real)
{
    return run_through(real->current->base) == real->current->count;
}

static void await_committer(struct fixture *f, bool (*is_done)(const struct lmdb_store *real))
{
    struct lmdb_store *real = store_of(f->store);
    bool done = false;

    for (int waits = 0; !done; waits++) {
        assert_true(waits < 12000);
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
        pthread_mutex_lock(&real->lock);
        done = is_done(real);
        pthread_mutex_unlock(&real->lock);
    }
}

static void test_scans_over_deleted_keys_bring_the_commit_forward(void **state)
{
    struct fixture *f = *state;
    struct collected got = {0};
    char key[16];

    f->options.commit_interval_ms = UINT32_MAX;
    store_reopen(f);
    for (unsigned i = 1; i <= 200; i++) {
        (void)snprintf(key, sizeof(key), "key%u", i);
        assert_int_equal(del(f, i, key), DKV_OK);
    }
    for (int i = 0; i < 20; i++)
        assert_int_equal(scan_into(f->reader, "key", "", 0, &got), DKV_OK);
    await_committer(f, has_committed);
}

static void test_a_pool_gives_back_what_a_period_has_not_needed(void **state)
{
    struct chunk_pool pool = {0};
    struct chunk *chunks = NULL;

    (void)state;
    for (int i = 0; i < 15; i++)
        assert_non_null(chunks_allocate(&chunks, &pool, 100000));
    assert_non_null(chunks_allocate(&chunks, &pool, MIB));
    chunk_pool_collect(&pool, &chunks);
    assert_int_equal(pool.count, 3);
    assert_null(chunks);
    assert_null(chunk_pool_trim(&pool));
    assert_non_null(chunks_allocate(&chunks, &pool, 8));
    assert_non_null(chunks_allocate(&chunks, &pool, 100000));
    chunk_pool_collect(&pool, &chunks);
    chunks_free(chunk_pool_trim(&pool));
    assert_int_equal(pool.count, 1);
    assert_int_equal(pool.large_bytes, 0);
    chunk_pool_fini(&pool);
}

static void test_a_large_chunk_is_reused_for_a_value_of_about_its_size(void **state)
{
    struct chunk_pool pool = {0};
    struct chunk *chunks = NULL;
    const void *first = chunks_allocate(&chunks, &pool, MIB);

    (void)state;
    chunk_pool_collect(&pool, &chunks);
    assert_ptr_not_equal(chunks_allocate(&chunks, &pool, MIB / 4), first);
    assert_ptr_not_equal(chunks_allocate(&chunks, &pool, MIB + 8192), first);
    assert_ptr_equal(chunks_allocate(&chunks, &pool, MIB - 8192), first);
    assert_true(chunk_pool_is_empty(&pool));
    chunks_free(chunks);
}

static size_t pooled_chunks(struct fixture *f)
{
    struct lmdb_store *real = store_of(f->store);
    size_t count;

    pthread_mutex_lock(&real->lock);
    count = real->pool.count;
    pthread_mutex_unlock(&real->lock);
    return count;
}

static void test_reused_memory_has_the_new_values_and_an_idle_store_frees_it(void **state)
{
    struct fixture *f = *state;
    char key[16], value[16];

    store_reopen(f);
    for (unsigned i = 1; i <= 20; i++) {
        (void)snprintf(key, sizeof(key), "key%u", i % 3);
        (void)snprintf(value, sizeof(value), "%u", i * i * i);
        assert_int_equal(put(f, i, key, value, strlen(value)), DKV_OK);
        assert_value(f, key, value);
        assert_int_equal(sync_now(f), i);
    }
    for (int waits = 0; pooled_chunks(f) > 0; waits++) {
        assert_true(waits < 2400);
        (void)nanosleep(&(struct timespec){.tv_nsec = 50000000}, NULL);
    }
    assert_value(f, "key2", "8000");
}

static void publish(struct generation *generation, const struct dkv_mutation *all, size_t count)
{
    static const uint64_t hash_key[2] = {1, 2};

    assert_int_equal(generation_stage(generation, NULL, hash_key, generation->count, all, count),
                     DKV_OK);
    generation_publish(generation, generation->index + 1);
}

static void test_only_the_newest_entry_of_a_key_is_live(void **state)
{
    static const char value[1000];
    const struct dkv_mutation all[] = {{.kind = DKV_PUT, .key = {"a", 1}, .value = {value, 1000}},
                                       {.kind = DKV_PUT, .key = {"a", 1}, .value = {value, 500}},
                                       {.kind = DKV_PUT, .key = {"b", 1}, .value = {value, 100}},
                                       {.kind = DKV_DELETE, .key = {"a", 1}}};
    struct generation *generation = generation_new(0);

    (void)state;
    assert_non_null(generation);
    publish(generation, all, 3);
    assert_int_equal(generation->live_bytes, generation_cost(all + 1, 2));
    publish(generation, all + 3, 1);
    assert_int_equal(generation->live_bytes, generation_cost(all + 2, 1));
    assert_int_equal(generation->bytes, generation_cost(all, 4));
    generation_unref(generation);
}

static uint64_t data_file_bytes(const struct fixture *f)
{
    char path[128];
    struct stat file;

    (void)snprintf(path, sizeof(path), "%s/data.mdb", f->options.path);
    assert_int_equal(stat(path, &file), 0);
    return (uint64_t)file.st_size;
}

/* One batch, so that one commit takes all of it. */
static void commit_values(struct fixture *f, uint64_t index, unsigned distinct_keys)
{
    enum { VALUES = 1000 };
    static const char value[3000];
    static char keys[VALUES][8];
    static struct dkv_mutation puts[VALUES];

    for (unsigned i = 0; i < VALUES; i++) {
        int len = snprintf(keys[i], sizeof(keys[i]), "%u", i % distinct_keys);

        puts[i] = (struct dkv_mutation){
            .kind = DKV_PUT, .key = {keys[i], (size_t)len}, .value = {value, sizeof(value)}};
    }
    assert_int_equal(apply_many(f, index, puts, VALUES), DKV_OK);
    assert_int_equal(sync_now(f), index);
}

static void test_overwritten_values_do_not_extend_the_file(void **state)
{
    struct fixture *f = *state;

    store_reopen(f);
    commit_values(f, 1, 10);
    assert_in_range(data_file_bytes(f), 1, MIB / 4);
    commit_values(f, 2, 1000);
    assert_in_range(data_file_bytes(f), 3 * MIB, 5 * MIB);
}

static void test_new_pages_are_read_ahead_within_the_reserve(void **state)
{
    struct fixture *f = *state;
    struct env *env;
    mdb_filehandle_t fd;
    struct stat before;

    store_reopen(f);
    env = &store_of(f->store)->env;
    assert_int_equal(mdb_env_get_fd(env->mdb, &fd), 0);
    assert_int_equal(fstat(fd, &before), 0);
    if ((uint64_t)before.st_blocks * 512 < 2 * MIB)
        skip(); /* The file system reserves no space. */
    readahead_new_pages(env, env->free_bytes + MIB);
    assert_int_equal(data_file_bytes(f), env->file_bytes + MIB);
    readahead_new_pages(env, MIB / 2);
    assert_int_equal(data_file_bytes(f), env->file_bytes + MIB);
    readahead_new_pages(env, 1024 * MIB);
    assert_in_range(data_file_bytes(f), 2 * MIB, (uint64_t)before.st_blocks * 512 + MIB);
}

/* Reading ahead leaves such files. */
static void test_a_file_that_is_extended_beyond_its_last_page_opens(void **state)
{
    struct fixture *f = *state;
    char path[128];

    store_reopen(f);
    assert_int_equal(put(f, 1, "key", "value", 5), DKV_OK);
    assert_int_equal(sync_now(f), 1);
    (void)snprintf(path, sizeof(path), "%s/data.mdb", f->options.path);
    assert_int_equal(truncate(path, MIB), 0);
    store_reopen(f);
    assert_value(f, "key", "value");
    commit_values(f, 2, 1000);
    store_reopen(f);
    assert_int_equal(applied_now(f), 2);
}

static void test_writes_during_a_rehash_are_kept(void **state)
{
    enum { KEYS = 3000 };
    struct fixture *f = *state;
    char key[16];

    f->options.commit_interval_ms = 3600000;
    store_reopen(f);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%u", i);
        assert_int_equal(put(f, 2 * i + 1, key, "old", 3), DKV_OK);
        (void)snprintf(key, sizeof(key), "%u", i / 2);
        assert_int_equal(put(f, 2 * i + 2, key, "new", 3), DKV_OK);
    }
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%u", i);
        assert_value(f, key, i < KEYS / 2 ? "new" : "old");
    }
}

struct even_scan {
    struct dkv_scan scan;
    unsigned next;
};

static int expect_even(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct even_scan *even = (struct even_scan *)read;
    char wanted[16];

    (void)value;
    (void)snprintf(wanted, sizeof(wanted), "%05u", even->next);
    assert_memory_equal(key.data, wanted, key.len);
    even->next += 2;
    return 0;
}

static void test_a_scan_of_a_large_overlay_merges_its_runs(void **state)
{
    enum { KEYS = 40000, STRIDE = 7919 };
    struct even_scan even = {.scan.read.emit = expect_even};
    struct fixture *f = *state;
    char key[16];

    f->options.commit_interval_ms = 3600000;
    f->options.commit_bytes = f->options.overlay_max = 64 << 20;
    store_reopen(f);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%05u", i * STRIDE % KEYS);
        assert_int_equal(put(f, i + 1, key, "v", 1), DKV_OK);
    }
    for (unsigned i = 1; i < KEYS; i += 2) {
        (void)snprintf(key, sizeof(key), "%05u", i);
        assert_int_equal(del(f, KEYS + i, key), DKV_OK);
    }
    assert_int_equal(f->store->ops->scan(f->reader, &even.scan), DKV_OK);
    assert_int_equal(even.next, KEYS);
}

static size_t unsorted_entries(struct lmdb_store *real)
{
    size_t count;

    pthread_mutex_lock(&real->lock);
    count = real->current->count -
            MAX(run_through(real->current->runs), run_through(real->current->base));
    pthread_mutex_unlock(&real->lock);
    return count;
}

static void test_scans_between_writes_find_few_entries_unsorted(void **state)
{
    enum { KEYS = 1000, WRITES = 10000, PAGE = 5 };
    struct fixture *f = *state;
    unsigned written[KEYS] = {0}, seed = 1;
    char key[32], value[16];

    f->options.commit_interval_ms = 3600000;
    f->options.commit_ops = WRITES + 1;
    f->options.commit_bytes = f->options.overlay_max = 64 << 20;
    store_reopen(f);
    for (unsigned i = 1; i <= WRITES; i++) {
        unsigned number = (unsigned)rand_r(&seed) % KEYS;
        struct collected got = {0};
        char wanted[256] = "", prefix[32];

        (void)snprintf(key, sizeof(key), "common/prefix%03u", number);
        (void)snprintf(prefix, sizeof(prefix), "common/prefix%02u", number / 10);
        (void)snprintf(value, sizeof(value), "%u", i);
        written[number] = i % 3 != 0 ? i : 0;
        assert_int_equal(i % 3 != 0 ? put(f, i, key, value, strlen(value)) : del(f, i, key),
                         DKV_OK);
        for (unsigned n = number + 1, count = 0; n % 10 != 0 && count < PAGE; n++) {
            if (written[n] != 0)
                (void)sprintf(wanted + strlen(wanted), "common/prefix%03u=%u ", n, written[n]);
            count += written[n] != 0;
        }
        assert_int_equal(scan_into(f->reader, prefix, key, PAGE, &got), DKV_OK);
        assert_string_equal(got.text, wanted);
        assert_in_range(unsorted_entries(store_of(f->store)), 0, 64);
        if (i == 700 || i == 730 || i == 6000)
            await_committer(f, has_sorted);
    }
}

static void test_the_sort_is_stable_and_tells_zeros_from_the_end_of_a_key(void **state)
{
    enum { COUNT = 5000, KEY_MAX = 24 };
    static struct change changes[COUNT];
    struct chunk *chunks = NULL;
    unsigned seed = 1;

    (void)state;
    for (size_t i = 0; i < COUNT; i++) {
        uint8_t key[KEY_MAX] = {0};
        const struct dkv_mutation mutation = {.kind = DKV_DELETE, .key = {key, 1 + i % KEY_MAX}};
        struct entry *entry;

        key[rand_r(&seed) % KEY_MAX] = (uint8_t)(i % 5 * 63);
        entry = entry_new(&chunks, NULL, &mutation);
        entry->sequence = i;
        changes[i].entry = entry;
    }
    assert_true(changes_sort(changes, COUNT));
    for (size_t i = 1; i < COUNT; i++) {
        const struct entry *a = changes[i - 1].entry, *b = changes[i].entry;
        int order = key_compare(entry_key(a), entry_key(b));

        assert_true(order < 0 || (order == 0 && a->sequence < b->sequence));
    }
    chunks_free(chunks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_generation_waits_until_it_is_large),
        cmocka_unit_test(test_keys_that_copy_the_whole_tree_wait_for_commit_bytes),
        cmocka_unit_test(test_a_commit_takes_a_part_of_the_last_room),
        cmocka_unit_test(test_a_pause_of_the_writes_ends_the_wait),
        cmocka_unit_test(test_a_store_that_may_be_full_commits_soon),
        cmocka_unit_test_setup_teardown(test_scans_over_deleted_keys_bring_the_commit_forward,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test(test_a_pool_gives_back_what_a_period_has_not_needed),
        cmocka_unit_test_setup_teardown(
            test_reused_memory_has_the_new_values_and_an_idle_store_frees_it, fixture_setup,
            fixture_teardown),
        cmocka_unit_test(test_the_sort_is_stable_and_tells_zeros_from_the_end_of_a_key),
        cmocka_unit_test_setup_teardown(test_scans_between_writes_find_few_entries_unsorted,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test(test_a_large_chunk_is_reused_for_a_value_of_about_its_size),
        cmocka_unit_test(test_only_the_newest_entry_of_a_key_is_live),
        cmocka_unit_test_setup_teardown(test_writes_during_a_rehash_are_kept, fixture_setup,
                                        fixture_teardown),
        cmocka_unit_test_setup_teardown(test_a_scan_of_a_large_overlay_merges_its_runs,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_overwritten_values_do_not_extend_the_file,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_new_pages_are_read_ahead_within_the_reserve,
                                        fixture_setup, fixture_teardown),
        cmocka_unit_test_setup_teardown(test_a_file_that_is_extended_beyond_its_last_page_opens,
                                        fixture_setup, fixture_teardown),
    };

    return cmocka_run_group_tests_name("lmdb/costs", tests, NULL, NULL);
}
