/* Reads at a revision, against a model of all revisions. */
#include "reading.h"

enum { KEYS = 64, KEY_LEN_MAX = 4, REVISIONS_MAX = 8000, BASE = SOLO_BASE_REVISION };

/* --- the model --- */

static struct key {
    uint8_t bytes[KEY_LEN_MAX];
    size_t len;
} keys[KEYS];                               /* in order */
static uint16_t model[REVISIONS_MAX][KEYS]; /* the revision of each key's record; 0: absent */
static struct rng rng;

static uint64_t below(uint64_t bound)
{
    return rng_below(&rng, bound);
}

static struct dkv_slice key_at(uint64_t i)
{
    return (struct dkv_slice){keys[i].bytes, keys[i].len};
}

/* The bytes are those at which the predecessor of a bound is hard. */
static void make_keys(void)
{
    static const uint8_t first[] = {1, 'a', 'b', 0xff};
    static const struct key rest[KEYS / 4] = {{{0}, 0},          {{0}, 1},
                                              {{0, 0}, 2},       {{0, 1}, 2},
                                              {{0, 0xff}, 2},    {{1}, 1},
                                              {{'a'}, 1},        {{'a', 0}, 2},
                                              {{'a', 0xff}, 2},  {{'a', 0xff, 1}, 3},
                                              {{'b'}, 1},        {{'b', 'a'}, 2},
                                              {{0xfe, 0xff}, 2}, {{0xff}, 1},
                                              {{0xff, 0xff}, 2}, {{0xff, 0xff, 0xff}, 3}};

    for (size_t i = 0; i < KEYS; i++) {
        const struct key *tail = &rest[i % (KEYS / 4)];

        keys[i] = (struct key){{first[i / (KEYS / 4)]}, 1 + tail->len};
        memcpy(keys[i].bytes + 1, tail->bytes, tail->len);
        assert_true(i == 0 || kv_key_compare(key_at(i - 1), key_at(i)) < 0);
    }
}

static void add_random_entry(void)
{
    uint16_t revision = (uint16_t)(last_revision + 1);
    uint64_t key = below(KEYS), choice = below(10);

    assert_true(revision < REVISIONS_MAX);
    memcpy(model[revision], model[revision - 1], sizeof(model[0]));
    if (choice == 0) {
        add_lease_op(below(2) == 0 ? KV_TXN_GRANT : KV_TXN_REVOKE, 1 + below(3));
    } else if (choice < 5) {
        add_write(KV_OP_DELETE, key_at(key), (struct dkv_slice){0});
        model[revision][key] = 0;
    } else {
        add_write(KV_OP_PUT, key_at(key), (struct dkv_slice){&revision, sizeof(revision)});
        model[revision][key] = revision;
    }
}

static void write_at_random(void)
{
    static const int outcomes[] = {DKV_OK, DKV_OK, DKV_EUNCERTAIN, DKV_EUNAVAIL};

    if (below(2) == 0)
        return;
    apply(DKV_OK);
    for (uint64_t count = 1 + below(BATCH_MAX); count > 0; count--)
        add_random_entry();
    apply(outcomes[below(4)]);
}

static void assert_record(const struct kv_record *record, uint16_t revision, bool has_value)
{
    assert_int_equal(record->revision, revision);
    assert_int_equal(record->value.len, has_value ? sizeof(revision) : 0);
    if (has_value)
        assert_memory_equal(record->value.data, &revision, sizeof(revision));
}

/* Below the first key the index wraps, and so is beyond the keys too. */
static void pass_key(void)
{
    client.next_key = client.range.is_reverse ? client.next_key - 1 : client.next_key + 1;
}

static bool find_next_key(void)
{
    while (client.next_key < KEYS &&
           (model[client.range.revision][client.next_key] == 0 ||
            !kv_range_contains(&client.range.keys, key_at(client.next_key))))
        pass_key();
    return client.next_key < KEYS;
}

static bool on_model_item(struct service_range *range, struct dkv_slice key,
                          const struct kv_record *record)
{
    assert_true(find_next_key());
    assert_int_equal(kv_key_compare(key, key_at(client.next_key)), 0);
    assert_record(record, model[range->revision][client.next_key], !range->keys_only);
    if (client.items++ == client.items_max)
        return false;
    pass_key();
    return true;
}

static struct kv_range random_range(void)
{
    struct kv_range range = {(enum kv_range_kind)below(3), key_at(below(KEYS)), {"", 0}};

    if (range.kind == KV_RANGE_BETWEEN && below(4) > 0)
        range.end = key_at(below(KEYS));
    if (range.kind != KV_RANGE_KEY && below(2) == 0)
        range.key.len = below(2);
    return range;
}

static void check_range(uint64_t revision)
{
    client.range = (struct service_range){.keys = random_range(),
                                          .revision = revision,
                                          .keys_only = below(4) == 0,
                                          .expected = below(4),
                                          .item = on_model_item};
    client.range.is_reverse = client.range.keys.kind != KV_RANGE_KEY && below(2) == 0;
    client.next_key = client.range.is_reverse ? KEYS - 1 : 0;
    if (below(4) == 0) {
        struct dkv_slice after = key_at(client.next_key = (unsigned)below(KEYS));

        buf_add(&client.range.after, after.data, after.len);
        pass_key();
    }
    do {
        client.items = 0;
        client.items_max = 1 + (unsigned)below(30);
        service_read_range(&client.caller.op, &client.range, done);
        assert_int_equal(finish(write_at_random), DKV_OK);
        assert_int_equal(client.range.has_more, find_next_key());
    } while (client.range.has_more);
}

static void on_key(struct service_op *op, int status)
{
    if (status == DKV_OK)
        assert_record(op->record, model[op->past.revision][client.next_key], true);
    done(op, status);
}

static void check_key(uint64_t revision, uint64_t key)
{
    client.next_key = (unsigned)key;
    service_read_key(&client.caller.op, key_at(key), revision, on_key);
    assert_int_equal(finish(write_at_random), model[revision][key] != 0 ? DKV_OK : DKV_ENOENT);
    assert_null(client.caller.op.past.value.data);
}

static void test_reads_show_the_model_whatever_the_storage_shows(void **state)
{
    (void)state;
    rng_init(&rng, 1);
    make_keys();
    add_random_entry();
    apply(DKV_OK);
    while (last_revision < REVISIONS_MAX - 1000) {
        uint64_t newest = service_newest_revision(world.service);
        uint64_t oldest = service_oldest_revision(world.service) + 1;
        uint64_t revision = newest - below(below(2) == 0 ? 1 : newest - oldest + 1);

        world.hooks->holds_reads = world.hooks->holds_scans = below(2) == 0;
        begin();
        service_await_revision(&client.caller.op, revision, SERVICE_STALE, done);
        assert_int_equal(finish(NULL), DKV_OK);
        check_range(revision);
        for (int i = 0; i < 4; i++)
            check_key(revision, below(KEYS));
        service_op_close(&client.caller.op);
    }
    assert_true(service_oldest_revision(world.service) > REVISIONS_MAX / 2);
}

/* --- single cases --- */

static bool count_item(struct service_range *range, struct dkv_slice key,
                       const struct kv_record *record)
{
    (void)record;
    assert_int_equal(kv_key_is_own(key), range->is_own);
    client.items++;
    return true;
}

static void test_leases_have_a_past(void **state)
{
    uint8_t bytes[KV_LEASE_KEY_BYTES];
    struct dkv_slice key = kv_lease_key(bytes, 7);

    (void)state;
    write_numbered(KV_OP_PUT, 0, 1, 0);
    add_lease_op(KV_TXN_GRANT, 7);
    add_lease_op(KV_TXN_GRANT, 8);
    add_lease_op(KV_TXN_REVOKE, 7);
    apply(DKV_OK);
    begin();
    for (uint64_t revision = 0; revision <= BASE + 4; revision++) {
        service_read_key(&client.caller.op, key, revision, done);
        assert_int_equal(finish(NULL),
                         revision == BASE + 2 || revision == BASE + 3 ? DKV_OK : DKV_ENOENT);
    }
    client.range = (struct service_range){.keys = {.kind = KV_RANGE_PREFIX, .key = {key.data, 2}},
                                          .is_own = true,
                                          .revision = BASE + 3,
                                          .item = count_item};
    service_read_range(&client.caller.op, &client.range, done);
    assert_int_equal(finish(NULL), DKV_OK);
    assert_int_equal(client.items, 2);
    service_op_close(&client.caller.op);
}

static void test_many_keys_that_came_and_went(void **state)
{
    (void)state;
    history_set_max_bytes(world.backend->history, 8 << 20);
    write_numbered(KV_OP_PUT, 0, 4500, 0);
    write_numbered(KV_OP_DELETE, 10, 4500, 0);
    write_numbered(KV_OP_PUT, 5000, 7500, 0);
    begin();
    client.count.revision = BASE + 4500;
    service_count(&client.caller.op, &client.count, SERVICE_STALE, done);
    assert_int_equal(finish(NULL), DKV_OK);
    assert_true(client.count.count == 4500 && client.count.newest == BASE + 4500);
    service_op_close(&client.caller.op);
}

static int get_stale_at(uint64_t revision)
{
    int status;

    begin();
    service_get_at(&client.caller.op, (struct dkv_slice){"k00000", 6}, revision, SERVICE_STALE,
                   done);
    status = finish(NULL);
    service_op_close(&client.caller.op);
    return status;
}

/* An apply thread stores a batch before it moves the window. */
static void test_a_get_shows_only_what_is_visible(void **state)
{
    (void)state;
    write_numbered(KV_OP_PUT, 0, 1, 10);
    add_write(KV_OP_PUT, slice_of("k00000"), slice_of("short"));
    apply(DKV_EUNCERTAIN);
    begin();
    service_get(&client.caller.op, (struct dkv_slice){"k00000", 6}, SERVICE_STALE, done);
    assert_int_equal(finish(NULL), DKV_OK);
    assert_int_equal(client.caller.op.stale_index, BASE + 1);
    assert_int_equal(client.caller.op.record->value.len, 10);
    service_op_close(&client.caller.op);
}

static void test_future_and_compacted_revisions(void **state)
{
    uint64_t oldest;

    (void)state;
    write_numbered(KV_OP_PUT, 0, 100, 1000);
    oldest = service_oldest_revision(world.service);
    assert_int_equal(get_stale_at(oldest), DKV_OK);
    assert_int_equal(get_stale_at(oldest - 1), SERVICE_ECOMPACTED);
    /* Another node has applied this entry already. */
    add_write(KV_OP_DELETE, (struct dkv_slice){"k00000", 6}, (struct dkv_slice){0});
    apply(DKV_EUNAVAIL);
    assert_int_equal(get_stale_at(BASE + 101), DKV_ENOENT);
    assert_int_equal(get_stale_at(BASE + 102), SERVICE_EFUTURE);
}

static void on_list_item(struct service_list *list, struct dkv_slice key,
                         const struct kv_record *record)
{
    (void)key;
    assert_true(record->revision <= list->op->stale_index);
    client.items++;
}

static void overrun(void)
{
    write_numbered(KV_OP_PUT, 0, 40, 4000);
}

static void overrun_once(void)
{
    if (last_revision == BASE + 40)
        overrun();
}

static void replace_content(void)
{
    kv_machine_close_history(world.solo.host.machine);
}

static int list_beside(uint64_t revision, void (*between)(void))
{
    int status;

    begin();
    client.list = (struct service_list){.revision = revision, .limit = 100, .item = on_list_item};
    service_list(&client.caller.op, &client.list, SERVICE_LINEARIZABLE, done);
    status = finish(between);
    service_op_close(&client.caller.op);
    assert_int_equal(client.items, status == DKV_OK ? 40 : 0);
    return status;
}

static void test_a_list_of_the_present_outlives_its_revision(void **state)
{
    (void)state;
    overrun();
    assert_int_equal(list_beside(0, overrun_once), DKV_OK);
    assert_true(client.list.is_exact && client.list.revision == BASE + 80);
    world.hooks->holds_scans = true;
    assert_int_equal(list_beside(0, overrun), DKV_OK);
    assert_false(client.list.is_exact);
    assert_int_equal(list_beside(last_revision, overrun), SERVICE_ECOMPACTED);
    assert_int_equal(list_beside(0, replace_content), DKV_OK);
    assert_false(client.list.is_exact);
    assert_int_equal(list_beside(last_revision, NULL), SERVICE_EREPLACED);
}

static unsigned steps;

/* A restore begins after the first piece of a read. */
static void replace_content_later(void)
{
    if (++steps == 3)
        replace_content();
}

static void test_a_count_does_not_span_a_restore(void **state)
{
    (void)state;
    write_numbered(KV_OP_PUT, 0, 4500, 0);
    begin();
    steps = 0;
    service_count(&client.caller.op, &client.count, SERVICE_STALE, done);
    assert_int_equal(finish(replace_content_later), SERVICE_EREPLACED);
    service_op_close(&client.caller.op);
}

static void delete_a_key(void)
{
    write_numbered(KV_OP_DELETE, steps, steps + 1, 0);
    steps++;
}

static void overrun_later(void)
{
    if (++steps == 3)
        overrun();
}

static void count_beside(void (*between)(void))
{
    begin();
    steps = 0;
    service_count(&client.caller.op, &client.count, SERVICE_STALE, done);
    assert_int_equal(finish(between), DKV_OK);
    service_op_close(&client.caller.op);
}

static void test_a_count_of_the_present_is_that_of_its_revision(void **state)
{
    (void)state;
    write_numbered(KV_OP_PUT, 0, 4500, 0);
    count_beside(delete_a_key);
    assert_true(client.count.revision < last_revision);
    assert_int_equal(client.count.count, 4500 - (client.count.revision - BASE - 4500));
}

static void test_a_count_of_the_present_outlives_its_revision(void **state)
{
    (void)state;
    write_numbered(KV_OP_PUT, 0, 4500, 0);
    count_beside(overrun_later);
    assert_true(client.count.count == 4500 && client.count.revision == BASE + 4540);
}

static int summarize_one_key(struct dkv_reader *reader, struct dkv_summary *summary)
{
    (void)reader;
    summary->count = 1;
    summary->revision = BASE + 2;
    return DKV_OK;
}

/* An apply thread stores a batch before it moves the window. */
static void test_a_summary_counts_only_what_is_visible(void **state)
{
    static struct dkv_storage_ops ops;

    (void)state;
    ops = *world.serving->store.ops;
    ops.summary = summarize_one_key;
    world.serving->store.ops = &ops;
    world.serving->store.caps |= DKV_CAP_SUMMARY;
    write_numbered(KV_OP_PUT, 0, 2, 0);
    count_beside(NULL);
    assert_true(client.count.count == 1 && client.count.revision == BASE + 2);
    add_write(KV_OP_DELETE, slice_of("k00000"), slice_of(""));
    apply(DKV_EUNCERTAIN);
    count_beside(NULL);
    assert_true(client.count.count == 2 && client.count.revision == BASE + 2);
}

static void test_a_page_ends_where_a_restore_begins(void **state)
{
    (void)state;
    history_set_max_bytes(world.backend->history, 8 << 20);
    write_numbered(KV_OP_PUT, 0, 4500, 0);
    begin();
    steps = 0;
    client.list = (struct service_list){.limit = 4500, .item = on_list_item};
    service_list(&client.caller.op, &client.list, SERVICE_STALE, done);
    assert_int_equal(finish(replace_content_later), DKV_OK);
    assert_true(client.list.has_more && client.list.is_exact);
    assert_in_range(client.items, 1, 4499);
    service_op_close(&client.caller.op);
}

static void on_common_prefix(struct service_list *list, struct dkv_slice prefix)
{
    (void)list;
    assert_int_equal(prefix.len, 3);
    client.items++;
}

static void count_step(void)
{
    steps++;
}

static int list_folders(void (*between)(void))
{
    begin();
    steps = 0;
    client.list = (struct service_list){
        .limit = 100, .item = on_list_item, .common_prefix = on_common_prefix};
    buf_add_text(&client.list.separator, "/");
    service_list(&client.caller.op, &client.list, SERVICE_STALE, done);
    return finish(between);
}

static void test_a_common_prefix_costs_one_seek(void **state)
{
    char key[16];

    (void)state;
    history_set_max_bytes(world.backend->history, 8 << 20);
    for (unsigned i = 0; i < 7500; i++) {
        int len = snprintf(key, sizeof(key), "f%u/%04u", i / 2500, i);

        add_write(KV_OP_PUT, (struct dkv_slice){key, (size_t)len}, (struct dkv_slice){"", 0});
        if (i % 20 == 19)
            apply(DKV_OK);
    }
    /* Each scan then takes two steps. */
    world.hooks->holds_scans = true;
    assert_int_equal(list_folders(count_step), DKV_OK);
    assert_true(client.items == 3 && !client.list.has_more);
    assert_in_range(steps, 6, 10);
    service_op_close(&client.caller.op);

    assert_int_equal(list_folders(replace_content_later), DKV_OK);
    assert_true(client.list.has_more && client.list.is_exact && client.list.last.len == 3);
    assert_in_range(client.items, 1, 2);
    service_op_close(&client.caller.op);
}

static void test_waiting_for_a_revision(void **state)
{
    (void)state;
    begin();
    service_await_applied(&client.caller.op, BASE + 2, done);
    write_numbered(KV_OP_PUT, 0, 1, 0);
    service_follow_history(world.service);
    assert_true(service_sweep(world.service) && atomic_load(&world.backend->follows_history));
    assert_int_equal(client.status, DKV_PENDING);
    write_numbered(KV_OP_PUT, 0, 1, 0);
    service_follow_history(world.service);
    assert_int_equal(finish(NULL), DKV_OK);

    service_await_applied(&client.caller.op, BASE + 3, done);
    service_cancel(world.service);
    assert_int_equal(finish(NULL), DKV_EUNCERTAIN);
    service_await_applied(&client.caller.op, BASE + 3, done);
    client.caller.age_us = world.backend->request_timeout_us;
    assert_false(service_sweep(world.service));
    assert_int_equal(finish(NULL), DKV_EUNCERTAIN);
    assert_false(atomic_load(&world.backend->follows_history));
    service_op_close(&client.caller.op);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup_reading, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_reads_show_the_model_whatever_the_storage_shows),
        WITH(test_leases_have_a_past),
        WITH(test_many_keys_that_came_and_went),
        WITH(test_a_get_shows_only_what_is_visible),
        WITH(test_future_and_compacted_revisions),
        WITH(test_a_list_of_the_present_outlives_its_revision),
        WITH(test_a_count_does_not_span_a_restore),
        WITH(test_a_count_of_the_present_is_that_of_its_revision),
        WITH(test_a_count_of_the_present_outlives_its_revision),
        WITH(test_a_summary_counts_only_what_is_visible),
        WITH(test_a_page_ends_where_a_restore_begins),
        WITH(test_a_common_prefix_costs_one_seek),
        WITH(test_waiting_for_a_revision),
    };

    return cmocka_run_group_tests_name("service/revisions", tests, NULL, NULL);
}
