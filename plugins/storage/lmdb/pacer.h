/* Writes the pages of a commit to the disk in steps, so that the log's syncs can pass between them.
 *
 * mdb_txn_commit() writes all pages to the page cache and then syncs them at once, and it has no
 * callback.  So a timer interrupts the calling thread with PACER_SIGNAL, whose handler writes back
 * what is dirty by then.  The kernel may do the same at any time, so durability does not depend on
 * it.  Whatever fails here only leaves the commit unpaced.  Decision 0076 has the reasons. */
#ifndef LMDB_PACER_H
#define LMDB_PACER_H

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "dkv/plugin.h"

/* Debuggers pass this signal on without stopping, unlike a real-time signal. */
#define PACER_SIGNAL SIGVTALRM

/* One thread uses it at a time.  It begins zeroed, and must outlive pacer_stop(), because
 * ThreadSanitizer delivers signals late. */
struct pacer {
    /* Borrowed.  While it is true, the commit does not rest.  Any thread may change it. */
    const atomic_bool *is_urgent;
    /* Borrowed, or NULL.  A commit is also urgent while the daemon waits for the store. */
    const struct dkv_host *host;

    _Atomic uint64_t rested_us; /* in all commits so far */

    atomic_bool is_running;
    int fd;
    timer_t timer;
    sigset_t mask_before;
    uint64_t step_us;
    uint64_t step_began_cpu_us;
};

/* Paces the calling thread's writes to data.mdb in this folder, whatever its signal mask is. */
void pacer_start(struct pacer *pacer, const char *folder);
/* On the same thread.  It does nothing unless the pacer runs. */
void pacer_stop(struct pacer *pacer);

#endif
