/* Plans of the profile `ttls`: stops, freezes and wrong clocks in clusters of one to five. */
#include "host.h"
#include "make_plan.h"

#define HOUR_US (UINT64_C(3600) * 1000 * 1000)

static void add_for_all(struct rng *rng, struct plan *plan, struct plan_item item)
{
    uint64_t for_us = item.for_us;

    for (item.node = 1; item.node <= plan->settings.nodes; item.node++) {
        item.for_us = for_us + (item.verb == PLAN_PAUSE ? 0 : rng_below(rng, 500000));
        item.mode = (uint32_t)rng_below(rng, FS_MEM_CRASH_MODES);
        plan_add(plan, &item);
    }
}

/* The leader counts the outage and ends its keys within milliseconds, so a fault at a fixed time would
 * miss that.  Slow disks make it longer, and the power fails after a number of writes. */
static void add_elections(struct rng *rng, struct plan *plan, uint64_t at_us)
{
    struct plan_item item = {.at_us = at_us, .verb = PLAN_SLOW_DISK, .for_us = 3000000};

    item.amount = rng_below(rng, 100000);
    add_for_all(rng, plan, item);
    for (uint64_t left = between(rng, 1, 3); left > 0; left--) {
        item = (struct plan_item){.at_us = at_us += rng_below(rng, 1000000), .node = PLAN_LEADER};
        item.verb = rng_below(rng, 2) == 0 ? PLAN_POWER_AT : PLAN_STOP;
        item.for_us = item.verb == PLAN_STOP ? rng_below(rng, 2000000) : 0;
        item.amount = item.verb == PLAN_STOP ? 0 : rng_below(rng, 8);
        plan_add(plan, &item);
    }
}

/* Returns when it is over.  Only among several members may one clock be set while they are down. */
static uint64_t add_downtime(struct rng *rng, struct plan *plan, uint64_t at_us, uint64_t *wrong_us)
{
    static const enum plan_verb verbs[] = {PLAN_STOP, PLAN_KILL, PLAN_POWER, PLAN_PAUSE,
                                           PLAN_PAUSE};
    struct plan_item item = {.at_us = at_us, .node = PLAN_LEADER};

    item.verb = verbs[rng_below(rng, sizeof(verbs) / sizeof(verbs[0]))];
    item.for_us = 1000 * between(rng, 300, 9000);
    if (rng_below(rng, 4) == 0)
        plan_add(plan, &item);
    else
        add_for_all(rng, plan, item);
    if (plan->settings.nodes > 1 && rng_below(rng, 3) == 0) {
        *wrong_us += rng_below(rng, HOUR_US);
        plan_add(plan,
                 &(struct plan_item){.at_us = at_us + item.for_us / 2,
                                     .verb = plan->settings.seed % 4 == 0 && *wrong_us % 2 == 0
                                                 ? PLAN_CLOCK_BEHIND
                                                 : PLAN_CLOCK_AHEAD,
                                     .node = 1,
                                     .amount = *wrong_us});
    }
    if (rng_below(rng, 2) == 0)
        add_elections(rng, plan, at_us + item.for_us);
    return at_us + item.for_us + 3000000;
}

/* Each clock is wrong from the start, and the first is set again and again. */
void plan_make_ttls(struct rng *rng, struct plan *plan)
{
    struct plan_settings *s = &plan->settings;
    uint64_t wrong_us = 0;

    plan->count = 0;
    s->nodes = s->nodes_max = 1 + s->seed % 5;
    s->clients = 1;
    s->txn_percent = 30;
    s->service_clients = 8;
    s->session_clients = 6;
    s->service_delays = rng_below(rng, 3) == 0;
    s->drift_ppm = s->queue_frames = 0;
    for (uint32_t n = 2; n <= s->nodes; n++)
        plan_add(plan,
                 &(struct plan_item){.verb = n % 2 == 0 ? PLAN_CLOCK_BEHIND : PLAN_CLOCK_AHEAD,
                                     .node = n,
                                     .amount = HOUR_US >> rng_below(rng, 16)});
    for (uint64_t at_us = 6000000; at_us < s->seconds * 1000000; at_us += rng_below(rng, 6000000))
        at_us = add_downtime(rng, plan, at_us, &wrong_us);
}
