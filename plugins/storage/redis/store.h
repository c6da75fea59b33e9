/* What the files of the redis plugin share: the store, and what is known about its content.
 *
 * The content is one hash in Redis (KEY_DATA): a field for each key, and a field with the empty name
 * that says which state this is (meta.h).  Redis can lose the hash, but not a part of it, so content
 * and index always belong together.  KEY_ORDER is a sorted set with the name of each field, for lists.
 * Both have the same number of members whenever a script has ended; if they differ, somebody else has
 * removed or added something.
 *
 * Threads.  The home thread applies and has the connection `home`.  Each reader has a connection of its
 * own on its own loop.  Snapshots and restores have one that blocks.  What they share is either atomic
 * or under `lock`, which is held for a few instructions and never while something is sent or awaited.
 *
 * How an answer is judged.  Whoever asks notes `now` (epoch and index) before, and Redis answers with
 * the epoch and the index that it has.  The same epoch and an index that is not lower: the answer
 * holds.  A higher epoch that this process has made itself: a restore came between.  A higher one that it
 * has not made: another process has written to the store.  Anything else: Redis came back with older
 * content, or without any.  store_judge() is the only place that knows this.
 *
 * A process keeps the epoch that it has found until its first batch or restore, which fences all others.
 * So a node that the daemon refuses after reading the content has changed nothing.  Until then, a higher
 * index is the work of an earlier process, and the store must be opened again. */
#ifndef REDIS_STORE_H
#define REDIS_STORE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "address.h"
#include "dkv/storage.h"
#include "endpoint.h"
#include "fault.h"
#include "meta.h"
#include "script.h"

enum redis_key { KEY_DATA, KEY_ORDER, KEY_OLD, KEY_OLD_ORDER, KEY_NEW, KEY_NEW_ORDER, KEY_COUNT };

/* A running node stops when a permanent fault has lasted so long.  The delay lets an operator
 * rotate a password or rewrite an ACL in several steps. */
enum { MISCONFIGURED_MS = 15000 };

enum { VALUE_MAX = 16 << 20, KEY_BYTES_MAX = UINT16_MAX, CLAIM_NAME_MAX = 80 };

/* Committed batches may exceed maxmemory by this much: twice what the daemon proposes at a time. */
enum { OVERSHOOT_BYTES = 128 << 20 };

/* Equal names and peers give two clusters one id, and so their nodes one default prefix. */
#define SHARED_TEXT                                                                                \
    "another process writes to this node's keys in Redis: stop it if it is a copy of this node, "  \
    "or give it another \"database\" if it is of another cluster with the same names"

struct redis_stats {
    atomic_ullong batches, batches_repeated, reads, reads_repeated, requests, connections, refusals,
        used_bytes, limit_bytes;
};

struct link;
struct tls;
struct watch;

struct redis_store {
    struct dkv_store base;
    const struct dkv_host *host;
    struct redis_options options;
    struct endpoint endpoint;
    struct tls *tls;              /* NULL: none */
    char owner[META_MAX - 64];    /* "CLUSTER NODE" */
    char *keys[KEY_COUNT];        /* with the prefix */
    char *probe_key;              /* never exists; for commands that test a permission */
    char *claim_key;              /* see claim.c */
    char *aof_key;                /* see aof.h */
    char process[CLAIM_NAME_MAX]; /* the name of this one there */
    bool needs_short_replies;     /* client-output-buffer-limit is low, or may be */
    bool has_no_output_limit;     /* It is known to be 0. */
    bool denies_reverse;          /* ZREVRANGEBYLEX, when the store was opened */
    uint64_t epoch_first;         /* of this process's first write */
    struct scripts scripts;
    struct redis_stats stats;
    atomic_int failure;             /* DKV_OK, or what everything is answered with until close() */
    atomic_uint generation;         /* rises when all connections must be made again */
    atomic_ullong limited_until_ms; /* See store_note_cut. */

    pthread_mutex_t lock;
    struct address address; /* of the server */
    struct moment now;      /* what has been applied */
    uint64_t epoch_next;    /* of a write that may have taken effect */
    struct meta snapshot;   /* the state that batches keep for a snapshot; len 0: none */
    bool has_snapshot;      /* one is open, whether it is kept or not */
    bool has_left_overs;    /* of a snapshot, in Redis */
    bool is_away;           /* the server */
    struct fault away;      /* why */
    struct fault refusal;  /* the last error that it answered with, until it takes requests again */
    bool is_batch_refused; /* the refusal lasts until a batch is taken */
    uint64_t misconfigured_ms; /* when a permanent fault began; 0: none */
    const char *failed;        /* why everything is answered with `failure` */

    /* Home thread. */
    struct link *home;
    struct watch *watch;
    struct apply_call *apply;
    char purge_cursor[24]; /* of the search for former prefixes */
    uint64_t uncertain; /* index of a batch of which nobody knows whether it took effect; 0: none */
    bool is_full;
    bool has_info; /* the server allows INFO */
    bool has_had_aof;
};

static inline struct redis_store *store_of(struct dkv_store *base)
{
    return (struct redis_store *)base;
}

static inline uint64_t store_now_ms(const struct redis_store *store)
{
    return store->host->now_ms(store->host->ctx);
}

/* Whether this process had written to the content at that moment. */
static inline bool store_had_written(const struct redis_store *store, struct moment moment)
{
    return moment.epoch >= store->epoch_first;
}

/* state.c */
struct address store_address(struct redis_store *store);
/* Also makes all connections move there. */
void store_set_address(struct redis_store *store, const struct address *address);
/* Write AUTH and SELECT; false: the command is not needed. */
bool store_write_auth(const struct redis_store *store, struct wire *wire);
bool store_write_select(const struct redis_store *store, struct wire *wire);
/* Exempts the connection from maxmemory-clients.  A server may deny that, and Redis 6 lacks both. */
void store_write_no_evict(struct wire *wire);
/* Writes a command that changes nothing, but that the server refuses whenever it refuses writes. */
void store_write_probe(const struct redis_store *store, struct wire *wire);
struct moment store_moment(struct redis_store *store);
void store_set_moment(struct redis_store *store, struct moment moment);
/* Of an answer with this meta field (len 0: it had none), asked for when the store was at `asked`. */
int store_judge(struct redis_store *store, struct moment asked, struct dkv_slice meta);
/* From now on everything is answered with this status.  Returns it, or that of an earlier failure. */
int store_fail(struct redis_store *store, int status, const char *why);
/* The server cannot be reached, or can be again. */
void store_note_away(struct redis_store *store, const struct fault *why);
void store_note_back(struct redis_store *store);
bool store_is_away(struct redis_store *store);
/* Whether the server is unreachable or a replica, so that its name may lead elsewhere now. */
bool store_needs_lookup(struct redis_store *store);
/* The status of an error reply.  redis_explain() says what it was until store_accepted(). */
int store_refused(struct redis_store *store, const char *text);
/* The same for a batch. */
int store_refused_batch(struct redis_store *store, const char *text);
/* A large request or reply has lost its connection.  Redis gives no reason when a client exceeds a
 * limit, and the daemon repeats the request, so for a while batches and pages are kept small. */
void store_note_cut(struct redis_store *store);
bool store_may_be_limited(struct redis_store *store);
/* The server works as it should; is_writable: it has just taken a batch or a restore. */
void store_accepted(struct redis_store *store, bool is_writable);
void redis_explain(struct dkv_store *base, struct dkv_error *why_out);

/* apply.c */
int redis_apply(struct dkv_store *base, struct dkv_apply *apply);
int redis_applied(struct dkv_store *base, struct dkv_index *index);
int redis_sync(struct dkv_store *base, struct dkv_index *index);

/* reader.c, scan.c */
int redis_reader_open(struct dkv_store *base, struct event_base *loop,
                      struct dkv_reader **reader_out, struct dkv_error *err);
void redis_reader_close(struct dkv_reader *base);
int redis_get(struct dkv_reader *base, struct dkv_get *get);
int redis_scan(struct dkv_reader *base, struct dkv_scan *scan);
int redis_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan);

/* snapshot.c */
int redis_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out);
int redis_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read);
void redis_snapshot_close(struct dkv_snapshot *base);
/* Gives up the snapshot that is open, to make room; false if there is none. */
bool snapshot_give_up(struct redis_store *store);
/* Home thread: removes from Redis what was kept for a snapshot that nobody reads any more. */
void snapshot_clean(struct redis_store *store);

/* restore.c */
int redis_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out);
int redis_restore_write(struct dkv_restore *base, struct dkv_restore_write *write);
int redis_restore_commit(struct dkv_restore *base, struct dkv_op *op);
void redis_restore_abort(struct dkv_restore *base);

/* rewrite.c */
int redis_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err);

/* open.c */
int redis_check(const void *options, struct dkv_error *err);
int redis_open(const struct dkv_store_args *args, struct dkv_store **store_out,
               struct dkv_error *err);
void redis_close(struct dkv_store *base);

/* watch.c: looks at the server once a second. */
int watch_start(struct redis_store *store, struct event_base *home);
void watch_written(struct redis_store *store, size_t bytes);
void watch_stop(struct redis_store *store);
const char *redis_full(struct dkv_store *base);

#endif
