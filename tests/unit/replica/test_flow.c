/* Writes and reads on thin or long lines and slow disks: what is held back, who goes first, and how
 * long a request may take. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "replica/internal.h"
#include "replicas.h"
#include "world.h"

enum {
    MS = 1000,
    STEP_US = 10 * MS,
    LARGE_BYTES = 60000,
    THIN_US_PER_BYTE = 2,
    LARGE_US = LARGE_BYTES * THIN_US_PER_BYTE,
    BULK_COUNT = 16
};

struct delayed_frame {
    struct list link;
    uint32_t from, to;
    uint64_t begins_us, arrives_us;
    enum frame_type type;
    struct buf payload;
};

/* Each direction between two nodes is a line of its own.  Urgent frames take no time. */
static struct {
    struct replicas *all;
    struct replica_ops direct;
    uint32_t leader, follower;
    uint64_t us_per_byte[REPLICAS_MAX], delay_us; /* the former by the receiver */
    uint64_t busy_until_us[REPLICAS_MAX][REPLICAS_MAX];
    uint64_t received_bytes[REPLICAS_MAX], longest_queue_bytes;
    struct list frames;
    struct client_write bulk[100], other;
} net;

static uint64_t unsent_bytes(void *ctx, raft_id peer)
{
    uint64_t until_us = net.busy_until_us[node_of(ctx)->number][peer - 1];

    return until_us > net.all->now_us ? (until_us - net.all->now_us) / net.us_per_byte[peer - 1]
                                      : 0;
}

static bool send_slowly(void *ctx, raft_id peer, enum frame_type type, const struct buf *payload)
{
    uint32_t from = node_of(ctx)->number, to = (uint32_t)peer - 1;
    uint64_t *until_us = &net.busy_until_us[from][to];
    struct delayed_frame *frame;

    if (replica_frame_is_urgent(type, payload) || !net.direct.is_reachable(ctx, peer))
        return net.direct.send(ctx, peer, type, payload);
    frame = xcalloc(1, sizeof(*frame));
    *frame = (struct delayed_frame){.from = from, .to = to, .type = type};
    *until_us = max_u64(*until_us, net.all->now_us);
    frame->begins_us = *until_us + net.delay_us;
    *until_us += payload->len * net.us_per_byte[to];
    frame->arrives_us = *until_us + net.delay_us;
    buf_add(&frame->payload, payload->data, payload->len);
    list_push(&net.frames, &frame->link);
    net.longest_queue_bytes = max_u64(net.longest_queue_bytes, unsent_bytes(ctx, peer));
    return true;
}

static void free_frame(struct delayed_frame *frame)
{
    list_remove(&frame->link);
    buf_fini(&frame->payload);
    free(frame);
}

static void step(void)
{
    struct host *nodes = net.all->nodes;

    FOR_EACH (delayed_frame, f, &net.frames, link) {
        if (f->arrives_us <= net.all->now_us) {
            net.received_bytes[f->to] += f->payload.len;
            (void)net.direct.send(&nodes[f->from], REPLICA_ID(f->to), f->type, &f->payload);
            free_frame(f);
        } else if (f->begins_us < net.all->now_us && !net.all->cut[f->from][f->to]) {
            replica_peer_sending(nodes[f->to].replica, REPLICA_ID(f->from));
        }
    }
    replicas_run(net.all, STEP_US);
}

static void run(uint64_t us)
{
    for (uint64_t end_us = net.all->now_us + us; net.all->now_us < end_us;)
        step();
}

/* Answers how long it took. */
static uint64_t await(const unsigned *done)
{
    uint64_t start_us = net.all->now_us;

    while (*done == 0) {
        assert_true(net.all->now_us < start_us + 10 * TIMEOUT_US);
        step();
    }
    return net.all->now_us - start_us;
}

static void use_daemon_limits(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    (void)n;
    config->messages_in_flight = 4096;
    config->uncommitted_bytes_max = 64 << 20;
}

static int setup(void **state)
{
    struct replicas *all = replicas_new(3);

    memset(&net, 0, sizeof(net));
    list_init(&net.frames);
    *state = net.all = all;
    replicas_skip_checks(all, CHECK_DISKS); /* Copies of logs of this size take long. */
    all->adapt = use_daemon_limits;
    all->log_size = 16 << 20;
    for (uint32_t n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        replicas_start(all, n);
    }
    net.leader = replicas_leader(all);
    net.follower = (net.leader + 1) % 3;
    replicas_run(all, T_US);
    net.direct = all->ops;
    all->ops.send = send_slowly;
    all->ops.unsent_bytes = unsent_bytes;
    return 0;
}

static int teardown(void **state)
{
    net.all->ops = net.direct;
    FOR_EACH (delayed_frame, frame, &net.frames, link)
        free_frame(frame);
    return replicas_teardown(state);
}

static void set_lines(uint64_t us_per_byte)
{
    for (uint32_t n = 0; n < REPLICAS_MAX; n++)
        net.us_per_byte[n] = us_per_byte;
}

static void on_written(struct request *request)
{
    container_of(request, struct client_write, write.head)->done++;
}

static void put(uint32_t n, struct client_write *w, size_t len, uint32_t client)
{
    static uint64_t value[LARGE_BYTES / 8];
    const struct kv_command command = {.op = KV_OP_PUT, .key = {"k", 1}, .value = {value, len}};
    struct rng rng;

    rng_init(&rng, len);
    for (size_t i = 0; i < len / 8; i++)
        value[i] = rng_next(&rng);
    *w = (struct client_write){.write = {.head = {.kind = REQUEST_WRITE, .done = on_written},
                                         .command = kv_command_encode(&command),
                                         .client_hash = client}};
    replica_ask(net.all->nodes[n].replica, &w->write.head);
}

static void put_bulk(uint32_t n, unsigned count, size_t len)
{
    for (unsigned i = 0; i < count; i++)
        put(n, &net.bulk[i], len, 0);
}

static uint64_t time_put(uint32_t n, size_t len, uint32_t client)
{
    uint64_t took_us;

    put(n, &net.other, len, client);
    took_us = await(&net.other.done);
    assert_answer(&net.other, DKV_OK);
    return took_us;
}

static uint64_t await_bulk(void)
{
    uint64_t took_us = 0, revision = 0;

    for (unsigned i = 0; i < BULK_COUNT; i++) {
        took_us += await(&net.bulk[i].done);
        assert_answer(&net.bulk[i], DKV_OK);
        assert_true(net.bulk[i].write.result.revision > revision);
        revision = net.bulk[i].write.result.revision;
    }
    return took_us;
}

static uint64_t last_index(uint32_t n)
{
    return replicas_view(net.all, n).last_log_index;
}

/* --- fairness --- */

static void test_small_writes_overtake_a_bulk_write_that_fills_the_line(void **state)
{
    (void)state;
    set_lines(THIN_US_PER_BYTE);
    for (unsigned hops = 1; hops <= 2; hops++) {
        uint32_t n = hops == 1 ? net.leader : net.follower;
        uint64_t start_us = net.all->now_us;

        put_bulk(n, BULK_COUNT, LARGE_BYTES);
        for (int i = 0; i < 3; i++)
            assert_in_range(time_put(n, 8, 0), 0, hops * 2 * LARGE_US);
        (void)await_bulk();
        assert_in_range(net.all->now_us - start_us, 0, (BULK_COUNT + 2) * LARGE_US);
    }
    assert_in_range(net.longest_queue_bytes, LARGE_BYTES, 2 * LARGE_BYTES);
}

static void test_clients_of_one_follower_take_turns_at_the_leader(void **state)
{
    (void)state;
    set_lines(THIN_US_PER_BYTE);
    net.us_per_byte[net.leader] = 0;
    put_bulk(net.follower, BULK_COUNT, LARGE_BYTES);
    run(LARGE_US);
    assert_in_range(time_put(net.follower, LARGE_BYTES, 1), 0, 4 * LARGE_US);
    (void)await_bulk();
}

static void test_a_flood_of_smaller_writes_lets_a_large_one_pass(void **state)
{
    (void)state;
    set_lines(THIN_US_PER_BYTE);
    put_bulk(net.leader, 100, 8000);
    assert_in_range(time_put(net.leader, LARGE_BYTES, 0), 0, 3 * LARGE_US);
    assert_int_equal(net.bulk[50].done, 0);
}

static void test_a_follower_with_a_smaller_share_of_the_line_keeps_up(void **state)
{
    static struct client_read read;

    set_lines(2 * THIN_US_PER_BYTE);
    net.us_per_byte[net.follower] = 3 * THIN_US_PER_BYTE;
    put_bulk(net.leader, BULK_COUNT, LARGE_BYTES);
    (void)await_bulk();
    replicas_read(*state, net.follower, &read);
    assert_in_range(await(&read.done), 0, 4 * LARGE_US);
}

static void test_no_write_waits_for_a_silent_follower(void **state)
{
    set_lines(10 * THIN_US_PER_BYTE);
    net.us_per_byte[net.follower] = 1000 * THIN_US_PER_BYTE;
    replicas_cut(*state, net.follower, true);
    (void)time_put(net.leader, LARGE_BYTES, 0);
    assert_in_range(time_put(net.leader, 8000, 0), 0, 2 * LARGE_US);
}

static void test_a_small_write_waits_only_for_the_quorum(void **state)
{
    (void)state;
    set_lines(10 * THIN_US_PER_BYTE);
    net.us_per_byte[net.follower] *= 10;
    (void)time_put(net.leader, LARGE_BYTES, 0);
    assert_in_range(time_put(net.leader, 8, 0), 0, 5 * STEP_US);
}

static void ignore(struct request *request)
{
    (void)request;
}

static void test_a_renewal_waits_behind_no_value(void **state)
{
    static struct request_renew renewal;
    struct replicas *all = *state;

    set_lines(10 * THIN_US_PER_BYTE);
    put_bulk(net.follower, BULK_COUNT, LARGE_BYTES);
    run(12 * LARGE_US);
    renewal =
        (struct request_renew){.write.head = {.kind = REQUEST_RENEW, .done = ignore}, .lease = 7};
    replica_ask(all->nodes[net.follower].replica, &renewal.write.head);
    replicas_settle(all);
    assert_int_equal(renewal.write.head.status, DKV_ENOENT);
}

static void test_what_the_line_cannot_carry_is_refused_before_the_log(void **state)
{
    uint64_t before = last_index(net.leader);
    unsigned written = 0;

    (void)state;
    set_lines(10 * THIN_US_PER_BYTE);
    put_bulk(net.follower, BULK_COUNT, LARGE_BYTES);
    for (unsigned i = 0; i < BULK_COUNT; i++) {
        (void)await(&net.bulk[i].done);
        if (net.bulk[i].write.head.status == DKV_OK)
            written++;
        else
            assert_answer(&net.bulk[i], DKV_ENOMEM);
    }
    assert_in_range(written, 4, BULK_COUNT / 2);
    run(TIMEOUT_US);
    assert_int_equal(last_index(net.leader), before + written);
}

static void test_held_writes_go_to_the_next_leader(void **state)
{
    struct replicas *all = *state;

    set_lines(THIN_US_PER_BYTE);
    net.us_per_byte[net.leader] = 0;
    put_bulk(net.follower, BULK_COUNT, LARGE_BYTES);
    run(LARGE_US);
    (void)replica_resign(all->nodes[net.leader].replica);
    (void)await_bulk();
    assert_int_not_equal(replicas_leader(all), net.leader);
}

/* --- windows --- */

static void test_a_long_round_trip_holds_nothing_back(void **state)
{
    (void)state;
    net.delay_us = 250 * MS;
    put_bulk(net.leader, BULK_COUNT, LARGE_BYTES);
    assert_in_range(await_bulk(), net.delay_us, net.delay_us + 100 * MS);
}

static void test_slow_disks_hold_nothing_back(void **state)
{
    struct replicas *all = *state;
    uint64_t before = last_index(net.leader);

    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_disk_slow = true;
    put_bulk(net.leader, 100, 1600);
    run(100 * MS);
    assert_int_equal(last_index(net.follower), before + 100);
}

static void test_one_thin_line_slows_no_write_and_gets_each_entry_once(void **state)
{
    (void)state;
    net.us_per_byte[net.follower] = THIN_US_PER_BYTE;
    put_bulk(net.leader, BULK_COUNT, LARGE_BYTES);
    assert_in_range(await_bulk(), 0, LARGE_US);
    run(BULK_COUNT * LARGE_US);
    assert_int_equal(last_index(net.follower), last_index(net.leader));
    assert_in_range(net.received_bytes[net.follower], 0, (BULK_COUNT + 1) * LARGE_BYTES);
    assert_in_range(net.longest_queue_bytes, 0, 2 * LARGE_BYTES);
}

static void test_a_new_connection_carries_entries_at_once(void **state)
{
    struct replicas *all = *state;

    net_disconnect(all->world, net.leader, net.follower);
    (void)time_put(net.leader, LARGE_BYTES, 0);
    net.delay_us = 100 * MS;
    net_connect(all->world, net.leader, net.follower);
    run(net.delay_us + 2 * STEP_US);
    assert_int_equal(last_index(net.follower), last_index(net.leader));
}

/* --- the request timeout --- */

static bool is_follower_ready(void)
{
    static struct client_read probe;

    replicas_read_within(net.all, net.follower, &probe, T_US);
    (void)await(&probe.done);
    return probe.barrier.head.status == DKV_OK || probe.barrier.is_only_slow;
}

static void test_a_slow_follower_is_ready_until_its_reads_would_fail(void **state)
{
    (void)state;
    assert_true(is_follower_ready());
    net.us_per_byte[net.follower] = 5 * TIMEOUT_US / LARGE_BYTES;
    (void)time_put(net.leader, LARGE_BYTES, 0);
    assert_true(is_follower_ready());
    run(3 * TIMEOUT_US / 2);
    assert_false(is_follower_ready());
    assert_int_equal(replicas_view(net.all, net.follower).health, VIEW_HEALTH_LAGGING);
}

static void test_a_write_in_transfer_outlasts_the_timeout(void **state)
{
    (void)state;
    set_lines(TIMEOUT_US * 3 / 2 / LARGE_BYTES);
    assert_true(time_put(net.follower, LARGE_BYTES, 0) > 2 * TIMEOUT_US);
}

static void test_a_read_behind_a_transfer_outlasts_the_timeout(void **state)
{
    static struct client_read read;

    net.us_per_byte[net.follower] = 2 * TIMEOUT_US / LARGE_BYTES;
    (void)time_put(net.leader, LARGE_BYTES, 0);
    replicas_read(*state, net.follower, &read);
    assert_true(await(&read.done) > TIMEOUT_US);
    assert_int_equal(read.barrier.head.status, DKV_OK);
}

static void test_a_hung_storage_gets_no_grace_from_a_transfer(void **state)
{
    static struct client_read read;
    struct replicas *all = *state;

    net.us_per_byte[net.follower] = 2 * TIMEOUT_US / LARGE_BYTES;
    all->nodes[net.follower].is_storage_slow = true;
    (void)time_put(net.leader, 8, 0);
    (void)time_put(net.leader, LARGE_BYTES, 0);
    replicas_read(all, net.follower, &read);
    assert_in_range(await(&read.done), TIMEOUT_US, TIMEOUT_US + T_US);
    assert_int_equal(read.barrier.head.status, DKV_EUNCERTAIN);
}

static void test_a_leader_without_quorum_answers_on_time(void **state)
{
    set_lines(10 * THIN_US_PER_BYTE);
    put_bulk(net.leader, BULK_COUNT, LARGE_BYTES);
    replicas_cut(*state, net.leader, true);
    run(TIMEOUT_US + T_US);
    assert_answer(&net.bulk[0], DKV_EUNCERTAIN);
    assert_answer(&net.bulk[BULK_COUNT - 1], DKV_EUNAVAIL);
}

static void sync_after(struct replicas *all, uint64_t us)
{
    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_disk_slow = true;
    run(us);
    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_disk_slow = false;
    run(2 * STEP_US);
}

static void test_a_write_on_slow_disks_outlasts_the_timeout(void **state)
{
    for (unsigned syncs = 1; syncs <= 2; syncs++) {
        put(net.follower, &net.other, 8, 0);
        sync_after(*state, syncs * TIMEOUT_US * 3 / 5);
        assert_answer(&net.other, DKV_OK);
    }
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_small_writes_overtake_a_bulk_write_that_fills_the_line),
        WITH(test_clients_of_one_follower_take_turns_at_the_leader),
        WITH(test_a_flood_of_smaller_writes_lets_a_large_one_pass),
        WITH(test_a_follower_with_a_smaller_share_of_the_line_keeps_up),
        WITH(test_no_write_waits_for_a_silent_follower),
        WITH(test_a_new_connection_carries_entries_at_once),
        WITH(test_a_slow_follower_is_ready_until_its_reads_would_fail),
        WITH(test_a_small_write_waits_only_for_the_quorum),
        WITH(test_a_renewal_waits_behind_no_value),
        WITH(test_what_the_line_cannot_carry_is_refused_before_the_log),
        WITH(test_held_writes_go_to_the_next_leader),
        WITH(test_a_long_round_trip_holds_nothing_back),
        WITH(test_slow_disks_hold_nothing_back),
        WITH(test_one_thin_line_slows_no_write_and_gets_each_entry_once),
        WITH(test_a_write_in_transfer_outlasts_the_timeout),
        WITH(test_a_read_behind_a_transfer_outlasts_the_timeout),
        WITH(test_a_hung_storage_gets_no_grace_from_a_transfer),
        WITH(test_a_leader_without_quorum_answers_on_time),
        WITH(test_a_write_on_slow_disks_outlasts_the_timeout),
    };

    return cmocka_run_group_tests_name("flow", tests, NULL, NULL);
}
