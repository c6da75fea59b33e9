/* The other members: their data directories as first met, for one that comes back with another has
 * lost its disk, and may not vote as if it had not; and the limits that they have sent last.
 *
 * Raft thread.  The list is kept in the file PEERS, written in the background; while that fails, the
 * list holds all the same, and the file is tried again. */
#ifndef DATADIR_KNOWN_PEERS_H
#define DATADIR_KNOWN_PEERS_H

#include "base/env.h"
#include "datadir/datadir.h"

struct known_peers {
    struct datadir_peer items[MEMBERS_MAX];
    uint32_t count;

    struct env *env;
    struct env_job job; /* writes the copy; all below it is the job's while is_busy */
    bool is_busy;
    struct datadir_peer copy[MEMBERS_MAX];
    uint32_t copy_count;
    int status;

    bool is_dirty, is_failing;
    uint64_t retry_us; /* not before, if is_failing */
};

/* Reads the file, if env has files; blocking, at start only. */
int known_peers_open(struct known_peers *known, struct env *env, struct dkv_error *err);
/* NULL if it was not met yet. */
const struct datadir_peer *known_peers_find(const struct known_peers *known, uint64_t id);
/* Adds a member, or replaces what is known of it; there must be room. */
void known_peers_put(struct known_peers *known, const struct datadir_peer *peer);
void known_peers_forget(struct known_peers *known, uint64_t id);
/* Every turn of the loop. */
void known_peers_tick(struct known_peers *known);

#endif
