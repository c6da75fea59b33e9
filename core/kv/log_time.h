/* What the times in the log mean (docs/internals/decisions/0057-time-in-the-log.md).  Any thread.
 *
 * Times are milliseconds since 1970, and 0 is an unknown one.  A time below an earlier one corrects
 * a wrong clock, and makes all earlier times above it unknown.  So known times never fall. */
#ifndef KV_LOG_TIME_H
#define KV_LOG_TIME_H

#include "base/array.h"
#include "kv/state.h"
#include "kv/trailer.h"

/* A clock before 2020 was never set, and RFC 3339 ends with the year 9999. */
static inline bool kv_time_is_plausible(uint64_t time_ms)
{
    return time_ms >= UINT64_C(1577836800000) && time_ms < UINT64_C(253402300800000);
}

enum { KV_TIME_SKEW_MS = 1000 }; /* Right clocks differ by less. */

/* A smaller step back is the skew between two clocks, for which the log's time only pauses. */
static inline bool kv_time_steps_back(uint64_t from_ms, uint64_t to_ms)
{
    return to_ms != 0 && to_ms + KV_TIME_SKEW_MS < from_ms;
}

static inline uint64_t kv_state_time_ms(const struct kv_state *state)
{
    return state->has_time ? state->time_ms : 0;
}

/* What a member's clock showed when the TTL clock had the state's value; 0 if that is unknown.
 * For the member 0 it is the median.  Without readings, the log's last time stands for all. */
static inline uint64_t kv_state_ttl_time_ms(const struct kv_state *state, uint64_t member)
{
    if (state->readings.count == 0)
        return kv_state_time_ms(state);
    return kv_readings_time_ms(&state->readings, member, kv_state_ttl_clock_ms(state));
}

/* Follows the time of the next command.  True: it ends unknown or wrong times, so it counts as a
 * change. */
bool kv_state_take_time(struct kv_state *state, const struct kv_trailer *trailer);

/* The changes in (after, through] were made at this time.  An empty period says that its revision
 * had been reached by then. */
struct kv_period {
    uint64_t after, through;
    uint64_t time_ms;
};

/* Periods in the order of their revisions.  No two unknown ones are neighbours.  The owner sets
 * `after`, and frees `list.at`. */
struct kv_periods {
    uint64_t after; /* Of the periods up to this revision only the last time is kept. */
    ARRAY(struct kv_period) list;
    uint32_t unchanged; /* So many have stayed as they were since the owner has set this. */
};

/* Adds the part of a period that follows the last one, up to the revision `through`. */
void kv_periods_add(struct kv_periods *periods, struct kv_period period, uint64_t through);
/* Makes the times above this one unknown. */
void kv_periods_correct(struct kv_periods *periods, uint64_t time_ms);
/* The position of the first period that ends after the revision, or their count. */
size_t kv_periods_find(const struct kv_periods *periods, uint64_t revision);
/* The last period whose time is known and at most this one, or NULL.  Borrowed. */
const struct kv_period *kv_periods_at(const struct kv_periods *periods, uint64_t time_ms);
/* The earliest known time from a position on, or 0. */
uint64_t kv_periods_first_ms(const struct kv_periods *periods, size_t position);

#endif
