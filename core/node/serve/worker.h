/* A thread that serves REST and reads the storage; writes and barriers go to the raft thread. */
#ifndef NODE_SERVE_WORKER_H
#define NODE_SERVE_WORKER_H

#include "base/mailbox.h"
#include "node/serve/rest.h"

struct worker;

struct worker_config {
    const struct settings *settings;
    struct rest_limits limits;
    struct dkv_store *store;
    atomic_int *storage_verdict;
    struct history *history;
    const struct node_header *header;
    struct dkv_transport *transport, *peer_transport, *etcd_transport;
    const struct etcd_module *etcd_module;
    struct mailbox *to_raft; /* of struct request */
    struct access_board *access;
    int number; /* from 1 */
    uint32_t connections_max;
    void *ctx;
    void (*node_view)(void *ctx, struct node_view *view_out); /* any thread */
    void (*members)(void *ctx, struct cluster_view *view_out);
    void (*stats)(void *ctx, struct node_stats *stats_out);
};

/* Listens when it returns.  DKV_EUNAVAIL: an address is in use. */
int worker_open(const struct worker_config *config, struct worker **worker_out,
                struct dkv_error *err);
/* Raft thread, until worker_halt. */
void worker_set_limits(struct worker *worker, const struct rest_limits *limits);
void worker_history_moved(struct worker *worker); /* wakes it only if it follows the window */
void worker_drain(struct worker *worker); /* stops accepting, finishes what is there; once */
bool worker_is_drained(const struct worker *worker);
/* Raft thread: when it returns the worker asks for nothing more. */
void worker_halt(struct worker *worker);
/* Halted before, and everything given back: its clients still get their answers. */
void worker_close(struct worker **worker);

#endif
