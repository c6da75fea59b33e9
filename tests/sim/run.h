/* Runs a plan in a process of its own, so that an assertion that fails, or a run that never ends, is a result
 * like any other. */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include <sys/types.h>

#include "judged.h"
#include "plan.h"

struct run {
    pid_t pid;
    FILE *output;

    /* After run_end. */
    bool has_failed;
    char what[400]; /* the violation, or how the process ended */
    uint64_t trace, events, writes, reads, elections, changes, faults;
    uint64_t judged[JUDGED_COUNT];
    double cpu_s;
};

/* The plan is needed until run_end. */
void run_begin(struct run *run, const struct plan *plan);
/* Waits until one of these has ended, and answers which.  There are no other runs. */
size_t run_wait(const struct run *runs, size_t count);
void run_end(struct run *run);
/* All that the process wrote. */
void run_print(const struct run *run);
void run_close(struct run *run);
/* In this process, which ends if anything is wrong. */
void run_here(const struct plan *plan, bool is_verbose);

/* The same failure with as few items as possible; replaces the plan. */
void shrink(struct plan *plan, const char *what);

#endif
