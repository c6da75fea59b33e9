/* One node as its peers meet it: the real greeting, joining, replica, log and files NODE and PEERS.  Its disk is in
 * memory, its network is fake_net.h, and time passes when the test says so.  It has no REST and no threads.
 *
 * A program that uses it is linked with $(node_fixture_ldflags). */
#ifndef TESTS_NODE_FIXTURE_H
#define TESTS_NODE_FIXTURE_H

#include "env_test.h"
#include "fake_net.h"
#include "node/node_private.h"
#include "raft/types.h"

enum node_kind {
    NODE_OF_THREE, /* n1, with n2 and n3 */
    NODE_ALONE,    /* n1, which others can join */
    NODE_JOINER,   /* n4, which asks n1 and n2 */
    NODE_KINDS
};

struct node_fixture {
    enum node_kind kind;
    bool proves_names; /* as TLS does */
    bool auto_join;
    bool listens; /* with an empty log it waits for calls, as the daemon does */

    struct node *n; /* NULL between a stop and a start */
    struct life life;
    struct env_test e;
    struct fs *fs;
    struct dkv_transport transport;
};

/* The first four fields are set, the others are 0.  It starts the node. */
void node_fixture_open(struct node_fixture *f);
void node_fixture_close(struct node_fixture *f);
/* As after a kill, with what is on the disk.  Answers the status of the start; err says why it failed. */
int node_fixture_restart(struct node_fixture *f, struct dkv_error *err);

void node_fixture_turn(struct node_fixture *f); /* all that can happen now */
void node_fixture_wait(struct node_fixture *f, uint64_t us);

/* What the node with this name and id says to this one, if all is well. */
void node_fixture_hello(const struct node_fixture *f, const char *name, raft_id id,
                        struct net_hello *hello_out);
void node_fixture_add_member(struct raft_members *members, const char *name, raft_id id,
                             uint8_t flags);
/* `leader` has been let in, and sends these members as the next entry of the log. */
void node_fixture_append(struct node_fixture *f, raft_id leader, const struct raft_members *members,
                         bool is_committed);

bool links_has(const struct links *links, uint64_t peer_id);

#endif
