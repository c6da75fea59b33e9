/* Who listens on a port, for the message that it is in use.  Reads /proc; runs at start only. */
#ifndef BASE_PORT_OWNER_H
#define BASE_PORT_OWNER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct sockaddr;

/* "process 123 (nginx)", "a process of user 1000" or "". */
void port_owner_find(const struct sockaddr *sa, char *out, size_t size);

/* In ascending order of how much they hinder a start. */
enum port_owner_match {
    PORT_OWNER_NONE,   /* /proc shows no listener. */
    PORT_OWNER_WANTED, /* Each listener may belong to a wanted dkvd. */
    PORT_OWNER_OTHER
};

typedef bool port_owner_wanted_fn(pid_t dkvd, const void *ctx);

/* Judges all listeners that keep a socket from binding to the address. Where /proc does not show
 * which process has one, only a dkvd of this user may be it. */
enum port_owner_match port_owner_match(const struct sockaddr *sa, port_owner_wanted_fn *is_wanted,
                                       const void *ctx);

static inline enum port_owner_match port_owner_worse(enum port_owner_match a,
                                                     enum port_owner_match b)
{
    return a > b ? a : b;
}

#endif
