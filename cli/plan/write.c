#include "cli/plan/write.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"
#include "cli/term/escape.h"
#include "kv/txn.h"

/* A cluster with the default limits takes such a batch. */
enum { BATCH_STEPS = 128, BATCH_BYTES = 2 << 20, BODY_BYTES_MAX = 8 << 20 };

/* What the condition and the operation of a step take outside their string values at most. */
enum { STEP_SYNTAX_BYTES = 96 };

struct applier {
    struct ctl *ctl;
    const struct plan *plan;
    struct applied *result;
    bool is_one_transaction;
    bool is_atomic;             /* It writes all steps or none. */
    struct spooled_step *steps; /* those that are read and not done */
    size_t count, bytes;
    size_t width; /* how many of them the next transaction may take */
    struct call call;
    struct buf body;
};

static struct plan_step step_at(const struct applier *a, size_t index)
{
    const struct spooled_step *step = &a->steps[index];

    dkv_assert(index < a->count);
    return (struct plan_step){.action = step->header.action,
                              .key = slice_of_buf(&step->record.key),
                              .value = slice_of_buf(&step->record.value),
                              .lease = step->header.lease,
                              .ttl_ms = step->record.ttl_ms,
                              .expected_revision = step->header.expected_revision};
}

/* --- requests --- */

static void add_condition(struct buf *to, struct dkv_slice key, uint64_t revision, bool is_first)
{
    buf_add_text(to, is_first ? "{\"if\":[{\"key_b64\":\"" : ",{\"key_b64\":\"");
    text_add_base64(to, key.data, key.len);
    buf_addf(to, "\",\"revision\":%" PRIu64 "}", revision);
}

static int post(struct applier *a, enum repeat repeat)
{
    a->call.method = "POST";
    a->call.header[0] = '\0';
    a->call.is_text = false;
    a->call.repeat = repeat;
    a->call.outwaits_limit = true;
    a->call.body = slice_of_buf(&a->body);
    call_path(&a->call, "/txn", slice_of(""));
    return client_try(&a->ctl->client, &a->call);
}

static void begin_body(struct applier *a, size_t count)
{
    dkv_assert(count > 0 && count <= a->count);
    buf_reset(&a->body);
    for (size_t i = 0; i < count; i++) {
        struct plan_step step = step_at(a, i);

        add_condition(&a->body, step.key, step.expected_revision, i == 0);
    }
}

static int test_steps(struct applier *a, size_t count)
{
    begin_body(a, count);
    buf_add_text(&a->body, "]}");
    return post(a, REPEAT_ALWAYS);
}

static int write_steps(struct applier *a, size_t count)
{
    begin_body(a, count);
    for (size_t i = 0; i < count; i++) {
        struct plan_step step = step_at(a, i);

        buf_add_text(&a->body, i == 0 ? "],\"then\":[" : ",");
        plan_encode_operation(&a->body, &step);
    }
    buf_add_text(&a->body, "]}");
    return post(a, REPEAT_WITH_KEY);
}

/* Above 6 MiB, the base64 of a value fits into no body of POST /txn. */
static int put_first_step(struct applier *a)
{
    struct plan_step step = step_at(a, 0);
    struct call *call = &a->call;

    if (step.action == PLAN_DELETE)
        return call->verdict.exit;
    call->method = "PUT";
    call->is_text = true;
    call->body = step.value;
    call_path(call, "/kv/", step.key);
    if (step.lease[0] != '\0')
        call_query(call, "lease", slice_of(step.lease));
    if (step.ttl_ms != 0)
        call_query_number(call, "ttl", step.ttl_ms, "ms");
    (void)snprintf(call->header, sizeof(call->header),
                   step.expected_revision != 0 ? "If-Match: \"%" PRIu64 "\"" : "If-None-Match: *",
                   step.expected_revision);
    return client_try(&a->ctl->client, call);
}

static bool is_too_large(const struct call *call)
{
    return call_failed_with(call, "too_many_operations") ||
           call_failed_with(call, "body_too_large") || call_failed_with(call, "too_many_changes");
}

static uint64_t replaced_bytes(const struct plan *plan)
{
    /* A record's header and its lease take less than this. */
    enum { RECORD_OVERHEAD_BYTES = 64 };

    return plan->key_bytes + plan->old_value_bytes + plan_size(plan) * RECORD_OVERHEAD_BYTES;
}

int plan_fits_one_transaction(struct ctl *ctl, const struct plan *plan, bool *fits_out)
{
    const struct limits *limits = &ctl->client.cluster.limits;
    uint64_t steps = plan_size(plan);
    int exit;

    *fits_out = steps <= 1;
    if (*fits_out || steps > KV_CHANGE_KEYS_MAX || plan->ttls > KV_LEASE_OPS_MAX ||
        plan->bytes > BODY_BYTES_MAX || replaced_bytes(plan) > KV_CHANGE_BYTES_MAX)
        return CTL_OK;
    exit = client_learn_limits(&ctl->client);
    *fits_out = steps <= limits->txn_operations && plan->bytes <= limits->txn_bytes &&
                steps * STEP_SYNTAX_BYTES <= limits->txn_syntax_bytes;
    return exit;
}

/* --- a batch --- */

static void remove_steps(struct applier *a, size_t first, size_t count)
{
    dkv_assert(first + count <= a->count);
    for (size_t i = first; i < first + count; i++)
        spool_record_fini(&a->steps[i].record);
    a->count -= count;
    memmove(a->steps + first, a->steps + first + count, (a->count - first) * sizeof(*a->steps));
}

static int miss_step(struct applier *a, size_t index, const char *why)
{
    struct buf key = {0};

    escape_line(&key, step_at(a, index).key);
    if (a->plan->stops_at_conflict)
        say_error(CTL_CONDITION, "cannot write \"%s\", because %s meanwhile", buf_to_text(&key),
                  why);
    else
        say_warning("\"%s\" stays as it is, because %s meanwhile", buf_to_text(&key), why);
    buf_fini(&key);
    remove_steps(a, index, 1);
    a->result->missed++;
    return a->plan->stops_at_conflict ? CTL_CONDITION : CTL_OK;
}

/* A transaction does not say which condition has failed, so reads search for the first.  They find
 * none if a key was created and deleted again. */
static int miss_changed_key(struct applier *a, size_t count)
{
    size_t holding = 0, failing = count + 1;

    while (failing - holding > 1) {
        size_t middle = (holding + failing) / 2;

        if (test_steps(a, middle) != CTL_OK)
            return call_report(&a->call);
        if (field_is_true(a->call.json, "succeeded"))
            holding = middle;
        else
            failing = middle;
    }
    return holding < count ? miss_step(a, holding, "it has changed") : CTL_OK;
}

/* A node names a step only by its place, such as "then[3].put.value". */
static int report_refusal(struct applier *a, size_t count)
{
    size_t index = call_place_index(&a->call);
    struct buf key = {0};
    int exit;

    call_hide_place(&a->call);
    exit = call_report(&a->call);
    if (count == 1 || index < count) {
        escape_line(&key, step_at(a, count == 1 ? 0 : index).key);
        say("The key is \"%s\".", buf_to_text(&key));
    }
    buf_fini(&key);
    return exit;
}

static int handle_refusal(struct applier *a, size_t count)
{
    bool lacks_lease = call_failed_with(&a->call, "lease_not_found");

    if (a->is_one_transaction && count > 1 && count == plan_size(a->plan) &&
        is_too_large(&a->call)) {
        say("One transaction is not possible: %s.", a->call.verdict.text);
        a->result->needs_several = true;
        return CTL_LIMIT;
    }
    if (count > 1 && !a->is_atomic && (lacks_lease || is_too_large(&a->call))) {
        a->width = count / 2;
        return CTL_OK;
    }
    if (!lacks_lease && !call_failed_with(&a->call, "condition_failed"))
        return report_refusal(a, count);
    a->width = SIZE_MAX;
    return miss_step(a, 0, lacks_lease ? "its lease has ended" : "it has changed");
}

static int attempt(struct applier *a)
{
    size_t count = a->count < a->width ? a->count : a->width;
    int exit = write_steps(a, count);
    bool is_put = count == 1 && call_failed_with(&a->call, "body_too_large");

    if (is_put)
        exit = put_first_step(a);
    if (exit != CTL_OK)
        return handle_refusal(a, count);
    if (!is_put && !field_is_true(a->call.json, "succeeded"))
        return miss_changed_key(a, count);
    a->result->keys += count;
    a->result->revision = is_put ? a->call.revision : field_u64(a->call.json, "revision");
    a->result->transactions++;
    revisions_add(&a->result->revisions, a->result->revision);
    remove_steps(a, 0, count);
    return CTL_OK;
}

static int flush(struct applier *a)
{
    int exit = CTL_OK;

    a->width = SIZE_MAX;
    a->bytes = 0;
    while (a->count > 0 && exit == CTL_OK)
        exit = attempt(a);
    return exit;
}

static int read_step(struct applier *a, uint64_t index)
{
    struct spooled_step *step = &a->steps[a->count++];
    int exit;

    *step = (struct spooled_step){0};
    /* If a proxy refuses a value for its size, that must happen before anything is written. */
    exit = a->is_one_transaction ? plan_read(a->plan, index, step)
                                 : plan_read_largest_first(a->plan, index, step);
    a->bytes += step->header.body_bytes;
    return exit;
}

int plan_write(struct ctl *ctl, const struct plan *plan, bool is_one_transaction,
               struct applied *result_out)
{
    size_t steps_max = is_one_transaction ? (size_t)plan_size(plan) : BATCH_STEPS;
    size_t bytes_max = is_one_transaction ? SIZE_MAX : BATCH_BYTES;
    struct applier a = {.ctl = ctl,
                        .plan = plan,
                        .result = result_out,
                        .is_one_transaction = is_one_transaction,
                        .is_atomic = is_one_transaction && plan->stops_at_conflict};
    struct progress progress;
    int exit = CTL_OK;

    dkv_assert(steps_max > 0 && steps_max <= KV_CHANGE_KEYS_MAX);
    *result_out = (struct applied){0};
    a.steps = xcalloc(steps_max, sizeof(*a.steps));
    progress_start(&progress, plan->activity, "keys", plan_size(plan));
    for (uint64_t left = plan_size(plan); left > 0 && exit == CTL_OK; left--) {
        exit = read_step(&a, plan_size(plan) - left);
        if (exit == CTL_OK && (left == 1 || a.count == steps_max || a.bytes >= bytes_max))
            exit = flush(&a);
        progress_update(&progress, result_out->keys);
    }
    (void)progress_finish(&progress);
    remove_steps(&a, 0, a.count);
    free(a.steps);
    call_fini(&a.call);
    buf_fini(&a.body);
    return result_out->needs_several ? plan_rewind(plan) : exit;
}
