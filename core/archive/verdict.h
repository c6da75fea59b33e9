/* The verdict: would a recovery work now, and give this cluster's newest uploaded write? It makes
 * the plan of a recovery, and then reads the objects of that plan one by one. All calls block. */
#ifndef ARCHIVE_VERDICT_H
#define ARCHIVE_VERDICT_H

#include "archive/plan.h"

struct kv_backup_reader;

/* What a new cluster may succeed without a takeover. */
enum archive_succession {
    ARCHIVE_SUCCEEDS_NONE,
    ARCHIVE_SUCCEEDS_LATEST, /* its parent, if a recovery takes that, and it has not gone on */
    ARCHIVE_SUCCEEDS_NAMED,  /* its parent, if that has not gone on */
    ARCHIVE_SUCCEEDS_BACKUP  /* the latest timeline, if its backup file has all writes of that */
};

/* The cluster that asks. */
struct archive_cluster {
    struct archive_name claim; /* its newest one, with its timeline; index 0: it has none */
    struct archive_id parent;
    raft_index parent_index;
    enum archive_succession succeeds;
    const struct kv_backup_info *backup; /* that it began with; NULL: unknown */
    raft_index uploaded;                 /* A recovery must reach this entry. */
};

/* What the archive says of that cluster. */
struct archive_standing {
    uint64_t last_claim; /* the highest sequence number */
    bool has_claim;      /* Its own is there. */
    bool is_challenged;  /* A cluster with the same claim asks whether its holder still runs. */
    bool is_shared;      /* A copy has claimed its timeline. */
    bool was_first;      /* Others have claimed after it, and none by a takeover. */
    bool may_succeed;
    bool ends_with_copy; /* The last object of its timeline was written under a later claim. */
    raft_index end;      /* of its timeline; 0: that is empty */
    raft_term end_term;  /* 0: unknown */
    uint64_t log_bytes;  /* after the plan's base */
    uint64_t cost;       /* of reading the plan: one for each object, and one for each 256 KiB */
};

/* How far the objects were read. That outlasts a plan, so that each object is read once. */
struct archive_cursor {
    struct archive_name done;
    uint64_t part; /* the next one; one more than the base has once all were checked */
    struct kv_backup_reader *reader;
    raft_index index; /* the last entry of the last segment */
    raft_term term;   /* of that entry */
    uint64_t hash;    /* of its payload */
};

/* A node has read this base and the segments up to `index`. They need not be read again while a
 * listing gives them the same size. */
struct archive_verified {
    uint64_t base_nonce;
    raft_index index; /* 0: nothing is verified */
    uint64_t bytes;
};

/* It starts zeroed, and the owner sets plan.bucket.store. */
struct archive_verdict {
    enum archive_answer answer; /* of the last call */
    struct archive_standing standing;
    struct archive_extraction goal;
    struct archive_plan plan;
    struct archive_cursor cursor;
    struct archive_verified verified; /* The owner may replace it before a plan. */
    size_t next, next_unverified;     /* in the plan's segments */
    bool is_blocked;                  /* The next object to read had an unknown key. */
};

/* Each of these sets the answer, and with any but ARCHIVE_RECOVERABLE returns an error. */

/* Plans for whichever cluster a recovery takes, or for `timeline`. It lists the whole archive. */
int archive_verdict_plan_any(struct archive_verdict *v, const struct archive_id *timeline,
                             struct dkv_error *err);
/* Plans for this cluster. While it has the newest claim, only its newest chain is listed. */
int archive_verdict_plan(struct archive_verdict *v, const struct archive_cluster *cluster,
                         struct dkv_error *err);
/* Reads the next object of the plan that was not read before. DKV_PENDING: there may be more. */
int archive_verdict_read(struct archive_verdict *v, struct dkv_error *err);

/* Each object of the plan was read at some time, and still has the size that it had then. */
bool archive_verdict_is_verified(const struct archive_verdict *v);
/* All objects count as unread again, but stay verified. */
void archive_verdict_rewind(struct archive_verdict *v);
/* Frees the plan, and keeps the cursor. */
void archive_verdict_end(struct archive_verdict *v);
void archive_verdict_fini(struct archive_verdict *v);

/* STATUS_EFOREIGN: another cluster has a claim that is as new as this one, or newer. */
int archive_check_claim(struct archive_bucket *bucket, const struct archive_name *claim,
                        struct archive_standing *standing_out, struct dkv_error *err);

#endif
