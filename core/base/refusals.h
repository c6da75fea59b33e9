/* Who and what this process refuses: counted for GET /node, and logged with who it was and why.  Any
 * thread.
 *
 * Who is refused often tries again, each second for example, so the same is logged once a minute. */
#ifndef BASE_REFUSALS_H
#define BASE_REFUSALS_H

#include <stdint.h>

#include "base/log.h"

enum refusal {
    REFUSED_PEER,    /* a connection with somebody who is no node of this cluster */
    REFUSED_CLIENT,  /* a connection to the REST API */
    REFUSED_REQUEST, /* that is malformed, or could be read in two ways */
    REFUSED_TOKEN,   /* a request without a token that is valid */
    REFUSED_RIGHT,   /* a request that its token does not allow */
    REFUSED_WRITE,   /* a request beyond its client's max_writes */
    REFUSED_FILE,    /* a configuration or a certificate that was to be read again */
    REFUSALS
};

extern const char *const refusal_names[REFUSALS]; /* in GET /node */

void refusals_add(enum refusal what);
uint64_t refusals_sum(enum refusal what); /* since the start */
/* The same as refusals_add, with a line in the log.  Not for REFUSED_FILE, which has lines of its own.  Neither text
 * may hold a secret, a key or a value. */
void refusals_tell(enum refusal what, const char *who, const char *why);

/* Logs a refusal at a shared limit that core/overload does not count.  `pool` says what is limited,
 * and by which setting.  The log limits the rate of each call site, so with a macro one limit cannot
 * hide another.  Further fields follow, and then LOG_END. */
#define LOG_OVERLOADED(pool, reason, ...)                                                          \
    log_warn("http", "http.overloaded", "a request is refused at a limit that clients share",      \
             LOG_STR("pool", pool), LOG_STR("reason", reason), __VA_ARGS__)

#endif
