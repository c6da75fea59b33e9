/* Private to this folder: the deadlines, the leader's clock, and the renewals that wait. */
#ifndef REPLICA_LEASE_STATE_H
#define REPLICA_LEASE_STATE_H

#include "replica/lease/api.h"
#include "replica/lease/timers.h"

/* The time that this leader has counted in its term.  It is in the state, in a TICK that is not
 * applied yet, or still to be proposed. */
struct lease_clock {
    raft_term term;           /* in which this node leads; 0: it does not */
    uint64_t turn_us;         /* the last turn, or the election */
    uint64_t counted_us;      /* not proposed yet */
    uint64_t unapplied_ms;    /* the sum of its TICKs that are not applied; never too low */
    raft_index tick_index;    /* of its last TICK */
    raft_index applied_index; /* of its last TICK that was applied */
    uint64_t waiting_us;      /* since when a TICK has waited, and none was applied */
};

/* The renewals of one turn that wait for the same RENEW entry or the same barrier. */
struct renewal_round {
    struct list link;
    struct list renewals;
    struct replica *replica;
    raft_index index; /* of the entry; 0: the round waits for the barrier */
    struct request_barrier barrier;
};

struct lease_state {
    /* On every node. */
    struct timers timers;
    bool awaits_report;          /* the content was replaced, and the machine has not reported */
    struct kv_deadlines backlog; /* reported, and not yet in the table from backlog_at on */
    size_t backlog_at;
    uint64_t expired;
    uint64_t ticked_us; /* when this node last applied a TICK */

    /* On the leader. */
    struct lease_clock clock;
    raft_index expire_index;  /* of its last EXPIRE */
    uint64_t expire_us;       /* no EXPIRE is proposed before */
    struct list renewals;     /* that are in no round yet */
    struct list entry_rounds; /* ordered by index */
    struct list barrier_rounds;
};

/* deadlines.c */
bool lease__is_current(const struct replica *r); /* the table shows r->state */
void lease__read_backlog(struct replica *r);

/* clock.c */
void lease__count_time(struct replica *r);
/* Proposes the time that was counted.  An entry that sets a deadline may follow only if this has
 * returned true in the same turn, or its lease would end early. */
bool lease__flush_clock(struct replica *r);
void lease__tick_if_due(struct replica *r);
/* The clock once all that this leader has counted is applied.  It needs its first entry applied. */
uint64_t lease__projected_ms(const struct replica *r);

/* expiry.c */
void lease__expire_due(struct replica *r);

/* renewals.c */
void lease__begin_rounds(struct replica *r);
void lease__end_entry_rounds(struct replica *r);
void lease__hand_back_renewals(struct replica *r);

#endif
