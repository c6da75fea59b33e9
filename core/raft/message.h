/* The messages between cores as one plain struct; core/net encodes them, and nothing here knows
 * how.  Unused fields are 0.  Every message carries from, to, term.
 *
 *   type             fields
 *   PREVOTE          term: the one it would campaign at; index, log_term: end of its log; seq: round
 *   PREVOTE_REPLY    seq echoed; granted: term echoed; RAFT_REJECT: the voter's term
 *   VOTE             index, log_term: end of its log; RAFT_FORCED after a hand-over
 *   VOTE_REPLY       RAFT_REJECT
 *   APPEND           index, log_term: of the entry before the first; count, entries; commit; read_seq
 *   APPEND_REPLY     index: log durable and equal to the leader's up to here (the small one)
 *     RAFT_REJECT    index: the refused APPEND's; hint_index, log_term: where to look next
 *   HEARTBEAT        commit (never above what the receiver has); read_seq; index, log_term: of the last
 *                    entry that the receiver has acknowledged in this term; 0, 0: none that is known
 *     RAFT_NO_RECEIPT  it only tells of a commit, and needs no reply
 *     RAFT_WHOLE     seq: of the receiver's recovery, which is over
 *   HEARTBEAT_REPLY  read_seq: the receipt; does not wait for any disk
 *     RAFT_PROMISES  promise_us: for so long the sender votes for nobody (core/raft/lease.c)
 *   READ_REQUEST     seq
 *     RAFT_IS_RECEIPT  the sender has lost nothing, so it counts towards the quorum for these reads
 *   READ_REPLY       seq echoed; index; or RAFT_REJECT
 *   TIMEOUT_NOW      -
 *
 * Both kinds of replies of a member that recovers have RAFT_RECOVERS and seq, the number of its
 * recovery; see core/raft/recovery.c for these flags.
 */
#ifndef RAFT_MESSAGE_H
#define RAFT_MESSAGE_H

#include "raft/types.h"

/* On the wire: append, never renumber. */
enum raft_message_type {
    RAFT_MSG_PREVOTE = 1,
    RAFT_MSG_PREVOTE_REPLY = 2,
    RAFT_MSG_VOTE = 3,
    RAFT_MSG_VOTE_REPLY = 4,
    RAFT_MSG_APPEND = 5,
    RAFT_MSG_APPEND_REPLY = 6,
    RAFT_MSG_HEARTBEAT = 7,
    RAFT_MSG_HEARTBEAT_REPLY = 8,
    RAFT_MSG_READ_REQUEST = 9,
    RAFT_MSG_READ_REPLY = 10,
    RAFT_MSG_TIMEOUT_NOW = 11,
};

enum raft_message_flags {
    RAFT_REJECT = 1,
    RAFT_FORCED = 2,     /* VOTE: the leader asked for this election */
    RAFT_NO_RECEIPT = 2, /* HEARTBEAT */
    RAFT_IS_RECEIPT = 2, /* READ_REQUEST */

    /* A vote, a receipt or an acknowledgement that counts only if all voters give theirs. */
    RAFT_PARTIAL = 4,
    RAFT_KNOWS_PARTIAL = 8, /* the sender counts so: VOTE, PREVOTE, APPEND, HEARTBEAT */
    RAFT_RECOVERS = 16,     /* replies: the sender has lost something that it had acknowledged */
    RAFT_WHOLE = 32,        /* HEARTBEAT: it has all of it again */
    RAFT_PROMISES = 64,     /* HEARTBEAT_REPLY: it has promise_us */
    RAFT_WAS_CUT = 128,     /* a partial vote: the sender has lost durable entries for certain */
};

struct raft_message {
    uint32_t type;
    uint32_t flags;
    raft_id from, to;
    raft_term term;
    raft_index index;
    raft_term log_term;
    raft_index hint_index;
    raft_index commit;
    uint64_t read_seq;
    uint64_t seq;
    uint64_t promise_us;
    uint32_t count; /* APPEND: entries index+1 .. index+count */

    /* Received: the entries, borrowed for the raft_step().  To be sent: ask
     * raft_message_entry(), because they may lie in the ring instead. */
    const struct raft_entry *entries;
};

#endif
