/* Private to core/replica/history.
 *
 *   FRAME_HISTORY_WANTED  u64 ticket | u64 base | u64 revision | u64 offset
 *   FRAME_HISTORY         u64 ticket | u8 answer | u64 after | u64 through | u64 total | bytes */
#ifndef REPLICA_HISTORY_STATE_H
#define REPLICA_HISTORY_STATE_H

#include "history/disk/disk.h"
#include "replica/history/api.h"

enum undo_answer { UNDO_CHUNK, UNDO_NONE, UNDO_LATER };

enum { UNDO_EXPORTS_MAX = 4 };

struct undo_export {
    struct replica_job job;
    raft_id peer; /* 0: this one is free */
    uint64_t ticket;
    struct history_span gap;
    struct history_chunk chunk;
    int status;
};

enum fetch_phase {
    FETCH_IDLE,
    FETCH_ASKED,
    /* These wait for the writer's next job. */
    FETCH_RECEIVED,
    FETCH_HOPELESS
};

struct undo_fetch {
    enum fetch_phase phase;
    bool has_gap;
    struct history_span gap;
    raft_id lacking[MEMBERS_MAX]; /* who cannot supply the end of the gap */
    size_t lacking_count;
    bool is_postponed; /* A gap was given up although a member may have it. */
    uint64_t retry_us; /* of that gap; 0: when such a member returns */
    size_t turn;       /* counts through the peers */
    raft_id peer;
    uint64_t ticket;
    unsigned timeouts;
    uint64_t due_us;      /* of the next request, or of the answer */
    uint64_t progress_us; /* Patience counts from here. */
    struct history_chunk chunk;
};

enum undo_shortage {
    SHORTAGE_NONE,
    SHORTAGE_STORAGE, /* It is full, perhaps by its own limit or on another disk. */
    SHORTAGE_DISK
};

/* The writer's one job.  While it runs, it owns these fields, and those of a fetch that waits. */
struct undo_job {
    struct replica_job job;
    bool maintains, differs, reopens_gap;
    enum undo_shortage shortage;
    bool has_freed_space;
    enum fetch_phase phase;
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
    struct undo_export exports[UNDO_EXPORTS_MAX];
};

/* fetch.c */
void undo__fetch(struct replica *r);
bool undo__can_retry(const struct replica *r); /* A member in reach may have a postponed gap. */
void undo__on_chunk(struct replica *r, raft_id from, const struct blob *payload);
void undo__take_result(struct replica *r, const struct undo_job *job);

/* supply.c */
void undo__on_wanted(struct replica *r, raft_id from, const struct blob *payload);

#endif
