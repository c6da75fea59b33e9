/* Evaluates a transaction on the state at one revision, for the records of its answer.
 *
 * One run streams the records to the front end's visitor, and pauses for each read and whenever its
 * budget is spent.  So keys that are only counted or compared take no memory. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/refusals.h"
#include "service/txn/txn_private.h"
#include "service/txn/txn_source.h"

/* These limits are for front ends without on_progress(). */
enum {
    /* While the other readers of its thread hold more than the first, none grows beyond the second. */
    OTHER_READERS_BYTES_MAX = 48 << 20,
    SMALL_READER_BYTES = 64 << 10
};

/* For each byte that the front end encodes, besides the copy that the run counts. */
enum { ENCODING_WORK = 3 };

struct txn_reader {
    struct service *service;
    struct service_txn *t;
    service_done_fn *done;
    struct txn_source source;
    struct kv_txn_visitor filter;
    struct kv_txn_run run;
    struct kv_effects effects;
    struct budget budget;
    size_t page_bytes, shown_bytes;
    bool is_paged;     /* the operation that runs */
    size_t held_bytes; /* its share of service.txn_reader_bytes */
    int status;        /* After an error the visitor hears no more. */
    struct service_loop loop;
};

/* --- the visitor of the run --- */

static void visit_begin(void *ctx, const struct kv_txn_op *op, bool succeeded)
{
    struct txn_reader *r = ctx;
    struct service_txn *t = r->t;
    bool is_else = !kv_txn_run_succeeds(&r->run);

    r->page_bytes = 0;
    r->is_paged = op->kind == KV_TXN_GET && op->range.kind != KV_RANGE_KEY && t->page_bytes != 0 &&
                  !(t->op->is_write && service_txn_writes_after(t, op));
    if (t->is_dry_run)
        return;
    if (!t->op->is_write)
        t->result = (struct kv_result){.outcome = is_else ? KV_OUTCOME_ELSE : KV_OUTCOME_SUCCEEDED,
                                       .revision = r->run.revision};
    else if (is_else != (kv_result_outcome(&t->result) == KV_OUTCOME_ELSE))
        r->status = DKV_EIO;
    if (r->status == DKV_OK && t->visitor->begin != NULL)
        t->visitor->begin(t->visitor->ctx, op, succeeded);
}

static bool visit_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                         const struct kv_record *record)
{
    struct txn_reader *r = ctx;
    const struct service_txn *t = r->t;

    if (r->status != DKV_OK || (r->is_paged && r->page_bytes >= t->page_bytes))
        return false;
    r->page_bytes += key.len + record->value.len;
    r->shown_bytes += kv_change_size(key, record);
    if (t->is_dry_run)
        return true;
    budget_spend(&r->budget, ENCODING_WORK * record->value.len);
    return t->visitor->record == NULL || t->visitor->record(t->visitor->ctx, op, key, record);
}

static void visit_end(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    const struct txn_reader *r = ctx;
    const struct kv_txn_visitor *visitor = r->t->visitor;

    if (r->status == DKV_OK && !r->t->is_dry_run && visitor->end != NULL)
        visitor->end(visitor->ctx, op, result);
}

/* --- one step --- */

static int account_memory(struct txn_reader *r)
{
    size_t others = r->service->txn_reader_bytes - r->held_bytes;
    size_t others_max = r->service->backend->read_bytes_max;

    if (r->t->on_progress != NULL)
        return r->t->on_progress(r->t->op, txn_source_bytes(&r->source) +
                                               (r->t->is_dry_run ? r->shown_bytes : 0));
    r->held_bytes = r->shown_bytes + txn_source_bytes(&r->source);
    r->service->txn_reader_bytes = others + r->held_bytes;
    if (service_txn_must_show(r->t, r->shown_bytes))
        return DKV_OK;
    if (r->shown_bytes > txn__result_bytes_max(r->t))
        return SERVICE_EANSWER_TOO_LARGE;
    if (others_max == 0 || others_max > OTHER_READERS_BYTES_MAX)
        others_max = OTHER_READERS_BYTES_MAX;
    if (r->held_bytes <= SMALL_READER_BYTES || others <= others_max)
        return DKV_OK;
    LOG_OVERLOADED("bytes of transactions' results (48 MiB, less under a memory limit)",
                   "others hold them; a transaction that only reads may run again",
                   LOG_U64("limit", others_max), LOG_END);
    return DKV_ENOMEM;
}

/* An error such as "too large" depends on the keys too, so it needs the same rights as results. */
static int conclude(struct service_txn *t, int run_status, const struct kv_result *result)
{
    int status = txn__authorize(t);

    if (status == DKV_OK)
        status = run_status;
    if (status != DKV_OK || t->is_dry_run)
        return status;
    if (!t->op->is_write)
        t->result = *result;
    /* Only a damaged storage can lead to another outcome than the state machine's. */
    if (kv_result_outcome(result) != kv_result_outcome(&t->result))
        return DKV_EIO;
    t->has_results = t->visitor != NULL && kv_result_outcome(result) < KV_OUTCOME_REQUIRE;
    return DKV_OK;
}

/* DKV_PENDING or KV_EYIELD if the run has only paused. */
static int step(struct txn_reader *r)
{
    size_t spent = r->budget.spent;
    struct kv_result result;
    int status;

    if (r->status != DKV_OK)
        return r->status;
    status = kv_txn_run(&r->run, &result);
    /* No limit counts the last value, so only the run whose turn is next may keep it. */
    if (status != KV_EYIELD || r->service->deferred.count > 0) {
        buf_fini(&r->source.value);
        r->source.key.len = 0;
    }
    service_spend(r->service, r->budget.spent - spent);
    if (r->status == DKV_OK)
        r->status = account_memory(r);
    if (r->status != DKV_OK)
        status = r->status;
    return status == DKV_PENDING || status == KV_EYIELD ? status : conclude(r->t, status, &result);
}

/* --- pauses --- */

static void advance(struct txn_reader *r);

static struct txn_reader *reader_of(const struct service_op *op)
{
    return ((const struct service_txn *)op->compound)->reader;
}

static void on_fetched(struct service_op *op, int status)
{
    struct txn_reader *r = reader_of(op);

    r->status = txn_source_fetched(&r->source, status);
    advance(r);
}

/* The step after the count meets an error again. */
static void on_count_progress(struct service_op *op)
{
    (void)account_memory(reader_of(op));
}

static void on_turn(struct service_op *op, int status)
{
    reader_of(op)->status = status;
    reader_of(op)->budget.spent = 0;
    advance(reader_of(op));
}

static bool step_and_fetch(struct service_loop *loop)
{
    struct txn_reader *r = container_of(loop, struct txn_reader, loop);

    r->status = step(r);
    if (r->status != DKV_PENDING)
        return false;
    txn_source_fetch(&r->source, on_fetched);
    return true;
}

static void advance(struct txn_reader *r)
{
    struct service_op *op = r->t->op;
    service_done_fn *done = r->done;
    struct service_txn *t = r->t;
    size_t held_bytes;
    int status;

    if (!service__loop(&r->loop, step_and_fetch))
        return;
    status = r->status;
    if (status == KV_EYIELD) {
        service_fill_turn(r->service);
        service_defer(op, on_turn);
        return;
    }
    /* A storage that has missed its deadline may still use the source. */
    held_bytes = r->held_bytes;
    if (!op->is_held)
        txn__free_reader(t);
    if (t->is_dry_run && status == DKV_OK) {
        t->reserved_bytes = held_bytes;
        op->service->txn_reader_bytes += held_bytes;
    }
    done(op, status);
}

void txn__free_reader(struct service_txn *t)
{
    struct txn_reader *r = t->reader;

    if (t->reserved_bytes > 0)
        t->op->service->txn_reader_bytes -= t->reserved_bytes;
    t->reserved_bytes = 0;
    if (r == NULL)
        return;
    dkv_assert(r->service->txn_reader_bytes >= r->held_bytes);
    r->service->txn_reader_bytes -= r->held_bytes;
    txn_source_fini(&r->source);
    kv_effects_fini(&r->effects);
    free(r);
    t->reader = NULL;
}

void txn__evaluate(struct service_txn *t, uint64_t revision, service_done_fn *done)
{
    struct txn_reader *r = xcalloc(1, sizeof(*r));

    dkv_assert(t->op->compound == t && !t->op->is_held);
    txn__free_reader(t);
    t->reader = r;
    r->service = t->op->service;
    r->t = t;
    r->done = done;
    txn_source_init(&r->source, t->op, revision);
    if (t->op->is_write && !t->is_dry_run)
        r->source.base.expired_before_ms = t->result.expired_before_ms;
    r->source.total.on_progress = on_count_progress;
    r->filter = (struct kv_txn_visitor){visit_begin, visit_record, visit_end, r};
    r->run = (struct kv_txn_run){.txn = &t->txn,
                                 .source = &r->source.base,
                                 .revision = revision + (t->op->is_write ? 1 : 0),
                                 .visitor = t->visitor != NULL ? &r->filter : NULL,
                                 .effects = &r->effects,
                                 .budget = &r->budget,
                                 .count = txn_source_count};
    r->run.sequence = t->is_dry_run ? r->run.revision : kv_result_sequence(&t->result);
    /* In an entry that was accepted, the protection has changed nothing unless it has left locks. */
    r->run.protects_locks =
        !t->is_dry_run && t->op->is_write && kv_result_has_left_locks(&t->result);
    advance(r);
}

/* --- the dry run --- */

static void end_dry_run(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    t->is_dry_run = op->is_stale = false;
    service__call_done(&t->dry_run_done, op, status);
}

static void on_readable(struct service_op *op, int status)
{
    if (status == DKV_OK)
        txn__evaluate(op->compound, op->revision, end_dry_run);
    else
        end_dry_run(op, status);
}

void txn__dry_run(struct service_txn *t, enum service_consistency consistency,
                  service_done_fn *done)
{
    dkv_assert(t->visitor != NULL && !t->replaces_shown);
    t->is_dry_run = true;
    t->dry_run_done = done;
    service_await_revision(t->op, 0, consistency, on_readable);
}
