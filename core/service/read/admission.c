#include "service/read/admission.h"

#include "base/budget.h"
#include "base/minmax.h"
#include "base/refusals.h"
#include "service/private.h"

enum {
    WEIGHT_MAX = 32,
    WAITING_MAX = 4096,
    UNLIMITED_READ_BYTES = 256 << 20 /* With so much memory for reads, scans need no limit. */
};

bool read_admission_limits_scans(const struct service *service)
{
    size_t bytes = service->backend->read_bytes_max;

    return bytes != 0 && bytes < UNLIMITED_READ_BYTES;
}

/* Under a low limit every read weighs as a range, because it may find the largest value. */
static bool has_room(const struct service *service)
{
    const struct service_backend *backend = service->backend;
    const struct pressure *pressure = backend->pressure->node;
    size_t weight = service->read_admission.weight;

    if (!read_admission_limits_scans(service))
        return weight < WEIGHT_MAX;
    if (pressure_is_contested(pressure) && pressure_spare_bytes(pressure) == 0)
        return weight == 0 && pressure_may_run_alone(backend->pressure, WORK_READS);
    return weight / READ_RANGE_WEIGHT * max_u64(backend->value_max, BUDGET_STEP) <
           backend->read_bytes_max;
}

static bool has_waiting(const struct read_admission *admission)
{
    return admission->waiting.count > 0 || !list_is_empty(&admission->continuing);
}

/* --- reads that run --- */

void read_admission_hold(struct service *service, size_t weight)
{
    service->read_admission.weight += weight;
    pressure_add(service->backend->pressure, WORK_READS, (int64_t)weight);
}

void read_admission_release(struct service *service, size_t weight)
{
    struct read_admission *admission = &service->read_admission;

    dkv_assert(admission->weight >= weight);
    admission->weight -= weight;
    pressure_add(service->backend->pressure, WORK_READS, -(int64_t)weight);
    if (has_waiting(admission))
        service->backend->turn_wanted(service->backend);
}

void read_admission_begin_scan(struct service *service)
{
    if (read_admission_limits_scans(service))
        read_admission_hold(service, READ_RANGE_WEIGHT);
}

void read_admission_end_scan(struct service *service)
{
    if (read_admission_limits_scans(service))
        read_admission_release(service, READ_RANGE_WEIGHT);
}

/* --- reads that wait --- */

static void refuse(struct service_op *op, const char *reason)
{
    const char *limit = read_admission_limits_scans(op->service)
                            ? "lists and reads of the history (the memory limit)"
                            : "reads of the history (four for each of threads.workers)";

    LOG_OVERLOADED(limit, reason, LOG_STR("client", service__peer(op)), LOG_END);
    service__finish(op, DKV_ENOMEM);
}

bool read_admission_admit(struct service_op *op, void (*retry)(struct service_op *op))
{
    struct read_admission *admission = &op->service->read_admission;

    if (admission->admitted == op || (!has_waiting(admission) && has_room(op->service))) {
        admission->admitted = NULL;
        return true;
    }
    if (admission->waiting.count >= WAITING_MAX) {
        refuse(op, "4,096 reads wait already");
        return false;
    }
    op->proceed = retry;
    service_queue_push(&admission->waiting, op);
    return false;
}

void read_admission_continue(struct service_op *op, void (*proceed)(struct service_op *op))
{
    op->proceed = proceed;
    list_push_front(&op->service->read_admission.continuing, &op->link);
    op->service->backend->turn_wanted(op->service->backend);
}

static struct service_op *pop_waiting(struct read_admission *admission)
{
    struct list *link = list_pop(&admission->continuing);

    if (link != NULL)
        return container_of(link, struct service_op, link);
    return service_queue_pop(&admission->waiting);
}

void read_admission_turn(struct service *service)
{
    struct read_admission *admission = &service->read_admission;

    while (has_waiting(admission) && has_room(service)) {
        if (service_is_turn_full(service)) {
            service->backend->turn_wanted(service->backend);
            return;
        }
        service_spend(service, (size_t)8 * BUDGET_KEY);
        admission->admitted = pop_waiting(admission);
        admission->admitted->proceed(admission->admitted);
        admission->admitted = NULL;
    }
}

void read_admission_sweep(struct service *service)
{
    struct read_admission *admission = &service->read_admission;
    struct list overdue, *link;

    list_init(&overdue);
    service_queue_take_overdue(&admission->waiting, &overdue);
    FOR_EACH (service_op, op, &admission->continuing, link) {
        if (service_op_is_overdue(op)) {
            list_remove(&op->link);
            list_push(&overdue, &op->link);
        }
    }
    while ((link = list_pop(&overdue)) != NULL)
        refuse(container_of(link, struct service_op, link),
               "it has waited for http.request_timeout");
}

void read_admission_cancel(struct service *service)
{
    while (has_waiting(&service->read_admission))
        service__finish(pop_waiting(&service->read_admission), DKV_ECANCELED);
}
