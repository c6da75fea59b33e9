/* The commands that move the clock and act on deadlines, and the machine's report of deadlines.
 *
 *   TICK    u64 elapsed_ms
 *   RENEW   { u64 lease | u64 extra_ms }+
 *   EXPIRE  { u8 kind | id[16] }+
 *   SHORTEN u64 downtime_ms | u64 revision | { u8 kind | id[16] }+
 *   CONVERT { u8 kind | id[16] }+
 *   SWEEP   u32 count
 *
 * A timer is a record with a deadline: a lease or a receipt.  It exists until an EXPIRE or a
 * SWEEP ends it, and is due when its clock is above deadline_ms: clocks are rounded down. */
#ifndef KV_TIMER_H
#define KV_TIMER_H

#include "base/buf.h"
#include "kv/lease.h"

enum { KV_EXPIRE_MAX = 1000, KV_RENEW_MAX = 16384, KV_TIMER_ID_BYTES = 16 };

enum kv_timer_kind { KV_TIMER_LEASE = 1, KV_TIMER_RECEIPT = 2 };

/* It has no padding, so it may be hashed and compared as bytes. */
struct kv_timer {
    uint8_t kind;
    uint8_t id[KV_TIMER_ID_BYTES]; /* the name of a receipt, or a lease's u64 and zeros */
};

struct kv_timer kv_timer_of_lease(uint64_t lease);
struct kv_timer kv_timer_of_receipt(const uint8_t name[KV_TIMER_ID_BYTES]);
uint64_t kv_timer_lease(const struct kv_timer *timer);

/* The deadline becomes clock + TTL + extra_ms, unless it is later already.  A lease that does not
 * exist or has expired is skipped.  So is an undecided one after any downtime, with
 * KV_OUTCOME_PARTIAL.  The machine does not check the owner. */
struct kv_renewal {
    uint64_t lease;
    uint64_t extra_ms; /* at most KV_TTL_MS_MAX, as elapsed_ms is */
};

/* Time that the clock has not counted.  SHORTEN takes it from those of its leases that a write with a
 * TTL has made, that hold no lock, and that were last written at or before the revision.  It ends
 * those that are then due.  With KV_OUTCOME_PARTIAL it has skipped some for the limits of an entry. */
struct kv_downtime {
    uint64_t ms;
    uint64_t revision;
};

static inline bool kv_op_ends_timers(unsigned op)
{
    return op == KV_OP_EXPIRE || op == KV_OP_SHORTEN || op == KV_OP_SWEEP;
}

static inline bool kv_op_lists_timers(unsigned op)
{
    return op == KV_OP_EXPIRE || op == KV_OP_SHORTEN || op == KV_OP_CONVERT;
}

/* Each gives a blob with one reference, or NULL when memory is out.  count is at least 1.
 *
 * EXPIRE skips timers that are not due, and leases beyond the limits of an entry.  The machine
 * reports the deadline of each skipped timer again. */
struct blob *kv_tick_encode(uint64_t elapsed_ms);
struct blob *kv_renew_encode(const struct kv_renewal *renewals, size_t count);
struct blob *kv_expire_encode(const struct kv_timer *timers, size_t count);
/* CONVERT puts undecided leases on their clocks, and skips those beyond the limits of an entry. */
struct blob *kv_convert_encode(const struct kv_timer *leases, size_t count);
/* SWEEP is an EXPIRE of the first leases in the queue of the TTL clock, KV_EXPIRE_MAX at most. */
struct blob *kv_sweep_encode(uint32_t count);

/* These read a command that kv_command_decode has accepted; false beyond the last member. */
uint64_t kv_tick_elapsed_ms(const struct kv_command *tick);
bool kv_renew_at(const struct kv_command *renew, size_t i, struct kv_renewal *renewal_out);
struct kv_downtime kv_shorten_downtime(const struct kv_command *shorten);
uint32_t kv_sweep_count(const struct kv_command *sweep);
/* It reads every op of kv_op_lists_timers. */
bool kv_expire_at(const struct kv_command *expire, size_t i, struct kv_timer *timer_out);

/* For kv_command_decode. */
bool kv_timer_payload_is_valid(enum kv_op op, struct dkv_slice payload);

/* Of a lease on the TTL clock, only its conversion, its renewals and its end are reported. */
struct kv_deadline {
    struct kv_timer timer;
    bool has_expired;          /* A lease has ended behind the TTL clock. */
    uint64_t deadline_ms;      /* 0: the timer has ended */
    uint64_t ttl_ms;           /* of a lease that exists */
    struct dkv_slice owner;    /* likewise; borrowed from the report */
    enum kv_lease_use use;     /* likewise */
    enum kv_lease_clock clock; /* likewise */
};

struct kv_deadline kv_deadline_of_lease(const struct kv_lease *lease); /* borrows its owner */

/* Deadlines in the order in which they were set.  Zero-initialised is empty.  It may move between
 * threads, and its holder frees it with kv_deadlines_fini, which leaves it empty. */
struct kv_deadlines {
    bool replaces_all; /* the state was loaded: forget all earlier deadlines first */
    struct buf bytes;
};

void kv_deadlines_add(struct kv_deadlines *deadlines, const struct kv_deadline *deadline);
/* Reads the deadline at *offset, which begins as 0, and moves it on; false at the end. */
bool kv_deadlines_next(const struct kv_deadlines *deadlines, size_t *offset,
                       struct kv_deadline *deadline_out);
void kv_deadlines_fini(struct kv_deadlines *deadlines);

#endif
