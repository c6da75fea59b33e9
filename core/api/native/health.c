/* /livez, /readyz, /health: named checks as etcd and Kubernetes know them.
 *
 * /livez never depends on a leader or a quorum, so that an orchestrator does not kill the nodes
 * that are left.  /readyz also asks for a linearizable read. */
#include "api/routes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/native/stats.h"
#include "api/reply.h"
#include "base/mem.h"

enum { TURN_AGE_MAX_US = 5 * 1000 * 1000 };

struct check {
    const char *name;
    bool is_ok;
    const char *why; /* if not */
};

enum { CHECKS_MAX = 10 };

struct health {
    bool is_ready_asked, is_verbose;
    struct dkv_slice only;     /* one check by name; empty = all */
    struct dkv_slice excluded; /* as it stands in the query */
    struct check checks[CHECKS_MAX];
    size_t count;
    char full[200];
    char trouble[320]; /* of the storage */
    char alone[560];
};

static void free_health(struct call *call)
{
    free(call->state);
}

static void add_check(struct health *h, const char *name, bool is_ok, const char *why)
{
    h->checks[h->count++] = (struct check){name, is_ok, why};
}

static bool is_named(struct dkv_slice text, const char *name)
{
    return text.len == strlen(name) && memcmp(text.data, name, text.len) == 0;
}

static bool counts(const struct health *h, const struct check *check)
{
    if (h->only.len > 0)
        return is_named(h->only, check->name);
    return !http_query_is(h->excluded, check->name);
}

static void answer(struct call *call)
{
    struct health *h = call->state;
    struct buf text = {0};
    bool is_ok = true, is_known = h->only.len == 0;

    for (size_t i = 0; i < h->count; i++) {
        const struct check *check = &h->checks[i];

        if (!counts(h, check))
            continue;
        is_known = true;
        is_ok = is_ok && check->is_ok;
        if (check->is_ok)
            buf_addf(&text, "[+]%s ok\n", check->name);
        else
            buf_addf(&text, "[-]%s failed: %s\n", check->name, check->why);
    }
    if (!is_known) {
        reply_problem(call, &problem_no_route, "there is no check of this name");
    } else {
        if (is_ok && !h->is_verbose)
            buf_reset(&text);
        buf_addf(&text, is_ok ? "ok\n" : "%s check failed\n",
                 h->is_ready_asked ? "readyz" : "livez");
        reply_text(call, is_ok ? 200 : 503, "text/plain; charset=utf-8", text.data, text.len);
    }
    buf_fini(&text);
}

static void check_digest(struct health *h, enum view_digest digest)
{
    add_check(
        h, "digest_agrees", digest == VIEW_DIGEST_NONE || digest == VIEW_DIGEST_OK,
        digest == VIEW_DIGEST_DIFFERS
            ? "the content differs from that of the majority, and is fetched from the leader"
            : "the content differs from that of another node, and no majority says which is right");
}

static void live_checks(struct call *call, struct health *h)
{
    struct node_view view;

    service_node_view(call->op.service, &view);
    add_check(h, "raft_loop", view.turn_age_us < TURN_AGE_MAX_US,
              "the raft loop has not turned for 5 s");
    if (!h->is_ready_asked)
        return;
    add_check(h, "not_stopping", !view.is_stopping, "the node is stopping");
    add_check(
        h, "not_restoring",
        !view.is_restoring &&
            (view.content != VIEW_CONTENT_LOST || view.storage_trouble[0] != '\0'),
        view.is_restoring
            ? "a snapshot is being restored"
            : "the storage was damaged or lost, and its content is fetched from another node");
    add_check(
        h, "not_recovering", !view.is_recovering,
        view.damaged_entries > 0
            ? "entries of the log are damaged, until another node has sent them"
            : "the node lacks something that it had acknowledged, until a leader has sent it");
    check_digest(h, view.digest_check);
    (void)snprintf(h->trouble, sizeof(h->trouble), "storage %s does not answer: %s", view.storage,
                   view.storage_trouble);
    add_check(h, "storage_answers", view.storage_trouble[0] == '\0', h->trouble);
    memcpy(h->full, view.full, sizeof(h->full));
    add_check(h, "disk_writable",
              !view.is_disk_full && !view.lacks_snapshot_space && h->full[0] == '\0',
              h->full[0] != '\0' ? h->full
              : view.is_disk_full
                  ? "the disk is full: free space in node.data_dir; writes are refused until then"
                  : "the disk has no room for a snapshot that another node needs: free space in "
                    "node.data_dir");
}

void health_each_check(struct call *call, void (*each)(void *ctx, const char *name, bool is_ok),
                       void *ctx)
{
    struct health h = {.is_ready_asked = true};

    live_checks(call, &h);
    for (size_t i = 0; i < h.count; i++)
        each(ctx, h.checks[i].name, h.checks[i].is_ok);
}

static const char *why_no_read(struct call *call, int status)
{
    struct node_view view;

    service_node_view(call->op.service, &view);
    if (status == REQUEST_EFENCED)
        return "the cluster is fenced, because an older one has its name: see GET /cluster";
    /* Without content nobody was asked; with DKV_EUNCERTAIN a leader has answered. */
    return view.content == VIEW_CONTENT_LOST || status == DKV_EUNCERTAIN
               ? "waits for the storage of this node"
               : "no leader with a majority answered in time";
}

/* This node may be the one that the others do not let in. */
static const char *why_alone(struct call *call)
{
    struct health *h = call->state;
    struct node_view view;

    service_node_view(call->op.service, &view);
    (void)snprintf(h->alone, sizeof(h->alone),
                   "this node knows of no leader; a majority of the nodes must run and reach each "
                   "other%s%s%s",
                   view.lost_peers[0] == '\0' ? "" : "; no connection to ", view.lost_peers,
                   view.lost_peers[0] == '\0' ? "" : " (net.note in the log)");
    return h->alone;
}

static void answer_ready(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const char *why = NULL;

    if (status == SERVICE_EPROBES) {
        reply_status(call, status);
        return;
    }
    if (status != DKV_OK)
        why = status == SERVICE_ELEADERLESS ? why_alone(call) : why_no_read(call, status);
    add_check(call->state, "linearizable_read", status == DKV_OK, why);
    answer(call);
}

static struct health *begin(struct call *call, struct dkv_slice rest, bool is_ready_asked)
{
    struct health *h = xcalloc(1, sizeof(*h));

    call->state = h;
    call->cleanup = free_health;
    h->is_ready_asked = is_ready_asked;
    h->is_verbose = call_query(call, "verbose").data != NULL || rest.len > 0;
    if (rest.len > 0)
        h->only = (struct dkv_slice){(const char *)rest.data + 1, rest.len - 1};
    h->excluded = call_query(call, "exclude");
    live_checks(call, h);
    return h;
}

static const char *const of_checks[] = {"verbose", "exclude", NULL};
static const char *const of_health[] = {"serializable", "exclude", NULL};

static bool is_good(struct call *call, const char *const *parameters)
{
    if (call->request->method == HTTP_GET || call->request->method == HTTP_HEAD)
        return call_check_query(call, parameters);
    reply_method_not_allowed(call, "GET, HEAD");
    return false;
}

void route_livez(struct call *call, struct dkv_slice rest)
{
    if (!is_good(call, of_checks))
        return;
    (void)begin(call, rest, false);
    answer(call);
}

void route_readyz(struct call *call, struct dkv_slice rest)
{
    if (!is_good(call, of_checks))
        return;
    (void)begin(call, rest, true);
    service_probe(&call->op, answer_ready);
}

/* etcd's /health, for probes that know it. */
static void answer_health(struct call *call, bool is_healthy)
{
    const char *text = is_healthy ? "{\"health\":\"true\",\"reason\":\"\"}"
                                  : "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}";

    reply_text(call, is_healthy ? 200 : 503, "application/json", text, strlen(text));
}

static void health_done(struct service_op *op, int status)
{
    if (status == SERVICE_EPROBES)
        reply_status(call_of(op), status);
    else
        answer_health(call_of(op), status == DKV_OK);
}

void route_health(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (!is_good(call, of_health))
        return;
    /* Asked so by probes that restart the node: they must not do so for want of a leader. */
    if (http_query_is(call_query(call, "serializable"), "true"))
        answer_health(call, true);
    else
        service_probe(&call->op, health_done);
}
