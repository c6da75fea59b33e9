/* The names and the content of the archive's objects (docs/internals/archive-format.md). Nothing here does
 * I/O, and any thread may call it. */
#ifndef ARCHIVE_FORMAT_H
#define ARCHIVE_FORMAT_H

#include "base/codec.h"
#include "kv/log_time.h"
#include "raft/types.h"
#include "archive/store.h"

enum { ARCHIVE_VERSION = 1, ARCHIVE_ID_TEXT_SIZE = 33 };

/* A timeline is named after the identity of its cluster, at least in its first half. All zero:
 * none. */
struct archive_id {
    uint8_t bytes[16];
};

bool archive_id_equal(const struct archive_id *a, const struct archive_id *b);
void archive_id_format(const struct archive_id *id, char text_out[ARCHIVE_ID_TEXT_SIZE]);
bool archive_id_parse(const char *text, struct archive_id *id_out);

/* Catalogues sort, and retention deletes, in this order. */
enum archive_kind { ARCHIVE_DONE, ARCHIVE_PART, ARCHIVE_SEGMENT, ARCHIVE_CLAIM };

/* A leader puts a claim before it uploads. The name says all, so that no damage, lost key or cold
 * storage class can hide who writes. */
#define ARCHIVE_CLAIMS "writer/"
/* A challenge claims nothing. It asks the holder of that claim to make a new one, if it still runs. */
enum archive_reason { ARCHIVE_ELECTION, ARCHIVE_BOOTSTRAP, ARCHIVE_TAKEOVER, ARCHIVE_CHALLENGE };

struct archive_name {
    struct archive_id timeline;
    enum archive_kind kind;
    raft_index index; /* of a base, or of a segment's last entry; a claim's sequence number */
    union {
        raft_index first; /* of a segment */
        uint64_t part;    /* from 0 */
        uint64_t reason;  /* of a claim: enum archive_reason */
    };
    uint64_t nonce;
};

/* The nonce of a base or segment has the number of its writer's claim, so that a copy's objects are
 * known even if its claim is lost. It begins with the time, so that later ones sort last. */
uint64_t archive_nonce_make(uint64_t time_s, uint64_t claim, uint64_t random);
/* It has one of the next few numbers after `claim`. Release 0.4 has put random bits there. */
bool archive_nonce_follows(uint64_t nonce, uint64_t claim);

void archive_name_format(const struct archive_name *name, char text_out[ARCHIVE_NAME_MAX]);
bool archive_name_parse(const char *text, struct archive_name *name_out);

/* An object is begun, given its body, and sealed. */
void archive_object_begin(struct buf *object);
void archive_object_seal(struct buf *object, const char *name);
/* The body is borrowed from the object. DKV_ECORRUPT, or DKV_ENOTSUP for a newer version. */
int archive_object_open(const struct buf *object, const char *name, struct dkv_slice *body_out,
                        struct dkv_error *err);

/* The writer's kv_state_mark() after the entry `index`. Release 0.4 has added the time at which it
 * applied the entry, and later ones write 0. */
struct archive_stamp {
    raft_index index;
    uint64_t time_us, mark;
};

/* A segment's body is its entries, and then its stamps in rising order. */
void archive_add_entry(struct buf *object, const struct raft_entry *entry);
void archive_add_stamp(struct buf *object, const struct archive_stamp *stamp);

/* Iterates over a body, which it borrows. */
struct archive_segment {
    struct decoder entries, stamps;
    raft_index next;
    raft_term last_term;
};

/* Validates the whole body against its name. */
bool archive_segment_decode(struct dkv_slice body, const struct archive_name *name,
                            struct archive_segment *segment_out);
bool archive_next_entry(struct archive_segment *segment, struct raft_entry *entry_out);
/* Empty unless the entry is a command that has one. */
struct kv_trailer archive_entry_trailer(const struct raft_entry *entry);
bool archive_next_stamp(struct archive_segment *segment, struct archive_stamp *stamp_out);

/* The body of a base's `done`. Its parts, joined, are a backup file. Times count from 1970. */
struct archive_base {
    struct kv_state state;
    uint64_t time_us;
    uint64_t parts, bytes;
    /* The RESTORE that has ended the chain before this base; 0: none has. */
    raft_index restore_index;
    uint64_t restore_us;
    /* The timeline began then, with the content that its parent had at `parent_index`. That is 0
     * after --recover-alone. */
    uint64_t began_us;
    struct archive_id parent;
    raft_index parent_index;
};

void archive_add_base(struct buf *object, const struct archive_base *base);
/* DKV_ECORRUPT, or DKV_ENOTSUP for the state of a newer version. */
int archive_base_decode(struct dkv_slice body, const struct archive_name *name,
                        struct archive_base *base_out);

#endif
