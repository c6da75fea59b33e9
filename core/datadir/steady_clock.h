/* CLOCK: since when the time of day has run in step with the time since this boot.
 *
 * A node without peers has no other clock to compare with.  Whatever its own one shows, the time
 * between two readings is right unless it was set or the machine was booted in between.
 *
 * On the Raft thread.  The struct must outlive the env's jobs. */
#ifndef DATADIR_STEADY_CLOCK_H
#define DATADIR_STEADY_CLOCK_H

#include "datadir/state_file.h"

enum { STEADY_CLOCK_BOOT_SIZE = 64 };

struct steady_clock {
    char boot[STEADY_CLOCK_BOOT_SIZE]; /* the kernel's random id; empty if it cannot be read */
    int64_t booted_ms;                 /* the time of day less the time since the boot */
    uint64_t since_ms;                 /* 0: the clock was not read in this boot */
    char text[STEADY_CLOCK_BOOT_SIZE + 48];
    struct state_file file;
};

/* Blocks.  `fs` is NULL for a node without a data directory.  A damaged file counts as missing. */
void steady_clock_read(struct steady_clock *clock, struct fs *fs);
/* Takes the present time of day, and gives the earliest from which it has been steady.  A change is
 * stored in the background, so call it regularly.  The env's clock must count from the boot. */
uint64_t steady_clock_check(struct steady_clock *clock, struct env *env, uint64_t wall_ms);

#endif
