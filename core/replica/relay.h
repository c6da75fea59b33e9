/* What nodes tell each other besides Raft: forwarded writes and their results, snapshot chunks,
 * and what a member says about itself.  The view of the cluster is in status/view.c.
 *
 * Encoders append to a buffer that becomes one frame's payload; decoders borrow from the payload
 * and accept bytes after the fields they know (a later version's). */
#ifndef REPLICA_RELAY_H
#define REPLICA_RELAY_H

#include "base/buf.h"
#include "base/codec.h"
#include "replica/request.h"

/* --- FRAME_FORWARD: many writes; FRAME_FORWARD_RESULT: many results --- */

struct relay_write {
    uint64_t ticket; /* the sender's; comes back with the result */
    const uint8_t *command;
    uint32_t command_len;
    uint64_t tokens_revision; /* as in struct request */
};

struct relay_result {
    uint64_t ticket;
    int32_t status; /* of struct request: DKV_OK, DKV_EUNAVAIL, ... */
    uint32_t outcome;
    uint64_t revision;
    int64_t number;             /* with KV_RESULT_HAS_NUMBER */
    uint64_t expired_before_ms; /* with KV_RESULT_HAS_CLOCK */
    uint64_t sequence;          /* with KV_RESULT_HAS_SEQUENCE */
};

/* A frame consists of records of this size, and may be cut between any two.  A result has one
 * more for each of its fields after `revision`.  A member gets those only for commands that it knows. */
enum { RELAY_RESULT_BYTES = 24 };

void relay_write_encode(struct buf *to, const struct relay_write *write);
/* The next one; false at the end or when the rest makes no sense (d->failed). */
bool relay_write_next(struct decoder *d, struct relay_write *write_out);
void relay_result_encode(struct buf *to, const struct relay_result *result);
/* A result that has lost its number or its clock is given as DKV_EUNCERTAIN. */
bool relay_result_next(struct decoder *d, struct relay_result *result_out);

/* --- FRAME_NODE_INFO --- */

struct relay_node_info {
    uint64_t applied_index;
    char http[MEMBER_ADDRESS_MAX];
    char storage[MEMBER_STORAGE_MAX];
    bool has_space;   /* takes entries */
    bool has_reserve; /* takes deletes, if nothing else */
    bool is_stuck;    /* its storage does not answer */
    bool lacks_content;
    bool demands_tokens;      /* By its access.mode; a leader also says it for the other members. */
    bool has_auth;            /* By `auth enable`. */
    bool has_damage;          /* lacks_content, because what is stored is damaged */
    uint64_t tokens_revision; /* of the newest table of tokens that it has; 0: none */
    struct member_report report;
};

/* u8 health | u8 access | version; also in the view of the cluster. */
void relay_report_encode(struct buf *to, const struct member_report *report);
void relay_report_decode(struct decoder *d, struct member_report *report_out);
void relay_node_info_encode(struct buf *to, const struct relay_node_info *info);
int relay_node_info_decode(const uint8_t *data, size_t len, struct relay_node_info *info_out);

/* --- FRAME_SNAPSHOT_CHUNK and its acknowledgement --- */

struct relay_chunk {
    uint64_t term;          /* the sender's */
    uint64_t index;         /* of the snapshot */
    uint64_t snapshot_term; /* of the entry at index */
    uint64_t offset, total; /* bytes of the file */
    const uint8_t *data;
    uint32_t len;
    uint32_t round;
    uint64_t sent_us;      /* by the sender's clock */
    bool has_stepped_down; /* The sender led in `term`, and only completes the transfer. */
};

struct relay_chunk_ack {
    uint64_t term;
    uint64_t index;
    uint64_t offset;  /* all bytes below are written; total = complete and verified */
    uint32_t refused; /* enum relay_refusal */

    uint32_t round;    /* of the last chunk; 0: the rest is absent */
    uint64_t received; /* all bytes below have arrived */
    uint64_t sent_us;  /* of the chunk that this answers; 0: it reports a write */
    bool has_gap;      /* That chunk could not be used. */
};

/* On the wire: append, never renumber. */
enum relay_refusal {
    RELAY_NOT_REFUSED = 0,
    RELAY_REFUSED = 1, /* start again from offset 0, or not at all */
    RELAY_DAMAGED = 2, /* nor with this file */
};

void relay_chunk_encode(struct buf *to, const struct relay_chunk *chunk);
int relay_chunk_decode(const uint8_t *data, size_t len, struct relay_chunk *chunk_out);
void relay_chunk_ack_encode(struct buf *to, const struct relay_chunk_ack *ack);
int relay_chunk_ack_decode(const uint8_t *data, size_t len, struct relay_chunk_ack *ack_out);

/* FRAME_DIGEST and its answer: u64 index | u64 term | u64 mark.  DKV_EINVAL: too short, or index or mark is 0. */
struct relay_mark {
    uint64_t index, term;
    uint64_t mark; /* kv_state_mark() of the sender after that entry */
};
void relay_mark_encode(struct buf *to, const struct relay_mark *mark);
int relay_mark_decode(const uint8_t *data, size_t len, struct relay_mark *mark_out);

#endif
