/* REST on one event loop: the HTTP servers, the APIs, the service and a reader of the storage.  The raft thread
 * has one if threads.workers = 0, else each worker has. */
#ifndef NODE_SERVE_REST_H
#define NODE_SERVE_REST_H

#include "api/etcd/module.h"
#include "conf/settings.h"
#include "dkv/transport.h"
#include "overload/overload.h"
#include "service/backend.h"

struct rest;

/* What can change while it runs. */
struct rest_limits {
    uint64_t header_timeout_us, body_timeout_us, idle_timeout_us, write_timeout_us;
    uint64_t request_timeout_us, slow_request_us;
    uint64_t requests_in_flight_max, bytes_in_flight_max, pipelined_max;
    struct etcd_limits etcd;
    uint64_t etcd_progress_us;
    uint32_t key_max, value_max, txn_ops_max;
};

struct rest_config {
    const struct settings *settings;
    struct rest_limits limits;
    struct event_base *base;
    struct dkv_store *store;
    atomic_int *storage_verdict; /* then nothing of the store is shown any more */
    struct history *history;
    const struct node_header *header;
    struct dkv_transport *transport, *peer_transport; /* peer_transport: NULL without peers */
    struct dkv_transport *etcd_transport;
    const struct etcd_module *etcd_module; /* NULL without etcd.listen */
    const struct service_backend_ops *ops;
    struct access_board *access; /* borrowed */
    struct trust *trust;         /* borrowed; NULL if no transport has certificates */
    struct overload *overload;   /* borrowed */
    void *ctx;                   /* rest_ctx gives it back */
    /* Where the Raft thread returns requests.  NULL: Raft runs on this thread too. */
    struct request_origin *origin;
    bool serves_metrics; /* on metrics.listen, if that is set */
    uint32_t connections_max;
};

/* Does not listen yet. */
int rest_open(const struct rest_config *config, struct rest **rest_out, struct dkv_error *err);
/* DKV_EUNAVAIL: an address is in use. */
int rest_listen(struct rest *rest, struct dkv_error *err);
void rest_set_limits(struct rest *rest, const struct rest_limits *limits);
void rest_flush(struct rest *rest); /* at the end of the loop's turn */
/* Any thread: whether the loop must run when the history window moves. */
bool rest_follows_history(const struct rest *rest);
/* Stops accepting.  Any thread may then ask whether everything under way is answered. */
void rest_drain(struct rest *rest);
bool rest_is_drained(const struct rest *rest);
void rest_close(struct rest **rest); /* nothing may be pending in the backend */
void *rest_ctx(struct service_backend *backend);
struct request_origin *rest_origin(struct service_backend *backend);
/* Of the transports' certificates, in seconds since 1970; 0: there is none.  Each may be NULL. */
int64_t rest_first_expiry(struct dkv_transport *http, struct dkv_transport *peer,
                          struct dkv_transport *etcd);

#endif
