/* The named checks behind /livez, /readyz and gRPC's health service.
 *
 * Liveness never depends on a leader or a quorum, so that an orchestrator does not kill the nodes
 * that are left.  All calls happen on the thread of the service. */
#ifndef SERVICE_HEALTH_H
#define SERVICE_HEALTH_H

#include "service/op.h"

enum { SERVICE_CHECKS_MAX = 10 };

struct service_check {
    const char *name;
    bool is_ok;
    const char *why; /* if not */
    /* The node serves although this check fails, so it counts only when asked for by name. */
    bool is_advisory;
};

/* Caller-owned, and not to be copied: `why` may point into it. */
struct service_health {
    struct service_check checks[SERVICE_CHECKS_MAX];
    size_t count;
    char full[200];
    char trouble[320]; /* of the storage */
    char alone[560];
};

/* These two do not wait.  The second has the checks of the first, and all others that this node can
 * answer alone. */
void service_health_live(const struct service *service, struct service_health *health_out);
void service_health_ready(const struct service *service, struct service_health *health_out);
/* A rollout must not stop the next node while this one counts towards no quorum. */
void service_health_add_voter(const struct service *service, struct service_health *health);
/* Adds the last check of readiness, from the status of service_probe. */
void service_health_add_probe(const struct service *service, struct service_health *health,
                              int status);

/* Whether the node refuses new values for lack of space, which etcd calls the alarm NOSPACE. */
bool service_health_is_full(const struct service *service);

/* An operation (op.h) that ends with DKV_OK if the node is ready.  Otherwise it ends with
 * DKV_EUNAVAIL, or as service_probe does.  It needs no right. */
void service_check_ready(struct service_op *op, service_done_fn *done);

#endif
