/* POST /archive/flush and /archive/takeover, and the archive's status. */
#include "api/native/archive.h"

#include "api/exposition.h"
#include "api/native/snapshot.h"
#include "api/native/stats.h"
#include "api/rest/params.h"
#include "api/rest/routes.h"
#include "service/backup.h"

static const struct problem problem_off = {409, "no_archive", "There is no archive", OUTCOME_NONE};
static const struct problem problem_archive = {503, "archive_behind", "The archive is behind",
                                               OUTCOME_NONE};

static json_t *describe_answer(enum archive_answer answer)
{
    return answer == ARCHIVE_UNKNOWN ? json_null() : json_boolean(answer == ARCHIVE_RECOVERABLE);
}

json_t *archive_describe(const struct archive_view *view)
{
    if (!view->is_on)
        return json_null();
    return json_pack(
        "{sb so sI sb sI so so so so ss? sb}", "writer", view->is_writer, "revision",
        number_or_null(view->revision), "lag_ms", (json_int_t)(view->lag_us / 1000), "behind",
        archive_is_behind(view), "backlog_bytes", (json_int_t)view->backlog_bytes, "base_revision",
        number_or_null(view->base_revision), "base_time",
        view->base_time_s == 0 ? json_null() : snapshot_time(view->base_time_s), "error",
        snapshot_text(view->error), "recoverable", describe_answer(view->answer), "next_step",
        archive_next_step(view->answer), "offers_takeover", archive_offers_takeover(view));
}

void archive_add_metrics(struct exposition *to, const struct archive_view *view)
{
    if (!view->is_on)
        return;
    exposition_family(to, "dkv_archive_lag_seconds", "gauge",
                      "Age of the oldest unarchived write.");
    exposition_seconds(to, NULL, view->lag_us);
    exposition_family(to, "dkv_archive_interval_seconds", "gauge", "Time between uploads.");
    exposition_seconds(to, NULL, view->interval_us);
    exposition_gauge(to, "dkv_archive_failing", "Whether the archive reports an error.",
                     view->error[0] != '\0');
    exposition_gauge(to, "dkv_archive_unrecoverable",
                     "Whether a recovery would not give this cluster.",
                     view->answer > ARCHIVE_RECOVERABLE);
    exposition_gauge(to, "dkv_archive_revision", "Newest revision in the archive.", view->revision);
    exposition_gauge(to, "dkv_archive_backlog_bytes", "Log that waits for its upload.",
                     view->backlog_bytes);
    exposition_gauge(to, "dkv_archive_base_timestamp_seconds",
                     "When the newest base backup was made.", view->base_time_s);
    exposition_counter(to, "dkv_archive_requests_total", "Puts, gets, lists and deletes.",
                       view->requests);
    exposition_counter(to, "dkv_archive_failures_total", "Requests to the archive that failed.",
                       view->failures);
    exposition_counter(to, "dkv_archive_uploaded_bytes_total", "Uploads, before compression.",
                       view->uploaded_bytes);
    exposition_counter(to, "dkv_archive_gaps_total", "Times that unarchived log was lost.",
                       view->gaps);
}

void archive_reply_status(struct call *call, int status, const char *why)
{
    if (status == DKV_EINVAL)
        reply_problem(call, &problem_off, "archive.url is not set on this node");
    else if (status == DKV_EUNAVAIL && why[0] != '\0')
        reply_problem(call, &problem_archive, "%s", why);
    else
        reply_status(call, status);
}

static void on_flushed(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct request_flush *flush = &((struct service_flush *)call->state)->request;

    /* A flush changes no key, so its failures are those of a read. */
    op->is_write = false;
    if (status == DKV_OK)
        reply_json(call, json_pack("{sI}", "revision", (json_int_t)flush->revision));
    else
        archive_reply_status(call, status, flush->why);
}

static void begin_flush(struct call *call, bool takes_over)
{
    static const char *const names[] = {"wait", NULL};
    uint64_t wait_ms;

    if (!call_check_method(call, "POST") || !call_check_query(call, names) ||
        !params_take_duration(call, "wait", ROUTE_WAIT_MAX_MS, &wait_ms))
        return;
    (void)call_new_state(call, sizeof(struct service_flush), NULL);
    http_request_set_lengthy(call->request);
    service_flush_archive(&call->op, call->state, takes_over, wait_ms, on_flushed);
}

void route_archive_flush(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    begin_flush(call, false);
}

void route_archive_takeover(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    begin_flush(call, true);
}
