#include "revisions_world.h"
#include "../../lib/system_backend.h"

/* --- the node --- */

struct world world;

static void on_ask(struct service_backend *backend, struct request *request)
{
    (void)backend;
    assert_int_equal(request->kind, REQUEST_BARRIER);
    list_push(&world.barriers, &request->link);
}

static void on_view(struct service_backend *backend, struct node_view *view_out)
{
    *view_out = (struct node_view){.revision = history_visible(backend->history)};
}

static void ignore(struct service_backend *backend)
{
    (void)backend;
}

void add_entry(struct blob *command)
{
    assert_true(world.entry_count < BATCH_MAX);
    world.entries[world.entry_count++] = (struct raft_entry){.index = ++world.revision,
                                                             .term = 1,
                                                             .type = RAFT_ENTRY_DATA,
                                                             .data = command->bytes,
                                                             .len = command->len,
                                                             .owner = command};
}

/* After a failure the entries stay.  With DKV_EUNCERTAIN the storage is then ahead of `visible`. */
void apply(int status)
{
    static struct kv_result results[BATCH_MAX];
    struct kv_batch batch = {
        .entries = world.entries, .count = world.entry_count, .results = results};
    bool was_late = world.store->late;

    if (world.entry_count == 0)
        return;
    world.store->late = false;
    world.store->fail_apply = status;
    assert_int_equal(kv_machine_apply(world.machine, &batch), status);
    world.store->late = was_late;
    while (status == DKV_OK && world.entry_count > 0)
        blob_unref(world.entries[--world.entry_count].owner);
}

void add_write(enum kv_op op, struct dkv_slice key, struct dkv_slice value)
{
    add_entry(kv_command_encode(&(struct kv_command){.op = op, .key = key, .value = value}));
}

void add_lease_op(enum kv_txn_op_kind kind, uint64_t lease)
{
    struct kv_txn_op op = {.kind = kind, .lease = lease, .ttl_ms = kind == KV_TXN_GRANT ? 9000 : 0};
    const struct kv_txn txn = {.block = {.then_ops = &op, .then_count = 1}};
    struct blob *command;

    assert_int_equal(kv_txn_encode(&txn, &command), DKV_OK);
    add_entry(command);
}

void write_numbered(enum kv_op op, unsigned from, unsigned to, size_t value_len)
{
    static const char value[4000];

    for (unsigned i = from; i < to; i++) {
        char key[16];

        add_write(op, (struct dkv_slice){key, (size_t)snprintf(key, sizeof(key), "k%05u", i)},
                  (struct dkv_slice){value, value_len});
        apply(DKV_OK);
    }
}

static void pass_barriers(void)
{
    struct list *node;

    while ((node = list_pop(&world.barriers)) != NULL) {
        struct request_barrier *barrier = container_of(node, struct request_barrier, head.link);

        apply(DKV_OK);
        barrier->revision = world.revision;
        request_answer(&barrier->head, DKV_OK);
    }
}

static void publish(void *history, uint64_t visible)
{
    struct kv_history_hooks hooks;

    history_hooks(history, &hooks);
    if (!world.holds_publish)
        hooks.publish(history, visible);
}

int setup(void **state)
{
    static const struct service_backend_ops ops = {.ask = on_ask, .node_view = on_view};
    struct kv_machine_config config = {.hash_key = {1, 2}, .home = {.cluster_id = {3}}};
    struct dkv_error err = {0};

    (void)state;
    world = (struct world){
        .backend = {.ops = &ops,
                    .history = history_new(&(struct history_config){.max_bytes = LIMIT}),
                    .turn_wanted = ignore,
                    .sweep_wanted = ignore,
                    .request_timeout_us = 600000000},
        .board = access_board_new(),
        .store = fake_store_new()};
    list_init(&world.barriers);
    rng_init(&world.rng, 1);
    history_hooks(world.backend.history, &config.history);
    config.history.publish = publish;
    assert_int_equal(kv_machine_open(&world.store->base, NULL, &config, &world.machine, &err),
                     DKV_OK);
    assert_int_equal(
        kv_reader_open(&world.store->base, NULL, &world.verdict, &world.backend.reader, &err),
        DKV_OK);
    world.backend.guard = access_guard_new(world.board, (uint64_t[]){1, 2});
    world.service = system_service_new(&world.backend);
    return 0;
}

int teardown(void **state)
{
    (void)state;
    apply(DKV_OK);
    kv_reader_close(&world.backend.reader);
    service_free(&world.service);
    access_guard_free(&world.backend.guard);
    access_board_free(&world.board);
    kv_machine_close(&world.machine);
    history_free(&world.backend.history);
    fake_store_free(world.store);
    return 0;
}

/* --- the front end --- */

struct client client;

static struct service_credentials credentials(const struct service_op *op)
{
    (void)op;
    return (struct service_credentials){.kind = CREDENTIALS_NONE, .certificate = ""};
}

static bool is_connected(const struct service_op *op)
{
    (void)op;
    return true;
}

static uint64_t age_us(const struct service_op *op)
{
    (void)op;
    return client.age_us;
}

static void release(struct service_op *op)
{
    (void)op;
    service_range_fini(&client.range);
    service_list_fini(&client.list);
    service_count_fini(&client.count);
}

void done(struct service_op *op, int status)
{
    (void)op;
    assert_int_equal(client.status, DKV_PENDING);
    client.status = status;
}

void begin(void)
{
    static const struct service_front_end front_end = {.credentials = credentials,
                                                       .is_connected = is_connected,
                                                       .age_us = age_us,
                                                       .release = release};
    const struct dkv_slice all = {"", 0};

    client = (struct client){.status = DKV_PENDING};
    service_op_init(&client.op, world.service, &front_end);
    assert_int_equal(service_admit(&client.op, NEEDS_READ), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_READ, all), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.op, ACCESS_LIST, all), DKV_OK);
}

/* Runs the operation to its end, with between() before each of its steps. */
int finish(void (*between)(void))
{
    int status;

    for (unsigned turns = 0; client.status == DKV_PENDING; turns++) {
        assert_true(turns < 100);
        pass_barriers();
        if (between != NULL)
            between();
        if (fake_store_run(world.store) == 0)
            service_turn(world.service);
    }
    status = client.status;
    client.status = DKV_PENDING;
    return status;
}
