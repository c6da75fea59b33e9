/* The rings between those who log and the file: bounded, with a thread that empties them.
 *
 * Callers only copy a line under a lock that is never held across a write, so a terminal or pipe
 * that nobody reads stops the writer and never them. */
#ifndef BASE_LOG_WRITER_H
#define BASE_LOG_WRITER_H

#include <stdbool.h>
#include <stddef.h>

#include "dkv/types.h"

struct log_writer;

/* A ring is emptied only while those before it are empty. */
enum log_ring { LOG_RING_EVENTS, LOG_RING_REQUESTS, LOG_RINGS };

struct log_writer_config {
    const char *path;  /* NULL: fd */
    int fd;            /* borrowed */
    size_t ring_bytes; /* of each */
    unsigned ring_lines;
    /* Makes the line that tells of count lost ones; gives its length, at most len. */
    size_t (*dropped_line)(char *to, size_t len, enum log_ring ring, unsigned long long count);
};

/* Gives a writer, ended by log_writer_stop. */
int log_writer_start(const struct log_writer_config *config, struct log_writer **w_out,
                     struct dkv_error *err);
/* After the last put.  A writer that hangs in its write is left behind with its memory. */
void log_writer_stop(struct log_writer *w, unsigned timeout_ms);
int log_writer_fd(const struct log_writer *w); /* to look at it before the first put */

/* Any thread may call these. */
void log_writer_put(struct log_writer *w, enum log_ring which, const char *line, size_t len);
/* For the end of the process.  After timeout_ms it drops the waiting requests, and waits once more. */
bool log_writer_flush(struct log_writer *w, unsigned timeout_ms);
void log_writer_reopen(struct log_writer *w);
unsigned long long log_writer_dropped(struct log_writer *w, enum log_ring which); /* ever */

#endif
