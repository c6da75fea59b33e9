/* One client request in the service, and how its operations end.
 *
 * The front end owns the memory and usually embeds it in its own request, so the service allocates
 * nothing for a get or a write.  All calls happen on the thread of the service.
 *
 *   1. service_op_init, then service_admit and the other checks of rights.h.
 *   2. Operations, one at a time.  Each ends with exactly one done(op, status), possibly before its
 *      function returns.  An operation also ends if the client has left: a proposed write still
 *      takes effect.
 *   3. service_op_close.  The memory stays in use until the front end's release() is called,
 *      because a storage that has missed its deadline may still write to it. */
#ifndef SERVICE_OP_H
#define SERVICE_OP_H

#include "access/rule.h"
#include "base/buf.h"
#include "base/status.h"
#include "history/history.h"
#include "kv/lease.h"
#include "kv/txn.h"
#include "service/service.h"

struct access_token;
struct service_op;

typedef void service_done_fn(struct service_op *op, int status);

enum service_credentials_kind {
    CREDENTIALS_NONE,
    CREDENTIALS_MALFORMED, /* The client sent something that is no bearer token. */
    CREDENTIALS_TOKEN,
    CREDENTIALS_CERTIFICATE
};

/* The strings are borrowed until control returns to the front end. */
struct service_credentials {
    enum service_credentials_kind kind;
    struct dkv_slice secret; /* for TOKEN; empty for MALFORMED */
    const char *certificate; /* the verified name for CERTIFICATE; "" for NONE */
    const char *common_name; /* of that certificate; NULL if the transport does not say */
    /* As in etcd, a certificate that names no user counts as a user without roles. */
    bool is_always_user;
};

/* What the service asks a front end about a request.  It asks again each time, because the
 * connection may close and a certificate may be revoked while an operation waits. */
struct service_front_end {
    struct service_credentials (*credentials)(const struct service_op *op);
    const char *(*peer)(const struct service_op *op); /* the client's address, for the log */
    /* Optional: identifies a connection that carries many requests at once; NULL for any other. */
    const void *(*connection)(const struct service_op *op);
    bool (*is_connected)(const struct service_op *op);
    uint64_t (*age_us)(const struct service_op *op); /* NULL: only those who wait for it time out */
    /* Gives back the op and all that its operations borrowed. */
    void (*release)(struct service_op *op);
    /* Called around a long wait: the request is no longer in flight, and its age restarts.  Only the
     * first call may return false, if too many requests wait. */
    bool (*park)(struct service_op *op);
    /* Its writes treat the keys of etcd's locks as any others, because etcd does. */
    bool overwrites_candidates;
};

enum service_denial_reason {
    DENIED_TO_ALL,    /* The request did not say what it needs. */
    DENIED_ANY_KEY,   /* The token has `right` on no key. */
    DENIED_KEY,       /* It lacks `right` on the key `subject`. */
    DENIED_PREFIX,    /* It lacks `right` on some keys that begin with `subject`. */
    DENIED_MEANWHILE, /* It has lost a right during a wait. */
    DENIED_TOKEN,     /* It may not manage the token named `subject`. */
    DENIED_BACKUP,    /* It may not read or list some keys, which a backup would show. */
    DENIED_RESTORE,   /* It may not write some keys, which a restore would replace. */
    DENIED_ALL_TOKENS /* It expires or is denied keys, so it may not replace all tokens. */
};

struct service_denial {
    enum service_denial_reason reason;
    enum access_right right;
    struct dkv_slice subject; /* its beginning, in `bytes` */
    bool is_for_user;
    char bytes[100];
};

/* The service's own, for the operations of revisions.h. */
struct service_past {
    bool needs_revision;  /* A get has found a record that is not visible yet, or may be expired. */
    uint64_t revision;    /* that is read or awaited */
    uint64_t epoch;       /* of the history window, when the storage was asked */
    uint64_t index_until; /* the newest revision when the read began */
    void (*proceed)(struct service_op *op);
    struct history_pin pin;
    bool is_pinned, is_own;
    struct kv_record record;
    struct buf value; /* of the record */
};

/* The keys that a read is going to show.  All is borrowed. */
struct service_scope {
    const struct kv_txn *txn; /* Unless it is NULL, it has the ranges, and the rest is unused. */
    struct kv_range keys;
    struct dkv_slice after; /* as in a list */
    bool is_reverse;
};

/* The service's own, for read/expired.h. */
struct service_expired {
    struct service_scope scope;
    service_done_fn *done;
    struct expired_search *search;
    bool is_exact; /* The request has met an expired key, so it allows the leader no lag. */
};

/* The service's own, for service__loop. */
struct service_loop {
    bool is_running, is_due;
};

/* What a proposal counts against its client's max_writes. */
struct service_cost {
    uint32_t writes;
    struct dkv_slice deleted_key; /* Unless it is empty, the proposal writes nothing else. */
    bool is_unlock;               /* The client has asked for this delete as an unlock. */
    bool is_conditional;
    uint64_t revoked_lease; /* Unless it is 0, the proposal writes nothing else. */
};

struct service_limit {
    /* Results with SERVICE_ERATE_LIMITED. */
    uint32_t max_writes;
    uint64_t wait_us;

    /* The service's own. */
    bool has_passed, is_flood;
    struct service_cost cost;
    service_done_fn *done; /* of the write, while its key is read */
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
};

struct service_op {
    struct service *service;
    /* The front end sets this before the first operation if the request may change something. */
    bool is_write;
    /* It clears this if a refusal cannot wait for service_confirm_refusal. */
    bool may_catch_up;

    /* Results; each operation says which it sets. */
    struct service_denial denial;
    struct service_limit limit;
    const struct kv_record *record;
    uint64_t revision;     /* A read shows all changes up to this one. */
    bool is_stale;         /* The read had no barrier; then the next two are valid. */
    uint64_t stale_index;  /* `revision`, or that of a newer record that was shown */
    uint64_t stale_age_us; /* since the last contact with the leader; UINT64_MAX: never */

    /* The rest is the service's own. */
    const struct service_front_end *front_end;
    struct list link;      /* in the queue of deferred operations, or of pending reads */
    service_done_fn *done; /* NULL while no operation runs */
    void (*proceed)(struct service_op *op); /* after the barrier, or in a later turn */
    void *query;                            /* the struct service_range that is read */
    void *compound; /* the transaction or lease request whose operations run in turn */
    struct dkv_slice key;
    bool is_list;
    bool is_held; /* by the storage */
    bool is_closed;
    bool is_cleanup; /* while it is deferred */
    uint64_t read_since_us;

    bool is_free;                      /* The request needs no authentication. */
    const struct access_token *caller; /* valid as long as the guard has `caller_version` */
    uint64_t caller_version;
    int64_t caller_expires_s;  /* of its token or JWT; 0: never */
    bool tokens_changed;       /* since admission; each operation then checks its keys again */
    uint64_t tokens_revision;  /* of the table in which the caller was found; 0: in none */
    unsigned rights;           /* those that were checked */
    struct kv_range seen_keys; /* those for which read or list was checked */
    int refusal;               /* that is being confirmed */
    service_done_fn *confirmed;

    struct request_write write;
    struct request_barrier barrier;
    struct kv_get get;
    struct service_past past;
    struct service_expired expired;
};

/* Sets only the few fields that every request needs, because the struct is large. */
void service_op_init(struct service_op *op, struct service *service,
                     const struct service_front_end *front_end);
/* No operation may be running.  release() follows, usually before this returns. */
void service_op_close(struct service_op *op);
/* Whether the request timeout has passed, and the grace that a slow cluster adds. */
bool service_op_is_overdue(const struct service_op *op);
/* A request that has lain unread for so long must not begin, because its client has moved on. */
uint64_t service_stall_max_us(const struct service *service);
/* Whether the request has failed only for old tokens, and should begin again after a barrier. */
bool service_awaits_tokens(const struct service_op *op, int status);

/* Ends with DKV_OK in a later turn of the loop, for a front end that has expensive work to do.
 * DKV_ENOMEM: the request timeout passed in the queue.  DKV_ECANCELED: the node is stopping. */
void service_defer(struct service_op *op, service_done_fn *done);
/* The same without the timeout, for work that remains when the request's outcome is decided. */
void service_defer_cleanup(struct service_op *op, service_done_fn *done);
/* Spends the budget of this turn, so that other expensive operations wait for the next one. */
void service_fill_turn(struct service *service);
/* Spends a part of it, in the unit of base/budget.h. */
void service_spend(struct service *service, size_t work);
bool service_is_turn_full(const struct service *service);

#endif
