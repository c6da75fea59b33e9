/* Which keys the log may change differently when it is replayed over a storage that has lost
 * records. The log has no results, so an entry that reads a lost record may take another branch than
 * the one that its client was told. Part of kv_salvage_report; it blocks. */
#ifndef KV_FILES_SALVAGE_DOUBTS_H
#define KV_FILES_SALVAGE_DOUBTS_H

#include "kv/files/salvage_losses.h"
#include "kv/machine/lease_table.h"

/* The storage before the replay. All is borrowed. */
struct kv_doubts_start {
    const struct kv_salvage *salvage;
    const struct kv_losses *losses;
    const struct kv_lease_table *leases; /* that are kept */
    bool is_clock_estimated, are_revisions_estimated;
    uint64_t base;            /* as in kv_state */
    uint32_t value_bytes_max; /* No lost value was longer. */
};

/* Appends a line for each such key and lease. The error is that of reading the log or the storage,
 * or DKV_ECORRUPT for an entry that this version cannot decode. */
int kv_doubts_report(const struct kv_doubts_start *start, const struct kv_salvage_log *log,
                     struct buf *report);

#endif
