/* The file URLS: where the other members serve etcd's API, as they last announced it.  A node that
 * restarts can then list a member that is down.
 *
 * Raft thread; the file is written in the background, and again after a failure.  It is only a
 * cache of the hellos, so what cannot be read is skipped. */
#ifndef DATADIR_CLIENT_URLS_H
#define DATADIR_CLIENT_URLS_H

#include "base/buf.h"
#include "datadir/state_file.h"

struct client_urls {
    struct env *env;
    /* The content of the file, with a NUL.  The job borrows it while the file is busy. */
    struct buf text;
    struct state_file file;
};

struct client_url {
    uint64_t member;
    const char *url;
};

/* Blocks, so only at the start.  each() borrows its argument. */
void client_urls_open(struct client_urls *urls, struct env *env,
                      void (*each)(void *ctx, const struct client_url *url), void *ctx);
/* Begins to write the file, unless it has this content or is being written.  So call it regularly. */
void client_urls_store(struct client_urls *urls, const struct client_url *items, size_t count);
/* After the env has been closed.  The struct may be all zeros. */
void client_urls_close(struct client_urls *urls);

#endif
