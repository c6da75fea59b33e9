/* What a plan does to the network: the shapes in which it falls apart, and the faults of single links. */
#include "world.h"

enum { FLAP_MIN_US = 20000 };

static void cut_all(struct world *w, uint64_t from, uint64_t to, uint64_t for_us)
{
    for (uint32_t a = 0; a < w->count; a++) {
        for (uint32_t b = 0; b < w->count; b++) {
            if ((from >> a & 1) != 0 && (to >> b & 1) != 0 && !w->nodes[a]->has_left &&
                !w->nodes[b]->has_left)
                net_cut(w, a, b, for_us);
        }
    }
}

static void split(struct world *w, uint64_t one, uint64_t other, uint64_t for_us)
{
    cut_all(w, one, other, for_us);
    cut_all(w, other, one, for_us);
}

/* Each node reaches just so many neighbours on both sides that they are a majority.  Three nodes are always
 * such a ring. */
static void ring(struct world *w, uint64_t for_us)
{
    uint32_t order[NODES_MAX], count = 0, reach;

    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there)
            order[count++] = i;
    }
    reach = (count / 2 + 1) / 2;
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t step = reach + 1; step + reach < count; step++)
            net_cut(w, order[i], order[(i + step) % count], for_us);
    }
}

void partitions_flap(struct world *w, uint32_t item)
{
    const struct plan_item *flap = &w->plan->items[item];
    uint64_t period_us = flap->amount > FLAP_MIN_US ? flap->amount : FLAP_MIN_US;

    if (w->is_healed || w->now_us >= flap->at_us + flap->for_us || losses_are_open(w))
        return;
    split(w, flap->nodes, ~flap->nodes, period_us);
    world_push(
        w, (struct event){.at_us = w->now_us + 2 * period_us, .kind = EVENT_FLAP, .epoch = item});
}

static void clog_node(struct world *w, uint32_t node, uint64_t for_us)
{
    for (uint32_t i = 0; i < w->count; i++)
        w->links[node][i].clog_until_us = w->links[i][node].clog_until_us = w->now_us + for_us;
}

static void to_link(struct world *w, const struct plan_item *item)
{
    uint32_t from = item->node - 1, to = item->to - 1; /* 0 - 1 is no node */

    if (from >= w->count || to >= w->count || from == to)
        return;
    if (item->verb == PLAN_CUT)
        net_cut(w, from, to, item->for_us);
    if (item->verb == PLAN_RESET)
        net_reset(w, from, to);
    if (item->verb == PLAN_SLOW_LINK) {
        w->links[from][to].slow_until_us = w->now_us + item->for_us;
        w->links[from][to].slow_us = item->amount;
    }
}

void partitions_carry_out(struct world *w, const struct plan_item *item)
{
    uint64_t node = item->node == 0 ? 0 : 1ull << (item->node - 1);

    switch (item->verb) {
    case PLAN_SPLIT:
    case PLAN_BRIDGE:
        split(w, item->nodes & ~node, ~item->nodes & ~node, item->for_us);
        break;
    case PLAN_ISOLATE:
        split(w, node, ~node, item->for_us);
        break;
    case PLAN_DEAF:
        cut_all(w, ~node, node, item->for_us);
        break;
    case PLAN_MUTE:
        cut_all(w, node, ~node, item->for_us);
        break;
    case PLAN_RING:
        ring(w, item->for_us);
        break;
    case PLAN_CLOG:
        if (item->node != 0)
            clog_node(w, item->node - 1, item->for_us);
        break;
    case PLAN_LOSS:
        w->loss_until_us = w->now_us + item->for_us;
        w->loss_ppm = item->amount;
        break;
    default:
        to_link(w, item);
    }
}
