/* A history file with any edits.  If the first byte is odd, its checksums are then made right, so
 * that the parsers see it.  It is read as a sealed file, and copied as an open or a peer's file is.
 * Whatever a copy accepts can be read without an error. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/file.h"
#include "fs_mem.h"
#include "history_sample.h"
#include "kv/txn.h"
#include "history/disk/builder.h"
#include "history/private.h"
#include "history/reader.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CHANGES = 200, EDIT = 3 };

#define START_MS UINT64_C(1800000000000)

static const struct history_head head = {.owner = 1};

static struct fs *make_image(void)
{
    static const char text[6000] = "It gets a block of its own.";
    struct fs *fs = fs_mem_new();
    struct history_builder *b;
    struct history_file *file = NULL;

    dkv_assert(fs->ops->mkdir(fs, HISTORY_DIR) == DKV_OK);
    b = history_builder_new(fs, HISTORY_OPEN, 0, &head);
    for (uint64_t i = 1; i <= CHANGES; i++) {
        const struct kv_change change = {
            .revision = i,
            .key = {&"a/long/key/with/parts"[i % 5], 1 + i % 16},
            .has_old = i % 4 == 0,
            .has_new = i % 8 != 0,
            .old_record = {.changes = 1,
                           .create_revision = 1,
                           .revision = 1,
                           .value = {text, i == 4 || i == 8 ? sizeof(text) : 5},
                           .lease = i % 3},
            .writer = {(enum kv_writer_kind)(i % 4), {"app", i % 4 == KV_WRITER_NAMED ? 3 : 0}}};

        history_builder_add(b, &change);
        b->through = i;
        kv_periods_add(&b->periods,
                       (struct kv_period){i - 1, i, START_MS + i - (i % 26 == 0 ? 5U : 0U)}, i);
        if (i % 50 != 0)
            continue;
        dkv_assert(history_builder_sync(b) == DKV_OK);
    }
    dkv_assert(history_builder_seal(&b, &file) == DKV_OK);
    history__file_unref(file);
    return fs;
}

static struct fs *make_old_image(void)
{
    struct fs *fs = fs_mem_new();
    struct fs_file *file = NULL;
    char path[HISTORY_PATH_MAX];

    history_path(path, 0, HISTORY_SAMPLE_CHANGES);
    dkv_assert(fs->ops->mkdir(fs, HISTORY_DIR) == DKV_OK);
    dkv_assert(fs->ops->open(fs, path, FS_WRITE | FS_CREATE, &file) == DKV_OK);
    dkv_assert(file_write(file, history_sample, sizeof(history_sample), 0) == DKV_OK);
    file_close(file);
    return fs;
}

static void correct_checksums(uint8_t *bytes, size_t size)
{
    size_t len;

    for (size_t at = 0; at + HISTORY_BLOCK_HEADER <= size; at += len) {
        len = HISTORY_BLOCK_HEADER + (size_t)get_u32(bytes + at + 8);
        if (len > size - at)
            return;
        history_block_finish(bytes + at, len, get_u32(bytes + at + 12), at);
    }
}

/* Returns the number of changes that could be read. */
static uint64_t read_by_key(struct history_reader *reader, struct history_file *file)
{
    struct history_cursor *cursor = history_cursor_new(reader, file);
    struct history_entry entry;
    struct kv_change change;
    uint64_t count = 0;
    int status = history_cursor_seek(cursor, (struct dkv_slice){0}, 0, &entry);

    while (status == DKV_OK && count <= UINT16_MAX &&
           history_reader_change(reader, file, entry.place, &change) == DKV_OK &&
           kv_key_compare(change.key, entry.key) == 0) {
        count++;
        status = history_cursor_next(cursor, &entry);
    }
    for (entry.key.len = 0; history_cursor_seek(cursor, entry.key, UINT64_MAX, &entry) == DKV_OK;)
        dkv_assert(entry.revision > file->after && entry.revision <= file->through);
    entry.key = (struct dkv_slice){"\xff\xff", 2};
    while (history_cursor_seek_back(cursor, entry.key, 0, &entry) == DKV_OK)
        dkv_assert(entry.revision > file->after && entry.revision <= file->through);
    history_cursor_free(&cursor);
    return count;
}

/* What counts, lists and times read.  Their answers may be anything, but must come. */
static void read_summaries(struct history_reader *reader, struct history_file *file)
{
    struct history_cursor *cursor = history_cursor_new(reader, file);
    const struct dkv_slice none = {0};
    struct history_entry entry;
    struct kv_periods periods = {.after = file->after};
    uint64_t through = file->after, time_ms = 0;
    struct budget budget = {0};
    int64_t sum;
    int status = history_cursor_seek(cursor, none, 0, &entry);

    for (unsigned keys = 0; status == DKV_OK && keys <= UINT16_MAX; keys++)
        status = history_cursor_next_key(cursor, &entry);
    (void)history_cursor_growth(cursor, none, none, CHANGES / 2, &budget, &sum);
    (void)history_reader_periods(reader, file, &periods);
    for (size_t i = 0; i < periods.list.count; i++) {
        struct kv_period period = periods.list.at[i];

        dkv_assert(period.after >= through && period.through <= file->through);
        dkv_assert(period.time_ms == 0 || period.time_ms >= time_ms);
        through = period.through;
        time_ms = max_u64(time_ms, period.time_ms);
    }
    free(periods.list.at);
    history_cursor_free(&cursor);
}

/* Nothing writes version 1 any more, so the input itself is tried as its payloads. */
static void read_version_1(const uint8_t *data, size_t size)
{
    struct decoder changes = decoder_of(data, size);
    struct kv_periods periods = {0};
    struct kv_change change;

    while (history_change_decode(&changes, 1, 0, &change) == DKV_OK)
        dkv_assert(change.writer.kind == KV_WRITER_UNKNOWN);
    (void)history_periods_decode(decoder_of(data, size), 1, CHANGES, &periods);
    dkv_assert(kv_periods_find(&periods, CHANGES) == periods.list.count);
    free(periods.list.at);
}

/* Takes the file, and says whether all of it could be read. */
static bool read_file(struct fs *fs, struct history_file *file, bool is_forged)
{
    struct history *history = history_new(&(struct history_config){0});
    struct history_reader *reader = history_reader_new(history, fs);
    bool is_whole = read_by_key(reader, file) == file->changes;

    read_summaries(reader, file);
    dkv_assert(is_whole || is_forged || atomic_load(&file->is_damaged));
    history_reader_free(&reader);
    history_free(&history);
    history__file_unref(file);
    return is_whole;
}

static void copy_file(struct fs *fs, const char *path, bool is_forged)
{
    struct history_file *file = NULL;
    struct history_builder *b;
    struct history_head found;
    uint64_t through;

    if (history_survey(fs, path, &found, &through) != DKV_OK || through == found.after)
        return;
    b = history_builder_new(fs, HISTORY_COPY, 0, &found);
    history_builder_copy(b, path, through);
    dkv_assert(history_builder_seal(&b, &file) == DKV_OK);
    dkv_assert(is_forged || file->changes == through);
    dkv_assert(read_file(fs, file, false));
}

static void edit_and_read(struct fs *image, uint64_t through, const uint8_t *data, size_t size)
{
    bool is_forged = size > 0 && data[0] % 2 == 1;
    char path[HISTORY_PATH_MAX];
    struct history_file *file;
    struct fs *fs;
    uint8_t *bytes;
    size_t len;

    fs = fs_mem_crash(image, FS_MEM_KEEP_ALL, 1);
    history_path(path, 0, through);
    bytes = fs_mem_bytes(fs, path, &len);
    /* Offsets count from the end, where the tables are. */
    for (size_t i = 1; i + EDIT <= size; i += EDIT)
        bytes[len - 1 - get_u16(data + i) % len] ^= data[i + 2];
    if (is_forged)
        correct_checksums(bytes, len);
    if (history_file_load(fs, path, head.owner, &file) == DKV_OK)
        (void)read_file(fs, file, is_forged);
    copy_file(fs, path, is_forged);
    fs->ops->free(fs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct fs *image, *old_image;

    if (image == NULL) {
        image = make_image();
        old_image = make_old_image();
    }
    edit_and_read(image, CHANGES, data, size);
    edit_and_read(old_image, HISTORY_SAMPLE_CHANGES, data, size);
    read_version_1(data, size);
    return 0;
}
