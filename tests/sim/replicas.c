#include "replicas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "replica/relay.h"
#include "world.h"

static struct replicas *all_of(const struct host *n)
{
    return node_of(n)->world->hand;
}

static size_t last_data_byte(enum frame_type type, const struct buf *payload)
{
    struct relay_chunk chunk;

    if (type != FRAME_SNAPSHOT_CHUNK ||
        relay_chunk_decode(payload->data, payload->len, &chunk) != DKV_OK)
        return payload->len - 1;
    return (size_t)(chunk.data - payload->data) + chunk.len - 1;
}

/* The switches of the test decide what becomes of a frame, where under a plan chance does. */
static bool send_frame(void *ctx, raft_id peer, enum frame_type type, const struct buf *payload)
{
    struct node *n = node_of(ctx);
    struct replicas *all = all_of(ctx);
    uint32_t to = (uint32_t)peer - 1;

    assert_true((int)type < (int)FRAME_TYPES);
    if (!net_ops.is_reachable(ctx, peer) || n->is_dying || all->refuses[type])
        return false;
    check_frame(n, to, type, payload);
    all->sent[type]++;
    if (payload->len > all->longest[type])
        all->longest[type] = payload->len;
    if (all->cut[n->number][to] || all->drops[type])
        return true;
    for (int i = 0; i <= (int)all->doubles[type]; i++) {
        bool is_late = all->swaps[type] && all->sent[type] % 8 == 0;
        struct blob *posted = net_post(n, to, type, payload, all->now_us + is_late);

        if (all->damages[type])
            posted->bytes[last_data_byte(type, payload)] ^= 1;
    }
    return true;
}

/* --- starts and ends --- */

/* Connections with all nodes that run are made or lost at once. */
static void change_links(struct replicas *all, uint32_t number,
                         void (*change)(struct world *w, uint32_t from, uint32_t to))
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (i != number && all->nodes[i].replica != NULL) {
            change(all->world, i, number);
            change(all->world, number, i);
        }
    }
}

int replicas_try_start(struct replicas *all, uint32_t number, struct dkv_error *err)
{
    struct node *n = all->world->nodes[number];
    struct replica_config config = node_config(n, all->log_size);
    int status;

    config.ops = &all->ops;
    config.segment_bytes = all->segment_size;
    config.limits.log_catch_up_bytes = all->catch_up_size;
    config.limits.snapshot_interval_us = all->snapshot_interval_us;
    config.check_interval_us = all->check_interval_us;
    config.check_bytes = all->check_bytes;
    if (all->adapt != NULL)
        all->adapt(all, number, &config);
    status = node_boot(n, &config, all->now_us * 31 + number + 1, err);
    if (status != DKV_OK)
        return exit_code_of(status);
    change_links(all, number, net_connect);
    return 0;
}

void replicas_start(struct replicas *all, uint32_t number)
{
    struct dkv_error err = {0};

    if (replicas_try_start(all, number, &err) != 0)
        fail_msg("%s", err.text);
}

static void end_lasting(struct host *n)
{
    if (n->lasting != NULL)
        list_push(&n->e.finished, n->lasting);
    n->lasting = NULL;
}

static void end(struct replicas *all, uint32_t number, enum node_end how,
                enum fs_mem_crash_mode mode, uint64_t seed)
{
    struct host *n = &all->nodes[number];

    end_lasting(n);
    node_halt(node_of(n), how, mode, seed);
    n->is_disk_slow = n->is_storage_slow = n->is_storage_away = n->is_snapshot_slow = false;
    change_links(all, number, net_disconnect);
}

void replicas_kill(struct replicas *all, uint32_t number)
{
    end(all, number, END_STOP, FS_MEM_KEEP_ALL, 0);
}

void replicas_power_cut(struct replicas *all, uint32_t number, enum fs_mem_crash_mode mode,
                        uint64_t seed)
{
    end(all, number, END_POWER, mode, seed);
}

void replicas_begin_anew(struct replicas *all, uint32_t number)
{
    struct host *n = &all->nodes[number];

    assert_true(n->is_damaged);
    replicas_kill(all, number);
    host_replace_storage(n, fake_store_new());
    replicas_start(all, number);
}

void replicas_lose_content(struct replicas *all, uint32_t number)
{
    host_lose_content(&all->nodes[number]);
}

void replicas_save(struct replicas *all, uint32_t number, struct host_copy *copy_out)
{
    *copy_out = host_save(&all->nodes[number]);
}

void replicas_put_back(struct replicas *all, uint32_t number, struct host_copy *copy)
{
    losses_put_back(all->world->nodes[number], copy);
}

static struct replicas *new_replicas(uint32_t count, bool is_in_memory)
{
    struct replicas *all = xcalloc(1, sizeof(*all));

    all->is_in_memory = is_in_memory;
    all->log_size = LOG_SIZE;
    all->segment_size = 256 << 10;
    all->check_bytes = 4 << 20;
    all->catch_up_size = 2 * LOG_SIZE;
    all->count = count;
    all->ops = net_ops;
    all->ops.send = send_frame;
    all->plan = (struct plan){.profile = "by hand",
                              .settings = {.nodes = count, .in_memory = is_in_memory}};
    all->world = world_open(&all->plan, false);
    all->world->hand = all;
    all->nodes = all->world->hosts;
    all->members = all->world->members;
    replicas_set_clock(all, 1000 * 1000);
    for (uint32_t i = 0; i < count; i++)
        replicas_start(all, i);
    return all;
}

struct replicas *replicas_new(uint32_t count)
{
    return new_replicas(count, false);
}

struct replicas *replicas_new_in_memory(uint32_t count)
{
    return new_replicas(count, true);
}

void replicas_free(struct replicas *all)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->nodes[i].replica != NULL)
            replicas_kill(all, i);
    }
    world_close(all->world);
    free(all);
}

void replicas_skip_checks(struct replicas *all, unsigned groups)
{
    all->world->skipped |= groups;
}

void replicas_cut(struct replicas *all, uint32_t n, bool is_cut)
{
    for (uint32_t i = 0; i < all->count; i++)
        all->cut[n][i] = all->cut[i][n] = is_cut && i != n;
}

/* --- time --- */

static bool chance(struct replicas *all, uint32_t of)
{
    return all->is_jittery && rng_below(&all->rng, of) == 0;
}

static bool stands_still(const struct host *n, int queue)
{
    bool is_background = queue != ENV_QUEUE_LOG;

    return n->is_disk_slow || (n->is_background_slow && is_background) ||
           (n->lasting != NULL && n->lasting_queue == queue);
}

static bool work(struct host *n, int queue)
{
    unsigned closed = n->store->snapshots_closed;
    bool any = node_work(node_of(n), (enum env_queue)queue);

    if (n->is_snapshot_slow && n->lasting == NULL && n->store->snapshots_closed != closed) {
        n->lasting = n->e.finished.prev;
        n->lasting_queue = queue;
        list_remove(n->lasting);
    }
    return any;
}

static void run_all_jobs(struct host *n)
{
    for (int rounds = 0; rounds == 0 || env_test_finish(&n->e); rounds++) {
        assert_true(rounds < 100000);
        for (int queue = 0; queue < ENV_QUEUE_COUNT; queue++)
            (void)work(n, queue);
    }
}

static void run_jobs(struct host *n)
{
    if (n->is_disk_slow)
        return;
    if (!n->is_snapshot_slow)
        end_lasting(n);
    if (!all_of(n)->is_jittery && !n->is_background_slow && !n->is_snapshot_slow) {
        run_all_jobs(n);
        return;
    }
    for (int queue = 0; queue < ENV_QUEUE_COUNT; queue++) {
        while (!stands_still(n, queue) && !chance(all_of(n), 3) && work(n, queue))
            continue;
    }
    if (!chance(all_of(n), 3))
        (void)env_test_finish(&n->e);
}

static bool is_down(const struct host *n)
{
    return n->replica == NULL || (n->may_stop && n->e.exit_code != 0);
}

static bool turn(struct host *n)
{
    bool any = false;

    if (is_down(n))
        return false;
    run_jobs(n);
    if (is_down(n))
        return true;
    assert_int_equal(n->e.exit_code, 0);
    while (!n->is_storage_slow && !chance(all_of(n), 3) && !list_is_empty(&n->applies)) {
        struct apply_job *job = node_apply(node_of(n));

        job->done(job);
        any = true;
        if (chance(all_of(n), 10))
            host_sync_storage(n); /* as a group commit would */
    }
    all_of(n)->world->events++;
    node_turn(node_of(n));
    return any || host_deadline_us(n) == 0;
}

static bool deliver(struct replicas *all)
{
    uint32_t count = all->world->heap_count;

    for (uint32_t i = 0; i < count; i++) {
        struct event frame = world_pop(all->world);

        all->world->events++;
        net_deliver(all->world, &frame);
    }
    return count > 0;
}

static bool has_work(const struct host *n)
{
    if (is_down(n))
        return false;
    if (!n->is_storage_slow && !list_is_empty(&n->applies))
        return true;
    for (int i = 0; i < ENV_QUEUE_COUNT; i++) {
        if (!stands_still(n, i) && !list_is_empty(&n->e.waiting[i]))
            return true;
    }
    return !n->is_disk_slow && !list_is_empty(&n->e.finished);
}

bool replicas_step(struct replicas *all)
{
    bool any = false;

    for (uint32_t i = 0; i < all->count; i++)
        any = turn(&all->nodes[i]) || any;
    any = deliver(all) || any;
    for (uint32_t i = 0; i < all->count && !any; i++)
        any = has_work(&all->nodes[i]);
    return any;
}

void replicas_settle(struct replicas *all)
{
    for (int rounds = 0; replicas_step(all); rounds++)
        assert_true(rounds < 10000);
}

void replicas_set_clock(struct replicas *all, uint64_t now_us)
{
    all->now_us = all->world->now_us = now_us;
    for (uint32_t i = 0; i < all->count; i++)
        node_touch(all->world->nodes[i]);
}

void replicas_run(struct replicas *all, uint64_t us)
{
    uint64_t end = all->now_us + us;

    replicas_settle(all);
    while (all->now_us < end) {
        replicas_set_clock(all, all->now_us + T_US / 40);
        replicas_settle(all);
    }
}

void replicas_run_and_renew(struct replicas *all, uint64_t us)
{
    for (uint64_t end = all->now_us + us; all->now_us < end;) {
        for (uint32_t n = 0; n < all->count; n++) {
            if (all->nodes[n].replica != NULL && all->nodes[n].is_damaged)
                replicas_begin_anew(all, n);
        }
        replicas_run(all, T_US / 40);
    }
}
