#include "kv/log_time.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "common/bisect.h"

/* A leap counts for as long as it is wide, because then real time has passed its end anyway. */
static void note_step(struct kv_state *state, uint64_t time_ms)
{
    uint64_t leap_ms = state->leap_to_ms - state->leap_from_ms;

    if (state->time_ms != 0 && time_ms - state->leap_to_ms >= leap_ms) {
        state->leap_from_ms = state->time_ms;
        state->leap_to_ms = time_ms;
    }
    state->time_ms = time_ms;
}

bool kv_state_take_time(struct kv_state *state, const struct kv_trailer *trailer)
{
    bool had_time = state->has_time;

    if (!trailer->has_time)
        return false;
    state->has_time = kv_time_is_plausible(trailer->time_ms);
    if (!state->has_time)
        return false;
    if (kv_time_steps_back(state->time_ms, trailer->time_ms)) {
        state->time_ms = state->leap_from_ms = state->leap_to_ms = trailer->time_ms;
        return true;
    }
    if (trailer->time_ms > state->time_ms)
        note_step(state, trailer->time_ms);
    return !had_time;
}

/* --- periods --- */

size_t kv_periods_find(const struct kv_periods *periods, uint64_t revision)
{
    size_t low = 0, high = periods->list.count;

    BISECT(low, high, middle, periods->list.at[middle].through <= revision);
    return low;
}

uint64_t kv_periods_first_ms(const struct kv_periods *periods, size_t position)
{
    for (size_t i = position; i < periods->list.count; i++) {
        if (periods->list.at[i].time_ms != 0)
            return periods->list.at[i].time_ms;
    }
    return 0;
}

static uint32_t count_until(const struct kv_periods *periods, uint64_t time_ms)
{
    uint32_t low = 0, high = periods->list.count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        uint64_t first_ms = kv_periods_first_ms(periods, middle);

        if (first_ms == 0 || first_ms > time_ms)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

const struct kv_period *kv_periods_at(const struct kv_periods *periods, uint64_t time_ms)
{
    uint32_t count = count_until(periods, time_ms);

    return count == 0 ? NULL : &periods->list.at[count - 1];
}

static struct kv_period last_of(const struct kv_periods *periods)
{
    if (periods->list.count == 0)
        return (struct kv_period){periods->after, periods->after, 0};
    return periods->list.at[periods->list.count - 1];
}

/* Makes the period the last one, at this position. */
static void put(struct kv_periods *periods, uint32_t position, struct kv_period period)
{
    dkv_assert(position <= periods->list.count && period.after <= period.through);
    periods->list.count = position;
    if (periods->unchanged > position)
        periods->unchanged = position;
    if (period.time_ms != 0 || period.after < period.through)
        ARRAY_PUSH(&periods->list, period);
}

void kv_periods_correct(struct kv_periods *periods, uint64_t time_ms)
{
    struct kv_period last = last_of(periods);
    uint32_t kept;

    if (time_ms == 0 || (last.time_ms != 0 && last.time_ms <= time_ms))
        return;
    kept = count_until(periods, time_ms);
    if (kept < periods->list.count)
        put(periods, kept, (struct kv_period){periods->list.at[kept].after, last.through, 0});
}

static void append(struct kv_periods *periods, struct kv_period period)
{
    struct kv_period last = last_of(periods);
    bool extends = periods->list.count > 0 && last.time_ms == period.time_ms;

    if (extends)
        period.after = last.after;
    put(periods, periods->list.count - extends, period);
}

void kv_periods_add(struct kv_periods *periods, struct kv_period period, uint64_t through)
{
    struct kv_period last = last_of(periods);
    struct kv_period part = {max_u64(period.after, last.through),
                             max_u64(min_u64(period.through, through), last.through),
                             period.time_ms};

    dkv_assert(period.after <= period.through);
    if (last.through == periods->after &&
        (period.after < periods->after || period.through == periods->after)) {
        put(periods, 0, part);
    } else if (part.after < part.through || (last.time_ms == 0 && period.after == part.through &&
                                             period.through == part.through)) {
        kv_periods_correct(periods, part.time_ms);
        append(periods, part);
    }
}
