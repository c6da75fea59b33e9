/* The keys of a prefix as the files of a directory.  Each function reads the keys of one revision
 * with a new cursor, returns an exit code, and has said why it failed. */
#ifndef CLI_EXPORT_DIRECTORY_H
#define CLI_EXPORT_DIRECTORY_H

#include "cli/export/swap.h"
#include "cli/plan/key_cursor.h"

struct export_summary {
    uint64_t revision;
    uint64_t count, leased; /* keys that are exported, and that are left out */
};

/* Finds out whether `swap->present` is an export of exactly these keys.  It writes nothing. */
int export_directory_compare(struct key_cursor keys, const struct swap *swap,
                             struct export_summary *summary_out, bool *is_equal_out);
/* Fills `swap->fresh`, and syncs it.  A prefix without keys is an error. */
int export_directory_write(struct key_cursor keys, const struct swap *swap,
                           struct export_summary *summary_out);

#endif
