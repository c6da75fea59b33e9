#include "service/read/reads.h"

#include "base/minmax.h"
#include "service/auth/limits.h"
#include "service/auth/passwords.h"
#include "service/read/admission.h"
#include "service/read/history_jobs.h"

enum {
    GRACE_US = 1000 * 1000, /* a storage ends what is over within a second */
    SLOW_US = 100 * 1000,
    HANGING_US = 1000 * 1000,
    HANGING_MAX =
        16 /* reads that wait for a storage that hangs: to find out when it answers again */
};

static struct service_reads *reads_like(struct service_op *op)
{
    return op->is_list ? &op->service->lists : &op->service->gets;
}

bool reads_have_client(struct service_op *op)
{
    if (op->front_end->is_connected(op))
        return true;
    service__finish(op, SERVICE_EGONE);
    return false;
}

bool reads_may_begin(struct service_op *op)
{
    const struct service_reads *reads = reads_like(op);
    uint64_t age_us; /* how long the oldest has been waiting */

    if (reads->count < HANGING_MAX)
        return true;
    age_us = service__now_us(op->service) -
             container_of(reads->ops.next, struct service_op, link)->read_since_us;
    if (age_us < SLOW_US || (age_us < HANGING_US && reads->count < op->service->backend->reads_max))
        return true;
    service__finish(op, SERVICE_EAWAY);
    return false;
}

uint64_t reads_deadline_ms(const struct service_op *op)
{
    uint64_t age_us = op->front_end->age_us != NULL ? op->front_end->age_us(op) : 0;
    uint64_t most_us = op->service->backend->request_timeout_us;

    age_us -= min_u64(age_us, op->service->backend->header->grace_us);
    return (service__now_us(op->service) + (age_us < most_us ? most_us - age_us : 0)) / 1000 + 1;
}

void reads_wait(struct service_op *op)
{
    struct service *service = op->service;
    bool is_first = service->gets.count + service->lists.count == 0;

    op->is_held = true;
    op->read_since_us = service__now_us(op->service);
    list_push(&reads_like(op)->ops, &op->link);
    reads_like(op)->count++;
    if (is_first)
        service->backend->sweep_wanted(service->backend);
}

bool reads_unhold(struct service_op *op)
{
    dkv_assert(op->is_held);
    op->is_held = false;
    if (op->done != NULL)
        return true;
    if (op->is_closed)
        service__release(op);
    return false;
}

bool reads_end(struct service_op *op)
{
    list_remove(&op->link);
    reads_like(op)->count--;
    return reads_unhold(op);
}

static void refuse_older(const struct service_reads *reads, uint64_t since_us)
{
    FOR_EACH (service_op, op, &reads->ops, link) {
        if (op->read_since_us > since_us)
            break;
        if (op->done != NULL)
            service__finish(op, SERVICE_EAWAY);
    }
}

bool service_sweep(struct service *service)
{
    uint64_t now_us = service__now_us(service),
             most_us = service->backend->request_timeout_us + GRACE_US;
    bool has_lock_waiters = lock__sweep(service);
    bool has_logins = passwords__sweep(service);

    read_admission_sweep(service);
    limits__send_refusals(service);
    if (service->deferred.count > 0)
        service->backend->turn_wanted(service->backend);
    if (now_us > most_us) {
        refuse_older(&service->gets, now_us - most_us);
        refuse_older(&service->lists, now_us - most_us);
        refuse_older(&service->history_jobs.running, now_us - most_us);
    }
    return service__sweep_waits(service) || has_lock_waiters || has_logins ||
           service->gets.count + service->lists.count + service->history_jobs.running.count > 0;
}

void reads_begin_past(struct service_op *op, uint64_t revision)
{
    op->past.revision = revision;
    op->past.index_until = revision == 0 ? 0 : service_newest_revision(op->service);
}

int reads_check_past(const struct service_op *op, uint64_t *epoch_out, bool *is_on_disk_out)
{
    struct history *history = service_history(op->service);
    int status = history_prepare(history, op->past.revision, epoch_out);
    struct history_status window;

    *is_on_disk_out = status == HISTORY_ECOMPACTED;
    if (!*is_on_disk_out)
        return status;
    status = service_check_reach(op->service, op->past.revision);
    window = history_get_status(history);
    return status == DKV_OK && (!window.is_open || window.epoch != *epoch_out) ? SERVICE_EREPLACED
                                                                               : status;
}

/* Indexes of changes that came after the read began are left to history_past_open, or heavy writes
 * could put the read off for ever. */
bool reads_prepare_past(struct service_op *op, void (*retry)(struct service_op *op))
{
    struct history *history = service_history(op->service);
    struct service_past *past = &op->past;
    bool is_on_disk, is_limited = op->is_list && read_admission_limits_scans(op->service);
    int status;

    if (is_limited && !read_admission_admit(op, retry))
        return false;
    if (past->revision == 0)
        return true;
    status = reads_check_past(op, &past->epoch, &is_on_disk);
    if (status != DKV_OK) {
        service__finish(op, status);
        return false;
    }
    if (is_on_disk)
        return is_limited || read_admission_admit(op, retry);
    if (past->index_until <= past->revision ||
        !history_build_indexes(history, past->revision, past->index_until))
        return true;
    service_fill_turn(op->service);
    service__defer(op, retry);
    return false;
}

void reads_finish_list(struct service_op *op, int status)
{
    if (status == DKV_ENOTSUP)
        service__finish(op, SERVICE_EUNORDERED);
    else
        service__finish(op, status == DKV_EUNAVAIL ? SERVICE_EAWAY : status);
}
