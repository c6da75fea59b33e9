/* A search by creation agrees with a model, and a queue costs each waiter the same at any length. */
#include "fixture.h"

#include "base/rng.h"
#include "service/lock/election.h"

enum { NAMES = 40, QUEUES = 40, STEPS = 1500, WAITERS = 1200, NAME_SIZE = 16 };

static const struct dkv_storage_ops *plain_ops;
static unsigned scans;
static struct rng rng;

static int counting_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    scans++;
    return plain_ops->scan(reader, scan);
}

static int begin_test(void **state)
{
    static struct dkv_storage_ops ops;

    (void)setup(state);
    rng_init(&rng, 1);
    plain_ops = world.serving->store.ops;
    ops = *plain_ops;
    ops.scan_keys = counting_scan;
    world.serving->store.ops = &ops;
    scans = 0;
    return 0;
}

static unsigned pick(uint64_t count)
{
    return (unsigned)(rng_next(&rng) % count);
}

/* --- searches --- */

struct searcher {
    struct caller caller;
    struct service_creation_search search;
    int status;
};

static void on_searched(struct service_op *op, int status)
{
    container_of(op, struct searcher, caller.op)->status = status;
}

static void begin_search(struct searcher *s, const char *prefix, struct creation_query query)
{
    *s = (struct searcher){
        .search = {.keys = {.kind = KV_RANGE_PREFIX, .key = slice_of(prefix)}, .query = query},
        .status = DKV_PENDING};
    caller_admit(&s->caller, "app");
    service_search_creation(&s->caller.op, &s->search, on_searched);
}

/* A key of NULL is none. */
static void end_search(struct searcher *s, const char *key, bool has_more, uint64_t count)
{
    const struct creation_answer *answer = &s->search.answer;

    do
        settle();
    while (host_service_complete_reads(world.serving));
    assert_int_equal(s->status, DKV_OK);
    assert_true(slice_is((struct dkv_slice){answer->key.data, answer->key.len}, key ? key : ""));
    assert_int_equal(answer->has_more, has_more);
    assert_int_equal(answer->count, count);
    service_op_close(&s->caller.op);
    service_creation_search_fini(&s->search);
}

static struct creation_query oldest_now(void)
{
    return (struct creation_query){.revision = service_newest_revision(world.service),
                                   .max = UINT64_MAX};
}

static void assert_oldest(const char *prefix, const char *key, uint64_t count)
{
    struct searcher s;

    begin_search(&s, prefix, oldest_now());
    end_search(&s, key, count > 1, count);
}

/* The create revision of each name after each step; 0: it is absent. */
static struct {
    uint64_t revision, created[NAMES];
} model[STEPS];
static char names[NAMES][NAME_SIZE];

/* Some transactions create several keys in any order, or delete a key and create it again. */
static void write_by_chance(size_t step)
{
    uint64_t revision = service_newest_revision(world.service) + 1;
    size_t count = pick(8) == 0 ? 3 : 1;
    struct kv_txn_op ops[3];
    unsigned name = 0;

    if (step > 0)
        model[step] = model[step - 1];
    for (size_t i = 0; i < count; i++) {
        bool deletes = pick(5) < 2;

        name = i > 0 && pick(3) == 0 ? name : pick(NAMES);
        ops[i] = (struct kv_txn_op){.kind = deletes ? KV_TXN_DELETE : KV_TXN_PUT,
                                    .range.key = slice_of(names[name])};
        if (deletes || model[step].created[name] == 0)
            model[step].created[name] = deletes ? 0 : revision;
    }
    model[step].revision = apply_ops(ops, count, "");
    assert_int_equal(model[step].revision, revision);
    if (pick(4) == 0)
        (void)put("r/outside", "v");
}

static void check_search(size_t step)
{
    const uint64_t *created = model[step].created;
    struct creation_query q = {.revision = model[step].revision,
                               .min = pick(2) == 0 ? 0 : created[pick(NAMES)],
                               .max = pick(2) == 0 ? UINT64_MAX : created[pick(NAMES)] - pick(2),
                               .wants_newest = pick(2) == 0};
    unsigned best = NAMES, matches = 0, count = 0;
    struct searcher s;

    for (unsigned i = 0; i < NAMES; i++) {
        count += created[i] != 0;
        if (created[i] == 0 || created[i] < q.min || created[i] > q.max)
            continue;
        if (matches++ == 0 ||
            (q.wants_newest ? created[i] > created[best] : created[i] < created[best]))
            best = i;
    }
    begin_search(&s, "q/", q);
    end_search(&s, matches > 0 ? names[best] : NULL, matches > 1, count);
}

static void searches_at_any_revision_match_the_model(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NAMES; i++)
        (void)snprintf(names[i], NAME_SIZE, "q/%02u", i);
    for (size_t step = 0; step < STEPS; step++) {
        write_by_chance(step);
        world.hooks->holds_scans = pick(2) == 0;
        for (unsigned i = pick(3); i > 0; i--)
            check_search(step - pick(step < 8 ? step + 1 : 8));
    }
    /* Both the scan and the index have given many of the answers. */
    assert_in_range(scans, STEPS / 50, STEPS / 3);
}

static void fill(const char *prefix, unsigned count)
{
    char key[NAME_SIZE];

    for (unsigned i = count; i > 0; i--) {
        (void)snprintf(key, sizeof(key), "%s%04u", prefix, i);
        (void)put(key, "v");
    }
}

static void concurrent_searches_share_a_scan_that_one_of_them_may_leave(void **state)
{
    struct searcher searchers[10];

    (void)state;
    fill("q/", 1500);
    for (size_t i = 0; i < 10; i++)
        begin_search(&searchers[i], "q/", oldest_now());
    turn();
    searchers[0].caller.has_left = true;
    for (size_t i = 1; i < 10; i++)
        end_search(&searchers[i], "q/1500", true, 1500);
    assert_int_equal(scans, 1 + 2);
    assert_int_equal(searchers[0].status, SERVICE_EGONE);
    service_op_close(&searchers[0].caller.op);
    service_creation_search_fini(&searchers[0].search);
}

static void short_queues_do_not_displace_a_long_one(void **state)
{
    char prefix[NAME_SIZE];

    (void)state;
    fill("q/", 100);
    assert_oldest("q/", "q/0100", 100);
    for (unsigned i = 0; i < QUEUES; i++) {
        (void)snprintf(prefix, sizeof(prefix), "s%u/", i);
        (void)put(prefix, "v");
        assert_oldest(prefix, prefix, 1);
    }
    scans = 0;
    assert_oldest("q/", "q/0100", 100);
    assert_int_equal(scans, 0);
}

static void changes_that_have_left_the_window_are_not_missed(void **state)
{
    (void)state;
    fill("q/", 3);
    assert_oldest("q/", "q/0003", 3);
    (void)put("q/0003", NULL);
    overflow_window();
    assert_oldest("q/", "q/0002", 2);
}

static void a_range_beyond_the_memory_limit_is_scanned_each_time(void **state)
{
    enum { KEYS = 5000, LENGTH = 1000 };
    static char key[LENGTH + 1], first[LENGTH + 1];

    (void)state;
    for (unsigned i = KEYS; i > 0; i--) {
        (void)snprintf(key, sizeof(key), "q/%0*u", LENGTH - 2, i);
        (void)put(key, "v");
    }
    (void)snprintf(first, sizeof(first), "q/%0*u", LENGTH - 2, KEYS);
    assert_oldest("q/", first, KEYS);
    scans = 0;
    assert_oldest("q/", first, KEYS);
    assert_true(scans >= KEYS / 1000);
}

/* --- a long queue --- */

static struct waiter {
    struct caller caller;
    struct service_campaign campaign;
    char key[NAME_SIZE];
    int status;
} waiters[WAITERS];
static struct service_watch_ops counting_ops;
static const struct service_watch_ops *campaign_ops;
static unsigned wakes;

static enum service_delivery counting_changes(struct service_watch *watch,
                                              struct service_changes *changes)
{
    wakes++;
    return campaign_ops->changes(watch, changes);
}

static void on_elected(struct service_op *op, int status)
{
    container_of(op, struct waiter, caller.op)->status = status;
}

/* The keys are in another order than their creation. */
static void enqueue(struct waiter *w, unsigned number)
{
    (void)snprintf(w->key, sizeof(w->key), "q/%04u", number * 7 % WAITERS);
    w->campaign = (struct service_campaign){.prefix = slice_of("q/"),
                                            .key = slice_of(w->key),
                                            .value = slice_of(""),
                                            .lease = number + 1,
                                            .ttl_ms = 600000};
    w->status = DKV_PENDING;
    caller_admit(&w->caller, "app");
    w->caller.op.is_write = true;
    service_campaign(&w->caller.op, &w->campaign, on_elected);
    campaign_ops = w->campaign.watch.ops;
    counting_ops = *campaign_ops;
    counting_ops.changes = counting_changes;
    w->campaign.watch.ops = w->campaign.predecessor_watch.ops = &counting_ops;
    settle();
}

static void a_waiter_costs_no_scan_and_wakes_only_its_successor(void **state)
{
    (void)state;
    for (unsigned i = 0; i < WAITERS; i++)
        enqueue(&waiters[i], i);
    assert_int_equal(scans, 1);
    assert_int_equal(wakes, 0);
    for (unsigned i = 0; i < WAITERS; i++) {
        assert_int_equal(waiters[i].status, DKV_OK);
        assert_true(i + 1 == WAITERS || waiters[i + 1].status == DKV_PENDING);
        service_op_close(&waiters[i].caller.op);
        service_campaign_fini(&waiters[i].campaign);
        (void)put(waiters[i].key, NULL);
        settle();
    }
    /* The index is made again whenever the queue has halved. */
    assert_in_range(scans, 2, 8);
    assert_int_equal(wakes, WAITERS - 1);
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(searches_at_any_revision_match_the_model),
        RUN(concurrent_searches_share_a_scan_that_one_of_them_may_leave),
        RUN(short_queues_do_not_displace_a_long_one),
        RUN(changes_that_have_left_the_window_are_not_missed),
        RUN(a_range_beyond_the_memory_limit_is_scanned_each_time),
        RUN(a_waiter_costs_no_scan_and_wakes_only_its_successor),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
