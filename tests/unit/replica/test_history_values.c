/* Compressed values and blocks in the history. */
#include "history_disk_fixture.h"

#include "base/file.h"
#include "history/disk/builder.h"
#include "history/private.h"
#include "history/value.h"
#include "history_sample.h"

/* Gives the first change after the revision of each key, as far as one job takes them. */
static const struct kv_change *run_undo(struct history_undo *undo, uint64_t revision)
{
    struct history_reader *reader = history_reader_new(history, fs);

    *undo = (struct history_undo){.revision = revision,
                                  .epoch = history_get_status(history).epoch,
                                  .keys = {.first = {"\1", 1}, .last = {"\xff", 1}},
                                  .limit = 1000};
    assert_int_equal(history_undo_run(history, reader, undo), DKV_OK);
    assert_true(undo->changes.len > 0);
    history_reader_free(&reader);
    return (const void *)undo->changes.data;
}

static void assert_sample_is_read(void)
{
    static const char text[3000] = "old";
    struct history_undo undo;

    for (uint64_t revision = 0; revision < HISTORY_SAMPLE_CHANGES; revision++) {
        const struct kv_record *old = &run_undo(&undo, revision)->old_record;

        assert_int_equal(old->revision, revision + 1);
        assert_int_equal(old->value.len, sizeof(text));
        assert_memory_equal(old->value.data, text, sizeof(text));
        history_undo_fini(&undo);
    }
}

/* The node restarts without its history, and the chunk has what it had. */
static void become_peer(struct history_chunk *chunk, uint64_t index)
{
    const struct history_span all = {0, 0, applied.index};

    assert_int_equal(history_disk_export(disk, &all, DISK, chunk), DKV_OK);
    stop_disk();
    owner++;
    start(index);
}

static void test_a_compressed_block_of_0_5_is_read_and_fetched(void **state)
{
    struct history_chunk chunk = {0};
    char path[HISTORY_PATH_MAX];
    struct fs_file *file;

    (void)state;
    stop_disk();
    history_path(path, 0, HISTORY_SAMPLE_CHANGES);
    assert_int_equal(fs->ops->open(fs, path, FS_WRITE | FS_CREATE, &file), DKV_OK);
    assert_int_equal(file_write(file, history_sample, sizeof(history_sample), 0), DKV_OK);
    file_close(file);
    start(HISTORY_SAMPLE_CHANGES);
    assert_sample_is_read();
    become_peer(&chunk, HISTORY_SAMPLE_CHANGES);
    assert_int_equal(history_disk_import(disk, &chunk), DKV_OK);
    assert_sample_is_read();
    buf_fini(&chunk.bytes);
}

static int collect(uint64_t until, size_t *count_out)
{
    struct history_reader *reader = history_reader_new(history, fs);
    struct history_pass_range range = {
        .keys = {.kind = KV_RANGE_PREFIX, .key = {"", 0}}, .until = until, .limit = 1000};
    struct history_pass pass = {.ranges = &range, .count = 1};
    int status = history_pass_collect(history, reader, &pass);

    *count_out = range.events.count;
    if (status == DKV_OK)
        status = history_pass_complete(history, reader, &pass);
    history_pass_fini(&pass);
    history_reader_free(&reader);
    return status;
}

static void test_jobs_count_plain_bytes(void **state)
{
    enum { PLAIN = 64 << 10 };
    struct history_undo undo;
    size_t count;

    (void)state;
    for (uint8_t key = 1; key <= 100; key++)
        apply_to((struct dkv_slice){&key, 1}, PLAIN);
    (void)run_undo(&undo, 0);
    assert_true(undo.is_cut);
    assert_int_equal(undo.changes.len / sizeof(struct kv_change), BUDGET_STEP / PLAIN);
    history_undo_fini(&undo);
    assert_int_equal(collect(UINT64_MAX, &count), DKV_OK);
    assert_int_equal(count, (1 << 20) / (2 * PLAIN));
}

static void meet_corrupted_frame(uint64_t revision)
{
    struct kv_decompressor decompressor = {0};
    struct history_undo undo;
    struct kv_record old = run_undo(&undo, revision - 1)->old_record;

    assert_int_equal(history_value_decompress(history, &decompressor, revision, &old),
                     HISTORY_EFETCHING);
    assert_true(history_disk_is_due(disk));
    kv_decompressor_fini(&decompressor);
    history_undo_fini(&undo);
}

/* The frame is in the window, then in a sealed file too, and then only there. */
static void test_a_corrupted_frame_is_fetched_again(void **state)
{
    for (unsigned later = 0; later <= 60; later += 15) {
        struct history_chunk chunk = {0};
        struct history_span gap;

        write_changes(5);
        become_peer(&chunk, 0);
        write_changes(2);
        apply_to((struct dkv_slice){"k", 1}, 2 * VALUE);
        write_changes(2);
        if (later > 0) {
            struct history_chunk own = {0};

            assert_int_equal(history_disk_export(disk, &chunk.file, DISK, &own), DKV_OK);
            buf_fini(&own.bytes);
        }
        write_changes(later);
        meet_corrupted_frame(3);
        assert_true(history_disk_follow(disk, &gap));
        /* The first was the file of the other owner. */
        assert_int_equal(reach().damaged_files, 2);
        assert_int_equal(history_files_check(history, 2), HISTORY_EFETCHING);
        assert_int_equal(history_disk_import(disk, &chunk), DKV_OK);
        write_changes(60);
        assert_whole_after(0);
        buf_fini(&chunk.bytes);
        teardown(state);
        setup(state);
    }
}

static void test_without_files_the_history_begins_after_a_corrupted_frame(void **state)
{
    (void)state;
    history_disk_set_max_bytes(disk, 0);
    history_disk_maintain(disk, false);
    apply_to((struct dkv_slice){"k", 1}, 2 * VALUE);
    write_changes(2);
    meet_corrupted_frame(1);
    history_disk_maintain(disk, false);
    assert_int_equal(reach().damaged_files, 1);
    assert_int_equal(reach().floor, 1);
}

static void test_a_corrupted_new_value_costs_the_file_that_has_it(void **state)
{
    struct history_span gap;
    size_t count;

    (void)state;
    write_changes(1);
    for (int i = 0; i < 60; i++)
        apply_to((struct dkv_slice){"other", 5}, 0);
    apply_to((struct dkv_slice){"k", 1}, 2 * VALUE);
    write_changes(60);
    assert_int_equal(collect(1, &count), HISTORY_EFETCHING);
    assert_true(history_disk_follow(disk, &gap));
    assert_in_range(gap.after, 1, 61);
    assert_true(gap.through >= 62);
}

/* The kinds of a file's changes take turns: f is a frame, r is random, s is similar to the other
 * values, t is tiny, and z has only zeros.  Frames are zeros too, so compressing them would show. */
struct mix {
    const char *kinds;
    size_t count, key_len, value_len;
};

static struct kv_change change_of(const struct mix *mix, uint64_t revision)
{
    static uint8_t key[KV_KEY_BYTES_MAX] = "k", value[KV_VALUE_BYTES_MAX];
    char kind = mix->kinds[(revision - 1) % strlen(mix->kinds)];
    size_t len = kind == 't' ? 64 : mix->value_len;
    const struct kv_record old = {.changes = 1,
                                  .create_revision = 1,
                                  .revision = revision,
                                  .value = {value, len},
                                  .plain_len = kind == 'f' ? KV_COMPRESSED_VALUE_MAX : 0};
    struct rng rng;

    rng_init(&rng, kind == 'r' ? revision : 0);
    memset(value, 0, len);
    for (size_t i = 0; i < len && kind != 'z' && kind != 'f'; i++)
        value[i] = (uint8_t)rng_below(&rng, kind == 'r' ? 256 : 64);
    return (struct kv_change){
        .revision = revision, .key = {key, mix->key_len}, .has_old = true, .old_record = old};
}

static void assert_file_has(struct history_file *file, const struct mix *mix)
{
    struct history_reader *reader = history_reader_new(history, fs);
    struct history_cursor *cursor = history_cursor_new(reader, file);
    struct history_entry entry;
    struct kv_change read;

    for (uint64_t revision = 1; revision <= mix->count; revision++) {
        const struct kv_change written = change_of(mix, revision);

        assert_int_equal(history_cursor_seek(cursor, written.key, revision - 1, &entry), DKV_OK);
        assert_int_equal(history_reader_change(reader, file, entry.place, &read), DKV_OK);
        assert_int_equal(read.old_record.revision, revision);
        assert_int_equal(read.old_record.plain_len, written.old_record.plain_len);
        assert_int_equal(kv_key_compare(read.old_record.value, written.old_record.value), 0);
    }
    history_cursor_free(&cursor);
    history_reader_free(&reader);
}

/* Returns the size of the blocks in percent of their keys and records, which it also reads back. */
static uint64_t stored_percent(struct mix mix)
{
    struct history_builder *b =
        history_builder_new(fs, HISTORY_COPY, 0, &(struct history_head){.owner = owner});
    struct history_file *file = NULL;
    uint64_t given = 0, stored;

    do {
        const struct kv_change change = change_of(&mix, b->through + 1);

        history_builder_add(b, &change);
        given += change.key.len + kv_record_size(&change.old_record);
    } while (++b->through < mix.count);
    assert_int_equal(history_builder_seal(&b, &file), DKV_OK);
    assert_file_has(file, &mix);
    stored = file->index_offset;
    history__file_unref(file);
    return 100 * stored / given;
}

static void test_plain_records_are_compressed_together(void **state)
{
    (void)state;
    assert_in_range(stored_percent((struct mix){"s", 200, 10, 600}), 0, 10);
    assert_in_range(stored_percent((struct mix){"s", 4, 10, 600}), 0, 30);
    assert_in_range(stored_percent((struct mix){"s", 30, 10, 5000}), 0, 30);
    assert_in_range(stored_percent((struct mix){"t", 200, 600, 0}), 0, 10);
}

static void test_zeros_of_any_length_take_little_space(void **state)
{
    (void)state;
    for (size_t len = KV_VALUE_BYTES_MAX; len >= 4096; len /= 3)
        assert_in_range(stored_percent((struct mix){"tzz", 4, KV_KEY_BYTES_MAX, len}), 0, 3);
}

static void test_frames_and_random_or_tiny_values_are_only_copied(void **state)
{
    (void)state;
    assert_in_range(stored_percent((struct mix){"f", 100, 10, 1500}), 100, 101);
    assert_in_range(stored_percent((struct mix){"fft", 100, 10, 1500}), 100, 101);
    assert_in_range(stored_percent((struct mix){"r", 100, 10, 600}), 100, 101);
    assert_in_range(stored_percent((struct mix){"t", 500, 10, 0}), 100, 106);
}

static void test_plain_records_are_compressed_between_others(void **state)
{
    (void)state;
    assert_in_range(stored_percent((struct mix){"fs", 200, 10, 600}), 0, 56);
    assert_in_range(stored_percent((struct mix){"rs", 200, 10, 600}), 47, 56);
    assert_in_range(stored_percent((struct mix){"fttttt", 200, 10, 400}), 0, 56);
    assert_in_range(stored_percent((struct mix){"fz", 10, 10, 20000}), 50, 51);
}

/* Returns the bytes on the disk for each of so many deletes of zeros in one revision. */
static uint64_t bytes_per_delete(size_t count, size_t value_len)
{
    static struct kv_change changes[8000];
    static char keys[8000][8];
    uint64_t revision = ++applied.index, before = fs_mem_used(fs);
    struct kv_changes_encoder encoder;

    for (size_t i = 0; i < count; i++) {
        changes[i] = change_of(&(struct mix){"z", count, 1, value_len}, revision);
        (void)snprintf(keys[i], sizeof(keys[i]), "%05u", (uint16_t)i);
        changes[i].key = (struct dkv_slice){keys[i], 5};
    }
    assert_true(kv_changes_begin(&encoder, changes, count));
    while (!kv_changes_encode(&encoder, changes, &(struct budget){0}))
        continue;
    hooks.append(hooks.ctx, encoder.blob);
    blob_unref(encoder.blob);
    hooks.times(hooks.ctx, &(struct kv_period){revision - 1, revision, now_ms}, 1);
    hooks.next_state(hooks.ctx, &applied);
    hooks.publish(hooks.ctx, revision);
    history_disk_sync(disk);
    return (fs_mem_used(fs) - before) / count;
}

static void test_a_large_delete_of_small_values_is_only_copied(void **state)
{
    (void)state;
    stop_disk();
    disk_bytes = 256 << 20;
    start(0);
    history_set_max_bytes(history, 64 << 20);
    assert_in_range(bytes_per_delete(1000, 600), 1, 100);
    assert_in_range(bytes_per_delete(8000, 600), 600, 700);
    assert_in_range(bytes_per_delete(50, 100000), 1, 10000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_compressed_block_of_0_5_is_read_and_fetched),
        WITH(test_plain_records_are_compressed_together),
        WITH(test_zeros_of_any_length_take_little_space),
        WITH(test_frames_and_random_or_tiny_values_are_only_copied),
        WITH(test_plain_records_are_compressed_between_others),
        WITH(test_a_large_delete_of_small_values_is_only_copied),
        WITH(test_jobs_count_plain_bytes),
        WITH(test_a_corrupted_frame_is_fetched_again),
        WITH(test_without_files_the_history_begins_after_a_corrupted_frame),
        WITH(test_a_corrupted_new_value_costs_the_file_that_has_it),
    };

    return cmocka_run_group_tests_name("replica/history_values", tests, NULL, NULL);
}
