/* Verifies the pages that a write transaction is about to change, before LMDB sees them.
 *
 * LMDB copies a page to the heap and moves its nodes by the sizes that it finds there.  A wrong one
 * corrupts the heap, which no guard can undo.  And a write next to a damaged key could hide that
 * key from the check of a miss.
 *
 * Both functions return false for damage.  The caller holds a guard. */
#ifndef LMDB_PREFLIGHT_H
#define LMDB_PREFLIGHT_H

#include "storage/lmdb/order.h"
#include "view.h"

/* The changes are sorted.  It also sets their `leaf_bytes` and `is_past_end`. */
bool preflight_changes(const struct view *view, unsigned content, struct change *changes,
                       size_t count);
bool preflight_clear(const struct view *view, unsigned content);

#endif
