#include "archive/time_search.h"

#include "kv/command.h"

/* Release 0.4 has stamped once a second, and has cut its segments above this size. */
enum { OLD_PRECISION_MS = 2000, OLD_FULL_BYTES = 4 << 20 };

uint64_t archive_base_since_us(const struct archive_base *base)
{
    return base->state.time_ms != 0 ? base->state.time_ms * 1000 : base->time_us;
}

uint64_t archive_last_time_us(struct archive_segment segment)
{
    struct kv_state state = {0};
    struct archive_stamp stamp;
    struct raft_entry entry;
    uint64_t stamped_us = 0;

    while (archive_next_entry(&segment, &entry)) {
        struct kv_trailer trailer = archive_entry_trailer(&entry);

        (void)kv_state_take_time(&state, &trailer);
    }
    while (archive_next_stamp(&segment, &stamp))
        stamped_us = stamp.time_us;
    return state.time_ms != 0 ? state.time_ms * 1000 : stamped_us;
}

struct archive_time_search archive_time_search_begin(const struct archive_base *base,
                                                     uint64_t goal_us)
{
    const struct kv_state *state = &base->state;
    uint64_t since_ms = archive_base_since_us(base) / 1000;

    return (struct archive_time_search){
        .reached = state->index,
        .found = state->index,
        .is_ambiguous = state->time_ms != 0 ? !state->has_time
                                            : state->keys > 0 && !kv_time_is_plausible(since_ms),
        .goal_ms = goal_us / 1000,
        .found_ms = since_ms,
        .state = *state};
}

static void note(struct archive_time_search *s, raft_index index, uint64_t time_ms, bool is_write)
{
    if (time_ms == 0) {
        s->is_ambiguous |= is_write && s->next_ms == 0;
    } else if (time_ms > s->goal_ms) {
        s->is_ambiguous |= time_ms < s->next_ms;
        if (s->next_ms == 0)
            s->next_ms = time_ms;
    } else if (is_write) {
        s->found = index;
        s->found_ms = time_ms;
        s->next_ms = 0;
        s->is_ambiguous = false;
    }
}

/* A stamp of release 0.4 says by when an entry had been made. That is the entry's time only if the
 * uploader was leading then, because otherwise it may have applied the entry much later. */
static void note_stamp(struct archive_time_search *s, raft_index index, uint64_t time_ms,
                       bool was_leading)
{
    if (s->next_ms != 0) {
        s->is_ambiguous |= time_ms <= s->goal_ms;
        return;
    }
    note(s, index, time_ms, true);
    if (s->next_ms != 0)
        s->is_ambiguous =
            (s->is_ambiguous || !was_leading) && time_ms > s->found_ms + OLD_PRECISION_MS;
}

void archive_time_search_add(struct archive_time_search *search, struct archive_segment segment,
                             raft_index end)
{
    bool is_full = decoder_left(&segment.entries) >= OLD_FULL_BYTES;
    struct archive_stamp stamp = {0};
    struct raft_entry entry;

    while (archive_next_entry(&segment, &entry) && entry.index <= end) {
        struct kv_trailer trailer = archive_entry_trailer(&entry);
        unsigned op = kv_command_peek_op(entry.data, entry.len);
        bool is_write;

        if (entry.index <= search->reached)
            continue;
        search->reached = entry.index;
        if (entry.type != RAFT_ENTRY_DATA)
            continue;
        is_write = kv_state_take_time(&search->state, &trailer) || !kv_op_only_keeps_time(op);
        while (stamp.index < entry.index && archive_next_stamp(&segment, &stamp))
            continue;
        if (kv_time_is_plausible(stamp.time_us / 1000))
            note_stamp(search, entry.index, stamp.time_us / 1000,
                       entry.term == segment.last_term && !is_full);
        else
            note(search, entry.index, kv_state_time_ms(&search->state), is_write);
    }
}
