/* GET /livez and GET /readyz: the checks of service/health.h under etcd's names. */
#include "api/etcd/methods.h"
#include "service/barrier.h"
#include "service/health.h"

struct verdict {
    const char *name;
    const char *failure; /* NULL if the check passes */
};

static bool is_asked(const Pb__PageRequest *request, const char *name)
{
    for (size_t i = 0; i < request->n_exclude; i++) {
        if (slice_is(message_slice(request->exclude[i]), name))
            return false;
    }
    return request->check.len == 0 || slice_is(message_slice(request->check), name);
}

static void respond(struct rpc *rpc, const struct verdict *verdicts, size_t count)
{
    const Pb__PageRequest *request = rpc->request;
    bool is_known = request->check.len == 0, is_ok = true;
    struct buf text = {0};

    for (const struct verdict *v = verdicts; v < verdicts + count; v++) {
        is_known |= slice_is(message_slice(request->check), v->name);
        if (!is_asked(request, v->name))
            continue;
        is_ok &= v->failure == NULL;
        if (v->failure == NULL)
            buf_addf(&text, "[+]%s ok\n", v->name);
        else
            buf_addf(&text, "[-]%s failed: %s\n", v->name, v->failure);
    }
    if (is_ok && !request->verbose)
        buf_reset(&text);
    if (is_ok)
        buf_add_text(&text, "ok\n");
    else
        rpc->http_status = 503;
    if (is_known)
        rpc_send_with_bytes(rpc, NULL, (struct dkv_slice){text.data, text.len});
    else
        rpc_fail(rpc, GRPC_NOT_FOUND, "dkv: there is no check of this name");
    buf_fini(&text);
}

static const char *etcd_name_of(const struct service_check *check)
{
    if (strcmp(check->name, "digest_agrees") == 0)
        return "data_corruption";
    return strcmp(check->name, "linearizable_read") == 0 ? check->name : "serializable_read";
}

static struct verdict judge(const struct service_health *health, const char *name)
{
    for (size_t i = 0; i < health->count; i++) {
        const struct service_check *check = &health->checks[i];

        if (!check->is_ok && !check->is_advisory && strcmp(etcd_name_of(check), name) == 0)
            return (struct verdict){name, check->why};
    }
    return (struct verdict){name, NULL};
}

void etcd_livez_page(struct rpc *rpc)
{
    struct service_health health;
    struct verdict verdict;

    service_health_live(rpc->op.service, &health);
    verdict = judge(&health, "serializable_read");
    respond(rpc, &verdict, 1);
}

static void on_probed(struct service_op *op, int status)
{
    struct service_health health;
    struct verdict verdicts[4];
    struct node_view view;

    service_node_view(op->service, &view);
    service_health_ready(op->service, &health);
    service_health_add_probe(op->service, &health, status);
    verdicts[0] = judge(&health, "data_corruption");
    verdicts[1] = judge(&health, "serializable_read");
    verdicts[2] = judge(&health, "linearizable_read");
    verdicts[3] =
        (struct verdict){"non_learner", view.only_learns ? "the node is a learner" : NULL};
    respond(rpc_of(op), verdicts, sizeof(verdicts) / sizeof(verdicts[0]));
}

void etcd_readyz_page(struct rpc *rpc)
{
    if (is_asked(rpc->request, "linearizable_read"))
        service_probe(&rpc->op, on_probed);
    else
        on_probed(&rpc->op, DKV_OK);
}
