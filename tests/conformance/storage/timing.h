/* Clocks for the timed cases, on any thread. A busy machine is not the store's fault, so those cases
 * leave out how long threads have waited for a processor. That is 0 if the kernel does not tell. */
#ifndef CONFORMANCE_TIMING_H
#define CONFORMANCE_TIMING_H

#include <stdint.h>

uint64_t timing_thread_wait_us(void);
/* The sum over all threads, which falls when one ends. */
uint64_t timing_process_wait_us(void);

static inline uint64_t timing_excess(uint64_t us, uint64_t over_us)
{
    return us > over_us ? us - over_us : 0;
}

#endif
