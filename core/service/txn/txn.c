/* The course of a transaction: checks, the proposal or a read barrier, and the results.
 *
 * It runs several operations on the op in turn, and keeps the front end's done() meanwhile. */
#include "service/txn/lease_share.h"
#include "service/auth/limits.h"
#include "service/auth/rights.h"
#include "service/txn/txn_private.h"

static void finish(struct service_txn *t, int status)
{
    if (!t->keeps_pin || status != DKV_OK)
        service_unpin(t->op);
    service__call_done(&t->done, t->op, status);
}

static void propose(struct service_op *op, struct blob *command, struct service_cost cost,
                    service_done_fn *done)
{
    service__begin(op, done);
    service__propose(op, command, cost);
}

static int status_of(const struct kv_result *result)
{
    switch (kv_result_outcome(result)) {
    case KV_OUTCOME_NO_LEASE:
        return SERVICE_ENO_LEASE;
    case KV_OUTCOME_LEASE_EXISTS:
        return SERVICE_ELEASE_EXISTS;
    case KV_OUTCOME_NOT_OWNER:
        return SERVICE_ENOT_OWNER;
    case KV_OUTCOME_NO_KEY:
        return SERVICE_ENO_KEY;
    case KV_OUTCOME_TOO_MANY:
        return SERVICE_ETOO_MANY_CHANGES;
    case KV_OUTCOME_LEASE_FULL:
        return SERVICE_ELEASE_FULL;
    case KV_OUTCOME_KEY_REUSED:
        return SERVICE_EKEY_REUSED;
    case KV_OUTCOME_OUT_OF_BOUNDS:
        return SERVICE_EOUT_OF_BOUNDS;
    case KV_OUTCOME_NO_SEQUENCE:
        return SERVICE_ENO_SEQUENCE;
    case KV_OUTCOME_NOT_A_NUMBER:
        return SERVICE_ENOT_A_NUMBER;
    case KV_OUTCOME_LOCKED:
        return SERVICE_ELOCK_HELD;
    case KV_OUTCOME_NAME_TAKEN:
        return SERVICE_ENAME_TAKEN;
    default:
        /* A newer leader may know further outcomes. */
        return kv_result_outcome(result) == KV_OUTCOME_NONE ||
                       kv_result_outcome(result) > KV_OUTCOME_REQUIRE
                   ? DKV_EUNCERTAIN
                   : DKV_OK;
    }
}

/* --- a transaction that writes --- */

static bool has_succeeded(const struct service_txn *t)
{
    return kv_result_outcome(&t->result) != KV_OUTCOME_ELSE;
}

/* The write is done, so an error only means that there are no results.  A branch that wrote nothing
 * can still be refused. */
static void on_results(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    if (status != DKV_OK)
        t->results_error = status;
    if (status != SERVICE_EANSWER_TOO_LARGE || txn__shape(t, has_succeeded(t)).writes)
        status = DKV_OK;
    finish(t, status);
}

/* These results need no read, so neither a time-out nor a stop withholds them. */
static void show_result(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    (void)status;
    txn__show_result(t);
    finish(t, DKV_OK);
}

static bool wants_records(const struct service_txn *t)
{
    unsigned outcome = kv_result_outcome(&t->result);

    return outcome != KV_OUTCOME_REQUIRE && outcome != KV_OUTCOME_CONDITION &&
           outcome != KV_OUTCOME_NOT_FOUND && txn__needs_records(t, has_succeeded(t));
}

static void on_applied(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    if (wants_records(t)) {
        if (status == DKV_OK)
            txn__evaluate(t, t->result.revision - 1, on_results);
        else
            finish(t, DKV_OK);
        return;
    }
    if (t->visitor == NULL || (t->txn.flags & KV_TXN_PLAIN) != 0 ||
        kv_result_outcome(&t->result) == KV_OUTCOME_REQUIRE)
        finish(t, DKV_OK);
    else if (status == DKV_OK && service_is_turn_full(op->service) && txn__has_many_ops(t))
        service_defer_cleanup(op, show_result);
    else
        show_result(op, DKV_OK);
}

static void propose_txn(struct service_txn *t);

static void on_written(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    /* Counters must keep working during an upgrade.  The receipt stays that of the request. */
    if (status == DKV_ENOTSUP && (t->txn.flags & KV_TXN_ADDS_ATTACH) != 0) {
        t->txn.flags &= ~KV_TXN_ADDS_ATTACH;
        if (t->version_8_block != NULL)
            t->txn.block = *t->version_8_block;
        status = txn__authorize(t);
        if (status == DKV_OK) {
            propose_txn(t);
            return;
        }
    }
    if (status == DKV_OK || status == SERVICE_ELOCK_HELD) {
        t->result = op->write.result;
        status = status_of(&t->result);
    }
    t->replaces_shown =
        status == DKV_OK && wants_records(t) && txn__shape(t, has_succeeded(t)).replaces_shown;
    if (status != DKV_OK)
        finish(t, status);
    else if (t->awaits_apply || wants_records(t))
        service_await_applied(op, t->result.revision, on_applied);
    else
        on_applied(op, DKV_OK);
}

/* A client is better served by another node than by a write whose results it cannot get. */
static int prepare_to_read(const struct service_txn *t)
{
    struct node_view view;

    if (!txn__needs_records(t, true) && !txn__needs_records(t, false))
        return DKV_OK;
    service_pin(t->op);
    service_node_view(t->op->service, &view);
    if (view.storage_trouble[0] != '\0')
        return SERVICE_EAWAY;
    return view.content == VIEW_CONTENT_LOST ? SERVICE_EREBUILDING : DKV_OK;
}

/* Further attempts at a lock and further steps of a delete belong to the same write. */
static struct service_cost cost_of(const struct service_txn *t)
{
    return t->op->limit.has_passed ? (struct service_cost){0}
                                   : limits__cost_of_txn(&t->txn, t->is_unlock);
}

/* No leader refuses a version that is in use, so the flag never fails a request during an upgrade. */
static bool keeps_candidates(const struct service_op *op)
{
    return !op->front_end->overwrites_candidates && op->service->backend->header->protects_locks;
}

static void propose_txn(struct service_txn *t)
{
    struct blob *command = NULL;
    int status;

    /* The name lives only until the tokens change. */
    t->txn.caller = service_caller_name(t->op);
    status = kv_txn_encode(&t->txn, &command);
    t->txn.caller = (struct dkv_slice){NULL, 0};
    dkv_assert(status != DKV_EINVAL);
    if (status == DKV_OK)
        propose(t->op, command, cost_of(t), on_written);
    else
        finish(t, status == DKV_ETOOBIG ? SERVICE_ETXN_TOO_LARGE : status);
}

static int is_add_with_lease(void *ctx, const struct kv_txn_op *op)
{
    (void)ctx;
    return op->kind == KV_TXN_ADD && op->lease != 0;
}

static void begin_write(struct service_txn *t)
{
    int status = prepare_to_read(t);

    t->txn.flags &= KV_TXN_PLAIN;
    if (keeps_candidates(t->op))
        t->txn.flags |= KV_TXN_KEEPS_CANDIDATES;
    if (service_is_admin_of_all(t->op))
        t->txn.flags |= KV_TXN_ADMIN;
    if (lease_share_overrides_owner(t->share))
        t->txn.flags |= KV_TXN_ADMIN;
    if (kv_txn_walk(&t->txn, &(struct kv_txn_walker){.op = is_add_with_lease}) != 0)
        t->txn.flags |= KV_TXN_ADDS_ATTACH;
    if (status == DKV_OK && t->idempotency_key.len > 0)
        status = txn__add_receipt(t);
    dkv_assert(status != DKV_EINVAL);
    if (status == DKV_OK)
        propose_txn(t);
    else
        finish(t, status == DKV_ETOOBIG ? SERVICE_ETXN_TOO_LARGE : status);
}

/* The rights may have changed while leases were read. */
static void on_leases_checked(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    if (status == DKV_OK && t->share != NULL)
        status = txn__authorize(t);
    if (status == DKV_OK)
        begin_write(t);
    else
        finish(t, status);
}

static void on_results_fit(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    if (status != DKV_OK)
        finish(t, status);
    else if (lease_share_applies(op))
        lease_share_check_txn(op, &t->share, &t->txn, on_leases_checked);
    else
        begin_write(t);
}

/* With on_progress() the results of a write that loses none of them may still fail afterwards. */
static bool may_not_fit(const struct service_txn *t, bool succeeded)
{
    struct txn_shape shape = txn__shape(t, succeeded);

    return shape.result_bytes_max > txn__result_bytes_max(t) &&
           (shape.replaces_shown || t->on_progress == NULL);
}

/* The dry run needs no barrier, since service_txn_must_show leaves room for what it has missed. */
static void check_results(struct service_txn *t)
{
    bool needs_dry_run = !t->skips_dry_run && (may_not_fit(t, true) || may_not_fit(t, false));
    int status = needs_dry_run ? prepare_to_read(t) : DKV_OK;

    if (needs_dry_run && status == DKV_OK)
        txn__dry_run(t, SERVICE_STALE, on_results_fit);
    else
        on_results_fit(t->op, status);
}

/* --- a transaction that only reads --- */

static void on_evaluated(struct service_op *op, int status)
{
    struct service_txn *t = op->compound;

    finish(t, status == DKV_OK ? status_of(&t->result) : status);
}

static void on_readable(struct service_op *op, int status)
{
    if (status == DKV_OK)
        txn__evaluate(op->compound, op->revision, on_evaluated);
    else
        finish(op->compound, status);
}

void service_txn(struct service_op *op, struct service_txn *txn, service_done_fn *done)
{
    int status;

    dkv_assert(done != NULL && txn->done == NULL && op->done == NULL);
    op->compound = txn;
    txn->op = op;
    txn->done = done;
    txn->has_results = txn->replaces_shown = false;
    txn->bad_condition = NULL;
    txn->bad_op = NULL;
    status = op->is_held ? SERVICE_EAWAY : txn__validate(txn);
    if (status == DKV_OK) {
        op->is_write = !kv_txn_is_read_only(&txn->txn);
        status = txn__authorize(txn);
    }
    if (status != DKV_OK)
        finish(txn, status);
    else if (op->is_write)
        check_results(txn);
    else
        service_await_keys(op, &(struct service_scope){.txn = &txn->txn}, 0, txn->consistency,
                           on_readable);
}

void service_txn_fini(struct service_txn *txn)
{
    txn__free_reader(txn);
    lease_share_free(&txn->share);
}

/* --- etcd's Compact --- */

void service_compact(struct service_op *op, uint64_t revision, bool keeps_undo,
                     service_done_fn *done)
{
    const struct kv_range all_keys = {.kind = KV_RANGE_PREFIX, .key = {"", 0}};
    bool is_soft = keeps_undo && history_can_keep_undo(op->service->backend->history);
    int status = service_refresh_caller(op);

    op->is_write = true;
    if (status == DKV_OK)
        status = service_check_range(op, ACCESS_WRITE, &all_keys);
    if (status == DKV_OK && service_caller_user(op) != NULL)
        status = service_authorize_prefix(op, ACCESS_ADMIN, all_keys.key);
    if (status == DKV_OK)
        propose(op,
                kv_command_encode_revision(is_soft ? KV_OP_SOFT_COMPACT : KV_OP_COMPACT, revision),
                (struct service_cost){.writes = 1}, done);
    else
        done(op, status);
}
