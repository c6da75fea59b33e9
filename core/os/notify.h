/* Tells the service manager how far the daemon is, by the sd_notify datagram protocol.
 *
 * Without NOTIFY_SOCKET in the environment every call does nothing.  A lost message is not an
 * error: nothing that dkv promises depends on it.  Any thread may call; never blocks. */
#ifndef OS_NOTIFY_H
#define OS_NOTIFY_H

#include "dkv/types.h"

void notify_ready(void);
void notify_reloading(void); /* notify_ready ends it */
void notify_stopping(void);
void notify_watchdog(void); /* the keep-alive for WatchdogSec=, if that is set */
/* One line for `systemctl status`: what the node does now. */
void notify_status(const char *fmt, ...) DKV_PRINTF(1, 2);

/* Between these two calls a thread keeps extending the service manager's timeout, so that no slow
 * step has to do it; after notify_stopping it does so for 15 minutes at most.  Main thread only.
 * Calling either twice does no harm. */
void notify_extend_begin(void);
void notify_extend_end(void);

#endif
