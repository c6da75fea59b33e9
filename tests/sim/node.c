/* The life of a node: its clock, its disk, its storage and its loop, each at its own speed. */
#include "world.h"

#include <stdlib.h>

#include "archives.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "clusters.h"
#include "endpoint.h"
#include "service/changes.h"
#include "undo_log.h"

enum {
    LOOP_US = 40,            /* until a turn has seen all that came in */
    START_AGAIN_US = 500000, /* after a process ended by itself, as a service manager does it */
    STORE_US = 30,
    RESTLESS_TURNS_MAX = 1000
};

bool node_is_up(const struct node *n)
{
    return n->host->replica != NULL;
}

/* --- its clock --- */

static uint64_t local_now(const struct node *n)
{
    uint64_t passed = n->world->now_us - n->clock_at_us;

    return n->clock_us + passed + passed * n->drift_ppm / 1000000;
}

/* When its clock will show that. */
static uint64_t when(const struct node *n, uint64_t local_us)
{
    uint64_t now = local_now(n);

    if (local_us <= now)
        return n->world->now_us;
    if (local_us - now > NEVER / 2000000)
        return NEVER;
    return n->world->now_us + 1 + (local_us - now) * 1000000 / (1000000 + n->drift_ppm);
}

/* --- what is due next --- */

static uint64_t latest(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t job_us(struct node *n, int lane)
{
    struct world *w = n->world;
    uint64_t us = w->plan->settings.disk_us;

    if (lane == LANE_STORE)
        return latest(w->now_us, n->store_until_us) + STORE_US + world_chance(w, STORE_US);
    /* Some uploads outlast a change of leader. */
    if (lane == ENV_QUEUE_ARCHIVE)
        return w->now_us + world_chance(w, world_chance(w, 32) == 0 ? 3000000 : 50000);
    us = us / 2 + world_chance(w, us);
    if (world_chance(w, 256) == 0)
        us *= 20; /* now and then a disk does something else first */
    if (w->now_us < n->slow_until_us)
        us += n->slow_us;
    us += slowness_job_us(n, lane);
    if (lane != ENV_QUEUE_LOG)
        us += latest(w->now_us, n->rest_until_us) - w->now_us;
    return latest(w->now_us, n->disk_until_us) + us;
}

static void plan_lanes(struct node *n)
{
    uint64_t next = n->turn_us;

    for (int i = 0; i < LANES; i++) {
        const struct list *jobs = i == LANE_STORE ? &n->host->applies : &n->host->e.waiting[i];

        if (n->lane_us[i] == NEVER && !list_is_empty(jobs))
            n->lane_us[i] = job_us(n, i);
        if (n->lane_us[i] < next)
            next = n->lane_us[i];
    }
    n->next_us = latest(next, n->paused_until_us);
}

void node_touch(struct node *n)
{
    n->host->e.now_us = local_now(n);
}

static bool has_stopped(const struct node *n)
{
    return n->host->e.exit_code != 0 || fs_mem_is_off(n->host->fs);
}

static bool has_ended(struct node *n)
{
    struct world *w = n->world;
    bool has_power = !n->loses_power;

    if (!has_stopped(n))
        return false;
    if (!n->has_io_error && has_power)
        world_fail(w, n->number, "the process ended by itself with code %d: %s",
                   n->host->e.exit_code, n->host->e.why);
    node_end(n, has_power ? END_KILL : END_POWER, n->mode, START_AGAIN_US);
    return true;
}

void node_touched(struct node *n)
{
    uint64_t soon = n->world->now_us + LOOP_US;

    if (n->world->hand != NULL || has_ended(n))
        return;
    if (soon < n->turn_us)
        n->turn_us = soon;
    plan_lanes(n);
}

/* --- what it does --- */

static void finish_applied(struct node *n)
{
    struct list *link;

    while ((link = list_pop(&n->applied)) != NULL) {
        struct apply_job *job = container_of(link, struct apply_job, link);

        job->done(job);
    }
}

void node_turn(struct node *n)
{
    host_turn(n->host);
    if (has_stopped(n))
        return;
    check_turn(n);
    if (n->host->serving.service == NULL)
        return;
    actors_delay(n);
    host_service_turn(&n->host->serving);
}

static void turn(struct node *n)
{
    uint64_t deadline;

    node_touch(n);
    (void)env_test_finish(&n->host->e);
    finish_applied(n);
    node_turn(n);
    if (!has_stopped(n))
        greeting_after_turn(n);
    if (has_ended(n))
        return;
    deadline = host_deadline_us(n->host);
    n->restless_turns = deadline <= n->host->e.now_us ? n->restless_turns + 1 : 0;
    if (n->restless_turns > RESTLESS_TURNS_MAX)
        world_fail(n->world, n->number, "D3-20: its loop turns without a rest");
    n->turn_us = deadline == 0 ? n->world->now_us + LOOP_US : when(n, deadline);
    plan_lanes(n);
}

static void work(struct host *h, struct apply_job *job)
{
    struct node *n = node_of(h);
    raft_index had = n->host->store->index;

    n->may_differ = n->may_differ || h->will_diverge;
    changes_prepare(n);
    host_work(h, job);
    if (world_has_clusters(n->world) && job->kind == APPLY_ENTRIES && job->status == DKV_OK)
        histories_apply(n, &job->batch);
    if (!world_checks(n->world, CHECK_HISTORY))
        return;
    if (job->kind == APPLY_ENTRIES && job->status == DKV_OK && job->batch.entries[0].index > had)
        ledger_apply(n->world, n, &job->batch);
    if (world_checks(n->world, CHECK_CONTENT) && !host_has_diverged(h))
        ledger_state(n->world, n, &job->state);
}

struct apply_job *node_apply(struct node *n)
{
    struct apply_job *job = container_of(list_pop(&n->host->applies), struct apply_job, link);

    work(n->host, job);
    return job;
}

static void apply(struct node *n)
{
    list_push(&n->applied, &node_apply(n)->link);
    if (world_chance(n->world, 200) == 0)
        host_sync_storage(n->host);
}

bool node_work(struct node *n, enum env_queue queue)
{
    uint64_t ops = fs_mem_ops(n->host->fs), syncs = fs_mem_syncs(n->host->fs);
    bool had_failed = fs_mem_has_failed(n->host->fs);
    bool any = env_test_work(&n->host->e, queue);

    n->synced_us[queue] = n->world->now_us + (fs_mem_syncs(n->host->fs) - syncs) * n->speed.sync_us;
    if (queue != ENV_QUEUE_LOG)
        return any;
    if (n->log_has_failed && fs_mem_ops(n->host->fs) != ops)
        world_fail(n->world, n->number, "D3-21: the log is written after an error of its disk");
    if (!had_failed && fs_mem_has_failed(n->host->fs))
        n->log_has_failed = true;
    return any;
}

void node_step(struct node *n)
{
    uint64_t now = n->world->now_us;

    if (losses_decide(n))
        return;
    if (n->turn_us <= now) {
        turn(n);
        return;
    }
    for (int i = 0; i < LANES; i++) {
        if (n->lane_us[i] > now)
            continue;
        n->lane_us[i] = NEVER;
        if (i == LANE_STORE)
            apply(n);
        else
            (void)node_work(n, (enum env_queue)i);
        break;
    }
    node_touched(n);
}

/* --- from start to end --- */

void node_look_later(struct node *n, uint64_t in_us)
{
    world_push(n->world, (struct event){.at_us = n->world->now_us + in_us,
                                        .kind = EVENT_NODE,
                                        .from = (uint16_t)n->number});
}

struct replica_config node_config(const struct node *n, uint64_t log_bytes)
{
    const struct world *w = n->world;
    const struct plan_settings *s = &w->plan->settings;
    struct replica_config c = host_config(n->number, log_bytes);

    c.ops = &net_ops;
    c.members = n->members_count > 0 ? n->members : w->members;
    c.members_count = n->members_count > 0 ? n->members_count : s->nodes;
    c.lease_reads = (s->leases >> n->number & 1) != 0;
    c.check_interval_us = 1000 * s->check_ms;
    if (s->service_clients != 0 && s->seed % 2 == 0)
        c.etcd_url = "http://127.0.0.1:2";
    if (world_has_few_deadlines(w))
        c.limits.deadlines_max = 6 + s->service_clients;
    if (s->txn_percent != 0 && s->seed % 2 == 1)
        c.first_segment_bytes = c.segment_bytes / 2;
    if (s->kbit_min != 0)
        c.segment_bytes = 1 << 20;
    if (s->kbit_min != 0 || s->seed % 4 == 3)
        c.messages_in_flight = 4096;
    c.file_chunk_bytes = (uint32_t)s->file_chunk_bytes;
    return c;
}

int node_boot(struct node *n, const struct replica_config *config, uint64_t seed,
              struct dkv_error *err)
{
    int status = host_start(n->host, config, local_now(n), seed, err);

    n->log_has_failed = false;
    world_note(n->world, n->number, "starts", (uint64_t)-status, n->host->store->index);
    if (status == DKV_OK)
        check_start(n);
    return status;
}

void node_start(struct node *n)
{
    struct world *w = n->world;
    struct replica_config config = node_config(n, w->plan->settings.log_bytes);
    struct dkv_error err = {0};

    dkv_assert(!node_is_up(n));
    n->clock_us = 1000000 + world_chance(w, 1000000000); /* another boot */
    n->clock_at_us = w->now_us;
    n->drift_ppm = world_chance(w, w->plan->settings.drift_ppm + 1);
    n->loses_power = n->has_io_error = false;
    fs_mem_fail_at(n->host->fs, 0, DKV_OK);
    n->host->may_stop = w->now_us < n->full_until_us;
    n->host->may_be_damaged = !world_has_clusters(w);
    n->starts_us = NEVER;
    for (int i = 0; i < LANES; i++)
        n->lane_us[i] = NEVER;
    greeting_configure(n, &config);
    archives_configure(w, &config);
    if (node_boot(n, &config, rng_next(&w->rng) >> 24, &err) != DKV_OK) {
        if (!n->host->may_stop)
            world_fail(w, n->number, "the node does not start: %s", err.text);
        if (w->is_verbose || w->is_healed)
            printf("n%u does not start: %s\n", n->number + 1, err.text);
        n->starts_us = w->now_us + START_AGAIN_US;
        node_look_later(n, START_AGAIN_US);
        return;
    }
    endpoint_open(n);
    actors_configure(n);
    w->totals.starts++;
    undo_log_check_start(n);
    n->turn_us = w->now_us;
    plan_lanes(n);
    net_node_changed(w, n->number);
}

void node_halt(struct node *n, enum node_end how, enum fs_mem_crash_mode mode, uint64_t seed)
{
    static const char *const words[] = {"stops", "is killed", "loses power"};

    world_note(n->world, n->number, words[how], mode, 0);
    undo_log_note_end(n, how);
    n->is_dying = how != END_STOP;
    finish_applied(n);
    if (how == END_STOP)
        host_stop(n->host, work);
    else if (how == END_KILL)
        host_kill(n->host);
    else
        host_power_cut(n->host, mode, seed);
    endpoint_close(n);
    n->is_dying = false;
}

void node_end(struct node *n, enum node_end how, enum fs_mem_crash_mode mode, uint64_t for_us)
{
    struct world *w = n->world;

    if (n->loses_power && how != END_POWER) {
        how = END_POWER; /* now at the latest */
        mode = n->mode;
    }
    node_halt(n, how, mode, how == END_POWER ? rng_next(&w->rng) : 0);
    histories_disturb(w);
    n->next_us = n->turn_us = NEVER;
    n->starts_us = w->now_us + for_us;
    node_look_later(n, for_us);
    net_node_changed(w, n->number);
}

static void begin_anew(struct node *n)
{
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, 0);
    host_replace_storage(n->host, fake_store_new());
}

static void set_capacity(struct node *n)
{
    if (n->world->now_us < n->full_until_us)
        return;
    fs_mem_set_capacity(n->host->fs, 1u << 30);
    fs_mem_refuse_names(n->host->fs, false);
}

void node_look(struct node *n)
{
    uint64_t now = n->world->now_us;

    set_capacity(n);
    n->host->is_storage_full = n->host->has_no_room = now < n->full_store_until_us;
    n->host->is_storage_away = now < n->away_until_us;
    n->host->is_sync_failing = now < n->no_sync_until_us;
    if (node_is_up(n) && n->host->is_damaged)
        begin_anew(n);
    if (node_is_up(n) || !n->is_there || n->starts_us > now)
        return;
    if (n->dir.is_joining)
        clusters_ask_to_join(n);
    else
        node_start(n);
}

struct node *node_new(struct world *w, uint32_t number)
{
    struct node *n = xcalloc(1, sizeof(*n));

    n->world = w;
    n->number = number;
    n->id = REPLICA_ID(number);
    n->is_there = true;
    n->turn_us = n->next_us = NEVER;
    slowness_draw(n);
    list_init(&n->applied);
    n->host = &w->hosts[number];
    host_create(n->host, w->plan->settings.in_memory != 0);
    n->host->owner = n;
    if (w->plan->settings.txn_percent != 0)
        n->host->window_bytes = (size_t)4096 << 2 * (number % 3);
    n->host->has_service = n->host->asks_for_tokens = w->plan->settings.service_clients != 0;
    n->host->history_bytes = w->plan->settings.history_bytes;
    host_plant_bug(n->host, (enum host_sabotage)w->plan->settings.bug);
    return n;
}

void node_free(struct node *n)
{
    if (node_is_up(n))
        node_halt(n, END_STOP, FS_MEM_KEEP_ALL, 0);
    losses_free(n);
    endpoint_free(n);
    host_fini(n->host);
    free(n->window);
    free(n->undo_log);
    free(n);
}
