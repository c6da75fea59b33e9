/* What was said lately, so that the log has a text that repeats only once a minute, also if other texts
 * come between.
 *
 * All zero is empty.  It allocates nothing, reads no clock and has no lock. */
#ifndef BASE_RECENT_H
#define BASE_RECENT_H

#include <stdbool.h>
#include <stdint.h>

enum { RECENT_MAX = 32 };

struct recent {
    unsigned count, next; /* when all places are in use, a new text takes that of the oldest */
    struct {
        uint64_t hash, at_us;
    } items[RECENT_MAX];
};

/* True if the text is to be said now; it then counts as said. */
bool recent_is_news(struct recent *recent, const char *text, uint64_t now_us);

#endif
