/* Reads at a revision, and waiting for revisions.
 *
 * The operations follow the contract of op.h, on the thread of the service.  Those that read may fail
 * as the ones of keys.h do, and with SERVICE_ECOMPACTED, SERVICE_EREPLACED or HISTORY_EFETCHING. */
#ifndef SERVICE_READ_REVISIONS_H
#define SERVICE_READ_REVISIONS_H

#include "base/buf.h"
#include "kv/txn.h"
#include "history/history.h"
#include "service/barrier.h"

enum {
    SERVICE_ECOMPACTED = HISTORY_ECOMPACTED, /* service_oldest_revision says what is left. */
    SERVICE_EREPLACED = HISTORY_EREPLACED /* A snapshot replaces the content; ask another node. */
};

/* --- the history; none of these waits --- */

struct history *service_history(const struct service *service);
uint64_t service_newest_revision(const struct service *service); /* `visible` */
uint64_t service_oldest_revision(const struct service *service); /* in files or window */
/* Whether the node has all changes after it: DKV_OK, SERVICE_ECOMPACTED or HISTORY_EFETCHING. */
int service_check_reach(const struct service *service, uint64_t revision);
/* What the newest COMPACT stored, or 0.  It is never behind service_newest_revision. */
uint64_t service_compacted_revision(const struct service *service);
/* What etcd's headers name for an applied revision: the last change of a key, unless that is later. */
uint64_t service_header_revision(const struct service *service, uint64_t revision);
/* The newest revision if no key has changed after this one, which then needs no history. */
uint64_t service_skip_unchanged(const struct service *service, uint64_t revision);
/* Whether etcd's clients may be given the newest revision: the node has shown no later one, and a
 * watch can begin with it.  That takes a moment after a start, a snapshot or a restore. */
bool service_is_settled(const struct service *service);
/* The same for a revision that a read has chosen. */
bool service_may_show(const struct service *service, uint64_t revision);

/* Caller-owned.  Look at the window after service_listen, because only later moves are reported. */
struct service_listener {
    struct list link;
    /* `visible` has moved, or the window was closed or reset.  It runs at most once in a pass of the
     * thread's loop, before the answers are flushed, and may add and remove listeners. */
    void (*moved)(struct service_listener *listener);
};

/* A thread without listeners is not woken, so listen only while somebody waits. */
void service_listen(struct service *service, struct service_listener *listener);
void service_unlisten(struct service *service, struct service_listener *listener);

/* --- choosing a revision --- */

/* Pins the newest revision, so that it and all later ones stay readable until service_unpin or
 * service_op_close.  A write calls it before its proposal if its answer needs the state before it. */
void service_pin(struct service_op *op);
void service_unpin(struct service_op *op); /* fine without a pin */

/* service_await_readable for a read at `revision`; 0 means the newest, which op->revision then has.
 * The revision is pinned.  If this node has not reached it, even a stale read waits for a barrier
 * before it fails with SERVICE_EFUTURE. */
void service_await_revision(struct service_op *op, uint64_t revision,
                            enum service_consistency consistency, service_done_fn *done);

/* The same for a read that shows users' keys.  A linearizable one of the present gets a revision at
 * which its scope has no key whose TTL had passed.  If it has to end such keys, it may also fail as
 * a write does. */
void service_await_keys(struct service_op *op, const struct service_scope *scope, uint64_t revision,
                        enum service_consistency consistency, service_done_fn *done);

/* Waits until this node has applied a revision that is known to be committed, such as that of a
 * write.  DKV_EUNCERTAIN: not within the request timeout, or the node is stopping. */
void service_await_applied(struct service_op *op, uint64_t revision, service_done_fn *done);
/* Waits in the same way for service_is_settled, or fails at once with SERVICE_EREBUILDING.
 * DKV_ECANCELED: the node is stopping. */
void service_await_settled(struct service_op *op, service_done_fn *done);

/* --- reading; the caller has checked the rights, and the revision is at most the newest --- */

/* One key, which is borrowed until done(), and may be an own key (kv_key_is_own).  Revision 0 reads
 * what the storage has now.  The past of a lease says whether it existed, but not its deadline.
 * DKV_OK: op->record is valid until done() returns or, unlike after service_get, starts a read.
 * DKV_ENOENT: there was no such key. */
void service_read_key(struct service_op *op, struct dkv_slice key, uint64_t revision,
                      service_done_fn *done);

/* Keys in byte order, read in pieces, one in each turn.  The caller owns the struct, which starts
 * zeroed, keeps it until release(), and then calls service_range_fini. */
struct service_range {
    struct kv_range keys;  /* borrowed; of any kind */
    bool is_own;           /* `keys` are own keys; otherwise they are users' keys only */
    bool is_reverse;       /* The greatest key comes first, and "after" means below. */
    uint64_t revision;     /* 0: each piece shows the storage as it is then */
    bool keys_only;        /* item() gets records with empty values */
    bool stays_compressed; /* item() gets values as they are stored */
    uint64_t expected;     /* how many items the caller will look at; 0 if it does not know */
    /* Key and record are borrowed until it returns.  False declines this item and ends the
     * operation.  It never runs inside the storage's call, and what it was given stays true if the
     * operation fails later. */
    bool (*item)(struct service_range *range, struct dkv_slice key, const struct kv_record *record);

    /* In: the range begins after this key, if it is not empty.  Out: the last key that item() took,
     * so that the same struct can be read again for the rest. */
    struct buf after;
    bool has_more; /* out: item() has declined one */

    struct range_state *state; /* the service's own */
};

/* SERVICE_EUNORDERED: the storage cannot list in the wanted order.  done() may start the next read. */
void service_read_range(struct service_op *op, struct service_range *range, service_done_fn *done);
void service_range_fini(struct service_range *range);

#endif
