/* Private to core/api/native: the body of POST /txn as a transaction of the service. */
#ifndef API_NATIVE_TXN_BODY_H
#define API_NATIVE_TXN_BODY_H

#include "api/rest/fields.h"
#include "service/read/bounds.h"
#include "service/txn/txn.h"

enum { TXN_PAGE_ITEMS = 1000 };

/* Zero-initialised is empty.  The transaction borrows from it. */
struct txn_body {
    json_t *json;
    struct kv_condition *conditions;
    struct kv_txn_op *ops; /* those of `then`, followed by those of `else` */
    size_t condition_count, then_count, op_count;
    struct op_pair *pairs;         /* NULL, or one for each of `ops` */
    struct service_bounds *bounds; /* the same */
    /* NULL, or `ops` before a default limit was lifted. `request` is then the block of these. */
    struct kv_txn_op *request_ops;
    struct kv_txn_block request;
};

/* Sets txn->txn.block; the idempotency key must be set already.  False: it has answered and freed
 * the call. */
bool txn_body_read(struct call *call, struct txn_body *body, struct service_txn *txn);
void txn_body_fini(struct txn_body *body);

/* Where in the body the service's status comes from, such as then[2].put.key; NULL if it does not
 * come from one place. */
const char *txn_body_place(const struct txn_body *body, const struct service_txn *txn, int status,
                           char text[FIELDS_PLACE_SIZE]);

#endif
