/* The limits that clients share, and their properties.  Constant; any thread. */
#ifndef OVERLOAD_KINDS_H
#define OVERLOAD_KINDS_H

#include "overload/pressure.h"

enum pool_kind {
    POOL_CONNECTIONS,
    POOL_ADDRESS,
    POOL_WAITING,
    POOL_WAITING_BODIES,
    POOL_STREAMS,
    POOL_STREAM_INPUT,
    POOL_WATCHES,
    POOL_REQUESTS,
    POOL_BODIES,
    POOL_ANSWERS,
    POOL_CALLS,
    POOL_MESSAGES,
    POOL_QUEUED,
    POOL_RESPONSES,
    POOL_KINDS
};

struct pool_properties {
    const char *name; /* what it counts, and the setting that limits it */
    /* What it counts ends or times out.  Otherwise only the end of a connection may free it. */
    bool is_in_progress;
    bool counts_as_memory;
    enum pressure_work work; /* if it counts as memory */
};

extern const struct pool_properties POOL_PROPERTIES[POOL_KINDS];

#endif
