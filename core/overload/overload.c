#include "overload/overload.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "overload/private.h"

struct overload *overload_new(uint64_t memory_limit_bytes)
{
    struct overload *overload = xcalloc(1, sizeof(*overload));

    overload->pressure.limit_bytes = memory_limit_bytes;
    (void)pthread_mutex_init(&overload->lock, NULL);
    return overload;
}

void overload_free(struct overload **overload)
{
    if (*overload == NULL)
        return;
    dkv_assert((*overload)->clients == NULL);
    (void)pthread_mutex_destroy(&(*overload)->lock);
    free(*overload);
    *overload = NULL;
}

struct pressure *overload_pressure(struct overload *overload)
{
    return &overload->pressure;
}

void overload_thread_init(struct overload_thread *thread, struct overload *overload)
{
    *thread = (struct overload_thread){.node = overload, .pressure.node = &overload->pressure};
}

void overload_thread_fini(struct overload_thread *thread)
{
    pressure_leave(&thread->pressure);
}
