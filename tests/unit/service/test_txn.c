/* What the service's transactions offer beyond the native API. */
#include "txn_world.h"

#include "service/txn/leases.h"
#include "service/auth/rights.h"

struct caller {
    struct service_op op;
    struct client *client;
    int status;
    char shown[256]; /* what the visitor has heard */
};

static struct service_credentials credentials(const struct service_op *op)
{
    const struct caller *caller = container_of(op, const struct caller, op);

    return (struct service_credentials){.kind = CREDENTIALS_TOKEN,
                                        .secret = slice_of(caller->client->token)};
}

static const char *peer(const struct service_op *op)
{
    (void)op;
    return "127.0.0.1";
}

static bool is_connected(const struct service_op *op)
{
    (void)op;
    return true;
}

static uint64_t age_us(const struct service_op *op)
{
    (void)op;
    return 0;
}

static void release(struct service_op *op)
{
    (void)op;
}

static void on_done(struct service_op *op, int status)
{
    container_of(op, struct caller, op)->status = status;
}

static struct service_op *begin(struct caller *caller, struct client *client)
{
    static const struct service_front_end front_end = {.credentials = credentials,
                                                       .peer = peer,
                                                       .is_connected = is_connected,
                                                       .age_us = age_us,
                                                       .release = release};

    *caller = (struct caller){.client = client, .status = DKV_PENDING};
    service_op_init(&caller->op, client->world->ask.service, &front_end);
    assert_int_equal(service_admit(&caller->op, NEEDS_TOKEN), DKV_OK);
    return &caller->op;
}

static int end(struct caller *caller)
{
    for (unsigned turns = 0; caller->status == DKV_PENDING; turns++) {
        assert_true(turns < 1000);
        (void)ask_turn(&caller->client->world->ask);
    }
    service_op_close(&caller->op);
    return caller->status;
}

static bool show_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                        const struct kv_record *record)
{
    struct caller *caller = ctx;
    size_t used = strlen(caller->shown);

    (void)op;
    snprintf(caller->shown + used, sizeof(caller->shown) - used, "%.*s=%.*s ", (int)key.len,
             (const char *)key.data, (int)record->value.len, (const char *)record->value.data);
    return true;
}

static void show_end(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    struct caller *caller = ctx;
    size_t used = strlen(caller->shown);

    snprintf(caller->shown + used, sizeof(caller->shown) - used, "%u%s;",
             op->kind == KV_TXN_INNER ? result->succeeded : (unsigned)result->count,
             result->has_more ? "+" : "");
}

static int run_block(struct client *c, struct kv_txn_block block, struct caller *caller)
{
    const struct kv_txn_visitor visitor = {NULL, show_record, show_end, caller};
    struct service_txn txn = {.txn.block = block, .visitor = &visitor};
    int status;

    service_txn(begin(caller, c), &txn, on_done);
    status = end(caller);
    service_txn_fini(&txn);
    return status;
}

static int run_op(struct client *c, struct kv_txn_op op)
{
    struct caller caller;

    return run_block(c, (struct kv_txn_block){.then_ops = &op, .then_count = 1}, &caller);
}

static struct kv_range key(const char *text)
{
    return (struct kv_range){.kind = KV_RANGE_KEY, .key = slice_of(text)};
}

static struct kv_range between(const char *first, const char *beyond)
{
    return (struct kv_range){KV_RANGE_BETWEEN, slice_of(first), slice_of(beyond)};
}

static void ranges_inner_transactions_and_old_records_are_shown(void **state)
{
    const struct kv_condition all_v = {
        .range = between("a", "c"), .target = KV_TARGET_VALUE, .value = {"v", 1}};
    const struct kv_txn_op count = {.kind = KV_TXN_GET,
                                    .flags = KV_GET_COUNT | KV_GET_KEYS_ONLY,
                                    .range = between("b", ""),
                                    .limit = 1};
    const struct kv_txn_block inner = {
        .conditions = &all_v, .condition_count = 1, .then_ops = &count, .then_count = 1};
    const struct kv_txn_op ops[] = {
        {.kind = KV_TXN_PUT, .flags = KV_OP_PREVIOUS, .range = key("a"), .value = {"x", 1}},
        {.kind = KV_TXN_PUT, .flags = KV_PUT_IGNORE_VALUE, .range = key("b")},
        {.kind = KV_TXN_INNER, .inner = &inner},
        {.kind = KV_TXN_DELETE, .flags = KV_OP_PREVIOUS, .range = between("a", "k00001")},
    };
    struct caller caller;

    fill(*state, "k", 1500, 1);
    assert_int_equal(
        run_block(*state, (struct kv_txn_block){.then_ops = ops, .then_count = 4}, &caller),
        DKV_OK);
    assert_string_equal(caller.shown, "a=v 1;1;b= 1501+;1;a=x b=v k00000=x 3;");
}

static void each_refusal_has_its_status(void **state)
{
    const struct {
        struct kv_txn_op op;
        int status;
    } cases[] = {
        {{.kind = KV_TXN_GET, .range.key = {"\0access", 7}}, SERVICE_EKEY_RESERVED},
        {{.kind = KV_TXN_GRANT, .lease = 1}, SERVICE_ETTL},
        {{.kind = KV_TXN_GRANT, .lease = 1, .ttl_ms = KV_TTL_MS_MAX + 1}, SERVICE_ETTL},
        {{.kind = KV_TXN_GRANT, .lease = 1, .ttl_ms = 1}, DKV_OK},
        {{.kind = KV_TXN_GRANT, .lease = 1, .ttl_ms = 1}, SERVICE_ELEASE_EXISTS},
        {{.kind = KV_TXN_REVOKE}, SERVICE_ENO_LEASE},
        {{.kind = KV_TXN_PUT, .flags = KV_PUT_IGNORE_VALUE, .range = key("a"), .value = {"x", 1}},
         SERVICE_EVALUE_GIVEN},
        {{.kind = KV_TXN_PUT, .flags = KV_PUT_IGNORE_LEASE, .range = key("a"), .lease = 1},
         SERVICE_ELEASE_GIVEN},
        {{.kind = KV_TXN_PUT, .flags = KV_PUT_IGNORE_LEASE, .range = key("z")}, SERVICE_ENO_KEY},
    };
    struct kv_txn_op nested = {.kind = KV_TXN_INNER};
    const struct kv_txn_block endless = {.else_ops = &nested, .else_count = 1};
    struct caller caller;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_int_equal(run_op(*state, cases[i].op), cases[i].status);
    nested.inner = &endless;
    assert_int_equal(run_op(*state, nested), SERVICE_ETOO_DEEP);
    assert_int_equal(run_block(*state, (struct kv_txn_block){.then_count = 129}, &caller),
                     SERVICE_ETOO_MANY_OPS);
}

static void a_range_is_allowed_as_a_whole(void **state)
{
    const struct {
        struct kv_txn_op op;
        bool is_allowed;
    } cases[] = {
        {{.kind = KV_TXN_GET, .range = between("r/", "r/m")}, true},
        {{.kind = KV_TXN_GET, .range = between("r/n", "r0")}, true},
        {{.kind = KV_TXN_GET, .range = between("r/", "r0")}, false},
        {{.kind = KV_TXN_GET, .range = between("r/ma", "r/z")}, false},
        {{.kind = KV_TXN_GET, .range = between("r/n", "r1")}, false},
        {{.kind = KV_TXN_GET, .range = between("r/n", "")}, false},
        {{.kind = KV_TXN_GET, .flags = KV_GET_KEYS_ONLY, .range = between("r/", "r0")}, true},
        {{.kind = KV_TXN_GET, .flags = KV_GET_COUNT_ONLY, .range = between("w/", "w0")}, true},
        {{.kind = KV_TXN_GET, .flags = KV_GET_KEYS_ONLY, .range = key("w/a")}, false},
        {{.kind = KV_TXN_DELETE, .range = between("w/", "w0")}, true},
        {{.kind = KV_TXN_DELETE, .flags = KV_OP_PREVIOUS, .range = between("w/", "w0")}, false},
        {{.kind = KV_TXN_PUT, .flags = KV_OP_PREVIOUS, .range = key("w/a")}, false},
    };
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    make_token(c, "t", "'allow list *','allow read r/','deny read r/m','allow write w/'", token);
    c->token = token;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct kv_txn_block inner = {.else_ops = &cases[i].op, .else_count = 1};
        int status = cases[i].is_allowed ? DKV_OK : SERVICE_EFORBIDDEN;

        assert_int_equal(run_op(c, cases[i].op), status);
        assert_int_equal(run_op(c, (struct kv_txn_op){.kind = KV_TXN_INNER, .inner = &inner}),
                         status);
    }
}

static void large_results_share_a_limit(void **state)
{
    enum { CALLERS = 8, KEYS = 30 };
    struct caller callers[CALLERS];
    struct service_txn txns[CALLERS];
    struct kv_txn_op gets[KEYS];
    const struct kv_txn_visitor visitor = {0};
    char keys[KEYS][8];
    unsigned refused = 0;

    fill(*state, "m", KEYS / 2, 500000);
    fill(*state, "n", KEYS / 2, 500000);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(keys[i], sizeof(keys[i]), "%c%05u", i % 2 == 0 ? 'm' : 'n', i / 2);
        gets[i] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = key(keys[i])};
    }
    for (unsigned i = 0; i < CALLERS; i++) {
        txns[i] = (struct service_txn){.txn.block = {.then_ops = gets, .then_count = KEYS},
                                       .visitor = &visitor};
        service_txn(begin(&callers[i], *state), &txns[i], on_done);
    }
    for (unsigned i = 0; i < CALLERS; i++) {
        int status = end(&callers[i]);

        assert_true(status == DKV_OK || status == DKV_ENOMEM);
        refused += status == DKV_ENOMEM;
        service_txn_fini(&txns[i]);
    }
    assert_in_range(refused, 1, CALLERS - 3);
}

static bool add_work(void *work, const struct kv_txn_op *op, struct dkv_slice key,
                     const struct kv_record *record)
{
    (void)op;
    *(size_t *)work += BUDGET_KEY + key.len + record->value.len;
    return true;
}

/* Runs 64 such gets in one transaction, and returns the work that the visitor was given. */
static size_t get_in_turns(struct client *c, struct kv_range range)
{
    struct kv_txn_op gets[64];
    size_t work = 0;
    const struct kv_txn_visitor visitor = {.record = add_work, .ctx = &work};
    struct service_txn txn = {.txn.block = {.then_ops = gets, .then_count = 64},
                              .visitor = &visitor};
    struct caller caller;

    for (size_t i = 0; i < txn.txn.block.then_count; i++)
        gets[i] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = range};
    service_txn(begin(&caller, c), &txn, on_done);
    while (caller.status == DKV_PENDING) {
        size_t before = work;

        (void)ask_turn(&c->world->ask);
        assert_in_range(work - before, 0, 2 * BUDGET_STEP);
    }
    assert_int_equal(end(&caller), DKV_OK);
    service_txn_fini(&txn);
    return work;
}

static void results_are_shown_within_the_budget_of_each_turn(void **state)
{
    fill(*state, "k", 1500, 1);
    fill(*state, "m", 1, 200000);
    assert_int_equal(get_in_turns(*state, between("k", "l")), 64 * 1500 * (BUDGET_KEY + 7));
    assert_int_equal(get_in_turns(*state, key("m00000")), 64 * (BUDGET_KEY + 200006));
}

static void a_grant_may_choose_its_id(void **state)
{
    struct service_lease lease = {.id = 0x2a, .ttl_ms = 2000, .txn.awaits_apply = true};
    struct caller caller;

    service_lease_grant(begin(&caller, *state), &lease, on_done);
    assert_int_equal(end(&caller), DKV_OK);
    service_lease_fini(&lease);
    assert_int_equal(send_to(*state, "GET /leases/000000000000002a", NULL), 200);
}

static unsigned compact(struct client *c, uint64_t revision, int status)
{
    struct caller caller;

    service_compact(begin(&caller, c), revision, false, on_done);
    assert_int_equal(end(&caller), status);
    return kv_result_outcome(&caller.op.write.result);
}

static void compact_needs_write_on_all_keys(void **state)
{
    struct client *c = *state;
    static char token[TOKEN_SIZE];

    assert_int_equal(compact(c, 2, DKV_OK), KV_OUTCOME_SUCCEEDED);
    assert_int_equal(compact(c, 2, DKV_OK), KV_OUTCOME_COMPACTED);
    assert_int_equal(compact(c, 99, DKV_OK), KV_OUTCOME_FUTURE);
    make_token(c, "t", "'allow write *','deny write a'", token);
    c->token = token;
    (void)compact(c, 3, SERVICE_EFORBIDDEN);
}

static void an_operation_without_traits_is_denied(void **state)
{
    const struct kv_txn_op unknown = {.kind = (enum kv_txn_op_kind)0};
    struct service_txn txn = {.txn.block = {.then_ops = &unknown, .then_count = 1}};
    struct caller caller;

    service_txn(begin(&caller, *state), &txn, on_done);
    assert_int_equal(end(&caller), SERVICE_EFORBIDDEN);
    service_txn_fini(&txn);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_CLIENT(ranges_inner_transactions_and_old_records_are_shown),
        WITH_CLIENT(each_refusal_has_its_status),
        WITH_CLIENT(a_range_is_allowed_as_a_whole),
        WITH_CLIENT(large_results_share_a_limit),
        WITH_CLIENT(results_are_shown_within_the_budget_of_each_turn),
        WITH_CLIENT(an_operation_without_traits_is_denied),
        WITH_CLIENT(a_grant_may_choose_its_id),
        WITH_CLIENT(compact_needs_write_on_all_keys),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
