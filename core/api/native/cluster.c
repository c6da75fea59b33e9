/* GET /node and GET /cluster: what this node knows of itself, what the leader knows of all. */
#include "api/native/cluster.h"

#include <string.h>
#include <time.h>

#include "api/rest/conflict.h"
#include "api/native/archive.h"
#include "api/native/certificates.h"
#include "api/native/snapshot.h"
#include "api/native/stats.h"
#include "api/native/warnings.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "base/hex.h"
#include "base/refusals.h"
#include "replica/stats.h"
#include "service/members.h"

static const char *const role_names[] = {
    [VIEW_ROLE_FOLLOWER] = "follower",
    [VIEW_ROLE_PRE_CANDIDATE] = "pre-candidate",
    [VIEW_ROLE_CANDIDATE] = "candidate",
    [VIEW_ROLE_LEADER] = "leader",
};

static const char *const content_names[] = {
    [VIEW_CONTENT_THERE] = "ok",
    [VIEW_CONTENT_BEHIND] = "starting",
    [VIEW_CONTENT_LOST] = "rebuilding",
};

static const char *const health_names[] = {
    [VIEW_HEALTH_OK] = "ok",
    [VIEW_HEALTH_STORAGE_AWAY] = "storage_away",
    [VIEW_HEALTH_DAMAGED] = "damaged",
    [VIEW_HEALTH_NO_CONTENT] = "no_content",
    [VIEW_HEALTH_RESTORING] = "restoring",
    [VIEW_HEALTH_RECOVERING] = "recovering",
    [VIEW_HEALTH_STARTING] = "starting",
    [VIEW_HEALTH_DIVERGED] = "diverged",
    [VIEW_HEALTH_FULL] = "full",
    [VIEW_HEALTH_STOPPING] = "stopping",
    [VIEW_HEALTH_FENCED] = "fenced",
    [VIEW_HEALTH_OTHER] = "not_ready",
    [VIEW_HEALTH_LAGGING] = "lagging",
    [VIEW_HEALTH_FETCHING_HISTORY] = "fetching_history",
    [VIEW_HEALTH_PARTITIONED] = "partitioned",
    [VIEW_HEALTH_NO_LEADER] = "no_leader",
};

static const char *const access_names[] = {
    [VIEW_ACCESS_UNKNOWN] = "",
    [VIEW_ACCESS_OFF] = "off",
    [VIEW_ACCESS_TOKEN] = "token",
};

static const char *const digest_names[] = {
    [VIEW_DIGEST_NONE] = "none",
    [VIEW_DIGEST_OK] = "ok",
    [VIEW_DIGEST_UNDECIDED] = "undecided",
    [VIEW_DIGEST_DIFFERS] = "differs",
};

static const char *const check_names[] = {
    [VIEW_CHECK_NONE] = "none",
    [VIEW_CHECK_RUNNING] = "running",
    [VIEW_CHECK_OK] = "ok",
    [VIEW_CHECK_FAILED] = "failed",
};

bool cluster_is_plain_read(struct call *call)
{
    return call_check_method(call, "GET, HEAD") && call_check_query(call, call_no_parameters);
}

static json_t *hex(const uint8_t *bytes, size_t len)
{
    char text[65];

    return json_string(hex_format(bytes, len, text));
}

json_t *cluster_name_or_null(const char *name)
{
    return name[0] == '\0' ? json_null() : json_string(name);
}

static json_t *digest(const struct kv_digest *d)
{
    return json_sprintf("%016llx%016llx", (unsigned long long)d->high, (unsigned long long)d->low);
}

static json_t *storage_check(const struct storage_check_view *check)
{
    json_t *object = json_object();

    json_object_set_new(object, "result", json_string(check_names[check->result]));
    if (check->result != VIEW_CHECK_OK && check->result != VIEW_CHECK_FAILED)
        return object;
    json_object_set_new(object, "index", json_u64(check->index));
    json_object_set_new(object, "duration_ms", json_u64(check->duration_us / 1000));
    json_object_set_new(object, "age_s", json_u64(check->age_us / 1000000));
    return object;
}

static void add_stat(void *ctx, const char *name, uint64_t value)
{
    json_object_set_new(ctx, name, json_u64(value));
}

static json_t *storage_stats(const struct service *service)
{
    json_t *object = json_object();

    service_storage_stats(service, add_stat, object);
    return object;
}

static json_t *refused(void)
{
    json_t *object = json_object();

    for (int i = 0; i < REFUSALS; i++)
        json_object_set_new(object, refusal_names[i], json_u64(refusals_sum((enum refusal)i)));
    return object;
}

json_t *cluster_time_or_null(time_t at)
{
    return at == 0 ? json_null() : snapshot_time((uint64_t)at);
}

void route_node(struct call *call, struct dkv_slice rest)
{
    struct node_view view;
    json_t *body;

    (void)rest;
    if (!cluster_is_plain_read(call))
        return;
    service_node_view(call->op.service, &view);
    body = json_object();
    json_object_set_new(body, "name", json_string(view.name));
    json_object_set_new(body, "cluster_id", hex(view.cluster_id, sizeof(view.cluster_id)));
    conflict_add_fields(body, &view);
    json_object_set_new(body, "role", json_string(role_names[view.role]));
    json_object_set_new(body, "term", json_u64(view.term));
    json_object_set_new(body, "leader", cluster_name_or_null(view.leader));
    json_object_set_new(body, "commit_index", json_u64(view.commit_index));
    json_object_set_new(body, "applied_index", json_u64(view.applied_index));
    json_object_set_new(body, "last_log_index", json_u64(view.last_log_index));
    json_object_set_new(body, "last_log_term", json_u64(view.last_log_term));
    json_object_set_new(body, "unknown_member", cluster_name_or_null(view.unknown_member));
    json_object_set_new(body, "revision", json_u64(view.revision));
    json_object_set_new(body, "snapshot_index", json_u64(view.snapshot_index));
    json_object_set_new(body, "keys", json_u64(view.keys));
    json_object_set_new(body, "storage", json_string(view.storage));
    json_object_set_new(body, "transport", json_pack("s?", call->api->peer_transport));
    json_object_set_new(body, "http_transport", json_pack("s?", call->api->http_transport));
    json_object_set_new(body, "etcd_transport", json_pack("s?", call->api->etcd_transport));
    json_object_set_new(body, "version", json_string(PACKAGE_VERSION));
    json_object_set_new(body, "digest", digest(&view.digest));
    json_object_set_new(body, "digest_check", json_string(digest_names[view.digest_check]));
    json_object_set_new(body, "agreed_index", json_u64(view.agreed_index));
    json_object_set_new(body, "content", json_string(content_names[view.content]));
    json_object_set_new(body, "state", json_string(health_names[view.health]));
    json_object_set_new(body, "recovering", json_boolean(view.is_recovering));
    json_object_set_new(body, "only_learns", json_boolean(view.only_learns));
    json_object_set_new(body, "damaged_entries", json_integer((json_int_t)view.damaged_entries));
    json_object_set_new(body, "storage_check", storage_check(&view.check));
    json_object_set_new(body, "backup", snapshot_describe_schedule(&view.backup));
    json_object_set_new(body, "archive", archive_describe(&view.archive));
    json_object_set_new(body, "restore",
                        json_pack("{sb so}", "founding", view.restore.is_founding, "error",
                                  snapshot_text(view.restore.error)));
    json_object_set_new(body, "storage_full", snapshot_text(view.full));
    json_object_set_new(body, "purge_pending", snapshot_text(view.purge_pending));
    json_object_set_new(body, "storage_stats", storage_stats(call->op.service));
    json_object_set_new(body, "access",
                        json_string(service_requires_tokens(call->op.service) ? "token" : "off"));
    stats_add_to_node(body, call->op.service, &view);
    json_object_set_new(body, "limits", stats_limits(call->api));
    certificates_describe(call, view.name, body);
    json_object_set_new(body, "refused", refused());
    json_object_set_new(body, "warnings", warnings_describe(call, &view));
    reply_json(call, body);
}

static const char *member_state(const struct member_view *m)
{
    if (m->is_joining)
        return "ok";
    if (!m->is_reachable && !m->is_leader)
        return "unreachable";
    if (m->is_recovering)
        return "recovering";
    if (m->is_sending_snapshot)
        return "snapshot";
    return health_names[m->report.health];
}

static const char *member_role(const struct member_view *m)
{
    if (m->is_joining)
        return "joining";
    if (m->is_leader)
        return "leader";
    return m->is_voter ? "voter" : "learner";
}

static json_t *member(const struct cluster_view *view, const struct member_view *m)
{
    json_t *object = json_object();

    json_object_set_new(object, "name", json_string(m->name));
    json_object_set_new(object, "peer", json_string(m->peer));
    json_object_set_new(object, "http", cluster_name_or_null(m->http));
    json_object_set_new(object, "etcd", cluster_name_or_null(m->etcd));
    json_object_set_new(object, "role", json_string(member_role(m)));
    if (!m->is_joining && !m->is_voter && !m->is_leader)
        json_object_set_new(object, "becomes_voter", json_boolean(!m->stays_learner));
    json_object_set_new(object, "state", json_string(member_state(m)));
    if (m->is_leader && view->writes != VIEW_WRITES_UNKNOWN)
        json_object_set_new(object, "takes_writes",
                            json_boolean(view->writes == VIEW_WRITES_SUCCEED));
    if (m->misses_deletes)
        json_object_set_new(object, "misses_deletes", json_true());
    json_object_set_new(object, "only_learns", json_boolean(!m->is_voter || m->has_lost_votes));
    json_object_set_new(object, "match_index", json_u64(m->match_index));
    json_object_set_new(object, "applied_index", json_u64(m->applied_index));
    json_object_set_new(object, "lag", json_u64(m->lag));
    json_object_set_new(object, "storage", cluster_name_or_null(m->storage));
    json_object_set_new(object, "version", cluster_name_or_null(m->report.version));
    json_object_set_new(object, "access", cluster_name_or_null(access_names[m->report.access]));
    return object;
}

json_t *cluster_members(const struct cluster_view *view, bool with_joining)
{
    json_t *members = json_array();

    for (uint32_t i = 0; i < view->members_count; i++) {
        if (with_joining || !view->members[i].is_joining)
            json_array_append_new(members, member(view, &view->members[i]));
    }
    return members;
}

struct asking {
    struct service_cluster query;
    cluster_done_fn *done;
};

static void asked(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct asking *asking = call->state;

    asking->done(call, status, &asking->query.request.view);
}

void cluster_ask(struct call *call, cluster_done_fn *done)
{
    struct asking *asking = call_new_state(call, sizeof(*asking), NULL);

    asking->done = done;
    service_describe_cluster(&call->op, &asking->query, asked);
}

static json_t *timing_or_null(const struct replica_stats *stats, const char *name)
{
    for (uint32_t i = 0; name != NULL && i < stats->timings_count; i++) {
        const struct member_timing *t = &stats->timings[i].timing;

        if (strcmp(stats->timings[i].name, name) == 0)
            return json_pack("{so so so so}", "sync_us", json_u64(t->sync_us), "loop_delay_us",
                             json_u64(t->loop_delay_us), "round_trip_us",
                             json_u64(t->round_trip_us), "apply_us", json_u64(t->apply_us));
    }
    return json_null();
}

static json_t *members_with_timing(const struct service *service, const struct cluster_view *view)
{
    json_t *members = cluster_members(view, false);
    struct node_stats stats;

    service_node_stats(service, &stats);
    for (size_t i = 0; i < json_array_size(members); i++) {
        json_t *object = json_array_get(members, i);
        const char *name = json_string_value(json_object_get(object, "name"));

        json_object_set_new(object, "timing", timing_or_null(&stats.replica, name));
    }
    return members;
}

static void show_cluster(struct call *call, int status, const struct cluster_view *view)
{
    struct node_view node;
    json_t *body;

    if (!call_succeeded(call, status))
        return;
    body = json_object();
    json_object_set_new(body, "cluster_id", hex(view->cluster_id, sizeof(view->cluster_id)));
    service_node_view(call->op.service, &node);
    conflict_add_fields(body, &node);
    json_object_set_new(body, "leader", cluster_name_or_null(view->leader));
    json_object_set_new(body, "term", json_u64(view->term));
    json_object_set_new(body, "commit_index", json_u64(view->commit_index));
    json_object_set_new(body, "members", members_with_timing(call->op.service, view));
    json_object_set_new(body, "warnings", warnings_describe(call, &node));
    reply_json(call, body);
}

void route_cluster(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (cluster_is_plain_read(call))
        cluster_ask(call, show_cluster);
}
