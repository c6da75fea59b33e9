#include "overload/pressure.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/minmax.h"

enum {
    SAMPLE_US = 10 * 1000,
    /* It bridges the pauses in a load. */
    CONTESTED_US = 1350 * 1000,
    /* For the kernel's socket buffers, and the two revisions that a large delete holds at once. */
    RESERVE_BYTES = 96 << 20,
    /* With so much free, no cache is worth dropping. */
    AMPLE_BYTES = 256 << 20
};

/* --- the state of memory --- */

bool pressure_take_sample_due(struct pressure *pressure, uint64_t now_us)
{
    uint64_t due_us = pressure->sample_due_us;

    if (now_us < due_us)
        return false;
    return atomic_compare_exchange_strong(&pressure->sample_due_us, &due_us, now_us + SAMPLE_US);
}

void pressure_sample(struct pressure *pressure, uint64_t used_bytes, uint64_t now_us)
{
    dkv_assert(pressure->limit_bytes != 0);
    if (atomic_exchange(&pressure->was_lacking, false))
        pressure->contested_until_us = now_us + CONTESTED_US;
    pressure->is_contested = now_us < pressure->contested_until_us;
    pressure->used_bytes = used_bytes;
}

bool pressure_is_short(const struct pressure *pressure)
{
    uint64_t limit = pressure->limit_bytes;

    return limit != 0 && pressure->used_bytes + min_u64(limit / 2, AMPLE_BYTES) > limit;
}

bool pressure_is_contested(const struct pressure *pressure)
{
    return pressure->is_contested;
}

uint64_t pressure_spare_bytes(const struct pressure *pressure)
{
    uint64_t limit = pressure->limit_bytes;

    if (limit == 0)
        return UINT64_MAX;
    return limit - min_u64(pressure->used_bytes + RESERVE_BYTES, limit);
}

void pressure_contest(struct pressure *pressure)
{
    pressure->was_lacking = true;
}

/* --- work in flight, and who goes next --- */

static bool has_claim(const struct pressure_thread *thread, enum pressure_work work)
{
    return thread->node->claims[work] == thread;
}

void pressure_release_claim(struct pressure_thread *thread, enum pressure_work work)
{
    if (has_claim(thread, work))
        thread->node->claims[work] = NULL;
}

void pressure_add(struct pressure_thread *thread, enum pressure_work work, int64_t amount)
{
    thread->in_flight[work] += (uint64_t)amount;
    dkv_assert(thread->in_flight[work] <= INT64_MAX);
    thread->node->in_flight[work] += (uint64_t)amount;
}

bool pressure_is_claimed(const struct pressure_thread *thread, enum pressure_work work)
{
    const struct pressure_thread *owner = thread->node->claims[work];

    return owner != NULL && owner != thread;
}

/* Without claims, the thread whose work ends would always be first to take the memory again. */
void pressure_wait(struct pressure_thread *thread, enum pressure_work work)
{
    const struct pressure_thread *nobody = NULL;

    thread->is_waiting[work] = true;
    if (thread->in_flight[work] <= thread->node->in_flight[work] / 2)
        (void)atomic_compare_exchange_strong(&thread->node->claims[work], &nobody, thread);
}

bool pressure_may_run_alone(struct pressure_thread *thread, enum pressure_work work)
{
    if (thread->node->in_flight[work] > 0 || pressure_is_claimed(thread, work)) {
        pressure_wait(thread, work);
        return false;
    }
    pressure_release_claim(thread, work);
    return true;
}

bool pressure_must_retry(const struct pressure_thread *thread)
{
    for (enum pressure_work work = 0; work < WORK_KINDS; work++) {
        if (thread->is_waiting[work] || has_claim(thread, work))
            return true;
    }
    return false;
}

/* A claim that the last retry did not renew is of a request that has gone. */
void pressure_begin_retry(struct pressure_thread *thread)
{
    for (enum pressure_work work = 0; work < WORK_KINDS; work++) {
        if (!thread->is_waiting[work])
            pressure_release_claim(thread, work);
        thread->is_waiting[work] = false;
    }
}

void pressure_leave(struct pressure_thread *thread)
{
    for (enum pressure_work work = 0; work < WORK_KINDS; work++)
        pressure_release_claim(thread, work);
}
