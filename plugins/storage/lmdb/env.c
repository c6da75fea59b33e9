/* Durability.  A commit syncs the data pages, then writes the new root over the older of two, and syncs
 * it too.  MDB_NOMETASYNC would leave that to the next commit.  But should the disk then say that it is
 * full, as a volume does that promised more than it has, the root before would be lost as well as what
 * was being written, and trying again would overwrite what the last intact root leads to. */
#include "env.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "aside.h"
#include "common/denied.h"
#include "fault.h"
#include "format/audit.h"
#include "format/guard.h"
#include "format/view.h"
#include "write.h"

#define STATE_MAGIC 0x6274736c766b64u /* "dkvlstb", little-endian */

const char *const env_content_names[ENV_TREES] = {"content0", "content1", "long0", "long1"};

struct state_record {
    uint64_t magic;
    uint32_t format;
    uint32_t active;
    uint64_t index;
    uint64_t checksum; /* of the members before */
};

/* Directory and lock. */

static int refuse_path(const char *verb, const char *path, int mode, struct dkv_error *err)
{
    int cause = errno;

    return error_set(err, lmdb_status(cause), "%s %s: %s", verb, path,
                     denied_explain(path, mode, cause).text);
}

/* Not those above it: where a disk is not mounted, they would be made on another one. */
static int directory_make(const char *path, struct dkv_error *err)
{
    struct stat info;

    if (strlen(path) >= PATH_MAX)
        return error_set(err, DKV_EINVAL, "path is too long: %s", path);
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return errno == ENOENT
                   ? error_set(err, DKV_EINVAL, "create %s: %s; create its parent first", path,
                               strerror(errno))
                   : refuse_path("create", path, R_OK | W_OK | X_OK, err);
    if (stat(path, &info) != 0)
        return error_set(err, lmdb_status(errno), "open %s: %s", path, strerror(errno));
    if (!S_ISDIR(info.st_mode))
        return error_set(err, DKV_EINVAL, "%s is not a directory", path);
    return DKV_OK;
}

int directory_sync(const char *path, const char *above)
{
    char name[PATH_MAX];
    int fd, status;

    (void)snprintf(name, sizeof(name), "%s%s", path, above);
    fd = open(name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno == EACCES && above[0] != '\0' ? 0 : errno;
    status = fsync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return status;
}

/* LMDB's own lock lets several processes in; the overlay of the other one would be invisible. */
static int directory_lock(const char *path, int *fd_out, struct dkv_error *err)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    char name[PATH_MAX], owner[32] = "";
    int fd, length;

    length = snprintf(name, sizeof(name), "%s/dkv.lock", path);
    if (length < 0 || (size_t)length >= sizeof(name))
        return error_set(err, DKV_EINVAL, "path is too long: %s", path);
    fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 && errno == EACCES && access(path, W_OK | X_OK) != 0)
        return refuse_path("open", path, R_OK | W_OK | X_OK, err);
    if (fd < 0)
        return refuse_path("open", name, R_OK | W_OK, err);
    if (fcntl(fd, F_OFD_SETLK, &lock) != 0) {
        int cause = errno;
        ssize_t got = read(fd, owner, sizeof(owner) - 1);

        owner[got > 0 ? strcspn(owner, "\n") : 0] = '\0';
        (void)close(fd);
        if (cause != EAGAIN && cause != EACCES)
            return error_set(err, DKV_EUNAVAIL, "cannot lock %s: %s", name, strerror(cause));
        return error_set(err, DKV_EUNAVAIL,
                         "%s is in use by another store (process %s); give each its own path", path,
                         owner[0] != '\0' ? owner : "unknown");
    }
    length = snprintf(owner, sizeof(owner), "%ld\n", (long)getpid());
    if (ftruncate(fd, 0) != 0 || pwrite(fd, owner, (size_t)length, 0) != length)
        host_log(NULL, LOG_LEVEL_WARNING, "lmdb: cannot note the process in %s", name);
    *fd_out = fd;
    return DKV_OK;
}

/* Environment. */

/* The page cache drops folios as a whole.  The largest has as many pages as one page table. */
static off_t folio_bytes_max(void)
{
    off_t page_bytes = sysconf(_SC_PAGESIZE);

    return page_bytes / (off_t)sizeof(void *) * page_bytes;
}

/* Linux keeps a page that it could not write as if it had: a root that the last process lost would be
 * read, and lost by the next power cut.  So the roots come from the disk; what they lead to was on disk
 * before they were written.  What a killed process has written is synced first. */
static int roots_reread(const char *path)
{
    char name[PATH_MAX];
    int fd, code;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", path);
    fd = open(name, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : errno;
    code = fdatasync(fd) == 0 ? 0 : errno;
    (void)posix_fadvise(fd, 0, folio_bytes_max(), POSIX_FADV_DONTNEED);
    (void)close(fd);
    return code;
}

static uint64_t state_checksum(const struct state_record *record)
{
    return XXH3_64bits(record, offsetof(struct state_record, checksum));
}

/* A flipped bit in the format number must not pass for a newer version. */
static bool is_newer_format(struct state_record record)
{
    if (record.magic != STATE_MAGIC || record.format <= ENV_FORMAT)
        return false;
    for (record.format = 1; record.format <= ENV_FORMAT; record.format++) {
        if (record.checksum == state_checksum(&record))
            return false;
    }
    return true;
}

bool env_state_read(struct dkv_slice stored, struct env_state *state_out)
{
    struct state_record record = {0};

    if (stored.len == sizeof(record))
        memcpy(&record, stored.data, sizeof(record));
    if (record.magic != STATE_MAGIC || record.format > ENV_FORMAT || record.active > 1 ||
        record.checksum != state_checksum(&record))
        return false;
    *state_out = (struct env_state){.index = record.index, .active = record.active};
    return true;
}

static int state_load(struct env *env, MDB_txn *txn, const char *path, struct env_state *state_out,
                      struct dkv_error *err)
{
    MDB_val key = {sizeof(ENV_STATE_KEY) - 1, (void *)(uintptr_t)ENV_STATE_KEY}, value;
    struct state_record record = {0};
    int code = mdb_get(txn, env->meta, &key, &value);

    if (code == MDB_NOTFOUND)
        return error_set(err, DKV_ECORRUPT, "%s has no state record", path);
    if (code != 0)
        return error_set(err, lmdb_status(code), "read the state of %s: %s", path,
                         mdb_strerror(code));
    memcpy(&record, value.mv_data, value.mv_size < sizeof(record) ? value.mv_size : sizeof(record));
    if (value.mv_size >= 12 && is_newer_format(record))
        return error_set(err, DKV_ENOTSUP,
                         "%s has format %u, this plugin knows up to %u; use the newer version",
                         path, record.format, ENV_FORMAT);
    if (!env_state_read((struct dkv_slice){value.mv_data, value.mv_size}, state_out))
        return error_set(err, DKV_ECORRUPT, "%s: the state record is corrupted", path);
    return DKV_OK;
}

int env_written(int code)
{
    return code == EIO && errno != EIO ? ENOSPC : code;
}

static bool has_long_databases(const struct env *env, MDB_txn *txn)
{
    MDB_stat catalog;

    return mdb_stat(txn, env->catalog, &catalog) != 0 || catalog.ms_entries > ENV_TREES;
}

static int state_store(const struct env *env, MDB_txn *txn, const struct env_state *state)
{
    struct state_record record = {.magic = STATE_MAGIC,
                                  .format = has_long_databases(env, txn) ? ENV_FORMAT : 1,
                                  .active = state->active,
                                  .index = state->index};
    MDB_val key = {sizeof(ENV_STATE_KEY) - 1, (void *)(uintptr_t)ENV_STATE_KEY};
    MDB_val value = {sizeof(record), &record};

    record.checksum = state_checksum(&record);
    return mdb_put(txn, env->meta, &key, &value, 0);
}

/* The format changes in the same transaction, because an older plugin would overlook the keys. */
static int long_databases_create(struct env *env, MDB_txn *txn)
{
    struct dkv_error err = {0};
    struct env_state state = {0};
    MDB_dbi dbi;
    int code = state_load(env, txn, env->path, &state, &err) == DKV_OK ? 0 : MDB_CORRUPTED;

    for (unsigned i = ENV_LONG; i < ENV_TREES && code == 0; i++)
        code = mdb_dbi_open(txn, env_content_names[i], MDB_CREATE, &dbi);
    return code == 0 ? state_store(env, txn, &state) : code;
}

int env_long_open(struct env *env, MDB_txn *txn, unsigned content, MDB_dbi *dbi_out)
{
    int code = has_long_databases(env, txn) ? 0 : long_databases_create(env, txn);

    return code == 0 ? mdb_dbi_open(txn, env_content_names[ENV_LONG + content], 0, dbi_out) : code;
}

/* This clock stands still during the pacer's rests, which would make the disk look slower. */
static uint64_t working_time_us(const struct env *env)
{
    uint64_t rested_us, now_us;

    do {
        rested_us = atomic_load(&env->pacer.rested_us);
        now_us = commit_times_now_us();
    } while (rested_us != atomic_load(&env->pacer.rested_us));
    return now_us - rested_us;
}

int env_commit(struct env *env, MDB_txn *txn, const struct env_state *state)
{
    int code = state != NULL ? state_store(env, txn, state) : 0;
    uint64_t began_us = working_time_us(env);

    if (code != 0) {
        mdb_txn_abort(txn);
        return code;
    }
    fault_point("commit");
    atomic_fetch_add(&env->commits_begun, 1);
    errno = 0;
    code = env_written(mdb_txn_commit(txn));
    commit_times_observe(&env->commit_times, working_time_us(env) - began_us);
    fault_point("committed");
    return code;
}

static int handles_open(struct env *env, MDB_txn *txn, unsigned flags)
{
    int code = mdb_dbi_open(txn, NULL, 0, &env->catalog);

    for (unsigned i = 0; i < 2 && code == 0; i++)
        code = mdb_dbi_open(txn, env_content_names[i], flags, &env->content[i]);
    return code == 0 ? mdb_dbi_open(txn, ENV_META_NAME, flags, &env->meta) : code;
}

static int open_failed(const struct env *env, int code, struct dkv_error *err)
{
    if (code == MDB_NOTFOUND)
        code = MDB_CORRUPTED;
    return error_set(err, lmdb_status(code), "open the databases of %s: %s", env->path,
                     mdb_strerror(code));
}

static int databases_create(struct env *env, struct dkv_error *err)
{
    const struct env_state empty = {0};
    MDB_txn *txn;
    int code = mdb_txn_begin(env->mdb, NULL, 0, &txn);

    if (code != 0)
        return open_failed(env, code, err);
    code = handles_open(env, txn, MDB_CREATE);
    if (code == 0)
        code = env_commit(env, txn, &empty);
    else
        mdb_txn_abort(txn);
    return code == 0 ? DKV_OK : open_failed(env, code, err);
}

/* A mapping aligns each set with a cache line, and takes no memory until there are large values. */
static void *known_keys_map(void)
{
    void *table = mmap(NULL, ENV_KNOWN_WORDS * sizeof(uint64_t), PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return table == MAP_FAILED ? NULL : table;
}

/* This only reads, so that a full disk does not keep a node from its start. */
static int databases_load(struct env *env, struct view *view, uint64_t anchor,
                          struct env_state *state_out, struct dkv_error *err)
{
    int status, code = handles_open(env, view->txn, 0);

    env->known_keys = known_keys_map();
    if (code == 0)
        code = env->known_keys != NULL ? audit_locate_map(env, view->txn, anchor) : ENOMEM;
    if (code != 0)
        return open_failed(env, code, err);
    /* The state comes first, because it says whether the format is a newer one. */
    status = state_load(env, view->txn, env->path, state_out, err);
    if (status != DKV_OK)
        return status;
    atomic_store(&env->pages, env->map_bytes / env->page_size);
    if (!view_load(view))
        return open_failed(env, MDB_CORRUPTED, err);
    /* A commit keeps the handles. */
    code = mdb_txn_commit(view->txn);
    view->txn = NULL;
    return code == 0 ? DKV_OK : open_failed(env, code, err);
}

static int databases_load_guarded(struct env *env, struct view *view, uint64_t anchor,
                                  struct env_state *state_out, struct dkv_error *err)
{
    struct guard guard;
    int status;

    if (!GUARD_ENTERED(&guard))
        return open_failed(env, MDB_CORRUPTED, err);
    status = databases_load(env, view, anchor, state_out, err);
    guard_leave(&guard);
    return status;
}

/* Also empties the idle database, where an interrupted restore leaves its rows. */
static int databases_open(struct env *env, uint64_t anchor, struct env_state *state_out,
                          struct dkv_error *err)
{
    struct view view = {0};
    struct write clear = {.clears = true};
    int status, code = view_begin(&view, env);

    status = code == 0 ? databases_load_guarded(env, &view, anchor, state_out, err)
                       : open_failed(env, code, err);
    view_end(&view);
    if (status != DKV_OK)
        return status;
    clear.content = 1 - state_out->active;
    code = view.content[clear.content].depth + view.content[ENV_LONG + clear.content].depth != 0
               ? env_write(env, &clear)
               : env_audit(env);
    return code == 0 ? DKV_OK : open_failed(env, code, err);
}

/* The audit comes first, because LMDB sizes its map by the meta pages without checking them. */
static int content_open(struct env *env, const struct env_config *config,
                        struct env_state *state_out, struct dkv_error *err)
{
    uint64_t anchor;
    int dead, status = audit_file(config->path, &anchor, err);

    if (status == DKV_OK)
        status = env_file_create_if_missing(config->path, err);
    if (status == DKV_OK)
        status = env_file_map(env, config, err);
    if (status != DKV_OK)
        return status;
    (void)mdb_reader_check(env->mdb, &dead);
    if (anchor == 0) {
        status = databases_create(env, err);
        if (status == DKV_OK)
            status = audit_file(config->path, &anchor, err);
    }
    if (status == DKV_OK)
        status = databases_open(env, anchor, state_out, err);
    if (status == DKV_OK) {
        env_reserve(env, config->path, config->disk_reserve);
        env_measure(env);
    }
    return status;
}

int env_open(struct env *env, const struct env_config *config, struct env_state *state_out,
             struct dkv_error *err)
{
    int status, code;

    *env = (struct env){.lock_fd = -1,
                        .host = config->host,
                        .path = config->path,
                        .write_lock = PTHREAD_MUTEX_INITIALIZER,
                        .pacer = {.pace = config->pace, .host = config->host}};
    status = directory_make(config->path, err);
    if (status == DKV_OK)
        status = directory_lock(config->path, &env->lock_fd, err);
    if (status == DKV_OK && config->is_anew)
        status = aside_put(config->path, config->host, err);
    if (status != DKV_OK) {
        env_close(env);
        return status;
    }
    code = roots_reread(config->path);
    if (code == EACCES)
        status = env_file_refuse_closed(config->path, err);
    else
        status = code == 0 ? content_open(env, config, state_out, err)
                           : error_set(err, lmdb_status(code), "sync %s/data.mdb: %s", config->path,
                                       strerror(code));
    if (status == DKV_OK) {
        code = directory_sync(config->path, "");
        if (code == 0)
            code = directory_sync(config->path, "/..");
        if (code != 0)
            status = error_set(err, lmdb_status(code), "sync %s: %s", config->path,
                               denied_explain(config->path, R_OK | X_OK, code).text);
    }
    if (status != DKV_OK)
        env_close(env);
    return status;
}

void env_close(struct env *env)
{
    if (env->mdb != NULL)
        mdb_env_close(env->mdb);
    if (env->lock_fd >= 0)
        (void)close(env->lock_fd);
    free(env->free_bits);
    if (env->known_keys != NULL)
        (void)munmap((void *)env->known_keys, ENV_KNOWN_WORDS * sizeof(uint64_t));
    env->free_bits = env->known_keys = NULL;
    env->mdb = NULL;
    env->lock_fd = -1;
}

/* Other threads read the sizes without a lock, so the struct is not copied as a whole. */
static void take_file(struct env *to, const struct env *from)
{
    to->mdb = from->mdb;
    memcpy(to->content, from->content, sizeof(to->content));
    to->meta = from->meta;
    to->catalog = from->catalog;
    to->disk_reserve = from->disk_reserve;
    to->file_bytes = from->file_bytes;
    to->free_bytes = from->free_bytes;
    to->base = from->base;
    to->map_bytes = from->map_bytes;
    to->page_size = from->page_size;
    to->is_large = from->is_large;
    to->pages = from->pages;
    to->free_bits = from->free_bits;
    to->known_keys = from->known_keys;
    to->is_audited = from->is_audited;
    to->digest = from->digest;
}

void env_exchange(struct env *a, struct env *b)
{
    struct env held = {0};

    take_file(&held, a);
    take_file(a, b);
    take_file(b, &held);
}
