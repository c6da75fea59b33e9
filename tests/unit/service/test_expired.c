/* Reads end the expired keys that they meet, while the leader's own deletes are held up. */
#include "fixture.h"
#include "replica/lease/state.h"
#include "service/expiry.h"
#include "service/keys.h"
#include "service/txn/txn.h"

enum { TTL_MS = 1000, LONG_TTL_MS = 60000, PER_TXN = 50, KEY_SIZE = 16, MANY = 2500 };

struct read {
    struct caller caller;
    struct service_list list;
    struct service_count count;
    struct service_txn txn;
    struct service_expiry expiry;
    uint64_t items;
    int status;
};

static struct read *read_of(struct service_op *op)
{
    return container_of(op, struct read, caller.op);
}

static const struct kv_state *state_of_node(void)
{
    return &world.solo.host.replica->state;
}

static void put_keys(char letter, uint64_t count, uint64_t ttl_ms)
{
    for (uint64_t first = 0; first < count; first += PER_TXN) {
        size_t part = min_u64(PER_TXN, count - first);
        struct kv_txn_op ops[2 * PER_TXN];
        char keys[PER_TXN][KEY_SIZE];

        for (size_t i = 0; i < part; i++) {
            uint64_t lease = (uint64_t)letter * 2 * MANY + first + i;
            int len = snprintf(keys[i], KEY_SIZE, "%c%04u", letter, (unsigned)(first + i));

            ops[2 * i] = kv_grant_for_key(lease, ttl_ms);
            ops[2 * i + 1] = (struct kv_txn_op){
                .kind = KV_TXN_PUT, .range.key = {keys[i], (size_t)len}, .lease = lease};
        }
        (void)apply_ops(ops, 2 * part, "app");
    }
}

/* The keys "a" and "c0000" live on, and so many that begin with "b" expire. */
static void expire_keys(uint64_t count, uint64_t ago_ms)
{
    (void)put("a", "permanent");
    put_keys('b', count, TTL_MS);
    put_keys('c', 1, LONG_TTL_MS);
    world.solo.host.replica->lease->ttls.sweep_index = UINT64_MAX;
    run_ms(TTL_MS + ago_ms);
    assert_int_equal(state_of_node()->keys, count + 2);
}

static void release(struct caller *caller)
{
    struct read *r = container_of(caller, struct read, caller);

    service_list_fini(&r->list);
    service_count_fini(&r->count);
    service_txn_fini(&r->txn);
    service_expiry_fini(&r->expiry);
}

static struct service_op *open_read(struct read *r)
{
    const struct dkv_slice all = {"", 0};

    *r = (struct read){.status = DKV_PENDING};
    caller_admit(&r->caller, "app");
    r->caller.release = release;
    assert_int_equal(service_authorize_prefix(&r->caller.op, ACCESS_LIST, all), DKV_OK);
    assert_int_equal(service_authorize_prefix(&r->caller.op, ACCESS_READ, all), DKV_OK);
    return &r->caller.op;
}

static void on_done(struct service_op *op, int status)
{
    read_of(op)->status = status;
}

static int finish(struct read *r)
{
    settle();
    service_op_close(&r->caller.op);
    return r->status;
}

static void on_got(struct service_op *op, int status)
{
    if (status == DKV_OK && op->record->lease != 0 && !op->is_stale)
        service_read_expiry(op, &read_of(op)->expiry, on_done);
    else
        on_done(op, status);
}

static int get(const char *key, enum service_consistency consistency, service_done_fn *done)
{
    struct read r;

    service_get(open_read(&r), (struct dkv_slice){key, strlen(key)}, consistency, done);
    return finish(&r);
}

static void on_item(struct service_list *list, struct dkv_slice key, const struct kv_record *record)
{
    (void)record;
    assert_int_not_equal(*(const char *)key.data, 'b');
    container_of(list, struct read, list)->items++;
}

static uint64_t list_page(const char *prefix, uint64_t limit, bool is_reverse)
{
    struct read r;
    struct service_op *op = open_read(&r);

    r.list = (struct service_list){.limit = limit, .is_reverse = is_reverse, .item = on_item};
    buf_add_text(&r.list.prefix, prefix);
    service_list(op, &r.list, SERVICE_LINEARIZABLE, on_done);
    assert_int_equal(finish(&r), DKV_OK);
    return r.items;
}

static void test_a_get_ends_only_its_own_key(void **state)
{
    (void)state;
    expire_keys(3, TTL_MS);
    assert_int_equal(get("b0001", SERVICE_STALE, on_done), DKV_OK);
    assert_int_equal(get("b0001", SERVICE_LINEARIZABLE, on_done), DKV_ENOENT);
    assert_int_equal(state_of_node()->keys, 4);
    assert_int_equal(get("c0000", SERVICE_LINEARIZABLE, on_got), DKV_OK);
}

static void test_a_get_needs_no_ordered_storage(void **state)
{
    (void)state;
    expire_keys(3, TTL_MS);
    world.serving->store.caps &= ~DKV_CAP_ORDERED;
    assert_int_equal(get("c0000", SERVICE_LINEARIZABLE, on_done), DKV_OK);
    assert_int_equal(get("b0001", SERVICE_LINEARIZABLE, on_done), DKV_ENOENT);
}

static void test_a_get_that_tells_the_time_left_allows_no_lag(void **state)
{
    (void)state;
    expire_keys(1, 5);
    assert_int_equal(get("b0000", SERVICE_LINEARIZABLE, on_got), DKV_ENOENT);
}

static void test_reads_of_other_keys_log_nothing(void **state)
{
    uint64_t writes;

    (void)state;
    expire_keys(3, TTL_MS);
    writes = world.serving->asked[REQUEST_WRITE];
    assert_int_equal(get("a", SERVICE_LINEARIZABLE, on_done), DKV_OK);
    assert_int_equal(get("c0000", SERVICE_LINEARIZABLE, on_done), DKV_OK);
    assert_int_equal(list_page("a", 1, false), 1);
    assert_int_equal(list_page("c", 1, true), 1);
    assert_int_equal(world.serving->asked[REQUEST_WRITE], writes);
}

static void test_a_short_page_passes_many_expired_keys_in_few_entries(void **state)
{
    uint64_t writes;

    (void)state;
    expire_keys(MANY, TTL_MS);
    writes = world.serving->asked[REQUEST_WRITE];
    assert_int_equal(list_page("", 2, false), 2);
    assert_in_range(world.serving->asked[REQUEST_WRITE] - writes, 3, 4);
}

/* The later pages are read at the revision of the first. */
static void test_a_first_page_leaves_no_expired_key_for_later_ones(void **state)
{
    (void)state;
    expire_keys(3, TTL_MS);
    assert_int_equal(list_page("", 1, false), 1);
    assert_int_equal(state_of_node()->keys, 2);
}

static void test_a_count_has_no_expired_key(void **state)
{
    struct read r;

    (void)state;
    expire_keys(MANY, TTL_MS);
    service_count(open_read(&r), &r.count, SERVICE_LINEARIZABLE, on_done);
    assert_int_equal(finish(&r), DKV_OK);
    assert_int_equal(r.count.count, 2);
}

static struct read slow;

static void delay_barriers(void *ctx, struct request *request)
{
    (void)ctx;
    if (request->kind == REQUEST_BARRIER)
        slow.caller.age_us += world.backend->request_timeout_us * 2 / 5;
}

static void test_a_read_that_makes_progress_outlasts_the_request_timeout(void **state)
{
    (void)state;
    expire_keys((uint64_t)2 * MANY, TTL_MS);
    world.hooks->answered = delay_barriers;
    service_count(open_read(&slow), &slow.count, SERVICE_LINEARIZABLE, on_done);
    assert_int_equal(finish(&slow), DKV_OK);
}

static void test_the_condition_of_a_read_meets_no_expired_key(void **state)
{
    const struct kv_condition exists = {
        .range.key = {"b0001", 5}, .target = KV_TARGET_EXISTS, .number = 1};
    struct read r;
    struct service_op *op;

    (void)state;
    expire_keys(3, TTL_MS);
    op = open_read(&r);
    r.txn.txn.block = (struct kv_txn_block){.conditions = &exists, .condition_count = 1};
    service_txn(op, &r.txn, on_done);
    assert_int_equal(finish(&r), DKV_OK);
    assert_int_equal(kv_result_outcome(&r.txn.result), KV_OUTCOME_ELSE);
}

static void refuse_writes(void *ctx, struct request *request)
{
    (void)ctx;
    if (request->kind == REQUEST_WRITE)
        request->status = DKV_ENOSPC;
}

static void test_a_read_fails_if_its_expired_key_cannot_be_ended(void **state)
{
    (void)state;
    expire_keys(3, TTL_MS);
    world.hooks->answered = refuse_writes;
    assert_int_equal(get("b0001", SERVICE_LINEARIZABLE, on_done), DKV_ENOSPC);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_get_ends_only_its_own_key),
        TEST(test_a_get_needs_no_ordered_storage),
        TEST(test_a_get_that_tells_the_time_left_allows_no_lag),
        TEST(test_reads_of_other_keys_log_nothing),
        TEST(test_a_short_page_passes_many_expired_keys_in_few_entries),
        TEST(test_a_first_page_leaves_no_expired_key_for_later_ones),
        TEST(test_a_count_has_no_expired_key),
        TEST(test_a_read_that_makes_progress_outlasts_the_request_timeout),
        TEST(test_the_condition_of_a_read_meets_no_expired_key),
        TEST(test_a_read_fails_if_its_expired_key_cannot_be_ended),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
