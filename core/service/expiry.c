#include "service/expiry.h"

#include "service/keys.h"
#include "service/private.h"

/* A key that gets a new lease all the time must not keep its readers waiting. */
enum { ATTEMPTS_MAX = 3 };

static void finish(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    service__call_done(&expiry->done, op, status);
}

static void on_key(struct service_op *op, int status);

static int take_deadline(struct service_op *op, struct service_expiry *expiry)
{
    uint64_t clock_ms = op->barrier.clock_ms;
    struct kv_lease lease;

    if (kv_lease_decode(op->key, op->record->value, &lease) != DKV_OK)
        return DKV_ECORRUPT;
    expiry->is_known = true;
    expiry->left_ms = max_u64(lease.deadline_ms, clock_ms) - clock_ms;
    return DKV_OK;
}

/* A missing lease has ended since the key was read, so the key has gone or has another. */
static void on_lease(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status == DKV_OK)
        finish(op, take_deadline(op, expiry));
    else if (status != DKV_ENOENT)
        finish(op, status);
    else if (++expiry->attempts < ATTEMPTS_MAX)
        service_get(op, expiry->key, SERVICE_LINEARIZABLE, on_key);
    else
        finish(op, DKV_OK);
}

static void read_lease(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status != DKV_OK || expiry->record.lease == 0)
        finish(op, status);
    else
        service_read_key(op, kv_lease_key(expiry->lease_key, expiry->record.lease), 0, on_lease);
}

static void on_key(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status != DKV_OK) {
        finish(op, status);
        return;
    }
    expiry->record = *op->record;
    buf_set(&expiry->value, op->record->value);
    expiry->record.value = (struct dkv_slice){
        expiry->value.len > 0 ? expiry->value.data : (const void *)"", expiry->value.len};
    /* While the storage holds the op, the get ends a second time when that call has returned. */
    if (op->is_held)
        op->done = read_lease;
    else
        read_lease(op, DKV_OK);
}

void service_read_expiry(struct service_op *op, struct service_expiry *expiry,
                         service_done_fn *done)
{
    dkv_assert(op->done == NULL && !op->is_stale && op->record->lease != 0);
    op->compound = expiry;
    expiry->done = done;
    expiry->key = op->key;
    on_key(op, DKV_OK);
}

void service_expiry_fini(struct service_expiry *expiry)
{
    buf_fini(&expiry->value);
}
