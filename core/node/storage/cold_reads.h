/* A decorator that keeps reads which wait for the disk off the event loops.
 *
 * A reader calls the storage directly, since a thread would only slow down data that is in memory.
 * When such calls block, it turns cold: its gets and scans are DKV_PENDING, and run on a pool of
 * threads until they no longer block there.  A storage that answers gets later is left to itself.
 *
 * Unlike in dkv/storage.h, a pending scan of users' keys is several scans in key order, so batches may
 * be applied between them.  The history corrects that, as it does between the pieces of a range.  A
 * restore between them is DKV_EUNAVAIL.  The daemon's own keys are small, and are read without a
 * revision, so their scans stay atomic. */
#ifndef NODE_STORAGE_COLD_READS_H
#define NODE_STORAGE_COLD_READS_H

#include "dkv/storage.h"
#include "overload/pressure.h"

/* Borrows both, and close() leaves `inner` open. */
struct dkv_store *cold_reads_wrap(struct dkv_store *inner, const struct pressure *pressure);
/* Ends the threads: after the readers are closed, and before `inner` is.  The decorator itself is
 * closed last, because operations that end with `inner` may still call it. */
void cold_reads_stop(struct dkv_store *store);

#endif
