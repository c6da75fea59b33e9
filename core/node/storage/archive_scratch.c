#include "node/storage/archive_scratch.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include <event2/event.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "conf/scratch.h"
#include "plugin/loader.h"
#include "plugin/storage.h"

struct scratch {
    struct archive_scratch base;
    char dir[PATH_MAX];
    struct conf *conf; /* It owns the texts of the options. */
    struct event_base *home;
    struct storage *storage;
};

static void remove_dir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    const struct dirent *entry;

    if (dir == NULL) {
        if (fd >= 0)
            (void)close(fd);
        return;
    }
    while ((entry = readdir(dir)) != NULL)
        (void)unlinkat(fd, entry->d_name, 0);
    (void)closedir(dir);
    (void)rmdir(path);
}

static void scratch_close(struct archive_scratch *base)
{
    struct scratch *s = container_of(base, struct scratch, base);

    storage_release(s->storage);
    event_base_free(s->home);
    s->home = NULL;
    remove_dir(s->dir);
}

static int scratch_open(struct archive_scratch *base, struct dkv_store **store_out,
                        struct event_base **home_out, struct dkv_error *err)
{
    struct scratch *s = container_of(base, struct scratch, base);
    struct storage_config config = {.cluster = "00000000000000000000000000000000",
                                    .node = "scratch"};

    dkv_assert(s->home == NULL);
    config.home = s->home = event_base_new();
    if (s->home == NULL)
        return dkv_error_set(err, DKV_ENOMEM, "the scratch storage gets no event loop");
    if (storage_open(s->storage, &config, err) != DKV_OK) {
        scratch_close(base);
        err->status = DKV_EIO;
        return DKV_EIO;
    }
    *store_out = storage_store(s->storage);
    *home_out = s->home;
    return DKV_OK;
}

static void scratch_wait(struct archive_scratch *base)
{
    (void)event_base_loop(container_of(base, struct scratch, base)->home, EVLOOP_ONCE);
}

static int load_plugin(const struct conf *conf, struct scratch *s, struct dkv_error *err)
{
    struct plugin lmdb;
    bool has_lmdb = plugin_load(conf_plugin_dir(conf), "lmdb", 0, &lmdb, NULL) != DKV_ENOENT;

    s->conf = conf_scratch_new(conf);
    conf_scratch_add(s->conf, "scratch", "plugin", has_lmdb ? "lmdb" : "memory");
    if (has_lmdb)
        conf_scratch_add(s->conf, "scratch", "path", s->dir);
    return storage_load(s->conf, "scratch", &s->storage, err);
}

int archive_scratch_new(const struct conf *conf, const char *parent, const char *name,
                        struct archive_scratch **scratch_out, struct dkv_error *err)
{
    char *absolute = realpath(parent, NULL);
    struct scratch *s;
    int status;

    if (absolute == NULL)
        return dkv_error_set(err, status_from_errno(errno), "%s: %s", parent, strerror(errno));
    s = xcalloc(1, sizeof(*s));
    s->base = (struct archive_scratch){scratch_open, scratch_wait, scratch_close};
    *scratch_out = &s->base;
    if (snprintf(s->dir, sizeof(s->dir), "%s/%s", absolute, name) >= (int)sizeof(s->dir))
        status = dkv_error_set(err, DKV_EINVAL, "its path is too long");
    else
        status = load_plugin(conf, s, err);
    free(absolute);
    if (status != DKV_OK) {
        archive_scratch_free(scratch_out);
        return dkv_error_wrap(err, "the scratch storage");
    }
    remove_dir(s->dir);
    return DKV_OK;
}

void archive_scratch_free(struct archive_scratch **scratch)
{
    struct scratch *s;

    if (*scratch == NULL)
        return;
    s = container_of(*scratch, struct scratch, base);
    *scratch = NULL;
    dkv_assert(s->home == NULL);
    storage_close(&s->storage);
    conf_free(&s->conf);
    free(s);
}
