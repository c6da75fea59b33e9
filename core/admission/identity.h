/* Who this node is and who the others are, out of the configuration. */
#ifndef ADMISSION_IDENTITY_H
#define ADMISSION_IDENTITY_H

#include "conf/settings.h"
#include "datadir/datadir.h"
#include "replica/replica.h"

struct identity {
    struct datadir_identity dir; /* names, ids, incarnation; corrected by the data directory */
    raft_id self;
    bool is_joining;           /* no cluster has this node yet */
    bool may_resume_bootstrap; /* It stops joining once all of cluster.peers are empty. */
    bool was_unwritten;        /* It started alone and without a write, but lists other nodes. */
    struct replica_member members[MEMBERS_MAX];
    size_t members_count;
    struct replica_member addresses[2 * MEMBERS_MAX]; /* of cluster.peers, then cluster.join */
    size_t addresses_count;
};

/* A node's id, made from its name; never 0. */
raft_id identity_node_id(const char *name);

/* Fails only when two names give one id, or there are too many members. */
int identity_init(struct identity *identity, const struct settings *settings, uint64_t random,
                  struct dkv_error *err);

/* Of a node that asks to join: a configuration could have this name and this address. */
bool identity_is_valid(const char *name, const char *address);

/* Their text for the data directory; DKV_ETOOBIG if it does not fit. */
int identity_write_members(char text[DATADIR_MEMBERS_TEXT_MAX],
                           const struct replica_member *members, size_t count);

/* Of such a text from another node: it can be read, also from the file NODE, and names this node with its own
 * id.  It also names another node, because who joins has no vote at first. */
bool identity_is_among(const struct identity *identity, const char *members);

/* After the data directory `path` has said who the members are, or that no cluster has this node: addresses of
 * the same names are taken from cluster.peers.  DKV_ECORRUPT if the directory's list cannot be read. */
int identity_adopt_members(struct identity *identity, const char *path, struct dkv_error *err);

#endif
