#include "kv/downtime.h"

#include "base/assert.h"
#include "base/blob.h"

const struct kv_reading *kv_readings_find(const struct kv_readings *readings, uint64_t member)
{
    for (size_t i = 0; (uint32_t)member != 0 && i < readings->count; i++) {
        if (readings->of[i].member == (uint32_t)member)
            return &readings->of[i];
    }
    return NULL;
}

/* Of two median readings, the later one gives the shorter downtime. */
static uint64_t median_ms(const struct kv_readings *readings)
{
    uint64_t median = 0;

    for (size_t i = 0; i < readings->count; i++) {
        size_t earlier = 0;

        for (size_t j = 0; j < readings->count; j++)
            earlier += readings->of[j].time_ms < readings->of[i].time_ms;
        if (earlier <= readings->count / 2 && readings->of[i].time_ms > median)
            median = readings->of[i].time_ms;
    }
    return median;
}

uint64_t kv_readings_time_ms(const struct kv_readings *readings, uint64_t member,
                             uint64_t ttl_clock_ms)
{
    const struct kv_reading *own = kv_readings_find(readings, member);

    if (readings->count == 0)
        return 0;
    return (own != NULL ? own->time_ms : median_ms(readings)) + ttl_clock_ms -
           readings->ttl_clock_ms;
}

void kv_readings_encode(uint8_t *to, const struct kv_readings *readings)
{
    dkv_assert(readings->count <= KV_READINGS_MAX);
    for (size_t i = 0; i < readings->count; i++, to += KV_READING_BYTES) {
        dkv_assert(readings->of[i].time_ms <= KV_TIME_MS_MAX);
        put_u32(to, readings->of[i].member);
        put_u32(to + 4, (uint32_t)readings->of[i].time_ms);
        put_u16(to + 8, (uint16_t)(readings->of[i].time_ms >> 32));
    }
}

void kv_readings_decode(struct decoder *d, struct kv_readings *readings_out)
{
    *readings_out = (struct kv_readings){.ttl_clock_ms = readings_out->ttl_clock_ms};
    for (size_t i = 0; i < KV_READINGS_MAX && decoder_left(d) >= KV_READING_BYTES; i++) {
        struct kv_reading reading = {.member = decoder_u32(d)};

        reading.time_ms = decoder_u32(d);
        reading.time_ms |= (uint64_t)decoder_u16(d) << 32;
        if (reading.time_ms != 0)
            readings_out->of[readings_out->count++] = reading;
    }
}

struct blob *kv_downtime_encode(uint64_t downtime_ms, const struct kv_readings *readings)
{
    struct blob *blob = kv_command_allocate(KV_OP_DOWNTIME, sizeof(downtime_ms) +
                                                                readings->count * KV_READING_BYTES);

    dkv_assert(downtime_ms <= KV_DOWNTIME_MS_MAX);
    if (blob == NULL)
        return NULL;
    put_u64(blob->bytes + KV_PAYLOAD_OFFSET, downtime_ms);
    kv_readings_encode(blob->bytes + KV_PAYLOAD_OFFSET + sizeof(downtime_ms), readings);
    return blob;
}

bool kv_downtime_is_valid(struct dkv_slice payload)
{
    struct decoder d = decoder_of(payload.data, payload.len);
    uint64_t downtime_ms = decoder_u64(&d);

    return !d.failed && downtime_ms <= KV_DOWNTIME_MS_MAX &&
           decoder_left(&d) % KV_READING_BYTES == 0 &&
           decoder_left(&d) / KV_READING_BYTES <= KV_READINGS_MAX;
}

uint64_t kv_downtime_decode(struct dkv_slice payload, struct kv_readings *readings_out)
{
    struct decoder d = decoder_of(payload.data, payload.len);
    uint64_t downtime_ms = decoder_u64(&d);

    kv_readings_decode(&d, readings_out);
    return downtime_ms;
}
