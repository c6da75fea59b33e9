#include "watch_world.h"

#include "base/blob.h"
#include "fake_store.h"
#include "kv/machine/machine.h"
#include "service/lock/lock_lease.h"
#include "../../lib/system_backend.h"

struct world world;

struct dkv_slice text(const char *string)
{
    return (struct dkv_slice){string, strlen(string)};
}

/* --- the node --- */

static void on_ask(struct service_backend *backend, struct request *request)
{
    (void)backend;
    list_push(&world.asked, &request->link);
}

static void on_view(struct service_backend *backend, struct node_view *view_out)
{
    (void)backend;
    *view_out = world.view;
}

static void want_turn(struct service_backend *backend)
{
    (void)backend;
    world.wants_turn = true;
}

static uint64_t apply(struct blob *command, struct kv_result *result_out)
{
    struct raft_entry entry = {.index = ++world.view.applied_index,
                               .term = 1,
                               .type = RAFT_ENTRY_DATA,
                               .data = command->bytes,
                               .len = command->len,
                               .owner = command};
    struct kv_batch batch = {.entries = &entry, .count = 1, .results = result_out};

    assert_int_equal(kv_machine_apply(world.machine, &batch), DKV_OK);
    blob_unref(command);
    return world.view.revision = entry.index;
}

uint64_t put(const char *key, const char *value)
{
    struct kv_command command = {.op = value == NULL ? KV_OP_DELETE : KV_OP_PUT, .key = text(key)};
    struct kv_result result;

    if (value != NULL)
        command.value = text(value);
    return apply(kv_command_encode(&command), &result);
}

uint64_t apply_txn(const struct kv_txn *txn)
{
    struct blob *command;
    struct kv_result result;

    assert_int_equal(kv_txn_encode(txn, &command), DKV_OK);
    (void)apply(command, &result);
    assert_int_equal(kv_result_outcome(&result), KV_OUTCOME_SUCCEEDED);
    return result.revision;
}

uint64_t apply_ops(const struct kv_txn_op *ops, size_t count, const char *owner)
{
    return apply_txn(
        &(struct kv_txn){.caller = text(owner), .block = {.then_ops = ops, .then_count = count}});
}

static bool is_for_lock_queue(const struct blob *command)
{
    struct kv_command decoded;
    struct kv_txn *txn;
    bool is_internal;

    assert_int_equal(kv_command_decode(command->bytes, command->len, &decoded), DKV_OK);
    if (kv_txn_decode(decoded.payload, &txn) != DKV_OK)
        return false;
    is_internal = lock_lease_is_internal(&(struct kv_lease){.owner = txn->caller});
    free(txn);
    return is_internal;
}

void answer_requests(void)
{
    struct list asked, *node;

    list_init(&asked);
    list_splice(&asked, &world.asked);
    while ((node = list_pop(&asked)) != NULL) {
        struct request *request = container_of(node, struct request, link);

        if (request->kind == REQUEST_BARRIER) {
            container_of(request, struct request_barrier, head)->revision = world.view.revision;
            request_answer(request, world.barrier_status);
        } else if (request->kind == REQUEST_RENEW) {
            request_answer(request, DKV_OK);
        } else {
            struct request_write *write = container_of(request, struct request_write, head);

            if (!is_for_lock_queue(write->command))
                assert_int_equal(request->tokens_revision, world.tokens_revision);
            world.proposals++;
            (void)apply(write->command, &write->result);
            request_answer(request, DKV_OK);
        }
    }
}

void turn(void)
{
    if (world.wants_turn) {
        world.wants_turn = false;
        service_turn(world.service);
    }
    service_follow_history(world.service);
}

void settle(void)
{
    do {
        answer_requests();
        turn();
    } while (world.wants_turn || !list_is_empty(&world.asked));
}

void sweep_for_a_second(void)
{
    for (int i = 0; i < 4; i++) {
        (void)service_sweep_watches(world.service);
        settle();
    }
}

static void add_token(struct buf *document, const char *name, const char *rules)
{
    struct access_hash hash;

    access_hash_of(text(name), &hash);
    buf_addf(document,
             "{\"name\":\"%s\",\"created\":1,\"expires\":99999999999,\"rules\":[%s],\"hash\":\"",
             name, rules);
    for (size_t i = 0; i < sizeof(hash.bytes); i++)
        buf_addf(document, "%02x", hash.bytes[i]);
    buf_add_text(document, "\"}");
}

void publish_tokens(const char *rules)
{
    struct buf document = {0};
    struct access_table *table;
    struct dkv_error err = {0};

    buf_add_text(&document, "{\"version\":1,\"tokens\":[");
    if (rules != NULL) {
        add_token(&document, "app", rules);
        buf_add_u8(&document, ',');
    }
    add_token(&document, "other", ALL_RULES);
    buf_add_text(&document, "]}");
    if (access_table_new((struct dkv_slice){document.data, document.len}, ++world.tokens_revision,
                         &table, &err) != DKV_OK)
        fail_msg("%s", err.text);
    access_board_put_table(world.board, table);
    buf_fini(&document);
}

int setup(void **state)
{
    static const struct service_backend_ops ops = {.ask = on_ask, .node_view = on_view};
    struct kv_machine_config config = {.hash_key = {1, 2}, .home = {.cluster_id = {3}}};
    struct dkv_error err = {0};

    (void)state;
    world = (struct world){.backend = {.ops = &ops,
                                       .turn_wanted = want_turn,
                                       .sweep_wanted = want_turn,
                                       .key_max = 500,
                                       .value_max = 1000,
                                       .idempotency_ttl_ms = 1000,
                                       .request_timeout_us = 600000000},
                           .board = access_board_new(),
                           .store = fake_store_new()};
    list_init(&world.asked);
    world.backend.history = history_new(&(struct history_config){.max_bytes = 1 << 20});
    history_hooks(world.backend.history, &config.history);
    assert_int_equal(kv_machine_open(&world.store->base, NULL, &config, &world.machine, &err),
                     DKV_OK);
    assert_int_equal(
        kv_reader_open(&world.store->base, NULL, &world.verdict, &world.backend.reader, &err),
        DKV_OK);
    world.backend.guard = access_guard_new(world.board, (uint64_t[]){1, 2});
    world.service = system_service_new(&world.backend);
    access_board_set_mode(world.board, true, NULL);
    access_board_set_whole(world.board, true);
    publish_tokens(ALL_RULES);
    (void)put("first", "entry");
    return 0;
}

int teardown(void **state)
{
    (void)state;
    service_cancel(world.service);
    settle();
    service_free(&world.service);
    kv_reader_close(&world.backend.reader);
    kv_machine_close(&world.machine);
    history_free(&world.backend.history);
    access_guard_free(&world.backend.guard);
    access_board_free(&world.board);
    fake_store_free(world.store);
    return 0;
}

/* --- the front end --- */

static const struct caller *caller_of(const struct service_op *op)
{
    return container_of(op, const struct caller, op);
}

static struct service_credentials credentials(const struct service_op *op)
{
    return (struct service_credentials){.kind = CREDENTIALS_TOKEN,
                                        .secret = text(caller_of(op)->token)};
}

static const char *peer(const struct service_op *op)
{
    return caller_of(op)->token;
}

static bool is_connected(const struct service_op *op)
{
    return !caller_of(op)->has_left;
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

void caller_init(struct caller *caller, const char *token)
{
    static const struct service_front_end front_end = {credentials, peer, is_connected, age_us,
                                                       release};

    caller->token = token;
    caller->has_left = false;
    service_op_init(&caller->op, world.service, &front_end);
    assert_int_equal(service_admit(&caller->op, NEEDS_TOKEN), DKV_OK);
}
