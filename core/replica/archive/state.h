/* Private to this folder. Every node knows its backlog, and how far the archive reaches. The leader
 * is also the writer, which runs one task at a time on ENV_QUEUE_ARCHIVE:
 *
 *   survey.c     After an election it claims the archive, and finds where that ends.
 *   segment.c    It uploads the log from there.
 *   base.c       It saves and uploads a base, between the segments.
 *   verdict.c    It asks whether a recovery would work, which reads all back. Followers ask too.
 *   retention.c  Once a base is read back, it deletes what has expired.
 *
 * All that is uploaded is committed, so a task that outlasts its leadership does no harm. While a
 * task runs, it owns the writer's `bucket` and `err`, and the struct of its file. */
#ifndef REPLICA_ARCHIVE_STATE_H
#define REPLICA_ARCHIVE_STATE_H

#include "replica/archive/api.h"
#include "archive/verdict.h"
#include "replica/backup/api.h"
#include "replica/identity/origin.h"

#define SECONDS(n) ((uint64_t)(n)*1000 * 1000)
/* An idle leader lists the claims so often, to notice copies. */
#define CLAIMS_US     SECONDS(15 * 60)
#define BASE_PATH     BACKUP_WORK_DIR "/" ARCHIVE_BASE_FILE
#define FOUNDING_PATH BACKUP_WORK_DIR "/archive-founding.tmp"

enum { OBJECT_BYTES = 4 << 20, PERIODS_MAX = 16384 };

/* A stamp, with what the lag needs of the entries since the stamp before. */
struct archive_period {
    struct archive_stamp stamp;
    uint64_t began_us;
    uint64_t first_write_us;
    raft_index last_write; /* 0: it has only entries that can wait */
};

struct archive_backlog {
    struct archive_period *periods; /* that are not archived, the oldest first */
    size_t count, cap;
    raft_index last;        /* that was noted */
    uint64_t open_until_us; /* So long the newest period takes more entries. */
    uint64_t bytes;         /* of the entries since backlog__close */
    /* The archive had reached this entry, and at that time was found not to any more. */
    raft_index lost_index;
    uint64_t lost_us;
};

/* What the writer knows of the bucket, and tells the followers. */
struct archive_progress {
    raft_index index; /* It can be extracted; 0: none is known. */
    uint64_t revision;
    uint64_t base_revision, base_time_s;
};

/* The newest base, and the log after it. */
struct archive_chain {
    struct archive_name done;
    struct archive_base base;
    uint64_t log_bytes;
};

/* A leader logs its claim, and then puts it. */
struct archive_claim {
    struct archive_name name;
    struct cluster_origin origin; /* that has it */
    raft_term term;               /* in which it was made */
    bool is_pending, wants_challenge;
    bool was_listed;        /* by the last good survey; a full leader may write without a claim */
    raft_term held_term;    /* In it, all verdicts have found that the archive is this one's. */
    uint64_t held_until_us; /* So long a new leader inherits that from the one before. */
    uint64_t challenged_us; /* Since then this cluster's challenge is unanswered; 0: it has none. */
    uint64_t takeover_until_us; /* So long an operator's command is in force. */
};

/* A round is one plan, and the tasks that read its objects. */
struct archive_inquiry {
    /* The task owns these. */
    struct archive_verdict verdict;
    struct archive_cluster cluster;
    struct kv_backup_info backup;
    raft_index backup_index; /* of its RESTORE */
    uint64_t reread_cost;    /* A plan that costs no more is read whole. */
    /* With READS_ALL, a flush also waits for the objects that were verified before. */
    enum { READS_NOTHING, READS_UNVERIFIED, READS_UNREAD, READS_ALL } reads;
    bool is_reading; /* The next task goes on with the same plan. */

    raft_term term; /* of the writer that began the round, or 0 */
    uint64_t round, passed_round;
    raft_index passed_index;
    struct archive_verified verified; /* by this node, or by a leader */
    enum archive_answer answer, leader_answer;
    char problem[ARCHIVE_ERROR_MAX];
    bool has_vanished; /* The problem is that the archive had data, and is empty now. */
    bool is_wanted;    /* by a follower's flush */
    unsigned failures;
    uint64_t asked_us, due_us, reread_us;
};

struct archive_upload {
    enum { SEGMENT_NONE, SEGMENT_READING, SEGMENT_READY } phase;
    struct archive_name name;
    struct buf object;
    struct wal_read read;
};

struct archive_new_base {
    enum { BASE_NONE, BASE_SAVING, BASE_UPLOADING, BASE_VERIFYING } phase;
    raft_index began_index; /* The base has at least this entry. */
    struct archive_name done;
    struct archive_base record;
    uint64_t part; /* the next one */
    bool is_bad;   /* Repeating the task cannot help. */
    uint64_t retry_us;
    unsigned failures;
    char error[ARCHIVE_ERROR_MAX];
};

struct archive_retention {
    bool is_due, is_listed;
    uint64_t now_us;          /* by the wall clock */
    struct kv_state verified; /* of the base that was read back */
    struct archive_catalogue catalogue;
    raft_index kept; /* the oldest base that stays; 0: all do */
    size_t next;
    uint64_t removed;
};

struct archive_writer;

struct archive_task {
    int (*work)(struct archive_writer *w);
    void (*done)(struct replica *r, int status);
    bool needs_claim; /* It changes what a recovery gives. */
};

struct archive_writer {
    struct replica *replica;
    struct archive_id timeline;
    raft_term term; /* of the last good survey; 0: one is needed */
    struct archive_chain chain;
    bool is_chain_open;       /* Segments can continue it. */
    uint64_t restore_us;      /* the time of the entry `restore_index` */
    raft_index restore_index; /* of the RESTORE that has closed it */
    raft_index target;        /* The log is due up to here. */
    raft_index flush_index;   /* that followers wait for */
    uint64_t flush_until_us;
    raft_index diverged_index; /* Up to here, a node with wrong content may have been the writer. */
    bool wants_base;
    raft_index stop_index; /* A stopping node has led up to here; 0: it has not. */
    bool has_given_up;     /* the flush at its stop */

    const struct archive_task *task; /* NULL: none runs */
    struct replica_job job;
    struct archive_bucket bucket;
    int status;
    struct dkv_error err;
    uint64_t began_us; /* of the last task */
    bool was_segment;  /* the last task */
    unsigned failures; /* in a row */
    uint64_t failed_us;
    char error[ARCHIVE_ERROR_MAX];

    bool checks_claim;  /* before the task */
    bool is_challenged; /* as that check has found */
    struct archive_claim claim;
    struct archive_upload segment;
    struct archive_new_base base;
    struct archive_retention retention;
};

struct archive_founding {
    struct replica *replica;
    enum { FOUNDING_NONE, FOUNDING_CHECKING, FOUNDING_EXTRACTING, FOUNDING_EXTRACTED } phase;
    struct archive_extraction extraction;
    struct archive_id timeline;
    struct replica_job job;
    int status;
    uint64_t began_us, reported_us, retry_us;
    char error[ARCHIVE_ERROR_MAX];
    struct archive_marking marking; /* for the job */
    char
        pass_over[ARCHIVE_PASS_OVER_DIGITS + 1]; /* "": archive.restore = no is no known leftover */
};

/* The update of this node's marker, once after each start. */
struct archive_marker_update {
    struct replica_job job;
    struct archive_marking marking;
    bool had_data, is_done;
    int status;
    unsigned failures;
    uint64_t retry_us;
};

struct archive_saving {
    struct replica_job job;
    struct archive_position next, last;
    int status;
    uint64_t retry_us; /* 0: the last one is on disk */
};

struct archive_state {
    atomic_bool is_cancelled;
    uint64_t turn_us; /* when the room has its next turn */
    uint64_t disk_us; /* when the free space is looked at next */
    bool is_short_of_space;
    struct archive_progress progress;
    struct archive_backlog backlog;
    struct list flushes; /* that have passed their barrier */
    size_t flushes_count;
    uint64_t heard_us;
    char leader_error[ARCHIVE_ERROR_MAX];
    uint64_t requests, failures, uploaded_bytes, gaps;
    struct archive_writer writer;
    struct archive_inquiry inquiry;
    struct archive_founding founding;
    struct archive_marker_update marker;
    struct archive_saving saving;
};

/* state.c */
/* The room has something to do, and the peers may have something to hear. */
void archive__wake(struct replica *r);
void archive__set_progress(struct replica *r, const struct archive_progress *progress);
const char *archive__error(const struct replica *r);
/* In the background, and before any copy that is begun later. `path` is a constant. */
void archive__remove_file(struct replica *r, const char *path);

/* backlog.c */
/* The applied entry keeps its stamp. */
void backlog__close(struct replica *r);
void backlog__follow_progress(struct replica *r, raft_index before);
/* False if all writes up to the entry `last` are archived. */
bool backlog__oldest_write(const struct replica *r, raft_index last, uint64_t *since_us_out);

/* writer.c */
bool writer__is_active(const struct replica *r);
void writer__turn(struct replica *r);
void writer__run(struct replica *r, const struct archive_task *task);
void writer__fail(struct replica *r, const char *why);
void writer__succeed(struct replica *r);
/* The chain reaches this entry; 0: nothing can be extracted. */
void writer__reach(struct replica *r, raft_index index);
/* Closes the chain, so that a new base follows. */
void writer__note_gap(struct replica *r, const char *why);
struct archive_name writer__new_name(struct replica *r, enum archive_kind kind, raft_index index);

/* survey.c */
void survey__begin(struct replica *r);
/* The archive's last entry, as the last plan has found it, is not in this log. */
bool survey__finds_other_history(const struct replica *r);

/* verdict.c */
/* Prepares inquiry.cluster for a new plan. */
void verdict__describe_cluster(struct replica *r);
int verdict__plan(struct archive_writer *w);
void verdict__note(struct replica *r, enum archive_answer answer, const char *problem);
bool verdict__is_due(const struct replica *r);
void verdict__run_task(struct replica *r);
/* What this node shows. */
enum archive_answer verdict__answer(const struct replica *r);

/* segment.c */
/* Makes all that is applied due. */
void segment__want_all(struct replica *r);
void segment__prepare(struct replica *r);
void segment__upload(struct replica *r);
void segment__drop(struct replica *r);

/* base.c */
void base__prepare(struct replica *r);
bool base__has_task(const struct replica *r);
void base__run_task(struct replica *r);
void base__drop(struct replica *r);
void base__note_outage(struct replica *r);
/* A verdict has read all of its plan, or found damage: `why` then. It may concern a new base. */
void base__note_verdict(struct replica *r, const char *why);

/* retention.c */
void retention__begin(struct replica *r);
void retention__run_task(struct replica *r);
void retention__drop(struct replica *r);

/* flush.c */
void flush__turn(struct replica *r);
/* The highest entry that a flush waits for, or 0. */
raft_index flush__index(const struct replica *r);
/* A flush of this node waits for nothing but a verdict. */
bool flush__awaits_verdict(const struct replica *r);
/* A flush of this node, or for the leader of any, asks for a takeover. */
bool flush__takes_over(const struct replica *r);

/* position.c */
void position__turn(struct replica *r);
/* No attempt to save this entry and the present claim has ended yet. */
bool position__is_behind(const struct replica *r, raft_index index);

/* frames.c */
void archive__send_frames(struct replica *r);

/* founding.c */
void archive__found(struct replica *r);

#endif
