/* A durable storage plugin on LMDB's public API.
 *
 * A batch is one synced transaction, and a snapshot is a read transaction.  The data is in one of two
 * databases, and a restore fills the other.  Each record ends with a checksum, but LMDB's own page
 * structure has none.  Helpers return LMDB's codes, which status_of() translates for the daemon. */
#define _GNU_SOURCE
#include <dkv/storage.h>

#include <errno.h>
#include <fcntl.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READERS_MAX = 1024 };

struct options {
    const char *path;
    uint64_t map_size;
};

/* The only record of the database "meta".  Every batch changes it in the same transaction. */
struct state {
    uint64_t index, current; /* which of data[] is in use */
};
static const struct dkv_slice STATE_KEY = {"state", 5};

struct durable {
    struct dkv_store base; /* first */
    struct dkv_reader reader;
    struct dkv_restore restore;
    int dir_fd; /* holds the lock */
    MDB_env *env;
    MDB_dbi meta, data[2];
    struct state now, restored; /* for the writer; a view reads its own */
};

/* A read transaction, at one verified record. */
struct view {
    struct dkv_snapshot base; /* first */
    MDB_txn *txn;
    MDB_cursor *cursor;
    struct dkv_slice key, value; /* The key is empty behind the last record. */
};

static int status_of(int rc)
{
    if (rc == MDB_CORRUPTED || rc == MDB_INVALID || rc == MDB_PAGE_NOTFOUND || rc == MDB_NOTFOUND)
        return DKV_ECORRUPT;
    if (rc == MDB_MAP_FULL || rc == ENOSPC || rc == EDQUOT)
        return DKV_ENOSPC;
    if (rc == MDB_BAD_VALSIZE)
        return DKV_ETOOBIG;
    if (rc == EINVAL)
        return DKV_EINVAL;
    if (rc == EACCES)
        return DKV_EPERM;
    return rc == 0 ? DKV_OK : DKV_EIO;
}

static MDB_val val_of(struct dkv_slice slice)
{
    return (MDB_val){slice.len, (void *)(uintptr_t)slice.data};
}

static int compare(struct dkv_slice x, struct dkv_slice y)
{
    size_t len = x.len < y.len ? x.len : y.len;
    int order = len == 0 ? 0 : memcmp(x.data, y.data, len);

    return order != 0 ? order : (x.len > y.len) - (x.len < y.len);
}

static bool has_prefix(struct dkv_slice key, struct dkv_slice prefix)
{
    return key.len >= prefix.len && compare((struct dkv_slice){key.data, prefix.len}, prefix) == 0;
}

/* This is FNV-1a, which is short but slow. */
static uint64_t checksum(struct dkv_slice key, struct dkv_slice value)
{
    const unsigned char *k = key.data, *v = value.data;
    uint64_t sum = 0xcbf29ce484222325 ^ key.len;

    for (size_t i = 0; i < key.len + value.len; i++)
        sum = (sum ^ (i < key.len ? k[i] : v[i - key.len])) * 0x100000001b3;
    return sum;
}

/* --- reading --- */

static int view_move(struct view *v, MDB_cursor_op op)
{
    MDB_val key = val_of(v->key), record;
    int rc = mdb_cursor_get(v->cursor, &key, &record, op);
    uint64_t sum;

    v->key.len = 0;
    if (rc != 0)
        return rc == MDB_NOTFOUND ? 0 : rc;
    if (record.mv_size < sizeof(sum))
        return MDB_CORRUPTED;
    v->key = (struct dkv_slice){key.mv_data, key.mv_size};
    v->value = (struct dkv_slice){record.mv_data, record.mv_size - sizeof(sum)};
    memcpy(&sum, (char *)record.mv_data + v->value.len, sizeof(sum));
    return sum == checksum(v->key, v->value) ? 0 : MDB_CORRUPTED;
}

/* A corrupted key must not look absent, so a miss verifies the records on both sides. */
static int view_seek(struct view *v, MDB_dbi dbi, struct dkv_slice key)
{
    int rc = mdb_cursor_open(v->txn, dbi, &v->cursor);

    v->key = key;
    if (rc == 0)
        rc = view_move(v, key.len > 0 ? MDB_SET_RANGE : MDB_FIRST);
    if (rc != 0 || compare(v->key, key) == 0)
        return rc;
    rc = view_move(v, v->key.len > 0 ? MDB_PREV : MDB_LAST);
    return rc != 0 ? rc : view_move(v, v->key.len > 0 ? MDB_NEXT : MDB_FIRST);
}

static int read_state(const struct durable *s, MDB_txn *txn, struct state *state_out)
{
    struct view v = {.txn = txn};
    int rc = view_seek(&v, s->meta, STATE_KEY);

    if (rc == 0 && (v.key.len == 0 || v.value.len != sizeof(*state_out)))
        rc = MDB_CORRUPTED;
    if (rc == 0)
        memcpy(state_out, v.value.data, sizeof(*state_out));
    if (v.cursor != NULL)
        mdb_cursor_close(v.cursor);
    return rc;
}

/* Goes to the first key that is not below `from`.  Close the view also after an error. */
static int view_open(struct view *v, struct dkv_store *base, struct dkv_slice from)
{
    const struct durable *s = (struct durable *)base;
    struct state state = {0};
    MDB_envinfo info;
    int rc;

    *v = (struct view){.base.store = base};
    rc = mdb_txn_begin(s->env, NULL, MDB_RDONLY, &v->txn);
    /* Two commits during the start of a transaction overwrite the meta page that it copies. */
    while (rc == 0 && mdb_env_info(s->env, &info) == 0 &&
           info.me_last_txnid >= mdb_txn_id(v->txn) + 2) {
        mdb_txn_reset(v->txn);
        rc = mdb_txn_renew(v->txn);
    }
    if (rc == 0)
        rc = read_state(s, v->txn, &state);
    v->base.index = state.index;
    return rc != 0 ? rc : view_seek(v, s->data[state.current != 0], from);
}

static void view_close(struct view *v)
{
    if (v->cursor != NULL)
        mdb_cursor_close(v->cursor);
    if (v->txn != NULL)
        mdb_txn_abort(v->txn);
}

/* Each read has its own transaction, so all threads get the same reader. */
static int durable_reader_open(struct dkv_store *base, struct event_base *loop,
                               struct dkv_reader **reader_out, struct dkv_error *err)
{
    (void)loop, (void)err;
    *reader_out = &((struct durable *)base)->reader;
    return DKV_OK;
}

static void durable_reader_close(struct dkv_reader *reader)
{
    (void)reader;
}

static int durable_get(struct dkv_reader *reader, struct dkv_get *get)
{
    struct view v;
    int status = status_of(view_open(&v, reader->store, get->key));

    if (status == DKV_OK && (v.key.len == 0 || compare(v.key, get->key) != 0))
        status = DKV_ENOENT;
    if (status == DKV_OK)
        (void)get->read.emit(&get->read, v.key, v.value);
    view_close(&v);
    return status;
}

static int durable_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    struct dkv_slice from = compare(scan->after, scan->prefix) > 0 ? scan->after : scan->prefix;
    uint64_t count = 0;
    struct view v;
    int rc = view_open(&v, reader->store, from);

    while (rc == 0 && v.key.len > 0 && has_prefix(v.key, scan->prefix)) {
        if (compare(v.key, scan->after) > 0 &&
            (scan->read.emit(&scan->read, v.key, v.value) != 0 || ++count == scan->limit))
            break;
        rc = view_move(&v, MDB_NEXT);
    }
    view_close(&v);
    return status_of(rc);
}

static void durable_snapshot_close(struct dkv_snapshot *snapshot)
{
    view_close((struct view *)snapshot);
    free(snapshot);
}

static int durable_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct view *v = malloc(sizeof(*v));
    int status = v == NULL ? DKV_ENOMEM : status_of(view_open(v, base, (struct dkv_slice){0}));

    if (status == DKV_OK)
        *snapshot_out = &v->base;
    else if (v != NULL)
        durable_snapshot_close(&v->base);
    return status;
}

static int durable_snapshot_read(struct dkv_snapshot *snapshot, struct dkv_snapshot_read *read)
{
    struct view *v = (struct view *)snapshot;
    bool is_enough = false;
    int rc = 0;

    for (size_t bytes = 0; rc == 0 && v->key.len > 0 && !is_enough; rc = view_move(v, MDB_NEXT)) {
        bytes += v->key.len + v->value.len;
        is_enough = read->read.emit(&read->read, v->key, v->value) != 0 || bytes >= read->bytes_max;
    }
    read->end = v->key.len == 0;
    return status_of(rc);
}

/* --- writing --- */

static int put(MDB_txn *txn, MDB_dbi dbi, struct dkv_slice key, struct dkv_slice value)
{
    uint64_t sum = checksum(key, value);
    MDB_val name = val_of(key), record = {value.len + sizeof(sum), NULL};
    int rc = mdb_put(txn, dbi, &name, &record, MDB_RESERVE);

    if (rc == 0 && value.len > 0)
        memcpy(record.mv_data, value.data, value.len);
    if (rc == 0)
        memcpy((char *)record.mv_data + value.len, &sum, sizeof(sum));
    return rc;
}

static int change(MDB_txn *txn, MDB_dbi dbi, const struct dkv_mutation *m)
{
    MDB_val key = val_of(m->key);
    int rc;

    if (m->key.len == 0 || (m->kind != DKV_PUT && m->kind != DKV_DELETE))
        return EINVAL;
    if (m->key.len > (size_t)mdb_env_get_maxkeysize(mdb_txn_env(txn)))
        return MDB_BAD_VALSIZE;
    rc = m->kind == DKV_PUT ? put(txn, dbi, m->key, m->value) : mdb_del(txn, dbi, &key, NULL);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

/* Commits and syncs the transaction together with `state`, or aborts it if `rc` is an error. */
static int finish(struct durable *s, MDB_txn *txn, struct state state, int rc)
{
    if (rc == 0)
        rc = put(txn, s->meta, STATE_KEY, (struct dkv_slice){&state, sizeof(state)});
    if (rc == 0)
        rc = mdb_txn_commit(txn);
    else if (txn != NULL)
        mdb_txn_abort(txn);
    if (rc == 0)
        s->now = state;
    return rc;
}

static int durable_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    struct durable *s = (struct durable *)base;
    MDB_txn *txn = NULL;
    int rc;

    if (apply->index <= s->now.index)
        return DKV_OK;
    rc = mdb_txn_begin(s->env, NULL, 0, &txn);
    for (size_t i = 0; rc == 0 && i < apply->count; i++)
        rc = change(txn, s->data[s->now.current != 0], &apply->mutations[i]);
    return status_of(finish(s, txn, (struct state){apply->index, s->now.current}, rc));
}

static int durable_applied(struct dkv_store *base, struct dkv_index *index)
{
    index->index = ((struct durable *)base)->now.index;
    return DKV_OK;
}

/* Makes `state` the present one, and empties the database that it does not use. */
static int keep_only(struct durable *s, struct state state)
{
    MDB_txn *txn = NULL;
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);

    return finish(s, txn, state, rc != 0 ? rc : mdb_drop(txn, s->data[!state.current], 0));
}

static int durable_restore_open(struct dkv_store *base, uint64_t index,
                                struct dkv_restore **restore_out)
{
    struct durable *s = (struct durable *)base;

    s->restored = (struct state){index, !s->now.current};
    *restore_out = &s->restore;
    return status_of(keep_only(s, s->now)); /* A crash may have left half a restore. */
}

static int durable_restore_write(struct dkv_restore *restore, struct dkv_restore_write *write)
{
    struct durable *s = (struct durable *)restore->store;
    const struct dkv_mutation *puts = write->puts;
    MDB_txn *txn = NULL;
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);

    for (size_t i = 0; rc == 0 && i < write->count; i++)
        rc = puts[i].kind == DKV_PUT ? change(txn, s->data[s->restored.current], &puts[i]) : EINVAL;
    return status_of(finish(s, txn, s->now, rc));
}

static int durable_restore_commit(struct dkv_restore *restore, struct dkv_op *op)
{
    struct durable *s = (struct durable *)restore->store;

    (void)op;
    return status_of(keep_only(s, s->restored));
}

static void durable_restore_abort(struct dkv_restore *restore)
{
    struct durable *s = (struct durable *)restore->store;

    (void)keep_only(s, s->now);
}

/* --- opening --- */

static int lock_directory(struct durable *s, const char *path, bool is_anew)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return errno;
    s->dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (s->dir_fd < 0 || flock(s->dir_fd, LOCK_EX | LOCK_NB) != 0)
        return errno;
    if (is_anew && renameat(s->dir_fd, "data.mdb", s->dir_fd, "damaged.mdb") != 0)
        return errno == ENOENT ? 0 : errno;
    return 0;
}

static int open_env(struct durable *s, const struct options *options)
{
    int rc = mdb_env_create(&s->env);

    if (rc != 0)
        return rc;
    (void)mdb_env_set_maxdbs(s->env, 3);
    (void)mdb_env_set_maxreaders(s->env, READERS_MAX);
    (void)mdb_env_set_mapsize(s->env, (size_t)options->map_size);
    /* MDB_NOTLS lets a snapshot move to another thread. */
    return mdb_env_open(s->env, options->path, MDB_NOTLS, 0600);
}

/* Only the first transaction creates them, so that a lost database counts as corruption. */
static int open_databases(struct durable *s)
{
    MDB_txn *txn = NULL;
    int rc = mdb_txn_begin(s->env, NULL, 0, &txn);
    unsigned flags = rc == 0 && mdb_txn_id(txn) == 1 ? MDB_CREATE : 0;

    if (rc == 0)
        rc = mdb_dbi_open(txn, "meta", flags, &s->meta);
    for (size_t i = 0; rc == 0 && i < 2; i++)
        rc = mdb_dbi_open(txn, i == 0 ? "data0" : "data1", flags, &s->data[i]);
    if (rc == 0 && flags != MDB_CREATE)
        rc = read_state(s, txn, &s->now);
    return finish(s, txn, s->now, rc);
}

/* The names of a new file and of its directory must survive a power cut too. */
static int sync_directories(int dir_fd)
{
    int parent = openat(dir_fd, "..", O_RDONLY | O_CLOEXEC);
    int rc = parent >= 0 && fsync(dir_fd) == 0 && fsync(parent) == 0 ? 0 : errno;

    if (parent >= 0)
        (void)close(parent);
    return rc;
}

static void durable_close(struct dkv_store *base)
{
    struct durable *s = (struct durable *)base;

    if (s->env != NULL)
        mdb_env_close(s->env);
    if (s->dir_fd >= 0)
        (void)close(s->dir_fd);
    free(s);
}

static int durable_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                        struct dkv_error *err)
{
    const struct options *options = args->options;
    struct durable *s = malloc(sizeof(*s));
    int rc;

    if (s == NULL)
        return err->status = DKV_ENOMEM;
    *s = (struct durable){.reader.store = &s->base, .restore.store = &s->base, .dir_fd = -1};
    rc = lock_directory(s, options->path, (args->flags & DKV_OPEN_ANEW) != 0);
    rc = rc != 0 ? rc : open_env(s, options);
    rc = rc != 0 ? rc : open_databases(s);
    rc = rc != 0 ? rc : sync_directories(s->dir_fd);
    if (rc != 0) {
        (void)snprintf(err->text, sizeof(err->text), "open %s: %s", options->path,
                       rc == EWOULDBLOCK ? "another process uses it" : mdb_strerror(rc));
        durable_close(&s->base);
        return err->status = status_of(rc);
    }
    s->base.caps = DKV_CAP_DURABLE | DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_SNAPSHOT;
    s->base.key_max = (uint32_t)mdb_env_get_maxkeysize(s->env);
    *store_out = &s->base;
    return DKV_OK;
}

static const struct dkv_option durable_options[] = {
    {.name = "path",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_FOLDER | DKV_OPTION_REQUIRED,
     .offset = offsetof(struct options, path),
     .help = "directory of the database"},
    {.name = "map_size",
     .type = DKV_OPTION_SIZE,
     .offset = offsetof(struct options, map_size),
     .fallback = "16G",
     .help = "largest size of the database"},
    {.name = NULL},
};

static const struct dkv_storage_ops durable_ops = {
    .size = sizeof(struct dkv_storage_ops),
    .open = durable_open,
    .close = durable_close,
    .reader_open = durable_reader_open,
    .reader_close = durable_reader_close,
    .get = durable_get,
    .scan = durable_scan,
    .apply = durable_apply,
    .applied = durable_applied,
    .sync = durable_applied, /* Every commit is synced. */
    .snapshot_open = durable_snapshot_open,
    .snapshot_read = durable_snapshot_read,
    .snapshot_close = durable_snapshot_close,
    .restore_open = durable_restore_open,
    .restore_write = durable_restore_write,
    .restore_commit = durable_restore_commit,
    .restore_abort = durable_restore_abort,
};

DKV_PLUGIN_DECLARE(.name = "durable", .version = "1.0", .kind = DKV_PLUGIN_STORAGE,
                   .summary = "one LMDB transaction for each batch, an example",
                   .options = durable_options, .options_size = sizeof(struct options),
                   .ops.storage = &durable_ops);
