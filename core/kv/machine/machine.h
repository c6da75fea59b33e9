/* The replicated state machine: committed log entries in, one atomic storage batch out.
 *
 * Lives on the storage plugin's home thread.  It judges conditions, gives revisions and keeps the
 * digest and the number of keys, so that plugins only hold bytes and cannot disagree.  Nothing
 * here depends on time, chance or local limits: the same entries give the same state on every
 * replica (storage rule 7).  The digest is written in the same storage batch as the data it
 * describes (rule 1). */
#ifndef KV_MACHINE_MACHINE_H
#define KV_MACHINE_MACHINE_H

#include <stdatomic.h>

#include "base/status.h"
#include "dkv/storage.h"
#include "kv/changes.h"
#include "kv/command.h"
#include "kv/log_time.h"
#include "kv/record.h"
#include "kv/state.h"
#include "kv/timer.h"
#include "raft/types.h"

/* A run of committed entries.  The caller owns it, its entries and results until done(). */
struct kv_batch {
    const struct raft_entry *entries; /* consecutive, in order */
    size_t count;
    struct kv_result *results; /* out; count of them */
    uint64_t *marks;           /* out, or NULL: kv_state_mark() after each; 0 if it was skipped */
    struct kv_state state;     /* out */
    _Atomic uint32_t steps; /* It grows while the batch makes progress; any thread may read it. */
    void (*done)(struct kv_batch *batch, int status); /* on the home thread */
};

struct kv_machine;

/* How the machine feeds the history window.  Home thread; all four are set, or none. */
struct kv_history_hooks {
    /* Before the storage sees the changes, and once, however often they are retried.  Borrows the
     * blob (kv/changes.h), which is never empty; take a reference to keep it. */
    void (*append)(void *ctx, struct blob *changes);
    /* The storage has all up to this revision.  Also after entries that changed nothing. */
    void (*publish)(void *ctx, uint64_t visible);
    /* The content is about to be replaced: no read is exact until reset(). */
    void (*close)(void *ctx);
    /* Empties and opens the window, after each load.  Nothing has changed in (floor, visible]. */
    void (*reset)(void *ctx, uint64_t floor, uint64_t visible);
    /* Optional.  The revision of the last COMPACT, before each publish() and reset(). */
    void (*compacted)(void *ctx, uint64_t revision);
    /* Optional.  When the changes were made, after append().  Borrows the periods. */
    void (*times)(void *ctx, const struct kv_period *periods, size_t count);
    /* Optional.  The state that the storage is about to get, after append(); and before reset(). */
    void (*next_state)(void *ctx, const struct kv_state *state);
    void *ctx;
};

struct kv_machine_config {
    uint64_t hash_key[2]; /* secret and random */
    struct kv_home home;
    /* Runs `home` until something has happened; for a store that answers later. */
    void (*wait)(void *ctx);
    void *wait_ctx;
    /* KV_KEY_TOKENS has this value now: after each batch that changed it, and when the state was read and has it.
     * Home thread, before anybody hears of the batch.  Borrows the value.  NULL: nobody wants to know. */
    void (*tokens)(void *ctx, uint64_t revision, struct dkv_slice value);
    void *tokens_ctx;
    /* The machine has spent its budget, and the batch or load stays pending until kv_machine_resume, which
     * belongs into a later iteration of the loop.  NULL: it never yields. */
    void (*yield)(void *ctx);
    void *yield_ctx;
    struct kv_history_hooks history;
    bool reports_deadlines; /* somebody calls kv_machine_take_deadlines */
};

/* Home thread, whose loop does not run.  Reads the state that the store has; borrows the store.  The
 * reader is the machine's own and is opened on `home`.  DKV_ECORRUPT if the store's content is not a
 * machine's, STATUS_EFOREIGN if it is that of a machine of another cluster, version or data directory. */
int kv_machine_open(struct dkv_store *store, struct event_base *home,
                    const struct kv_machine_config *config, struct kv_machine **machine_out,
                    struct dkv_error *err);
/* Closes all that has to be closed before the store is, except for the batch that the store has under
 * way: closing the store ends it.  Nothing may be applied after. */
void kv_machine_seal(struct kv_machine *machine);
/* The machine is not in use: either no batch is under way, or it was sealed and the store closed. */
void kv_machine_close(struct kv_machine **machine);

/* One batch at a time.  Returns a status, or DKV_PENDING and calls done() later.  Entries at or
 * below the applied index are skipped and get KV_OUTCOME_NONE.  Any error is for the whole batch:
 * the node must not go on to the next entry, but may give the same batch again, with its results and marks as
 * they were left.  DKV_ECORRUPT: an entry this version cannot read; KV_EDAMAGED: the
 * store has a record that it needs, and it is damaged.
 *
 * A large batch reaches the storage in several parts, which the caller does not see: it succeeds
 * as a whole, and kv_machine_state() moves only then. */
int kv_machine_apply(struct kv_machine *machine, struct kv_batch *batch);
/* Once after each yield(), unless the machine was sealed meanwhile. */
void kv_machine_resume(struct kv_machine *machine);

/* A storage may build an index at its first scan, and all entries would wait for that behind the
 * first SWEEP.  So this begins a scan as soon as a key has a TTL, once for each content.  Call it
 * after each load and batch; nothing waits for the answer. */
void kv_machine_prepare_sweeps(struct kv_machine *machine);

const struct kv_state *kv_machine_state(const struct kv_machine *machine);

/* Moves into *deadlines_out, which must be empty, what loads and successful batches have reported
 * since the last call.  Any time on the home thread; it allocates nothing. */
void kv_machine_take_deadlines(struct kv_machine *machine, struct kv_deadlines *deadlines_out);

/* Call it before the store's content is replaced.  The history window stays closed until the next
 * load or, if the content stayed after all, the next successful batch. */
void kv_machine_close_history(struct kv_machine *machine);

/* Caller-owned until it has completed. */
struct kv_load {
    void (*done)(struct kv_load *load, int status); /* only after DKV_PENDING; on the home thread */
    struct dkv_error err;                           /* zeroed by the caller */
};

/* Reads the state anew, after the store's content was replaced (a snapshot was restored).  A status, or
 * DKV_PENDING.  Nothing is applied meanwhile.  A batch that failed before is not expected again. */
int kv_machine_load(struct kv_machine *machine, struct kv_load *load);

#endif
