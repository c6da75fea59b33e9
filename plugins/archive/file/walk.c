#include "walk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/archive.h"

struct walk {
    int root;
    const char *prefix, *after;
    dkv_archive_name_fn *each;
    void *ctx;
    bool is_stopped;
};

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool is_wanted(const struct walk *w, const char *name)
{
    return starts_with(name, w->prefix) && strcmp(name, w->after) > 0;
}

static int visit_directory(struct walk *w, const char *directory);

static int visit_entry(struct walk *w, const char *directory, const struct dirent *entry)
{
    char path[2 * (DKV_ARCHIVE_NAME_MAX + 2)];
    int len = snprintf(path, sizeof(path), "%s%s", directory, entry->d_name);
    struct stat st;

    if (!archive_is_object_name(path) || (entry->d_type == DT_REG && !is_wanted(w, path)))
        return 0;
    /* Another node may just have deleted the object, but a dangling link may be a missing disk. */
    if (fstatat(w->root, path, &st, 0) != 0)
        return errno == ENOENT && entry->d_type != DT_LNK ? 0 : errno;
    if (S_ISDIR(st.st_mode)) {
        memcpy(path + len, "/", 2);
        if (starts_with(path, w->prefix) || starts_with(w->prefix, path))
            return visit_directory(w, path);
    } else if (is_wanted(w, path)) {
        w->is_stopped = !w->each(w->ctx, path, (uint64_t)st.st_size);
    }
    return 0;
}

/* `directory` is "" or ends in a slash.  DKV_ARCHIVE_NAME_MAX bounds the recursion. */
static int visit_directory(struct walk *w, const char *directory)
{
    bool is_root = directory[0] == '\0';
    int fd = openat(w->root, is_root ? "." : directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const struct dirent *entry;
    int error;
    DIR *dir;

    if (fd < 0)
        return errno == ENOENT && !is_root ? 0 : errno;
    dir = fdopendir(fd);
    if (dir == NULL) {
        close(fd);
        return ENOMEM;
    }
    do {
        errno = 0;
        entry = readdir(dir);
        error = entry == NULL ? errno : visit_entry(w, directory, entry);
    } while (entry != NULL && error == 0 && !w->is_stopped);
    closedir(dir);
    return error;
}

int walk_objects(int root, const char *prefix, const char *after, dkv_archive_name_fn *each,
                 void *ctx)
{
    struct walk w = {.root = root, .prefix = prefix, .after = after, .each = each, .ctx = ctx};

    return visit_directory(&w, "");
}
