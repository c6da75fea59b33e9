/* A damaged snapshot file and the patch from another node's file give that other file's content. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/codec.h"
#include "base/mem.h"
#include "base/rng.h"
#include "fs_mem.h"
#include "kv/files/snapshot_format.h"
#include "kv/files/snapshot_patch.h"
#include "kv/state.h"

enum { KEYS = 2000, VALUE_BYTES = 60, CHUNK_BYTES = 2048 };

struct fixture {
    struct fs *fs;
    struct kv_record records[KEYS]; /* revision 0: there is no such key */
    unsigned keys, step; /* a file has every step-th key after the other, round and round */
    uint8_t value[VALUE_BYTES];
    struct kv_snapshot_info info;
    raft_index own_index;
    uint64_t base;
    struct buf summary;
    struct dkv_error err;
};

static void put(struct fixture *f, unsigned key)
{
    struct kv_record *record = &f->records[key];

    f->info.index++;
    if (record->revision == 0)
        record->create_revision = f->base + f->info.index;
    record->revision = f->base + f->info.index;
}

/* Without a writer it only finds the digest. */
static int add_records(void *ctx, struct snapshot__writer *writer)
{
    struct fixture *f = ctx;
    struct kv_state state = {.term = 1, .is_v2 = f->base != 0, .base = f->base};
    uint8_t stored[KV_STATE_BYTES_MAX];
    struct dkv_slice value = {stored, KV_RECORD_HEADER_BYTES + VALUE_BYTES};

    memcpy(stored + KV_RECORD_HEADER_BYTES, f->value, VALUE_BYTES);
    for (unsigned i = 0, k = 0; i < f->keys; i++, k = (k + f->step) % f->keys) {
        char key[16];
        size_t len =
            (size_t)snprintf(key, sizeof(key), "%c%u", k == 0 ? KV_SPACE_OWN : KV_SPACE_USER, k);

        if (f->records[k].revision == 0)
            continue;
        kv_record_put_header(stored, &f->records[k]);
        kv_digest_add(&state.digest, kv_digest_of((struct dkv_slice){key + 1, len - 1}, value));
        state.keys += k != 0;
        if (writer != NULL)
            assert_int_equal(snapshot__add(writer, (struct dkv_slice){key, len}, value), DKV_OK);
    }
    f->info.digest = state.digest;
    f->info.keys = state.keys;
    kv_state_encode(stored, &state, &(struct kv_home){.directory = f->step});
    value.len = kv_state_size(&state);
    return writer == NULL ? DKV_OK : snapshot__add(writer, kv_state_key(), value);
}

static void save(struct fixture *f, const char *path, unsigned step)
{
    f->step = step;
    (void)add_records(f, NULL);
    (void)f->fs->ops->remove(f->fs, path);
    assert_int_equal(snapshot__write(f->fs, path, &f->info, true, add_records, f, &f->err), DKV_OK);
}

static void save_both(struct fixture *f)
{
    save(f, "own", 1);
    save(f, "other", 7);
    f->own_index = f->info.index;
}

static int setup(void **state)
{
    struct fixture *f = *state = xcalloc(1, sizeof(*f));

    f->fs = fs_mem_new();
    f->keys = KEYS;
    f->info.term = 1;
    f->info.chunk_bytes = CHUNK_BYTES;
    for (unsigned k = 0; k < KEYS; k++)
        put(f, k);
    save_both(f);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(fs_mem_open_files(f->fs), 0);
    f->fs->ops->free(f->fs);
    buf_fini(&f->summary);
    free(f);
    return 0;
}

static size_t size_of(struct fixture *f, const char *path)
{
    size_t len;

    assert_non_null(fs_mem_bytes(f->fs, path, &len));
    return len;
}

static int summarize(struct fixture *f)
{
    buf_reset(&f->summary);
    return kv_snapshot_summarize(f->fs, "own", f->own_index, NULL, &f->summary);
}

static int make_patch(struct fixture *f)
{
    (void)f->fs->ops->remove(f->fs, "patch");
    return kv_snapshot_make_patch(f->fs, "other",
                                  (struct dkv_slice){f->summary.data, f->summary.len}, "patch",
                                  NULL, &f->err);
}

static int apply_patch(struct fixture *f)
{
    (void)f->fs->ops->remove(f->fs, "new");
    return kv_snapshot_apply_patch(f->fs, "own", "patch", "new", NULL, &f->err);
}

static void assert_repaired(struct fixture *f, unsigned percent_max)
{
    static struct kv_snapshot_info got;

    assert_int_equal(summarize(f), DKV_OK);
    assert_int_equal(make_patch(f), DKV_OK);
    assert_true(kv_snapshot_is_patch(f->fs, "patch"));
    assert_int_equal(apply_patch(f), DKV_OK);
    assert_false(kv_snapshot_is_patch(f->fs, "new"));
    assert_int_equal(kv_snapshot_verify(f->fs, "new", &got, NULL, &f->err), DKV_OK);
    assert_int_equal(got.index, f->info.index);
    assert_memory_equal(&got.digest, &f->info.digest, sizeof(got.digest));
    assert_in_range(100 * size_of(f, "patch") / size_of(f, "other"), 0, percent_max);
}

static void test_a_wrong_bit_in_any_byte_costs_one_chunk(void **state)
{
    struct fixture *f = *state;

    f->keys = 16;
    f->info.chunk_bytes = 150;
    save_both(f);
    for (size_t at = 0; at < size_of(f, "own"); at++) {
        fs_mem_rot(f->fs, "own", at, (uint8_t)(1u << at % 8));
        assert_repaired(f, 45);
        fs_mem_rot(f->fs, "own", at, (uint8_t)(1u << at % 8));
    }
}

static void test_chunks_behind_zeros_and_bad_sectors_are_kept(void **state)
{
    struct fixture *f = *state;
    size_t len;
    uint8_t *bytes = fs_mem_bytes(f->fs, "own", &len);

    memset(bytes, 0, len / 20);
    assert_repaired(f, 10);
    fs_mem_make_unreadable(f->fs, "own", len / 2, 512);
    assert_repaired(f, 20);
}

static void test_the_other_file_may_be_newer(void **state)
{
    struct fixture *f = *state;
    struct rng rng;

    rng_init(&rng, 1);
    for (int round = 0; round < 40; round++) {
        save_both(f);
        fs_mem_rot(f->fs, "own", rng_below(&rng, size_of(f, "own")), 4);
        for (int i = 0; i < 100; i++) { /* few keys, so that some go and come again */
            unsigned key = (unsigned)rng_below(&rng, 150);

            put(f, key);
            if (rng_below(&rng, 3) == 0)
                f->records[key].revision = 0;
        }
        save(f, "other", 7);
        assert_repaired(f, 8);
    }
}

static void test_revisions_may_have_a_base(void **state)
{
    struct fixture *f = *state;

    f->base = 1000000000;
    memset(f->records, 0, sizeof(f->records));
    for (unsigned k = 0; k < KEYS; k++)
        put(f, k);
    save_both(f);
    fs_mem_rot(f->fs, "own", 5000, 1);
    put(f, 3);
    save(f, "other", 7);
    assert_repaired(f, 8);
}

static void test_a_result_with_another_digest_is_refused(void **state)
{
    struct fixture *f = *state;

    assert_repaired(f, 1);
    fs_mem_rot(f->fs, "own", 5000, 1); /* after the summary was made */
    assert_int_equal(apply_patch(f), DKV_ECORRUPT);
    f->value[0] = 1; /* wrong values with correct checksums */
    save(f, "own", 1);
    assert_int_equal(apply_patch(f), DKV_ECORRUPT);
}

static void test_a_patch_is_no_snapshot_and_a_snapshot_no_patch(void **state)
{
    struct fixture *f = *state;

    assert_repaired(f, 1);
    assert_int_equal(kv_snapshot_verify(f->fs, "patch", &f->info, NULL, &f->err), DKV_ECORRUPT);
    assert_int_equal(f->fs->ops->rename(f->fs, "other", "patch"), DKV_OK);
    assert_int_equal(apply_patch(f), DKV_ECORRUPT);
}

static void test_no_patch_is_made_where_it_does_not_help(void **state)
{
    struct fixture *f = *state;
    size_t len;
    uint8_t *bytes = fs_mem_bytes(f->fs, "own", &len);

    memset(bytes + len / 10, 0, len - len / 10);
    assert_int_equal(summarize(f), DKV_OK);
    assert_int_equal(make_patch(f), DKV_ETOOBIG);
    put_u64(f->summary.data, f->info.index + 1);
    assert_int_equal(make_patch(f), DKV_EINVAL);
    put_u64(f->summary.data, f->info.index);
    f->summary.len -= 4;
    assert_int_equal(make_patch(f), DKV_EINVAL);
    memset(bytes, 0, len);
    assert_int_equal(summarize(f), DKV_ENOENT);
}

static void test_values_that_look_like_chunks_waste_little(void **state)
{
    struct fixture *f = *state;
    uint64_t before = fs_mem_bytes_read(f->fs);

    for (size_t at = 0; at + 8 <= VALUE_BYTES; at += 8) {
        put_u32(f->value + at, SNAPSHOT__CHUNK_MAGIC);
        put_u32(f->value + at + 4, 50000);
    }
    f->info.chunk_bytes = 100000;
    save_both(f);
    fs_mem_rot(f->fs, "own", 500, 1);
    (void)summarize(f);
    assert_in_range(fs_mem_bytes_read(f->fs) - before, 1, 12 * size_of(f, "own"));
}

static void test_the_search_in_damage_can_be_cancelled(void **state)
{
    struct fixture *f = *state;
    atomic_bool is_cancelled = true;

    fs_mem_make_unreadable(f->fs, "own", 0, size_of(f, "own"));
    assert_int_equal(kv_snapshot_summarize(f->fs, "own", 1, &is_cancelled, &f->summary),
                     DKV_ECANCELED);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_wrong_bit_in_any_byte_costs_one_chunk),
        TEST(test_chunks_behind_zeros_and_bad_sectors_are_kept),
        TEST(test_the_other_file_may_be_newer),
        TEST(test_revisions_may_have_a_base),
        TEST(test_a_result_with_another_digest_is_refused),
        TEST(test_a_patch_is_no_snapshot_and_a_snapshot_no_patch),
        TEST(test_no_patch_is_made_where_it_does_not_help),
        TEST(test_values_that_look_like_chunks_waste_little),
        TEST(test_the_search_in_damage_can_be_cancelled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
