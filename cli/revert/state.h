/* The keys of `dkvctl revert` as they were at one revision, in byte order and a page at a time. */
#ifndef CLI_REVERT_STATE_H
#define CLI_REVERT_STATE_H

#include "cli/commands/commands.h"

/* Set the first two fields, and zero the rest. */
struct state {
    struct ctl *ctl;
    uint64_t revision;

    /* The current key, unless `is_over`. */
    bool is_over;
    struct buf key, value;
    uint64_t key_revision;
    char lease[LEASE_ID_SIZE]; /* or empty */

    struct call call;
    size_t at; /* in its page */
    bool has_begun;
};

/* Moves to the first key or the next.  Returns the exit code, and has said why it failed. */
int state_next(struct state *state);
void state_fini(struct state *state);

#endif
