/* Decides whether a connection may take more of a shared limit, and says why.
 *
 * It is a pure function of what pool.c has counted.  docs/internals/decisions/0080-overload.md
 * explains each rule. */
#ifndef OVERLOAD_DECISION_H
#define OVERLOAD_DECISION_H

#include <stdbool.h>
#include <stdint.h>

enum {
    /* Only a larger amount ever waits for memory. */
    OVERLOAD_LONG_BYTES = 64 << 10,
    /* A pool may exceed its limit by this part of it. */
    OVERLOAD_OVERDRAFT_PART = 4
};

/* overload_decide has the order of the rules.  A caller that cannot wait refuses its request. */
enum overload_verdict {
    ADMIT_ALLOWANCE,
    ADMIT_GUARANTEED,
    ADMIT_BESIDE_ONE,
    WAIT_FOR_MEMORY,
    WAIT_FOR_THREAD,
    ADMIT_ALONE,
    ADMIT_FITS,
    ADMIT_SHORT,
    ADMIT_OVERDRAFT,
    WAIT_FOR_SHARE,
    WAIT_FOR_OVERDRAFT,
    OVERLOAD_VERDICTS
};

struct overload_request {
    uint64_t amount;
    uint64_t begun;    /* What it holds already, if it grows.  The rules of memory judge both. */
    uint64_t headroom; /* that must stay free beside it */
    bool is_behind_others; /* that wait for the same pool */
    bool is_short;         /* a short response, or one that cannot wait */
    bool is_alone;         /* It counts as the first, because streams never leave the pool empty. */
};

/* One pool.  Only `connection_held` includes the allowances of connections. */
struct overload_usage {
    uint64_t limit, used;
    uint64_t allowance; /* of each connection */
    uint64_t connection_held, client_held;
    uint64_t connections, clients; /* that count in `used` */
};

/* The bytes in flight on all threads, apart from what the request has `begun`.  Without a memory limit, or for a pool that does not count as
 * memory, it is all zero. */
struct overload_memory {
    uint64_t free_bytes, spare_bytes; /* with and without the reserve */
    uint64_t all_bytes;
    /* The rest is about the request's kind of work. */
    uint64_t kind_bytes, client_bytes;
    uint64_t clients;
    bool is_claimed; /* Another thread goes first. */
};

enum overload_verdict overload_decide(const struct overload_request *request,
                                      const struct overload_usage *usage,
                                      const struct overload_memory *memory);
bool overload_admits(enum overload_verdict verdict);
/* A static text for the log. */
const char *overload_reason(enum overload_verdict verdict);

#endif
