/* What the service needs from the node it speaks for: a table that core/node fills in, and that
 * tests fill in with a fake.
 *
 * One backend for each thread that serves clients; all calls and completions happen on that thread.
 * Requests are caller-owned, completions come exactly once and never before the call returns,
 * except that of a local barrier. */
#ifndef SERVICE_BACKEND_H
#define SERVICE_BACKEND_H

#include "access/guard.h"
#include "access/password.h"
#include "base/env.h"
#include "kv/reader.h"
#include "overload/pressure.h"
#include "replica/request.h"

struct node_stats;
struct history;
struct service_backend;
struct warning_list;

/* One call of access_password_derive, which is the work of its job. */
struct service_hash {
    struct env_job job;
    struct {
        char password[ACCESS_PASSWORD_MAX + 1], salt[ACCESS_SALT_LEN + 1];
    } input;
    bool is_derived;
    char secret[ACCESS_SECRET_LEN + 1];
};

struct service_backend_ops {
    void (*ask)(struct service_backend *backend, struct request *request);
    /* At once, from what the raft thread last published. */
    void (*node_view)(struct service_backend *backend, struct node_view *view_out);
    /* The members this node knows, itself among them; no indexes. */
    void (*members)(struct service_backend *backend, struct cluster_view *view_out);
    /* At once; on a worker they may be a few tenths of a second old. */
    void (*stats)(struct service_backend *backend, struct node_stats *stats_out);
    /* Appends those of the other members, which are as old as the stats.  May be NULL. */
    void (*add_peer_warnings)(struct service_backend *backend, struct warning_list *list);
};

struct service_backend {
    const struct service_backend_ops *ops;
    /* The service has no other clock and no other randomness, so that it runs in the simulator. */
    uint64_t (*now_us)(struct service_backend *backend); /* monotonic */
    int64_t (*wall_s)(struct service_backend *backend);  /* since 1970 */
    /* Gives up to 256 bytes that are fit for secrets. */
    void (*random)(struct service_backend *backend, void *bytes_out, size_t len);
    struct kv_reader *reader; /* of this thread */
    struct history *history;
    struct pressure_thread *pressure; /* of this thread */
    /* Runs the job's work() on one other thread, and then done() or drop() on this one.  After an
     * error nothing runs. */
    int (*offload)(struct service_backend *backend, struct env_job *job);
    const struct node_header *header;
    /* Set by the service, and read by any thread: when the history window moves, this thread's loop
     * must run and call service_follow_history. */
    atomic_bool follows_history;
    /* Asks the thread's loop to call service_turn soon, after what else is ready had its turn. */
    void (*turn_wanted)(struct service_backend *backend);
    /* Asks for calls of service_sweep, some times a second, until it says that nothing waits. */
    void (*sweep_wanted)(struct service_backend *backend);
    /* When the certificate that clients see expires, in seconds since 1970; 0: there is none. */
    int64_t (*certificate_expires)(struct service_backend *backend);
    /* Runs its job on another thread, one at a time.  False: there is no such thread.  May be NULL. */
    bool (*hash)(struct service_backend *backend, struct service_hash *hash);
    struct access_guard *guard; /* of this thread */
    uint32_t key_max;           /* bytes; the cluster's limits */
    uint32_t value_max;
    uint32_t txn_ops_max;        /* in one list */
    uint64_t request_timeout_us; /* of a request that is made of several writes, and of reads */
    uint64_t progress_us;        /* between the notices of watches with has_custom_progress */
    uint64_t idempotency_ttl_ms;
    size_t reads_max;      /* that may wait for a storage that is slow; the rest is for writes */
    size_t read_bytes_max; /* for the records of unfinished reads; 0: memory is not limited */
};

#endif
