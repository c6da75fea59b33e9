/* The compressed values (kv/value.h) of the history's changes.  Any thread.
 *
 * The machine copies an old value from the storage without decompressing it.  So a frame that was
 * corrupted there reaches the window, and a file whose checksums are right. */
#ifndef HISTORY_VALUE_H
#define HISTORY_VALUE_H

#include "history/history.h"
#include "kv/value.h"

/* kv_record_decompress for a record of a change with this revision.  A corrupted one gives
 * HISTORY_EFETCHING: the writer then drops that part of the history, and the peers are asked for it. */
int history_value_decompress(struct history *history, struct kv_decompressor *d, uint64_t revision,
                             struct kv_record *record);

#endif
