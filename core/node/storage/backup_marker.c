#include "node/storage/backup_marker.h"

#include <stdio.h>
#include <string.h>

#include "base/file.h"

#define INFIX "restore-no-"

enum { FILE_NAME_MAX = BACKUP_PREFIX_MAX + sizeof(INFIX) + ARCHIVE_NAME_MAX };

struct listing {
    const char *prefix;
    struct archive_markers markers;
};

static int add_listed(void *ctx, const char *name)
{
    struct listing *l = ctx;
    size_t len = strlen(l->prefix);

    if (strncmp(name, l->prefix, len) == 0 && strncmp(name + len, INFIX, strlen(INFIX)) == 0)
        archive_markers_add(&l->markers, name + len + strlen(INFIX));
    return 0;
}

bool backup_shows_leftover(const struct backup_folder *folder,
                           const struct archive_marking *marking,
                           char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1])
{
    struct listing l = {.prefix = folder->prefix};

    (void)folder->fs->ops->list(folder->fs, ".", add_listed, &l);
    return archive_markers_show_leftover(&l.markers, marking, pass_over_out);
}

static void name_file(const struct backup_folder *folder, const struct archive_marker *marker,
                      char name_out[FILE_NAME_MAX])
{
    char text[ARCHIVE_NAME_MAX];

    archive_marker_format(marker, text);
    (void)snprintf(name_out, FILE_NAME_MAX, "%s" INFIX "%s", folder->prefix, text);
}

static int create_own(const struct backup_folder *folder, const struct archive_marker *own)
{
    struct fs *fs = folder->fs;
    char name[FILE_NAME_MAX];
    struct fs_file *file;
    int status;

    name_file(folder, own, name);
    status = fs->ops->open(fs, name, FS_WRITE | FS_CREATE, &file);
    if (status == DKV_OK)
        status = file_finish(file, DKV_OK);
    return status == DKV_OK ? fs->ops->sync_dir(fs, ".") : status;
}

int backup_update_markers(const struct backup_folder *folder, const struct archive_marking *marking)
{
    struct fs *fs = folder->fs;
    struct listing l = {.prefix = folder->prefix};
    int status = fs->ops->list(fs, ".", add_listed, &l);
    bool lacks_own = marking->is_no;

    for (size_t i = 0; i < l.markers.count; i++)
        lacks_own = lacks_own && !archive_marker_equal(&l.markers.items[i], &marking->own);
    if (status == DKV_OK && lacks_own)
        status = create_own(folder, &marking->own);
    for (size_t i = 0; status == DKV_OK && i < l.markers.count; i++) {
        char name[FILE_NAME_MAX];

        name_file(folder, &l.markers.items[i], name);
        if (archive_marker_is_outdated(marking, &l.markers.items[i]))
            status = fs->ops->remove(fs, name);
    }
    return status;
}
