#include "node/migration/backend.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf_text.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/redact.h"
#include "conf/scratch.h"
#include "datadir/mount.h"
#include "datadir/ownership.h"

enum { SECTION_NAME_MAX = 64, NAMES_LENGTH_MAX = 160 };

static const char *data_dir_of(const struct conf *conf)
{
    return conf_settings(conf)->node.data_dir;
}

/* --- locations --- */

char *backend_folder(const char *data_dir, const struct backend *backend, char path_out[PATH_MAX])
{
    bool is_relative = backend_has_folder(backend) && backend->location[0] != '/';

    if (snprintf(path_out, PATH_MAX, "%s%s%s", is_relative ? data_dir : "", is_relative ? "/" : "",
                 backend->location) >= PATH_MAX)
        path_out[0] = '\0';
    return path_out;
}

char *backend_label(const char *data_dir, const struct backend *backend,
                    char label_out[BACKEND_LABEL_SIZE])
{
    char path[PATH_MAX];

    (void)snprintf(label_out, BACKEND_LABEL_SIZE, "%.64s%s%.440s", backend->plugin,
                   backend->location[0] == '\0' ? "" : " at ",
                   backend_folder(data_dir, backend, path));
    return label_out;
}

bool backend_is_same_path(const char *path, const char *other_path)
{
    struct stat one, other;

    return stat(path, &one) == 0 && stat(other_path, &other) == 0 && one.st_dev == other.st_dev &&
           one.st_ino == other.st_ino;
}

bool backend_folder_holds(const char *folder, const char *const *paths)
{
    char above[PATH_MAX];

    for (; *paths != NULL; paths++) {
        if (realpath(*paths, above) == NULL)
            continue;
        for (char *slash; (slash = strrchr(above, '/')) != NULL; *slash = '\0') {
            if (backend_is_same_path(folder, above))
                return true;
        }
    }
    return false;
}

bool backend_is_same(const char *data_dir, const struct backend *a, const struct backend *b)
{
    char one[PATH_MAX], other[PATH_MAX];

    if (strcmp(a->plugin, b->plugin) != 0)
        return false;
    return strcmp(a->location, b->location) == 0 ||
           (backend_has_folder(a) && backend_is_same_path(backend_folder(data_dir, a, one),
                                                          backend_folder(data_dir, b, other)));
}

struct backend *backend_find(const char *data_dir, struct backend_list *list,
                             const struct backend *backend)
{
    for (size_t i = 0; i < list->count; i++) {
        if (backend_is_same(data_dir, &list->at[i], backend))
            return &list->at[i];
    }
    return NULL;
}

void backend_add(const char *data_dir, struct backend_list *list, const struct backend *backend)
{
    if (list->count < BACKENDS_MAX && backend_find(data_dir, list, backend) == NULL)
        list->at[list->count++] = *backend;
}

/* --- files, which must be known also when their plugin is no longer installed --- */

static const struct layout {
    const char *plugin;
    const char *marker; /* Every store has this file, which holds no values. */
    const char *patterns[4], *ignored[6];
    struct file_use opened[6]; /* What the plugin needs to open the store. */
} LAYOUTS[] = {
    {.plugin = "lmdb",
     .marker = "dkv.lock",
     .patterns = {"data.mdb*", "damaged.mdb", "rewrite"},
     .opened = {{"dkv.lock", R_OK | W_OK}, {"data.mdb", R_OK | W_OK}, {"lock.mdb", R_OK | W_OK}}},
    {.plugin = "rocksdb",
     .marker = "reserve",
     .patterns = {"db.*[0-9]", "new", "damaged"},
     .ignored = {"db.*[!0-9]*"},
     .opened = {{".", R_OK | X_OK},
                {"reserve", R_OK | W_OK},
                {"db.*[0-9]/", R_OK | W_OK | X_OK},
                {"db.*[0-9]/LOCK", R_OK | W_OK},
                {"db.*[0-9]/[0-9CIM]*", R_OK}}},
    {.plugin = NULL,
     .marker = "",
     .patterns = {"[!.]*"},
     .ignored = {"lost+found", "dkv.lock", "lock.mdb", "reserve", "replaced.[0-9]*"}}};

static bool matches_any(const char *const *patterns, const char *name)
{
    while (*patterns != NULL && fnmatch(*patterns, name, 0) != 0)
        patterns++;
    return *patterns != NULL;
}

static const struct layout *layout_of(const struct backend *backend)
{
    const struct layout *layout = LAYOUTS;

    while (layout->plugin != NULL && strcmp(layout->plugin, backend->plugin) != 0)
        layout++;
    return layout;
}

bool backend_has_known_files(const struct backend *backend)
{
    return layout_of(backend)->plugin != NULL;
}

int backend_check_files(const char *data_dir, const struct backend *backend, struct dkv_error *err)
{
    const struct file_use folder[] = {{backend->location, X_OK}, {0}};
    const char *path = backend_folder(data_dir, backend, (char[PATH_MAX]){0});
    /* A directory elsewhere may have moved, and the configured one is checked with its option. */
    int status =
        backend->location[0] == '/' ? DKV_OK : ownership_check_files(data_dir, folder, err);

    return status == DKV_OK ? ownership_check_files(path, layout_of(backend)->opened, err) : status;
}

/* Another node may have been given the path. lmdb locks its marker, and rocksdb the directory. */
static bool is_open(const struct backend *backend, int dir_fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = openat(dir_fd, layout_of(backend)->marker, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool is_locked;

    if (fd < 0)
        return false;
    is_locked = strcmp(backend->plugin, "lmdb") == 0
                    ? fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK
                    : flock(dir_fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    (void)close(fd);
    return is_locked;
}

bool backend_is_in_use(const char *data_dir, const struct backend *backend)
{
    char folder[PATH_MAX];
    bool is_in_use;
    int fd;

    if (!backend_has_folder(backend))
        return false;
    fd = open(backend_folder(data_dir, backend, folder), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    is_in_use = is_open(backend, fd);
    (void)close(fd);
    return is_in_use;
}

int backend_list_files(const char *data_dir, const struct backend *backend,
                       const char *const *needed, char names_out[PATH_MAX])
{
    char folder[PATH_MAX], path[PATH_MAX];
    DIR *dir = opendir(backend_folder(data_dir, backend, folder));
    int used = 0;

    if (dir == NULL)
        return errno == ENOTDIR ? DKV_ENOENT : status_from_errno(errno);
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        int len = snprintf(path, sizeof(path), "%s/%s", folder, entry->d_name);

        if (!matches_any(layout_of(backend)->patterns, entry->d_name) ||
            matches_any(layout_of(backend)->ignored, entry->d_name) ||
            (needed != NULL && backend_folder_holds(path, needed)))
            continue;
        if (used == 0 || used + len < NAMES_LENGTH_MAX)
            used += snprintf(names_out + used, (size_t)(PATH_MAX - used), "%s%s",
                             used == 0 ? "" : " and ", path);
    }
    if (needed != NULL && is_open(backend, dirfd(dir)))
        used = 0;
    (void)closedir(dir);
    return used > 0 ? DKV_OK : DKV_ENOENT;
}

bool backend_is_gone(const char *data_dir, const struct backend *backend)
{
    return backend_has_folder(backend) &&
           backend_list_files(data_dir, backend, NULL, (char[PATH_MAX]){0}) == DKV_ENOENT;
}

void backend_discover_above(const char *data_dir, const char *path, struct backend_list *list)
{
    struct backend found = {.folder_option = "path"};
    char marker[PATH_MAX];

    _Static_assert(sizeof(found.location) >= PATH_MAX, "every path fits");
    if (realpath(path, found.location) == NULL)
        return;
    for (char *slash; (slash = strrchr(found.location, '/')) != NULL; *slash = '\0') {
        for (const struct layout *l = LAYOUTS; l->plugin != NULL; l++) {
            (void)snprintf(found.plugin, sizeof(found.plugin), "%s", l->plugin);
            if (snprintf(marker, sizeof(marker), "%s/%s", found.location, l->marker) < PATH_MAX &&
                access(marker, W_OK) == 0)
                backend_add(data_dir, list, &found);
        }
    }
}

/* --- from the configuration --- */

/* Gives the part of a value that may be stored and shown. */
static char *public_part(const char *value)
{
    char *text = xstrdup(value);

    redact_value(text);
    text[strcspn(text, "\n")] = '\0';
    return text;
}

static void record_option(struct backend *b, const struct conf_section *section, const char *key,
                          bool is_secret)
{
    const struct conf_item *item = conf_section_get(section, key);
    struct buf line = {0};
    char *text;

    if (item == NULL)
        return;
    text = public_part(is_secret ? "" : item->text);
    buf_addf(&line, "%s %s", section->name, key);
    if (strcmp(text, item->text) == 0)
        buf_addf(&line, "=%s", text);
    backend_add_option(b, buf_to_text(&line));
    buf_fini(&line);
    free(text);
}

/* A relative path stays right when the data directory is moved or copied. */
static void locate_folder(struct backend *b, const char *data_dir,
                          const struct conf_section *section, const char *key)
{
    const struct conf_item *item = conf_section_get(section, key);
    size_t len = strlen(data_dir);
    const char *path;

    (void)snprintf(b->folder_option, sizeof(b->folder_option), "%s %s", section->name, key);
    if (item == NULL) {
        (void)snprintf(b->location, sizeof(b->location), "store/%s", section->name);
        return;
    }
    path = item->text;
    while (len > 0 && data_dir[len - 1] == '/')
        len--;
    if (mount_contains(data_dir, path))
        path += len + strspn(path + len, "/");
    (void)snprintf(b->location, sizeof(b->location), "%.*s", (int)strcspn(path, "\n"), path);
}

static void extend_location(struct backend *b, const struct conf_section *section,
                            const struct dkv_option *option)
{
    const struct conf_item *item = conf_section_get(section, option->name);
    const char *value = item != NULL ? item->text : option->fallback;
    size_t used = strlen(b->location);
    char *text;

    if (value == NULL || (option->flags & DKV_OPTION_SECRET) != 0 ||
        (option->type != DKV_OPTION_STRING && option->type != DKV_OPTION_INT))
        return;
    text = public_part(value);
    (void)snprintf(b->location + used, sizeof(b->location) - used, "%s%s %s", used == 0 ? "" : ", ",
                   option->name, text);
    free(text);
}

static void describe_link(struct backend *b, const char *data_dir,
                          const struct conf_section *section, const struct dkv_plugin *plugin)
{
    (void)snprintf(b->plugin, sizeof(b->plugin), "%s", plugin->name);
    record_option(b, section, "plugin", false);
    record_option(b, section, "wraps", false);
    for (const struct dkv_option *o = plugin->options; o != NULL && o->name != NULL; o++) {
        bool may_locate = (plugin->flags & DKV_PLUGIN_WRAPS) == 0 && !backend_has_folder(b);

        if (may_locate && (o->flags & DKV_OPTION_FOLDER) != 0) {
            locate_folder(b, data_dir, section, o->name);
            continue;
        }
        if (may_locate)
            extend_location(b, section, o);
        record_option(b, section, o->name, (o->flags & DKV_OPTION_SECRET) != 0);
    }
}

int backend_describe(struct conf *conf, const char *name, struct backend *backend_out,
                     struct dkv_error *err)
{
    const struct dkv_plugin *plugin;
    struct storage *storage;
    int status = storage_load(conf, name, &storage, err);

    memset(backend_out, 0, sizeof(*backend_out));
    (void)snprintf(backend_out->name, sizeof(backend_out->name), "%s", name);
    if (status != DKV_OK)
        return status;
    for (size_t i = 0; (plugin = storage_plugin_at(storage, i, &name)) != NULL; i++)
        describe_link(backend_out, data_dir_of(conf), conf_section(conf, "storage", name), plugin);
    backend_out->is_durable = backend_has_folder(backend_out);
    storage_close(&storage);
    return DKV_OK;
}

/* --- back to a configuration --- */

static const struct conf_section *find_section(const struct conf *conf, const char *name)
{
    const struct conf_section *section;

    for (size_t i = 0; (section = conf_section_at(conf, i)) != NULL; i++) {
        if (strcmp(section->kind, "storage") == 0 && strcmp(section->name, name) == 0)
            break;
    }
    return section;
}

struct conf *backend_configure(struct conf *conf, const struct backend *backend)
{
    struct conf *scratch = conf_scratch_new(conf);
    char path[PATH_MAX], *rest, *value;
    struct buf lines = {0};

    if (backend_has_folder(backend))
        buf_addf(&lines, "%s=%s\n", backend->folder_option,
                 backend_folder(data_dir_of(conf), backend, path));
    buf_add_text(&lines, backend->options);
    rest = buf_to_text(&lines);
    while ((value = strsep(&rest, "\n")) != NULL) {
        const char *name = strsep(&value, " "), *key = strsep(&value, "=");
        const struct conf_item *secret =
            key == NULL ? NULL : conf_section_get(find_section(conf, name), key);

        if (value != NULL || secret != NULL)
            conf_scratch_add(scratch, name, key, value != NULL ? value : secret->text);
    }
    buf_fini(&lines);
    return scratch;
}

/* --- without the file --- */

struct discovery {
    struct conf *conf;
    struct backend_list *list;
};

static void discover(struct discovery *d, const char *name, bool is_in_store)
{
    const struct conf_section *section = find_section(d->conf, name);
    struct conf *scratch;
    struct backend found;

    if (conf_section_get(section, "wraps") != NULL)
        return;
    scratch = conf_scratch_new(d->conf);
    for (size_t i = 0; section != NULL && i < section->count; i++) {
        const struct conf_entry *entry = &section->entries[i];

        conf_scratch_add(scratch, name, entry->key, entry->items[0].text);
    }
    /* A directory whose plugin is not installed must still be named in the error. */
    if (backend_describe(scratch, name, &found, &(struct dkv_error){0}) != DKV_OK && is_in_store) {
        (void)snprintf(found.plugin, sizeof(found.plugin), "%s", name);
        (void)snprintf(found.folder_option, sizeof(found.folder_option), "%s path", name);
        found.is_durable = true;
    }
    if (is_in_store)
        (void)snprintf(found.location, sizeof(found.location), "store/%s", name);
    if (found.is_durable && !backend_is_gone(data_dir_of(d->conf), &found))
        backend_add(data_dir_of(d->conf), d->list, &found);
    conf_free(&scratch);
}

static int discover_in_store(void *ctx, const char *name)
{
    if (name_is_valid((struct dkv_slice){name, strlen(name)}, SECTION_NAME_MAX))
        discover(ctx, name, true);
    return 0;
}

void backend_discover(struct conf *conf, struct fs *fs, struct backend_list *list)
{
    struct discovery d = {.conf = conf, .list = list};
    const struct conf_section *section;

    for (size_t i = 0; (section = conf_section_at(conf, i)) != NULL; i++) {
        if (strcmp(section->kind, "storage") == 0)
            discover(&d, section->name, false);
    }
    (void)fs->ops->list(fs, "store", discover_in_store, &d);
}
