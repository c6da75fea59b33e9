/* Empty files that keep a starting node closed. AUTH exists while authentication is enabled, which is
 * replicated state that the node may have to replay or fetch first. CLOSED exists from the time that
 * the node has demanded tokens until access.mode says off.
 *
 * On the Raft thread.  The struct must outlive the env's jobs. */
#ifndef DATADIR_AUTH_MARK_H
#define DATADIR_AUTH_MARK_H

#include "datadir/state_file.h"

struct auth_mark {
    bool is_set; /* As it was read, or last submitted. */
    struct state_file file;
};

/* Blocks.  `kind` is STATE_AUTH or STATE_CLOSED, and `fs` is NULL for a node without a data directory. */
void auth_mark_read(struct auth_mark *mark, const struct state_file_kind *kind, struct fs *fs);
/* Creates or removes the file in the background, if it differs.  Later calls retry a failure. */
void auth_mark_store(struct auth_mark *mark, struct env *env, bool is_set);

#endif
