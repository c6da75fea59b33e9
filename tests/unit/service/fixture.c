#include "fixture.h"

#include "kv/txn.h"

struct world world;

/* --- the node --- */

uint64_t put(const char *key, const char *value)
{
    return solo_put(&world.solo, slice_of(key), value);
}

uint64_t apply_txn(const struct kv_txn *txn)
{
    struct blob *command;
    struct kv_result result;

    assert_int_equal(kv_txn_encode(txn, &command), DKV_OK);
    result = solo_apply(&world.solo, command);
    assert_int_equal(kv_result_outcome(&result), KV_OUTCOME_SUCCEEDED);
    return result.revision;
}

uint64_t apply_ops(const struct kv_txn_op *ops, size_t count, const char *owner)
{
    return apply_txn(&(struct kv_txn){.caller = slice_of(owner),
                                      .block = {.then_ops = ops, .then_count = count}});
}

void overflow_window(void)
{
    static char large[400000];

    memset(large, 'x', sizeof(large) - 1);
    for (int i = 0; i < 4; i++)
        (void)put("large", large);
}

bool has_requests(void)
{
    return !list_is_empty(&world.serving->held);
}

void answer_requests(void)
{
    struct list *link;

    while ((link = list_pop(&world.serving->held)) != NULL)
        host_service_forward(world.serving, container_of(link, struct request, link));
    solo_settle_replica(&world.solo);
}

void turn(void)
{
    (void)solo_turn_service(&world.solo);
}

void run_ms(uint64_t ms)
{
    world.hooks->holds_requests = false;
    solo_run(&world.solo, ms * 1000);
    world.hooks->holds_requests = true;
}

void settle(void)
{
    run_ms(0);
}

static void add_token(struct buf *document, const char *name, const char *secret, const char *rules)
{
    struct access_hash hash;

    access_hash_of(slice_of(secret), &hash);
    buf_addf(document,
             "{\"name\":\"%s\",\"created\":1,\"expires\":99999999999,\"rules\":[%s],\"hash\":\"",
             name, rules);
    for (size_t i = 0; i < sizeof(hash.bytes); i++)
        buf_addf(document, "%02x", hash.bytes[i]);
    buf_add_text(document, "\"},");
}

void publish_tokens(const char *rules)
{
    struct buf document = {0};

    buf_add_text(&document, "{\"version\":1,\"tokens\":[");
    if (rules != NULL)
        add_token(&document, "app", SECRET("app"), rules);
    add_token(&document, "other", SECRET("other"), ALL_RULES);
    buf_add_text(&document, "{\"name\":\"web\",\"created\":1,\"certificate\":\"web.test\","
                            "\"rules\":[\"allow read web/\"]}]}");
    buf_add_u8(&document, '\0');
    world.tokens_revision = solo_put_tokens(&world.solo, (const char *)document.data);
    assert_int_equal(access_board_revision(world.serving->board), world.tokens_revision);
    buf_fini(&document);
}

int setup(void **state)
{
    (void)state;
    solo_init(&world.solo, 1);
    world.solo.host.asks_for_tokens = true;
    world.solo.host.window_bytes = 1 << 20;
    world.solo.config.limits.request_timeout_us = UINT64_C(600) * 1000 * 1000;
    world.refuses_waiters = false;
    world.serving = &world.solo.host.serving;
    world.hooks = &world.serving->hooks;
    world.backend = &world.serving->backend;
    world.service = solo_start(&world.solo);
    world.hooks->holds_requests = true;
    publish_tokens(ALL_RULES);
    solo_skip_to_base(&world.solo);
    return 0;
}

int teardown(void **state)
{
    (void)state;
    solo_fini(&world.solo);
    return 0;
}

/* --- the front end --- */

static const struct caller *caller_of(const struct service_op *op)
{
    return container_of(op, const struct caller, op);
}

static struct service_credentials credentials_of(const struct service_op *op)
{
    return caller_of(op)->credentials;
}

static const char *peer(const struct service_op *op)
{
    return caller_of(op)->address[0] != '\0' ? caller_of(op)->address : "127.0.0.1";
}

static bool is_connected(const struct service_op *op)
{
    return !caller_of(op)->has_left;
}

static uint64_t age_us(const struct service_op *op)
{
    return caller_of(op)->age_us;
}

static void release(struct service_op *op)
{
    struct caller *caller = container_of(op, struct caller, op);

    if (caller->release != NULL)
        caller->release(caller);
}

static bool park(struct service_op *op)
{
    if (!world.refuses_waiters)
        container_of(op, struct caller, op)->age_us = 0;
    return !world.refuses_waiters;
}

void caller_open(struct caller *caller, struct service_credentials credentials)
{
    static const struct service_front_end front_end = {.credentials = credentials_of,
                                                       .peer = peer,
                                                       .is_connected = is_connected,
                                                       .age_us = age_us,
                                                       .release = release,
                                                       .park = park};

    *caller = (struct caller){.credentials = credentials};
    service_op_init(&caller->op, world.service, &front_end);
}

void caller_admit(struct caller *caller, const char *token_name)
{
    caller_open(caller, (struct service_credentials){.kind = CREDENTIALS_TOKEN});
    (void)snprintf(caller->secret, sizeof(caller->secret), SECRET("%s"), token_name);
    caller->credentials.secret = slice_of(caller->secret);
    assert_int_equal(service_admit(&caller->op, NEEDS_TOKEN), DKV_OK);
}
