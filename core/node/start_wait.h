/* Before the start: waits for what another program provides, such as a file, a mount, a name or the
 * time.  The caller reads the whole configuration again for each attempt.  Main thread only. */
#ifndef NODE_START_WAIT_H
#define NODE_START_WAIT_H

#include "conf/conf.h"

/* It starts zeroed. */
struct start_wait {
    bool was_missing[1 + CONF_FOLDERS_MAX]; /* the data directory, and the plugins' directories */
    struct dkv_error cause, logged;
    uint64_t logged_us;
};

/* Takes a configuration that has been checked with its plugins and files, and may have failed. */
bool start_must_wait(struct start_wait *wait, const struct conf *conf);
/* Reports the cause, and sleeps until the next attempt.  False: SIGTERM or SIGINT has come. */
bool start_wait_pause(struct start_wait *wait, struct conf *conf);
/* Creates the directories that new volumes lack, and lets in the signals that the pauses have blocked. */
void start_wait_end(const struct conf *conf);

#endif
