#include "solo.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "history/history.h"
#include "kv/command.h"

enum { START_US = 1000 * 1000, STEP_US = 50 * 1000, TURNS_MAX = 1000000 };

/* --- a replica without peers --- */

static bool send_frame(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    (void)ctx;
    (void)to;
    (void)type;
    (void)payload;
    return false;
}

static bool is_reachable(void *ctx, raft_id peer)
{
    (void)ctx;
    (void)peer;
    return false;
}

static int probe(void *ctx, const struct replica_member *member, char *why, size_t size)
{
    (void)ctx;
    (void)member;
    dkv_assert(size > 0);
    why[0] = '\0';
    return DKV_EINVAL;
}

static void end_probe(void *ctx)
{
    (void)ctx;
}

static void begin_anew(void *ctx)
{
    ((struct host *)ctx)->is_damaged = true;
}

static const struct replica_ops ops = {.send = send_frame,
                                       .is_reachable = is_reachable,
                                       .probe = probe,
                                       .end_probe = end_probe,
                                       .apply = host_apply,
                                       .sync_storage = host_sync_at_start,
                                       .remember = host_remember,
                                       .storage_damaged = host_storage_damaged,
                                       .begin_anew = begin_anew,
                                       .check_tokens = token_sync_check};

/* --- time --- */

static bool has_jobs(const struct host *h)
{
    for (int i = 0; i < ENV_QUEUE_COUNT && !h->is_disk_slow; i++) {
        if (!list_is_empty(&h->e.waiting[i]))
            return true;
    }
    return !h->is_storage_slow && !list_is_empty(&h->applies);
}

bool solo_turn_replica(struct solo *solo)
{
    struct host *h = &solo->host;
    struct list *link;

    if (!h->is_disk_slow)
        env_test_run(&h->e);
    while (!h->is_storage_slow && (link = list_pop(&h->applies)) != NULL) {
        struct apply_job *job = container_of(link, struct apply_job, link);

        host_work(h, job);
        job->done(job);
    }
    host_turn(h);
    dkv_assert(h->e.exit_code == 0 || h->may_stop);
    return has_jobs(h) || replica_deadline_us(h->replica) == 0;
}

bool solo_turn_service(struct solo *solo)
{
    host_service_turn(&solo->host.serving);
    return host_service_deadline_us(&solo->host.serving) == 0;
}

void solo_settle_replica(struct solo *solo)
{
    for (int turns = 0; solo_turn_replica(solo); turns++)
        dkv_assert(turns < TURNS_MAX);
}

void solo_settle(struct solo *solo)
{
    bool is_busy = true;

    for (int turns = 0; is_busy; turns++) {
        dkv_assert(turns < TURNS_MAX);
        is_busy = solo_turn_replica(solo);
        is_busy = solo_turn_service(solo) || is_busy;
        is_busy = is_busy || replica_deadline_us(solo->host.replica) == 0;
    }
}

void solo_run(struct solo *solo, uint64_t us)
{
    solo_settle(solo);
    while (us > 0) {
        uint64_t step_us = us < STEP_US ? us : STEP_US;

        solo->host.e.now_us += step_us;
        us -= step_us;
        solo_settle(solo);
    }
}

/* --- its life --- */

void solo_init(struct solo *solo, uint64_t seed)
{
    *solo =
        (struct solo){.config = host_config(0, 64 << 20), .member = host_member(0), .seed = seed};
    solo->config.ops = &ops;
    solo->config.members = &solo->member;
    solo->config.members_count = 1;
    /* No write may wait for time to pass. */
    solo->config.batch_delay_us = 0;
    /* A fuzz target starts a node for each input, so little of the log is filled ahead. */
    solo->config.first_segment_bytes = 16 << 10;
    solo->config.spare_segments = 1;
    host_create(&solo->host, false);
    solo->host.has_service = true;
    solo->host.window_bytes = 16 << 20;
    solo->host.e.now_us = START_US;
    solo->host.serving.hooks.wall_offset_s = SOLO_WALL_S - START_US / 1000000;
}

struct service *solo_start(struct solo *solo)
{
    struct host *h = &solo->host;
    struct dkv_error err = {0};
    int status = host_start(h, &solo->config, h->e.now_us, solo->seed, &err);

    dkv_assert(status == DKV_OK);
    solo_settle(solo);
    for (uint64_t waited_us = 0; !h->serving.tokens.is_whole; waited_us += STEP_US) {
        dkv_assert(waited_us < 100 * T_US);
        solo_run(solo, STEP_US);
    }
    return h->serving.service;
}

void solo_stop(struct solo *solo)
{
    host_stop(&solo->host, host_work);
}

void solo_fini(struct solo *solo)
{
    if (solo->host.replica != NULL)
        solo_stop(solo);
    host_fini(&solo->host);
}

struct node_view *solo_edit_view(struct solo *solo)
{
    struct host_service *s = &solo->host.serving;

    if (s->hooks.view == NULL)
        service_node_view(s->service, &solo->view);
    s->hooks.view = &solo->view;
    return &solo->view;
}

/* --- writes past the service --- */

static void free_proposal(struct request *request)
{
    free(container_of(request, struct request_write, head));
}

void solo_propose(struct solo *solo, struct blob *command)
{
    struct request_write *write = xmalloc(sizeof(*write));

    *write = (struct request_write){.head = {.kind = REQUEST_WRITE, .done = free_proposal},
                                    .command = command};
    list_init(&write->head.link);
    replica_ask(solo->host.replica, &write->head);
}

void solo_fail_batch(struct solo *solo, int status)
{
    struct host *h = &solo->host;
    struct apply_job *job;
    int applied;

    h->is_storage_slow = true;
    solo_settle_replica(solo);
    h->is_storage_slow = false;
    dkv_assert(!list_is_empty(&h->applies));
    job = container_of(h->applies.next, struct apply_job, link);
    dkv_assert(job->kind == APPLY_ENTRIES);
    h->store->fail_apply = status;
    applied = kv_machine_apply(h->machine, &job->batch);
    dkv_assert(applied == status);
}

static void on_applied(struct request *request)
{
    request->done = NULL;
}

struct kv_result solo_apply(struct solo *solo, struct blob *command)
{
    struct request_write write = {.head = {.kind = REQUEST_WRITE, .done = on_applied},
                                  .command = command};

    list_init(&write.head.link);
    replica_ask(solo->host.replica, &write.head);
    solo_settle_replica(solo);
    dkv_assert(write.head.done == NULL && write.head.status == DKV_OK);
    return write.result;
}

uint64_t solo_put(struct solo *solo, struct dkv_slice key, const char *value)
{
    const struct kv_command command = {.op = value != NULL ? KV_OP_PUT : KV_OP_DELETE,
                                       .key = key,
                                       .value = {value, value != NULL ? strlen(value) : 0}};

    return solo_apply(solo, kv_command_encode(&command)).revision;
}

uint64_t solo_put_tokens(struct solo *solo, const char *document)
{
    return solo_put(solo, (struct dkv_slice){KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1}, document);
}

void solo_skip_to_base(struct solo *solo)
{
    struct history *history = solo->host.history;

    for (uint64_t at = history_visible(history); at < SOLO_BASE_REVISION; at++)
        solo_propose(solo, kv_command_encode(
                               &(struct kv_command){.op = KV_OP_DELETE, .key = {"absent", 6}}));
    solo_settle_replica(solo);
    dkv_assert(history_visible(history) == SOLO_BASE_REVISION);
}
