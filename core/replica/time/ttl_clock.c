/* What the TTL clock should show, by the clocks of each member.
 *
 * A member that has had it from a leader since its start lets it run on by its monotonic clock, so a
 * step of the time of day has no effect.  For any other member, the state has a reading of its time
 * of day.  Each clock is only compared with itself, so a constant error cancels out. */
#include "replica/time/state.h"

#include "kv/log_time.h"
#include "replica/lease/api.h"

enum {
    /* A reading is logged again once it is off by more, and so a stop counts this much less. */
    READING_ERROR_MS = 50,
    /* A member whose last report is older counts as down. */
    REPORT_AGE_MAX_US = 5 * 1000 * 1000
};

/* --- this node's own view --- */

static uint64_t ms_since(const struct replica *r, uint64_t then_us)
{
    return (r->now_us - then_us) / 1000;
}

void time__lead_ttl_clock(struct replica *r, uint64_t clock_ms)
{
    r->time->ttl = (struct ttl_clock){.is_known = true,
                                      .base = r->state.base,
                                      .least_ms = clock_ms,
                                      .most_ms = clock_ms,
                                      .at_us = r->now_us,
                                      .led_term = r->term};
}

bool time__ttl_clock(const struct replica *r, uint64_t *clock_ms_out)
{
    const struct ttl_clock *ttl = &r->time->ttl;

    *clock_ms_out = ttl->most_ms + ms_since(r, ttl->at_us);
    return ttl->is_known && ttl->base == r->state.base;
}

/* The leader has read its clock between the question and the answer.  An earlier, faster exchange
 * narrows that down, unless the two contradict each other. */
static void follow_leader(struct replica *r, const struct clock_report *report)
{
    const struct ttl_clock old = r->time->ttl;
    uint64_t passed_ms = ms_since(r, old.at_us);
    struct ttl_clock new = {.is_known = true,
                            .base = report->base,
                            .least_ms = report->ttl_clock_ms,
                            .most_ms = report->ttl_clock_ms + ms_since(r, report->asked_us),
                            .at_us = r->now_us};

    if (old.is_known && old.base == new.base &&old.least_ms + passed_ms <=
                                        new.most_ms &&old.most_ms + passed_ms >= new.least_ms) {
        new.least_ms = max_u64(new.least_ms, old.least_ms + passed_ms);
        new.most_ms = min_u64(new.most_ms, old.most_ms + passed_ms);
    }
    r->time->ttl = new;
}

struct clock_report time__own_report(const struct replica *r)
{
    const struct ttl_clock *ttl = &r->time->ttl;
    struct clock_report report = {.asked_us = r->now_us,
                                  .answered_us = r->now_us,
                                  .wall_ms =
                                      time__own_clock_us(r, r->env->ops->now_us(r->env)) / 1000};

    report.steady_ms = time__project(&r->time->first, r->env->ops->now_us(r->env), 0) / 1000;
    if (ttl->is_known) {
        report.source =
            r->role == RAFT_LEADER && ttl->led_term == r->term && lease__is_up_to_time(r)
                ? TTL_CLOCK_LED
                : TTL_CLOCK_FOLLOWED;
        report.base = ttl->base;
        report.ttl_clock_ms = ttl->least_ms + ms_since(r, ttl->at_us);
    }
    return report;
}

void time__take_report(struct replica *r, struct replica_peer *peer,
                       const struct clock_report *report)
{
    if (report->asked_us < peer->time.report.asked_us)
        return;
    peer->time.report = *report;
    if (report->source == TTL_CLOCK_LED && peer->member.id == r->leader)
        follow_leader(r, report);
    r->needs_turn |= r->role == RAFT_LEADER;
}

static struct clock_report report_of(const struct replica *r, const struct replica_peer *peer)
{
    return peer->member.id == r->config.self ? time__own_report(r) : peer->time.report;
}

/* --- the measurement --- */

/* What the TTL clock shows at least, by one member.  It is 0 if that member cannot tell. */
static uint64_t estimate_ms(const struct replica *r, raft_id member,
                            const struct clock_report *report)
{
    const struct kv_readings *readings = &r->state.readings;
    uint64_t then_ms = kv_state_ttl_time_ms(&r->state, member);
    uint64_t since_ms = ms_since(r, report->answered_us);
    /* A backup may be much older than the last step of a clock that has run since. */
    bool has_readings = readings->count > 0 && readings->of[0].member != 0;
    uint64_t now_ms = has_readings ? report->steady_ms : report->wall_ms;

    if (report->source != TTL_CLOCK_UNKNOWN && report->base == r->state.base)
        return report->ttl_clock_ms + since_ms;
    if (then_ms == 0 || now_ms == 0 || now_ms + since_ms < then_ms + READING_ERROR_MS)
        return 0;
    return kv_state_ttl_clock_ms(&r->state) + now_ms + since_ms - then_ms - READING_ERROR_MS;
}

/* The highest estimate that a quorum reaches.  `agreeing` has those who count for any. */
static uint64_t agreed_ms(const struct replica *r, const uint64_t *estimates, uint64_t agreeing)
{
    uint64_t agreed = 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        uint64_t reaching = agreeing;

        for (size_t j = 0; j < r->peers_count; j++)
            reaching |= (uint64_t)(estimates[j] >= estimates[i]) << j;
        if (estimates[i] > agreed && replica__is_quorum(r, reaching))
            agreed = estimates[i];
    }
    return agreed;
}

/* A clock that has been corrected seems to agree with one that has gone wrong.  The median of the
 * times of day is right with either, and constant errors cancel out in it too. */
static uint64_t limit_ms(const struct replica *r, const uint64_t *estimates, uint64_t answered)
{
    uint64_t clock_ms = kv_state_ttl_clock_ms(&r->state);
    uint64_t then_ms[MEMBERS_MAX] = {0}, now_ms[MEMBERS_MAX] = {0};

    for (size_t i = 0; i < r->peers_count; i++) {
        raft_id member = r->peers[i].member.id;
        uint64_t time_ms = kv_state_ttl_time_ms(&r->state, member);

        then_ms[i] = kv_readings_find(&r->state.readings, member) != NULL ? time_ms : 0;
        now_ms[i] = time_ms + max_u64(estimates[i], clock_ms) - clock_ms;
    }
    return clock_ms + agreed_ms(r, now_ms, ~answered) - agreed_ms(r, then_ms, 0);
}

bool time__measure(const struct replica *r, uint64_t since_us, struct time_measurement *result_out)
{
    uint64_t estimates[MEMBERS_MAX] = {0}, answered = 0, most_ms;

    for (size_t i = 0; i < r->peers_count; i++) {
        struct clock_report report = report_of(r, &r->peers[i]);

        if ((report.answered_us == 0 && r->peers[i].member.id != r->config.self) ||
            report.asked_us < since_us)
            continue;
        answered |= UINT64_C(1) << i;
        estimates[i] = estimate_ms(r, r->peers[i].member.id, &report);
    }
    if (!replica__is_quorum(r, answered))
        return false;
    most_ms = min_u64(agreed_ms(r, estimates, ~answered), limit_ms(r, estimates, answered));
    *result_out = (struct time_measurement){
        .ttl_clock_ms = min_u64(agreed_ms(r, estimates, 0), most_ms), .most_ms = most_ms};
    return true;
}

/* --- the readings --- */

/* The earliest and the latest time that a member's clock may show.  Both are 0 if it is down. */
struct shown_time {
    uint64_t least_ms, most_ms;
};

static struct shown_time shown_by(const struct replica *r, const struct replica_peer *peer)
{
    const struct clock_report report = report_of(r, peer);

    if (report.wall_ms == 0 || r->now_us > report.answered_us + REPORT_AGE_MAX_US)
        return (struct shown_time){0};
    return (struct shown_time){report.wall_ms + ms_since(r, report.answered_us),
                               report.wall_ms + ms_since(r, report.asked_us)};
}

/* By how much all running members have got ahead of their readings, because the TTL clock has not
 * counted that time.  The members that are down have got ahead by as much.  A clock that was set
 * back says nothing about that time. */
static uint64_t uncounted_ms(const struct replica *r, const struct kv_readings *old,
                             uint64_t clock_ms)
{
    uint64_t least_ms = UINT64_MAX;

    for (size_t i = 0; i < r->peers_count; i++) {
        raft_id member = r->peers[i].member.id;
        uint64_t expected_ms = kv_readings_time_ms(old, member, clock_ms);
        uint64_t shown_ms = shown_by(r, &r->peers[i]).least_ms;

        if (shown_ms != 0 && kv_readings_find(old, member) != NULL &&
            !kv_time_steps_back(expected_ms, shown_ms))
            least_ms = min_u64(least_ms, max_u64(shown_ms, expected_ms) - expected_ms);
    }
    return least_ms == UINT64_MAX ? 0 : least_ms;
}

bool time__read_clocks(const struct replica *r, const struct kv_readings *old, uint64_t clock_ms,
                       struct kv_readings *new_out)
{
    bool has_changed = false;

    *new_out = (struct kv_readings){.ttl_clock_ms = clock_ms};
    for (size_t i = 0; i < r->peers_count && new_out->count < KV_READINGS_MAX; i++) {
        raft_id member = r->peers[i].member.id;
        struct shown_time shown = shown_by(r, &r->peers[i]);
        bool has_old = kv_readings_find(old, member) != NULL;
        uint64_t time_ms = kv_readings_time_ms(old, member, clock_ms);

        if (r->peers[i].member.is_learner || (shown.most_ms == 0 && !has_old))
            continue;
        if (shown.most_ms == 0) {
            time_ms += uncounted_ms(r, old, clock_ms);
        } else if (!has_old || time_ms + READING_ERROR_MS < shown.least_ms ||
                   time_ms > shown.most_ms + READING_ERROR_MS) {
            time_ms = shown.most_ms;
            has_changed = true;
        }
        new_out->of[new_out->count++] =
            (struct kv_reading){(uint32_t)member, min_u64(time_ms, KV_TIME_MS_MAX)};
    }
    return has_changed;
}
