/* Who may use a file or a directory. */
#ifndef CLI_EXPORT_PERMISSIONS_H
#define CLI_EXPORT_PERMISSIONS_H

#include <stdbool.h>
#include <sys/types.h>

/* Gives an open file or directory the owner, group, mode, ACLs and SELinux label of another of its
 * type, and the bits of `added`.  False with errno. */
bool permissions_copy(int from, int to, mode_t added);

#endif
