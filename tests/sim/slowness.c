/* Disks and lines that stay slow until the world heals, and the progress that a cluster must make
 * meanwhile.  The check needs a plan that always leaves a majority connected. */
#include "world.h"

#include <inttypes.h>

#include "base/minmax.h"
#include "wal/internal.h"

enum {
    SUDDEN_US = 10 * 1000 * 1000, /* With an odd seed all is fast until then. */
    PART_BYTES = 4096,            /* An urgent frame waits for so much of an ordinary one. */
    MESSAGE_BYTES = 64 << 10,
    STEPS_MAX = 16
};

static bool is_slow(const struct world *w)
{
    const struct plan_settings *s = &w->plan->settings;

    return s->kbit_min != 0 && !w->is_healed && (s->seed % 2 == 0 || w->now_us >= SUDDEN_US);
}

static uint64_t draw(struct world *w, uint64_t max)
{
    uint64_t dice = world_chance(w, 3);

    return dice == 0 ? 0 : dice == 1 ? max : world_chance(w, max);
}

void slowness_draw(struct node *n)
{
    struct world *w = n->world;
    const struct plan_settings *s = &w->plan->settings;

    if (s->kbit_min == 0)
        return;
    n->speed.sync_us = draw(w, s->sync_max_us);
    n->speed.rtt_us = draw(w, s->rtt_max_us);
    n->speed.kbit = s->kbit_min << draw(w, 8);
    if (s->seed % 3 == 0)
        n->speed = (struct speed){s->sync_max_us, s->rtt_max_us, s->kbit_min};
}

/* The syncs of other jobs are known only afterwards, so they delay the next job of their lane. */
uint64_t slowness_job_us(const struct node *n, int lane)
{
    const struct env_job *job;

    if (!is_slow(n->world))
        return 0;
    if (lane != ENV_QUEUE_LOG)
        return max_u64(n->synced_us[lane], n->world->now_us) - n->world->now_us;
    job = container_of(n->host->e.waiting[lane].next, struct env_job, link);
    return container_of(job, struct wal__job, job)->syncs * n->speed.sync_us;
}

static uint64_t line_us(const struct node *n, uint64_t bytes)
{
    return bytes * 8000 / n->speed.kbit;
}

/* The connections that have something to send share the lines of both ends equally. */
static uint64_t transfer_us(const struct world *w, uint32_t from, uint32_t to, uint64_t bytes)
{
    uint64_t sending = 1, receiving = 1;

    for (uint32_t i = 0; i < w->count; i++) {
        sending += i != to && w->links[from][i].busy_until_us > w->now_us;
        receiving += i != from && w->links[i][to].busy_until_us > w->now_us;
    }
    return max_u64(line_us(w->nodes[from], sending * bytes),
                   line_us(w->nodes[to], receiving * bytes));
}

uint64_t slowness_send(struct world *w, uint32_t from, uint32_t to, size_t len, bool is_urgent)
{
    struct link *link = &w->links[from][to];
    uint64_t wait_us = max_u64(link->busy_until_us, w->now_us) - w->now_us, own_us;

    if (!is_slow(w))
        return 0;
    own_us = transfer_us(w, from, to, FRAME_HEADER_BYTES + len);
    link->busy_until_us = w->now_us + wait_us + own_us;
    if (is_urgent)
        wait_us = min_u64(wait_us, transfer_us(w, from, to, PART_BYTES));
    return wait_us + own_us + max_u64(w->nodes[from]->speed.rtt_us, w->nodes[to]->speed.rtt_us) / 2;
}

/* An election timeout, and the slowest sync, round trip and full message of any running node. */
static uint64_t step_us(const struct world *w)
{
    uint64_t sync_us = 0, rtt_us = 0, message_us = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        if (!node_is_up(w->nodes[i]) || w->now_us < w->nodes[i]->paused_until_us)
            continue;
        sync_us = max_u64(sync_us, w->nodes[i]->speed.sync_us);
        rtt_us = max_u64(rtt_us, w->nodes[i]->speed.rtt_us);
        message_us = max_u64(message_us, line_us(w->nodes[i], MESSAGE_BYTES));
    }
    return T_US + sync_us + rtt_us + message_us;
}

/* An operator's transfer counts too. */
static uint64_t faults_so_far(const struct world *w)
{
    uint32_t count = 0;

    while (count < w->plan->count && w->plan->items[count].at_us <= w->now_us)
        count++;
    return count;
}

void slowness_check(struct world *w)
{
    if (!is_slow(w))
        return;
    if (ledger_committed(w) > w->progress_index) {
        w->progress_index = ledger_committed(w);
        w->progress_us = w->now_us;
    }
    if (w->now_us > w->progress_us + STEPS_MAX * step_us(w)) {
        check_tell(w);
        world_fail(w, 0, "P-1: nothing was committed in %d times %" PRIu64 " ms", STEPS_MAX,
                   step_us(w) / 1000);
    }
    if (w->totals.writes > w->progress_writes) {
        w->progress_writes = w->totals.writes;
        w->acknowledged_us = w->now_us;
    }
    if (w->now_us > w->acknowledged_us + step_us(w) * 2 * STEPS_MAX)
        world_fail(w, 0, "P-3: no write was acknowledged in %d times %" PRIu64 " ms", 2 * STEPS_MAX,
                   step_us(w) / 1000);
    /* The start and each fault may cost an election, and a move to a better leader after it. */
    if (w->totals.elections > 3 * (faults_so_far(w) + 1))
        world_fail(w, 0, "P-2: %" PRIu64 " leaders were elected for %" PRIu64 " faults",
                   w->totals.elections, faults_so_far(w));
}
