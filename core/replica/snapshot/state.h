/* Private to this folder: the snapshot files, and the state of making, sending, receiving and
 * installing one. */
#ifndef REPLICA_SNAPSHOT_STATE_H
#define REPLICA_SNAPSHOT_STATE_H

#include "replica/snapshot/api.h"

#define SNAPSHOT_BYTES_MAX (1ull << 46) /* a peer that says more is not to be believed */
enum { SNAPSHOT_WINDOW_CHUNKS = 4 };

enum snapshot_making { MAKING_NOTHING, MAKING_SYNC, MAKING_PIN, MAKING_FILE };

/* The leader's side of one transfer. */
struct snapshot_sender {
    struct replica *replica;
    raft_id peer;
    struct snapshot_file what; /* index 0: waits for a file to be made */
    raft_index least;          /* an older file is of no use to the peer */
    struct replica_job job;
    bool is_over; /* It is freed when the job comes back. */
    struct fs_file *file;
    uint64_t total, acked, sent; /* total 0: not known yet */
    uint64_t started_us, progress_us, resent_us;
    struct buf chunk;
    uint64_t file_bytes; /* as the job found it; its done() makes it the total */
    int status;
};

/* A chunk that waits for those before it to be written. */
struct snapshot_chunk {
    struct list link;
    struct blob *payload;
    const uint8_t *data;
    uint32_t len;
};

/* The follower's side. */
struct snapshot_receiver {
    raft_id from;
    raft_term term;
    struct snapshot_file what; /* index 0: nothing is received */
    uint64_t total, queued, written;
    struct list chunks;
    struct replica_job job;
    raft_index keep_from; /* startable when the finishing job was submitted */
    bool is_finishing;
    bool is_restarted; /* the write under way belongs to a transfer that is over */
    struct fs_file *file;
    struct snapshot_chunk *chunk; /* being written, */
    uint64_t chunk_offset;        /* at this place; `written` may be another transfer's by then */
    struct kv_snapshot_info *info;
    struct dkv_error err;
    int status;
};

struct snapshots {
    struct snapshot_file newest;
    bool newest_is_bad;   /* until there is another */
    raft_index startable; /* of the newest that a start could begin with, because it lies in the log
                             as that is on disk; 0: none */
    raft_index older;     /* the startable one before it, should that be found damaged; 0: none */
    raft_index synced;    /* a storage that is durable has everything up to here for certain */

    enum snapshot_making making;
    bool file_wanted;   /* a peer needs one */
    bool lacks_space;   /* the last one could not be made for lack of it */
    uint64_t noted_us;  /* when the newest came, or the node began: the schedule counts from then */
    bool is_impossible; /* the storage plugin has no snapshots */
    raft_index pinned;  /* what the file that is made has, at least */
    raft_index cut_later; /* the log can be cut up to here once nobody reads it; 0 = no */
    uint64_t retry_us;
    bool sync_wanted;
    struct dkv_error failure;   /* of the last sync or file that has failed */
    struct apply_job apply_job; /* sync and pin */
    struct replica_job save_job;
    atomic_bool is_file_unwanted; /* the one that is being written */
    atomic_bool is_stopping;      /* files that are verified or restored are left as they are */
    raft_index save_keep_from;    /* startable when the job was submitted */
    struct kv_snapshot_info *info;
    struct dkv_error err;
    int status;

    struct replica_job sweep_job;
    raft_index swept; /* The files before this index are removed, or that job removes them. */

    struct snapshot_receiver receiver;

    struct raft_install install; /* index 0: none under way */
    uint8_t *install_members;
    uint32_t install_members_len;
    struct apply_job restore_job;
    uint64_t restore_again_us; /* 0: no */
};

/* snapshot.c */
void snapshot__compact_log(struct replica *r, raft_index cut);
void snapshot__note_newest(struct replica *r, const struct snapshot_file *file);

/* send.c */
void snapshot__start_waiting(struct replica *r); /* a file is there for those that wait */
void snapshot__senders_fini(struct replica *r);

/* receive.c */
/* Gives up a transfer of an older snapshot. True once its file is gone. */
bool snapshot__drop_transfer(struct replica *r, raft_index least);
void snapshot__receiver_fini(struct replica *r);

#endif
