/* Progress of long work, on standard error.  After a second a terminal gets a bar; anything else
 * gets a line every 10 s. */
#ifndef CLI_TERM_PROGRESS_H
#define CLI_TERM_PROGRESS_H

#include "base/buf.h"

struct progress {
    const char *label;
    const char *unit; /* NULL for bytes */
    uint64_t total;   /* 0 if it is not known */
    uint64_t start_us, due_us;
    const char *afterwards; /* replaces the bar once all is done, or NULL */
};

void progress_start(struct progress *progress, const char *label, const char *unit, uint64_t total);
void progress_update(struct progress *progress, uint64_t done);
/* Removes the bar, and returns the seconds since the start. */
double progress_finish(struct progress *progress);

/* Appends the line.  It has a bar if `columns` leaves room for one.  Pure. */
void progress_format(struct buf *to, const struct progress *progress, uint64_t done, double seconds,
                     size_t columns);

#endif
