/* Reads what a RangeRequest asks for, in pieces over several turns, and checks its rights.
 *
 * The caller owns the struct, which starts zeroed, until the op of its call is released.  After an
 * error the call has ended, and done() does not run.  On the thread of the server. */
#ifndef API_ETCD_HANDLERS_RANGE_H
#define API_ETCD_HANDLERS_RANGE_H

#include "api/etcd/wire/rpc.h"
#include "api/etcd/handlers/selection.h"
#include "service/lock/creation.h"
#include "service/read/read_count.h"
#include "service/barrier.h"

struct range_read {
    struct rpc *rpc;
    Pb__RangeRequest *request;
    struct kv_range keys;
    void (*done)(struct range_read *read);
    size_t other_bytes; /* that the call holds beside this read */
    uint64_t revision;  /* If the request names none, one that is pinned; 0: the newest. */

    /* Results. */
    struct selection selection;
    uint64_t count;
    uint64_t newest; /* the revision of the node when the read began */

    /* Its own. */
    struct service_range range;
    int status; /* that has made it decline a record */
    struct service_range_count total;
    struct service_creation_search search;
};

/* The first member of rpc->state is the struct.  `request` has passed selection_check. */
void range_read(struct rpc *rpc, Pb__RangeRequest *request, enum service_consistency consistency,
                void (*done)(struct range_read *read));
/* It may be used again afterwards. */
void range_read_fini(struct range_read *read);

#endif
