/* A scan begins in the call, for as long as its blocks are in memory and its time lasts. A pool
 * reads the rest in pieces, which the reader's loop emits. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cursor.h"

enum {
    CALL_MS_MAX = 2,
    KEYS_PER_CLOCK_CHECK = 16,
    LARGE_VALUE_BYTES = 16 << 10,
    /* Pieces grow, because emit() may have enough after any key. */
    PIECE_BYTES_MIN = 16 << 10,
    PIECE_BYTES_MAX = 512 << 10
};

/* In a piece, key and value follow it. */
struct record_header {
    size_t key_len, value_len;
};

struct piece {
    char *bytes;
    size_t len, capacity;
    size_t read_bytes, read_bytes_max; /* These count whole values, also where they are cut. */
    bool is_out_of_memory;
};

struct scan_job {
    struct job job;
    const struct dkv_host *host;
    uint64_t keys_left, call_ends_ms;
    size_t value_len_max;
    struct piece piece;
    struct cursor cursor;
};

static bool is_complete(const struct scan_job *s)
{
    return s->keys_left == 0 || s->cursor.is_at_end;
}

static bool emit_record(void *ctx, struct dkv_slice key, struct dkv_slice value)
{
    struct scan_job *s = ctx;
    struct dkv_read *read = (struct dkv_read *)s->job.op;
    bool is_small = value.len < LARGE_VALUE_BYTES;

    value.len = MIN(value.len, s->value_len_max);
    s->keys_left = read->emit(read, key, value) == 0 ? s->keys_left - 1 : 0;
    if (s->keys_left == 0)
        return false;
    return (is_small && s->keys_left % KEYS_PER_CLOCK_CHECK != 0) ||
           s->host->now_ms(s->host->ctx) < s->call_ends_ms;
}

static char *piece_extend(struct piece *piece, size_t len)
{
    if (piece->len + len > piece->capacity) {
        size_t capacity = piece->len + len + piece->read_bytes_max;
        char *bytes = realloc(piece->bytes, capacity);

        if (bytes == NULL) {
            piece->is_out_of_memory = true;
            return NULL;
        }
        piece->bytes = bytes;
        piece->capacity = capacity;
    }
    piece->len += len;
    return piece->bytes + piece->len - len;
}

static bool copy_record(void *ctx, struct dkv_slice key, struct dkv_slice value)
{
    struct scan_job *s = ctx;
    struct record_header header = {key.len, MIN(value.len, s->value_len_max)};
    char *to = piece_extend(&s->piece, sizeof(header) + header.key_len + header.value_len);

    if (to == NULL)
        return false;
    memcpy(to, &header, sizeof(header));
    memcpy(to + sizeof(header), key.data, key.len);
    memcpy(to + sizeof(header) + key.len, value.data, header.value_len);
    s->piece.read_bytes += sizeof(header) + key.len + value.len;
    s->keys_left--;
    return s->keys_left != 0 && s->piece.read_bytes < s->piece.read_bytes_max;
}

static int scan_work(struct job *job)
{
    struct scan_job *s = (struct scan_job *)job;
    int status;

    s->piece.len = s->piece.read_bytes = 0;
    status = cursor_walk(&s->cursor, TIER_ALL, copy_record, s);
    /* A long scan would evict everything else. */
    if (s->piece.read_bytes_max == PIECE_BYTES_MAX)
        cursor_spare_cache(&s->cursor);
    else
        s->piece.read_bytes_max *= 2;
    return s->piece.is_out_of_memory ? DKV_ENOMEM : status;
}

static int scan_deliver(struct job *job)
{
    const struct scan_job *s = (struct scan_job *)job;
    struct dkv_read *read = (struct dkv_read *)job->op;

    for (size_t at = 0; at < s->piece.len;) {
        struct record_header header;
        const char *key = s->piece.bytes + at + sizeof(header);

        memcpy(&header, s->piece.bytes + at, sizeof(header));
        if (read->emit(read, (struct dkv_slice){key, header.key_len},
                       (struct dkv_slice){key + header.key_len, header.value_len}) != 0)
            return DKV_OK;
        at += sizeof(header) + header.key_len + header.value_len;
    }
    return is_complete(s) ? DKV_OK : DKV_PENDING;
}

static void scan_release(struct job *job)
{
    struct scan_job *s = (struct scan_job *)job;

    cursor_close(&s->cursor);
    free(s->piece.bytes);
    free(s);
}

static int scan_run(struct reader *reader, struct dkv_scan *scan, size_t value_len_max,
                    bool is_reverse)
{
    static const struct job_kind kind = {scan_work, scan_deliver, scan_release};
    struct store *store = store_of(reader->base.store);
    struct scan_job *s;
    int status;

    if (atomic_load(&store->is_lost))
        return DKV_ELOST;
    s = malloc(sizeof(*s));
    if (s == NULL)
        return DKV_ENOMEM;
    s->job = (struct job){.kind = &kind, .pool = store->scans, .op = &scan->read.op};
    s->host = store->host;
    s->keys_left = scan->limit != 0 ? scan->limit : UINT64_MAX;
    s->call_ends_ms = s->host->now_ms(s->host->ctx) + CALL_MS_MAX;
    s->value_len_max = value_len_max;
    s->piece = (struct piece){.read_bytes_max = PIECE_BYTES_MIN};
    cursor_open(&s->cursor, store, scan->prefix, scan->after, is_reverse);

    status = cursor_walk(&s->cursor, TIER_MEMORY, emit_record, s);
    if (status != DKV_OK || is_complete(s)) {
        scan_release(&s->job);
        return status;
    }
    atomic_fetch_add(&store->counters.deferred_scans, 1);
    return port_run(reader->port, &s->job);
}

int reader_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_run((struct reader *)base, scan, SIZE_MAX, false);
}

int reader_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_run((struct reader *)base, scan, DKV_VALUE_HEAD_BYTES, false);
}

int reader_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_run((struct reader *)base, scan, SIZE_MAX, true);
}

int reader_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_run((struct reader *)base, scan, DKV_VALUE_HEAD_BYTES, true);
}
