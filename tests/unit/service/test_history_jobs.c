/* Resumed watches and pages of changes, whose jobs run only when the test lets them. */
#include "fixture.h"

#include "base/mem.h"
#include "base/rng.h"
#include "service/read/admission.h"
#include "service/read/changelog.h"
#include "service/read/history_jobs.h"
#include "service/watch/watch_private.h"

enum { KEYS = 10, REVISIONS = 1500, WATCHES = 200, CROWD = 5000, READERS = 4200, HOSTS = 20 };
enum { PASS_JOBS = 2, LONG_CHANGES = 20 };

static struct rng rng;
static unsigned places;
static uint16_t changed[2 * REVISIONS]; /* one bit for each key */
static const char names[] = "k0k1k2k3k4k5k6k7k8k9";

static bool run_job(void)
{
    settle();
    return host_service_run_job(world.serving);
}

static void run_jobs(void)
{
    while (run_job())
        continue;
}

/* KEYS stands for all of them. */
static struct kv_range range_of(size_t key)
{
    return key == KEYS ? (struct kv_range){.kind = KV_RANGE_PREFIX, .key = {names, 1}}
                       : (struct kv_range){.kind = KV_RANGE_KEY, .key = {names + 2 * key, 2}};
}

static unsigned bit_of(const struct kv_change *change)
{
    assert_int_equal(change->new_record.revision, change->revision);
    return 1U << (((const char *)change->key.data)[1] - '0');
}

static int begin_test(void **state)
{
    (void)setup(state);
    world.hooks->holds_jobs = true;
    history_set_max_bytes(world.backend->history, 32 << 20);
    rng_init(&rng, 1);
    places = 0;
    for (uint64_t revision = SOLO_BASE_REVISION + 1; revision <= REVISIONS; revision++) {
        struct kv_txn_op ops[KEYS];
        size_t count = 0;

        changed[revision] = (uint16_t)(1 + rng_next(&rng) % ((1U << KEYS) - 1));
        for (size_t key = 0; key < KEYS; key++) {
            if ((changed[revision] >> key & 1) != 0)
                ops[count++] = (struct kv_txn_op){
                    .kind = KV_TXN_PUT, .range = range_of(key), .value = slice_of("v")};
        }
        assert_int_equal(apply_ops(ops, count, "app"), revision);
    }
    return 0;
}

/* --- watches --- */

static struct watcher {
    struct service_watch watch;
    unsigned bits;
    uint64_t seen;
} watchers[CROWD];
static bool is_erratic;

static void check_quiet_until(const struct watcher *w, uint64_t revision)
{
    assert_true(revision > w->seen);
    for (uint64_t skipped = w->seen + 1; skipped < revision; skipped++)
        assert_int_equal(changed[skipped] & w->bits, 0);
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct watcher *w = container_of(watch, struct watcher, watch);
    enum service_delivery answer = SERVICE_TAKEN;
    struct kv_change change;
    unsigned bits = 0;

    check_quiet_until(w, changes->revision);
    for (size_t cursor = 0; service_changes_next(changes, &cursor, &change);)
        bits |= bit_of(&change);
    assert_int_equal(bits, changed[changes->revision] & w->bits);
    if (is_erratic && rng_next(&rng) % 200 == 0)
        answer = (enum service_delivery)(rng_next(&rng) % 4);
    if (answer == SERVICE_TAKEN || answer == SERVICE_TAKEN_PAUSE)
        w->seen = changes->revision;
    return answer;
}

static void on_ended(struct service_watch *watch, int status)
{
    (void)watch;
    assert_int_equal(status, DKV_ECANCELED);
}

static void start_on_host(struct watcher *w, size_t host, size_t key, uint64_t after)
{
    static const struct service_watch_ops ops = {.changes = on_changes, .ended = on_ended};
    static struct caller hosts[HOSTS];

    if (service_watch_count(world.service) == 0) {
        for (size_t i = 0; i < HOSTS; i++) {
            caller_admit(&hosts[i], "app");
            (void)snprintf(hosts[i].address, sizeof(hosts[i].address), "::%x", (unsigned)i);
        }
    }
    *w = (struct watcher){
        {.op = &hosts[host].op, .ops = &ops}, key == KEYS ? ~0U : 1U << key, after};
    assert_int_equal(
        service_watch_start(&w->watch, &(struct service_watch_scope){.keys = range_of(key)}, after),
        DKV_OK);
}

static void start(struct watcher *w, size_t key, uint64_t after)
{
    start_on_host(w, 0, key, after);
}

static void check_caught_up(size_t count)
{
    run_jobs();
    for (size_t i = 0; i < count; i++) {
        assert_true(service_watch_is_synced(&watchers[i].watch));
        check_quiet_until(&watchers[i], REVISIONS + 1);
    }
}

static void test_resumed_watches_share_one_pass(void **state)
{
    (void)state;
    for (size_t i = 0; i < WATCHES; i++)
        start_on_host(&watchers[i], i % HOSTS, i % KEYS, 1000 + i);
    check_caught_up(WATCHES);
    assert_int_equal(world.serving->offloaded, 2);
}

static void test_a_crowd_on_one_key_needs_few_passes(void **state)
{
    (void)state;
    for (size_t i = 0; i < CROWD; i++)
        start(&watchers[i], 0, 1200);
    check_caught_up(CROWD);
    assert_in_range(world.serving->offloaded, 2, 4);
}

static uint64_t change_first_keys(size_t count, struct dkv_slice value)
{
    struct kv_txn_op ops[KEYS];
    uint64_t revision;

    for (size_t key = 0; key < count; key++)
        ops[key] = (struct kv_txn_op){.kind = KV_TXN_PUT, .range = range_of(key), .value = value};
    revision = apply_ops(ops, count, "app");
    changed[revision] = (uint16_t)((1U << count) - 1);
    return revision;
}

static void test_only_a_long_revision_waits_for_memory(void **state)
{
    static char value[40000];
    struct pressure *pressure = &world.serving->pressure;
    uint64_t longest = change_first_keys(KEYS, (struct dkv_slice){value, sizeof(value)}), last = 0;

    (void)state;
    for (size_t i = 0; i < WATCH_NEAR_REVISIONS + 10; i++)
        last = change_first_keys(1, slice_of("v"));
    world.backend->value_max = sizeof(value);
    pressure->limit_bytes = 256 << 20;
    pressure_contest(pressure);
    pressure_sample(pressure, 200 << 20, 0);
    start(&watchers[0], KEYS, longest - 10);
    start(&watchers[1], KEYS, longest);
    start(&watchers[2], 0, 1000);
    for (size_t sweeps = 0; sweeps < 2; sweeps++) {
        run_jobs();
        assert_int_equal(watchers[0].seen, longest - 1);
        assert_int_equal(watchers[1].seen, last);
        assert_int_equal(watchers[2].seen, last);
        run_ms(500);
    }
    /* Once nobody waits, it is data that fills the memory. */
    pressure_sample(pressure, 200 << 20, UINT32_MAX);
    run_jobs();
    run_ms(500);
    run_jobs();
    assert_int_equal(watchers[0].seen, last);
}

/* Each change of k0 after REVISIONS fills a pass.  The next revision has the only change of k1. */
static uint64_t write_long_changes(void)
{
    static char value[600000];
    uint64_t short_revision;

    for (size_t i = 0; i < LONG_CHANGES; i++) {
        value[0] = (char)i;
        (void)change_first_keys(1, (struct dkv_slice){value, sizeof(value)});
    }
    short_revision = change_first_keys(2, slice_of("v"));
    for (size_t i = 0; i < WATCH_NEAR_REVISIONS + 10; i++)
        (void)change_first_keys(1, slice_of("v"));
    return short_revision;
}

static void test_clients_of_one_range_share_all_passes_of_a_long_replay(void **state)
{
    (void)state;
    (void)write_long_changes();
    for (size_t host = 0; host < HOSTS; host++)
        start_on_host(&watchers[host], host, 0, REVISIONS);
    run_jobs();
    assert_in_range(world.serving->offloaded, PASS_JOBS, (LONG_CHANGES + 2) * PASS_JOBS);
    for (size_t host = 0; host < HOSTS; host++)
        assert_true(service_watch_is_synced(&watchers[host].watch));
}

/* A new watch with long results begins beside each job. */
static void test_a_short_replay_passes_long_ones_of_its_own_client(void **state)
{
    uint64_t short_revision = write_long_changes();
    size_t jobs = 0;

    (void)state;
    start(&watchers[1], 0, REVISIONS);
    start(&watchers[0], 1, REVISIONS);
    while (watchers[0].seen != short_revision) {
        assert_true(run_job());
        settle();
        assert_in_range(++jobs, 1, 3 * PASS_JOBS);
        start(&watchers[1 + jobs], jobs % 2 == 0 ? 0 : KEYS, REVISIONS);
    }
    run_jobs();
    for (size_t i = 1; i <= 1 + jobs; i++)
        assert_true(service_watch_is_synced(&watchers[i].watch));
}

/* The other client has so many ranges that their round takes long. */
static void test_a_short_replay_does_not_wait_for_the_round_of_another_client(void **state)
{
    static const struct service_watch_ops ops = {.changes = on_changes, .ended = on_ended};
    uint64_t short_revision = write_long_changes();

    (void)state;
    start(&watchers[1], 0, REVISIONS);
    for (size_t i = 2; i < WATCHES; i++) {
        char end[16];
        struct service_watch_scope scope = {
            .keys = {.kind = KV_RANGE_BETWEEN, .key = slice_of("k0")}};

        (void)snprintf(end, sizeof(end), "k0/%u", (unsigned)i);
        scope.keys.end = slice_of(end);
        watchers[i] = (struct watcher){{.op = watchers[1].watch.op, .ops = &ops}, 1, REVISIONS};
        assert_int_equal(service_watch_start(&watchers[i].watch, &scope, REVISIONS), DKV_OK);
    }
    start_on_host(&watchers[0], 1, 1, REVISIONS);
    for (size_t jobs = 0; jobs < 4 * PASS_JOBS; jobs++)
        assert_true(run_job());
    settle();
    assert_int_equal(watchers[0].seen, short_revision);
    for (size_t i = 0; i < WATCHES; i++)
        service_watch_cancel(&watchers[i].watch);
    run_jobs();
}

static void test_watches_pause_and_leave_during_passes(void **state)
{
    enum { COUNT = 20 };

    (void)state;
    for (size_t step = 0; step < 100; step++) {
        struct watcher *w = &watchers[step < COUNT ? step : rng_next(&rng) % COUNT];

        is_erratic = step < 99;
        service_watch_cancel(&w->watch);
        start(w, step % 3 == 0 ? KEYS : step % KEYS, 1 + rng_next(&rng) % 1300);
        for (size_t i = 0; i < COUNT; i++)
            service_watch_resume(&watchers[i].watch);
        (void)service_sweep_watches(world.service);
        (void)run_job();
    }
    check_caught_up(COUNT);
}

/* --- pages of changes --- */

struct reader {
    struct caller caller;
    struct service_changelog log;
    int status;
    uint64_t revision;
    unsigned bits; /* of that revision, which have not come yet */
};

static void on_item(struct service_changelog *log, const struct kv_change *change)
{
    struct reader *r = container_of(log, struct reader, log);

    if (r->bits == 0)
        r->bits = changed[--r->revision];
    assert_int_equal(change->revision, r->revision);
    assert_int_equal(bit_of(change), r->bits & -r->bits);
    r->bits &= r->bits - 1;
}

static void on_page(struct service_op *op, int status)
{
    container_of(op, struct reader, caller.op)->status = status;
}

static void read_page(struct reader *r, uint64_t limit)
{
    if (r->revision == 0) {
        r->log = (struct service_changelog){.keys = range_of(KEYS), .item = on_item};
        r->revision = REVISIONS + 1;
        caller_admit(&r->caller, "app");
    }
    r->log.limit = limit;
    r->status = DKV_PENDING;
    service_changelog(&r->caller.op, &r->log, SERVICE_STALE, on_page);
}

static void test_pages_have_each_change_once_the_newest_first(void **state)
{
    static struct reader r;

    (void)state;
    do {
        read_page(&r, 1 + rng_next(&rng) % 300);
        run_jobs();
        assert_int_equal(r.status, DKV_OK);
    } while (r.log.has_more);
    assert_true(r.revision == SOLO_BASE_REVISION + 1 && r.bits == 0);
    service_changelog_fini(&r.log);
}

static void test_the_queue_is_bounded_and_ends_with_the_node(void **state)
{
    struct reader *readers = xcalloc(READERS, sizeof(*readers));

    (void)state;
    for (size_t i = 0; i < READERS; i++)
        read_page(&readers[i], 1);
    assert_int_equal(world.serving->offloaded, 4);
    assert_int_equal(readers[READERS - 1].status, DKV_ENOMEM);
    while (readers[10].status == DKV_PENDING)
        assert_true(run_job());
    solo_stop(&world.solo);
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(readers[i].status, i <= 10    ? DKV_OK
                                            : i < 4100 ? DKV_ECANCELED
                                                       : DKV_ENOMEM);
        service_changelog_fini(&readers[i].log);
    }
    free(readers);
}

struct lister {
    struct caller caller;
    struct service_range range;
    unsigned host;
    unsigned items, place; /* in the order of their ends */
};

static bool count_listed(struct service_range *range, struct dkv_slice key,
                         const struct kv_record *record)
{
    (void)key;
    (void)record;
    container_of(range, struct lister, range)->items++;
    return true;
}

static void on_listed(struct service_op *op, int status)
{
    assert_int_equal(status, DKV_OK);
    container_of(op, struct lister, caller.op)->place = ++places;
}

static void begin_list(struct lister *lister, const char *prefix, uint64_t expected)
{
    lister->range =
        (struct service_range){.keys = {.kind = KV_RANGE_PREFIX, .key = slice_of(prefix)},
                               .expected = expected,
                               .item = count_listed};
    caller_admit(&lister->caller, "app");
    (void)snprintf(lister->caller.address, sizeof(lister->caller.address), "::%x", lister->host);
    service_read_range(&lister->caller.op, &lister->range, on_listed);
    settle();
}

static void test_a_list_passes_the_many_of_another_client(void **state)
{
    enum { MANY = 40 };
    static struct lister listers[MANY + 1];

    (void)state;
    world.backend->read_bytes_max = 1;
    read_admission_begin_scan(world.service);
    for (unsigned i = 0; i <= MANY; i++) {
        listers[i].host = i == MANY;
        begin_list(&listers[i], "k", 0);
    }
    read_admission_end_scan(world.service);
    run_jobs();
    assert_in_range(listers[MANY].place, 1, 3);
    for (size_t i = 0; i <= MANY; i++) {
        assert_int_equal(listers[i].items, KEYS);
        service_op_close(&listers[i].caller.op);
        service_range_fini(&listers[i].range);
    }
}

static void test_clients_take_turns_with_deferred_work(void **state)
{
    enum { MANY = 40 };
    static struct lister listers[MANY + 1];

    (void)state;
    for (unsigned i = 0; i <= MANY; i++) {
        caller_admit(&listers[i].caller, "app");
        if (i == MANY)
            memcpy(listers[i].caller.address, "::1", sizeof("::1"));
        service_defer(&listers[i].caller.op, on_listed);
    }
    settle();
    for (unsigned i = 0; i <= MANY; i++) {
        /* The other host comes first or second, and the rest keep their order. */
        assert_in_range(listers[i].place, i == MANY ? 1 : i + 1, i == MANY ? 2 : i + 2);
        service_op_close(&listers[i].caller.op);
    }
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_resumed_watches_share_one_pass),
        RUN(test_a_crowd_on_one_key_needs_few_passes),
        RUN(test_only_a_long_revision_waits_for_memory),
        RUN(test_clients_of_one_range_share_all_passes_of_a_long_replay),
        RUN(test_a_short_replay_passes_long_ones_of_its_own_client),
        RUN(test_a_short_replay_does_not_wait_for_the_round_of_another_client),
        RUN(test_watches_pause_and_leave_during_passes),
        RUN(test_pages_have_each_change_once_the_newest_first),
        RUN(test_the_queue_is_bounded_and_ends_with_the_node),
        RUN(test_a_list_passes_the_many_of_another_client),
        RUN(test_clients_take_turns_with_deferred_work),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
