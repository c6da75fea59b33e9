/* The changes for which the command of `watch --batch` has yet to run.
 *
 * A stream does not say whether more changes wait behind a revision.  So a batch asks the history
 * for the newest change, and is complete when the stream has reached it.  A function that returns an
 * exit code has said why it failed. */
#ifndef CLI_COMMANDS_WATCH_BATCH_H
#define CLI_COMMANDS_WATCH_BATCH_H

#include "cli/commands/commands.h"

struct watch_batch {
    struct ctl *ctl;
    struct client client; /* It asks while the stream's client is in a callback. */
    FILE *changes;        /* JSON Lines */
    bool is_due;
    bool has_listing;                  /* It has keys of --initial, which --since cannot repeat. */
    uint64_t first_revision, revision; /* of its first change, and of its last */
    uint64_t awaited;                  /* the newest change, or 0 before the history was asked */
};

/* Call watch_batch_fini in any case. */
int watch_batch_init(struct watch_batch *batch, struct ctl *ctl);
int watch_batch_add(struct watch_batch *batch, uint64_t revision, const json_t *change);
/* The batch now leads to all keys of that revision.  At the start, it is due even if it is empty. */
void watch_batch_end_listing(struct watch_batch *batch, uint64_t revision);
/* These two take a batch that is due.  `position` is the revision that the stream has reached. */
bool watch_batch_is_complete(struct watch_batch *batch, uint64_t position);
/* Runs the command, and begins the next batch. */
int watch_batch_run(struct watch_batch *batch, uint64_t position);
void watch_batch_fini(struct watch_batch *batch);

#endif
