#include "api/native/etcd_metrics.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/meter.h"
#include "base/mem.h"
#include "common/commit_times.h"
#include "service/read/revisions.h"

enum { ID_SIZE = 17 };

/* etcd names a member as `etcdctl member list` does. */
static const char *id_text(char to[ID_SIZE], uint64_t id)
{
    (void)snprintf(to, ID_SIZE, "%" PRIx64, id);
    return to;
}

static void add_raft(struct exposition *to, const struct node_view *view,
                     const struct replica_stats *stats)
{
    const uint64_t *failed = stats->counters.proposals_failed;

    exposition_gauge(to, "etcd_server_has_leader", "Whether this node knows a leader.",
                     view->leader[0] != '\0');
    exposition_gauge(to, "etcd_server_is_leader", "Whether this node leads.",
                     view->role == VIEW_ROLE_LEADER);
    exposition_gauge(to, "etcd_server_is_learner", "Whether this node has no vote.",
                     view->only_learns);
    exposition_counter(to, "etcd_server_leader_changes_seen_total",
                       "Terms in which a leader was seen.", stats->counters.leader_changes);
    exposition_gauge(to, "etcd_server_proposals_committed_total", "Last committed log index.",
                     view->commit_index);
    exposition_gauge(to, "etcd_server_proposals_applied_total", "Last applied log index.",
                     view->applied_index);
    exposition_gauge(to, "etcd_server_proposals_pending", "Writes that wait for their outcome.",
                     stats->proposals_pending);
    /* etcd does not count the writes that it refuses before it proposes them. */
    exposition_counter(to, "etcd_server_proposals_failed_total",
                       "Writes that found no leader or timed out.",
                       failed[FAILURE_NO_LEADER] + failed[FAILURE_TIMEOUT]);
}

static void add_wal(struct exposition *to, const struct replica_stats *stats)
{
    exposition_family(to, "etcd_disk_wal_fsync_duration_seconds", "histogram",
                      "Time to write and sync one batch of the log.");
    exposition_buckets(to, NULL,
                       (struct buckets){.first_us = HISTOGRAM_MS_FIRST_US,
                                        .bounds_count = HISTOGRAM_MS_BOUNDS,
                                        .counts = stats->wal_sync.ms_buckets,
                                        .sum_us = stats->wal_sync.sum_us});
    exposition_gauge(to, "etcd_disk_wal_write_bytes_total", "Bytes written to the log.",
                     stats->wal_written_bytes);
}

struct commits {
    uint64_t counts[COMMIT_TIMES_BOUNDS + 1], total, sum_us;
    unsigned buckets_count;
};

static void note_commits(void *ctx, const char *name, uint64_t value)
{
    struct commits *c = ctx;
    char next[COMMIT_TIMES_NAME_SIZE];

    if (strcmp(name, COMMIT_TIMES_SUM) == 0) {
        c->sum_us = value;
    } else if (c->buckets_count <= COMMIT_TIMES_BOUNDS && value >= c->total &&
               strcmp(name, commit_times_name(next, c->buckets_count)) == 0) {
        c->counts[c->buckets_count++] = value - c->total;
        c->total = value;
    }
}

static void add_commits(struct exposition *to, const struct service *service)
{
    struct commits commits = {0};

    service_storage_stats(service, note_commits, &commits);
    if (commits.buckets_count <= COMMIT_TIMES_BOUNDS)
        return;
    exposition_family(to, "etcd_disk_backend_commit_duration_seconds", "histogram",
                      "Time to write and sync one commit of the storage.");
    exposition_buckets(to, NULL,
                       (struct buckets){.first_us = COMMIT_TIMES_FIRST_US,
                                        .bounds_count = COMMIT_TIMES_BOUNDS,
                                        .counts = commits.counts,
                                        .sum_us = commits.sum_us});
}

static void add_storage(struct exposition *to, const struct service *service,
                        const struct node_view *view)
{
    struct storage_size size = service_storage_size(service);

    if (size.bytes != 0) {
        exposition_gauge(to, "etcd_mvcc_db_total_size_in_bytes",
                         "Size of the storage, with the free space in its files.",
                         size.total_bytes);
        exposition_gauge(to, "etcd_mvcc_db_total_size_in_use_in_bytes",
                         "Space that the storage uses.", size.bytes);
    }
    if (size.quota_bytes != 0)
        exposition_gauge(to, "etcd_server_quota_backend_bytes",
                         "Size that the storage's limit and disk allow.", size.quota_bytes);
    exposition_gauge(to, "etcd_debugging_mvcc_keys_total", "Number of keys.", view->keys);
    exposition_gauge(to, "etcd_debugging_mvcc_current_revision", "Newest revision.",
                     service_newest_revision(service));
    exposition_gauge(to, "etcd_debugging_mvcc_watcher_total",
                     "Watches, long polls and lock waiters.", meter_sum_totals().watchers);
}

/* etcd's bounds for round trips are dkv's without the first two and the last. */
static void add_rtt(struct exposition *to, const struct label *labels, const struct histogram *rtt)
{
    enum { SKIPPED = 2, BOUNDS = 16 };
    uint64_t counts[BOUNDS + 1] = {0};

    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        unsigned bucket = i > SKIPPED ? i - SKIPPED : 0;

        counts[bucket < BOUNDS ? bucket : BOUNDS] += rtt->buckets[i];
    }
    exposition_buckets(to, labels,
                       (struct buckets){.first_us = HISTOGRAM_FIRST_US << SKIPPED,
                                        .bounds_count = BOUNDS,
                                        .counts = counts,
                                        .sum_us = rtt->sum_us});
}

static void add_members(struct exposition *to, uint64_t self, const struct replica_stats *stats)
{
    const struct peer_stats *p, *end = stats->peers + stats->peers_count;
    char local[ID_SIZE], id[ID_SIZE];

    exposition_family(to, "etcd_server_id", "gauge", "This member's id, as a label.");
    exposition_count(to, LABEL("server_id", id_text(local, self)), 1);
    exposition_family(to, "etcd_network_active_peers", "gauge",
                      "Whether the connection to a peer is up.");
    for (p = stats->peers; p < end; p++) {
        const struct label labels[] = {
            {"Local", local}, {"Remote", id_text(id, p->id)}, {NULL, NULL}};

        exposition_count(to, labels, p->is_connected);
    }
    exposition_family(to, "etcd_network_peer_sent_bytes_total", "counter",
                      "Bytes of frames sent to a peer.");
    for (p = stats->peers; p < end; p++)
        exposition_count(to, LABEL("To", id_text(id, p->id)), p->sent_bytes);
    exposition_family(to, "etcd_network_peer_received_bytes_total", "counter",
                      "Bytes of frames received from a peer.");
    for (p = stats->peers; p < end; p++)
        exposition_count(to, LABEL("From", id_text(id, p->id)), p->received_bytes);
    exposition_family(to, "etcd_network_peer_sent_failures_total", "counter",
                      "Frames that could not be sent to a peer.");
    for (p = stats->peers; p < end; p++)
        exposition_count(to, LABEL("To", id_text(id, p->id)), p->dropped_frames);
    exposition_family(to, "etcd_network_peer_round_trip_time_seconds", "histogram",
                      "Samples of TCP's round-trip time to a peer.");
    for (p = stats->peers; p < end; p++)
        add_rtt(to, LABEL("To", id_text(id, p->id)), &p->rtt);
}

struct method {
    struct label labels[4];
    struct meter_etcd_method sum;
};

/* Returns how many methods gRPC has. */
static size_t sum_methods(struct method methods_out[METER_ETCD_METHODS])
{
    const struct meter_etcd_name *name;
    size_t count = 0;

    for (unsigned i = 0; (name = meter_etcd_name_at(i)) != NULL; i++) {
        if (name->service[0] == '\0')
            continue;
        methods_out[count] = (struct method){.labels = {{"grpc_method", name->method},
                                                        {"grpc_service", name->service},
                                                        {"grpc_type", name->type}}};
        (void)meter_sum_etcd_method(i, &methods_out[count++].sum);
    }
    return count;
}

/* rate() misses a first failure unless its series was 0 before, so a method in use has all codes. */
static void add_codes(struct exposition *to, const struct method *method)
{
    unsigned codes = method->sum.counts[METER_STARTED] > 0 ? METER_GRPC_CODES : 1;

    for (unsigned code = 0; code < codes; code++) {
        const struct label labels[] = {{"grpc_code", meter_grpc_code_names[code]},
                                       method->labels[0],
                                       method->labels[1],
                                       method->labels[2],
                                       {NULL, NULL}};

        exposition_count(to, labels, method->sum.counts[code]);
    }
}

static void add_durations(struct exposition *to, const struct method *method)
{
    const struct meter_etcd_method *sum = &method->sum;

    if (sum->duration.sum_us > 0)
        exposition_buckets(to, method->labels,
                           (struct buckets){.bounds_us = meter_grpc_bounds_us,
                                            .bounds_count = METER_GRPC_BOUNDS,
                                            .counts = &sum->counts[METER_GRPC_BUCKETS],
                                            .sum_us = sum->duration.sum_us});
}

static void add_calls(struct exposition *to)
{
    struct method *methods = xcalloc(METER_ETCD_METHODS, sizeof(*methods));
    const struct method *m, *end = methods + sum_methods(methods);
    uint64_t received_bytes = 0, sent_bytes = 0;

    exposition_family(to, "grpc_server_started_total", "counter", "Calls that have begun.");
    for (m = methods; m < end; m++) {
        exposition_count(to, m->labels, m->sum.counts[METER_STARTED]);
        received_bytes += m->sum.counts[METER_RECEIVED_BYTES];
        sent_bytes += m->sum.counts[METER_SENT_BYTES];
    }
    exposition_family(to, "grpc_server_handled_total", "counter", "Calls that have ended.");
    for (m = methods; m < end; m++)
        add_codes(to, m);
    exposition_family(to, "grpc_server_handling_seconds", "histogram",
                      "Time from a unary call to its answer.");
    for (m = methods; m < end; m++)
        add_durations(to, m);
    exposition_counter(to, "etcd_network_client_grpc_received_bytes_total",
                       "Bytes of request messages.", received_bytes);
    exposition_counter(to, "etcd_network_client_grpc_sent_bytes_total",
                       "Bytes of response messages.", sent_bytes);
    free(methods);
}

void etcd_metrics_add(struct exposition *to, const struct service *service,
                      const struct node_view *view, const struct replica_stats *stats)
{
    add_raft(to, view, stats);
    add_wal(to, stats);
    add_commits(to, service);
    add_storage(to, service, view);
    add_members(to, service_header(service).member_id, stats);
    add_calls(to);
}
