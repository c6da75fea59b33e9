/* Operations on keys: get, list, count and write.
 *
 * They follow the contract of op.h, on the thread of the service.  Each asserts that its right was
 * checked (rights.h).  Reads begin as service_await_readable does, and borrow their arguments until
 * release().  They may also fail with SERVICE_EAWAY, SERVICE_EGONE, or as service_defer does. */
#ifndef SERVICE_KEYS_H
#define SERVICE_KEYS_H

#include "base/buf.h"
#include "service/barrier.h"

/* DKV_OK: op->record is valid until done() returns.  done() then runs inside the storage's call,
 * which saves a copy of the value, so it cannot start another operation on this op.
 * DKV_ENOENT: there is no such key. */
void service_get(struct service_op *op, struct dkv_slice key, enum service_consistency consistency,
                 service_done_fn *done);

/* Proposes a copy of the command.  With DKV_OK, service_write_result says what it did.
 * The front end has refused a client's key that is empty, longer than service_key_max or begins
 * with a zero byte, and a value longer than service_value_max. */
void service_write(struct service_op *op, const struct kv_command *command, service_done_fn *done);

static inline const struct kv_result *service_write_result(const struct service_op *op)
{
    return &op->write.result;
}

/* One page of keys in byte order.  It ends after `limit` items or about 1 MiB.  The front end owns
 * the struct, which starts zeroed, and calls service_list_fini in release(). */
struct service_list {
    struct buf prefix;
    struct buf after; /* exclusive; the service changes it */
    uint64_t limit;
    bool keys_only; /* Values need no right, and must not be shown. */
    /* Key and record are borrowed until it returns.  Items count only if the status is DKV_OK. */
    void (*item)(struct service_list *list, struct dkv_slice key, const struct kv_record *record);

    /* Results. */
    bool has_more;
    struct buf last; /* the last key of the page */

    /* The service's own. */
    struct service_op *op;
    struct kv_list scan;
    uint64_t count, bytes;
    uint64_t fetched; /* bytes of values that this scan has fetched but not shown */
    bool is_cut;      /* Another scan must read the rest of the page. */
};

/* May fail with SERVICE_EUNORDERED. */
void service_list(struct service_op *op, struct service_list *list,
                  enum service_consistency consistency, service_done_fn *done);
void service_list_fini(struct service_list *list);

/* The number of keys with a prefix.  It is owned like a struct service_list. */
struct service_count {
    struct buf prefix;

    /* Results. */
    uint64_t count;
    uint64_t newest; /* the highest revision among these keys */

    /* The service's own. */
    struct service_op *op;
    struct kv_summary summary;
    struct kv_list scan;
    struct buf last;        /* The next scan begins after this key. */
    uint64_t page, fetched; /* keys and bytes of this scan */
    bool is_page_full;
};

/* May fail with SERVICE_EUNORDERED. */
void service_count(struct service_op *op, struct service_count *count,
                   enum service_consistency consistency, service_done_fn *done);
void service_count_fini(struct service_count *count);

#endif
