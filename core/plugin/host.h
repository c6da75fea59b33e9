/* The table that the daemon lends to a plugin instance: its log and its clock.  Any thread. */
#ifndef PLUGIN_HOST_H
#define PLUGIN_HOST_H

#include "dkv/plugin.h"

/* name goes into every line and must outlive the table. */
void host_init(struct dkv_host *host, const char *name);
/* The process was asked to stop, for good: plugins that wait in a call that may block give up.  Any
 * thread, also from a signal handler. */
void host_say_stopping(void);
/* Sets what dkv_host.is_waiting answers to all instances, also to those under a decorator. */
void host_set_waiting(bool waits);
/* Sets what dkv_host.before_commit does for all instances, also those under a decorator; NULL:
 * nothing.  It waits for a call that is under way. */
void host_on_commit(void (*sync)(void *ctx), void *ctx);

#endif
