/* The API's backend: directly on the replica for REST on the raft thread, through mailboxes for the
 * workers. */
#include <stdio.h>

#include "base/assert.h"
#include "base/clock.h"
#include "node/node_private.h"

/* --- REST on the raft thread --- */

static void local_ask(struct service_backend *backend, struct request *request)
{
    struct node *n = rest_ctx(backend);

    request->origin = NULL;
    replica_ask(n->replica, request);
}

/* With what only the connections know. */
static void view_node(const struct node *n, struct node_view *view_out)
{
    replica_node_view(n->replica, view_out);
    replica_view_identity(n->replica, view_out);
    if (n->links != NULL)
        links_tell_lost(n->links, view_out->lost_peers, sizeof(view_out->lost_peers));
}

static void local_node_view(struct service_backend *backend, struct node_view *view_out)
{
    view_node(rest_ctx(backend), view_out);
}

static void local_members(struct service_backend *backend, struct cluster_view *view_out)
{
    struct node *n = rest_ctx(backend);

    replica_members(n->replica, view_out);
}

static void local_stats(struct service_backend *backend, struct node_stats *stats_out)
{
    node__measure(rest_ctx(backend), stats_out);
}

const struct service_backend_ops node__local_ops = {
    .ask = local_ask, .node_view = local_node_view, .members = local_members, .stats = local_stats};

/* --- workers --- */

bool node__take_requests(struct node *n)
{
    struct list mail;
    struct list *node;
    bool any;

    list_init(&mail);
    any = mailbox_drain(&n->from_workers, &mail);
    while ((node = list_pop(&mail)) != NULL)
        replica_ask(n->replica, container_of(node, struct request, link));
    return any;
}

static void worker_ask(struct service_backend *backend, struct request *request)
{
    struct node *n = rest_ctx(backend);

    request->origin = rest_origin(backend);
    mailbox_post(&n->from_workers, &request->link);
}

static void worker_node_view(struct service_backend *backend, struct node_view *view_out)
{
    struct node *n = rest_ctx(backend);

    status_board_get(&n->board, clock_now_us(), view_out);
}

static void worker_members(struct service_backend *backend, struct cluster_view *view_out)
{
    struct node *n = rest_ctx(backend);

    status_board_get_members(&n->board, view_out);
}

static void worker_stats(struct service_backend *backend, struct node_stats *stats_out)
{
    node__stats(rest_ctx(backend), stats_out);
}

const struct service_backend_ops node__worker_ops = {.ask = worker_ask,
                                                     .node_view = worker_node_view,
                                                     .members = worker_members,
                                                     .stats = worker_stats};

/* A failed assertion may be any thread's: nothing but a text is looked at. */
static void say_role(void *ctx)
{
    const struct node *n = ctx;

    fprintf(stderr, "dkvd: version %s; node %s %s\n", PACKAGE_VERSION, n->settings->node.name,
            n->role_text);
}

void node__tell_role(struct node *n)
{
    struct node_view view;
    unsigned long long term;

    if (n->reported_roles == replica_roles(n->replica))
        return;
    n->reported_roles = replica_roles(n->replica);
    replica_node_view(n->replica, &view);
    term = view.term;
    if (view.role == VIEW_ROLE_LEADER)
        snprintf(n->role_text, sizeof(n->role_text), "leads in term %llu", term);
    else if (view.leader[0] != '\0')
        snprintf(n->role_text, sizeof(n->role_text), "follows %s in term %llu", view.leader, term);
    else
        snprintf(n->role_text, sizeof(n->role_text), "knows of no leader in term %llu", term);
    node__report_status(n);
    dkv_panic_hook(say_role, n);
}

void node__publish(struct node *n)
{
    struct node_view view;

    if (n->workers_count == 0)
        return;
    view_node(n, &view);
    status_board_put(&n->board, &view, clock_now_us());
    if (replica_members_changed(n->replica)) {
        struct cluster_view members;

        replica_members(n->replica, &members);
        status_board_put_members(&n->board, &members);
    }
}
