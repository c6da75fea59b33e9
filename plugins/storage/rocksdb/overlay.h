/* Writes that RocksDB refuses because its disk is full. They stay in a second database, in memory,
 * which reads consult first. Otherwise the node could apply nothing, and its linearizable reads
 * would wait. The Raft log keeps these writes until they are flushed. */
#ifndef ROCKSDB_OVERLAY_H
#define ROCKSDB_OVERLAY_H

#include "database.h"

/* These three need the store's write_lock. The first creates the overlay, which may block.
 * DKV_ENOSPC: the overlay has reached its limit. */
int overlay_write(struct database *database, rocksdb_writebatch_t *batch, bool may_wait,
                  struct dkv_error *err);
/* Writes all of it into `to`, which has the same files. */
int overlay_copy(struct database *database, struct database *to, struct dkv_error *err);
/* Moves all of it into its own database, and retires it. After an error nothing has changed. */
int overlay_drain(struct database *database, struct dkv_error *err);

/* The rest is for any thread, and does not block. */

/* NULL if there is none. Release it with store_release(), before the database. */
struct database *overlay_acquire(struct database *database);
uint64_t overlay_bytes(struct database *database);
/* Turns a value of the overlay into the key's. False: the key is deleted. */
bool overlay_decode(struct dkv_slice *value);
/* DKV_PENDING: the overlay does not know the key. */
int overlay_get(struct database *database, struct dkv_get *get);

#endif
