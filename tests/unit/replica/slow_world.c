#include "slow_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "replica/status/state.h"
#include "world.h"

enum { STEP_US = 10 * 1000, CALLS_MAX = 64 };

struct call {
    bool is_open;
    struct client_write write;
    struct client_read read;
};

static struct {
    struct slow_world world;
    uint64_t log_since_us[REPLICAS_MAX], batch_since_us[REPLICAS_MAX];
    uint64_t arrival_us[REPLICAS_MAX][REPLICAS_MAX];
    struct call calls[CALLS_MAX];
    unsigned calls_count;
    uint64_t call_us;
} s;

static bool send_late(void *ctx, raft_id peer, enum frame_type type, const struct buf *payload)
{
    struct node *n = node_of(ctx);
    uint32_t to = (uint32_t)peer - 1;
    const struct slow_node *a = &s.world.nodes[n->number], *b = &s.world.nodes[to];
    uint64_t *at_us = &s.arrival_us[n->number][to];

    if (!net_ops.is_reachable(ctx, peer) || n->is_dying)
        return false;
    check_frame(n, to, type, payload);
    if (s.world.all->cut[n->number][to])
        return true;
    *at_us =
        max_u64(*at_us, s.world.all->now_us + 500 * max_u64(a->round_trip_ms, b->round_trip_ms));
    (void)net_post(n, to, type, payload, *at_us);
    return true;
}

/* Whether the first job of the queue has waited for so long. */
static bool is_due(const struct list *queue, uint64_t *since_us, uint64_t ms)
{
    if (list_is_empty(queue))
        return false;
    if (*since_us == 0)
        *since_us = s.world.all->now_us;
    if (s.world.all->now_us < *since_us + 1000 * ms)
        return false;
    *since_us = 0;
    return true;
}

static bool run_jobs(uint32_t n)
{
    struct host *h = &s.world.all->nodes[n];
    struct measure_state *measure = &h->replica->status->timing.measure;
    uint64_t sync_ms = s.world.nodes[n].sync_ms;

    for (int queue = 0; queue < ENV_QUEUE_COUNT; queue++) {
        if (queue == ENV_QUEUE_SNAPSHOTS && s.world.nodes[n].holds_snapshot_jobs)
            continue;
        if (queue != ENV_QUEUE_LOG || is_due(&h->e.waiting[queue], &s.log_since_us[n], sync_ms))
            (void)node_work(node_of(h), (enum env_queue)queue);
    }
    /* The clock stops within a job, so a probe that has succeeded is given its time. */
    if (measure->probe.is_busy && measure->probe_took_us == 0)
        measure->probe_took_us = 1000 * sync_ms;
    return env_test_finish(&h->e);
}

static bool turn(uint32_t n)
{
    struct host *h = &s.world.all->nodes[n];
    uint64_t batch_ms = s.world.nodes[n].batch_ms;
    bool any;

    if (h->replica == NULL || s.world.all->now_us < node_of(h)->paused_until_us)
        return false;
    any = run_jobs(n);
    batch_ms += h->replica->role == RAFT_LEADER ? s.world.leader_batch_ms : 0;
    if (is_due(&h->applies, &s.batch_since_us[n], batch_ms)) {
        struct apply_job *job = node_apply(node_of(h));

        job->done(job);
        any = true;
    }
    if (!any && host_deadline_us(h) > h->e.now_us)
        return false;
    s.world.all->world->events++;
    node_turn(node_of(h));
    s.world.causes[n] |= (1U << status__slowness(h->replica, NULL, 0)) & ~(1U << SLOW_NONE);
    s.world.was_unhealthy[n] |= replica__health(h->replica) != VIEW_HEALTH_OK;
    return true;
}

static bool step(void)
{
    struct world *w = s.world.all->world;
    bool any = false;

    for (uint32_t n = 0; n < s.world.all->count; n++)
        any = turn(n) || any;
    while (w->heap_count > 0 && w->heap[0].at_us <= w->now_us) {
        struct event frame = world_pop(w);

        net_deliver(w, &frame);
        if (w->hosts[frame.to].replica != NULL)
            w->hosts[frame.to].replica->needs_turn = true;
        any = true;
    }
    return any;
}

static void throttle(uint32_t n)
{
    const struct slow_node *node = &s.world.nodes[n];
    uint64_t now_us = s.world.all->now_us, period_us = 1000 * node->period_ms;

    if (period_us != 0 && now_us % period_us >= 1000 * node->runs_ms)
        s.world.all->world->nodes[n]->paused_until_us = now_us - now_us % period_us + period_us;
}

static void run_client(void)
{
    struct replicas *all = s.world.all;
    struct call *next = &s.calls[s.calls_count % CALLS_MAX];
    uint32_t n = s.calls_count % all->count;

    if (s.world.write_interval_ms == 0 || all->now_us < s.call_us)
        return;
    for (struct call *c = s.calls; c < s.calls + CALLS_MAX; c++) {
        if (!c->is_open || !c->write.done || !c->read.done)
            continue;
        c->is_open = false;
        s.world.answered++;
        s.world.failed +=
            c->write.write.head.status != DKV_OK || c->read.barrier.head.status != DKV_OK;
    }
    s.call_us = all->now_us + 1000 * s.world.write_interval_ms;
    s.calls_count++;
    if (all->nodes[n].replica == NULL)
        return;
    assert_false(next->is_open);
    next->is_open = true;
    replicas_write(all, n, &next->write, "k", "v");
    replicas_read(all, n, &next->read);
}

void slow_world_run(unsigned seconds)
{
    struct replicas *all = s.world.all;

    for (uint64_t end_us = all->now_us + (uint64_t)seconds * 1000000; all->now_us < end_us;) {
        replicas_set_clock(all, all->now_us + STEP_US);
        for (uint32_t n = 0; n < all->count; n++)
            throttle(n);
        run_client();
        for (int rounds = 0; step(); rounds++)
            assert_true(rounds < 10000);
    }
}

struct slow_world *slow_world_new(uint32_t count)
{
    struct replicas *all = replicas_new(count);

    memset(&s, 0, sizeof(s));
    s.world = (struct slow_world){.all = all, .write_interval_ms = 500};
    (void)replicas_leader(all);
    replicas_run(all, 5 * T_US);
    all->ops.send = send_late;
    for (uint32_t n = 0; n < count; n++) {
        struct replica_limits limits = all->nodes[n].replica->config.limits;

        /* A slow member shall need no snapshot. */
        limits.log_catch_up_bytes = limits.log_bytes_max = 1 << 20;
        replica_set_limits(all->nodes[n].replica, &limits);
    }
    return &s.world;
}

void slow_world_free(void)
{
    replicas_free(s.world.all);
}
