/* A thread that serves REST and reads the storage; writes and barriers go to the raft thread. */
#ifndef NODE_SERVE_WORKER_H
#define NODE_SERVE_WORKER_H

#include "node/serve/rest.h"

struct worker;

/* Listens when it returns.  The worker supplies config->base and config->origin itself, and the ops
 * are called on its thread.  Numbers begin at 1.  DKV_EUNAVAIL: an address is in use. */
int worker_open(const struct rest_config *config, int number, struct worker **worker_out,
                struct dkv_error *err);
/* Raft thread, until worker_halt. */
void worker_set_limits(struct worker *worker, const struct rest_limits *limits);
void worker_history_moved(struct worker *worker); /* wakes it only if it follows the window */
void worker_drain(struct worker *worker); /* stops accepting, finishes what is there; once */
bool worker_is_drained(const struct worker *worker);
/* Raft thread: when it returns the worker asks it for nothing more. */
void worker_halt(struct worker *worker);
/* On the thread of the worker that has this origin. */
bool worker_has_halted(const struct request_origin *origin);
/* Halted before, and everything given back: its clients still get their answers. */
void worker_close(struct worker **worker);

#endif
