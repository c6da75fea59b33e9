/* What the files of the storages in memory share: the store, its views and the locks around both.
 *
 * The storage `memory` finds keys by a hash table, and orders them when somebody asks for a list.  The
 * storage `trie` has the order and no hash table.  All else is the same. */
#ifndef MEMORY_STORE_H
#define MEMORY_STORE_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/storage.h"
#include "dkv/storage.h"
#include "rwlock.h"
#include "table.h"

enum {
    MEMORY_WALK_BATCH = HASH_SEGMENT_MAX,
    MEMORY_SLICE = 256 /* steps of something long, before others get their turn */
};

struct event;
struct memory_reader;

/* Who changes a table holds `change` all the time, and `lock` for writing where readers would see it.
 * Who reads holds `lock` for reading.  `views` comes last: it guards the lists of views, the tables'
 * references and, beside `lock`, nothing else.  A whole batch is applied under `lock`, so nobody sees half
 * of one. */
struct memory_store {
    struct dkv_store base;
    const struct dkv_host *host;
    pthread_mutex_t change;
    atomic_bool is_applying; /* long work in slices gives way */
    struct rwlock lock;
    struct table *table; /* lock */
    pthread_mutex_t views;
    _Atomic uint64_t size_bytes; /* of the table's arena, so that stats() takes no lock */

    /* The thread that makes the order; see ordering.c. */
    pthread_mutex_t ordering;
    pthread_t thread;
    bool has_thread, is_running; /* the thread was started; and has not ended */
    int ordering_status;         /* how it has ended */
    atomic_bool is_closing;
    struct memory_reader *waiting; /* readers with operations that wait for it */
};

/* The content at one index: pinned, not copied.  Used by one thread. */
struct memory_view {
    struct table_view in_table;
    struct memory_store *store;
    struct table *table;
    bool is_walked;
    uint64_t position; /* where the walk goes on in the hash table, */
    size_t after_len;  /* or in the order */
    unsigned char after[UINT16_MAX];
};

int memory_store_open(const struct dkv_store_args *args, bool has_hash,
                      struct dkv_store **store_out, struct dkv_error *err);
void memory_close(struct dkv_store *base);
int memory_get(struct dkv_reader *reader, struct dkv_get *get);
int memory_apply(struct dkv_store *base, struct dkv_apply *apply);
int memory_applied(struct dkv_store *base, struct dkv_index *index);
int memory_sync(struct dkv_store *base, struct dkv_index *index);
void memory_stats(struct dkv_store *base, void (*each)(void *ctx, const char *name, uint64_t value),
                  void *ctx);

/* To change a table that others see, for everybody but apply(). */
void memory_slice_begin(struct memory_store *store);
void memory_slice_end(struct memory_store *store);

/* NULL: no memory.  The caller holds `lock` for reading. */
struct memory_view *memory_view_pin(struct memory_store *store);
struct memory_view *memory_view_open(struct memory_store *store);
/* Keeps a copy of the key, because nothing else keeps its entry. */
void memory_view_set_after(struct memory_view *view, const struct entry *entry);
/* Up to MEMORY_WALK_BATCH more entries; they stay until the view is closed.  False: there are no more. */
bool memory_view_walk(struct memory_view *view, const struct entry **found, size_t *count_out);
void memory_view_close(struct memory_view *view);
/* Drops a reference; not under a lock. */
void memory_table_unref(struct memory_store *store, struct table *table);

int memory_reader_open(struct dkv_store *base, struct event_base *loop,
                       struct dkv_reader **reader_out, struct dkv_error *err);
void memory_reader_close(struct dkv_reader *base);
int memory_scan(struct dkv_reader *base, struct dkv_scan *scan);
int memory_scan_keys(struct dkv_reader *base, struct dkv_scan *scan);
int memory_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int memory_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int memory_summary(struct dkv_reader *base, struct dkv_summary *summary);

/* Sees to it that the present table gets an order, if it has none.  The caller holds `ordering`. */
int memory_ordering_start(struct memory_store *store);
void memory_ordering_end(struct memory_store *store);
/* Wakes the readers that wait; the caller holds `ordering`. */
void memory_readers_wake(struct memory_store *store);

int memory_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out);
int memory_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read);
void memory_snapshot_close(struct dkv_snapshot *base);

int memory_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out);
int memory_restore_write(struct dkv_restore *base, struct dkv_restore_write *write);
int memory_restore_commit(struct dkv_restore *base, struct dkv_op *op);
void memory_restore_abort(struct dkv_restore *base);
int memory_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err);

/* The table of calls, equal for both storages. */
#define MEMORY_OPS(open_function)                                                                  \
    {                                                                                              \
        .size = sizeof(struct dkv_storage_ops), .open = (open_function), .close = memory_close,    \
        .reader_open = memory_reader_open, .reader_close = memory_reader_close, .get = memory_get, \
        .scan = memory_scan, .apply = memory_apply, .applied = memory_applied,                     \
        .sync = memory_sync, .snapshot_open = memory_snapshot_open,                                \
        .snapshot_read = memory_snapshot_read, .snapshot_close = memory_snapshot_close,            \
        .restore_open = memory_restore_open, .restore_write = memory_restore_write,                \
        .restore_commit = memory_restore_commit, .restore_abort = memory_restore_abort,            \
        .summary = memory_summary, .stats = memory_stats, .scan_keys = memory_scan_keys,           \
        .rewrite = memory_rewrite, .scan_reverse = memory_scan_reverse,                            \
        .scan_keys_reverse = memory_scan_keys_reverse,                                             \
    }

#endif
