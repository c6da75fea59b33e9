/* The API's backend: directly on the replica for REST on the raft thread, through mailboxes for the
 * workers. */
#include <stdio.h>

#include "base/assert.h"
#include "base/clock.h"
#include "common/scratch.h"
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

static void local_add_peer_warnings(struct service_backend *backend, struct warning_list *list)
{
    const struct node *n = rest_ctx(backend);

    replica_add_peer_warnings(n->replica, list);
}

const struct service_backend_ops node__local_ops = {.ask = local_ask,
                                                    .node_view = local_node_view,
                                                    .members = local_members,
                                                    .stats = local_stats,
                                                    .add_peer_warnings = local_add_peer_warnings};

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

static void cancel_request(struct request *request)
{
    if (request->kind == REQUEST_WRITE) {
        struct request_write *write = container_of(request, struct request_write, head);

        blob_unref(write->command);
        write->command = NULL;
        write->result = (struct kv_result){0};
    }
    request->origin = NULL;
    request_answer(request, DKV_ECANCELED);
}

/* A worker's last answers may lead to further requests, which the raft thread would never take. */
static void worker_ask(struct service_backend *backend, struct request *request)
{
    struct node *n = rest_ctx(backend);

    request->origin = rest_origin(backend);
    if (worker_has_halted(request->origin))
        cancel_request(request);
    else
        mailbox_post(&n->from_workers, &request->link);
}

static void worker_node_view(struct service_backend *backend, struct node_view *view_out)
{
    struct node *n = rest_ctx(backend);
    struct node_published *p = &n->published;
    uint64_t now_us = clock_now_us();

    pthread_mutex_lock(&p->lock);
    *view_out = p->view;
    view_out->turn_age_us = now_us > p->turned_us ? now_us - p->turned_us : 0;
    pthread_mutex_unlock(&p->lock);
    /* A leader whose loop has stalled for an election timeout may have been replaced. */
    if (view_out->role == VIEW_ROLE_LEADER && view_out->contact_age_us == 0 &&
        view_out->turn_age_us < n->settings->raft.election_timeout_us)
        return;
    if (view_out->contact_age_us != UINT64_MAX)
        view_out->contact_age_us += view_out->turn_age_us;
}

static void worker_members(struct service_backend *backend, struct cluster_view *view_out)
{
    struct node_published *p = &((struct node *)rest_ctx(backend))->published;

    pthread_mutex_lock(&p->lock);
    *view_out = p->members;
    pthread_mutex_unlock(&p->lock);
}

static void worker_stats(struct service_backend *backend, struct node_stats *stats_out)
{
    struct node_published *p = &((struct node *)rest_ctx(backend))->published;

    pthread_mutex_lock(&p->lock);
    *stats_out = p->stats;
    pthread_mutex_unlock(&p->lock);
}

static void worker_add_peer_warnings(struct service_backend *backend, struct warning_list *list)
{
    struct node_published *p = &((struct node *)rest_ctx(backend))->published;

    pthread_mutex_lock(&p->lock);
    warning_list_append(list, &p->peer_warnings);
    pthread_mutex_unlock(&p->lock);
}

const struct service_backend_ops node__worker_ops = {.ask = worker_ask,
                                                     .node_view = worker_node_view,
                                                     .members = worker_members,
                                                     .stats = worker_stats,
                                                     .add_peer_warnings = worker_add_peer_warnings};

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
    struct node_published *p = &n->published;
    SCRATCH struct cluster_view members;
    SCRATCH struct node_view view;
    bool has_members;
    uint64_t now_us;

    if (n->workers_count == 0)
        return;
    view_node(n, &view);
    has_members = replica_members_changed(n->replica);
    if (has_members)
        replica_members(n->replica, &members);
    now_us = clock_now_us();
    pthread_mutex_lock(&p->lock);
    p->view = view;
    p->turned_us = now_us;
    if (has_members)
        p->members = members;
    pthread_mutex_unlock(&p->lock);
}

void node__publish_stats(struct node *n)
{
    struct warning_list warnings = {0};
    struct node_stats stats;

    node__measure(n, &stats);
    replica_add_peer_warnings(n->replica, &warnings);
    pthread_mutex_lock(&n->published.lock);
    n->published.stats = stats;
    warning_list_fini(&n->published.peer_warnings);
    n->published.peer_warnings = warnings;
    pthread_mutex_unlock(&n->published.lock);
}
