#include "blackbox/linear.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/mem.h"

/* Besides the numbers of texts. */
#define ANY_VALUE UINT32_MAX
#define NO_VALUE  (UINT32_MAX - 1)

/* The ends of a list, and of a search for the next operation. */
enum { HEAD = 0, CHECK_CLOCK_EVERY = 4096 };

/* A text also costs the header of its allocation, and up to four slots in each array of texts. */
enum { TEXT_OVERHEAD_BYTES = 32 + 4 * 20 };

/* The starts and the ends of operations, in the order of time. */
struct event {
    const struct operation *operation;
    uint32_t prev, next;
    uint32_t other; /* the end that belongs to a start, or HEAD; for an end, HEAD */
    bool is_end;
};

struct choice {
    uint32_t event, value, before;
    bool forced;
};

struct work {
    struct event *events; /* [0] is the head of the list */
    struct choice *stack;
    size_t depth;
    size_t left; /* answered operations that are not in the order yet */
    /* The value now; and the one before the last operation, if that had no answer. */
    uint32_t value, before;
    uint64_t set[2]; /* a hash of the set of operations in the order */
    struct texts *texts;
    /* By value, of the operations that are not in the order yet: how many set it, how many need it, of which
     * how many were answered, and how many need another. */
    struct uses {
        uint32_t sources, needed, needed_for_sure, avoided;
    } * uses;
    bool has_appends;
    uint32_t
        longest; /* where there are only appends: the longest value that was found; else NO_VALUE */
    uint64_t (*seen)[2];
    size_t seen_count, seen_room;
    size_t appended_bytes; /* The texts that appends have made in this search cost this much. */
};

static uint64_t mix(uint64_t x)
{
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ (x >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ (x >> 27)) * UINT64_C(0x94d049bb133111eb);
    return x ^ (x >> 31);
}

static uint32_t append(struct work *work, uint32_t value, uint32_t more)
{
    struct texts *texts = work->texts;
    size_t first = texts->sizes[value], second = texts->sizes[more];
    char *text = xmalloc(first + second + 1);
    uint32_t count = texts->count, number;

    memcpy(text, texts->names[value], first);
    memcpy(text + first, texts->names[more], second);
    number = texts_number(texts, text, first + second);
    if (texts->count > count)
        work->appended_bytes += first + second + TEXT_OVERHEAD_BYTES;
    free(text);
    return number;
}

/* True if the operation can take effect now; *value_out is what it leaves. */
static bool step(const struct operation *op, uint32_t value, struct work *work, uint32_t *value_out)
{
    if (value != ANY_VALUE && ((op->condition == IS && value != op->wanted) ||
                               (op->condition == IS_NOT && value == op->wanted)))
        return false;
    if (op->change == SET)
        *value_out = op->value;
    else if (op->change == APPEND && value != ANY_VALUE)
        *value_out = append(work, value, op->value);
    else if (op->condition == IS)
        *value_out = op->wanted;
    else
        *value_out = value;
    return true;
}

static bool begins_with(const struct texts *texts, uint32_t value, uint32_t start)
{
    size_t size = texts->sizes[start];

    return size <= texts->sizes[value] &&
           memcmp(texts->names[value], texts->names[start], size) == 0;
}

/* After the operation, which leaves another value, something can never be found that has to be. */
static bool loses_value(const struct work *work, const struct operation *op, uint32_t next)
{
    uint32_t value = work->value, needed;

    if (work->longest != NO_VALUE && next != ANY_VALUE &&
        work->uses[work->longest].needed_for_sure > 0)
        return !begins_with(work->texts, work->longest, next);
    if (work->has_appends || value == ANY_VALUE)
        return false;
    needed = work->uses[value].needed_for_sure;
    if (op->answered && op->condition == IS && op->wanted == value)
        needed--;
    return needed > 0 && work->uses[value].sources == 0;
}

static void count_uses(struct work *work, const struct operation *op, int by)
{
    uint32_t one = (uint32_t)by;

    if (op->condition == IS) {
        work->uses[op->wanted].needed += one;
        work->uses[op->wanted].needed_for_sure += op->answered ? one : 0;
    } else if (op->condition == IS_NOT) {
        work->uses[op->wanted].avoided += one;
    }
    if (op->change == SET)
        work->uses[op->value].sources += one;
}

static void unlink_event(struct event *events, uint32_t at)
{
    events[events[at].prev].next = events[at].next;
    events[events[at].next].prev = events[at].prev;
}

static void link_event(struct event *events, uint32_t at)
{
    events[events[at].prev].next = at;
    events[events[at].next].prev = at;
}

static void flip_in_set(struct work *work, uint32_t at)
{
    work->set[0] ^= mix(at);
    work->set[1] ^= mix(~(uint64_t)at);
}

static void take(struct work *work, uint32_t at, uint32_t value, bool forced)
{
    struct event *event = &work->events[at];

    work->stack[work->depth++] = (struct choice){at, work->value, work->before, forced};
    work->before = event->operation->answered ? NO_VALUE : work->value;
    work->value = value;
    work->left -= event->operation->answered;
    unlink_event(work->events, at);
    if (event->other != HEAD)
        unlink_event(work->events, event->other);
    count_uses(work, event->operation, -1);
    flip_in_set(work, at);
}

static struct choice give_back(struct work *work)
{
    struct choice choice = work->stack[--work->depth];
    struct event *event = &work->events[choice.event];

    flip_in_set(work, choice.event);
    count_uses(work, event->operation, 1);
    if (event->other != HEAD)
        link_event(work->events, event->other);
    link_event(work->events, choice.event);
    work->left += event->operation->answered;
    work->value = choice.value;
    work->before = choice.before;
    return choice;
}

/* What only looks, and is right now, can as well come now: no other order has to be tried. */
static void take_what_is_free(struct work *work)
{
    uint32_t at = work->events[HEAD].next, value;

    while (at != HEAD && !work->events[at].is_end) {
        const struct operation *op = work->events[at].operation;
        uint32_t prev = work->events[at].prev;

        if (op->change == KEEP && step(op, work->value, work, &value) && value == work->value) {
            take(work, at, value, true);
            at = prev; /* its end is gone too, and may have been the next event */
        }
        at = work->events[at].next;
    }
}

/* Some operation is possible after this one and not now. */
static bool makes_possible(const struct work *work, const struct operation *op)
{
    return work->has_appends || work->value == ANY_VALUE || work->uses[op->value].needed > 0 ||
           work->uses[work->value].avoided > 0;
}

/* An operation without an answer is in the order only for the sake of the next one: if that would come to the
 * same without it, only the order without it has to be tried. */
static bool can_take(struct work *work, const struct operation *op, uint32_t *value_out)
{
    uint32_t without;

    if (!op->answered && !makes_possible(work, op))
        return false;
    if (!step(op, work->value, work, value_out))
        return false;
    if (*value_out == work->value)
        return op->answered;
    if (loses_value(work, op, *value_out))
        return false;
    return work->before == NO_VALUE || !step(op, work->before, work, &without) ||
           without != *value_out;
}

/* Takes the first possible operation from `at` on; false if there is none. */
static bool take_next(struct work *work, uint32_t at)
{
    uint32_t value;

    for (; at != HEAD && !work->events[at].is_end; at = work->events[at].next) {
        if (can_take(work, work->events[at].operation, &value)) {
            take(work, at, value, false);
            return true;
        }
    }
    return false;
}

static void grow_seen(struct work *work)
{
    uint64_t(*old)[2] = work->seen;
    size_t room = work->seen_room;

    work->seen_room = room == 0 ? 1024 : room * 2;
    work->seen = xcalloc(work->seen_room, sizeof(*work->seen));
    for (size_t i = 0; i < room; i++) {
        size_t at = old[i][0];

        if (old[i][0] == 0)
            continue;
        while (work->seen[at % work->seen_room][0] != 0)
            at++;
        memcpy(work->seen[at % work->seen_room], old[i], sizeof(*old));
    }
    free(old);
}

/* Remembers the configuration; true if it was there.  Of the set only a hash of 128 bits is kept: two sets
 * with the same one would need 10^19 of them. */
static bool was_here(struct work *work)
{
    uint64_t values = (uint64_t)work->value << 32 | work->before;
    uint64_t key[2] = {work->set[0] ^ mix(values), work->set[1] ^ mix(~values)};
    size_t at;

    if (work->seen_count * 4 >= work->seen_room * 3)
        grow_seen(work);
    if (key[0] == 0)
        key[0] = 1;
    for (at = key[0]; work->seen[at % work->seen_room][0] != 0; at++) {
        if (memcmp(work->seen[at % work->seen_room], key, sizeof(key)) == 0)
            return true;
    }
    memcpy(work->seen[at % work->seen_room], key, sizeof(key));
    work->seen_count++;
    return false;
}

static uint64_t now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* While the table of configurations grows, the old one and the new one exist together. */
static size_t memory_needed(const struct work *work)
{
    bool must_grow = work->seen_count * 4 >= work->seen_room * 3;

    return work->seen_room * (must_grow ? 3 : 1) * sizeof(*work->seen) + work->appended_bytes;
}

static bool is_over_limit(const struct linear_search *search, const struct work *work)
{
    if (search->configurations % CHECK_CLOCK_EVERY == 0 && now_ns() > search->limits->end_ns)
        return true;
    return (search->budget_end != 0 && search->configurations >= search->budget_end) ||
           memory_needed(work) > search->limits->memory;
}

static enum linear run(struct linear_search *search, struct work *work)
{
    struct choice choice;

    for (;;) {
        take_what_is_free(work);
        if (work->left == 0)
            return LINEAR_YES;
        if (is_over_limit(search, work))
            return LINEAR_UNKNOWN;
        search->configurations++;
        if (!was_here(work) && take_next(work, work->events[HEAD].next))
            continue;
        do {
            do {
                if (work->depth == 0)
                    return LINEAR_NO;
                choice = give_back(work);
            } while (choice.forced);
        } while (!take_next(work, work->events[choice.event].next));
    }
}

struct moment {
    const struct operation *operation;
    uint64_t time;
    bool is_end;
};

/* Of the same time, starts come first: what is not certain does not count. */
static int by_time(const void *a, const void *b)
{
    const struct moment *one = a, *other = b;

    if (one->time != other->time)
        return one->time < other->time ? -1 : 1;
    if (one->is_end != other->is_end)
        return one->is_end ? 1 : -1;
    return one->operation < other->operation ? -1 : one->operation > other->operation;
}

static void fill_events(struct work *work, const struct operation *operations, size_t count)
{
    struct moment *moments = xcalloc(count * 2 + 1, sizeof(*moments));
    uint32_t *starts = xcalloc(count + 1, sizeof(*starts)), total = 0;

    for (size_t i = 0; i < count; i++) {
        moments[total++] = (struct moment){&operations[i], operations[i].start, false};
        if (operations[i].answered)
            moments[total++] = (struct moment){&operations[i], operations[i].end, true};
    }
    qsort(moments, total, sizeof(*moments), by_time);
    work->events = xcalloc(total + 1, sizeof(*work->events));
    for (uint32_t at = 1; at <= total; at++) {
        const struct moment *moment = &moments[at - 1];
        size_t number = (size_t)(moment->operation - operations);

        work->events[at] = (struct event){.operation = moment->operation,
                                          .prev = at - 1,
                                          .next = at == total ? HEAD : at + 1,
                                          .is_end = moment->is_end};
        if (moment->is_end)
            work->events[starts[number]].other = at;
        else
            starts[number] = at;
    }
    work->events[HEAD] = (struct event){.prev = total, .next = total == 0 ? HEAD : 1};
    free(starts);
    free(moments);
}

static void count_all_uses(struct work *work, const struct operation *operations, size_t count)
{
    bool has_sets = false;

    work->uses = xcalloc(work->texts->count, sizeof(*work->uses));
    work->longest = VALUE_ABSENT;
    for (size_t i = 0; i < count; i++) {
        const struct operation *op = &operations[i];

        count_uses(work, op, 1);
        work->has_appends |= op->change == APPEND;
        has_sets |= op->change == SET;
        if (op->answered && op->condition == IS &&
            work->texts->sizes[op->wanted] > work->texts->sizes[work->longest])
            work->longest = op->wanted;
    }
    if (has_sets || !work->has_appends)
        work->longest = NO_VALUE;
}

enum linear linear_check(struct linear_search *search, const struct operation *operations,
                         size_t count, struct texts *values)
{
    struct work work = {.texts = values, .before = NO_VALUE};
    uint32_t values_count = values->count;
    enum linear result;

    dkv_assert(count < UINT32_MAX / 4);
    work.value = search->any_first ? ANY_VALUE : VALUE_ABSENT;
    work.stack = xcalloc(count + 1, sizeof(*work.stack));
    for (size_t i = 0; i < count; i++)
        work.left += operations[i].answered;
    fill_events(&work, operations, count);
    count_all_uses(&work, operations, count);
    result = run(search, &work);
    free(work.events);
    free(work.stack);
    free(work.uses);
    free(work.seen);
    texts_truncate(values, values_count);
    return result;
}

/* Searches in rounds with a growing budget, so that a hard key cannot use up the others' time.  A
 * search starts over in each round, which costs little because the budget grows geometrically. */
void linear_check_keys(struct linear_search *search, struct linear_key *keys, size_t count,
                       struct texts *values)
{
    bool *is_settled = xcalloc(count + 1, sizeof(*is_settled));
    size_t pending = count;

    for (uint64_t per_operation = 4; pending > 0; per_operation *= 8) {
        for (size_t i = 0; i < count; i++) {
            struct linear_key *key = &keys[i];

            if (is_settled[i])
                continue;
            search->budget_end =
                pending == 1 ? 0 : search->configurations + per_operation * (key->count + 1);
            key->result = linear_check(search, key->operations, key->count, values);
            is_settled[i] = key->result != LINEAR_UNKNOWN || search->budget_end == 0 ||
                            search->configurations < search->budget_end;
            pending -= is_settled[i];
        }
    }
    search->budget_end = 0;
    free(is_settled);
}
