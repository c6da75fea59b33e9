/* The rule that says whether a member is slow, and why. */
#include "replica/status/state.h"

#include <stdio.h>

#include "base/log.h"

enum { SLOWER_FACTOR = 4 };

/* The limits are percentages of the configured election timeout. */
struct slow_rule {
    enum slow_cause cause;
    unsigned relative_percent; /* if the others are much faster */
    unsigned absolute_percent; /* whatever the others take; 0: never */
    const char *subject;
};

/* A cause comes before its effects: a slow disk also holds up the storage. */
static const struct slow_rule RULES[] = {
    {SLOW_DISK, 10, 50, "a sync of its disk takes"},
    {SLOW_CPU, 6, 50, "it lacks CPU time: its event loop is late by"},
    {SLOW_STORAGE, 20, 0, "a batch of writes to its storage takes"},
    {SLOW_NETWORK, 20, 0, "a network round trip to a majority takes"},
};

static uint64_t figure_us(const struct member_timing *timing, enum slow_cause cause)
{
    switch (cause) {
    case SLOW_DISK:
        return timing->sync_us;
    case SLOW_CPU:
        return timing->loop_delay_us;
    case SLOW_NETWORK:
        return timing->round_trip_us;
    case SLOW_STORAGE:
        return timing->apply_us;
    case SLOW_NONE:
        break;
    }
    return 0;
}

/* The lower median of the other members; UINT64_MAX if there is none. A member that is cut off has
 * no work, and would look fast. */
static uint64_t usual_us(const struct replica *r, const struct timed_member *member,
                         enum slow_cause cause)
{
    uint64_t figures[MEMBERS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        const struct timed_member *other = status__timed(r, &r->peers[i]);

        if (other != NULL && other != member && other->hears_majority)
            figures[count++] = figure_us(&other->timing, cause);
    }
    return count == 0 ? UINT64_MAX : status__ranked(figures, count, (count - 1) / 2);
}

static bool breaks_rule(const struct replica *r, const struct timed_member *member,
                        const struct slow_rule *rule)
{
    uint64_t us = figure_us(&member->timing, rule->cause);
    uint64_t percent = 100 * us / status__timing_scale_us(r);

    /* A late loop lengthens everything that it measures. */
    if (rule->cause != SLOW_CPU && us < SLOWER_FACTOR * member->timing.loop_delay_us)
        return false;
    if (rule->absolute_percent != 0 && percent >= rule->absolute_percent)
        return true;
    return percent >= rule->relative_percent &&
           us / SLOWER_FACTOR >= usual_us(r, member, rule->cause);
}

static const struct slow_rule *broken_rule(const struct replica *r,
                                           const struct timed_member *member)
{
    for (size_t i = 0; i < sizeof(RULES) / sizeof(RULES[0]); i++) {
        if (breaks_rule(r, member, &RULES[i]))
            return &RULES[i];
    }
    return NULL;
}

bool status__is_slow_now(const struct replica *r, const struct timed_member *member)
{
    return broken_rule(r, member) != NULL;
}

static void describe(struct replica *r, const struct timed_member *self,
                     const struct slow_rule *rule)
{
    struct slowness_state *s = &r->status->timing.slowness;
    unsigned long long own_ms = figure_us(&self->timing, rule->cause) / 1000;
    uint64_t others_us = usual_us(r, self, rule->cause);

    if (others_us == UINT64_MAX)
        (void)snprintf(s->text, sizeof(s->text), "%s %llu ms", rule->subject, own_ms);
    else
        (void)snprintf(s->text, sizeof(s->text), "%s %llu ms (other members: %llu ms)",
                       rule->subject, own_ms, (unsigned long long)(others_us / 1000));
}

void status__judge_slowness(struct replica *r, const struct timed_member *self)
{
    struct slowness_state *s = &r->status->timing.slowness;
    const struct slow_rule *rule = broken_rule(r, self);

    s->score = status__next_score(s->score, rule != NULL);
    if (rule != NULL && s->score == TIMING_SUSTAINED) {
        describe(r, self, rule);
        if (s->cause == SLOW_NONE)
            log_warn("raft", "raft.slow", "this node is slow", LOG_STR("why", s->text), LOG_END);
        s->cause = rule->cause;
    } else if (s->score == 0 && s->cause != SLOW_NONE) {
        log_info("raft", "raft.slow_ended", "this node is no longer slow", LOG_END);
        *s = (struct slowness_state){0};
    }
}

enum slow_cause status__slowness(const struct replica *r, char *text_out, size_t size)
{
    (void)snprintf(text_out, size, "%s", r->status->timing.slowness.text);
    return r->status->timing.slowness.cause;
}
