#include "os/core_dumps.h"

#include <sys/prctl.h>
#include <sys/resource.h>

/* Not by the limit of their size alone: where core_pattern is a program, the kernel does not look at it. */
void core_dumps_allow(bool are_allowed)
{
    struct rlimit limit;

    (void)prctl(PR_SET_DUMPABLE, are_allowed ? 1UL : 0UL, 0UL, 0UL, 0UL);
    if (!are_allowed || getrlimit(RLIMIT_CORE, &limit) != 0 || limit.rlim_cur == limit.rlim_max)
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_CORE, &limit);
}
