/* Frames between nodes: a fixed header, then a payload.
 *
 *   u16 magic | u8 version (1) | u8 type | u32 payload_len | u16 group (0) | u16 zero | u32 zero
 *   | u64 xxh3 of the payload, seeded with the xxh3 of the 16 bytes before
 *
 * Little-endian.  `group` is for several Raft groups on one connection and is 0 today.  A receiver
 * closes the connection on any header that does not fit, before it allocates anything. */
#ifndef NET_FRAME_H
#define NET_FRAME_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct evbuffer;

#define FRAME_HEADER_BYTES 24u
#define FRAME_PAYLOAD_MAX  (9u << 20) /* the largest value, its entry and its message */

/* Each type is below this limit, and has a row in core/replica/frames.c. */
enum { FRAME_TYPE_LIMIT = 128 };

enum frame_type { /* append-only: on the wire */
                  FRAME_HELLO = 1,
                  FRAME_HELLO_ANSWER = 2,
                  FRAME_RAFT = 3,
                  FRAME_FORWARD = 4, /* writes on their way to the leader */
                  FRAME_FORWARD_RESULT = 5,
                  FRAME_NODE_INFO = 6, /* what a member tells about itself */
                  FRAME_CLUSTER_QUERY = 7,
                  FRAME_CLUSTER_ANSWER = 8,
                  FRAME_SNAPSHOT_CHUNK = 9,
                  FRAME_SNAPSHOT_ACK = 10,
                  FRAME_PART = 11,            /* the next bytes of a stream of frames */
                  FRAME_SNAPSHOT_WANTED = 12, /* u64 least index; the rest is ignored */
                  FRAME_ACKNOWLEDGED = 13,    /* what members have acknowledged to the leader */
                  FRAME_MEMBERS = 14,         /* a change of members, asked of the leader */
                  FRAME_MEMBERS_ANSWER = 15,
                  FRAME_JOINER = 16,       /* somebody wants to be a member */
                  FRAME_ENTRY_WANTED = 17, /* the sender's copy of an entry is damaged */
                  FRAME_ENTRY = 18,
                  FRAME_IDENTITY = 19, /* the sender has learned the identity of its cluster */
                  FRAME_RIVAL = 20,    /* the sender has met another cluster */
                  FRAME_DIGEST = 21,   /* what the sender has at an index; it asks for the same */
                  FRAME_DIGEST_ANSWER = 22,
                  FRAME_VOUCH_WANTED = 25, /* is this node a member? */
                  FRAME_VOUCH = 26,
                  FRAME_PROBE = 30, /* does the sender answer at this address? */
                  FRAME_PROBE_ANSWER = 31,
                  FRAME_HISTORY_WANTED = 35, /* the sender's history has a gap */
                  FRAME_HISTORY = 36,
                  FRAME_CLOCK_WANTED = 37,
                  FRAME_CLOCK = 38,
                  FRAME_ARCHIVED = 40, /* how far the archive reaches, from the leader */
                  FRAME_FLUSH = 41,    /* u64 index, up to which the leader shall archive now */
                  FRAME_RESTORE_CHUNK = 45, /* of the backup file of a restore */
                  FRAME_RESTORE_ACK = 46,
                  FRAME_RESTORE_DROP = 47,
                  FRAME_RESTORE_ORDER = 48, /* the leader is asked to propose it */
                  FRAME_RESTORE_OUTCOME = 49,
                  FRAME_PURGE = 55,        /* how far the sender has come, and whose turn it is */
                  FRAME_CERTIFICATES = 60, /* revocations and clients, as in trust/lines.h */
                  FRAME_PING = 61,         /* empty; asks for pongs on this connection */
                  FRAME_PONG = 62,         /* empty, to the caller: bytes have arrived */
                  FRAME_FORWARD_IN_TERM = 64, /* writes that only this term's leader may log */
                  FRAME_CHECKS_TERM = 65,     /* only 0.11 sends it, and it is ignored */
                  FRAME_RENEWED = 70,         /* the receiver is to remember these renewals */
                  FRAME_RENEWED_ACK = 71,
                  FRAME_RENEWALS_WANTED = 72, /* those that the receiver remembers */
                  FRAME_RENEWALS = 73,
                  FRAME_RETAIN = 75,  /* the log that a member needs to catch up */
                  FRAME_TIMING = 80,  /* how fast the sender is */
                  FRAME_CHOSEN = 81,  /* u64 term, whose leader an operator has chosen */
                  FRAME_WARNINGS = 85 /* of the sender, as in replica/warnings.h */
};

struct frame_header {
    uint8_t type;
    uint32_t payload_len;
    uint64_t sum;
    uint64_t seed;
};

/* Adds a header for the payload that is the whole of `payload`, and the payload itself. */
void frame_add(struct evbuffer *to, enum frame_type type, const struct buf *payload);

/* bytes: FRAME_HEADER_BYTES of them.  DKV_EINVAL if this is no frame; *why_out says why. */
int frame_decode_header(const uint8_t *bytes, struct frame_header *header_out,
                        const char **why_out);
bool frame_payload_is_intact(const struct frame_header *header, const uint8_t *payload);

#endif
