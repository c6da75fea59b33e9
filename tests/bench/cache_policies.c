/* How often the eviction policy of the cache plugin finds a key:
 *
 *     cache_policies [KEYS]
 *
 * All keys cost the same, and there is room for 5 % of them.  Each trace has 4 reads for each key (1000000),
 * of which the first quarter only fills the cache. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/rng.h"
#include "policy.h"

enum { ROOM_SHARE = 20, READS_PER_KEY = 4, MOVES = 8, KEYS_MIN = 10000, KEYS_MAX = 10000000 };

/* --- traces --- */

struct trace {
    uint32_t keys;
    struct rng rng;
    double *popular; /* how much of all reads the most popular keys up to this one have */
};

static void trace_init(struct trace *t, uint32_t keys)
{
    double sum = 0;

    t->keys = keys;
    t->popular = xcalloc(keys, sizeof(*t->popular));
    for (uint32_t i = 0; i < keys; i++)
        t->popular[i] = sum += pow(i + 1, -0.99);
    for (uint32_t i = 0; i < keys; i++)
        t->popular[i] /= sum;
}

static uint32_t zipf(struct trace *t)
{
    double at = (double)(rng_next(&t->rng) >> 11) / 9007199254740992.0;
    uint32_t low = 0, high = t->keys - 1;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (t->popular[middle] < at)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static uint32_t read_zipf(struct trace *t, uint32_t at)
{
    (void)at;
    return zipf(t);
}

/* Somebody reads all keys, one after the other, in every second part of the trace. */
static uint32_t read_scans(struct trace *t, uint32_t at)
{
    return at / t->keys % 2 == 0 ? zipf(t) : at % t->keys;
}

static uint32_t read_short_loop(struct trace *t, uint32_t at)
{
    return at % (t->keys / ROOM_SHARE * 6 / 5);
}

static uint32_t read_long_loop(struct trace *t, uint32_t at)
{
    return at % (t->keys / ROOM_SHARE * 2);
}

/* Now and then other keys are the popular ones. */
static uint32_t read_shift(struct trace *t, uint32_t at)
{
    uint32_t moves = at / (t->keys * READS_PER_KEY / MOVES);

    return (zipf(t) + moves * (t->keys / MOVES)) % t->keys;
}

static const struct {
    const char *name;
    uint32_t (*read)(struct trace *t, uint32_t at);
} traces[] = {
    {"Zipf 0.99", read_zipf},        {"with scans", read_scans}, {"loop of 1.2 x", read_short_loop},
    {"loop of 2 x", read_long_loop}, {"shifting", read_shift},
};

/* --- the policy of the plugin --- */

struct own {
    struct policy policy;
    struct own_key {
        struct policy_node node; /* first */
        bool is_kept;
    } * keys;
};

static uint64_t hash_of(uint32_t key)
{
    uint64_t h = key * 0x9e3779b97f4a7c15u;

    h = (h ^ h >> 32) * 0xd6e8feb86659fd93u;
    return h ^ h >> 32;
}

static bool own_read(struct own *own, uint32_t key)
{
    struct own_key *k = &own->keys[key];
    struct policy_node *evicted;

    if (k->is_kept) {
        policy_use(&k->node);
        return true;
    }
    while (policy_cost(&own->policy) >= own->policy.max &&
           (evicted = policy_evict(&own->policy)) != NULL)
        container_of(evicted, struct own_key, node)->is_kept = false;
    k->node.hash = (uint32_t)(hash_of(key) >> 16);
    k->node.cost = 1;
    k->is_kept = true;
    policy_add(&own->policy, &k->node);
    return false;
}

/* --- the table --- */

static double hit_percent(struct trace *t, size_t trace)
{
    uint32_t reads = t->keys * READS_PER_KEY, room = t->keys / ROOM_SHARE, hits = 0;
    struct own own = {.keys = xcalloc(t->keys, sizeof(*own.keys))};

    if (!policy_init(&own.policy, room, room))
        abort();
    rng_init(&t->rng, 1);
    for (uint32_t at = 0; at < reads; at++) {
        uint32_t key = traces[trace].read(t, at);
        bool is_hit = own_read(&own, key);

        hits += is_hit && at >= reads / 4;
    }
    policy_fini(&own.policy);
    free(own.keys);
    return 100.0 * hits / (reads - reads / 4);
}

int main(int argc, char **argv)
{
    unsigned long keys = argc < 2 ? 1000000 : strtoul(argv[1], NULL, 10);
    struct trace t;

    if (argc > 2 || keys < KEYS_MIN || keys > KEYS_MAX) {
        fprintf(stderr, "usage: cache_policies [KEYS]\nKEYS is from %d to %d.\n", KEYS_MIN,
                KEYS_MAX);
        return 64;
    }
    trace_init(&t, (uint32_t)keys);
    printf("| hits in %% |");
    for (size_t i = 0; i < sizeof(traces) / sizeof(traces[0]); i++)
        printf(" %s |", traces[i].name);
    printf("\n|---|---|---|---|---|---|\n| S3-FIFO |");
    for (size_t i = 0; i < sizeof(traces) / sizeof(traces[0]); i++)
        printf(" %.1f |", hit_percent(&t, i));
    puts("");
    free(t.popular);
    return 0;
}
