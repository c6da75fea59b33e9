/* Decides which nodes may connect to this one or join its cluster, and which nodes it dials.
 *
 * The owner (the daemon or the simulator) has the connections. It passes in each hello and each
 * answer, sends the verdict, and carries out the returned action. This module tells the replica,
 * and owns the file PEERS. Hellos and answers may hold anything that net/hello.h can decode.
 *
 * A guest is a peer that is not in this node's membership: a former member, or a stranger, which
 * may have joined while this node was away. A sponsor is a member that has called a joining node.
 *
 * Raft thread; pure. */
#ifndef ADMISSION_ADMISSION_H
#define ADMISSION_ADMISSION_H

#include "admission/identity.h"
#include "net/hello.h"

enum {
    ADMISSION_PEERS_MAX = 2 * MEMBERS_MAX,
    ADMISSION_STRANGERS_MAX = 16,
    ADMISSION_SPONSORS_MAX = 16,
    /* An empty node bootstraps only after an existing cluster has had this long to call it. */
    ADMISSION_LISTEN_US = 700 * 1000
};

/* What the owner must do. Any cause but a removal is logged. A node gets at most one action. */
enum admission_action {
    ADMISSION_CONTINUE,
    ADMISSION_RESTART_AS_JOINER,    /* This node is empty, and its cluster exists already. */
    ADMISSION_RESTART_AS_MEMBER,    /* First store the cluster that the answer describes. */
    ADMISSION_RESTART_TO_BOOTSTRAP, /* The cluster that this node wanted to join is gone. */
    ADMISSION_EXIT_REMOVED,
    ADMISSION_EXIT_REFUSED
};

/* None of these may close the admission. */
struct admission_ops {
    /* Dials and redials a peer. A joining node knows no ids, and numbers its peers instead. */
    void (*connect)(void *ctx, const struct replica_member *peer);
    /* The address may be the same as before. */
    void (*set_address)(void *ctx, raft_id id, const char *address);
    /* Closes both directions, and reports no loss. Only admission_turn calls it. */
    void (*disconnect)(void *ctx, raft_id id, bool sends_queued);
    /* Exchanges hellos with a non-member until end_calls. Its answers have the peer id 0. */
    void (*call)(void *ctx, const char *name, const char *address);
    void (*end_calls)(void *ctx);
    /* The largest key and value that all known members accept. admission_open calls it too. */
    void (*set_limits)(void *ctx, uint32_t key_max, uint32_t value_max);
};

/* All pointers are borrowed until admission_close. */
struct admission_config {
    struct env *env; /* without a file system, nothing is stored and the node cannot join */
    struct replica *replica;
    const struct identity *identity;
    const struct settings_cluster *cluster;
    uint32_t key_max, value_max; /* the base limits (limits.c) */
    struct net_sizes capacity;   /* 0: the same */
    bool is_capacity_unsure;     /* the storage is not open, and may hold only the base limits */
    const char *address;         /* peer.advertise; NULL: there is none */
    bool has_network;            /* peer.listen is set */
    bool authenticates_names;    /* the transport proves a caller's name, as TLS does */
    const struct admission_ops *ops;
    void *ctx;
};

struct admission;
struct state_file;

/* For replica_config.hold_us: how long an empty node with a peer port delays its first election. */
uint64_t admission_hold_us(const struct identity *identity, enum settings_bootstrap bootstrap);

/* Blocks to read PEERS, and fails if that is unreadable. The first turn dials the peers. */
int admission_open(const struct admission_config *config, struct admission **admission_out,
                   struct dkv_error *err);
/* No job of the env may run any more. */
void admission_close(struct admission **admission);
/* The node is shutting down, so it gets no action from now on. */
void admission_stop(struct admission *a);
/* After each turn of the replica: makes the connections and PEERS follow the membership. */
void admission_turn(struct admission *a);

/* Judges an inbound hello, whose name the transport has checked. */
enum admission_action admission_judge_hello(struct admission *a, const struct net_hello *hello,
                                            struct net_hello_answer *answer_out);

/* Adds this node's identity, limits and known peers to a hello that names its recipient. */
void admission_complete_hello(const struct admission *a, struct net_hello *hello);
/* Turns a welcome into a refusal if this node must not talk to the peer. */
void admission_check_welcome(struct admission *a, raft_id id, struct net_hello_answer *answer);
/* Judges any answer but a welcome. */
enum admission_action admission_judge_refusal(struct admission *a, raft_id id,
                                              const struct net_hello_answer *answer);
void admission_peer_ready(struct admission *a, raft_id id);
void admission_peer_lost(struct admission *a, raft_id id);

/* For replica_ops.remember. Later hellos repeat it, so the member notices if it has lost entries. */
void admission_remember(struct admission *a, const struct replica_acknowledged *acknowledged);

/* After ADMISSION_RESTART_AS_JOINER: whether the owner must record that the cluster exists, because
 * the next start might not find out again. */
bool admission_must_record_cluster(const struct admission *a);
/* After ADMISSION_EXIT_REMOVED: false if the removal came before this node's start. */
bool admission_has_had_leader(const struct admission *a);

/* Borrows the record of a node in PEERS until the next call; NULL if it has none. */
const struct datadir_peer *admission_known_peer(const struct admission *a, raft_id id);
/* Whether members are refused because PEERS has lost their lines. */
bool admission_has_lost_peers(const struct admission *a);
/* The writer of PEERS. */
const struct state_file *admission_file(const struct admission *a);

#endif
