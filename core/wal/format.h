/* Private to core/wal: what is on disk, byte for byte.  Numbers are little-endian and types are only
 * ever added.
 *
 * Segment: superheader A (4 KiB), superheader B (4 KiB), header zone (1/4 of the file), data zone.
 * A batch begins on a 4 KiB block of the data zone: { record header 64 B | payload | pad to 8 }*.
 * The header zone holds a copy of every record header, in order: two identities of every entry,
 * physically apart, so that a damaged payload still has a name. */
#ifndef WAL_FORMAT_H
#define WAL_FORMAT_H

#include <stdbool.h>
#include <string.h>

#include "raft/types.h"
#include "wal/wal.h"

enum {
    WAL__BLOCK = 4096,
    WAL__RECORD_HEADER = 64,
    WAL__ZONE_OFFSET = 2 * WAL__BLOCK,
    WAL__ZONE_SHARE = 4, /* a header for each 256 bytes of file: entries are small */
    WAL__SUPER_BYTES = 136,
    WAL__MAJOR = 1,
    WAL__MINOR = 0,
    WAL__SUPER_MINOR = 2 /* of segments: 1 has a reach, and 2 fingerprints */
};

#define WAL__RECORD_MARK 250u /* no entry: carries a durable mark */
#define WAL__RECORD_SEAL 251u /* no entry: the log was closed in order */

struct wal__super {
    struct wal_identity identity;
    uint64_t seq;         /* of the segment */
    uint64_t first_index; /* entries of earlier segments from here on are void */
    uint64_t salt;        /* mixed into every checksum of the file */
    uint64_t vote_gen;    /* of the vote file when the segment was opened */
    uint64_t durable;     /* everything up to here was on disk then */
    uint64_t file_bytes;
    uint64_t reach; /* nothing was ever written behind it; 0 = not known */
    bool is_cut;    /* Not in the header: the file's name ends in .cut (loss.c). */
};

struct wal__record {
    uint8_t type; /* enum raft_entry_type, or WAL__RECORD_* */
    uint16_t batch_pos, batch_count;
    uint32_t batch_seq;
    uint32_t data_len;
    uint64_t index, term;
    uint64_t durable_mark;
    uint32_t data_offset; /* of the header in the data zone's file, in 8-byte units */
    uint32_t chain;       /* of all headers of the segment up to this one */
    uint64_t data_sum;
    uint32_t residue; /* The last record of a batch has the fingerprint of the next block. */
};

/* What every file of the log begins with, before a checksum that comes later:
 *
 *   magic 8 | u16 major | u16 minor | u32 features | cluster id 16 | u64 node | u64 incarnation
 *
 * A version that does not know one of the features must leave the file alone. */
void wal__head_encode(uint8_t *to, const char magic[8], uint16_t minor, uint32_t features,
                      const struct wal_identity *identity);
/* Of a head whose magic and checksum are good.  DKV_ENOTSUP: of a newer format. */
int wal__head_decode(const uint8_t *from, uint32_t features_known,
                     struct wal_identity *identity_out);
bool wal__is_same(const struct wal_identity *a, const struct wal_identity *b);

/* Block-sized; the rest is zero. */
void wal__super_encode(uint8_t *block, const struct wal__super *super);
/* DKV_ECORRUPT, or DKV_ENOTSUP for a newer format. */
int wal__super_decode(const uint8_t *block, struct wal__super *super_out);
/* From both copies, one block after the other.  Only the second one is written again when the reach
 * grows, so without it the reach is not known. */
int wal__super_choose(const uint8_t *blocks, struct wal__super *super_out);

/* offset is where this copy of the header stands in the file. */
void wal__record_encode(uint8_t *to, const struct wal__record *record, uint64_t salt,
                        uint64_t offset);
bool wal__record_decode(const uint8_t *from, uint64_t salt, uint64_t offset,
                        struct wal__record *record_out);
uint64_t wal__payload_sum(const void *data, uint32_t len, uint64_t index, uint64_t term,
                          uint64_t salt);
uint32_t wal__chain(uint32_t before, const struct wal__record *record);
/* Hashes the place of a header to 24 bits.  Only zeros give 0. */
uint32_t wal__fingerprint(const uint8_t *place);

static inline bool wal__is_blank(const uint8_t *bytes, size_t len)
{
    return len == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, len - 1) == 0);
}

static inline uint64_t wal__pad8(uint64_t n)
{
    return (n + 7) & ~(uint64_t)7;
}

static inline uint64_t wal__pad_block(uint64_t n)
{
    return (n + WAL__BLOCK - 1) & ~(uint64_t)(WAL__BLOCK - 1);
}

/* Where the data zone of a file of this size begins. */
static inline uint64_t wal__data_offset(uint64_t file_bytes)
{
    return WAL__ZONE_OFFSET + wal__pad_block(file_bytes / WAL__ZONE_SHARE);
}

static inline uint32_t wal__slots(uint64_t file_bytes)
{
    return (uint32_t)(wal__pad_block(file_bytes / WAL__ZONE_SHARE) / WAL__RECORD_HEADER);
}

/* The reach of a segment is in its superheader before anything is written behind it, so a start does
 * not have to read the rest of the file.  It is counted in bytes of the header zone; the data zone
 * is used up to three times as many. */
static inline uint64_t wal__reach_max(uint64_t file_bytes)
{
    return wal__pad_block(file_bytes / WAL__ZONE_SHARE);
}

/* What is written to a spare segment before it has its name is within this. */
static inline uint64_t wal__reach_first(uint64_t file_bytes)
{
    return wal__pad_block(wal__reach_max(file_bytes) / 64);
}

static inline bool wal__has_reach(uint64_t file_bytes, uint64_t reach)
{
    return reach > 0 && reach < wal__reach_max(file_bytes);
}

/* Where the part of the header zone ends that is within reach. */
static inline uint64_t wal__slots_end(uint64_t file_bytes, uint64_t reach)
{
    return wal__has_reach(file_bytes, reach) ? WAL__ZONE_OFFSET + reach
                                             : wal__data_offset(file_bytes);
}

/* And that of the data zone. */
static inline uint64_t wal__data_end(uint64_t file_bytes, uint64_t reach)
{
    uint64_t end = wal__data_offset(file_bytes) + reach * (WAL__ZONE_SHARE - 1);

    return wal__has_reach(file_bytes, reach) && end < file_bytes ? end : file_bytes;
}

#endif
