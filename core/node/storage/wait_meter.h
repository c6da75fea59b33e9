/* Tells whether a call has blocked its thread, as a page fault or a read from the disk does.
 *
 * A call that only computes, or is preempted, takes time too, but makes no voluntary context switch.
 * Counting those is a system call, so a burst of short calls shares one.  A meter belongs to one
 * thread, and starts zeroed. */
#ifndef NODE_STORAGE_WAIT_METER_H
#define NODE_STORAGE_WAIT_METER_H

#include <stdbool.h>
#include <stdint.h>

struct wait_meter {
    uint64_t begin_us, end_us; /* of the last call */
    long switches;
};

void wait_meter_begin(struct wait_meter *meter);
/* While the call runs. */
bool wait_meter_has_waited(const struct wait_meter *meter);
/* The duration of the call if it has blocked, and otherwise 0. */
uint64_t wait_meter_end(struct wait_meter *meter);

#endif
