/* A thread that runs the blocking jobs of one serving thread, in the order of their submission.
 * All calls, and each job's done(), happen on the serving thread. */
#ifndef NODE_SERVE_OFFLOAD_H
#define NODE_SERVE_OFFLOAD_H

#include "base/env.h"

struct event_base;
struct offload;

int offload_open(struct event_base *base, struct offload **offload_out, struct dkv_error *err);
/* The caller limits the number of its jobs.  Each needs a drop(). */
void offload_submit(struct offload *offload, struct env_job *job);
/* Lets the job under way finish, and drops all that are not done. */
void offload_close(struct offload **offload);

#endif
