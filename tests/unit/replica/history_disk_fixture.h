/* A history with its files in memory, for one test program. */
#ifndef TESTS_HISTORY_DISK_FIXTURE_H
#define TESTS_HISTORY_DISK_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/rng.h"
#include "fs_mem.h"
#include "kv/machine/machine.h"
#include "kv/txn.h"
#include "history/disk/disk.h"
#include "history/disk/index.h"
#include "history/query.h"
#include "history/times.h"

enum { WINDOW = 64 << 10, DISK = 1 << 20, VALUE = 1000 };

#define START_MS UINT64_C(1800000000000)

static struct fs *fs;
static struct history *history;
static struct history_disk *disk;
static struct kv_history_hooks hooks;
static struct kv_state applied;
static uint64_t now_ms, capacity, disk_bytes, owner;
static bool is_all_text, syncs_each_batch;

static inline void pass_time(uint64_t elapsed_ms)
{
    now_ms += elapsed_ms;
    history_set_time(history, now_ms, 0);
}

static inline uint64_t free_bytes(void *ctx)
{
    (void)ctx;
    return capacity - fs_mem_used(fs);
}

static inline void load(uint64_t base, uint64_t index)
{
    applied = (struct kv_state){
        .base = base, .index = index, .needs_version_5 = true, .time_ms = now_ms, .has_time = true};
    hooks.close(hooks.ctx);
    hooks.next_state(hooks.ctx, &applied);
    hooks.reset(hooks.ctx, base + index, base + index);
}

static inline void start(uint64_t index)
{
    history = history_new(&(struct history_config){.max_bytes = WINDOW});
    history_hooks(history, &hooks);
    disk = history_disk_open(&(struct history_disk_config){.history = history,
                                                           .fs = fs,
                                                           .owner = owner,
                                                           .max_bytes = disk_bytes,
                                                           .free_bytes = free_bytes,
                                                           .syncs_each_batch = syncs_each_batch});
    load(0, index);
    pass_time(0);
}

static inline void stop_disk(void)
{
    history_disk_close(&disk);
    history_free(&history);
}

static inline void cut_power(enum fs_mem_crash_mode mode)
{
    struct fs *left = fs_mem_crash(fs, mode, fs_mem_ops(fs));

    stop_disk();
    fs->ops->free(fs);
    fs = left;
}

static inline int setup(void **state)
{
    (void)state;
    now_ms = START_MS;
    capacity = UINT32_MAX;
    disk_bytes = DISK;
    owner = 1;
    is_all_text = syncs_each_batch = false;
    fs = fs_mem_new();
    start(0);
    return 0;
}

static inline int teardown(void **state)
{
    (void)state;
    stop_disk();
    assert_int_equal(fs_mem_open_files(fs), 0);
    fs->ops->free(fs);
    return 0;
}

/* Runs of values that compress take turns with runs that do not. */
static inline struct dkv_slice value_of(uint64_t revision)
{
    static uint8_t value[VALUE];
    struct rng rng;

    rng_init(&rng, revision);
    for (size_t i = 0; i < VALUE; i++)
        value[i] = (uint8_t)rng_below(&rng, is_all_text || revision / 16 % 4 == 0 ? 16 : 256);
    return (struct dkv_slice){value, VALUE};
}

/* With a plain_len, the values pass for frames, which are corrupted. */
static inline void apply_to(struct dkv_slice key, uint32_t plain_len)
{
    uint64_t revision = applied.base + ++applied.index;
    const struct kv_record record = {.changes = 1,
                                     .create_revision = 1,
                                     .revision = revision,
                                     .value = value_of(revision),
                                     .plain_len = plain_len};
    const struct kv_change change = {revision, key, true, true, record, record, {0}};
    struct kv_changes_encoder encoder;

    assert_true(kv_changes_begin(&encoder, &change, 1));
    assert_true(kv_changes_encode(&encoder, &change, &(struct budget){0}));
    hooks.append(hooks.ctx, encoder.blob);
    blob_unref(encoder.blob);
    hooks.times(hooks.ctx,
                &(struct kv_period){revision - 1, revision, applied.needs_version_5 ? now_ms : 0},
                1);
    hooks.next_state(hooks.ctx, &applied);
    hooks.publish(hooks.ctx, revision);
}

/* Each revision overwrites the one key. */
static inline void apply(void)
{
    apply_to((struct dkv_slice){"k", 1}, 0);
}

/* One change a second. */
static inline void write_changes(unsigned count)
{
    while (count-- > 0) {
        pass_time(1000);
        apply();
        if (history_disk_is_due(disk))
            (void)history_disk_follow(disk, &(struct history_span){0});
    }
}

static inline struct history_reach reach(void)
{
    struct history_reach found = history_get_reach(history);

    return found;
}

static inline void assert_whole_after(uint64_t revision)
{
    struct history_reader *reader = history_reader_new(history, fs);
    struct history_files files;
    struct kv_change change;

    assert_int_equal(history_files_get(history, revision, &files), DKV_OK);
    for (size_t i = 0; i < files.count; i++) {
        struct history_cursor *cursor = history_cursor_new(reader, files.files[i]);
        struct history_entry entry;
        uint64_t count = 0, sum = 0;
        int status = history_cursor_seek(cursor, (struct dkv_slice){0}, 0, &entry);

        for (; status == DKV_OK; status = history_cursor_next(cursor, &entry)) {
            if (entry.revision <= revision)
                continue;
            assert_int_equal(history_reader_change(reader, files.files[i], entry.place, &change),
                             DKV_OK);
            assert_int_equal(change.old_record.revision, entry.revision);
            assert_memory_equal(change.old_record.value.data, value_of(entry.revision).data, VALUE);
            count++;
            sum += entry.revision - revision;
        }
        assert_int_equal(status, DKV_ENOENT);
        /* The revisions follow each other without a gap. */
        assert_int_equal(sum, count * (count + 1) / 2);
        revision += count;
        history_cursor_free(&cursor);
    }
    assert_true(revision >= files.window_floor);
    history_files_release(&files);
    history_reader_free(&reader);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

#endif
