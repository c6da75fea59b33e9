/* The other members: their data directories as first met, for one that comes back with another has
 * lost its disk, and may not vote as if it had not; and the limits that they have sent last.
 *
 * Raft thread.  The list is kept in the file PEERS, written in the background; while that fails, the
 * list holds all the same, and the file is tried again. */
#ifndef DATADIR_KNOWN_PEERS_H
#define DATADIR_KNOWN_PEERS_H

#include "base/env.h"
#include "datadir/datadir.h"
#include "datadir/state_file.h"

struct known_peers {
    struct datadir_peer items[MEMBERS_MAX];
    uint32_t count;
    /* The file has lost lines. It is not written meanwhile, so that a restart sees that too. */
    bool is_partial;
    bool was_empty; /* Releases up to 0.5 leave an empty file on a cluster's last voter. */

    struct env *env;
    struct state_file file;
    struct datadir_peer copy[MEMBERS_MAX]; /* The job owns it while the file is busy. */
    uint32_t copy_count;
};

/* Reads the file, if env has files; blocking, at start only. */
int known_peers_open(struct known_peers *known, struct env *env, struct dkv_error *err);
/* NULL if it was not met yet. */
const struct datadir_peer *known_peers_find(const struct known_peers *known, uint64_t id);
/* Adds a member, or replaces what is known of it; there must be room. */
void known_peers_put(struct known_peers *known, const struct datadir_peer *peer);
void known_peers_forget(struct known_peers *known, uint64_t id);
/* The corrupted lines have been relearned. */
void known_peers_complete(struct known_peers *known);
/* Every turn of the loop. */
void known_peers_tick(struct known_peers *known);

#endif
