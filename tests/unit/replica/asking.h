/* Requests to change the members, for tests that drive replicas by hand.  Include it after cmocka.h. */
#ifndef TESTS_ASKING_H
#define TESTS_ASKING_H

#include <stdio.h>

#include "replica/members/api.h"
#include "replicas.h"

enum { NEW_ID = 77 }; /* of a node that does not run: to the leader it is away */

struct asking {
    struct request_members request;
    unsigned done;
};

static inline void answered(struct request *request)
{
    container_of(request, struct asking, request.head)->done++;
}

static inline void ask(struct replicas *all, uint32_t n, struct asking *a,
                       enum member_action action, const char *name)
{
    a->done = 0;
    a->request.head = (struct request){.kind = REQUEST_MEMBERS, .done = answered};
    a->request.action = action;
    snprintf(a->request.name, sizeof(a->request.name), "%s", name);
    replica_ask(all->nodes[n].replica, &a->request.head);
}

static inline int answer(struct replicas *all, uint32_t n, struct asking *a,
                         enum member_action action, const char *name)
{
    ask(all, n, a, action, name);
    replicas_run(all, TIMEOUT_US + T_US);
    assert_int_equal(a->done, 1);
    return a->request.head.status;
}

static inline const struct replica_member *named(const struct replicas *all, uint32_t n,
                                                 const char *name)
{
    const struct replica_peer *peer = replica__named(all->nodes[n].replica, name);

    return peer == NULL ? NULL : &peer->member;
}

#endif
