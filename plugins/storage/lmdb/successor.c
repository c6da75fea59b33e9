#include "successor.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "fault.h"
#include "merge.h"
#include "write.h"

#define FOLDER "/rewrite"

/* Larger steps would hold up the log on the same disk. */
enum { PIECE_BYTES_MIN = 512 << 10, PIECE_BYTES_MAX = 2 << 20, SHRINK_BYTES = 8 << 20 };

int successor_remove_folder(const struct lmdb_store *store)
{
    static const char *const names[] = {"data.mdb", "data.mdb.new", "lock.mdb", "dkv.lock", ""};
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s" FOLDER "/%s", store->options.path, names[i]);
        if (remove(path) != 0 && errno != ENOENT)
            return errno;
    }
    return 0;
}

int successor_open(struct lmdb_store *store, struct successor **successor_out,
                   struct dkv_error *err)
{
    struct env_config config = store_env_config(store, false);
    struct successor *successor;
    struct env_state empty;
    int status, code = successor_remove_folder(store);

    if (code != 0)
        return error_set(err, lmdb_status(code), "remove %s" FOLDER ": %s", store->options.path,
                         mdb_strerror(code));
    successor = calloc(1, sizeof(*successor));
    if (successor == NULL)
        return DKV_ENOMEM;
    (void)snprintf(successor->path, sizeof(successor->path), "%s" FOLDER, store->options.path);
    config.path = successor->path;
    config.map_size = store->env.limit;
    config.reserve = store->env.map_reserve;
    config.disk_reserve = 0; /* It is taken once the old file has given up its own. */
    status = env_open(&successor->env, &config, &empty, err);
    if (status == DKV_OK && successor->env.limit != config.map_size)
        status = error_set(err, DKV_ENOMEM, "no address space for a second map; lower map_size");
    if (status == DKV_OK)
        *successor_out = successor;
    else
        successor_close(successor, store);
    return status;
}

void successor_close(struct successor *successor, const struct lmdb_store *store)
{
    env_close(&successor->env);
    (void)successor_remove_folder(store);
    chunk_pool_fini(&successor->pool);
    free(successor);
}

/* --- the copy --- */

static struct dkv_slice last_key(const struct successor *successor)
{
    return (struct dkv_slice){successor->last_key, successor->last_key_len};
}

static int write_to(struct successor *successor, const struct write *write)
{
    int code = env_write(&successor->env, write);

    /* DKV_ECORRUPT would make the daemon give up the store's own file, which is intact. */
    return lmdb_status(code) == DKV_ECORRUPT ? DKV_EIO : lmdb_status(code);
}

/* Each piece costs two syncs. One as large as the store's own commits delays the log no more. */
static bool is_piece_full(const struct successor *successor, const struct generation *piece)
{
    return piece->bytes >= PIECE_BYTES_MAX ||
           (piece->bytes >= PIECE_BYTES_MIN && piece->bytes >= successor->commit_bytes);
}

/* A merge without generations walks the file alone, and verifies each row. */
static int read_piece(struct successor *successor, struct lmdb_store *store,
                      struct generation *piece)
{
    struct dkv_mutation put = {.kind = DKV_PUT};
    struct merge merge = {0};
    struct view view = {0};
    int status = lmdb_status(view_begin(&view, &store->env));

    if (status == DKV_OK)
        status = merge_start(&merge, &view, store->active, (struct dkv_slice){"", 0},
                             last_key(successor));
    while (status == DKV_OK && !is_piece_full(successor, piece)) {
        status = merge_next(&merge, &put.key, &put.value);
        successor->is_complete = status == DKV_ENOENT;
        if (status == DKV_OK)
            status =
                generation_stage(piece, &successor->pool, store->hash_key, piece->count, &put, 1);
        if (status == DKV_OK)
            generation_publish(piece, 0);
    }
    merge_end(&merge);
    view_end(&view);
    return successor->is_complete ? DKV_OK : status;
}

int successor_copy_piece(struct successor *successor, struct lmdb_store *store)
{
    struct generation *piece = generation_new(0);
    int status;

    assert(!successor->is_complete);
    if (piece == NULL)
        return DKV_ENOMEM;
    status = read_piece(successor, store, piece);
    if (status == DKV_OK && piece->count > 0) {
        assert(piece->newest->key_len <= sizeof(successor->last_key));
        successor->last_key_len = piece->newest->key_len;
        memcpy(successor->last_key, piece->newest->bytes, successor->last_key_len);
        successor->rows += piece->count;
        successor->bytes += piece->live_bytes;
        status = write_to(
            successor,
            &(struct write){.content = store->active, .generation = piece, .appends = true});
    }
    generation_recycle(piece, &successor->pool);
    generation_unref(piece);
    return status;
}

int successor_follow(struct successor *successor, const struct lmdb_store *store,
                     const struct generation *generation)
{
    struct dkv_slice last = last_key(successor);

    successor->commit_bytes = generation->live_bytes;
    return write_to(successor, &(struct write){.content = store->active,
                                               .generation = generation,
                                               .last_key = successor->is_complete ? NULL : &last});
}

/* --- the exchange --- */

/* A corrupted page can hide rows without breaking any checksum.  The trie of long keys has no empty
 * node, so the same keys give it the same number of rows. */
static int compare_rows(const struct successor *successor, const struct lmdb_store *store)
{
    struct totals original = {0}, copy = {0};
    int code = view_totals(&store->env, store->active, &original);

    if (code != 0)
        return lmdb_status(code);
    if (view_totals(&successor->env, store->active, &copy) != 0)
        return DKV_EIO;
    return original.rows == copy.rows ? DKV_OK : DKV_ECORRUPT;
}

static int move_up(const struct lmdb_store *store, const char *name)
{
    char from[PATH_MAX], to[PATH_MAX];

    (void)snprintf(from, sizeof(from), "%s" FOLDER "/%s", store->options.path, name);
    (void)snprintf(to, sizeof(to), "%s/%s", store->options.path, name);
    fault_point("rewrite-install");
    return rename(from, to) == 0 ? 0 : errno;
}

/* Both files have the same commit, so the overlay fits either. */
static void switch_readers(struct successor *successor, struct lmdb_store *store)
{
    assert(store->committing == NULL);
    snapshots_cancel(store);
    gate_close(store);
    for (struct lmdb_reader *reader = store->readers; reader != NULL; reader = reader->next) {
        while (atomic_load_explicit(&reader->is_reading, memory_order_acquire))
            (void)nanosleep(&(struct timespec){.tv_nsec = 100000}, NULL);
        view_end(&reader->view);
        /* The new file numbers its transactions from the start. */
        reader->view.txn_id = reader->gap.txn_id = 0;
    }
    env_exchange(&store->env, &successor->env);
    gate_open(store);
    committer_set_limits(store);
}

int successor_install(struct successor *successor, struct lmdb_store *store)
{
    struct env_state state = {.index = store->committed, .active = store->active};
    int code, status = compare_rows(successor, store);

    assert(successor->is_complete);
    if (status == DKV_OK)
        status = write_to(successor, &(struct write){.state = &state});
    if (status != DKV_OK)
        return status;
    env_reserve(&successor->env, successor->path, store->env.disk_reserve_max);
    code = move_up(store, "data.mdb");
    if (lmdb_status(code) == DKV_ENOSPC)
        return DKV_ENOSPC;
    /* The old file may have lost its name, so any failure has to stop the store. */
    if (code == 0)
        code = move_up(store, "lock.mdb");
    if (code == 0)
        code = directory_sync(store->options.path, "");
    fault_point("rewrite-install");
    pthread_mutex_lock(&store->lock);
    if (code == 0)
        switch_readers(successor, store);
    else
        committer_poison(store, code);
    pthread_mutex_unlock(&store->lock);
    return code == 0 ? DKV_OK : DKV_EIO;
}

/* Unmapping and freeing gigabytes at once would stall the other threads and the disk. */
bool successor_shrink(struct successor *successor)
{
    mdb_filehandle_t fd;
    struct stat file;

    return mdb_env_get_fd(successor->env.mdb, &fd) == 0 && fstat(fd, &file) == 0 &&
           file.st_nlink == 0 && file.st_size > (off_t)2 * SHRINK_BYTES &&
           ftruncate(fd, file.st_size - SHRINK_BYTES) == 0 && fdatasync(fd) == 0;
}
