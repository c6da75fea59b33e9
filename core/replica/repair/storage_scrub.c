/* Looks for damage in the storage before somebody reads it: soon after each start or restore, then once
 * a day, all records are read and compared with the digest that was kept while they were written.
 *
 * The view is read in the background, a part in each interval, so that neither the disk nor a core is
 * busy with it alone. */

#include "base/log.h"
#include "base/mem.h"
#include "kv/check.h"
#include "replica/addon.h"
#include "replica/repair/state.h"
#include "replica/snapshot/api.h"

enum { AGAIN_US = 600 * 1000 * 1000, HASTE_MAX = 64 };

struct storage_check {
    struct replica *replica;
    struct apply_job pin; /* its view is closed at the end of the check */
    struct replica_job job;
    struct kv_check check;
    bool is_pinning;
    size_t haste; /* how many times as much is read at once as is configured */
    int status;
    struct dkv_error err;
    uint64_t next_us, started_us;
    struct storage_check_view reported;
};

void replica__check_leave(struct replica *r)
{
    if (r->repair->check != NULL)
        apply_job_close_view(&r->repair->check->pin);
}

/* A view that became too old for the storage is no reason never to look at much content: the next try is
 * made twice as fast, after a rest that is as long as this one took. */
static uint64_t rest_us(struct storage_check *c, int status)
{
    if (status == DKV_OK)
        return c->replica->config.check_interval_us;
    if (status != DKV_ECANCELED || c->haste == HASTE_MAX)
        return AGAIN_US;
    c->haste *= 2;
    return c->reported.duration_us;
}

static void finish(struct storage_check *c, int status)
{
    struct replica *r = c->replica;

    (void)replica__now(r);
    c->reported.result = status == DKV_OK ? VIEW_CHECK_OK : VIEW_CHECK_FAILED;
    c->reported.ended_us = r->now_us;
    c->reported.duration_us = r->now_us - c->started_us;
    c->next_us = r->now_us + rest_us(c, status);
    if (status == DKV_OK)
        log_info("storage", "storage.checked", "storage check passed",
                 LOG_U64("index", c->reported.index), LOG_U64("keys", c->reported.keys),
                 LOG_MS("dur_ms", c->reported.duration_us), LOG_END);
    else if (status == DKV_ECORRUPT)
        replica_storage_damaged(r, c->err.text);
    else /* one without snapshots never can be */
        log_event(status == DKV_ENOTSUP ? LOG_INFO : LOG_WARN, "storage", "storage.check_failed",
                  "storage check could not run", LOG_STR("err", c->err.text), LOG_END);
}

static void read_slice(struct replica_job *job)
{
    struct storage_check *c = container_of(job, struct storage_check, job);

    c->status = kv_check_step(&c->check, c->haste * c->replica->config.check_bytes, &c->err);
    if (c->status != DKV_PENDING)
        apply_job_close_view(&c->pin);
}

static void slice_done(struct replica_job *job)
{
    struct storage_check *c = container_of(job, struct storage_check, job);

    if (c->status == DKV_OK)
        snapshot__counted(c->replica, &c->check.expected, &c->check.sum);
    if (c->status != DKV_PENDING)
        finish(c, c->status);
}

static void let_go(struct replica_job *job)
{
    apply_job_close_view(&container_of(job, struct storage_check, job)->pin);
}

static void gone(struct replica_job *job)
{
    struct storage_check *c = container_of(job, struct storage_check, job);

    c->reported.result = VIEW_CHECK_NONE;
}

static void pinned(struct apply_job *job)
{
    struct storage_check *c = container_of(job, struct storage_check, pin);

    c->is_pinning = false;
    if (job->status != DKV_OK) {
        c->err = job->err;
        finish(c, job->status);
        return;
    }
    c->reported.index = job->state.index;
    c->reported.keys = job->state.keys;
    kv_check_begin(&c->check, job->view, &job->state);
    snapshot__count_begins(c->replica);
}

/* A storage may have only one view at a time, and a backup is more urgent. */
static bool may_check(const struct replica *r)
{
    return r->state.index != 0 && !r->lacks_content && !r->is_restoring && !r->is_damaged &&
           !hooks__ask(r, ADDON_WAITS_FOR_VIEW);
}

/* New content has not been counted. A check that has failed gets its rest all the same. */
static bool is_due(const struct replica *r, const struct storage_check *c)
{
    return r->now_us >= c->next_us ||
           (c->reported.result != VIEW_CHECK_FAILED && snapshot__needs_count(r));
}

void replica__check_storage(struct replica *r)
{
    struct storage_check *c = r->repair->check;

    if (r->config.check_interval_us == 0)
        return;
    if (c == NULL) {
        c = r->repair->check = xcalloc(1, sizeof(*c));
        c->replica = r;
        c->haste = 1;
    }
    if (c->is_pinning || c->job.is_busy ||
        (c->pin.view == NULL && (!is_due(r, c) || !may_check(r))))
        return;
    if (c->pin.view == NULL) {
        c->is_pinning = true;
        c->started_us = r->now_us;
        c->reported.result = VIEW_CHECK_RUNNING;
        c->pin = (struct apply_job){.kind = APPLY_PIN, .done = pinned};
        r->config.ops->apply(r->config.ctx, &c->pin);
    } else if (may_check(r)) {
        replica__submit(r, ENV_QUEUE_BACKGROUND, &c->job, read_slice, slice_done);
    } else {
        /* Content that is being replaced is not worth it, and the new one needs the view's space. */
        replica__submit(r, ENV_QUEUE_BACKGROUND, &c->job, let_go, gone);
    }
}

void replica__check_soon(struct replica *r)
{
    if (r->repair->check != NULL)
        r->repair->check->next_us = 0;
}

void replica__check_view(const struct replica *r, struct storage_check_view *view_out)
{
    *view_out =
        r->repair->check == NULL ? (struct storage_check_view){0} : r->repair->check->reported;
}
