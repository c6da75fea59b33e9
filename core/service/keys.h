/* Operations on keys: get, list, count and write.
 *
 * They follow the contract of op.h, on the thread of the service.  Each asserts that its right was
 * checked (rights.h).  Reads begin as service_await_readable does, and borrow their arguments until
 * release().  They may also fail with SERVICE_EAWAY, SERVICE_EGONE, or as service_defer does. */
#ifndef SERVICE_KEYS_H
#define SERVICE_KEYS_H

#include "history/files.h"
#include "base/buf.h"
#include "base/status.h"
#include "service/read/bounds.h"
#include "service/read/read_count.h"

/* DKV_OK: op->record is valid until done() returns.  done() then runs inside the storage's call,
 * which saves a copy of the value, so it cannot start another operation on this op, except
 * those of expiry.h.  DKV_ENOENT: there is no such key. */
void service_get(struct service_op *op, struct dkv_slice key, enum service_consistency consistency,
                 service_done_fn *done);

/* The same at a revision above 0, with the errors of service_await_revision. */
void service_get_at(struct service_op *op, struct dkv_slice key, uint64_t revision,
                    enum service_consistency consistency, service_done_fn *done);

/* Whether a client may name this key: DKV_OK, or a SERVICE_EKEY_* of txn.h. */
int service_check_key(const struct service *service, struct dkv_slice key);
/* The same, or SERVICE_EVALUE_TOO_LONG.  It lets a front end check several writes before the first. */
int service_check_write(const struct service *service, struct dkv_slice key,
                        struct dkv_slice value);

/* Proposes a copy of the command, or fails as service_check_write does.  With DKV_OK,
 * service_write_result says what it did.  The key of a delete is borrowed until release().  A put
 * on a lock fails with SERVICE_ELOCK_HELD. */
void service_write(struct service_op *op, const struct kv_command *command, service_done_fn *done);

/* The limit of the document that has all tokens, users and roles. */
size_t service_tokens_max(const struct service *service);

static inline const struct kv_result *service_write_result(const struct service_op *op)
{
    return &op->write.result;
}

/* One page of keys in byte order.  It ends after `limit` items or about 1 MiB.  The front end owns
 * the struct, which starts zeroed, and calls service_list_fini in release(). */
struct service_list {
    struct buf prefix;
    struct service_bounds bounds;
    bool is_reverse;  /* The greatest key comes first. */
    struct buf after; /* exclusive, in the order of the page */
    /* If it is not empty, keys that contain it after the prefix are rolled up into common prefixes,
     * which end with its first occurrence.  Each is sorted and counted as one item. */
    struct buf separator;
    uint64_t revision; /* in: 0 for the newest; out: that of the page */
    uint64_t limit;
    bool keys_only; /* Values need no right, and must not be shown. */
    /* Key and record are borrowed until it returns.  Items count only if the status is DKV_OK. */
    void (*item)(struct service_list *list, struct dkv_slice key, const struct kv_record *record);
    void (*common_prefix)(struct service_list *list, struct dkv_slice prefix); /* likewise */
    bool is_full; /* item() may set it to end the page. */

    /* Results. */
    bool has_more;
    struct dkv_slice last; /* the last key or common prefix of the page */
    /* False if the newest revision was asked for and left the history window meanwhile.  The page
     * then shows at least all changes up to `revision`. */
    bool is_exact;

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    struct service_range range;
    uint64_t count, bytes;
    unsigned restarts;
    struct buf skipped; /* a common prefix that the range has still to seek past */
};

/* May fail with SERVICE_EUNORDERED, and for a given revision as service_await_revision does. */
void service_list(struct service_op *op, struct service_list *list,
                  enum service_consistency consistency, service_done_fn *done);
void service_list_fini(struct service_list *list);

/* The number of keys in a range.  It is owned like a struct service_list. */
struct service_count {
    struct buf prefix;
    struct service_bounds bounds;
    /* In: 0 counts the present.  Out: the revision at which all results hold. */
    uint64_t revision;
    bool checks_undo; /* It reads the values for that, and needs the right to. */

    /* Results. */
    uint64_t count;
    uint64_t newest;  /* the highest revision among these keys */
    bool is_undoable; /* This node's history could hold a delete of them all. */
    uint64_t leased;  /* keys; only with is_undoable */

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    bool is_present; /* The caller has named no revision. */
    struct history_delete_size size;
    struct kv_summary summary;
    struct service_range_count blocks;
    struct service_range range;
};

/* May fail as service_list does. */
void service_count(struct service_op *op, struct service_count *count,
                   enum service_consistency consistency, service_done_fn *done);
void service_count_fini(struct service_count *count);

#endif
