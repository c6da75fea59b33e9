#include "archive/store/directory.h"

#include <dirent.h>
#include <string.h>

#include "datadir/mount.h"

#define SCHEME "file://"

enum { TIMELINE_DIGITS = 32 };

static const char *path_of(const char *url)
{
    return strncmp(url, SCHEME, strlen(SCHEME)) == 0 ? url + strlen(SCHEME) : NULL;
}

/* The plugin explains a directory that cannot be read. */
static bool lacks_archive(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    bool has_archive = false;

    if (dir == NULL)
        return false;
    while (!has_archive && (entry = readdir(dir)) != NULL)
        has_archive = strcmp(entry->d_name, "writer") == 0 ||
                      strspn(entry->d_name, "0123456789abcdef") == TIMELINE_DIGITS;
    (void)closedir(dir);
    return !has_archive;
}

int archive_directory_check_place(const char *url, struct dkv_error *err)
{
    const char *path = path_of(url);

    if (path == NULL || !mount_is_at(path) || !lacks_archive(path))
        return DKV_OK;
    return dkv_error_set(err, DKV_EUNAVAIL,
                         "directory: %s is a mount point, which would look like an empty archive "
                         "without its volume; create a directory in it, and name that one",
                         path);
}

int archive_directory_check(const char *url, struct dkv_error *err)
{
    const char *path = path_of(url);

    if (path != NULL && lacks_archive(path) && mount_is_in_fstab_only(path, err))
        return dkv_error_wrap(err, "directory");
    return archive_directory_check_place(url, err);
}
