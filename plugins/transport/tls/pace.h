/* Keeps strangers from taking a whole thread with the work of TLS itself.
 *
 * The thread may also have to send the heartbeats of Raft.  So each kind of such work gets some milliseconds in
 * one piece, and four fifths of the time in the long run.  A connection whose work has to wait stays readable, and
 * libevent comes back to it after all other events.  Each thread has its own account. */
#ifndef TLS_PACE_H
#define TLS_PACE_H

#include <stdbool.h>
#include <stdint.h>

/* One kind never waits for another. */
enum pace_kind {
    PACE_NODE_HANDSHAKES,
    PACE_CLIENT_HANDSHAKES, /* for which pool.h has no thread */
    PACE_CLIENT_RECORDS,    /* that have next to no data, or bring new keys */
    PACE_KINDS
};

/* Of a clock that never goes back. */
uint64_t pace_now_us(void);
/* False if such work has to wait.  Else *began_us_out is for pace_charge.  What is not likely to be such work waits
 * only if very much of it has come at once: good clients do not pay for a bad one that is known. */
bool pace_allows(enum pace_kind kind, bool is_likely, uint64_t *began_us_out);
/* The time since then went into such work. */
void pace_charge(enum pace_kind kind, uint64_t began_us);

#endif
