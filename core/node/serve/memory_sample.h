/* Tells overload control how much memory the process uses, and lets the block cache follow it. */
#ifndef NODE_SERVE_MEMORY_SAMPLE_H
#define NODE_SERVE_MEMORY_SAMPLE_H

#include "conf/settings.h"
#include "overload/pressure.h"

/* For each iteration of any thread's event loop.  It does nothing without a memory limit. */
void memory_sample_if_due(struct pressure *pressure, const struct settings_memory *settings);

#endif
