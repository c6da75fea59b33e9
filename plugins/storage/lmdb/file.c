/* Creates data.mdb and maps it, whatever the kernel's page size and address space are. */
#include "env.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/denied.h"
#include "format/guard.h"

#define LIMIT_MIN ((uint64_t)32 << 20)

/* A file that has lost its meta pages in a power cut looks corrupted, so it gets its name once they
 * are on disk. */
static int file_create(const char *name)
{
    char temporary[PATH_MAX + 4];
    int fd, code;

    (void)snprintf(temporary, sizeof(temporary), "%s.new", name);
    (void)unlink(temporary);
    fd = open(temporary, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    code = format_write_empty(fd);
    (void)close(fd);
    if (code == 0 && rename(temporary, name) != 0)
        code = errno;
    return code;
}

int env_file_create_if_missing(const char *path, struct dkv_error *err)
{
    char name[PATH_MAX];
    struct stat info;
    int code;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", path);
    code = lstat(name, &info) != 0 && errno == ENOENT ? file_create(name) : 0;
    return code == 0 ? DKV_OK
                     : error_set(err, lmdb_status(code), "create %s: %s", name, mdb_strerror(code));
}

int env_file_refuse_closed(const char *path, struct dkv_error *err)
{
    char name[PATH_MAX];

    (void)snprintf(name, sizeof(name), "%s/data.mdb", path);
    if (access(name, R_OK | W_OK) == 0)
        (void)snprintf(name, sizeof(name), "%s/lock.mdb", path);
    return error_set(err, DKV_EPERM, "open %s: %s", name,
                     denied_explain(name, R_OK | W_OK, EACCES).text);
}

static int mdb_open_once(struct env *env, const struct env_config *config, uint64_t map_size)
{
    int code = mdb_env_create(&env->mdb);

    if (code != 0)
        return code;
    guard_env(env->mdb);
    code = mdb_env_set_mapsize(env->mdb, (size_t)map_size);
    if (code == 0)
        code = mdb_env_set_maxreaders(env->mdb, config->max_readers);
    if (code == 0)
        code = mdb_env_set_maxdbs(env->mdb, ENV_TREES + 1); /* with `meta` */
    if (code == 0)
        code = mdb_env_open(env->mdb, config->path, MDB_NOTLS, 0600);
    if (code != 0) {
        mdb_env_close(env->mdb);
        env->mdb = NULL;
    }
    return code;
}

/* A restore builds new data beside the old.  What a majority has committed is applied also beyond
 * the limit, deletes above all. */
static uint64_t wanted_map_bytes(const struct env *env)
{
    return 2 * env->limit + env->map_reserve;
}

static int open_for_limit(struct env *env, const struct env_config *config)
{
    int code = mdb_open_once(env, config, wanted_map_bytes(env));

    return code == ENOMEM ? mdb_open_once(env, config, env->limit + env->map_reserve) : code;
}

/* A rewrite maps a second file, and the heap needs address space too. */
static bool leaves_address_space(const struct env *env)
{
    size_t bytes = wanted_map_bytes(env) / 2 * 5;
    void *probe = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    return probe != MAP_FAILED && munmap(probe, bytes) == 0;
}

static uint64_t file_bytes(const char *path)
{
    char name[PATH_MAX];
    struct stat info;

    (void)snprintf(name, sizeof(name), "%s/data.mdb", path);
    return stat(name, &info) == 0 ? (uint64_t)info.st_size : 0;
}

/* Some kernels give a process only 39 bits, and ulimit -v may give less.  The data that is there
 * already goes before the space for a rewrite. */
int env_file_map(struct env *env, const struct env_config *config, struct dkv_error *err)
{
    uint64_t needed = file_bytes(config->path);
    int code;

    env->limit = config->map_size;
    env->map_reserve = config->reserve;
    code = open_for_limit(env, config);
    while (code == ENOMEM && env->limit / 2 >= LIMIT_MIN) {
        env->limit /= 2;
        env->map_reserve = MIN(config->reserve, 2 * env->limit);
        if (env->limit / 2 < MAX(needed, LIMIT_MIN) || leaves_address_space(env))
            code = open_for_limit(env, config);
    }
    if (code == EACCES)
        return env_file_refuse_closed(config->path, err);
    if (code != 0)
        return error_set(err, lmdb_status(code), "open %s/data.mdb (map_size %llu): %s%s",
                         config->path, (unsigned long long)env->limit, mdb_strerror(code),
                         code == ENOMEM ? "; raise the limit of address space (ulimit -v)" : "");
    if (env->limit != config->map_size)
        host_log(config->host, LOG_LEVEL_WARNING,
                 "lmdb: %s: no address space for map_size %llu, using %llu", config->path,
                 (unsigned long long)config->map_size, (unsigned long long)env->limit);
    return DKV_OK;
}
