#include "service/health.h"

#include <stdio.h>
#include <string.h>

#include "service/private.h"

enum { TURN_AGE_MAX_US = 5 * 1000 * 1000 };

static void add_check(struct service_health *h, const char *name, bool is_ok, const char *why)
{
    dkv_assert(h->count < SERVICE_CHECKS_MAX);
    h->checks[h->count++] = (struct service_check){.name = name, .is_ok = is_ok, .why = why};
}

static void check_digest(struct service_health *h, enum view_digest digest)
{
    add_check(
        h, "digest_agrees", digest == VIEW_DIGEST_NONE || digest == VIEW_DIGEST_OK,
        digest == VIEW_DIGEST_DIFFERS
            ? "the data differs from that of the majority, and is fetched from the leader"
            : "the data differs from that of another node, and no majority says which is right");
}

static void check_restore(struct service_health *h, const struct node_view *view)
{
    const char *why = NULL;

    /* Probes need no token, so the error itself, which has paths and keys, is not shown. */
    if (view->restore.error[0] != '\0')
        why = "the restore of a backup is stalled; dkvctl status says why";
    else if (view->restore.is_founding)
        why = "the cluster bootstraps from a backup, and does not have its data yet";
    else if (view->is_restoring)
        why = "a snapshot is being restored";
    else if (view->content == VIEW_CONTENT_LOST && view->storage_trouble[0] == '\0')
        why = "the storage was corrupted or lost, and its data is fetched from another node";
    add_check(h, "not_restoring", why == NULL, why);
}

static void check_liveness(struct service_health *h, const struct node_view *view)
{
    h->count = 0;
    add_check(h, "raft_loop", view->turn_age_us < TURN_AGE_MAX_US,
              "the raft loop has not turned for 5 s");
}

static void check_readiness(struct service_health *h, const struct node_view *view)
{
    add_check(h, "not_stopping", !view->is_stopping, "the node is stopping");
    check_restore(h, view);
    add_check(
        h, "not_recovering", !view->is_recovering,
        view->damaged_entries > 0
            ? "entries of the log are corrupted, until another node has sent them"
            : "the node lacks something that it had acknowledged, until a leader has sent it");
    check_digest(h, view->digest_check);
    (void)snprintf(h->trouble, sizeof(h->trouble), "storage %s does not answer: %s", view->storage,
                   view->storage_trouble);
    add_check(h, "storage_answers", view->storage_trouble[0] == '\0', h->trouble);
    h->checks[h->count - 1].is_advisory = view->serves_without_log;
    memcpy(h->full, view->full, sizeof(h->full));
    add_check(h, "disk_writable",
              !view->is_disk_full && !view->lacks_snapshot_space && h->full[0] == '\0',
              h->full[0] != '\0' ? h->full
              : view->is_disk_full
                  ? "the disk is full: free space in node.data_dir; writes are refused until then"
                  : "the disk has no space for a snapshot that another node needs: free space in "
                    "node.data_dir");
    /* A full node still reads, deletes and renews. One that cannot apply its log fails the probe. */
    h->checks[h->count - 1].is_advisory = true;
}

void service_health_live(const struct service *service, struct service_health *health_out)
{
    struct node_view view;

    service_node_view(service, &view);
    check_liveness(health_out, &view);
}

void service_health_ready(const struct service *service, struct service_health *health_out)
{
    struct node_view view;

    service_node_view(service, &view);
    check_liveness(health_out, &view);
    check_readiness(health_out, &view);
}

void service_health_add_voter(const struct service *service, struct service_health *health)
{
    struct node_view view;

    service_node_view(service, &view);
    add_check(health, "voter", !view.only_learns, "this node does not vote");
}

static const char *why_no_read(const struct node_view *view, int status)
{
    if (status == REQUEST_EFENCED)
        return "the cluster is fenced, because another one has its name: see GET /cluster";
    /* Without content nobody was asked; with DKV_EUNCERTAIN a leader has answered. */
    return view->content == VIEW_CONTENT_LOST || status == DKV_EUNCERTAIN ||
                   status == REQUEST_ERESTORING
               ? "waits for the storage of this node"
               : "no leader with a majority answered in time";
}

/* This node may be the one that the others do not let in. */
static const char *why_alone(const struct node_view *view, struct service_health *h)
{
    (void)snprintf(h->alone, sizeof(h->alone),
                   "this node knows of no leader; a majority of the nodes must run and reach each "
                   "other%s%s%s",
                   view->lost_peers[0] == '\0' ? "" : "; no connection to ", view->lost_peers,
                   view->lost_peers[0] == '\0' ? "" : " (net.note in the log)");
    return h->alone;
}

void service_health_add_probe(const struct service *service, struct service_health *health,
                              int status)
{
    const char *why = NULL;
    struct node_view view;

    if (status != DKV_OK) {
        service_node_view(service, &view);
        why = status == SERVICE_ELEADERLESS ? why_alone(&view, health) : why_no_read(&view, status);
    }
    add_check(health, "linearizable_read", status == DKV_OK, why);
}

bool service_health_is_full(const struct service *service)
{
    struct node_view view;

    service_node_view(service, &view);
    return view.is_disk_full || view.full[0] != '\0';
}

void service_check_ready(struct service_op *op, service_done_fn *done)
{
    struct service_health health;

    service_health_ready(op->service, &health);
    for (size_t i = 0; i < health.count; i++) {
        if (!health.checks[i].is_ok && !health.checks[i].is_advisory) {
            service__begin(op, done);
            service__finish(op, DKV_EUNAVAIL);
            return;
        }
    }
    service_probe(op, done);
}
