/* The seed that tests/blackbox/run gives to its programs. */
#ifndef BLACKBOX_SEED_H
#define BLACKBOX_SEED_H

#include <stdint.h>
#include <stdlib.h>

static inline uint64_t test_seed(void)
{
    const char *text = getenv("TEST_SEED");

    return text != NULL ? strtoull(text, NULL, 10) : 1;
}

#endif
