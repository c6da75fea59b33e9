/* Watches show each change once and in order, or say why they cannot. */
#include "fixture.h"

#include "base/mem.h"
#include "service/watch/watch_private.h"

/* Each test begins at revision 11. */
enum { FIRST = SOLO_BASE_REVISION + 1, CROWD = 5000, SEEN_MAX = 2048 };

struct watcher {
    struct service_watch watch;
    struct service_watch_scope scope;
    enum service_delivery answer;
    struct service_watch *cancels; /* in its callback */
    char seen[SEEN_MAX];           /* "12:a=1,b 13:a=2 " */
    uint64_t progress;
    int status;
};

static struct caller app;
static struct watcher *watchers;
static size_t watcher_count;
static unsigned encoded;

static struct watcher *watcher_of(struct service_watch *watch)
{
    return container_of(watch, struct watcher, watch);
}

static void encode(struct buf *to, const struct service_changes *changes)
{
    struct kv_change change;
    size_t cursor = 0;

    encoded++;
    buf_addf(to, "%u:", (unsigned)changes->revision);
    while (service_changes_next(changes, &cursor, &change)) {
        buf_add(to, change.key.data, change.key.len);
        if (change.has_new)
            buf_addf(to, "=%.1s", (const char *)change.new_record.value.data);
        buf_add_u8(to, ',');
    }
    to->data[to->len - 1] = ' ';
}

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct watcher *w = watcher_of(watch);
    struct buf *line = &changes->encodings[0];

    assert_true(changes->revision > w->progress);
    if (w->answer == SERVICE_NOT_TAKEN)
        return w->answer;
    if (w->answer == SERVICE_UNFINISHED) {
        w->answer = SERVICE_TAKEN;
        return SERVICE_UNFINISHED;
    }
    if (line->len == 0)
        encode(line, changes);
    assert_true(strlen(w->seen) + line->len < SEEN_MAX);
    memcpy(w->seen + strlen(w->seen), line->data, line->len);
    if (w->cancels != NULL)
        service_watch_cancel(w->cancels);
    return w->answer;
}

static void on_progress(struct service_watch *watch, uint64_t revision)
{
    assert_true(revision >= watcher_of(watch)->progress);
    watcher_of(watch)->progress = revision;
}

static void on_ended(struct service_watch *watch, int status)
{
    assert_int_equal(watcher_of(watch)->status, DKV_OK);
    watcher_of(watch)->status = status;
}

static struct watcher *prepare(enum kv_range_kind kind, const char *key, const char *end)
{
    static const struct service_watch_ops ops = {
        .changes = on_changes, .progress = on_progress, .ended = on_ended};
    struct watcher *w = &watchers[watcher_count++];

    w->watch = (struct service_watch){.op = &app.op, .ops = &ops};
    w->scope = (struct service_watch_scope){.keys = {kind, slice_of(key), slice_of(end)}};
    return w;
}

static struct watcher *start(struct watcher *w, uint64_t after)
{
    assert_int_equal(service_watch_start(&w->watch, &w->scope, after), DKV_OK);
    return w;
}

static struct watcher *watch_prefix(const char *prefix)
{
    return start(prepare(KV_RANGE_PREFIX, prefix, ""), service_newest_revision(world.service));
}

static void test_each_range_gets_its_part_of_a_revision(void **state)
{
    const struct kv_txn_op ops[] = {
        {KV_TXN_GRANT, .lease = 7, .ttl_ms = 1000},
        {KV_TXN_PUT, .range = {.key = slice_of("a")}, .value = slice_of("1"), .lease = 7},
        {KV_TXN_PUT, .range = {.key = slice_of("ab")}, .value = slice_of("2")},
        {KV_TXN_PUT, .range = {.key = slice_of("b")}, .value = slice_of("3"), .lease = 7}};
    struct watcher *key = start(prepare(KV_RANGE_KEY, "a", ""), FIRST);
    struct watcher *range = start(prepare(KV_RANGE_BETWEEN, "aa", "c"), FIRST);
    struct watcher *prefix = watch_prefix("a"), *all = watch_prefix(""),
                   *none = watch_prefix("abc");
    struct watcher *future = start(prepare(KV_RANGE_PREFIX, "", ""), 13), *late;

    (void)state;
    /* The TICK that begins the protection of locks precedes the first grant, as revision 12. */
    (void)apply_ops(ops, 4, "app");
    (void)apply_ops(&(struct kv_txn_op){KV_TXN_REVOKE, .lease = 7}, 1, "app");
    settle();
    late = start(prepare(KV_RANGE_PREFIX, "", ""), FIRST);
    service_watch_cancel(&key->watch);
    (void)put("a", "4");
    settle();
    assert_string_equal(key->seen, "13:a=1 14:a ");
    assert_string_equal(range->seen, "13:ab=2,b=3 14:b ");
    assert_string_equal(prefix->seen, "13:a=1,ab=2 14:a 15:a=4 ");
    assert_string_equal(all->seen, "13:a=1,ab=2,b=3 14:a,b 15:a=4 ");
    assert_string_equal(late->seen, all->seen);
    assert_string_equal(future->seen, "14:a,b 15:a=4 ");
    assert_string_equal(none->seen, "");
    assert_int_equal(service_watch_position(&none->watch), 15);
}

static void test_a_crowd_shares_one_encoding_over_several_turns(void **state)
{
    struct watcher *last = NULL;

    (void)state;
    for (int i = 0; i < CROWD; i++)
        last = watch_prefix("k");
    watchers[0].cancels = &watchers[1].watch;
    watchers[2].cancels = &watchers[2].watch;
    settle();
    (void)put("k", "1");
    turn();
    assert_string_equal(watchers[0].seen, "12:k=1 ");
    assert_string_equal(last->seen, "");
    assert_int_equal(service_watch_position(&last->watch), FIRST);
    (void)put("k", "2");
    settle();
    assert_int_equal(encoded, 2);
    assert_string_equal(watchers[1].seen, "");
    assert_string_equal(watchers[2].seen, "12:k=1 ");
    for (int i = 3; i < CROWD; i++)
        assert_string_equal(watchers[i].seen, "12:k=1 13:k=2 ");
}

static uint32_t next_random(uint32_t *seed)
{
    *seed = *seed * 1664525 + 1013904223;
    return *seed >> 16;
}

static void test_slow_watchers_see_what_a_fast_one_sees(void **state)
{
    static const char *const keys[] = {"k1", "k2", "x"};
    struct watcher *fast = watch_prefix("k");
    uint32_t seed = 1;

    (void)state;
    for (int step = 0; step < 3000; step++) {
        struct watcher *w = &watchers[next_random(&seed) % watcher_count];

        if (step % 100 == 0)
            (void)start(prepare(KV_RANGE_PREFIX, "k", ""), FIRST);
        if (w != fast)
            w->answer = (enum service_delivery)(next_random(&seed) % 4);
        service_watch_resume(&w->watch);
        on_progress(&w->watch, service_watch_position(&w->watch));
        if (step % 15 == 0)
            (void)put(keys[next_random(&seed) % 3], step % 4 == 0 ? NULL : "v");
        if (next_random(&seed) % 50 == 0)
            (void)service_sweep_watches(world.service);
        if (next_random(&seed) % 20 == 0)
            turn();
    }
    for (size_t i = 0; i < watcher_count; i++) {
        watchers[i].answer = SERVICE_TAKEN;
        service_watch_resume(&watchers[i].watch);
    }
    run_ms(1000);
    assert_true(strlen(fast->seen) > 500);
    for (size_t i = 0; i < watcher_count; i++)
        assert_string_equal(watchers[i].seen, fast->seen);
}

static void test_whoever_falls_out_of_the_window_is_told(void **state)
{
    struct watcher *slow = watch_prefix("k"), *synced = watch_prefix("k");
    struct watcher *future = start(prepare(KV_RANGE_KEY, "k", ""), 100);

    (void)state;
    slow->answer = SERVICE_TAKEN_PAUSE;
    (void)put("k", "1");
    (void)put("k", "2");
    settle();
    (void)put("k", "3");
    overflow_window();
    settle();
    assert_int_equal(synced->status, SERVICE_ECOMPACTED);
    assert_string_equal(synced->seen, "12:k=1 13:k=2 ");
    service_watch_resume(&slow->watch);
    settle();
    assert_int_equal(slow->status, SERVICE_ECOMPACTED);
    assert_string_equal(slow->seen, "12:k=1 ");
    assert_int_equal(future->status, DKV_OK);
    assert_int_equal(service_watch_start(&slow->watch, &slow->scope, 12), SERVICE_ECOMPACTED);
}

static void test_a_watch_needs_the_rights_of_its_read(void **state)
{
    struct watcher *values = watch_prefix("k"), *keys = prepare(KV_RANGE_PREFIX, "k", "");
    struct watcher *secret;

    (void)state;
    keys->watch.kind = SERVICE_WATCH_KEYS;
    (void)start(keys, FIRST);
    publish_tokens("\"allow list k\",\"allow read k\",\"deny read k/secret\"");
    (void)put("k", "1");
    settle();
    assert_int_equal(values->status, SERVICE_EFORBIDDEN);
    assert_string_equal(values->seen, "");
    assert_string_equal(keys->seen, "13:k=1 ");
    secret = prepare(KV_RANGE_KEY, "k/secret", "");
    assert_int_equal(service_watch_start(&secret->watch, &secret->scope, 13), SERVICE_EFORBIDDEN);
    publish_tokens(NULL);
    run_ms(1000);
    assert_int_equal(keys->status, SERVICE_EUNAUTHENTICATED);
}

static void test_a_token_that_expires_or_becomes_needed_ends_a_watch(void **state)
{
    struct watcher *w = watch_prefix("k");

    (void)state;
    assert_int_equal(w->watch.expires_s, UINT32_MAX);
    world.hooks->wall_offset_s = INT64_C(99999999999);
    (void)put("k", "1");
    settle();
    assert_int_equal(w->status, SERVICE_EUNAUTHENTICATED);
    access_board_set_mode(world.serving->board, false, NULL);
    w = watch_prefix("k");
    access_board_set_mode(world.serving->board, true, NULL);
    (void)put("k", "2");
    settle();
    assert_int_equal(w->status, SERVICE_EUNAUTHENTICATED);
    assert_string_equal(w->seen, "");
}

static void lose_leader(void *ctx, struct request *probe)
{
    (void)ctx;
    probe->status = DKV_EUNAVAIL;
}

static void probe_again(void)
{
    run_ms(2000);
}

static void test_lasting_trouble_ends_watches(void **state)
{
    struct watcher *w = watch_prefix("k");

    (void)state;
    world.hooks->answered = lose_leader;
    probe_again();
    assert_int_equal(w->status, DKV_OK);
    world.backend->request_timeout_us = 0;
    probe_again();
    assert_int_equal(w->status, DKV_EUNAVAIL);
    world.hooks->answered = NULL;
    w = watch_prefix("k");
    probe_again();
    assert_int_equal(w->status, DKV_OK);
    solo_edit_view(&world.solo)->storage_trouble[0] = '?';
    probe_again();
    assert_int_equal(w->status, SERVICE_EAWAY);
}

static void test_a_custom_progress_interval(void **state)
{
    struct watcher *plain = watch_prefix("k"), *custom = watch_prefix("k");
    static struct service_watch_ops custom_ops;

    (void)state;
    custom_ops = *custom->watch.ops;
    custom_ops.has_custom_progress = true;
    custom->watch.ops = &custom_ops;
    world.backend->progress_us = UINT64_C(600) * 1000 * 1000;
    (void)put("x", "1");
    run_ms(5500);
    assert_int_equal(plain->progress, 12);
    assert_int_equal(custom->progress, 0);
    world.backend->progress_us = UINT64_C(200) * 1000;
    run_ms(250);
    assert_int_equal(custom->progress, 12);
}

static void test_progress_deadlines_and_a_stop(void **state)
{
    struct watcher *w = watch_prefix("k"), *timed = prepare(KV_RANGE_KEY, "k", "");

    (void)state;
    timed->scope.deadline_us = world.solo.host.e.now_us;
    (void)start(timed, FIRST);
    (void)put("x", "1");
    run_ms(5500);
    assert_int_equal(w->progress, 12);
    assert_int_equal(timed->status, SERVICE_EWAIT_OVER);
    (void)put("k", "1");
    (void)put("x", "2");
    service_drain(world.service);
    assert_string_equal(w->seen, "13:k=1 ");
    assert_int_equal(w->progress, 14);
    assert_int_equal(w->status, DKV_ECANCELED);
    assert_int_equal(service_watch_start(&w->watch, &w->scope, 14), DKV_ECANCELED);
    assert_int_equal(service_watch_count(world.service), 0);
}

static void test_a_watch_may_outlive_the_leader_but_not_the_storage(void **state)
{
    static const struct service_watch_ops ops = {
        .changes = on_changes, .ended = on_ended, .outlives_leader = true};
    struct watcher *w = watch_prefix("k");

    (void)state;
    w->watch.ops = &ops;
    world.hooks->answered = lose_leader;
    world.backend->request_timeout_us = 0;
    probe_again();
    probe_again();
    assert_int_equal(w->status, DKV_OK);
    solo_edit_view(&world.solo)->content = VIEW_CONTENT_LOST;
    probe_again();
    assert_int_equal(w->status, DKV_EUNAVAIL);
}

enum { RANDOM_KEY_MAX = 6 };

static const char *random_key(uint32_t *seed, size_t least, char key[RANDOM_KEY_MAX])
{
    size_t len = least + next_random(seed) % (RANDOM_KEY_MAX - least);

    for (size_t i = 0; i < len; i++)
        key[i] = "ab\xfe\xff"[next_random(seed) % 4];
    key[len] = '\0';
    return key;
}

/* The keys of two leases end in one revision, which is then not in the order of its keys. */
static void change_random_keys(uint32_t *seed)
{
    const struct kv_txn_op revokes[] = {{KV_TXN_REVOKE, .lease = 1}, {KV_TXN_REVOKE, .lease = 2}};
    char key[RANDOM_KEY_MAX];

    for (uint64_t lease = 1; lease <= 2; lease++) {
        (void)apply_ops(&(struct kv_txn_op){KV_TXN_GRANT, .lease = lease, .ttl_ms = 1000}, 1,
                        "app");
        for (int i = 0; i < 3; i++) {
            const struct kv_txn_op op = {KV_TXN_PUT,
                                         .range = {.key = slice_of(random_key(seed, 1, key))},
                                         .value = slice_of("v"), .lease = lease};

            (void)apply_ops(&op, 1, "app");
        }
    }
    (void)apply_ops(revokes, 2, "app");
}

/* A watch that catches up uses no index, so it serves as the model. */
static void test_the_index_finds_what_a_scan_finds(void **state)
{
    static char keys[CROWD / 2][2][RANDOM_KEY_MAX];
    uint32_t seed = 1;
    size_t seen = 0;

    (void)state;
    for (size_t i = 0; i < CROWD / 2; i++) {
        enum kv_range_kind kind = (enum kv_range_kind)(i % 3);

        (void)random_key(&seed, kind == KV_RANGE_KEY, keys[i][0]);
        (void)start(prepare(kind, keys[i][0], random_key(&seed, 0, keys[i][1])), FIRST);
    }
    for (int round = 0; round < 12; round++) {
        change_random_keys(&seed);
        turn();
        for (int i = 0; i < 150; i++)
            service_watch_cancel(&watchers[next_random(&seed) % (CROWD / 2)].watch);
    }
    for (size_t i = 0; i < CROWD / 2; i++)
        (void)start(prepare(watchers[i].scope.keys.kind, keys[i][0], keys[i][1]), FIRST);
    settle();
    for (size_t i = 0; i < CROWD / 2; i++) {
        if (service_watch_is_active(&watchers[i].watch))
            assert_string_equal(watchers[i].seen, watchers[CROWD / 2 + i].seen);
        seen += strlen(watchers[i].seen);
    }
    assert_true(seen > 100000);
}

static void test_the_index_stays_balanced(void **state)
{
    char key[16];

    (void)state;
    for (int i = 0; i < 4095; i++) {
        (void)snprintf(key, sizeof(key), "%05d", i);
        (void)watch_prefix(key);
    }
    assert_int_equal(world.service->watchers->index.root->height, 12);
    for (int i = 0; i < 4095 - 7; i++)
        service_watch_cancel(&watchers[i].watch);
    assert_in_range(world.service->watchers->index.root->height, 3, 4);
}

static void test_a_crowd_is_drained_over_several_turns(void **state)
{
    (void)state;
    for (int i = 0; i < CROWD; i++)
        (void)watch_prefix("k");
    service_drain(world.service);
    assert_in_range(service_watch_count(world.service), 1, CROWD - 1);
    settle();
    for (int i = 0; i < CROWD; i++) {
        assert_int_equal(watchers[i].progress, FIRST);
        assert_int_equal(watchers[i].status, DKV_ECANCELED);
    }
}

static int begin_test(void **state)
{
    watchers = xcalloc(CROWD, sizeof(*watchers));
    watcher_count = encoded = 0;
    (void)setup(state);
    (void)put("first", "entry");
    caller_admit(&app, "app");
    return 0;
}

static int end_test(void **state)
{
    (void)teardown(state);
    free(watchers);
    return 0;
}

#define RUN(name) cmocka_unit_test_setup_teardown(name, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(test_each_range_gets_its_part_of_a_revision),
        RUN(test_a_crowd_shares_one_encoding_over_several_turns),
        RUN(test_slow_watchers_see_what_a_fast_one_sees),
        RUN(test_whoever_falls_out_of_the_window_is_told),
        RUN(test_a_watch_needs_the_rights_of_its_read),
        RUN(test_a_token_that_expires_or_becomes_needed_ends_a_watch),
        RUN(test_lasting_trouble_ends_watches),
        RUN(test_a_custom_progress_interval),
        RUN(test_progress_deadlines_and_a_stop),
        RUN(test_a_watch_may_outlive_the_leader_but_not_the_storage),
        RUN(test_the_index_finds_what_a_scan_finds),
        RUN(test_the_index_stays_balanced),
        RUN(test_a_crowd_is_drained_over_several_turns),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
