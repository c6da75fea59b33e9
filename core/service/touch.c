#include "service/touch.h"

#include "service/auth/rights.h"
#include "service/barrier.h"
#include "service/private.h"
#include "service/txn/lease_share.h"

static struct service_touch *touch_of(const struct service_op *op)
{
    return container_of(op->compound, struct service_touch, lease);
}

static void finish(struct service_touch *touch, int status)
{
    service__call_done(&touch->done, touch->op, status);
}

/* The tokens may have changed during each wait. */
static int authorize(struct service_touch *touch, int status)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = touch->key};
    int refusal = service_refresh_caller(touch->op);

    if (refusal == DKV_OK)
        refusal = service_check_range(touch->op, ACCESS_WRITE, &key);
    return refusal != DKV_OK ? refusal : status;
}

/* --- when the lease has ended since the key was read --- */

/* A key that has existed all the time was overwritten, and the touch counts as made before that. */
static void on_key_again(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    status = authorize(touch, status);
    if (status == DKV_OK && op->record->create_revision != touch->create_revision)
        status = DKV_ENOENT;
    else if (status == DKV_OK && op->record->lease == touch->lease.id)
        status = SERVICE_ENO_LEASE;
    finish(touch, status);
}

static void on_readable_again(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_read_key(op, touch_of(op)->key, 0, on_key_again);
    else
        finish(touch_of(op), status);
}

/* --- the renewal --- */

static void on_renewed(struct service_op *op, int status)
{
    if (status == SERVICE_ENO_LEASE)
        service_await_readable(op, SERVICE_LINEARIZABLE, on_readable_again);
    else
        finish(touch_of(op), status);
}

static void renew(struct service_touch *touch, bool skips_owner)
{
    touch->lease.skips_owner = skips_owner;
    service_lease_renew(touch->op, &touch->lease, on_renewed);
}

/* --- who may renew --- */

static bool on_attachment(struct service_range *range, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct service_touch *touch = container_of(range, struct service_touch, attachments);
    struct kv_attachment attachment;

    if (kv_attachment_decode(key, record->value, &attachment) != DKV_OK)
        touch->status = DKV_ECORRUPT;
    return touch->status == DKV_OK && kv_key_compare(attachment.key, touch->key) == 0;
}

static void on_attachments(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    status = authorize(touch, status == DKV_OK ? touch->status : status);
    if (status == DKV_OK)
        renew(touch, !touch->attachments.has_more);
    else
        finish(touch, status);
}

static void look_for_other_keys(struct service_touch *touch)
{
    struct dkv_slice prefix =
        kv_attachment_key(touch->own_key, touch->lease.id, (struct dkv_slice){"", 0});

    touch->attachments = (struct service_range){.keys = {.kind = KV_RANGE_PREFIX, .key = prefix},
                                                .is_own = true,
                                                .expected = 2,
                                                .item = on_attachment};
    service_read_range(touch->op, &touch->attachments, on_attachments);
}

static void on_lease(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);
    struct kv_lease lease = {0};

    status = authorize(touch, status);
    if (status == DKV_OK)
        status = lease_share_judge(op, op->key, op->record, &lease);
    if (status == DKV_OK)
        renew(touch, true);
    else if (status != SERVICE_ENOT_OWNER && status != DKV_PENDING)
        on_renewed(op, status == DKV_ENOENT ? SERVICE_ENO_LEASE : status);
    else if (lease.ends_when_empty)
        look_for_other_keys(touch);
    else
        renew(touch, false);
}

/* --- the key --- */

static int take_record(struct service_touch *touch, const struct kv_record *record)
{
    if (record->lease == 0)
        return SERVICE_ENO_LEASE;
    touch->lease.id = record->lease;
    touch->create_revision = record->create_revision;
    return kv_lock_verdict(touch->key, record, 0) == KV_LOCK_YES ? SERVICE_ELOCKED : DKV_OK;
}

static void on_key(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    status = authorize(touch, status);
    if (status == DKV_OK)
        status = take_record(touch, op->record);
    if (status != DKV_OK)
        finish(touch, status);
    else if (service_is_admin_of_all(op))
        renew(touch, true);
    else
        service_read_key(op, kv_lease_key(touch->own_key, touch->lease.id), 0, on_lease);
}

static void on_readable(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_read_key(op, touch_of(op)->key, 0, on_key);
    else
        finish(touch_of(op), status);
}

void service_touch(struct service_op *op, struct service_touch *touch, service_done_fn *done)
{
    int status;

    dkv_assert(op->is_write && done != NULL && touch->done == NULL);
    /* The renewal sets the same. */
    op->compound = &touch->lease;
    touch->op = op;
    touch->done = done;
    status = authorize(touch, DKV_OK);
    if (status == DKV_OK)
        service_await_readable(op, SERVICE_LINEARIZABLE, on_readable);
    else
        finish(touch, status);
}

void service_touch_fini(struct service_touch *touch)
{
    service_lease_fini(&touch->lease);
    service_range_fini(&touch->attachments);
}
