#include "plugin/loader.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/shell.h"
#include "conf/conf.h"
#include "conf/options.h"

enum { NAME_MAX_BYTES = 32 };

static bool is_name(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-");

    return len > 0 && len <= NAME_MAX_BYTES && name[len] == '\0' && name[0] >= 'a' &&
           name[0] <= 'z';
}

const char *plugin_folder(void)
{
    const char *folder = getauxval(AT_SECURE) != 0 ? NULL : getenv("DKV_PLUGIN_PATH");

    return folder != NULL && folder[0] != '\0' ? folder : DKV_PLUGINS_DIR;
}

static int check_owner(const char *path, const struct stat *st, struct dkv_error *err)
{
    if (st->st_uid != 0 && st->st_uid != geteuid())
        return dkv_error_set(err, DKV_EPERM,
                             "%s: belongs to user %u, neither to root nor to the user of this "
                             "process (%u); change its owner",
                             path, (unsigned)st->st_uid, (unsigned)geteuid());
    if ((st->st_mode & (S_IWGRP | S_IWOTH)) != 0) {
        char *word = shell_word(path);

        (void)dkv_error_set(err, DKV_EPERM,
                            "%s: writable by others (mode %04o); run: chmod go-w %s", path,
                            (unsigned)(st->st_mode & 07777), word);
        free(word);
        return DKV_EPERM;
    }
    return DKV_OK;
}

static int folder_error(const char *folder, int error, struct dkv_error *err)
{
    return dkv_error_set(err, DKV_ENOENT, "plugin directory %s: %s%s", folder, strerror(error),
                         error == ENOENT ? CONF_PLUGIN_DIR_HINT : "");
}

int plugin_list(const char *folder, void (*each)(void *ctx, const char *name), void *ctx,
                struct dkv_error *err)
{
    int error = conf_scan_plugins(folder, each, ctx);

    return error == 0 ? DKV_OK : folder_error(folder, error, err);
}

struct names {
    char text[160];
    size_t used;
};

static void add_name(void *ctx, const char *name)
{
    struct names *names = ctx;

    if (names->used < sizeof(names->text) - NAME_MAX_BYTES)
        names->used +=
            (size_t)snprintf(names->text + names->used, sizeof(names->text) - names->used, "%s%.*s",
                             names->used == 0 ? "" : ", ", NAME_MAX_BYTES - 3, name);
}

static int not_found(const char *folder, const char *name, struct dkv_error *err)
{
    struct names names = {.text = "none"};
    int status = plugin_list(folder, add_name, &names, err);

    if (status != DKV_OK)
        return status;
    return dkv_error_set(err, DKV_ENOENT, "no plugin \"%s\" in %s; there are: %s", name, folder,
                         names.text);
}

/* The section headers end a library.  With a shorter file, dlopen may die of SIGBUS. */
static bool is_incomplete(int fd, uint64_t size)
{
    ElfW(Ehdr) elf = {.e_ident = ELFMAG};

    return pread(fd, &elf, sizeof(elf), 0) >= 0 && memcmp(elf.e_ident, ELFMAG, SELFMAG) == 0 &&
           (size < sizeof(elf) || size < elf.e_shoff + (uint64_t)elf.e_shnum * elf.e_shentsize);
}

/* Gives a descriptor of the checked file. */
static int open_checked(const char *folder, const char *file, const char *path, int *fd_out,
                        struct dkv_error *err)
{
    char target[PATH_MAX]; /* The checker's symbolic link is gone when the user reads the error. */
    struct stat st;
    int dir, fd, status;

    if (getauxval(AT_SECURE) != 0 && strcmp(folder, DKV_PLUGINS_DIR) != 0)
        return dkv_error_set(err, DKV_EPERM, "%s: a set-uid process loads plugins from %s only",
                             folder, DKV_PLUGINS_DIR);
    dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return folder_error(folder, errno, err);
    fd = openat(dir, file, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    status = fstat(dir, &st) == 0 ? check_owner(folder, &st, err) : DKV_EIO;
    close(dir);
    if (fd < 0)
        return dkv_error_set(err, status_from_errno(errno), "%s: %s", path, strerror(errno));
    if (status == DKV_OK && fstat(fd, &st) != 0)
        status = dkv_error_set(err, DKV_EIO, "%s: %s", path, strerror(errno));
    if (status == DKV_OK && !S_ISREG(st.st_mode))
        status = dkv_error_set(err, DKV_EPERM, "%s: not a regular file", path);
    if (status == DKV_OK)
        status = check_owner(realpath(path, target) != NULL ? target : path, &st, err);
    if (status == DKV_OK && is_incomplete(fd, (uint64_t)st.st_size))
        status = dkv_error_set(err, DKV_EUNAVAIL, "%s: the file is incomplete", path);
    if (status != DKV_OK) {
        close(fd);
        return status;
    }
    *fd_out = fd;
    return DKV_OK;
}

static void *load(int fd, const char *path)
{
    const int how = RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE;
    char by_fd[32];

    snprintf(by_fd, sizeof(by_fd), "/proc/self/fd/%d", fd);
    return dlopen(access(by_fd, F_OK) == 0 ? by_fd : path, how);
}

static const char *article(uint32_t kind)
{
    return kind == DKV_PLUGIN_STORAGE || kind == DKV_PLUGIN_TRANSPORT ? "a" : "an";
}

static int check_fits(const char *path, const char *name, uint32_t kind, const struct dkv_plugin *p,
                      struct dkv_error *err)
{
    if (p->magic != DKV_PLUGIN_MAGIC)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: dkv_plugin is not a dkv descriptor (magic 0x%08x, not 0x%08x)",
                             path, p->magic, DKV_PLUGIN_MAGIC);
    if (p->abi_major != DKV_ABI_MAJOR || p->abi_minor > DKV_ABI_MINOR)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: built for plugin ABI %u.%u, this daemon has %u.%u; rebuild the "
                             "plugin",
                             path, p->abi_major, p->abi_minor, DKV_ABI_MAJOR, DKV_ABI_MINOR);
    if (p->libevent >> 16 != LIBEVENT_VERSION_NUMBER >> 16)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: built with libevent 0x%08x, this daemon with 0x%08x; rebuild the "
                             "plugin",
                             path, p->libevent, (unsigned)LIBEVENT_VERSION_NUMBER);
    if (kind != 0 && p->kind != kind)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: %s is %s %s plugin, but the section asks for %s %s plugin", path,
                             p->name == NULL ? "this" : p->name, article(p->kind),
                             options_kind_name(p->kind), article(kind), options_kind_name(kind));
    if (p->kind < DKV_PLUGIN_STORAGE || p->kind > DKV_PLUGIN_ARCHIVE)
        return dkv_error_set(err, DKV_EINVAL, "%s: unknown kind of plugin %u", path, p->kind);
    if (p->name == NULL || strcmp(p->name, name) != 0)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: plugin is named \"%s\", but the section asks for \"%s\"", path,
                             p->name == NULL ? "" : p->name, name);
    if (p->ops.storage == NULL)
        return dkv_error_set(err, DKV_EINVAL, "%s: %s plugin has no table of functions", path,
                             options_kind_name(p->kind));
    return DKV_OK;
}

/* Release 0.1 also called its ABI 1.0, but laid out requests differently.  Only its shorter tables
 * of functions tell its plugins apart.  These sizes are those of release 0.2.0 and never change. */
#define STORAGE_TABLE_BYTES_MIN (offsetof(struct dkv_storage_ops, stats) + sizeof(void (*)(void)))
#define TRANSPORT_TABLE_BYTES_MIN                                                                  \
    (offsetof(struct dkv_transport_ops, expires) + sizeof(void (*)(void)))

static int check_table_size(const char *path, const struct dkv_plugin *p, struct dkv_error *err)
{
    bool is_storage = p->kind == DKV_PLUGIN_STORAGE;
    uint32_t size;

    /* Every kind of table begins with its size. */
    memcpy(&size, p->ops.storage, sizeof(size));
    if (size == 0)
        return dkv_error_set(
            err, DKV_EINVAL,
            "%s: its table of functions has no size; set .size = sizeof(struct dkv_%s_ops)", path,
            options_kind_name(p->kind));
    if (p->kind != DKV_PLUGIN_ARCHIVE &&
        size < (is_storage ? STORAGE_TABLE_BYTES_MIN : TRANSPORT_TABLE_BYTES_MIN))
        return dkv_error_set(err, DKV_EINVAL,
                             "%s: built for dkv 0.1, whose plugin ABI is incompatible; rebuild it "
                             "with the headers of this version",
                             path);
    return DKV_OK;
}

/* Copies the part of a table that its plugin knew; the rest stays NULL. */
static void copy_table(void *to, size_t to_size, const void *from)
{
    uint32_t from_size;

    memcpy(&from_size, from, sizeof(from_size));
    memset(to, 0, to_size);
    memcpy(to, from, from_size < to_size ? from_size : to_size);
}

static const char *missing_storage_slot(const struct dkv_storage_ops *ops)
{
#define REQUIRE(slot)                                                                              \
    if (ops->slot == NULL)                                                                         \
    return #slot
    REQUIRE(open);
    REQUIRE(close);
    REQUIRE(reader_open);
    REQUIRE(reader_close);
    REQUIRE(get);
    REQUIRE(apply);
    REQUIRE(applied);
    REQUIRE(restore_open);
    REQUIRE(restore_write);
    REQUIRE(restore_commit);
    REQUIRE(restore_abort);
    if (ops->snapshot_open != NULL) {
        REQUIRE(snapshot_read);
        REQUIRE(snapshot_close);
    }
    return NULL;
}

static const char *missing_archive_slot(const struct dkv_archive_ops *ops)
{
    REQUIRE(open);
    REQUIRE(close);
    REQUIRE(put);
    REQUIRE(get);
    REQUIRE(list);
    REQUIRE(remove);
    return NULL;
}

static const char *missing_transport_slot(const struct dkv_transport_ops *ops)
{
    REQUIRE(open);
    REQUIRE(close);
    REQUIRE(wrap);
    REQUIRE(peer);
    return NULL;
#undef REQUIRE
}

static int check_slots(const char *path, struct plugin *plugin, struct dkv_error *err)
{
    const struct dkv_plugin *p = plugin->descriptor;
    const char *missing;

    if (p->kind == DKV_PLUGIN_STORAGE) {
        copy_table(&plugin->storage, sizeof(plugin->storage), p->ops.storage);
        missing = missing_storage_slot(&plugin->storage);
    } else if (p->kind == DKV_PLUGIN_ARCHIVE) {
        copy_table(&plugin->archive, sizeof(plugin->archive), p->ops.archive);
        missing = missing_archive_slot(&plugin->archive);
    } else {
        copy_table(&plugin->transport, sizeof(plugin->transport), p->ops.transport);
        missing = missing_transport_slot(&plugin->transport);
    }
    if (missing != NULL)
        return dkv_error_set(err, DKV_EINVAL, "%s: %s plugin lacks %s()", path,
                             options_kind_name(p->kind), missing);
    return DKV_OK;
}

/* dlerror names the descriptor, which tells nobody anything. */
static const char *without_path(const char *text)
{
    const char *colon = strncmp(text, "/proc/self/fd/", 14) == 0 ? strstr(text, ": ") : NULL;

    return colon == NULL ? text : colon + 2;
}

static int load_checked(const char *folder, const char *file, const char *path, void **handle_out,
                        struct dkv_error *err)
{
    int fd = -1, status = open_checked(folder, file, path, &fd, err);

    if (status != DKV_OK)
        return status;
    /* A start that waits loads its plugins every second, and must not run out of descriptors. */
    *handle_out = dlopen(path, RTLD_NOW | RTLD_NOLOAD);
    if (*handle_out != NULL) {
        close(fd);
        return DKV_OK;
    }
    /* dlopen remembers a library by the name it was opened with: a descriptor that was used again
     * would give the plugin that was loaded before.  So it stays open, as the library does. */
    *handle_out = load(fd, path);
    if (*handle_out != NULL)
        return DKV_OK;
    close(fd);
    return dkv_error_set(err, DKV_EINVAL, "%s: %s", path, without_path(dlerror()));
}

int plugin_load(const char *folder, const char *name, uint32_t kind, struct plugin *plugin_out,
                struct dkv_error *err)
{
    struct plugin plugin = {0};
    char file[NAME_MAX_BYTES + 4], path[4096];
    void *handle = NULL;
    int status;

    if (!is_name(name))
        return dkv_error_set(err, DKV_EINVAL,
                             "\"%.40s\" is not the name of a plugin; write up to 32 of a-z, 0-9, _ "
                             "and -, a letter first",
                             name);
    snprintf(file, sizeof(file), "%s.so", name);
    snprintf(path, sizeof(path), "%s/%s", folder, file);
    status = load_checked(folder, file, path, &handle, err);
    if (status == DKV_ENOENT)
        return not_found(folder, name, err);
    if (status != DKV_OK)
        return status;
    plugin.descriptor = dlsym(handle, "dkv_plugin");
    if (plugin.descriptor == NULL)
        status = dkv_error_set(err, DKV_EINVAL, "%s: not a dkv plugin: no symbol dkv_plugin", path);
    if (status == DKV_OK)
        status = check_fits(path, name, kind, plugin.descriptor, err);
    if (status == DKV_OK)
        status = check_table_size(path, plugin.descriptor, err);
    if (status == DKV_OK)
        status = check_slots(path, &plugin, err);
    if (status == DKV_OK)
        *plugin_out = plugin;
    return status;
}
