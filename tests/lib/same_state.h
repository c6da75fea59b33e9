/* Compares the fields of two states, whose padding may differ. Pure. */
#ifndef TESTS_LIB_SAME_STATE_H
#define TESTS_LIB_SAME_STATE_H

#include "kv/state.h"

static inline bool kv_states_are_equal(const struct kv_state *a, const struct kv_state *b)
{
#define SAME(field) (a->field == b->field)
    return SAME(index) && SAME(term) && SAME(digest.low) && SAME(digest.high) && SAME(keys) &&
           SAME(is_v2) && SAME(needs_version_4) && SAME(large) && SAME(base) && SAME(clock_ms) &&
           SAME(compacted) && SAME(forgotten) && SAME(changed) && SAME(leases) &&
           SAME(attachments) && SAME(receipts) && SAME(needs_version_5) && SAME(time_ms) &&
           SAME(has_time) && SAME(has_transactions) && SAME(leap_from_ms) && SAME(leap_to_ms) &&
           SAME(version_5_since) && SAME(purged) && SAME(needs_version_6) &&
           SAME(version_7_since_ms) && SAME(key_revision) && SAME(needs_version_8) &&
           SAME(needs_version_9) && SAME(downtime_ms) && SAME(readings.ttl_clock_ms) &&
           SAME(readings.count) && SAME(inline_leases) && SAME(first_deadline_ms) &&
           SAME(record_bytes);
#undef SAME
}

#endif
