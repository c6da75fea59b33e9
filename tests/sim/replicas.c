#include "replicas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "kv/snapshot.h"

static struct host *node_of(void *ctx)
{
    return ctx;
}

static struct replicas *all_of(const struct host *n)
{
    return n->owner;
}

static uint32_t number_of(const struct host *n)
{
    return (uint32_t)(n - all_of(n)->nodes);
}

/* --- what the node would do for its replica --- */

static struct replicas_frame *frame_at(struct replicas *all, uint32_t i)
{
    return &all->frames[(all->first + i) % FRAMES_MAX];
}

static void push_frame(struct replicas *all, uint32_t from, uint32_t to, enum frame_type type,
                       const struct buf *payload)
{
    struct replicas_frame *frame = frame_at(all, all->used++), *before;

    assert_true(all->used < FRAMES_MAX);
    *frame = (struct replicas_frame){.from = from, .to = to, .type = (uint8_t)type};
    frame->payload = blob_try((uint32_t)payload->len);
    memcpy(frame->payload->bytes, payload->data, payload->len);
    if (all->damages[type])
        frame->payload->bytes[payload->len - 1] ^= 1;
    for (uint32_t i = all->used - 1; all->swaps[type] && i > 0; i--) {
        before = frame_at(all, i - 1);
        if (before->payload != NULL && before->from == from && before->to == to &&
            before->type == type) {
            struct blob *payload_before = before->payload;

            before->payload = frame->payload;
            frame->payload = payload_before;
            return;
        }
    }
}

/* What a test makes up may name members that are not there. */
static bool is_reachable(void *ctx, raft_id peer)
{
    const struct replicas *all = all_of(ctx);

    return peer >= 1 && peer <= all->count && all->nodes[peer - 1].replica != NULL;
}

static bool send_frame(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    struct host *n = node_of(ctx);
    struct replicas *all = all_of(n);

    assert_true((int)type < (int)FRAME_TYPES);
    if (!is_reachable(ctx, to) || all->refuses[type])
        return false;
    all->sent[type]++;
    if (payload->len > all->longest[type])
        all->longest[type] = payload->len;
    if (all->cut[number_of(n)][to - 1] || all->drops[type])
        return true;
    for (int i = 0; i <= (int)all->doubles[type]; i++)
        push_frame(all, number_of(n), (uint32_t)to - 1, type, payload);
    return true;
}

static void storage_damaged(void *ctx)
{
    struct host *n = node_of(ctx);

    if (!n->may_be_damaged)
        fail_msg("the storage of node %u is damaged", number_of(n));
}

static void begin_anew(void *ctx)
{
    node_of(ctx)->is_damaged = true;
}

static const struct replica_ops ops = {.send = send_frame,
                                       .is_reachable = is_reachable,
                                       .apply = host_apply,
                                       .remember = host_remember,
                                       .storage_damaged = storage_damaged,
                                       .begin_anew = begin_anew};

/* Connections begin with greetings. */
static void greet(struct replicas *all, uint32_t number)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct host *a = &all->nodes[number], *b = &all->nodes[i];

        if (i == number || b->replica == NULL)
            continue;
        replica_remembered(a->replica, &b->remembers[number]);
        replica_remembered(b->replica, &a->remembers[i]);
    }
}

static void run_apply(struct host *n, struct apply_job *job)
{
    host_work(n, job);
    job->done(job);
}

static void configure(const struct replicas *all, uint32_t number, struct replica_config *c)
{
    *c = host_config(number, all->log_size);
    c->ops = &ops;
    c->members = all->members;
    c->members_count = all->count;
    c->segment_bytes = all->segment_size;
    c->log_catch_up_bytes = all->catch_up_size;
    c->snapshot_interval_us = all->snapshot_interval_us;
    c->check_interval_us = all->check_interval_us;
    c->check_bytes = all->check_bytes;
}

/* --- starts and ends --- */

int replicas_try_start(struct replicas *all, uint32_t number, struct dkv_error *err)
{
    struct replica_config config;
    int status;

    configure(all, number, &config);
    if (all->adapt != NULL)
        all->adapt(all, number, &config);
    status =
        host_start(&all->nodes[number], &config, all->now_us, all->now_us * 31 + number + 1, err);
    if (status != DKV_OK)
        return exit_code_of(status);
    greet(all, number);
    return 0;
}

void replicas_start(struct replicas *all, uint32_t number)
{
    struct dkv_error err = {0};

    if (replicas_try_start(all, number, &err) != 0)
        fail_msg("%s", err.text);
}

static void drop_frames(struct replicas *all, uint32_t number)
{
    for (uint32_t i = 0; i < all->used; i++) {
        struct replicas_frame *frame = &all->frames[(all->first + i) % FRAMES_MAX];

        if (frame->payload != NULL && (frame->to == number || frame->from == number)) {
            blob_unref(frame->payload);
            frame->payload = NULL;
        }
    }
}

static void end_lasting(struct host *n)
{
    if (n->lasting != NULL)
        list_push(&n->e.finished, n->lasting);
    n->lasting = NULL;
}

static void end(struct replicas *all, uint32_t number, void (*how)(struct host *n, const void *ctx),
                const void *ctx)
{
    struct host *n = &all->nodes[number];

    end_lasting(n);
    how(n, ctx);
    n->is_disk_slow = n->is_storage_slow = n->is_storage_away = n->is_snapshot_slow = false;
    drop_frames(all, number);
    for (uint32_t i = 0; i < all->count; i++) {
        if (all->nodes[i].replica != NULL)
            replica_peer_lost(all->nodes[i].replica, REPLICA_ID(number));
    }
}

static void stop(struct host *n, const void *ctx)
{
    (void)ctx;
    host_stop(n);
}

void replicas_kill(struct replicas *all, uint32_t number)
{
    end(all, number, stop, NULL);
}

struct power_cut {
    enum fs_mem_crash_mode mode;
    uint64_t seed;
};

static void lose_power(struct host *n, const void *ctx)
{
    const struct power_cut *cut = ctx;

    host_power_cut(n, cut->mode, cut->seed);
}

void replicas_power_cut(struct replicas *all, uint32_t number, enum fs_mem_crash_mode mode,
                        uint64_t seed)
{
    end(all, number, lose_power, &(struct power_cut){mode, seed});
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
    host_put_back(&all->nodes[number], copy);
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
    all->now_us = 1000 * 1000;
    for (uint32_t i = 0; i < count; i++) {
        all->members[i] = host_member(i);
        host_init(&all->nodes[i], is_in_memory);
        all->nodes[i].owner = all;
    }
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
        host_fini(&all->nodes[i]);
    }
    free(all);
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
    return n->is_disk_slow || (n->is_background_slow && queue != ENV_QUEUE_LOG) ||
           (n->lasting != NULL && n->lasting_queue == queue);
}

static bool work(struct host *n, int queue)
{
    unsigned closed = n->store->snapshots_closed;
    bool any = env_test_work(&n->e, (enum env_queue)queue);

    if (n->is_snapshot_slow && n->lasting == NULL && n->store->snapshots_closed != closed) {
        n->lasting = n->e.finished.prev;
        n->lasting_queue = queue;
        list_remove(n->lasting);
    }
    return any;
}

static void run_jobs(struct host *n)
{
    if (n->is_disk_slow)
        return;
    if (!n->is_snapshot_slow)
        end_lasting(n);
    if (!all_of(n)->is_jittery && !n->is_background_slow && !n->is_snapshot_slow) {
        env_test_run(&n->e);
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
    struct list *link;

    if (is_down(n))
        return false;
    run_jobs(n);
    if (is_down(n))
        return true;
    assert_int_equal(n->e.exit_code, 0);
    while (!n->is_storage_slow && !chance(all_of(n), 3) && (link = list_pop(&n->applies)) != NULL) {
        run_apply(n, container_of(link, struct apply_job, link));
        any = true;
        if (chance(all_of(n), 10))
            host_sync_storage(n); /* as a group commit would */
    }
    replica_turn(n->replica);
    return any || replica_deadline_us(n->replica) == 0;
}

static bool deliver(struct replicas *all)
{
    uint32_t count = all->used;

    for (uint32_t i = 0; i < count; i++) {
        struct replicas_frame frame = all->frames[all->first];

        all->first = (all->first + 1) % FRAMES_MAX;
        all->used--;
        if (frame.payload == NULL)
            continue;
        if (all->nodes[frame.to].replica != NULL)
            replica_frame(all->nodes[frame.to].replica, REPLICA_ID(frame.from), frame.type,
                          frame.payload);
        blob_unref(frame.payload);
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

void replicas_run(struct replicas *all, uint64_t us)
{
    uint64_t end = all->now_us + us;

    replicas_settle(all);
    while (all->now_us < end) {
        all->now_us += T_US / 40;
        for (uint32_t i = 0; i < all->count; i++)
            all->nodes[i].e.now_us = all->now_us;
        replicas_settle(all);
    }
}
