/* Who may use a file or a directory. */
#ifndef CLI_EXPORT_PERMISSIONS_H
#define CLI_EXPORT_PERMISSIONS_H

#include <stdbool.h>
#include <sys/types.h>

/* Gives an open file to that owner if the caller may, which as a rule only root does.  Otherwise it
 * stays the caller's.  False with errno. */
bool permissions_offer(int fd, uid_t owner);
/* Gives an open file the owner, group, ACL and SELinux label of another, and those bits of its mode
 * that are in `kept`.  The owner is only offered.  False with errno. */
bool permissions_copy(int from, int to, mode_t kept);
/* Makes a folder with the permissions of `model`, the bits of `added`, and all rights for the owner.
 * One that can be reached only through `model` does without a group that the caller cannot give.
 * Returns the descriptor, or -1 with errno. */
int permissions_make_folder(int parent, const char *name, int model, mode_t added,
                            bool is_within_model);

/* The arguments of permissions_copy that open a new file no further than any file beside it. */
struct permissions_model {
    int fd; /* -1 if the folder is absent or has no files.  The caller closes it. */
    mode_t kept;
};

/* It ignores the manifest, which a user's chmod of * misses.  False with errno. */
bool permissions_find_model(int parent, const char *name, struct permissions_model *model_out);

#endif
