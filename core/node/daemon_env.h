/* struct env bound to the real world: clocks, the kernel's randomness, and a thread for each job
 * queue.  Finished jobs come back through one mailbox that the raft loop drains. */
#ifndef NODE_DAEMON_ENV_H
#define NODE_DAEMON_ENV_H

#include "base/env.h"
#include "base/mailbox.h"

/* Borrows fs (may be NULL with --dev) and starts the threads. */
int daemon_env_open(struct fs *fs, struct env **env_out, struct dkv_error *err);
/* Lets the jobs under way finish, joins the threads, and drops all that are not done. */
void daemon_env_close(struct env **env);

/* Raft thread: the mailbox of finished jobs, for sleeping on and for job_thread_complete. */
struct mailbox *daemon_env_mailbox(struct env *env);

#endif
