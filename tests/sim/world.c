#include "world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "archives.h"
#include "base/assert.h"
#include "base/mem.h"
#include "clusters.h"
#include "model.h"
#include "service/changes.h"
#include "undo_log.h"

#define SETTLE_US ((uint64_t)30 * 1000 * 1000)

/* --- what happened --- */

static void tell_moment(const struct moment *m)
{
    printf("%6" PRIu64 ".%06" PRIu64 " n%u %s %" PRIu64 " %" PRIu64 "\n", m->at_us / 1000000,
           m->at_us % 1000000, m->node + 1, m->what, m->a, m->b);
}

static uint64_t mix(uint64_t h, uint64_t v)
{
    h = (h ^ v) * 0x9e3779b97f4a7c15u;
    return h ^ h >> 29;
}

void world_note(struct world *w, uint32_t node, const char *what, uint64_t a, uint64_t b)
{
    struct moment *m = &w->history[w->history_count++ % HISTORY];

    *m = (struct moment){.at_us = w->now_us, .a = a, .b = b, .what = what, .node = node};
    w->trace = mix(mix(mix(mix(w->trace, w->now_us), node), a), b);
    if (w->is_verbose)
        tell_moment(m);
}

void world_fail(struct world *w, uint32_t node, const char *fmt, ...)
{
    uint64_t first = w->history_count < HISTORY ? 0 : w->history_count - HISTORY;
    va_list ap;

    for (uint64_t i = first; i < w->history_count && !w->is_verbose; i++)
        tell_moment(&w->history[i % HISTORY]);
    printf("violation: ");
    va_start(ap, fmt);
    vprintf(fmt, ap);
    va_end(ap);
    printf(" [n%u at %" PRIu64 ".%06" PRIu64 " s, %s seed %" PRIu64 "]\n", node + 1,
           w->now_us / 1000000, w->now_us % 1000000, w->plan->profile, w->plan->settings.seed);
    if (w->hand != NULL)
        printf("If the test forges frames, files or content, see replicas_skip_checks.\n");
    (void)fflush(stdout);
    if (w->hand != NULL)
        abort(); /* so that a fuzzer keeps the input */
    _Exit(1);
}

/* --- events: a binary heap by time; the number keeps what was first in first out --- */

static bool is_before(const struct event *a, const struct event *b)
{
    return a->at_us < b->at_us || (a->at_us == b->at_us && a->number < b->number);
}

void world_push(struct world *w, struct event event)
{
    uint32_t i = w->heap_count++;

    event.number = ++w->event_last;
    if (w->heap_count > w->heap_max) {
        w->heap_max = w->heap_max == 0 ? 256 : w->heap_max * 2;
        w->heap = xreallocarray(w->heap, w->heap_max, sizeof(*w->heap));
    }
    for (; i > 0 && is_before(&event, &w->heap[(i - 1) / 2]); i = (i - 1) / 2)
        w->heap[i] = w->heap[(i - 1) / 2];
    w->heap[i] = event;
}

struct event world_pop(struct world *w)
{
    struct event top = w->heap[0], last = w->heap[--w->heap_count];
    uint32_t i = 0;

    for (;;) {
        uint32_t child = 2 * i + 1;

        if (child >= w->heap_count)
            break;
        if (child + 1 < w->heap_count && is_before(&w->heap[child + 1], &w->heap[child]))
            child++;
        if (is_before(&last, &w->heap[child]))
            break;
        w->heap[i] = w->heap[child];
        i = child;
    }
    w->heap[i] = last;
    return top;
}

/* One at a time, which keeps the heap small. */
static void push_item(struct world *w, uint32_t i)
{
    if (i < w->plan->count)
        world_push(
            w, (struct event){.at_us = w->plan->items[i].at_us, .kind = EVENT_ITEM, .epoch = i});
}

static void carry_out(struct world *w, struct event *event)
{
    switch ((enum event_kind)event->kind) {
    case EVENT_FRAME:
        net_deliver(w, event);
        break;
    case EVENT_LINK:
        net_look(w, event->from, event->to);
        break;
    case EVENT_CLIENT:
        clients_act(w, event->from);
        break;
    case EVENT_FLAP:
        partitions_flap(w, event->epoch);
        break;
    case EVENT_ITEM:
        if (w->is_healed)
            break;
        push_item(w, event->epoch + 1);
        faults_carry_out(w, &w->plan->items[event->epoch]);
        break;
    case EVENT_NODE:
        node_look(w->nodes[event->from]);
        break;
    case EVENT_MEMBERS:
        members_look(w);
        break;
    case EVENT_ACTOR:
        actors_act(w, event->from);
        break;
    }
}

/* --- time --- */

static struct node *next_node(const struct world *w)
{
    uint64_t first_us = NEVER;
    uint32_t first = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        uint64_t at_us = w->nodes[i]->next_us;

        first = at_us < first_us ? i : first;
        first_us = at_us < first_us ? at_us : first_us;
    }
    return w->nodes[first];
}

static void run_until(struct world *w, uint64_t end_us, bool (*is_over)(struct world *w))
{
    while (w->now_us < end_us) {
        struct node *n = next_node(w);
        uint64_t event_us = w->heap_count == 0 ? NEVER : w->heap[0].at_us;
        uint64_t at_us = n->next_us < event_us ? n->next_us : event_us;

        if (at_us >= end_us) {
            w->now_us = end_us;
            return;
        }
        if (at_us > w->now_us)
            w->now_us = at_us;
        w->events++;
        if (event_us <= n->next_us) {
            struct event event = world_pop(w);

            carry_out(w, &event);
        } else {
            node_step(n);
        }
        slowness_check(w);
        if (is_over != NULL && w->events % 256 == 0 && is_over(w))
            return;
    }
}

static bool is_settled(struct world *w)
{
    return clients_are_quiet(w) && actors_are_done(w) && members_are_calm(w) && check_is_settled(w);
}

static void expect(struct world *w, bool is_so, const char *what)
{
    if (is_so)
        return;
    check_tell(w);
    world_fail(w, 0, "I-22: after all faults were over, %s", what);
}

/* Clients go on for a while after the faults: a cluster that only looks whole would not answer them. */
static void settle(struct world *w)
{
    uint64_t healed_us = w->now_us, answers = w->totals.writes + w->totals.reads, elections;

    world_note(w, 0, "heals", 0, 0);
    w->is_healed = true;
    faults_heal(w);
    clients_burst(w, SETTLE_US / 2);
    run_until(w, healed_us + SETTLE_US / 2, NULL);
    clients_stop(w);
    actors_stop(w);
    run_until(w, healed_us + SETTLE_US, is_settled);
    /* A change whose frame was lost ends at its deadline, which slow disks had extended. */
    if (w->changes_count > 0 && clients_are_quiet(w) && actors_are_done(w) && check_is_settled(w))
        run_until(w, healed_us + 3 * SETTLE_US, is_settled);
    if (losses_need_operator(w))
        return;
    if (check_is_settled(w))
        actors_check_done(w);
    expect(w, is_settled(w), "the cluster has not settled in 30 seconds");
    expect(w, w->totals.writes + w->totals.reads > answers || w->plan->settings.clients == 0,
           "no client was served");
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there)
            clients_check_content(w->nodes[i]);
    }
    elections = w->totals.elections;
    run_until(w, w->now_us + 2 * SETTLE_US, NULL);
    expect(w, restore_clients_are_answered(w), "a restore has no answer");
    greeting_check_end(w);
    actors_check_end(w);
    model_check_end(w);
    archives_check_end(w);
    undo_log_check_end(w);
    expect(w, w->totals.elections <= elections + 1, "leaders still change");
}

static void settle_clusters(struct world *w)
{
    enum { STEP_US = 8000000, STEPS_MAX = 8 };

    world_note(w, 0, "heals", 0, 0);
    w->is_healed = true;
    faults_heal(w);
    run_until(w, w->now_us + SETTLE_US / 2, NULL);
    histories_check_healed(w, w->now_us - SETTLE_US / 6);
    for (int steps = 0; clusters_keep_one(w); steps++) {
        expect(w, steps < STEPS_MAX, "an operator cannot get one cluster of all nodes to serve");
        run_until(w, w->now_us + STEP_US, NULL);
    }
}

void world_follow_plan(struct world *w)
{
    for (uint32_t i = 0; i < w->plan->settings.nodes; i++)
        node_start(w->nodes[i]);
    clients_new(w);
    actors_new(w);
    push_item(w, 0);
    run_until(w, w->plan->settings.seconds * 1000000, NULL);
    if (world_has_clusters(w))
        settle_clusters(w);
    else
        settle(w);
}

/* --- birth and death --- */

struct world *world_open(const struct plan *plan, bool is_verbose)
{
    struct world *w = xcalloc(1, sizeof(*w));

    w->plan = plan;
    w->is_verbose = is_verbose;
    w->now_us = 1000;
    rng_init(&w->rng, plan->settings.seed);
    ledger_new(w);
    if (plan->settings.service_clients != 0)
        changes_open(w);
    model_new(w);
    past_new(w);
    dkv_assert(plan->settings.nodes > 0 && plan->settings.nodes <= NODES_MAX);
    w->count = (uint32_t)plan->settings.nodes;
    for (uint32_t i = 0; i < w->count; i++) {
        w->members[i] = host_member(i);
        w->nodes[i] = node_new(w, i);
    }
    if (world_has_clusters(w))
        clusters_open(w);
    return w;
}

void world_close(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++)
        node_free(w->nodes[i]);
    while (w->heap_count > 0) {
        struct event event = world_pop(w);

        if (event.payload != NULL)
            blob_unref(event.payload);
    }
    if (w->clients != NULL)
        clients_free(w);
    actors_free(w);
    changes_close(w);
    archives_free(w);
    members_free(w);
    restore_clients_free(w);
    histories_free(w);
    ledger_free(w);
    model_free(w);
    past_free(w);
    free(w->heap);
    free(w);
}
