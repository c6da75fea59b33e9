/* Translates between the storages of dkv.conf and the entries of the file STORAGE. Calls that take
 * a conf belong to the main thread. */
#ifndef NODE_MIGRATION_BACKEND_H
#define NODE_MIGRATION_BACKEND_H

#include <limits.h>

#include "datadir/storage_file.h"
#include "plugin/storage.h"

enum { BACKEND_LABEL_SIZE = 512 };

/* Until it has been opened, a backend counts as durable if it has a directory. */
int backend_describe(struct conf *conf, const char *name, struct backend *backend_out,
                     struct dkv_error *err);
/* Gives the configuration from which storage_load loads it. Secrets come from `conf`. */
struct conf *backend_configure(struct conf *conf, const struct backend *backend);
/* Adds what store/ and the sections of dkv.conf show, because releases up to 0.5 record nothing. */
void backend_discover(struct conf *conf, struct fs *fs, struct backend_list *list);

static inline bool backend_has_folder(const struct backend *backend)
{
    return backend->folder_option[0] != '\0';
}

/* Both return their last argument. The label is for messages. */
char *backend_folder(const char *data_dir, const struct backend *backend, char path_out[PATH_MAX]);
char *backend_label(const char *data_dir, const struct backend *backend,
                    char label_out[BACKEND_LABEL_SIZE]);
/* Gives the paths of its files with values, as many as fit a message; DKV_ENOENT if there is none.
 * With `needed`, it leaves out what holds one of those paths, and the files of an open store. */
int backend_list_files(const char *data_dir, const struct backend *backend,
                       const char *const *needed, char names_out[PATH_MAX]);
/* Whether it has a directory, and no such file. */
bool backend_is_gone(const char *data_dir, const struct backend *backend);
/* Whether it has a directory that a running node uses. */
bool backend_is_in_use(const char *data_dir, const struct backend *backend);
/* Of a third-party plugin, every file in the directory counts. */
bool backend_has_known_files(const struct backend *backend);
/* Fails if permissions keep this user from opening it. It must have a directory. */
int backend_check_files(const char *data_dir, const struct backend *backend, struct dkv_error *err);
/* Adds the stores in `path` and in the directories above it, which release 0.6 has not recorded. */
void backend_discover_above(const char *data_dir, const char *path, struct backend_list *list);
/* Whether removing `folder` would remove one of the paths, which end with NULL. */
bool backend_folder_holds(const char *folder, const char *const *paths);
bool backend_is_same_path(const char *path, const char *other_path);
/* Two names of a directory are the same. Those of a server are not. */
bool backend_is_same(const char *data_dir, const struct backend *a, const struct backend *b);

/* NULL if the list lacks it. */
struct backend *backend_find(const char *data_dir, struct backend_list *list,
                             const struct backend *backend);
/* Does nothing if the list has it, or is full. */
void backend_add(const char *data_dir, struct backend_list *list, const struct backend *backend);

#endif
