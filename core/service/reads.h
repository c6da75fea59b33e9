/* Private to core/service: reads that the storage answers later.
 *
 * A storage that waits for a server may answer late or never.  Its reads have a deadline, which it keeps by
 * itself.  Who does not keep it is not waited for: the client gets an answer, and the op stays until the
 * storage has given it back.  Reads of a storage that hangs are refused at once as soon as some wait, so that
 * they do not take the places of writes, which other nodes can carry out.  Lists may be slow where single keys
 * are not, so each kind only waits for its own. */
#ifndef SERVICE_READS_H
#define SERVICE_READS_H

#include "base/buf.h"
#include "service/private.h"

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

/* Begins a list of keys, whose item() and done() are set.  True: it is over, with *status_out.  False: done()
 * follows, or the operation has failed. */
bool reads_list(struct service_op *op, struct kv_list *list, const struct buf *prefix,
                const struct buf *after, uint64_t limit, int *status_out);

/* Ends a list or a count with the storage's status. */
void reads_finish_list(struct service_op *op, int status);

#endif
