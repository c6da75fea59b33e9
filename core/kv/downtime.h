/* The command that adds downtime to the TTL clock, and the readings from which it is measured
 * (docs/internals/decisions/0041-replicated-clock.md).  Any thread.
 *
 *   DOWNTIME  u64 downtime_ms | { u32 member | u48 time_ms }*
 *
 * The command has the sum of all downtime, so it counts once however often it is logged.  Its
 * readings replace those of the state. */
#ifndef KV_DOWNTIME_H
#define KV_DOWNTIME_H

#include "base/codec.h"
#include "kv/command.h"

enum { KV_READINGS_MAX = 8, KV_READING_BYTES = 10 };

/* Sums of the clocks and a TTL stay far from an overflow. */
#define KV_DOWNTIME_MS_MAX (UINT64_C(1) << 60)

struct kv_reading {
    uint32_t member;  /* the low half of its id; 0: the time is that of no single member */
    uint64_t time_ms; /* since 1970 */
};

/* What the members' own clocks showed when the TTL clock had one value.  Both run at the same
 * rate, so the readings stay true until a clock is set. */
struct kv_readings {
    uint64_t ttl_clock_ms;
    size_t count;
    struct kv_reading of[KV_READINGS_MAX];
};

/* Returns NULL if the member has no reading of its own. */
const struct kv_reading *kv_readings_find(const struct kv_readings *readings, uint64_t member);
/* What a member's clock should show at this value of the TTL clock; 0 without readings.  For a
 * member without one, and for the member 0, it is the median. */
uint64_t kv_readings_time_ms(const struct kv_readings *readings, uint64_t member,
                             uint64_t ttl_clock_ms);

/* Writes KV_READING_BYTES for each reading. */
void kv_readings_encode(uint8_t *to, const struct kv_readings *readings);
/* Reads up to KV_READINGS_MAX, and skips those without a time.  Leaves ttl_clock_ms alone. */
void kv_readings_decode(struct decoder *d, struct kv_readings *readings_out);

/* Gives a blob with one reference, or NULL when memory is out. */
struct blob *kv_downtime_encode(uint64_t downtime_ms, const struct kv_readings *readings);
bool kv_downtime_is_valid(struct dkv_slice payload);
/* Takes a valid payload, and returns its downtime. */
uint64_t kv_downtime_decode(struct dkv_slice payload, struct kv_readings *readings_out);

#endif
