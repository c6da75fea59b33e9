/* What the node measures beside its work, and what it tells its peers and the service manager. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/meter.h"
#include "archive/store/bucket.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "os/notify.h"
#include "node/node_private.h"
#include "os/system_stats.h"
#include "history/history.h"
#include "overload/warning.h"
#include "service/warnings.h"

enum { PUBLISH_US = 100 * 1000, SAMPLE_US = 1000 * 1000, RATE_SAMPLES = 11 };

struct rate_sample {
    uint64_t at_us;
    struct meter_totals totals;
};

struct node_monitor {
    uint64_t publish_us, sample_us; /* when they are due */
    struct rate_sample rates[RATE_SAMPLES];
    uint64_t rates_count;
    char status[256]; /* as the service manager has it */

    struct system_stats system;
    struct storage_size storage;
    struct node_job job;
    const char *data_dir, *storage_dir;
    struct system_stats fresh;         /* the job's */
    struct storage_size fresh_storage; /* the job's */
};

/* These outlast a restart within the process. Only the Raft thread uses them. */
static uint64_t started_us, start_time_s, storage_repairs;

static void add_rates(const struct node_monitor *m, struct node_stats *stats)
{
    const struct rate_sample *oldest, *newest;
    double seconds;

    if (m->rates_count < 2)
        return;
    newest = &m->rates[(m->rates_count - 1) % RATE_SAMPLES];
    oldest = &m->rates[m->rates_count < RATE_SAMPLES ? 0 : m->rates_count % RATE_SAMPLES];
    seconds = (double)(newest->at_us - oldest->at_us) / 1e6;
    stats->reads_per_s = (double)(newest->totals.reads - oldest->totals.reads) / seconds;
    stats->writes_per_s = (double)(newest->totals.writes - oldest->totals.writes) / seconds;
}

void node__measure(const struct node *n, struct node_stats *stats_out)
{
    struct replica_stats *replica = &stats_out->replica;
    struct history_status history = history_get_status(n->history);
    const struct state_file *failing = node__failing_state_file(n);

    *stats_out = (struct node_stats){.system = n->monitor->system,
                                     .start_time_s = start_time_s,
                                     .uptime_s = (clock_now_us() - started_us) / 1000000,
                                     .history_bytes = history.bytes,
                                     .storage_repairs = storage_repairs,
                                     .slow_request_us = node__rest_limits(n).slow_request_us};
    (void)snprintf(stats_out->cluster_name, sizeof(stats_out->cluster_name), "%s",
                   n->settings->cluster.name);
    stats_out->system.memory_limit_bytes = n->settings->memory.limit_bytes;
    stats_out->deadlines_max = node__replica_limits(n).deadlines_max;
    overload_describe_full(n->life->overload, clock_now_us(), sizeof(stats_out->full_pools),
                           stats_out->full_pools);
    stats_out->corrupted_file = n->corrupted_file;
    stats_out->has_lost_peers = n->admission != NULL && admission_has_lost_peers(n->admission);
    if (failing != NULL) {
        stats_out->unwritable_file = failing->kind->name;
        stats_out->unwritable_why = status_text(failing->failure);
    }
    stats_out->is_root_token_revoked = n->life->is_root_token_revoked;
    if (n->archive.store != NULL)
        stats_out->archive_fingerprints = bucket_get_fingerprints(n->archive.store);
    add_rates(n->monitor, stats_out);
    replica_stats(n->replica, replica);
    stats_out->snapshot_shortage = replica_snapshot_shortage(n->replica);
    for (uint32_t i = 0; n->links != NULL && i < replica->peers_count; i++) {
        struct peer_stats *peer = &replica->peers[i];
        struct links_traffic traffic;

        links_measure(n->links, peer->id, &peer->rtt_us, &traffic);
        peer->sent_bytes = traffic.sent_bytes;
        peer->received_bytes = traffic.received_bytes;
        peer->dropped_frames = traffic.dropped_frames;
        peer->rtt = traffic.rtt;
    }
}

static const char *activity(const struct node_view *view)
{
    if (view->is_restoring)
        return "; restoring a snapshot";
    if (view->storage_trouble[0] != '\0')
        return "; the storage does not answer";
    if (view->content == VIEW_CONTENT_LOST)
        return "; rebuilding the storage";
    if (view->is_recovering)
        return "; recovering lost entries";
    if (view->is_disk_full || view->full[0] != '\0')
        return "; full, writes are refused";
    return "";
}

void node__report_status(struct node *n)
{
    struct node_monitor *m = n->monitor;
    char status[sizeof(m->status)];
    struct node_view view;

    replica_node_view(n->replica, &view);
    (void)snprintf(status, sizeof(status), "%.120s; applied %llu of %llu%s", n->role_text,
                   (unsigned long long)view.applied_index, (unsigned long long)view.commit_index,
                   activity(&view));
    if (n->role_text[0] == '\0' || strcmp(status, m->status) == 0)
        return;
    memcpy(m->status, status, sizeof(status));
    notify_status("%s", status);
}

uint64_t node__storage_bytes(void *ctx)
{
    const struct node *n = ctx;

    return n->monitor == NULL ? 0 : n->monitor->storage.bytes;
}

bool node__storage_has_files(void *ctx, uint64_t *spare_bytes_out)
{
    const struct node *n = ctx;
    struct storage_size size = n->monitor == NULL ? (struct storage_size){0} : n->monitor->storage;

    *spare_bytes_out = max_u64(size.total_bytes, size.bytes) - size.bytes + size.reserve_bytes;
    return size.has_files;
}

static void read_system(struct node *n)
{
    if (pressure_is_short(overload_pressure(n->life->overload)))
        system_stats_trim_heap();
    system_stats_read(n->monitor->data_dir, n->monitor->storage_dir, &n->monitor->fresh);
    /* A plugin may wait for a lock here, so the Raft thread does not ask. */
    if (n->store->ops->stats != NULL)
        n->store->ops->stats(n->store, service_note_storage_size, &n->monitor->fresh_storage);
}

static void take_system(struct node *n)
{
    n->monitor->system = n->monitor->fresh;
    n->monitor->storage = n->monitor->fresh_storage;
}

static void send_warnings(struct node *n)
{
    const struct plugins *p = &n->life->plugins;
    struct node_view view;
    struct node_stats stats;
    struct warning_list list;
    struct access_table *tokens = access_board_table(n->life->access);
    struct warning_facts facts = {.view = &view,
                                  .stats = &stats,
                                  .storage = n->monitor->storage,
                                  .tokens_bytes = access_table_bytes(tokens),
                                  .tokens_bytes_max = access_document_max(n->value_max),
                                  .certificate_expires_s = rest_first_expiry(
                                      p->http_transport, p->peer_transport, p->etcd_transport),
                                  .now_s = clock_wall_s()};

    replica_node_view(n->replica, &view);
    replica_view_identity(n->replica, &view);
    node__measure(n, &stats);
    if (n->life->trust != NULL)
        facts.certificates = trust_report(n->life->trust, facts.now_s);
    facts.history = history_get_reach(n->history);
    list = service_list_warnings(&facts);
    replica_send_warnings(n->replica, &list);
    warning_list_fini(&list);
    free(facts.certificates.rows);
    access_table_unref(tokens);
}

static void sample(struct node *n, uint64_t now_us)
{
    struct node_monitor *m = n->monitor;

    m->sample_us = now_us + SAMPLE_US;
    m->rates[m->rates_count++ % RATE_SAMPLES] = (struct rate_sample){now_us, meter_sum_totals()};
    if (n->links != NULL) {
        links_sample_rtt(n->links);
        send_warnings(n);
    }
    notify_watchdog();
    node__report_status(n);
    if (!m->job.is_busy)
        node__submit(n, ENV_QUEUE_BACKGROUND, &m->job, read_system, take_system);
}

void node__monitor(struct node *n)
{
    struct node_monitor *m = n->monitor;
    uint64_t now_us = clock_now_us();

    if (now_us < m->publish_us)
        return;
    m->publish_us = now_us + PUBLISH_US;
    if (now_us >= m->sample_us)
        sample(n, now_us);
    if (n->workers_count > 0)
        node__publish_stats(n);
}

void node__open_monitor(struct node *n)
{
    struct node_monitor *m = xcalloc(1, sizeof(*m));

    if (started_us == 0) {
        started_us = n->begun_us;
        start_time_s = (uint64_t)clock_wall_s() - (clock_now_us() - started_us) / 1000000;
    }
    storage_repairs += n->life->is_anew;
    m->data_dir = n->datadir == NULL ? NULL : datadir_path(n->datadir);
    m->storage_dir = node__storage_dir(n);
    system_stats_read(m->data_dir, m->storage_dir, &m->system);
    n->monitor = m;
    node__publish_stats(n);
}
