/* A job thread for the blocking jobs of one serving thread.  All calls, and each job's done(),
 * happen on the serving thread. */
#ifndef NODE_SERVE_OFFLOAD_H
#define NODE_SERVE_OFFLOAD_H

#include "base/env.h"

struct event_base;
struct offload;

/* Starts a thread of that name if *offload is NULL, and returns false if the system has no thread
 * or descriptor for it.  The caller limits the number of its jobs. */
bool offload_submit(struct offload **offload, struct event_base *base, const char *name,
                    struct env_job *job);
/* Lets the job under way finish, and drops all that are not done. */
void offload_close(struct offload **offload);

#endif
