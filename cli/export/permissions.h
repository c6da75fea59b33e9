/* Who may use a directory. */
#ifndef CLI_EXPORT_PERMISSIONS_H
#define CLI_EXPORT_PERMISSIONS_H

#include <stdbool.h>

/* Gives an open directory the owner, group, mode, ACLs and SELinux label of another.  False with
 * errno. */
bool permissions_copy(int from, int to);

#endif
