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

enum pace {
    PACE_ROUTINE, /* Short steps, with a rest after each slow one. */
    PACE_REWRITE, /* Long steps, with a rest only where a limit of the disk has held one back. */
    PACE_URGENT   /* Long steps without rests: something waits, or the next commit is due. */
};

/* One thread uses it at a time.  It begins zeroed, and must outlive pacer_stop(), because
 * ThreadSanitizer delivers signals late. */
struct pacer {
    /* Borrowed.  Any thread may change it, also during a commit. */
    const _Atomic enum pace *pace;
    /* Borrowed, or NULL.  A commit is also urgent while the daemon waits for the store. */
    const struct dkv_host *host;

    _Atomic uint64_t rested_us; /* in all commits so far */
    unsigned slow_in_a_row;     /* writebacks, likewise */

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
