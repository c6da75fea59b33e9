#include "kv/timer.h"

#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"
#include "base/minmax.h"
#include "kv/receipt.h"

enum {
    RENEWAL_BYTES = 16,
    TIMER_BYTES = 1 + KV_TIMER_ID_BYTES,
    DOWNTIME_BYTES = 16,
    DEADLINE_BYTES = TIMER_BYTES + 20 /* without the owner */
};

_Static_assert(sizeof(struct kv_timer) == TIMER_BYTES, "timers are copied as bytes");
_Static_assert((int)KV_TIMER_ID_BYTES == (int)KV_RECEIPT_HASH_BYTES, "a timer names a receipt");

struct kv_timer kv_timer_of_lease(uint64_t lease)
{
    struct kv_timer timer = {.kind = KV_TIMER_LEASE};

    put_u64(timer.id, lease);
    return timer;
}

struct kv_timer kv_timer_of_receipt(const uint8_t name[KV_TIMER_ID_BYTES])
{
    struct kv_timer timer = {.kind = KV_TIMER_RECEIPT};

    memcpy(timer.id, name, sizeof(timer.id));
    return timer;
}

uint64_t kv_timer_lease(const struct kv_timer *timer)
{
    dkv_assert(timer->kind == KV_TIMER_LEASE);
    return get_u64(timer->id);
}

struct blob *kv_tick_encode(uint64_t elapsed_ms)
{
    uint8_t payload[8];

    dkv_assert(elapsed_ms <= KV_TTL_MS_MAX);
    put_u64(payload, elapsed_ms);
    return kv_command_encode_payload(KV_OP_TICK, (struct dkv_slice){payload, sizeof(payload)});
}

struct blob *kv_renew_encode(const struct kv_renewal *renewals, size_t count)
{
    struct blob *blob;

    dkv_assert(count > 0 && count <= KV_RENEW_MAX);
    blob = kv_command_allocate(KV_OP_RENEW, count * RENEWAL_BYTES);
    for (size_t i = 0; blob != NULL && i < count; i++) {
        uint8_t *at = blob->bytes + KV_PAYLOAD_OFFSET + i * RENEWAL_BYTES;

        dkv_assert(renewals[i].extra_ms <= KV_TTL_MS_MAX);
        put_u64(at, renewals[i].lease);
        put_u64(at + 8, renewals[i].extra_ms);
    }
    return blob;
}

struct blob *kv_expire_encode(const struct kv_timer *timers, size_t count)
{
    dkv_assert(count > 0 && count <= KV_EXPIRE_MAX);
    return kv_command_encode_payload(KV_OP_EXPIRE, (struct dkv_slice){timers, count * TIMER_BYTES});
}

struct blob *kv_convert_encode(const struct kv_timer *leases, size_t count)
{
    dkv_assert(count > 0 && count <= KV_EXPIRE_MAX);
    return kv_command_encode_payload(KV_OP_CONVERT,
                                     (struct dkv_slice){leases, count * TIMER_BYTES});
}

struct blob *kv_sweep_encode(uint32_t count)
{
    uint8_t payload[sizeof(count)];

    dkv_assert(count > 0 && count <= KV_EXPIRE_MAX);
    put_u32(payload, count);
    return kv_command_encode_payload(KV_OP_SWEEP, (struct dkv_slice){payload, sizeof(payload)});
}

uint32_t kv_sweep_count(const struct kv_command *sweep)
{
    dkv_assert(sweep->op == KV_OP_SWEEP);
    return get_u32(sweep->payload.data);
}

struct kv_downtime kv_shorten_downtime(const struct kv_command *shorten)
{
    const uint8_t *at = shorten->payload.data;

    dkv_assert(shorten->op == KV_OP_SHORTEN);
    return (struct kv_downtime){get_u64(at), get_u64(at + 8)};
}

uint64_t kv_tick_elapsed_ms(const struct kv_command *tick)
{
    dkv_assert(tick->op == KV_OP_TICK);
    return get_u64(tick->payload.data);
}

bool kv_renew_at(const struct kv_command *renew, size_t i, struct kv_renewal *renewal_out)
{
    const uint8_t *at = renew->payload.data;

    dkv_assert(renew->op == KV_OP_RENEW);
    if (i >= renew->payload.len / RENEWAL_BYTES)
        return false;
    at += i * RENEWAL_BYTES;
    *renewal_out = (struct kv_renewal){get_u64(at), get_u64(at + 8)};
    return true;
}

/* It is empty if the payload is too short. */
static struct dkv_slice timers_of(const struct kv_command *command)
{
    size_t head = command->op == KV_OP_SHORTEN ? min_u64(DOWNTIME_BYTES, command->payload.len) : 0;

    dkv_assert(kv_op_lists_timers(command->op));
    return (struct dkv_slice){(const uint8_t *)command->payload.data + head,
                              command->payload.len - head};
}

bool kv_expire_at(const struct kv_command *expire, size_t i, struct kv_timer *timer_out)
{
    struct dkv_slice timers = timers_of(expire);

    if (i >= timers.len / TIMER_BYTES)
        return false;
    memcpy(timer_out, (const uint8_t *)timers.data + i * TIMER_BYTES, TIMER_BYTES);
    return true;
}

static bool is_list(struct dkv_slice payload, size_t member_bytes, size_t count_max)
{
    return payload.len > 0 && payload.len % member_bytes == 0 &&
           payload.len / member_bytes <= count_max;
}

static bool timer_is_valid(const struct kv_timer *timer)
{
    return timer->kind == KV_TIMER_RECEIPT ||
           (timer->kind == KV_TIMER_LEASE && get_u64(timer->id + 8) == 0);
}

bool kv_timer_payload_is_valid(enum kv_op op, struct dkv_slice payload)
{
    const struct kv_command command = {.op = op, .payload = payload};
    struct kv_renewal renewal;
    struct kv_timer timer;

    if (op == KV_OP_TICK)
        return payload.len == 8 && kv_tick_elapsed_ms(&command) <= KV_TTL_MS_MAX;
    if (op == KV_OP_SWEEP)
        return payload.len == sizeof(uint32_t) && kv_sweep_count(&command) > 0 &&
               kv_sweep_count(&command) <= KV_EXPIRE_MAX;
    if (op == KV_OP_RENEW) {
        for (size_t i = 0; kv_renew_at(&command, i, &renewal); i++) {
            if (renewal.extra_ms > KV_TTL_MS_MAX)
                return false;
        }
        return is_list(payload, RENEWAL_BYTES, KV_RENEW_MAX);
    }
    for (size_t i = 0; kv_expire_at(&command, i, &timer); i++) {
        if (!timer_is_valid(&timer) || (op != KV_OP_EXPIRE && timer.kind != KV_TIMER_LEASE))
            return false;
    }
    return is_list(timers_of(&command), TIMER_BYTES, KV_EXPIRE_MAX);
}

struct kv_deadline kv_deadline_of_lease(const struct kv_lease *lease)
{
    return (struct kv_deadline){.timer = kv_timer_of_lease(lease->id),
                                .deadline_ms = lease->deadline_ms,
                                .ttl_ms = lease->ttl_ms,
                                .owner = lease->owner,
                                .use = lease->use,
                                .clock = lease->clock};
}

void kv_deadlines_add(struct kv_deadlines *deadlines, const struct kv_deadline *deadline)
{
    size_t len = DEADLINE_BYTES + deadline->owner.len;
    uint8_t *at = buf_reserve(&deadlines->bytes, len);

    dkv_assert(deadline->owner.len <= KV_OWNER_BYTES_MAX);
    memcpy(at, &deadline->timer, TIMER_BYTES);
    put_u64(at + TIMER_BYTES, deadline->deadline_ms);
    put_u64(at + TIMER_BYTES + 8, deadline->ttl_ms);
    at[DEADLINE_BYTES - 4] = deadline->has_expired;
    at[DEADLINE_BYTES - 3] = (uint8_t)deadline->clock;
    at[DEADLINE_BYTES - 2] = (uint8_t)deadline->use;
    at[DEADLINE_BYTES - 1] = (uint8_t)deadline->owner.len;
    if (deadline->owner.len > 0)
        memcpy(at + DEADLINE_BYTES, deadline->owner.data, deadline->owner.len);
    deadlines->bytes.len += len;
}

bool kv_deadlines_next(const struct kv_deadlines *deadlines, size_t *offset,
                       struct kv_deadline *deadline_out)
{
    const uint8_t *at;

    if (*offset == deadlines->bytes.len)
        return false;
    dkv_assert(*offset + DEADLINE_BYTES <= deadlines->bytes.len);
    at = deadlines->bytes.data + *offset;
    memcpy(&deadline_out->timer, at, TIMER_BYTES);
    deadline_out->deadline_ms = get_u64(at + TIMER_BYTES);
    deadline_out->ttl_ms = get_u64(at + TIMER_BYTES + 8);
    deadline_out->has_expired = at[DEADLINE_BYTES - 4] != 0;
    deadline_out->clock = (enum kv_lease_clock)at[DEADLINE_BYTES - 3];
    deadline_out->use = (enum kv_lease_use)at[DEADLINE_BYTES - 2];
    deadline_out->owner = (struct dkv_slice){at + DEADLINE_BYTES, at[DEADLINE_BYTES - 1]};
    *offset += DEADLINE_BYTES + deadline_out->owner.len;
    return true;
}

void kv_deadlines_fini(struct kv_deadlines *deadlines)
{
    buf_fini(&deadlines->bytes);
    *deadlines = (struct kv_deadlines){0};
}
