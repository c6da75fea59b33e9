/* Private to core/service: where values change between the clients' form and the stored one. */
#ifndef SERVICE_VALUES_H
#define SERVICE_VALUES_H

#include "base/list.h"
#include "kv/changes.h"
#include "kv/value.h"

struct service;
struct service_op;

struct service_values {
    struct compressor compressor;
    /* Writes have their own queues and budget, so that they do not wait for lists, nor short ones for
     * a backlog of long ones. */
    struct list short_writes, long_writes;
    size_t turn_work;
    struct kv_decompressor stored, old, new;
};

/* Compresses op->write.command, in this turn or a later one, and hands the write to the node. */
void values__submit_write(struct service_op *op);
void values__turn(struct service *service);
void values__cancel(struct service *service);
void values__free(struct service *service);

/* Each of these makes a value plain, which is then valid until the next call of the same function.
 * A corrupted record of the storage gives DKV_ECORRUPT, and one of the history HISTORY_EFETCHING.
 * Both start the repair. */
int values__decompress_stored(struct service *service, struct kv_record *record);
int values__decompress_old(struct service *service, struct kv_change *change);
int values__decompress_new(struct service *service, struct kv_change *change);

#endif
