#include "reading.h"

#include "kv/txn.h"
#include "replica/internal.h"

struct client client;
uint64_t last_revision;

int setup_reading(void **state)
{
    (void)setup(state);
    history_set_max_bytes(world.backend->history, 64 << 10);
    last_revision = SOLO_BASE_REVISION;
    /* The tests count the entries, and in the newest version a TICK precedes the first grant. */
    world.solo.host.replica->config.entry_version = KV_COMMAND_VERSION_8;
    return 0;
}

/* --- writing --- */

void add_entry(struct blob *command)
{
    solo_propose(&world.solo, command);
    last_revision++;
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

void apply(int status)
{
    if (status != DKV_OK) {
        solo_fail_batch(&world.solo, status);
        return;
    }
    solo_settle_replica(&world.solo);
    assert_int_equal(world.solo.host.store->index, last_revision);
}

void write_numbered(enum kv_op op, unsigned from, unsigned to, size_t value_len)
{
    static const char value[4000];

    for (unsigned i = from; i < to; i++) {
        char key[16];

        add_write(op, (struct dkv_slice){key, (size_t)snprintf(key, sizeof(key), "k%05u", i)},
                  (struct dkv_slice){value, value_len});
        if (value_len > 0 || i % 16 == 0)
            apply(DKV_OK);
    }
    apply(DKV_OK);
}

/* --- reading --- */

static void release(struct caller *caller)
{
    (void)caller;
    service_range_fini(&client.range);
    service_list_fini(&client.list);
    service_count_fini(&client.count);
}

void begin(void)
{
    const struct dkv_slice all = {"", 0};

    client = (struct client){.status = DKV_PENDING};
    caller_admit(&client.caller, "app");
    client.caller.release = release;
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_READ, all), DKV_OK);
    assert_int_equal(service_authorize_prefix(&client.caller.op, ACCESS_LIST, all), DKV_OK);
}

void done(struct service_op *op, int status)
{
    (void)op;
    assert_int_equal(client.status, DKV_PENDING);
    client.status = status;
}

int finish(void (*between)(void))
{
    int status;

    for (unsigned turns = 0; client.status == DKV_PENDING; turns++) {
        assert_true(turns < 100);
        if (has_requests())
            answer_requests();
        if (between != NULL)
            between();
        if (!host_service_complete_reads(world.serving))
            turn();
    }
    status = client.status;
    client.status = DKV_PENDING;
    return status;
}
