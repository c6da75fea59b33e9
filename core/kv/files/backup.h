/* Backup files: the content of a cluster at one revision, without anything of its members, its log
 * or its storage. Both the writer and the reader work on a stream, in constant memory.
 *
 *   magic | HEAD | CHNK* | END | padding?          All numbers are little-endian.
 *   magic:   "DKVBACK\n" | u32 version | u32 xxh3 of these 12 bytes
 *   a block: u32 type | u32 payload_len | u32 xxh3 of these 8 bytes | payload
 *            | u64 xxh3 of the payload, seeded with that of the block before
 *   HEAD:    cluster_id[16] | u64 time | u64 revision | u64 clock | u16 len | cluster name
 *            | u16 len | node name | since 0.11: the identity, if the cluster has one
 *            | since 0.12, after an identity or its zeros: u64 downtime | u64 time of the TTL clock
 *   CHNK:    { u16 key_len | u32 value_len | key | value }*
 *   END:     u64 records | u64 keys
 *   padding: zeros up to a multiple of 512 bytes | the SHA-256 of all before, as etcdctl expects
 *
 * Keys and values are those of the storage (kv/record.h), without the machine's state. Version 2 may
 * hold compressed values, and version 3 also what commands of version 9 have written. Nothing here
 * does I/O, and any thread may use an object that it has to itself. */
#ifndef KV_FILES_BACKUP_H
#define KV_FILES_BACKUP_H

#include "base/buf.h"
#include "base/cluster_identity.h"
#include "base/status.h"
#include "kv/record.h"

enum { KV_BACKUP_VERSION_PLAIN = 1, KV_BACKUP_VERSION_COMPRESSED = 2, KV_BACKUP_VERSION = 3 };
enum { KV_BACKUP_NAME_MAX = 128 };

struct kv_backup_info {
    uint8_t cluster_id[16];
    struct cluster_identity identity; /* not set before 0.11, and for etcd */
    char cluster[KV_BACKUP_NAME_MAX], node[KV_BACKUP_NAME_MAX]; /* printable ASCII */
    uint64_t time_s;                                            /* since 1970 */
    uint64_t revision;                                          /* No record has a higher one. */
    uint64_t clock_ms;    /* the machine's, from which the deadlines of leases count */
    uint64_t downtime_ms; /* likewise; 0 without needs_version_9 */
    uint64_t ttl_time_ms; /* since 1970, when the TTL clock had that value; 0: only time_s tells */
    bool
        is_compressed; /* It has at least version 2, and its restore needs an entry of version 6. */
    bool needs_version_9; /* It has version 3, and its restore needs an entry of version 9. */

    /* The writer ignores the rest, and the reader knows it at the end of the file. */
    uint64_t keys, bytes;
    uint64_t checksum; /* of the whole file without its padding */
    bool has_tokens;
};

/* The time since 1970 from which the age of a backup counts.  time_s is rounded down. */
static inline uint64_t kv_backup_ttl_time_ms(const struct kv_backup_info *info)
{
    return info->ttl_time_ms != 0 ? info->ttl_time_ms : (info->time_s + 1) * 1000;
}

/* The TTL clock at that time since 1970.  The age of the backup counts, as it does after a restore. */
static inline uint64_t kv_backup_ttl_clock_ms(const struct kv_backup_info *info, uint64_t now_ms)
{
    uint64_t then_ms = kv_backup_ttl_time_ms(info);

    return info->clock_ms + info->downtime_ms + (now_ms > then_ms ? now_ms - then_ms : 0);
}

/* --- writing --- */

struct kv_backup_writer {
    struct buf chunk;
    size_t chunk_bytes; /* A chunk ends when it has so many. */
    uint64_t checksum, records, keys;
};

/* Each of the three calls appends to `out`, which the caller may empty between them. */
void kv_backup_begin(struct kv_backup_writer *writer, const struct kv_backup_info *info,
                     struct buf *out);
/* `key` begins with its name space and `stored` with its record header. The order is free, but no
 * key may come twice, which only a restore checks (kv/files/restore.h). */
void kv_backup_add(struct kv_backup_writer *writer, struct dkv_slice key, struct dkv_slice stored,
                   struct buf *out);
void kv_backup_end(struct kv_backup_writer *writer, struct buf *out);
/* Frees the writer, whether it has ended or not. */
void kv_backup_writer_fini(struct kv_backup_writer *writer);

/* --- reading --- */

struct kv_backup_reader;

enum kv_backup_frames {
    KV_BACKUP_VERIFY_FRAMES,
    KV_BACKUP_TRUST_FRAMES, /* for a file that was verified before */
    KV_BACKUP_DECOMPRESS_FRAMES
};

/* Borrows a record of a chunk whose checksum fits. An error ends the reading, and is returned. */
typedef int kv_backup_record_fn(void *ctx, struct dkv_slice key, struct dkv_slice stored,
                                struct dkv_error *err);

struct kv_backup_reader *kv_backup_reader_new(kv_backup_record_fn *each, void *ctx); /* or NULL */
void kv_backup_reader_free(struct kv_backup_reader **reader);
/* The SHA-256 of the padding takes most of a reader's time, and covers nothing that the checksums do
 * not. This leaves it unchecked, for a file that was verified before or has no padding. */
void kv_backup_reader_skip_sha256(struct kv_backup_reader *reader);
/* Compressed values are verified, and passed on as they are, unless this chooses otherwise. */
void kv_backup_reader_set_frames(struct kv_backup_reader *reader, enum kv_backup_frames frames);
bool kv_backup_may_have_padding(uint64_t file_bytes);
/* Takes the next bytes, in pieces of any size. After an error the reader can only be freed. */
int kv_backup_read(struct kv_backup_reader *reader, const void *data, size_t len,
                   struct dkv_error *err);
/* Borrows what the head says.  The reader has passed it, as in a call of `each`. */
const struct kv_backup_info *kv_backup_reader_head(const struct kv_backup_reader *reader);
/* There are no more bytes. The file is good only if this returns DKV_OK. */
int kv_backup_finish(struct kv_backup_reader *reader, struct kv_backup_info *info_out,
                     struct dkv_error *err);
/* Reads only the head, from the first bytes of a file. */
int kv_backup_read_head(struct dkv_slice start, struct kv_backup_info *info_out,
                        struct dkv_error *err);

/* --- replacing --- */

enum { KV_BACKUP_HEAD_BYTES = 4096 };

/* Without two identities, clusters with the same name and first members cannot be told apart. */
bool kv_backup_same_cluster(const struct kv_backup_info *a, const struct kv_backup_info *b);
/* Whether `old` is an earlier backup of the cluster that has made this one. */
bool kv_backup_supersedes(const struct kv_backup_info *info, const struct kv_backup_info *old);

#endif
