/* The system's clocks and random bytes, for a service that runs outside the simulator. */
#ifndef TESTS_SYSTEM_BACKEND_H
#define TESTS_SYSTEM_BACKEND_H

#include <sys/random.h>

#include "base/assert.h"
#include "base/clock.h"
#include "service/backend.h"
#include "service/service.h"

static inline uint64_t system_now_us(struct service_backend *backend)
{
    (void)backend;
    return clock_now_us();
}

static inline int64_t system_wall_s(struct service_backend *backend)
{
    (void)backend;
    return clock_wall_s();
}

static inline void system_random(struct service_backend *backend, void *bytes_out, size_t len)
{
    ssize_t got = getrandom(bytes_out, len, 0);

    (void)backend;
    dkv_assert(got == (ssize_t)len);
}

static inline struct service *system_service_new(struct service_backend *backend)
{
    backend->now_us = system_now_us;
    backend->wall_s = system_wall_s;
    backend->random = system_random;
    return service_new(backend);
}

#endif
