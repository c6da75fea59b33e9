/* Replicas with times of day, and keys with a TTL.  Include it after cmocka.h. */
#ifndef TESTS_DOWNTIME_FIXTURE_H
#define TESTS_DOWNTIME_FIXTURE_H

#include <stdio.h>
#include <string.h>

#include "kv/timer.h"
#include "lease_clients.h"
#include "replica/internal.h"

#define START_MS INT64_C(1800000000000)
#define HOUR_MS  INT64_C(3600000)

enum {
    TTL_MS = 60000,
    DOWN_MS = 20000,
    SLACK_MS = 2500,
    EXACT_MS = 250,
    KEY_SIZE = 16,
    PER_TXN = 50
};
enum { OF_KEY = 1, OF_LOCK, GRANTED, FURTHER };

static int64_t errors_ms[REPLICAS_MAX];
static struct replicas *all;

static inline uint64_t read_clock(void *error_ms)
{
    return (uint64_t)(START_MS + *(int64_t *)error_ms) * 1000 + all->now_us;
}

static inline void configure(struct replicas *replicas, uint32_t n, struct replica_config *config)
{
    (void)replicas;
    config->wall_clock_us = read_clock(&errors_ms[n]);
    config->backup_host = (struct backup_host){.wall_clock_us = read_clock, .ctx = &errors_ms[n]};
}

static inline void stop_for(uint64_t down_ms)
{
    for (uint32_t n = 0; n < all->count; n++) {
        if (all->nodes[n].replica != NULL)
            replicas_kill(all, n);
    }
    replicas_set_clock(all, all->now_us + MS(down_ms));
}

static inline uint32_t start(uint32_t count)
{
    uint32_t leader;

    for (uint32_t n = 0; n < count; n++)
        replicas_start(all, n);
    leader = replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    return leader;
}

static inline uint32_t begin(void **state)
{
    all = *state;
    all->adapt = configure;
    memset(errors_ms, 0, sizeof(errors_ms));
    stop_for(0);
    return start(all->count);
}

/* Each lease gets one key.  With `is_lock` the transaction has the condition of a lock. */
static inline void put_keys(uint32_t n, uint64_t first, uint32_t count, bool is_lock)
{
    struct kv_condition absent = {.target = KV_TARGET_EXISTS, .relation = KV_LESS, .number = 1};
    struct kv_txn_op ops[2 * PER_TXN];
    char keys[PER_TXN][KEY_SIZE];
    struct client_write w;

    for (size_t i = 0; i < count; i++) {
        ops[2 * i] = grant_of(first + i, TTL_MS);
        ops[2 * i].flags = KV_GRANT_UNTIL_EMPTY;
        ops[2 * i + 1] = put_of(first + i);
        ops[2 * i + 1].range.key = absent.range.key = (struct dkv_slice){
            keys[i], (size_t)snprintf(keys[i], KEY_SIZE, "k%u", (unsigned)(first + i))};
    }
    ask_txn(all, n, &w,
            &(struct kv_txn){.block = {.conditions = &absent,
                                       .condition_count = is_lock,
                                       .then_ops = ops,
                                       .then_count = 2 * count}});
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
}

/* Returns until when the lease must live. */
static inline uint64_t put_key(uint32_t n)
{
    put_keys(n, OF_KEY, 1, false);
    return all->now_us + MS(TTL_MS);
}

#endif
