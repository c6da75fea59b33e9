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
#include "conf/options.h"
#include "plugin/host.h"
#include "plugin/loader.h"

struct scratch {
    struct archive_scratch base;
    char dir[PATH_MAX];
    struct plugin plugin;
    struct conf *conf; /* It owns the texts of the options. */
    void *options;
    struct dkv_host host;
    struct event_base *home;
    struct dkv_store *store;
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

    if (s->store != NULL)
        s->plugin.storage.close(s->store);
    event_base_free(s->home);
    s->store = NULL;
    s->home = NULL;
    remove_dir(s->dir);
}

static int scratch_open(struct archive_scratch *base, struct dkv_store **store_out,
                        struct event_base **home_out, struct dkv_error *err)
{
    struct scratch *s = container_of(base, struct scratch, base);
    struct dkv_store_args args = {.size = sizeof(args),
                                  .host = &s->host,
                                  .options = s->options,
                                  .cluster = "00000000000000000000000000000000",
                                  .node = "scratch"};

    dkv_assert(s->home == NULL);
    args.home = s->home = event_base_new();
    if (s->home == NULL)
        return dkv_error_set(err, DKV_ENOMEM, "the scratch storage gets no event loop");
    if (s->plugin.storage.open(&args, &s->store, err) != DKV_OK) {
        scratch_close(base);
        err->status = DKV_EIO;
        return dkv_error_wrap(err, "the scratch storage");
    }
    s->store->ops = &s->plugin.storage;
    s->store->host = &s->host;
    *store_out = s->store;
    *home_out = s->home;
    return DKV_OK;
}

static void scratch_wait(struct archive_scratch *base)
{
    (void)event_base_loop(container_of(base, struct scratch, base)->home, EVLOOP_ONCE);
}

static int load_plugin(const struct conf *conf, struct scratch *s, struct dkv_error *err)
{
    uint64_t limit = conf_settings(conf)->memory.limit_bytes;
    struct conf_entry path = {
        .key = "path", .items = &(struct conf_item){.text = s->dir}, .count = 1};
    struct conf_section section = {.kind = "storage", .name = "lmdb", .entries = &path, .count = 1};
    const char *folder = conf_plugin_dir(conf);
    int status = plugin_load(folder, section.name, DKV_PLUGIN_STORAGE, &s->plugin, err);

    if (status == DKV_ENOENT) {
        section = (struct conf_section){.kind = "storage", .name = "memory"};
        status = plugin_load(folder, section.name, DKV_PLUGIN_STORAGE, &s->plugin, err);
    }
    if (status != DKV_OK)
        return status;
    s->conf = conf_load(&(struct conf_input){.dev = true, .memory_limit_bytes = limit});
    return options_new(s->conf, &section, s->plugin.descriptor, &s->options, err);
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
    host_init(&s->host, "scratch");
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
    conf_free(&s->conf);
    free(s->options);
    free(s);
}
