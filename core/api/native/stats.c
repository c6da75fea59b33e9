/* The measurements in GET /node, and GET /slowlog and /config. */
#include "api/native/stats.h"

#include <stdlib.h>
#include <string.h>

#include "api/json_large.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "base/mem.h"
#include "base/shown_conf.h"
#include "base/slice.h"
#include "base/slowlog.h"
#include "replica/stats.h"
#include "service/txn/txn.h"

static json_t *milliseconds(uint64_t us)
{
    return json_real((double)us / 1000);
}

static json_t *disk(uint64_t bytes, uint64_t available_bytes)
{
    if (bytes == 0)
        return json_null();
    return json_pack("{so so}", "size_bytes", json_u64(bytes), "available_bytes",
                     json_u64(available_bytes));
}

static json_t *transfer(const struct peer_stats *peer)
{
    if (peer->snapshot_bytes == 0)
        return json_null();
    return json_pack("{so so so}", "sent_bytes", json_u64(peer->snapshot_sent_bytes), "total_bytes",
                     json_u64(peer->snapshot_bytes), "elapsed_ms",
                     json_u64(peer->snapshot_us / 1000));
}

static json_t *peers(const struct replica_stats *stats)
{
    json_t *list = json_array();

    for (const struct peer_stats *p = stats->peers; p < stats->peers + stats->peers_count; p++)
        json_array_append_new(list, json_pack("{ss sb sb so so}", "name", p->name, "connected",
                                              p->is_connected, "silent", p->is_silent, "rtt_us",
                                              number_or_null(p->rtt_us), "snapshot", transfer(p)));
    return list;
}

static json_t *members(const struct service *service)
{
    struct cluster_view view;
    json_t *list = json_array();

    service_known_members(service, &view);
    for (const struct member_view *m = view.members; m < view.members + view.members_count; m++)
        json_array_append_new(list, json_pack("{ss ss so ss}", "name", m->name, "peer", m->peer,
                                              "http", cluster_name_or_null(m->http), "role",
                                              m->is_voter ? "voter" : "learner"));
    return list;
}

static json_t *history(const struct service *service)
{
    uint64_t now_ms = history_now_ms(service_history(service)), age_ms;
    struct history_reach reach = history_get_reach(service_history(service));

    age_ms = now_ms > reach.oldest_ms ? now_ms - reach.oldest_ms : 0;
    return json_pack("{so so so sb so so}", "oldest_revision", json_u64(reach.oldest),
                     "oldest_time", moment_json(reach.oldest_ms), "age_s",
                     reach.oldest_ms == 0 ? json_null() : json_u64(age_ms / 1000), "fetching",
                     reach.floor < reach.oldest, "disk_bytes", json_u64(reach.disk_bytes),
                     "disk_limit_bytes", json_u64(reach.disk_bytes_max));
}

static json_t *archive_fingerprints(const struct archive_fingerprints *all)
{
    json_t *keys = json_array();

    for (size_t i = 0; i < all->keys_count; i++)
        json_array_append_new(keys, json_string(all->keys[i]));
    return json_pack("{ss ss? so}", "location", all->location, "credentials",
                     all->credentials[0] != '\0' ? all->credentials : NULL, "keys", keys);
}

json_t *stats_limits(const struct api *api)
{
    uint64_t txn_bytes = route_body_max(api, route_find(slice_of("/txn")));
    struct http_config http;

    http_config_init(&http);
    return json_pack("{so so so so so}", "key_bytes", json_u64(service_key_max(api->service)),
                     "value_bytes", json_u64(service_value_max(api->service)), "txn_operations",
                     json_u64(service_txn_list_max(api->service)), "txn_bytes",
                     json_u64(txn_bytes < http.body_max ? txn_bytes : http.body_max),
                     "txn_syntax_bytes", json_u64(JSON_LARGE_REST_BYTES_MAX));
}

void stats_add_to_node(json_t *body, const struct service *service, const struct node_view *view)
{
    struct storage_size size = service_storage_size(service);
    struct node_stats stats;

    service_node_stats(service, &stats);
    json_object_set_new(body, "cluster_name", json_string(stats.cluster_name));
    json_object_set_new(body, "uptime_s", json_u64(stats.uptime_s));
    json_object_set_new(body, "leader_for_s",
                        view->leader[0] == '\0' ? json_null()
                                                : json_u64(stats.replica.leader_for_us / 1000000));
    json_object_set_new(body, "disk",
                        disk(stats.system.disk_bytes, stats.system.disk_available_bytes));
    json_object_set_new(
        body, "storage_disk",
        disk(stats.system.storage_disk_bytes, stats.system.storage_disk_available_bytes));
    json_object_set_new(body, "storage_bytes", number_or_null(size.bytes));
    json_object_set_new(body, "storage_limit_bytes", number_or_null(size.limit_bytes));
    json_object_set_new(
        body, "rates",
        json_pack("{sf sf}", "reads", stats.reads_per_s, "writes", stats.writes_per_s));
    if (view->archive.is_on)
        json_object_set_new(json_object_get(body, "archive"), "fingerprints",
                            archive_fingerprints(&stats.archive_fingerprints));
    json_object_set_new(body, "history", history(service));
    json_object_set_new(body, "members", members(service));
    json_object_set_new(body, "peers", peers(&stats.replica));
}

static json_t *slow_request(const struct slow_request *request)
{
    return json_pack("{ss ss ss si so}", "kind", "request", "method", request->method, "path",
                     request->path, "status", request->status, "request_id",
                     json_sprintf("%016llx", (unsigned long long)request->id));
}

static json_t *slow_write(const struct slow_write *write)
{
    return json_pack("{ss so ss s{so so so so} so}", "kind", "write", "index",
                     json_u64(write->index), "waited_for", write->waited_for, "phases", "queue_ms",
                     milliseconds(write->queue_us), "disk_ms", milliseconds(write->disk_us),
                     "peers_ms", milliseconds(write->peers_us), "storage_ms",
                     milliseconds(write->storage_us), "slowest_peer",
                     cluster_name_or_null(write->slowest_peer));
}

static json_t *slow_entries(void)
{
    struct slow_entry *entries = xreallocarray(NULL, SLOWLOG_MAX, sizeof(*entries));
    size_t count = slowlog_read(entries);
    json_t *list = json_array();

    for (const struct slow_entry *e = entries; e < entries + count; e++) {
        json_t *object = json_pack("{so so so so}", "id", json_u64(e->id), "time",
                                   cluster_time_or_null((time_t)e->time_s), "duration_ms",
                                   milliseconds(e->duration_us), "bytes", json_u64(e->bytes));

        json_object_update_new(object, e->kind == SLOW_REQUEST ? slow_request(&e->request)
                                                               : slow_write(&e->write));
        json_array_append_new(list, object);
    }
    free(entries);
    return list;
}

void route_slowlog(struct call *call, struct dkv_slice rest)
{
    struct node_stats stats;

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    service_node_stats(call->op.service, &stats);
    reply_json(call, json_pack("{so so}", "threshold_ms", milliseconds(stats.slow_request_us),
                               "entries", slow_entries()));
}

void route_config(struct call *call, struct dkv_slice rest)
{
    struct buf text = {0};

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    shown_conf_read(&text);
    reply_text(call, 200, "text/plain; charset=utf-8", text.data, text.len);
    buf_fini(&text);
}
