/* Makes a failing plan short: first the end goes, then items in parts that get smaller (ddmin), then what is
 * left of load and members. */
#include <string.h>

#include "run.h"

/* Two failures are the same if they have the same rule, as "I-19:", or else the same words before any number. */
static bool is_same(const char *a, const char *b)
{
    size_t name = strcspn(a, ":");

    return strncmp(a, b, memchr(a, '-', name) != NULL ? name + 1 : strcspn(a, "0123456789")) == 0;
}

static bool fails(const struct plan *plan, const char *what)
{
    struct run run;
    bool is_it;

    run_begin(&run, plan);
    run_end(&run);
    is_it = run.has_failed && is_same(what, run.what);
    run_close(&run);
    return is_it;
}

static bool try_without(struct plan *plan, uint32_t from, uint32_t count, const char *what)
{
    struct plan less;

    plan_copy(&less, plan);
    less.count -= count;
    memmove(less.items + from, less.items + from + count,
            (less.count - from) * sizeof(*less.items));
    if (!fails(&less, what)) {
        plan_fini(&less);
        return false;
    }
    plan_fini(plan);
    *plan = less;
    return true;
}

static void drop_items(struct plan *plan, const char *what)
{
    for (uint32_t size = (plan->count + 1) / 2; size > 0; size = size == 1 ? 0 : (size + 1) / 2) {
        for (uint32_t at = plan->count; at > 0;) {
            uint32_t from = at > size ? at - size : 0;

            (void)try_without(plan, from, at - from, what);
            at = from;
        }
    }
}

static void lower(struct plan *plan, uint64_t *setting, uint64_t to, const char *what)
{
    uint64_t old = *setting;

    if (old <= to)
        return;
    *setting = to;
    if (!fails(plan, what))
        *setting = old;
}

void shrink(struct plan *plan, const char *what)
{
    struct plan_settings *s = &plan->settings;

    for (uint64_t seconds = s->seconds / 2; seconds > 2; seconds /= 2)
        lower(plan, &s->seconds, seconds, what);
    while (plan->count > 0 && plan->items[plan->count - 1].at_us > s->seconds * 1000000)
        plan->count--;
    drop_items(plan, what);
    lower(plan, &s->loss_ppm, 0, what);
    lower(plan, &s->duplicate_ppm, 0, what);
    lower(plan, &s->reorder_ppm, 0, what);
    lower(plan, &s->drift_ppm, 0, what);
    lower(plan, &s->cold_keys, 0, what);
    lower(plan, &s->conditions_percent, 0, what);
    for (uint64_t clients = 1; clients < s->clients; clients *= 2)
        lower(plan, &s->clients, clients, what);
    drop_items(plan, what);
}
