/* Three scripted replicas whose lines, disks, storages and CPUs take time, with a client. */
#ifndef TESTS_SLOW_WORLD_H
#define TESTS_SLOW_WORLD_H

#include "replicas.h"

struct slow_node {
    uint64_t round_trip_ms; /* A line takes the longer one of its two ends. */
    uint64_t sync_ms, batch_ms;
    uint64_t runs_ms, period_ms; /* of its CPU quota; 0: it has none */
    bool holds_snapshot_jobs;
};

struct slow_world {
    struct replicas *all;
    struct slow_node nodes[REPLICAS_MAX];
    uint64_t leader_batch_ms;   /* is added on whichever node leads */
    uint64_t write_interval_ms; /* through each node in turn, with a read; 0: none */

    /* What has happened. */
    unsigned answered, failed;
    unsigned causes[REPLICAS_MAX]; /* a bit for each enum slow_cause that it has named */
    bool was_unhealthy[REPLICAS_MAX];
};

/* One exists at a time. It has a leader, and a client that writes twice a second. */
struct slow_world *slow_world_new(uint32_t count);
void slow_world_free(void);
void slow_world_run(unsigned seconds);

#endif
