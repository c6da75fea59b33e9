/* Private to core/replica/purge.
 *
 *   FRAME_PURGE  u64 revision | u8 progress | u64 copied keys | u64 keys | u64 turn | u16 len | error
 *
 * Each member sends it to all others. `turn` is the member that may work, and counts from a leader. */
#ifndef REPLICA_PURGE_STATE_H
#define REPLICA_PURGE_STATE_H

#include "replica/backup/api.h"
#include "replica/purge/api.h"
#include "replica/request_purge.h"

#define SECONDS(n) ((uint64_t)(n)*1000 * 1000)

/* The phase that has failed is repeated. A new start repeats them all. */
enum purge_phase {
    PHASE_BEGIN,
    PHASE_LOG,   /* moves the log to a clean segment, and compacts all before it */
    PHASE_FILES, /* removes older segments, snapshots and history */
    PHASE_STORAGE,
    PHASE_RECORD, /* looks for files that it may not remove, and records the revision */
    PHASE_DONE
};

/* While it runs, it owns its fields. */
struct purge_job {
    struct replica_job job;
    bool has_run;
    int status;
    struct dkv_error err;
};

enum rewrite_phase { REWRITE_IDLE, REWRITE_TRANSFER, REWRITE_DUE, REWRITE_RUNNING, REWRITE_OVER };

struct purge_rewrite {
    enum rewrite_phase phase;
    uint64_t transfer_until_us;
    struct replica_job queue_job;
    struct apply_job job;
    struct kv_rewrite work;
};

struct purge_listing {
    struct purge_job run;
    struct list waiting, served; /* of requests */
    raft_index index;            /* of the PURGE */
    uint8_t timeline[16];
    struct buf folders; /* of struct purge_objects */
    enum purge_versions versions;
    bool is_empty;
};

struct purge_state {
    uint64_t revision; /* of the PURGE that `phase` is about */
    enum purge_phase phase;
    bool is_active; /* It has its turn. */
    uint64_t began_us, tick_us, retry_us, patience_us;
    uint64_t upload_until_us; /* 0 before PHASE_RECORD */
    unsigned failures;
    char error[PURGE_ERROR_MAX];

    raft_index cut;
    uint64_t first_segment;
    struct purge_job files;
    struct backup_folder backups; /* for that job */
    bool is_base_clean;           /* The base that the archive uploads is newer than the purge. */
    struct request_flush flush;
    bool is_flushing;
    struct purge_rewrite rewrite;

    raft_id turn;

    struct list asked, defragments_waiting, defragments_served;
    struct purge_listing listing;
    size_t requests_count;
    bool is_cancelled;
};

/* state.c */
void purge__answer_all(struct replica *r, struct list *requests, int status, const char *why);

/* phases.c */
void purge__advance(struct replica *r);

/* files.c; all three block. */
uint64_t purge__read_record(struct fs *fs);
void purge__remove_files(struct replica_job *job);
void purge__write_record(struct replica_job *job);

/* storage.c */
/* Repeat it after DKV_PENDING, with the same DKV_REWRITE_* flags. */
int purge__rewrite(struct replica *r, uint32_t flags, struct dkv_error *err);
void purge__defragment(struct replica *r);

/* reports.c */
void purge__exchange_reports(struct replica *r);
void purge__list_members(struct replica *r, struct buf *to);

/* objects.c */
void purge__list_archive(struct replica *r);

#endif
