/* Exit codes of dkvctl.  Scripts depend on the numbers; args/table.c describes each. */
#ifndef CLI_EXIT_H
#define CLI_EXIT_H

enum ctl_exit {
    CTL_OK = 0,
    CTL_FAILED = 1,
    CTL_USAGE = 2,
    CTL_NOT_FOUND = 3,
    CTL_CONDITION = 4,
    CTL_UNHEALTHY = 5,
    CTL_UNREACHABLE = 6,
    CTL_UNKNOWN = 7,
    CTL_DENIED = 8,
    CTL_LIMIT = 9,
    CTL_EXIT_COUNT
};

#endif
