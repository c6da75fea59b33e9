#include "service/archive.h"

#include "service/auth/rights.h"
#include "service/private.h"

static void on_flushed(struct request *request)
{
    service__finish(container_of(request, struct service_flush, request.head)->op, request->status);
}

void service_flush_archive(struct service_op *op, struct service_flush *flush, bool takes_over,
                           service_done_fn *done)
{
    struct service_backend *backend = op->service->backend;

    dkv_assert(op->is_free || (op->rights & ACCESS_ADMIN) != 0);
    service__begin(op, done);
    if (takes_over)
        service_audit(op, "archive.takeover", "");
    flush->op = op;
    flush->request.takes_over = takes_over;
    flush->request.head = (struct request){.kind = REQUEST_FLUSH, .done = on_flushed};
    backend->ops->ask(backend, &flush->request.head);
}
