/* Finds the intact chunks of a damaged snapshot file.  No length in the file is believed before its checksum
 * fits, so the next chunk after damage is searched for by its magic number. */
#include <xxhash.h>

#include <stdlib.h>

#include "base/codec.h"
#include "base/mem.h"
#include "kv/files/snapshot_format.h"

enum { BLOCK = 4096, MAGIC_BYTES = 4, UNREADABLE_MAX = 16 };

struct salvage {
    struct fs_file *file;
    const atomic_bool *is_cancelled;
    uint64_t size;
    uint64_t ordinal, good_end; /* both after the last intact chunk */
    /* Values may look like the beginning of a chunk, and a bad sector may take seconds.  These two limit
     * the time that is spent on them: the rest of the file counts as damaged. */
    int64_t bytes_to_waste;
    unsigned unreadable;
};

static bool read_at(struct salvage *s, void *to, size_t len, uint64_t offset)
{
    size_t got = 0;
    bool is_read = s->file->fs->ops->read(s->file, to, len, offset, &got) == DKV_OK && got == len;

    s->unreadable += !is_read;
    return is_read;
}

/* Moves *offset to the next place that begins like a chunk.  False: there is none. */
static bool find_magic(struct salvage *s, uint64_t *offset)
{
    uint8_t block[BLOCK];

    while (*offset + SNAPSHOT__CHUNK_HEADER < s->size && s->unreadable < UNREADABLE_MAX &&
           s->bytes_to_waste > 0 && !snapshot__is_cancelled(s->is_cancelled)) {
        size_t len = s->size - *offset < BLOCK ? (size_t)(s->size - *offset) : BLOCK;
        bool is_read = read_at(s, block, len, *offset);

        for (size_t i = 0; i + MAGIC_BYTES <= len; i++, ++*offset) {
            if (is_read && get_u32(block + i) == SNAPSHOT__CHUNK_MAGIC)
                return true;
        }
    }
    return false;
}

/* The checksum depends on the chunk's ordinal.  How many chunks were left out is guessed from their bytes. */
static bool find_ordinal(struct salvage *s, uint64_t offset, const uint8_t *payload, uint32_t len,
                         uint64_t sum)
{
    uint32_t usual = len < SNAPSHOT__CHUNK_TARGET ? len : SNAPSHOT__CHUNK_TARGET;
    uint64_t most = 1 + 2 * (offset - s->good_end) / usual;

    for (uint64_t left_out = 0; left_out <= most && s->bytes_to_waste > 0; left_out++) {
        if (XXH3_64bits_withSeed(payload, len, s->ordinal + left_out) == sum) {
            s->ordinal += left_out + 1;
            s->good_end = offset + SNAPSHOT__CHUNK_HEADER + len;
            return true;
        }
        s->bytes_to_waste -= SNAPSHOT__CHUNK_HEADER + len;
    }
    return false;
}

/* Gives the payload; NULL if no intact chunk begins here. */
static uint8_t *read_chunk(struct salvage *s, uint64_t offset, uint32_t *len_out)
{
    uint8_t header[SNAPSHOT__CHUNK_HEADER], *payload;
    uint32_t len;

    if (!read_at(s, header, sizeof(header), offset))
        return NULL;
    len = *len_out = get_u32(header + 4);
    if (len == 0 || len > SNAPSHOT__CHUNK_MAX || offset + sizeof(header) + len > s->size)
        return NULL;
    payload = mem_try(len);
    if (payload != NULL && read_at(s, payload, len, offset + sizeof(header)) &&
        find_ordinal(s, offset, payload, len, get_u64(header + 8)))
        return payload;
    free(payload);
    return NULL;
}

int snapshot__salvage(struct fs *fs, const char *path, const atomic_bool *is_cancelled,
                      snapshot__chunk_fn *each, void *ctx)
{
    struct salvage s = {.is_cancelled = is_cancelled};
    uint64_t offset = 0;
    int status = fs->ops->open(fs, path, FS_READ | FS_BULK, &s.file);

    if (status != DKV_OK)
        return status;
    status = fs->ops->size(s.file, &s.size);
    s.bytes_to_waste = (int64_t)(4 * s.size) + 4 * SNAPSHOT__CHUNK_TARGET;
    while (status == DKV_OK && find_magic(&s, &offset)) {
        uint32_t len = 0;
        uint8_t *payload = read_chunk(&s, offset, &len);

        if (payload == NULL) {
            s.bytes_to_waste -= BLOCK;
            offset++;
            continue;
        }
        status = each(ctx, payload, len);
        offset = s.good_end;
        free(payload);
    }
    (void)fs->ops->close(s.file);
    return snapshot__is_cancelled(is_cancelled) ? DKV_ECANCELED : status;
}
