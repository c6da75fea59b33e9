/* Lines about single requests, in the log of log.h.
 *
 * No level applies to them, and they have up to LOG_LONG_LINE_MAX bytes.  They wait in a ring of
 * their own, so they never take the place of another line.  Any thread; no call blocks. */
#ifndef BASE_LOG_REQUEST_H
#define BASE_LOG_REQUEST_H

#include "base/log_line.h"

/* Does nothing before log_start and after log_stop.  add_fields() must not log. */
void log_request(void (*add_fields)(struct log_line *line, const void *ctx), const void *ctx);
/* Those that found the ring full or could not be written, since the process began. */
uint64_t log_requests_dropped(void);

#endif
