/* The format of a history file, which docs/internals/formats.md describes.  It is a sequence of blocks:
 *
 *   HEAD | { { CHANGES | COMPRESSED }* MARK }* | PAGE* | TIMES | DIRECTORY | LANDMARKS | FOOT
 *
 * A file that is not sealed ends anywhere, and counts up to its last MARK.  Functions that read
 * return DKV_ECORRUPT for what is not in this format. */
#ifndef HISTORY_DISK_FORMAT_H
#define HISTORY_DISK_FORMAT_H

#include "base/buf.h"
#include "base/codec.h"
#include "base/compress.h"
#include "base/fs.h"
#include "history/files.h"
#include "kv/log_time.h"

#define HISTORY_OPEN     HISTORY_DIR "/open"
#define HISTORY_OPEN_6   HISTORY_DIR "/open.6" /* the same, once it has a compressed value */
#define HISTORY_COPY     HISTORY_DIR "/copy.tmp"
#define HISTORY_RECEIVED HISTORY_DIR "/received.tmp"

enum {
    HISTORY_FILE_VERSION = 2,
    HISTORY_BLOCK_HEADER = 16,
    HISTORY_BLOCK_BYTES = 4096, /* A plain block has about so much, or one longer change. */
    HISTORY_SCAN_BYTES = 128 << 10,
    HISTORY_HEAD_BYTES = HISTORY_BLOCK_HEADER + 32,
    HISTORY_FOOT_BYTES = HISTORY_BLOCK_HEADER + 56
};

void history_path(char path_out[HISTORY_PATH_MAX], uint64_t after, uint64_t through);

/* --- blocks --- */

enum history_block_type {
    HISTORY_HEAD = 1,
    HISTORY_CHANGES,
    HISTORY_MARK,      /* the revision up to which the file is complete, and the new periods */
    HISTORY_PAGE,      /* a table of changes, with their places */
    HISTORY_TIMES,     /* all of them again */
    HISTORY_DIRECTORY, /* a table of the last row of each page, with the page's offset */
    HISTORY_LANDMARKS, /* a table of offsets, each with the last revision before it */
    HISTORY_FOOT,
    HISTORY_COMPRESSED /* a zstd frame with the payload of CHANGES */
};

struct history_block {
    uint32_t type;
    struct decoder payload;
    uint64_t end; /* the offset of the next one */
};

/* Fills in the header of a block of `len` bytes in all, which will be at this offset of its file. */
void history_block_finish(uint8_t *block, size_t len, enum history_block_type type,
                          uint64_t offset);

/* The bytes of one file that were read last.  It starts zeroed. */
struct history_buffer {
    struct buf bytes;
    uint64_t offset;
    size_t read_ahead; /* A read takes at least so many bytes. */
    struct decompressor decompressor;
};

void history_buffer_fini(struct history_buffer *buffer);

/* Reads and verifies the block at `offset`, which must end by `limit`.  It borrows from the buffer.
 * COMPRESSED is given as CHANGES. */
int history_block_read(struct history_buffer *buffer, struct fs_file *file, uint64_t offset,
                       uint64_t limit, struct history_block *block_out);

/* --- their payloads --- */

struct history_head {
    uint64_t owner; /* the incarnation of the data directory */
    uint64_t base, after;
};

void history_head_encode(struct buf *to, const struct history_head *head);
int history_head_read(struct fs_file *file, struct history_head *head_out, uint32_t *version_out);

void history_foot_encode(struct buf *to, const struct history_file *file);
/* Reads head and foot of a sealed file, and gives one reference.  STATUS_EFOREIGN: another's. */
int history_file_load(struct fs *fs, const char *path, uint64_t owner,
                      struct history_file **file_out);

/* `after` and `version` are those of the file.  Only the newest version is written. */
void history_change_encode(struct buf *to, uint64_t after, const struct kv_change *change);
int history_change_decode(struct decoder *from, uint32_t version, uint64_t after,
                          struct kv_change *change_out);

/* Encodes the periods from a position on. */
void history_periods_encode(struct buf *to, const struct kv_periods *periods, size_t first);
/* Adds those up to the revision `through`.  With `to` of NULL they are only checked. */
int history_periods_decode(struct decoder from, uint32_t version, uint64_t through,
                           struct kv_periods *to);

/* A place has the offset of a block, that of a change in its payload, and these flags. */
enum { HISTORY_HAS_OLD = 1, HISTORY_HAS_NEW = 2 };

static inline uint64_t history_place(uint64_t block, size_t inner, const struct kv_change *change)
{
    return block << 16 | inner << 2 | (change->has_old ? HISTORY_HAS_OLD : 0u) |
           (change->has_new ? HISTORY_HAS_NEW : 0u);
}

static inline uint64_t history_place_block(uint64_t place)
{
    return place >> 16;
}

static inline size_t history_place_inner(uint64_t place)
{
    return (place & 0xffff) >> 2;
}

/* --- tables: rows in the order of key and revision --- */

struct history_row {
    struct dkv_slice key;
    uint64_t revision, value;
};

/* It starts zeroed. */
struct history_table_encoder {
    struct buf rows, keys;
};

/* A row that repeats the key of the row before shares its bytes. */
void history_table_add(struct history_table_encoder *encoder, const struct history_row *row,
                       bool repeats_key);
/* Appends the table to `to`, and empties the encoder. */
void history_table_encode(struct history_table_encoder *encoder, struct buf *to);
void history_table_encoder_fini(struct history_table_encoder *encoder);

struct history_table {
    const uint8_t *rows, *keys;
    size_t count;
};

/* The table borrows from the payload. */
int history_table_decode(struct decoder payload, struct history_table *table_out);
struct history_row history_table_row(const struct history_table *table, size_t i);
/* The first row after i that does not share the bytes of its key, or the count. */
size_t history_table_end_of_run(const struct history_table *table, size_t i);
/* The first row after this key and revision; table->count if there is none. */
size_t history_table_search(const struct history_table *table, struct dkv_slice key,
                            uint64_t revision);

#endif
