#include "cli/import/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/fields.h"
#include "cli/files/manifest.h"

struct walk {
    struct import_reader *reader;
    struct import_directory *directory;
    struct buf
        path; /* of the present entry; it begins with the real path of the root and a slash */
    size_t root_len;
    struct buf value;
    struct manifest exported; /* empty unless the root is from `export --dir` */
};

/* A directory that is being read. */
struct ancestor {
    struct stat facts;
    const struct ancestor *parent;
};

static struct dkv_slice key_of(const struct walk *walk)
{
    return (struct dkv_slice){walk->path.data + walk->root_len, walk->path.len - walk->root_len};
}

static bool fail(struct walk *walk, const char *cause)
{
    source_fail(&walk->reader->source, 0, "%s", cause);
    return key_of(walk).len > 0 && import_blame_key(walk->reader, key_of(walk));
}

static bool read_file(struct walk *walk)
{
    FILE *file = fopen(buf_to_text(&walk->path), "re");
    size_t len;
    int error;

    if (file == NULL)
        return fail(walk, strerror(errno));
    len = fread(buf_reserve(&walk->value, IMPORT_VALUE_MAX + 1), 1, IMPORT_VALUE_MAX + 1, file);
    error = ferror(file) ? errno : 0;
    (void)fclose(file);
    if (error != 0)
        return fail(walk, strerror(error));
    if (len > IMPORT_VALUE_MAX)
        return fail(walk, "a file has more than 8 MiB, which no cluster takes");
    walk->reader->source.bytes_read += len;
    return import_deliver(walk->reader, key_of(walk), false,
                          (struct dkv_slice){walk->value.data, len}, 0) ||
           import_blame_key(walk->reader, key_of(walk));
}

static bool check_target(struct walk *walk)
{
    char *target = realpath(buf_to_text(&walk->path), NULL);
    size_t len = walk->root_len - 1;
    bool is_inside;

    if (target == NULL)
        return fail(walk, errno == ENOENT ? "a link has no target" : strerror(errno));
    is_inside = strncmp(target, buf_to_text(&walk->path), len) == 0 &&
                (target[len] == '/' || target[len] == '\0');
    free(target);
    return is_inside || fail(walk, "a link leaves the directory");
}

static bool is_own_ancestor(const struct ancestor *entry)
{
    for (const struct ancestor *above = entry->parent; above != NULL; above = above->parent) {
        if (above->facts.st_dev == entry->facts.st_dev &&
            above->facts.st_ino == entry->facts.st_ino)
            return true;
    }
    return false;
}

static bool check_entry(struct walk *walk, struct ancestor *entry)
{
    if (slice_find_control(key_of(walk)) != NULL)
        return fail(walk, "a name has a control character");
    if (!check_target(walk))
        return false;
    if (stat(buf_to_text(&walk->path), &entry->facts) != 0)
        return fail(walk, strerror(errno));
    if (!S_ISREG(entry->facts.st_mode) && !S_ISDIR(entry->facts.st_mode))
        return fail(walk, "a pipe, socket or device cannot be a value");
    return !is_own_ancestor(entry) || fail(walk, "a link makes a loop");
}

static int is_child(const struct dirent *entry)
{
    return !text_is(entry->d_name, ".") && !text_is(entry->d_name, "..");
}

/* The versions of a mounted ConfigMap or Secret begin with two dots. */
static bool is_of_git_or_kubernetes(const char *name)
{
    static const char *const names[] = {".git", ".gitattributes", ".gitignore", ".gitkeep",
                                        ".gitmodules"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (text_is(name, names[i]))
            return true;
    }
    return slice_begins_with(slice_of(name), "..");
}

/* Returns whether the present entry, which has this name, is excluded or hidden. */
static bool pass_over(struct walk *walk, const char *name)
{
    struct stat facts;
    bool is_folder = stat(buf_to_text(&walk->path), &facts) == 0 && S_ISDIR(facts.st_mode);
    bool is_excluded, is_hidden;

    if (walk->exported.files > 0 && slice_is(key_of(walk), MANIFEST_NAME))
        return true;
    if (is_folder && slice_is(key_of(walk), MANIFEST_LOST_AND_FOUND) &&
        !manifest_has(&walk->exported, slice_of(MANIFEST_LOST_AND_FOUND "/"))) {
        import_mention(walk->reader, slice_of(MANIFEST_LOST_AND_FOUND "/"));
        return true;
    }
    /* A folder is no sign of settings, because a failed checkout leaves .git. */
    walk->reader->source.has_content |= !is_folder;
    buf_add_text(&walk->path, is_folder ? "/" : "");
    is_excluded = walk->directory->is_excluded(walk->reader, key_of(walk));
    is_hidden = name[0] == '.' && !manifest_has(&walk->exported, key_of(walk));
    if (!is_excluded && is_hidden) {
        import_mention(walk->reader, key_of(walk));
        if (!is_of_git_or_kubernetes(name))
            key_set_add(&walk->directory->skipped, slice_of(""), key_of(walk));
    }
    walk->path.len -= is_folder;
    return is_excluded || is_hidden;
}

/* nftw would read the hidden directories, and only one of two links to a directory.  PATH_MAX bounds
 * the depth. */
static bool read_entry(struct walk *walk, const struct ancestor *parent)
{
    struct ancestor entry = {.parent = parent};
    size_t len = walk->path.len;
    struct dirent **children;
    bool is_good = true;
    int count;

    if (!check_entry(walk, &entry))
        return false;
    if (S_ISREG(entry.facts.st_mode))
        return read_file(walk);
    count = scandir(buf_to_text(&walk->path), &children, is_child, alphasort);
    if (count < 0)
        return fail(walk, strerror(errno));
    for (int i = 0; i < count; i++) {
        walk->path.len = len;
        buf_addf(&walk->path, "%s%s", parent != NULL ? "/" : "", children[i]->d_name);
        is_good = is_good && (pass_over(walk, children[i]->d_name) || read_entry(walk, &entry));
        free(children[i]);
    }
    free(children);
    return is_good;
}

/* A manifest that cannot be read is skipped and named, as any hidden file is. */
static void read_manifest(struct walk *walk, const char *root)
{
    int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC), linked;

    if (fd < 0)
        return;
    linked = openat(fd, MANIFEST_FOLDER, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (!manifest_read(&walk->exported, linked >= 0 ? linked : fd)) {
        manifest_fini(&walk->exported);
        walk->exported = (struct manifest){0};
    }
    if (linked >= 0)
        close(linked);
    close(fd);
}

bool import_directory(struct import_reader *reader, const char *path,
                      struct import_directory *directory)
{
    struct walk walk = {.reader = reader, .directory = directory};
    char *root = realpath(path, NULL);
    bool is_good;

    if (root == NULL)
        return source_fail(&reader->source, 0, "%s", strerror(errno));
    /* This is what "$DIR/" gives if the variable is unset. */
    if (strcmp(root, "/") == 0) {
        free(root);
        return source_fail(&reader->source, 0, "the root directory holds no settings");
    }
    buf_addf(&walk.path, "%s/", root);
    walk.root_len = walk.path.len;
    read_manifest(&walk, root);
    is_good = read_entry(&walk, NULL);
    manifest_fini(&walk.exported);
    buf_fini(&walk.path);
    buf_fini(&walk.value);
    free(root);
    return is_good;
}
