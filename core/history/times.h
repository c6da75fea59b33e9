/* From revisions to times and back, in files and window alike (kv/log_time.h).
 *
 * The calls block and fail as those of reader.h do. */
#ifndef HISTORY_TIMES_H
#define HISTORY_TIMES_H

#include "history/reader.h"

/* The times as they were when it was opened. */
struct history_times;

/* Borrows both. */
struct history_times *history_times_open(struct history *history, struct history_reader *reader);
void history_times_close(struct history_times **times);

/* The time of a change; 0 if it is unknown or cannot be read. */
uint64_t history_time_of(struct history_times *times, uint64_t revision);

struct history_moment {
    uint64_t revision; /* of the last change that is known to have been made by the time */
    bool is_ambiguous; /* Later ones may have been made by then too. */
};

/* HISTORY_ECOMPACTED: the time is before the history begins. */
int history_moment_at(struct history_times *times, uint64_t time_ms,
                      struct history_moment *moment_out);

#endif
