/* Private to core/replica/history.
 *
 *   FRAME_HISTORY_WANTED  u64 ticket | u64 base | u64 revision | u64 offset
 *   FRAME_HISTORY         u64 ticket | u8 answer | u64 after | u64 through | u64 total | bytes */
#ifndef REPLICA_HISTORY_STATE_H
#define REPLICA_HISTORY_STATE_H

#include "history/disk/disk.h"
#include "replica/history/api.h"
#include "replica/snapshot/window.h"

enum undo_answer { UNDO_CHUNK, UNDO_NONE, UNDO_LATER };

enum { UNDO_ASKED_MAX = 48, UNDO_EXPORTS_MAX = 4, UNDO_WAITING_MAX = 4 * UNDO_ASKED_MAX };
enum { UNDO_ANSWER_US = 5 * 1000 * 1000 };

/* --- supplying --- */

struct undo_wanted {
    raft_id peer;
    uint64_t ticket;
    struct history_span gap;
    uint64_t offset;
};

struct undo_export {
    struct replica_job job;
    struct undo_wanted wanted; /* peer 0: this one is free */
    struct history_chunk chunk;
    int status;
};

struct undo_supply {
    struct undo_export exports[UNDO_EXPORTS_MAX];
    struct undo_wanted waiting[UNDO_WAITING_MAX]; /* a ring of those that found no free export */
    size_t first_waiting, waiting_count;
};

/* --- fetching --- */

/* A place in the peer's file that has this revision; 0: none. */
struct fetch_position {
    uint64_t revision, offset;
};

struct fetch_request {
    struct fetch_position position;
    uint64_t ticket, asked_us;
    bool follows_others; /* They were in flight when it was asked. */
};

struct fetched_chunk {
    struct list link;
    uint64_t revision; /* that was asked for */
    struct history_chunk chunk;
};

struct undo_transfer {
    raft_id peer;
    uint64_t ticket;
    struct fetch_position next;
    struct fetch_request asked[UNDO_ASKED_MAX]; /* unanswered, the oldest first */
    size_t asked_count, asked_max;
    uint64_t answer_due_us;
    unsigned timeouts; /* of all transfers since there is a gap */
    unsigned refusals; /* since the last chunk */
    struct snapshot_window window;
    /* The first chunk of the present file has told these. */
    struct history_span file;
    uint64_t total, chunk_bytes;
    struct list arrived;    /* chunks that wait for the writer's next job */
    size_t unwritten_bytes; /* of those, and of the job's */
};

/* All but the first are about the oldest unanswered request. */
enum transfer_outcome {
    TRANSFER_GOES_ON,
    TRANSFER_CHANGED,
    TRANSFER_LATER,
    TRANSFER_LACKS,
    TRANSFER_INVALID
};

struct undo_fetch {
    bool has_gap;
    bool is_hopeless; /* The writer's next job gives the gap up. */
    struct history_span gap;
    raft_id lacking[MEMBERS_MAX]; /* who cannot supply the end of the gap */
    size_t lacking_count;
    bool is_postponed;    /* A gap was given up although a member may have it. */
    uint64_t retry_us;    /* of that gap; 0: when such a member returns */
    size_t turn;          /* counts through the peers */
    uint64_t due_us;      /* of the next request */
    uint64_t progress_us; /* Patience counts from here. */
    struct undo_transfer transfer;
};

/* --- the writer --- */

enum undo_shortage {
    SHORTAGE_NONE,
    SHORTAGE_STORAGE, /* It is full, perhaps by its own limit or on another disk. */
    SHORTAGE_DISK
};

/* The writer's one job.  While it runs, it owns these fields, and may read the fetch's gap. */
struct undo_job {
    struct replica_job job;
    bool maintains, differs, reopens_gap, gives_up;
    enum undo_shortage shortage;
    bool has_freed_space;
    struct list chunks; /* of one file, in order */
    int import_status;
    bool has_gap;
    struct history_span gap;
};

struct undo_state {
    struct undo_job writer;
    uint64_t maintain_us, expire_us, time_us;
    uint64_t reset_floor;        /* as the last job saw it */
    enum undo_shortage shortage; /* as the last job found it */
    uint64_t space_wanted_until_us, freeing_until_us;
    bool is_fetching; /* It is cached, because each turn asks and the history has a lock. */
    struct undo_fetch fetch;
    struct undo_supply supply;
};

/* fetch.c */
void undo__fetch(struct replica *r);
bool undo__can_retry(const struct replica *r); /* A member in reach may have a postponed gap. */
void undo__take_result(struct replica *r, struct undo_job *job);

/* transfer.c */
void undo__begin_transfer(struct replica *r, raft_id peer);
/* Nothing is in flight, is still to be asked for, or waits for the writer. */
bool undo__is_transfer_over(const struct undo_transfer *t);
bool undo__ask_more(struct replica *r); /* False: the peer cannot be reached. */
/* Unless this is true, a request that has timed out is repeated. */
bool undo__is_peer_silent(struct replica *r);
enum transfer_outcome undo__take_answer(struct replica *r, raft_id from,
                                        const struct blob *payload);
/* The chunks that have arrived are still written. */
void undo__stop_asking(struct undo_transfer *t);
/* The revision of the file that the writer gets next, or 0. */
uint64_t undo__next_revision(const struct undo_transfer *t);
/* Gives the chunks of that file that have arrived. */
void undo__take_arrived(struct undo_transfer *t, struct list *chunks_out);
void undo__free_chunks(struct undo_transfer *t, struct list *chunks);

#endif
