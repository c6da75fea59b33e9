/* SipHash-1-3 with a 128-bit key, for every table whose keys a client chooses.  XXH3, seeded or
 * not, is for checksums only, because colliding inputs for it are published.
 *
 * The daemon and the plugins share this header: a plugin cannot use a symbol of the daemon. */
#ifndef COMMON_SIPHASH_H
#define COMMON_SIPHASH_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct sip_state {
    uint64_t v0, v1, v2, v3;
};

static inline uint64_t sip_rotate(uint64_t x, unsigned n)
{
    return (x << n) | (x >> (64 - n));
}

static inline void sip_round(struct sip_state *s)
{
    s->v0 += s->v1;
    s->v2 += s->v3;
    s->v1 = sip_rotate(s->v1, 13) ^ s->v0;
    s->v3 = sip_rotate(s->v3, 16) ^ s->v2;
    s->v0 = sip_rotate(s->v0, 32);
    s->v2 += s->v1;
    s->v0 += s->v3;
    s->v1 = sip_rotate(s->v1, 17) ^ s->v2;
    s->v3 = sip_rotate(s->v3, 21) ^ s->v0;
    s->v2 = sip_rotate(s->v2, 32);
}

static inline void sip_absorb(struct sip_state *s, uint64_t word)
{
    s->v3 ^= word;
    sip_round(s);
    s->v0 ^= word;
}

static inline struct sip_state sip_absorb_all(const void *data, size_t len, const uint64_t key[2],
                                              uint64_t variant)
{
    struct sip_state s = {
        key[0] ^ 0x736f6d6570736575u, /* "somepseudorandomlygeneratedbytes" */
        key[1] ^ 0x646f72616e646f6du ^ variant,
        key[0] ^ 0x6c7967656e657261u,
        key[1] ^ 0x7465646279746573u,
    };
    const uint8_t *at = data;
    uint64_t last = (uint64_t)len << 56;

    for (; len >= 8; at += 8, len -= 8) {
        uint64_t word;

        memcpy(&word, at, sizeof(word)); /* configure accepts only little-endian targets. */
        sip_absorb(&s, word);
    }
    for (size_t i = 0; i < len; i++)
        last |= (uint64_t)at[i] << (8 * i);
    sip_absorb(&s, last);
    return s;
}

static inline uint64_t sip_finish(struct sip_state *s)
{
    for (int i = 0; i < 3; i++)
        sip_round(s);
    return s->v0 ^ s->v1 ^ s->v2 ^ s->v3;
}

static inline uint64_t siphash13(const void *data, size_t len, const uint64_t key[2])
{
    struct sip_state s = sip_absorb_all(data, len, key, 0);

    s.v2 ^= 0xff;
    return sip_finish(&s);
}

/* With 128 bits, nobody can choose two texts with the same hash. */
static inline void siphash13_wide(const void *data, size_t len, const uint64_t key[2],
                                  uint64_t hash_out[2])
{
    struct sip_state s = sip_absorb_all(data, len, key, 0xee);

    s.v2 ^= 0xee;
    hash_out[0] = sip_finish(&s);
    s.v1 ^= 0xdd;
    hash_out[1] = sip_finish(&s);
}

#endif
