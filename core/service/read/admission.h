/* Private to core/service: limits how many reads that take much memory run at once on this thread.
 *
 * Reads of the history's files always need admission.  Under a low memory limit every scan does too.
 * The others wait in a fair queue, and fail with DKV_ENOMEM at their request timeout. */
#ifndef SERVICE_READ_ADMISSION_H
#define SERVICE_READ_ADMISSION_H

#include "service/queue.h"

/* A get weighs 1.  A range holds a few megabytes, and takes milliseconds. */
enum { READ_RANGE_WEIGHT = 8 };

struct read_admission {
    struct service_queue waiting;
    struct list continuing;      /* reads that have begun, and go before those that wait */
    struct service_op *admitted; /* It has just left the queue. */
    size_t weight;               /* of the reads that run */
};

/* Whether the memory limit is so low that every scan needs admission.  The answer never changes. */
bool read_admission_limits_scans(const struct service *service);
/* Before an operation takes memory.  False: it has failed, or retry() runs later. */
bool read_admission_admit(struct service_op *op, void (*retry)(struct service_op *op));
/* Runs proceed() before the reads that wait for admission. */
void read_admission_continue(struct service_op *op, void (*proceed)(struct service_op *op));

/* An admitted read counts with its weight while it runs on another thread. */
void read_admission_hold(struct service *service, size_t weight);
void read_admission_release(struct service *service, size_t weight);
/* The same while the storage has it.  These count only if read_admission_limits_scans. */
void read_admission_begin_scan(struct service *service);
void read_admission_end_scan(struct service *service);

/* Starts the reads that have room now. */
void read_admission_turn(struct service *service);
/* Fails the reads that have waited too long. */
void read_admission_sweep(struct service *service);
void read_admission_cancel(struct service *service);

#endif
