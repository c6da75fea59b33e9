/* Rounded figures and plurals for people.  Pure. */
#ifndef CLI_TERM_HUMAN_H
#define CLI_TERM_HUMAN_H

#include <stdint.h>

#include "base/human.h"

static inline const char *human_plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

#endif
