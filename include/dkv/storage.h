/* The storage interface: an ordered or unordered map of bytes to bytes that applies batches
 * atomically together with the Raft index they come from.
 *
 * Raft's log is the durable copy of what was written last; a store is what that log adds up to.  So
 * a store need not sync before it answers, but it must always be able to say exactly which index its
 * content belongs to.  Everything that decides (conditions, revisions, expiry) is done by the daemon
 * before apply(); a store holds bytes, and equal batches give equal content whatever the clock, the
 * machine or the plugin. */
#ifndef DKV_STORAGE_H
#define DKV_STORAGE_H

#include "dkv/plugin.h"

struct event_base;

/* What one open store can do, set by open() and fixed from then on; a decorator derives its own from
 * the inner store's.  A store that claims more than its table has is refused at the start.
 * DKV_CAP_DURABLE promises that after a crash of the process or of the machine the content is that of
 * one earlier index, and that applied() says which. */
#define DKV_CAP_DURABLE  (1u << 0) /* see above; sync() works */
#define DKV_CAP_SCAN     (1u << 1) /* scan() works */
#define DKV_CAP_ORDERED  (1u << 2) /* scan() emits keys in the order of memcmp, shorter first */
#define DKV_CAP_SNAPSHOT (1u << 3) /* snapshot_open() pins a view without stopping apply() */
#define DKV_CAP_ASYNC    (1u << 4) /* calls may return DKV_PENDING */
#define DKV_CAP_SUMMARY  (1u << 5) /* summary() works, in time that does not depend on the count */

/* Head of every operation.  The caller owns it, with all that it points to, and keeps it alive and
 * unchanged until the call has returned something else than DKV_PENDING, or until done() is called.
 *
 * After DKV_PENDING done() runs exactly once, on the thread that made the call, from the event loop
 * that this thread was introduced with (dkv_store_args.home, the base of reader_open), never before
 * the call has returned.  The owner may free or reuse the operation in done(): it must be the last
 * thing that the plugin does with it.  In done() the owner may call the plugin again.
 *
 * Only get(), scan(), summary(), apply() and sync() may return DKV_PENDING; the others that take an
 * operation complete in the call. */
struct dkv_op {
    void (*done)(struct dkv_op *op, int status); /* NULL where DKV_PENDING is not allowed */
    /* When a read is of no use any more, by host->now_ms; 0: never.  What is pending then ends with
     * DKV_EUNAVAIL, within a second.  apply() and sync() have none: the daemon waits for them, and a
     * plugin that waits for a server ends them by itself, with DKV_EUNAVAIL or DKV_EUNCERTAIN. */
    uint64_t deadline_ms;
    void *plugin[2]; /* scratch for the plugin while it is pending */
    void *reserved;  /* NULL */
};

/* Receives key and value, which the plugin lends until emit() returns.  emit() runs inside the call
 * or, if that is pending, before done(); it does not call the storage and does not wait, so a plugin
 * may hold a lock meanwhile.  Non-zero: enough; the operation ends with DKV_OK. */
struct dkv_read {
    struct dkv_op op;
    int (*emit)(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value);
};

struct dkv_get {
    struct dkv_read read;
    struct dkv_slice key;
};

/* Keys that begin with prefix (len 0: all) and are greater than after (len 0: no such bound).  after
 * need not exist, nor begin with the prefix. */
struct dkv_scan {
    struct dkv_read read;
    struct dkv_slice prefix;
    struct dkv_slice after;
    uint64_t limit; /* of keys; 0 = no limit */
};

/* scan_keys() emits at least this much of each value.  The daemon keeps a key's revisions, version and
 * lease there, which a list of keys shows. */
#define DKV_VALUE_HEAD_BYTES 48u

/* How many keys begin with a prefix (len 0: all), and the highest revision among them; 0 and 0 if there
 * is none.  Both together say whether anything has changed: as long as they are the same, so are the
 * keys with the prefix and their values. */
struct dkv_summary {
    struct dkv_op op;
    struct dkv_slice prefix;
    uint64_t count;    /* out */
    uint64_t revision; /* out */
};

enum dkv_mutation_kind { DKV_PUT = 1, DKV_DELETE = 2 };

struct dkv_mutation {
    uint32_t kind; /* enum dkv_mutation_kind */
    uint32_t reserved;
    uint64_t revision;      /* index of the log entry that the mutation comes from */
    struct dkv_slice key;   /* of 1 to key_max bytes */
    struct dkv_slice value; /* PUT only; of 0 to value_max bytes */
};

/* A batch: all mutations, in order (a key may occur more than once, a DELETE may find nothing), and
 * the index, either everything or nothing. */
struct dkv_apply {
    struct dkv_op op;
    uint64_t index; /* of the last log entry in the batch; there may be gaps between batches */
    const struct dkv_mutation *mutations;
    size_t count; /* 0: only the index moves */
};

struct dkv_index {
    struct dkv_op op;
    uint64_t index; /* out */
};

struct dkv_snapshot_read {
    struct dkv_read read;
    size_t bytes_max; /* stop after about this many bytes of keys and values; at least one key */
    bool end;         /* out: nothing left; meaningful with DKV_OK */
};

struct dkv_restore_write {
    struct dkv_op op;
    const struct dkv_mutation *puts; /* DKV_PUT only */
    size_t count;
};

/* No overwritten or deleted value may stay in the store's files, nor in what DKV_OPEN_ANEW has set
 * aside.  Without this flag a store rewrites only if that frees a quarter of its files. */
#define DKV_REWRITE_PURGE (1u << 0)

struct dkv_rewrite {
    uint32_t flags; /* DKV_REWRITE_* */
    uint32_t step;  /* 0 at first; the plugin's own, and kept after DKV_PENDING */
    uint64_t keys;  /* about how many the store has */
    /* Restores the store from a view of itself, on the calling thread, and verifies the content.
     * After an error the plugin returns that status and leaves err alone. */
    int (*copy)(struct dkv_rewrite *rewrite, struct dkv_error *err);
};

/* Base of every instance: the first member of the plugin's own struct.  The plugin allocates it
 * zeroed and sets caps and limits in open(); the daemon sets ops and host when open() has returned.
 * The daemon starts only if the limits hold what the cluster allows (cluster.key_max and value_max,
 * and what it adds itself), and refuses bigger keys and values before they reach the log, so that no
 * replica can fail where another succeeds. */
struct dkv_store {
    const struct dkv_storage_ops *ops;
    const struct dkv_host *host;
    uint32_t caps;      /* DKV_CAP_* */
    uint32_t key_max;   /* bytes; 0 = no limit */
    uint64_t value_max; /* bytes; 0 = no limit */
    void *reserved[4];
};

/* Bases of the plugin's own structs; the plugin allocates them and sets store (and index). */
struct dkv_reader {
    struct dkv_store *store;
    void *reserved[2];
};

struct dkv_snapshot {
    struct dkv_store *store;
    uint64_t index; /* the view is exactly the state after this index */
    void *reserved[2];
};

struct dkv_restore {
    struct dkv_store *store;
    void *reserved[2];
};

/* The daemon knows that what is stored is damaged, and has the log or another node to rebuild it from.
 * A durable store begins empty, at index 0, and keeps the damaged content where an operator finds it, one
 * copy at most, or removes it.  The daemon does not start with a store that comes back otherwise. */
#define DKV_OPEN_ANEW (1u << 0)

/* Borrowed during open(); what the pointers lead to lives until close() has returned. */
struct dkv_store_args {
    uint32_t size;  /* sizeof(struct dkv_store_args) where the daemon was built */
    uint32_t flags; /* DKV_OPEN_*; a plugin ignores those that it does not know */
    const struct dkv_host *host;
    const void *options; /* the struct described by dkv_plugin.options */
    /* Decorators only, else NULL: the open store underneath.  It belongs to the decorator from the
     * moment on that open() succeeds, and close() closes it. */
    struct dkv_store *inner;
    struct event_base
        *home; /* loop of the home thread, which does not run during open() and close() */
    /* Whose content it is, for a store that several nodes share, such as a server: the id of the
     * cluster, 32 hexadecimal digits, and the name of the node, which is unique in the cluster. */
    const char *cluster;
    const char *node;
};

/* Threads.  The daemon calls
 *   open, close                            on any thread, while nobody else calls;
 *   apply, applied, sync, snapshot_open    on the home thread;
 *   restore_*                              on the home thread, or on another one while the home
 *                                          thread calls nothing, but may run its event loop;
 *   reader_*, get, scan, summary           on the thread that opened the reader;
 *   snapshot_read, snapshot_close          on one thread, usually not the home thread;
 *   stats                                  on any thread.
 * On the home thread one operation is under way at a time, except for sync(): while that is pending,
 * batches are applied and snapshots opened as usual.
 * So one object is never used by two threads at once, but different objects are: readers and
 * snapshots work while apply() or a restore does.  Get locks right between objects, not within.
 *
 * open, close, restore_* and the calls on a snapshot may block; apply and sync may wait for the disk
 * if the configuration asks for that, everybody who writes waits with them; get, scan and summary must
 * not wait for network peers or for apply() (return DKV_PENDING instead): a worker serves many
 * clients. */
struct dkv_storage_ops {
    uint32_t size; /* sizeof(struct dkv_storage_ops) where the plugin was built */
    uint32_t reserved;

    /* Gives a store, closed with close().  On failure fills err, leaves *store_out alone and leaks
     * nothing.  May take minutes, and should log if it does: the node takes part in the cluster
     * meanwhile, without content.  A store that is durable comes back at the index that applied() will
     * say; others are empty, or at an earlier index.
     *
     * DKV_EINVAL, DKV_EPERM: nothing but a change of the configuration helps, the node stops.
     * DKV_EUNAVAIL: it cannot be reached now; the daemon tries again every second.  DKV_ECORRUPT: what
     * is stored is damaged; open() is called again with DKV_OPEN_ANEW.  DKV_ENOTSUP: it was stored by a
     * newer version of the plugin. */
    int (*open)(const struct dkv_store_args *args, struct dkv_store **store_out,
                struct dkv_error *err);
    /* Takes the store, and closes the inner one of a decorator.  Readers, snapshots and restores are
     * closed before; operations that are still pending end with DKV_ECANCELED before it returns.  A
     * durable store need not sync. */
    void (*close)(struct dkv_store *store);

    /* Gives a reader, closed with reader_close() on the same thread.  base is that thread's loop,
     * borrowed for as long as the reader lives.  The daemon opens one reader for each of its
     * threads, not one for each request, so it may be expensive. */
    int (*reader_open)(struct dkv_store *store, struct event_base *base,
                       struct dkv_reader **reader_out, struct dkv_error *err);
    /* Takes the reader.  What is pending ends with DKV_ECANCELED before it returns. */
    void (*reader_close)(struct dkv_reader *reader);
    /* Emits the key once, then DKV_OK; DKV_ENOENT and no emit() if it is absent.  Sees all batches
     * whose apply() had succeeded when it was called, each as a whole, and perhaps the one that is
     * being applied, as a whole.  A key that cannot be in the store (empty, too long) is absent. */
    int (*get)(struct dkv_reader *reader, struct dkv_get *get);
    /* DKV_CAP_SCAN.  Emits the content at one moment, which is chosen as get() does: no batch is
     * seen in part, no key twice, whatever is applied meanwhile.  DKV_OK also if there is nothing.
     * After an error what was emitted is thrown away. */
    int (*scan)(struct dkv_reader *reader, struct dkv_scan *scan);

    /* Makes a batch visible and moves the applied index, all or nothing; not durable by itself.
     * Batches come with rising indexes.  One at or below the applied index is answered DKV_OK
     * without effect: the daemon repeats a batch after DKV_EUNCERTAIN, and the log after a restart.
     * After an error nothing has changed, except after DKV_EUNCERTAIN, when either all or nothing
     * has; which errors are repeated is in dkv/types.h.  DKV_ETOOBIG (key or value), DKV_EINVAL
     * (unknown kind, empty key): a batch that the daemon should not have sent.  Borrows the batch;
     * copy what is to stay.  Never skip anything, never depend on clock, chance or free memory:
     * fail instead. */
    int (*apply)(struct dkv_store *store, struct dkv_apply *apply);
    /* The index that a reader sees now; 0 for an empty store.  After open() of a durable store the
     * one that came back with the content.  The log is applied from the next entry on. */
    int (*applied)(struct dkv_store *store, struct dkv_index *index);
    /* Optional; needed for DKV_CAP_DURABLE.  Writes out what is applied and answers with an index up
     * to which everything survives the loss of power, at least the one applied when it was called.
     * The daemon cuts its log there and cannot get back what is lost after that, so a disk that only
     * has it in a cache does not count.  A store without durability answers 0, at once.  May be
     * pending for seconds, and apply() is called meanwhile. */
    int (*sync)(struct dkv_store *store, struct dkv_index *index);

    /* DKV_CAP_SNAPSHOT.  Gives a view of the content at the applied index, closed with
     * snapshot_close().  O(1) or nearly so, for all writes wait; never copies the data set.
     * DKV_EUNAVAIL: not now; a store may allow only one at a time. */
    int (*snapshot_open)(struct dkv_store *store, struct dkv_snapshot **snapshot_out);
    /* Emits the next part, from where the last call ended; a key whose emit() asked to stop counts
     * as read.  Every key exactly once, in any order, whatever is applied meanwhile.  DKV_ECANCELED: the
     * view became too old to be kept, or a restore has replaced the content.  After an error only close
     * it. */
    int (*snapshot_read)(struct dkv_snapshot *snapshot, struct dkv_snapshot_read *read);
    /* Takes the snapshot, read to its end or not. */
    void (*snapshot_close)(struct dkv_snapshot *snapshot);

    /* Gives a restore: new content, empty at first, beside the old.  The store is read, and views of
     * it are open, meanwhile; nothing is applied and no second restore is opened.  index becomes the
     * applied index; it may be below the present one.  Ended by restore_commit() or restore_abort(),
     * just one of them. */
    int (*restore_open)(struct dkv_store *store, uint64_t index, struct dkv_restore **restore_out);
    /* Adds to the new content; a later put of a key replaces an earlier one.  Borrows the puts.
     * After an error the daemon aborts. */
    int (*restore_write)(struct dkv_restore *restore, struct dkv_restore_write *write);
    /* Takes the restore, also when it fails.  Content and index turn together, for readers and for
     * a crash at any moment: afterwards it is all old or all new.  A durable store has synced the new
     * content when it returns DKV_OK, because the log before the index is already gone.  After an error
     * of which dkv/types.h says that it passes, the daemon restores the same content again. */
    int (*restore_commit)(struct dkv_restore *restore, struct dkv_op *op);
    /* Takes the restore and forgets the new content; the old was never touched. */
    void (*restore_abort)(struct dkv_restore *restore);

    /* Optional; home thread.  NULL, or a text that names what is full and which option makes it larger,
     * valid until close().  The daemon then refuses new values with this text, and goes on to apply
     * deletions and what the log has already: a store says so while it has room for that. */
    const char *(*full)(struct dkv_store *store);
    /* Optional; home thread.  Why calls are answered with DKV_EUNAVAIL or DKV_EUNCERTAIN now, or nothing:
     * then why_out, which the caller has zeroed, stays as it is.  The daemon asks about once a second,
     * says it in the log and in GET /readyz, and sends clients to other nodes.  With why_out->status
     * DKV_ELOST the store says that it has lost content: the daemon closes it and opens it again.
     * With DKV_EINVAL (since 1.1) it says that the configuration must change: the node exits with 78.
     * With DKV_EPERM it exits with 77, and a restart reads its credentials again. */
    void (*explain)(struct dkv_store *store, struct dkv_error *why_out);
    /* Optional; needed for DKV_CAP_SUMMARY.  Of the content at one moment, which is chosen as get()
     * does. */
    int (*summary)(struct dkv_reader *reader, struct dkv_summary *summary);
    /* Optional; any thread.  Calls each() with numbers that help the operator: counters since open(),
     * named in the plural (hits, evictions), and sizes, named *_bytes.  The names are a-z, 0-9 and _,
     * at most 32 in all.  GET /node shows them. */
    void (*stats)(struct dkv_store *store,
                  void (*each)(void *ctx, const char *name, uint64_t value), void *ctx);

    /* Optional; since 1.1; any thread.  Validates the options for --check-config and before open(),
     * without side effects or network access.  An error names the option, never a secret value.  An
     * older daemon does not call it, so open() must still refuse what it cannot use.  With
     * DKV_EUNAVAIL, for a file that is not complete yet, the start waits and asks again. */
    int (*check)(const void *options, struct dkv_error *err);
    /* Optional; since 1.1; any thread.  For --check-config and the start: the key_max and value_max
     * that a cluster may be configured for, with options that check() has accepted.  open() may declare
     * more, for data from before the limits were lowered.  Both are 0 (no limit) on entry. */
    void (*limits)(const void *options, uint32_t *key_max_out, uint64_t *value_max_out);

    /* Optional; since 1.2; needs DKV_CAP_SCAN.  Everything that is said of scan() holds, but a value
     * may be cut anywhere after its first DKV_VALUE_HEAD_BYTES, so a store need not read the rest.
     * Damage to a key or to the emitted bytes, and a lost key, are DKV_ECORRUPT as in scan(); damage to
     * the rest of a value may go unnoticed.  Without this slot the daemon calls scan(). */
    int (*scan_keys)(struct dkv_reader *reader, struct dkv_scan *scan);
    /* Optional; since 1.2; any thread.  The most file descriptors that the store has open at once, with
     * options that check() has accepted.  The daemon keeps them from its clients.  A store that needs
     * no more than 16, and one for each reader, need not say so. */
    uint32_t (*descriptors)(const void *options);

    /* Optional; since 1.3; threads as for restore_*.  Frees the store's files of old values, and
     * keeps content and index, also in a crash.  It may block, and may cancel views.  After
     * DKV_PENDING the daemon applies batches for a moment, and calls again.  Without this slot a
     * purge does not succeed. */
    int (*rewrite)(struct dkv_store *store, struct dkv_rewrite *rewrite, struct dkv_error *err);
    /* Since 1.3.  Nothing calls this slot, so leave it NULL. */
    int (*scan_sizes)(struct dkv_reader *reader, struct dkv_scan *scan);

    /* Optional; since 1.4; without an open store.  Emits each record that it can verify in the
     * directory of DKV_OPTION_FOLDER, gives their applied index or 0, and changes nothing.  An empty
     * key marks a gap, with the unverified key as its value.  An attempt that marks gaps emits the keys
     * of up to 511 bytes in order; a value of N zero bytes says that the gap may have any key of more
     * than N bytes.  Each attempt, from 0 on, may take another way, or read what was set aside; the
     * daemon chooses by its digest, and repeats that attempt.
     * DKV_OK: open() would show these records.  DKV_ECORRUPT: it would not, or only in part.
     * DKV_ENOENT: no such attempt.  A NULL `read` only asks never to remove these files for space. */
    int (*salvage)(const char *folder, uint32_t attempt, struct dkv_read *read,
                   uint64_t *index_out);

    /* Optional; since 1.7; needs DKV_CAP_SCAN and DKV_CAP_ORDERED.  Everything that is said of scan()
     * holds, but the greatest key comes first, and `after` admits only the keys that are less.
     * DKV_ENOTSUP, before any emit(), means the same as an empty slot: the daemon refuses reverse
     * lists, and sorts etcd's descending ranges itself. */
    int (*scan_reverse)(struct dkv_reader *reader, struct dkv_scan *scan);
    /* Optional; since 1.7; needs scan_reverse().  It may cut values as scan_keys() does.  Without this
     * slot the daemon calls scan_reverse(). */
    int (*scan_keys_reverse)(struct dkv_reader *reader, struct dkv_scan *scan);
};

/* rewrite() adds this flag if it goes on in the background, without copy().  The further calls then
 * come on the home thread and must not block, and `step` counts the keys that are done.  A call
 * without the flag begins anew, and a restore may cancel the work. */
#define DKV_REWRITE_BACKGROUND (1u << 1)

#endif
