/* Binary search, for the daemon and the plugins.  Pure; any thread. */
#ifndef COMMON_BISECT_H
#define COMMON_BISECT_H

/* Moves `low` and `high` to the first position between them at which `is_before`,
 * an expression of `middle`, is false. It must be false at all later positions too. */
#define BISECT(low, high, middle, is_before)                                                       \
    do {                                                                                           \
        while ((low) < (high)) {                                                                   \
            __typeof__(low)(middle) = (low) + ((high) - (low)) / 2;                                \
            if (is_before)                                                                         \
                (low) = (middle) + 1;                                                              \
            else                                                                                   \
                (high) = (middle);                                                                 \
        }                                                                                          \
    } while (0)

#endif
