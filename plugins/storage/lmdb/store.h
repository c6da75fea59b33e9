/* What the files of the lmdb plugin share: the store, its gate, its committer.
 *
 * Locks, in this order: store->lock, then every reader's lock (both together are "the gate"). The
 * home thread and the committer hold store->lock for a few hundred nanoseconds at a time and never
 * during a disk access.  A reader takes its own lock only, so readers never meet each other.
 *
 * Pairing.  What a reader sees is the overlay first and LMDB behind it.  It notes the generations
 * AND starts its LMDB view while it holds its own lock; generations are published to, put up for
 * commit and retired only with the gate closed, that is with every reader's lock held.  So between
 * the two steps no generation can go.  Take any mutation applied before the reader locked: either
 * its generation is still there, then the reader finds it in the overlay; or it was retired before,
 * then its commit had succeeded before, and the view that starts afterwards contains it.  The view
 * may also contain a generation that is still in the overlay (committed, not retired yet): the
 * overlay answers first with the same values.  The view cannot contain more than that, because
 * what is committed was visible before.  Overlay and view together are therefore exactly the state
 * at the applied index of that moment, all of a batch or nothing. */
#ifndef LMDB_STORE_H
#define LMDB_STORE_H

#include <pthread.h>
#include <stdbool.h>

#include "dkv/storage.h"
#include "env.h"
#include "format/view.h"
#include "overlay.h"

enum lmdb_sync { LMDB_SYNC_GROUP, LMDB_SYNC_ALWAYS };

struct lmdb_options {
    const char *path;
    uint64_t map_size;
    int64_t max_readers;
    uint64_t commit_interval_ms;
    uint64_t commit_bytes;
    int64_t commit_ops;
    uint64_t overlay_max;
    uint64_t snapshot_max_ms;
    int64_t sync;
};

/* Two adjacent keys of one commit, with nothing between them.  An empty one is the tree's end. */
struct gap {
    uint64_t txn_id; /* 0: none is known */
    unsigned content;
    size_t before_len, after_len;
    char before[NODE_KEY_MAX], after[NODE_KEY_MAX];
};

struct lmdb_reader {
    struct dkv_reader base;
    struct lmdb_reader *next; /* store->lock */
    pthread_mutex_t lock;
    struct view view;       /* reset while nothing is being read; the reader's thread */
    atomic_bool is_reading; /* The view is live.  It is set under `lock`. */
    struct gap gap;         /* of the last miss; ascending new keys all fall into it */
};

struct lmdb_snapshot;
struct op_queue {
    struct dkv_op *head, *tail;
};

enum rewrite_phase { REWRITE_BEGIN, REWRITE_COPY, REWRITE_INSTALL, REWRITE_REMOVE };

struct rewrite {
    /* store->lock */
    bool is_running;
    int status; /* After an error, its steps only free the copy. */

    /* The committer's while it runs. */
    enum rewrite_phase phase;
    bool purges;
    uint64_t index;        /* that was applied at its start */
    uint64_t needed_bytes; /* of free space */
    uint64_t due_bytes;    /* So much has to be copied before the next commit. */
    uint64_t patience_ms;  /* Until then the new file waits for open snapshots. */
    _Atomic uint64_t rows; /* copied so far; any thread */
    struct successor *successor;
    struct dkv_error err;
};

struct lmdb_store {
    struct dkv_store base;
    struct lmdb_options options;
    struct env env;
    const struct dkv_host *host;
    uint64_t hash_key[2];
    char full_text[200];    /* what lmdb_full() says */
    atomic_bool is_stuck;   /* a commit found no room, and waits for it */
    _Atomic enum pace pace; /* of the running commit, or step of a rewrite */
    uint64_t commit_limit;  /* commit_bytes, or less while the reserve is small */
    size_t overlay_limit;   /* what the overlay may hold while commits find room */

    pthread_mutex_t lock;
    pthread_cond_t wake;    /* the committer has something to look at */
    pthread_cond_t settled; /* a commit began or ended */

    /* Written with the gate closed. */
    struct generation *current;    /* never NULL */
    struct generation *committing; /* NULL if none */
    unsigned active;
    uint64_t applied; /* also read on the home thread without a lock: it alone writes it */

    /* store->lock */
    struct lmdb_reader *readers;
    struct lmdb_snapshot *snapshots;
    uint64_t committed;   /* survives the machine */
    uint64_t sync_wanted; /* somebody waits until this is committed */
    bool busy;            /* the committer is in LMDB */
    bool paused;          /* a restore is about to turn the content */
    bool pressed;         /* an apply waits for room */
    bool retry_now;
    uint64_t look_ms; /* when the disk is looked at again; the committer's */
    bool stop;
    int failure; /* DKV_OK, DKV_ENOSPC (goes by itself) or what poisoned the store */
    bool home_waits;
    uint64_t wake_ms; /* when the committer next looks at the current generation by itself */
    struct chunk_pool pool;
    uint64_t trim_ms; /* when the pool is trimmed next */
    pthread_t committer;
    struct rewrite rewrite;

    uint64_t sequence; /* of the next mutation */

    /* Home thread. */
    struct event *settled_event; /* NULL: no home loop, calls wait */
    struct chunk *spare_chunk;   /* for the large batch that waits; home thread */
    int settled_fd;              /* eventfd; the committer writes */
    struct op_queue applies;     /* struct dkv_apply in order of arrival */
    struct op_queue syncs;       /* struct dkv_index, index = what it waits for */
    bool restoring;
};

static inline struct lmdb_store *store_of(struct dkv_store *base)
{
    return (struct lmdb_store *)base;
}

/* After a write that failed otherwise than for lack of space. */
static inline bool store_is_stopped(const struct lmdb_store *store)
{
    return store->failure != DKV_OK && store->failure != DKV_ENOSPC;
}

uint64_t store__now_ms(void); /* the committer's clock; monotonic */

/* lmdb.c */
struct env_config store_env_config(const struct lmdb_store *store, bool is_anew);

/* gate.c: call with store->lock held. */
void gate_close(struct lmdb_store *store);
void gate_open(struct lmdb_store *store);

/* committer.c */
int committer_start(struct lmdb_store *store, struct dkv_error *err);
enum pace committer_pace(const struct lmdb_store *store); /* with store->lock */
void committer_set_limits(struct lmdb_store *store);      /* with the lock, or before the start */
/* Commits what is left, waits for the thread. */
void committer_stop(struct lmdb_store *store);
/* What is on the disk is unknown: nothing is written any more.  store->lock is held. */
void committer_poison(struct lmdb_store *store, int code);

/* pending.c: calls that answer later, on the home loop. */
int pending_open(struct lmdb_store *store, struct event_base *home, struct dkv_error *err);
void pending_close(struct lmdb_store *store); /* answers DKV_ECANCELED */
void pending_add(struct lmdb_store *store, struct op_queue *queue, struct dkv_op *op);
/* Tries the waiting operations again in the next iteration of the home loop. */
void pending_wake(struct lmdb_store *store);

/* apply.c */
int lmdb_apply(struct dkv_store *base, struct dkv_apply *apply);
int lmdb_applied(struct dkv_store *base, struct dkv_index *index);
int lmdb_sync_op(struct dkv_store *base, struct dkv_index *index);
int commit_wait(struct lmdb_store *store, uint64_t index);
/* One attempt; DKV_PENDING: no room yet. */
int apply_try(struct lmdb_store *store, const struct dkv_apply *apply);
/* DKV_PENDING while index->index (what was applied when it was asked for) is not committed. */
int sync_try(struct lmdb_store *store, struct dkv_index *index);

/* reader.c */
int lmdb_reader_open(struct dkv_store *base, struct event_base *loop,
                     struct dkv_reader **reader_out, struct dkv_error *err);
void lmdb_reader_close(struct dkv_reader *base);
int lmdb_get(struct dkv_reader *base, struct dkv_get *get);
int lmdb_scan(struct dkv_reader *base, struct dkv_scan *scan);
int lmdb_scan_keys(struct dkv_reader *base, struct dkv_scan *scan);
int lmdb_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int lmdb_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan);
/* Repeats in a fresh view a walk that has found corruption after so many rows.  DKV_EUNAVAIL: it is not
 * confirmed.  The caller holds no lock. */
int reader_confirm_corruption(struct dkv_store *base, struct dkv_slice prefix,
                              struct dkv_slice after, uint64_t rows);

/* snapshot.c */
int lmdb_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out);
int lmdb_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read);
void lmdb_snapshot_close(struct dkv_snapshot *base);
/* Lets go of the pages of snapshots older than the limit; store->lock is held. */
void snapshots_expire(struct lmdb_store *store);
void snapshots_cancel(struct lmdb_store *store); /* all of them, with the same lock */

/* restore.c */
int lmdb_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out);
int lmdb_restore_write(struct dkv_restore *base, struct dkv_restore_write *write);
int lmdb_restore_commit(struct dkv_restore *base, struct dkv_op *op);
void lmdb_restore_abort(struct dkv_restore *base);

/* rewrite.c */
int lmdb_salvage(const char *folder, uint32_t attempt, struct dkv_read *read, uint64_t *index_out);
int lmdb_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err);
/* Ends a rewrite that runs, and waits for that. */
void rewrite_cancel(struct lmdb_store *store);
/* The committer calls both with store->lock, which they release for their work. */
void rewrite_follow(struct lmdb_store *store, const struct generation *committed);
bool rewrite_step(struct lmdb_store *store); /* False: there was nothing to do. */

#endif
