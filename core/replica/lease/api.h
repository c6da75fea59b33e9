/* The lease module owns the table of deadlines, which every node keeps, and what a leader does with
 * it: it moves the clock with TICK, answers renewals, and proposes EXPIRE for what is due. */
#ifndef REPLICA_LEASE_API_H
#define REPLICA_LEASE_API_H

#include "replica/internal.h"

/* state.c */
void lease__open(struct replica *r);
void lease__close(struct replica *r);
void lease__check(const struct replica *r);
/* Call it when the role or the term has changed. */
void lease__role_changed(struct replica *r);
/* Call these in each turn, before and after the writes of clients are proposed. */
/* Whether this node leads and could get a renewal applied. */
bool lease__can_write(const struct replica *r);
void lease__begin_turn(struct replica *r);
void lease__end_turn(struct replica *r);

/* deadlines.c */
/* The table is out of date until the next report of the machine has been read. */
void lease__content_replaced(struct replica *r);
/* Takes the report of an apply job, and leaves it empty. */
void lease__take_report(struct replica *r, struct kv_deadlines *report);
/* Returns 0 if this node does not know the lease. */
uint64_t lease__ttl_ms(const struct replica *r, uint64_t lease);
uint64_t lease__expired(const struct replica *r); /* leases, since the start */

/* clock.c */
void lease__count_time(struct replica *r, bool is_serving); /* on the leader, before the writes */
void lease__batch_applied(struct replica *r, const struct kv_batch *batch);
/* A write that grants a lease has been admitted. */
void lease__note_grant(struct replica *r);
/* The writes may follow only if this has returned true in the same turn.  It reads `sets_deadlines`
 * and `new_ttls`, which are those of all the writes together. */
bool lease__tick_before_writes(struct replica *r, const struct kv_command_traits *writes);
/* Estimates the present clock on any node.  No decision may depend on it. */
uint64_t lease__clock_ms(const struct replica *r);

/* downtime.c */
/* This node leads, may have keys with a TTL, and has still to learn for how long the cluster was
 * down.  That takes one round trip, and no entry may be proposed before. */
bool lease__awaits_downtime(const struct replica *r);
/* Whether this leader has counted all downtime up to now. */
bool lease__is_up_to_time(const struct replica *r);
/* Sets the barrier's fields on the TTL clock, on any node.  Its clock_ms is set. */
void lease__read_ttl_clock(const struct replica *r, struct request_barrier *barrier);

/* renewals.c */
/* The leader's module keeps the renewal until it answers it or hands it back to the client module. */
void lease__renew(struct replica *r, struct request_renew *renewal);
/* This leader is drained, and begins a restore whose content has this lease too; 0 names none.  The
 * lease can be renewed until writes go on again, or its holder would give it up in a long restore. */
void lease__keep(struct replica *r, uint64_t lease);
uint64_t lease__kept(const struct replica *r);
/* Fails the renewals whose deadline is not after now_us; `status` is for those without an entry. */
void lease__time_out_renewals(struct replica *r, uint64_t now_us, int status);

/* memory.c */
struct kv_renewal_ages lease__renewal_ages(const struct replica *r, struct kv_timer lease);

/* confirm.c */
bool lease__on_renewed(struct replica *r, const struct peer_frame *frame);
bool lease__on_renewed_ack(struct replica *r, const struct peer_frame *frame);

/* collect.c */
void lease__members_changed(struct replica *r, raft_term term); /* Raft's, which may be new */
bool lease__on_renewals_wanted(struct replica *r, const struct peer_frame *frame);
bool lease__on_renewals(struct replica *r, const struct peer_frame *frame);

#endif
