/* Finds the entry of a time in a chain, by the rules of kv/log_time.h. It does no I/O. */
#ifndef ARCHIVE_TIME_SEARCH_H
#define ARCHIVE_TIME_SEARCH_H

#include "archive/format.h"

struct archive_time_search {
    raft_index reached; /* It has seen the entries up to this one. */
    raft_index found;   /* the last write that is known to have been made by the goal */
    bool is_ambiguous;  /* Later ones may have been made by then too. */
    uint64_t next_ms;   /* the first time after the goal; 0: none was seen yet */

    /* The rest is private. */
    uint64_t goal_ms, found_ms;
    struct kv_state state; /* Only its times are followed. */
};

/* The content of the base is not older than this. */
uint64_t archive_base_since_us(const struct archive_base *base);
/* 0 if the segment has none. */
uint64_t archive_last_time_us(struct archive_segment segment);

struct archive_time_search archive_time_search_begin(const struct archive_base *base,
                                                     uint64_t goal_us);
/* Takes the segment's entries after `reached`, up to the entry `end`. */
void archive_time_search_add(struct archive_time_search *search, struct archive_segment segment,
                             raft_index end);

#endif
