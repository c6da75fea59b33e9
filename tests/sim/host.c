#include "host.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/error.h"
#include "kv/command.h"
#include "kv/machine/machine_private.h"
#include "kv/files/snapshot.h"
#include "history/disk/disk.h"

static void store_becomes(struct host *h, struct fake_store *store)
{
    fake_store_free(h->store);
    h->store = store;
}

void host_create(struct host *h, bool is_in_memory)
{
    *h = (struct host){.is_in_memory = is_in_memory,
                       .entry_version = KV_COMMAND_VERSION,
                       .fs = fs_mem_new(),
                       .store = fake_store_new(),
                       .synced = fake_store_new()};
    list_init(&h->applies);
}

void host_fini(struct host *h)
{
    dkv_assert(h->replica == NULL);
    h->fs->ops->free(h->fs);
    if (h->disk_at_start != NULL)
        h->disk_at_start->ops->free(h->disk_at_start);
    fake_store_free(h->store);
    fake_store_free(h->synced);
    access_board_free(&h->serving.board);
}

void host_sync_storage(struct host *h)
{
    if (h->is_in_memory)
        return; /* nothing is left of it anyway */
    history_disk_sync(h->history_disk);
    if (h->history_disk != NULL && fs_mem_is_off(h->fs))
        return; /* The power failed before the commit. */
    fake_store_free(h->synced);
    h->synced = fake_store_copy(h->store);
}

void host_replace_disk(struct host *h, struct fs *disk)
{
    h->fs->ops->free(h->fs);
    h->fs = disk;
}

void host_replace_storage(struct host *h, struct fake_store *store)
{
    store_becomes(h, store);
    host_sync_storage(h);
}

struct host_copy host_save(const struct host *h)
{
    return (struct host_copy){fs_mem_crash(h->fs, FS_MEM_KEEP_ALL, 1), fake_store_copy(h->store)};
}

void host_put_back(struct host *h, struct host_copy *copy)
{
    dkv_assert(h->replica == NULL);
    host_replace_disk(h, copy->fs);
    if (h->is_in_memory)
        fake_store_free(copy->store);
    host_replace_storage(h, h->is_in_memory ? fake_store_new() : copy->store);
    *copy = (struct host_copy){0};
}

static int remove_one(void *ctx, const char *name)
{
    struct fs *fs = ctx;
    char path[64];

    (void)snprintf(path, sizeof(path), "snap/%s", name);
    return fs->ops->remove(fs, path) == DKV_OK; /* the folder has changed: begin again */
}

void host_lose_content(struct host *h)
{
    dkv_assert(h->replica == NULL);
    host_replace_storage(h, fake_store_new());
    while (h->fs->ops->list(h->fs, "snap", remove_one, h->fs) == 1)
        continue;
}

struct rot {
    struct fs *fs;
    unsigned permille;
};

static int rot_one(void *ctx, const char *name)
{
    const struct rot *rot = ctx;
    char path[64];
    size_t len = 0;

    (void)snprintf(path, sizeof(path), "snap/%s", name);
    if (fs_mem_bytes(rot->fs, path, &len) != NULL && len > 0)
        fs_mem_rot(rot->fs, path, len * rot->permille / 1000, 1);
    return 0;
}

void host_rot_snapshots(struct host *h, unsigned permille)
{
    dkv_assert(h->replica == NULL);
    host_replace_storage(h, fake_store_new());
    (void)h->fs->ops->list(h->fs, "snap", rot_one, &(struct rot){h->fs, permille});
}

/* --- its storage --- */

static int restore(void *ctx, const char *path, struct kv_state *state_out, struct dkv_error *err)
{
    struct host *h = ctx;
    struct kv_load load = {.err = {0}};
    int status;

    kv_machine_close_history(h->machine);
    status = kv_snapshot_restore(h->fs, path, &h->store->base, 0, NULL, err);
    if (h->sabotage == SABOTAGE_RESTORE)
        fake_store_forget_one(h->store);
    host_sync_storage(h);
    if (status == DKV_OK) {
        status = kv_machine_load(h->machine, &load);
        *err = load.err;
    }
    *state_out = *kv_machine_state(h->machine);
    return status;
}

/* It lies below every range of a transaction, so that it changes no result. */
static const uint8_t stray_key[] = {KV_SPACE_USER, '!'};

bool host_has_diverged(const struct host *h)
{
    return fake_store_find(h->store, stray_key, sizeof(stray_key)) != NULL;
}

/* Content and digest fit each other, so that only another node can tell. */
static void diverge(struct host *h)
{
    uint8_t header[KV_RECORD_HEADER_BYTES];
    struct dkv_slice record = {header, sizeof(header)}, name = {stray_key + 1, 1};

    h->will_diverge = false;
    kv_record_put_header(header,
                         &(struct kv_record){.changes = 1, .create_revision = 1, .revision = 1});
    fake_store_add(h->store, (struct dkv_slice){stray_key, sizeof(stray_key)}, record);
    kv_digest_add(&h->machine->state.digest, kv_digest_of(name, record));
    h->machine->state.keys++;
}

static int apply_batch(struct host *h, struct kv_batch *batch)
{
    int status = kv_machine_apply(h->machine, batch);

    if (h->sabotage == SABOTAGE_STORAGE && h->store->index % 50 == 0)
        fake_store_forget_one(h->store);
    return status;
}

static int do_job(struct host *h, struct apply_job *job)
{
    struct kv_state state;

    switch (job->kind) {
    case APPLY_ENTRIES:
        if (h->is_storage_away)
            return DKV_EUNAVAIL;
        if (h->is_storage_full)
            return DKV_ENOSPC;
        if (h->will_diverge)
            diverge(h);
        return apply_batch(h, &job->batch);
    case APPLY_SYNC:
        if (h->is_sync_failing)
            return DKV_ENOSPC;
        host_sync_storage(h);
        job->durable_index = h->store->index;
        return DKV_OK;
    case APPLY_PIN:
        if (h->has_no_snapshots)
            return DKV_ENOTSUP;
        return h->store->base.ops->snapshot_open(&h->store->base, &job->view);
    case APPLY_RESTORE:
        if (h->has_no_room)
            return DKV_ENOSPC;
        return restore(h, job->path, &state, &job->err);
    case APPLY_REWRITE:
        return h->has_no_room ? dkv_error_set(&job->err, DKV_ENOSPC, "no space") : DKV_OK;
    case APPLY_LOOK:
        return DKV_OK;
    }
    return DKV_EINVAL;
}

raft_index host_sync_at_start(void *ctx)
{
    struct apply_job job = {.kind = APPLY_SYNC};

    return do_job(ctx, &job) == DKV_OK ? job.durable_index : 0;
}

void host_work(struct host *h, struct apply_job *job)
{
    job->status = do_job(h, job);
    job->state = *kv_machine_state(h->machine);
    apply_job_take_deadlines(job, h->machine);
    job->full = h->refuses_values ? "the fake is full" : NULL;
}

void host_apply(void *ctx, struct apply_job *job)
{
    struct host *h = ctx;

    list_push(&h->applies, &job->link);
}

void host_storage_damaged(void *ctx)
{
    atomic_store(&((struct host *)ctx)->serving.verdict, DKV_ECORRUPT);
}

void host_remember(void *ctx, const struct replica_acknowledged *acknowledged)
{
    struct host *h = ctx;
    struct replica_acknowledged *known = &h->remembers[(acknowledged->member - 1) % HOSTS_MAX];

    if (acknowledged->term > known->term ||
        (acknowledged->term == known->term && acknowledged->index > known->index))
        *known = *acknowledged;
}

/* --- its life --- */

static void note_disk(struct host *h)
{
    if (h->sabotage != SABOTAGE_DISK)
        return;
    if (h->disk_at_start != NULL)
        h->disk_at_start->ops->free(h->disk_at_start);
    h->disk_at_start = fs_mem_crash(h->fs, FS_MEM_KEEP_ALL, 1);
}

void host_plant_bug(struct host *h, enum host_sabotage bug)
{
    h->sabotage = bug;
    note_disk(h);
}

struct replica_member host_member(uint32_t number)
{
    struct replica_member m = {.id = REPLICA_ID(number)};

    (void)snprintf(m.name, sizeof(m.name), "n%u", number + 1);
    (void)snprintf(m.address, sizeof(m.address), "127.0.0.1:%u", 9000 + number);
    return m;
}

struct replica_config host_config(uint32_t number, uint64_t log_bytes)
{
    return (struct replica_config){.self = REPLICA_ID(number),
                                   .cluster_id = {9},
                                   .incarnation = 100 + number,
                                   .http_address = "127.0.0.1:1",
                                   .storage_name = "fake",
                                   .heartbeat_us = T_US / 4,
                                   .election_us = T_US,
                                   .disk_stall_us = 5 * T_US,
                                   .limits = {.request_timeout_us = TIMEOUT_US,
                                              .slow_request_us = T_US / 4,
                                              .log_bytes_max = log_bytes,
                                              .log_keep_bytes = log_bytes / 4,
                                              .log_catch_up_bytes = 2 * log_bytes,
                                              .key_max = 500,
                                              .deadlines_max = 100000,
                                              .value_max = 64 << 10},
                                   .message_bytes_max = 64 << 10,
                                   .messages_in_flight = 4,
                                   .batch_delay_us = 2000,
                                   .read_hedge_us = 2000,
                                   .requests_pending_max = 1000,
                                   .uncommitted_bytes_max = 1 << 20,
                                   .log_memory_bytes = 1 << 20,
                                   .segment_bytes = 128 << 10,
                                   .spare_segments = 3,
                                   .chunk_bytes = CHUNK,
                                   .check_bytes = 4 << 10};
}

static void close_machine(struct host *h)
{
    kv_machine_close(&h->machine);
    history_disk_close(&h->history_disk);
    if (h->history != NULL)
        history_free(&h->history);
}

static void open_history_files(struct host *h, struct replica_config *c)
{
    const struct history_disk_config config = {
        .history = h->history, .fs = h->fs, .owner = c->incarnation, .max_bytes = h->history_bytes};

    c->history = h->history;
    if (h->history_bytes == 0)
        return;
    c->history_disk = h->history_disk = history_disk_open(&config);
}

int host_start(struct host *h, const struct replica_config *config, uint64_t now_us, uint64_t seed,
               struct dkv_error *err)
{
    struct kv_machine_config machine = {.hash_key = {3, 4}, .reports_deadlines = true};
    struct replica_config c = *config;
    int status;

    dkv_assert(h->replica == NULL);
    env_test_init(&h->e, h->fs, (h->starts++ << 40) + seed);
    h->e.now_us = now_us;
    list_init(&h->applies);
    for (size_t i = 0; i < sizeof(c.cluster_id); i++)
        machine.home.cluster_id[i] = c.cluster_id[i];
    if (h->window_bytes != 0) {
        h->history = history_new(&(struct history_config){.max_bytes = h->window_bytes});
        history_hooks(h->history, &machine.history);
        open_history_files(h, &c);
    }
    if (h->has_service)
        host_service_prepare(h, (h->starts << 40) + seed, &machine, &c);
    status = kv_machine_open(&h->store->base, NULL, &machine, &h->machine, err);
    dkv_assert(status == DKV_OK);
    c.env = &h->e.env;
    c.ctx = h;
    c.has_log = h->has_log;
    c.entry_version = h->entry_version;
    c.state = *kv_machine_state(h->machine);
    c.storage_is_durable = !h->is_in_memory;
    status = replica_open(&c, restore, &h->replica, err);
    if (status != DKV_OK) {
        for (int i = 0; i < ENV_QUEUE_COUNT; i++)
            dkv_assert(list_is_empty(&h->e.waiting[i])); /* nobody is left to wait for them */
        close_machine(h);
        h->replica = NULL;
        return status;
    }
    h->has_log = true;
    h->is_damaged = false;
    note_disk(h);
    if (h->has_service)
        host_service_open(&h->serving, &c);
    return DKV_OK;
}

void host_turn(struct host *h)
{
    if (h->serving.service != NULL)
        host_service_sync_tokens(&h->serving);
    replica_turn(h->replica);
}

uint64_t host_deadline_us(const struct host *h)
{
    uint64_t replica_us = replica_deadline_us(h->replica);
    uint64_t service_us =
        h->serving.service != NULL ? host_service_deadline_us(&h->serving) : UINT64_MAX;

    return replica_us < service_us ? replica_us : service_us;
}

static void end(struct host *h, host_work_fn *work)
{
    struct list *link;

    if (h->serving.service != NULL)
        host_service_close(&h->serving);
    else
        replica_cancel(h->replica);
    while ((link = list_pop(&h->applies)) != NULL) {
        struct apply_job *job = container_of(link, struct apply_job, link);

        work(h, job);
        job->done(job);
    }
    env_test_run(&h->e);
    replica_close(&h->replica);
    close_machine(h);
}

void host_stop(struct host *h, host_work_fn *work)
{
    end(h, work);
    if (h->is_in_memory)
        host_replace_storage(h, fake_store_new());
}

/* The jobs that wait still run while the process is taken apart, but nothing of them may last: neither
 * on the disk, nor in the storage, nor in what a later power cut leaves of the storage. */
static void end_on(struct host *h, struct fs *disk, struct fake_store *left)
{
    struct fake_store *synced = fake_store_copy(h->synced);

    fs_mem_power_off_at(h->fs, 1);
    end(h, host_work);
    host_replace_disk(h, disk);
    store_becomes(h, left);
    fake_store_free(h->synced);
    h->synced = synced;
}

void host_power_cut(struct host *h, enum fs_mem_crash_mode mode, uint64_t seed)
{
    struct fs *from = h->sabotage == SABOTAGE_DISK ? h->disk_at_start : h->fs;
    struct fs *disk = fs_mem_crash(from, mode, seed);

    end_on(h, disk, h->is_in_memory ? fake_store_new() : fake_store_copy(h->synced));
}

void host_kill(struct host *h)
{
    struct fs *disk = fs_mem_crash(h->fs, FS_MEM_KEEP_ALL, 1);

    end_on(h, disk, h->is_in_memory ? fake_store_new() : fake_store_copy(h->store));
}
