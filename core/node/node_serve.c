/* Opens and closes what serves clients: on the Raft thread, or on workers. */
#include <stdio.h>

#include "node/node_private.h"

static void set_etcd_url(struct node *n)
{
    const struct conf_address *advertise = &n->settings->etcd.advertise;
    const struct dkv_transport *transport = n->life->plugins.etcd_transport;

    if (transport != NULL && advertise->host != NULL)
        (void)snprintf(n->etcd_url, sizeof(n->etcd_url), "%s://%s",
                       (transport->caps & DKV_CAP_ENCRYPTED) != 0 ? "https" : "http",
                       advertise->text);
}

int node__open_plugins(struct node *n, struct dkv_error *err)
{
    if (n->life->plugins.http == NULL) {
        int status = plugins_open(n->conf, &n->life->plugins, err);

        if (status != DKV_OK)
            return status;
        node__attach_trust(n->life);
        if (n->life->plugins.etcd_module != NULL)
            n->life->plugins.etcd_module->init();
    }
    set_etcd_url(n);
    return DKV_OK;
}

static int open_workers(struct node *n, struct rest_config *config, struct dkv_error *err)
{
    uint64_t wanted = n->settings->threads.workers;

    config->ops = &node__worker_ops;
    while (n->workers_count < wanted && n->workers_count < NODE_WORKERS_MAX) {
        int number = (int)n->workers_count + 1, status;

        config->serves_metrics = number == 1;
        status = worker_open(config, number, &n->workers[n->workers_count], err);
        if (status != DKV_OK)
            return status;
        n->workers_count++;
        node__publish(n);
    }
    return DKV_OK;
}

int node__open_rest(struct node *n, struct dkv_error *err)
{
    struct rest_config config = {.settings = n->settings,
                                 .limits = node__rest_limits(n),
                                 .base = n->base,
                                 .store = n->store,
                                 .storage_verdict = &n->verdict,
                                 .history = n->history,
                                 .header = &n->header,
                                 .transport = n->life->plugins.http_transport,
                                 .peer_transport = n->life->plugins.peer_transport,
                                 .etcd_transport = n->life->plugins.etcd_transport,
                                 .etcd_module = n->life->plugins.etcd_module,
                                 .ops = &node__local_ops,
                                 .access = n->life->access,
                                 .trust = n->life->trust,
                                 .overload = n->life->overload,
                                 .serves_metrics = true,
                                 .connections_max = n->connections_max,
                                 .ctx = n};
    int status;

    if (n->settings->threads.workers > 0)
        return open_workers(n, &config, err);
    status = rest_open(&config, &n->rest, err);
    return status == DKV_OK ? rest_listen(n->rest, err) : status;
}

/* Whoever waits for an answer gets one: workers ask for nothing more before what they asked for is given
 * back, and who would go on writing sees in the published view that the node stops. */
void node__close_rest(struct node *n)
{
    for (size_t i = 0; i < n->workers_count; i++)
        worker_halt(n->workers[i]);
    if (n->workers_count > 0)
        (void)node__take_requests(n);
    if (n->replica != NULL)
        replica_cancel(n->replica);
    node__publish(n);
    for (size_t i = 0; i < n->workers_count; i++)
        worker_close(&n->workers[i]);
    rest_close(&n->rest);
}
