#include "service/purge.h"

#include "service/auth/rights.h"
#include "service/private.h"

static bool begin_as_admin(struct service_op *op, service_done_fn *done)
{
    int status = service_admit(op, NEEDS_ADMIN_OF_ALL);

    service__begin(op, done);
    if (status != DKV_OK)
        service__finish(op, status);
    return status == DKV_OK;
}

void service_purge_begin(struct service_op *op, service_done_fn *done)
{
    if (!begin_as_admin(op, done))
        return;
    service_audit(op, "purge", "");
    service__propose(op, kv_command_encode_purge(), (struct service_cost){.writes = 1});
}

static void on_answered(struct request *request)
{
    service__finish(container_of(request, struct service_purge, request.head)->op, request->status);
}

void service_purge_ask(struct service_op *op, struct service_purge *purge, enum purge_action action,
                       service_done_fn *done)
{
    if (!begin_as_admin(op, done))
        return;
    purge->op = op;
    purge->request.action = action;
    purge->request.head = (struct request){.kind = REQUEST_PURGE, .done = on_answered};
    service__ask(op->service, &purge->request.head);
}
