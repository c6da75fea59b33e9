/* GET /metrics, in the Prometheus text format. docs/reference/metrics.md describes every name. */
#include <stdio.h>

#include "api/meter.h"
#include "api/native/stats.h"
#include "api/native/archive.h"
#include "api/native/certificates.h"
#include "api/native/etcd_metrics.h"
#include "api/native/warnings.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "api/exposition.h"
#include "base/log_request.h"
#include "base/refusals.h"
#include "replica/stats.h"

enum { ROUTE_LABEL_SIZE = 64 };

static const char *const failure_names[PROPOSAL_FAILURES] = {
    [FAILURE_NO_LEADER] = "no_leader", [FAILURE_TIMEOUT] = "timeout",
    [FAILURE_NO_SPACE] = "no_space",   [FAILURE_OVERLOADED] = "overloaded",
    [FAILURE_STOPPING] = "stopping",   [FAILURE_REJECTED] = "rejected",
};

static void add_histogram(struct exposition *to, const char *name, const char *help,
                          const struct histogram *histogram)
{
    exposition_family(to, name, "histogram", help);
    exposition_histogram(to, NULL, histogram);
}

/* An absent series is better than a wrong 0, on which an alert would fire. */
static void add_if_known(struct exposition *to, const char *name, const char *help, uint64_t value)
{
    if (value != 0)
        exposition_gauge(to, name, help, value);
}

static void add_raft(struct exposition *to, const struct node_view *view,
                     const struct replica_stats *stats)
{
    exposition_gauge(to, "dkv_raft_has_leader", "Whether this node knows a leader.",
                     view->leader[0] != '\0');
    exposition_gauge(to, "dkv_raft_is_leader", "Whether this node leads.",
                     view->role == VIEW_ROLE_LEADER);
    exposition_gauge(to, "dkv_raft_is_voter", "Whether this node's vote counts.",
                     !view->only_learns);
    exposition_gauge(to, "dkv_member_ok",
                     "Whether this node serves, is caught up, and has the history.",
                     view->health == VIEW_HEALTH_OK);
    exposition_gauge(to, "dkv_takes_writes", "Whether this node leads, and writes succeed.",
                     view->takes_writes);
    exposition_gauge(to, "dkv_raft_term", "Current term.", view->term);
    exposition_counter(to, "dkv_raft_leader_changes_total", "Terms in which a leader was seen.",
                       stats->counters.leader_changes);
    exposition_gauge(to, "dkv_raft_commit_index", "Last committed log index.", view->commit_index);
    exposition_gauge(to, "dkv_raft_applied_index", "Last applied log index.", view->applied_index);
    exposition_gauge(to, "dkv_raft_proposals_pending", "Writes that wait for their outcome.",
                     stats->proposals_pending);
    exposition_family(to, "dkv_raft_proposals_failed_total", "counter", "Writes that failed.");
    for (int i = 0; i < PROPOSAL_FAILURES; i++)
        exposition_count(to, LABEL("reason", failure_names[i]),
                         stats->counters.proposals_failed[i]);
    add_histogram(to, "dkv_raft_commit_duration_seconds",
                  "Time from proposal to commit on the leader, sampled.", &stats->counters.commit);
}

static void add_peers(struct exposition *to, const struct replica_stats *stats)
{
    const struct peer_stats *p, *end = stats->peers + stats->peers_count;

    exposition_family(to, "dkv_raft_follower_lag_entries", "gauge",
                      "Committed entries that a follower lacks, on the leader.");
    for (p = stats->peers; p < end; p++) {
        if (p->has_lag)
            exposition_count(to, LABEL("peer", p->name), p->lag);
    }
    exposition_family(to, "dkv_peer_connected", "gauge", "Whether the connection to a peer is up.");
    for (p = stats->peers; p < end; p++)
        exposition_count(to, LABEL("peer", p->name), p->is_connected);
    exposition_family(to, "dkv_peer_rtt_seconds", "gauge",
                      "Smoothed TCP round-trip time to a peer.");
    for (p = stats->peers; p < end; p++) {
        if (p->rtt_us != 0)
            exposition_seconds(to, LABEL("peer", p->name), p->rtt_us);
    }
    exposition_family(to, "dkv_peer_sent_bytes_total", "counter",
                      "Bytes of frames sent to a peer.");
    for (p = stats->peers; p < end; p++)
        exposition_count(to, LABEL("peer", p->name), p->sent_bytes);
}

static void add_timings(struct exposition *to, const struct replica_stats *stats)
{
    const struct timing_stats *m, *end = stats->timings + stats->timings_count;

    exposition_family(to, "dkv_member_sync_seconds", "gauge",
                      "Recent time of a sync of a member's log.");
    for (m = stats->timings; m < end; m++)
        exposition_seconds(to, LABEL("member", m->name), m->timing.sync_us);
    exposition_family(to, "dkv_member_loop_delay_seconds", "gauge",
                      "Recent delay of a member's Raft loop.");
    for (m = stats->timings; m < end; m++)
        exposition_seconds(to, LABEL("member", m->name), m->timing.loop_delay_us);
    exposition_family(to, "dkv_member_round_trip_seconds", "gauge",
                      "Recent round trip from a member to its nearest majority.");
    for (m = stats->timings; m < end; m++)
        exposition_seconds(to, LABEL("member", m->name), m->timing.round_trip_us);
    exposition_family(to, "dkv_member_apply_seconds", "gauge",
                      "Recent time that a member's storage takes to apply.");
    for (m = stats->timings; m < end; m++)
        exposition_seconds(to, LABEL("member", m->name), m->timing.apply_us);
}

static void add_disk(struct exposition *to, const struct node_stats *stats)
{
    add_histogram(to, "dkv_wal_fsync_duration_seconds",
                  "Time to write and sync one batch of the log.", &stats->replica.wal_sync);
    exposition_counter(to, "dkv_wal_write_bytes_total", "Bytes written to the log.",
                       stats->replica.wal_written_bytes);
    exposition_gauge(to, "dkv_wal_size_bytes", "Size of the log's segments, spares included.",
                     stats->replica.wal_file_bytes);
    if (stats->system.disk_bytes == 0)
        return;
    exposition_gauge(to, "dkv_disk_size_bytes",
                     "Size of the fullest file system with the node's data.",
                     stats->system.disk_bytes);
    exposition_gauge(to, "dkv_disk_available_bytes", "Free space of that file system.",
                     stats->system.disk_available_bytes);
}

static void add_plugin_stat(void *ctx, const char *name, uint64_t value)
{
    exposition_count(ctx, LABEL("name", name), value);
}

static void add_storage(struct exposition *to, const struct service *service,
                        const struct node_view *view, const struct replica_stats *stats)
{
    struct storage_size size = service_storage_size(service);

    exposition_gauge(to, "dkv_storage_up", "Whether the storage answers and has its data.",
                     view->storage_trouble[0] == '\0' && view->content != VIEW_CONTENT_LOST);
    exposition_gauge(to, "dkv_storage_keys", "Number of keys.", view->keys);
    add_if_known(to, "dkv_storage_size_bytes", "Space that the storage uses.", size.bytes);
    add_if_known(to, "dkv_storage_limit_bytes", "Size at which the storage refuses new values.",
                 size.limit_bytes);
    add_histogram(to, "dkv_storage_apply_duration_seconds", "Time to apply one batch of entries.",
                  &stats->counters.apply);
    exposition_family(to, "dkv_storage_plugin_stat", "untyped", "The storage plugin's statistics.");
    service_storage_stats(service, add_plugin_stat, to);
}

/* The label comes from the route table, so that no key gets into it. */
static const char *route_label(const struct api *api, char to[ROUTE_LABEL_SIZE], unsigned label)
{
    const struct route *route =
        label == 0 || label > api->routes_count ? NULL : &api->routes[label - 1];

    if (route == NULL)
        return "none";
    (void)snprintf(to, ROUTE_LABEL_SIZE, "%s%s", route->path,
                   route->kind == ROUTE_PREFIX ? "*" : "");
    return to;
}

static void add_requests(struct exposition *to, const char *route, const struct meter_route *sum)
{
    char status[12];
    struct label labels[] = {{"method", NULL}, {"route", route}, {"code", status}, {NULL, NULL}};

    for (unsigned method = 0; method < METER_METHODS; method++) {
        labels[0].value = http_method_text((enum http_method)method);
        for (unsigned code = 0; code < METER_CODES; code++) {
            if (sum->requests[method][code] == 0)
                continue;
            (void)snprintf(status, sizeof(status), "%d", meter_status(code));
            exposition_count(to, labels, sum->requests[method][code]);
        }
    }
}

static void add_clients(struct exposition *to, const struct api *api,
                        const struct replica_stats *stats)
{
    char route[ROUTE_LABEL_SIZE];
    struct meter_route sum;

    exposition_family(to, "dkv_http_requests_total", "counter", "Requests that have ended.");
    for (unsigned i = 0; i < METER_ROUTES; i++) {
        if (meter_sum_route(i, &sum))
            add_requests(to, route_label(api, route, i), &sum);
    }
    exposition_family(to, "dkv_http_request_duration_seconds", "histogram",
                      "Time from a complete request to its answer.");
    for (unsigned i = 0; i < METER_ROUTES; i++) {
        if (meter_sum_route(i, &sum))
            exposition_histogram(to, LABEL("route", route_label(api, route, i)), &sum.duration);
    }
    exposition_gauge(to, "dkv_http_connections", "Open client connections.",
                     meter_sum_totals().connections);
    exposition_family(to, "dkv_refused_total", "counter", "What this node has refused.");
    for (int i = 0; i < REFUSALS; i++)
        exposition_count(to, LABEL("reason", refusal_names[i]), refusals_sum((enum refusal)i));
    exposition_count(to, LABEL("reason", "frames"), stats->frames_refused);
    exposition_counter(to, "dkv_log_requests_dropped_total",
                       "Lines of the access log that were dropped.", log_requests_dropped());
}

static void add_etcd_codes(struct exposition *to, const char *method,
                           const struct meter_etcd_method *sum)
{
    for (unsigned code = 0; code < METER_GRPC_CODES; code++) {
        const struct label labels[] = {
            {"method", method}, {"code", meter_grpc_code_names[code]}, {NULL, NULL}};

        if (sum->counts[code] > 0)
            exposition_count(to, labels, sum->counts[code]);
    }
}

static void add_etcd_calls(struct exposition *to)
{
    struct meter_etcd_method sum;

    exposition_family(to, "dkv_etcd_requests_total", "counter",
                      "Calls of etcd's API that have ended.");
    for (unsigned i = 0; i < METER_ETCD_METHODS; i++) {
        const char *method = meter_sum_etcd_method(i, &sum);

        if (method != NULL)
            add_etcd_codes(to, method, &sum);
    }
    exposition_family(to, "dkv_etcd_request_duration_seconds", "histogram",
                      "Time from a complete call of etcd's API to its answer.");
    for (unsigned i = 0; i < METER_ETCD_METHODS; i++) {
        const char *method = meter_sum_etcd_method(i, &sum);

        if (method != NULL)
            exposition_histogram(to, LABEL("method", method), &sum.duration);
    }
}

static void add_history(struct exposition *to, const struct service *service)
{
    struct history_reach reach = history_get_reach(service_history(service));

    exposition_gauge(to, "dkv_history_oldest_revision", "Oldest revision that can be read.",
                     reach.oldest);
    exposition_gauge(to, "dkv_history_oldest_timestamp_seconds",
                     "Oldest time that can be read; 0 if there is none.", reach.oldest_ms / 1000);
    exposition_gauge(to, "dkv_history_disk_bytes", "Files of the change history.",
                     reach.disk_bytes);
    exposition_gauge(to, "dkv_history_disk_limit_bytes", "Most that those files may take.",
                     reach.disk_bytes_max);
    exposition_counter(to, "dkv_history_fetched_bytes_total",
                       "History that was fetched from peers.", reach.fetched_bytes);
    exposition_counter(to, "dkv_history_damaged_files_total",
                       "Files of the history that were found corrupted.", reach.damaged_files);
}

static void add_state(struct exposition *to, const struct node_view *view,
                      const struct node_stats *stats)
{
    exposition_gauge(to, "dkv_watchers", "Watches, long polls and lock waiters.",
                     meter_sum_totals().watchers);
    exposition_gauge(to, "dkv_history_size_bytes", "Memory of the change history.",
                     stats->history_bytes);
    exposition_gauge(to, "dkv_leases", "Leases that exist.", view->leases);
    exposition_counter(to, "dkv_leases_expired_total", "Leases that have expired.",
                       view->leases_expired);
}

static void add_backup(struct exposition *to, const struct backup_view *backup)
{
    add_if_known(to, "dkv_backup_last_success_timestamp_seconds",
                 "When the newest scheduled backup was made.", backup->success_s);
    exposition_gauge(to, "dkv_backup_dir_missing", "Whether backup.dir is missing or read-only.",
                     backup->is_dir_missing);
    if (backup->interval_s == 0)
        return;
    exposition_gauge(to, "dkv_backup_interval_seconds", "Time between scheduled backups.",
                     backup->interval_s);
    exposition_gauge(to, "dkv_backup_failing", "Whether the last scheduled backup failed.",
                     backup->result == VIEW_BACKUP_FAILED);
}

static void add_check(void *ctx, const char *name, bool is_ok)
{
    exposition_count(ctx, LABEL("name", name), is_ok);
}

static void add_health(struct exposition *to, struct call *call, const struct node_stats *stats)
{
    exposition_family(to, "dkv_healthcheck", "gauge", "Whether a check of /readyz passes.");
    health_each_check(call, add_check, to);
    exposition_family(to, "dkv_repairs_total", "counter", "Repairs from other nodes' data.");
    exposition_count(to, LABEL("kind", "log_entry"), stats->replica.wal_entries_repaired);
    exposition_count(to, LABEL("kind", "storage"), stats->storage_repairs);
    add_if_known(to, "dkv_tls_cert_expiry_timestamp_seconds",
                 "When the first of this node's certificates expires.",
                 (uint64_t)service_certificate_expires(call->op.service));
    certificates_add_metrics(call, to);
    exposition_family(to, "dkv_build_info", "gauge", "The version of dkvd, as a label.");
    exposition_count(to, LABEL("version", PACKAGE_VERSION), 1);
}

static void add_process(struct exposition *to, const struct node_stats *stats)
{
    const struct system_stats *system = &stats->system;

    exposition_family(to, "process_cpu_seconds_total", "counter", "User and system CPU time.");
    exposition_seconds(to, NULL, system->cpu_us);
    add_if_known(to, "process_resident_memory_bytes", "Resident memory.", system->resident_bytes);
    add_if_known(to, "process_virtual_memory_bytes", "Virtual memory.", system->virtual_bytes);
    add_if_known(to, "dkv_memory_limit_bytes", "The cgroup's limit that buffers are sized for.",
                 system->memory_limit_bytes);
    add_if_known(to, "process_open_fds", "Open file descriptors.", system->open_fds);
    add_if_known(to, "process_max_fds", "Limit of open file descriptors.", system->max_fds);
    exposition_gauge(to, "process_start_time_seconds", "When the process started.",
                     stats->start_time_s);
}

void route_metrics(struct call *call, struct dkv_slice rest)
{
    const struct service *service = call->op.service;
    struct exposition out = {0};
    struct node_stats stats;
    struct node_view view;

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    service_node_view(service, &view);
    service_node_stats(service, &stats);
    add_raft(&out, &view, &stats.replica);
    add_peers(&out, &stats.replica);
    add_timings(&out, &stats.replica);
    add_disk(&out, &stats);
    add_storage(&out, service, &view, &stats.replica);
    add_clients(&out, call->api, &stats.replica);
    add_etcd_calls(&out);
    add_state(&out, &view, &stats);
    add_history(&out, service);
    add_backup(&out, &view.backup);
    exposition_gauge(&out, "dkv_purge_pending", "Whether the last purge is unfinished here.",
                     view.purge_pending[0] != '\0');
    archive_add_metrics(&out, &view.archive);
    add_health(&out, call, &stats);
    warnings_add_metrics(call, &view, &out);
    add_process(&out, &stats);
    if (call->wants_etcd_metrics)
        etcd_metrics_add(&out, service, &view, &stats.replica);
    reply_text(call, 200, "text/plain; version=0.0.4; charset=utf-8", out.text.data, out.text.len);
    buf_fini(&out.text);
}
