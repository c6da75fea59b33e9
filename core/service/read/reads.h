/* Private to core/service: reads that the storage answers later.
 *
 * A storage that waits for a server may answer late or never.  Its reads have a deadline, which it keeps by
 * itself.  Who does not keep it is not waited for: the client gets an answer, and the op stays until the
 * storage has given it back.  Reads of a storage that hangs are refused at once as soon as some wait, so that
 * they do not take the places of writes, which other nodes can carry out.  Lists may be slow where single keys
 * are not, so each kind only waits for its own. */
#ifndef SERVICE_READ_READS_H
#define SERVICE_READ_READS_H

#include "base/buf.h"
#include "service/private.h"

static inline struct dkv_slice reads_slice(const struct buf *bytes)
{
    return (struct dkv_slice){bytes->data, bytes->len};
}

/* Names the key of a point read, which is borrowed until the operation ends. */
static inline void reads_set_key(struct service_op *op, struct dkv_slice key)
{
    op->key = key;
    op->seen_keys = (struct kv_range){.kind = KV_RANGE_KEY, .key = key};
}

/* False: the client has left, and the operation has failed. */
bool reads_have_client(struct service_op *op);
/* False: the storage hangs, and the operation has failed. */
bool reads_may_begin(struct service_op *op);
/* For dkv_op.deadline_ms: when nobody waits for the answer any more. */
uint64_t reads_deadline_ms(const struct service_op *op);
/* The storage has answered DKV_PENDING.  The op is held until reads_end. */
void reads_wait(struct service_op *op);
/* In the storage's done().  False: the operation has ended already, and the op may be gone. */
bool reads_end(struct service_op *op);
/* The same for a held op that the storage has answered at once. */
bool reads_unhold(struct service_op *op);

/* Sets the revision of a read; 0 reads the storage as it is. */
void reads_begin_past(struct service_op *op, uint64_t revision);
/* Whether window or files reach the revision: DKV_OK with the window's epoch, or the read's error. */
int reads_check_past(const struct service_op *op, uint64_t *epoch_out, bool *is_on_disk_out);
/* Before each call of the storage by such a read.  False: the operation has failed, or retry() runs
 * in a later turn. */
bool reads_prepare_past(struct service_op *op, void (*retry)(struct service_op *op));
/* A piece is a row of these, each followed by the bytes of its key and value. */
struct piece_item {
    struct dkv_slice key;
    struct kv_record record;
};

void reads_piece_add(struct buf *piece, struct dkv_slice key, const struct kv_record *record);
/* The item borrows from the piece.  False at its end. */
bool reads_piece_next(const struct buf *piece, size_t *offset, struct piece_item *item_out);

/* service_read_range within an operation that has begun and has its turn. */
void reads_range_now(struct service_op *op, struct service_range *range);

/* Ends a list or a count with the storage's status. */
void reads_finish_list(struct service_op *op, int status);

/* Goes on with a service_get as a read at the newest visible revision. */
void reads_get_visible(struct service_op *op);

#endif
