/* One node as a process: a replica with its log, its state machine and its snapshots, as the daemon has
 * them, on a disk and a storage in memory.  Who owns it gives it time and lets its jobs run; it knows no
 * network and no clients.  Single-threaded. */
#ifndef SIM_HOST_H
#define SIM_HOST_H

#include "env_test.h"
#include "fake_store.h"
#include "fs_mem.h"
#include "host_service.h"
#include "kv/machine/machine.h"
#include "replica/replica.h"

/* Bugs that a test of promises must see. */
enum host_sabotage {
    SABOTAGE_NONE,
    SABOTAGE_DISK,    /* what is synced is not: a power cut takes all since the start */
    SABOTAGE_STORAGE, /* forgets a key now and then */
    SABOTAGE_RESTORE, /* a restored snapshot lacks a key */
    SABOTAGE_COUNT
};

/* Groups of invariants.  A test that breaks what one of them relies on switches it off. */
enum check_group {
    CHECK_DISKS = 1,   /* Files keep what was synced, and only their node changes them. */
    CHECK_CONTENT = 2, /* Only the log changes a storage. */
    CHECK_HISTORY = 4  /* All frames and files come from the one past of this cluster. */
};

enum { HOSTS_MAX = 16 };                      /* in one world; ids from 1 on */
#define T_US          ((uint64_t)400 * 1000)  /* election timeout */
#define CHUNK         ((uint32_t)4 << 10)     /* of snapshots */
#define TIMEOUT_US    ((uint64_t)3000 * 1000) /* of requests */
#define REPLICA_ID(n) ((raft_id)(n) + 1)

struct host {
    struct node *owner; /* what the world knows about it */
    struct env_test e;
    struct fs *fs;
    struct fake_store *store;
    struct fake_store *synced; /* what a power cut leaves of storage that is not in memory */
    struct kv_machine *machine;
    struct history_disk *history_disk; /* NULL if history_bytes is 0 */
    uint64_t history_bytes;
    struct history *history; /* of the machine; NULL if window_bytes is 0 */
    size_t window_bytes;     /* from the next start on */
    struct replica *replica; /* NULL: not running */
    bool has_service;        /* from the next start on; it needs window_bytes */
    bool asks_for_tokens;    /* likewise: access.mode = token */
    struct host_service serving;
    struct list applies; /* jobs for the storage, in order */
    bool is_in_memory;   /* its storage forgets everything when the process ends */
    bool has_log;        /* of an earlier start */
    uint64_t starts;     /* no two have the same random numbers, not even at one time */
    enum host_sabotage sabotage;
    struct fs *disk_at_start; /* for SABOTAGE_DISK */

    /* What its storage does. */
    bool is_storage_away;  /* says that it cannot now */
    bool has_no_snapshots; /* its plugin cannot make any */
    bool is_storage_full;  /* takes no entries, */
    bool has_no_room;      /* and no snapshot */
    bool is_sync_failing;  /* for lack of space: does not say how far it is durable */
    bool refuses_values;   /* its storage, but not what is committed */
    bool will_diverge;     /* the next batch adds a key that nobody wrote, also to the digest */

    /* What happens to it. */
    struct replica_acknowledged remembers[HOSTS_MAX]; /* of the others; it survives */
    unsigned entry_version;                           /* the newest that its build reads */
    bool may_stop;       /* its disk may fail: it does nothing more once it says so */
    bool may_be_damaged; /* its storage: */
    bool is_damaged;     /* the node wants to begin anew */

    /* How slow it is, in a world that goes in steps (tests/sim/replicas.c). */
    bool is_storage_slow;    /* applies nothing */
    bool is_disk_slow;       /* does no job */
    bool is_background_slow; /* does no slow job: those of the log go on */
    bool is_snapshot_slow; /* the job that makes the next snapshot file lasts until this is false */
    struct list *lasting;  /* that job, and its queue */
    int lasting_queue;
};

void host_create(struct host *h, bool is_in_memory);
void host_fini(struct host *h); /* it does not run */

/* Of the node with this number, from 0.  The settings that all worlds share: the caller adds ops and members. */
struct replica_member host_member(uint32_t number);
struct replica_config host_config(uint32_t number, uint64_t log_bytes);

/* Everything of `config` that is not the host's own; ops get the host as their ctx.  A start that is refused
 * answers a status, and err says why. */
int host_start(struct host *h, const struct replica_config *config, uint64_t now_us, uint64_t seed,
               struct dkv_error *err);
void host_turn(struct host *h);                  /* of the replica; the service has its own */
uint64_t host_deadline_us(const struct host *h); /* of both */
/* In order: all that waits is done, and answered, before the process ends.  `work` calls host_work. */
typedef void host_work_fn(struct host *h, struct apply_job *job);
void host_stop(struct host *h, host_work_fn *work);
/* In the middle of what it does; disk and storage lose what was not synced, as the mode says. */
void host_power_cut(struct host *h, enum fs_mem_crash_mode mode, uint64_t seed);
/* As kill -9: what was written stays, synced or not; what waits is never done. */
void host_kill(struct host *h);

/* From the next power cut on. */
void host_plant_bug(struct host *h, enum host_sabotage bug);
bool host_has_diverged(const struct host *h); /* its storage has the key of will_diverge */

/* For replica_ops. */
void host_apply(void *ctx, struct apply_job *job);
void host_storage_damaged(void *ctx);
raft_index host_sync_at_start(void *ctx);
void host_remember(void *ctx, const struct replica_acknowledged *acknowledged);

void host_work(struct host *h, struct apply_job *job);               /* all but its done() */
void host_sync_storage(struct host *h);                              /* as a group commit would */
void host_replace_disk(struct host *h, struct fs *disk);             /* takes it */
void host_replace_storage(struct host *h, struct fake_store *store); /* takes it, as synced */

/* Disk and storage as they were; the caller owns them. */
struct host_copy {
    struct fs *fs;
    struct fake_store *store;
};
struct host_copy host_save(const struct host *h);
/* These while it does not run. */
void host_put_back(struct host *h, struct host_copy *copy); /* takes it */
void host_lose_content(struct host *h); /* storage and snapshots; log and vote stay */
/* The storage is gone, and a bit changes in each snapshot, after so many thousandths of it. */
void host_rot_snapshots(struct host *h, unsigned permille);

#endif
