#include "service/touch.h"

#include "service/auth/rights.h"
#include "service/barrier.h"
#include "service/keys.h"
#include "service/private.h"
#include "service/txn/lease_share.h"

/* A key that gets a new lease all the time must not keep its readers waiting. */
enum { ATTEMPTS_MAX = 3 };

static void read_key(struct service_touch *touch);

static struct service_touch *touch_of(const struct service_op *op)
{
    return container_of(op->compound, struct service_touch, lease);
}

static void finish(struct service_touch *touch, int status)
{
    touch->op->revision = touch->read_revision;
    service__call_done(&touch->done, touch->op, status);
}

/* The tokens may have changed during each wait. */
static int authorize(struct service_touch *touch, int status)
{
    const struct kv_range key = {.kind = KV_RANGE_KEY, .key = touch->key};
    int refusal = service_refresh_caller(touch->op);

    if (refusal == DKV_OK)
        refusal = service_check_range(touch->op,
                                      ACCESS_WRITE | (touch->wants_value ? ACCESS_READ : 0), &key);
    return refusal != DKV_OK ? refusal : status;
}

/* --- a new TTL --- */

static void on_value_kept(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    touch->read_revision = op->revision;
    touch->found.has_expiry = touch->found.record.lease == touch->lease.id;
    touch->found.left_ms = touch->ttl_ms;
    finish(touch, status);
}

static void on_value(struct service_op *op, int status)
{
    service_keep_record(op, status, &touch_of(op)->found, on_value_kept);
}

static void on_ttl_set(struct service_op *op, int status)
{
    struct service_touch *touch = container_of(op->compound, struct service_touch, txn);

    op->compound = &touch->lease;
    if (status == DKV_OK && kv_result_outcome(&touch->txn.result) == KV_OUTCOME_CONDITION)
        status = DKV_ENOENT;
    /* The write has made a new revision, and another one may have changed the value before it. */
    if (status == DKV_OK && touch->wants_value)
        service_get(op, touch->key, SERVICE_LINEARIZABLE, on_value);
    else
        finish(touch, status);
}

/* A key is a lock from its creation on, so the condition keeps the write from every lock. */
static void set_ttl(struct service_touch *touch)
{
    const struct kv_command put = {.op = KV_OP_PUT, .flags = KV_IF_EXISTS, .key = touch->key};
    struct kv_plain_txn *plain = &touch->plain;

    touch->lease.id = service_txn_new_lease(touch->op, &touch->txn);
    kv_txn_from_command(&put, touch->lease.id, touch->ttl_ms, plain);
    plain->conditions[0].target = KV_TARGET_CREATED;
    plain->conditions[0].number = touch->create_revision;
    plain->ops[plain->txn.block.then_count - 1].flags = KV_PUT_IGNORE_VALUE;
    touch->txn.txn = plain->txn;
    service_txn(touch->op, &touch->txn, on_ttl_set);
}

/* --- when the lease has ended since the key was read --- */

/* A key that is still on the lease has expired.  Another one that has existed all the time was
 * overwritten, and the touch counts as made before that. */
static void on_key_again(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    status = authorize(touch, status);
    if (status == DKV_OK && (op->record->create_revision != touch->create_revision ||
                             op->record->lease == touch->lease.id))
        status = DKV_ENOENT;
    /* Only a renewal tells the time that is left. */
    if (status == DKV_OK && touch->wants_value && ++touch->attempts < ATTEMPTS_MAX)
        read_key(touch);
    else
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
    struct service_touch *touch = touch_of(op);

    touch->found.has_expiry = status == DKV_OK;
    touch->found.left_ms = touch->lease.ttl_ms;
    if (status == SERVICE_ENO_LEASE)
        service_await_readable(op, SERVICE_LINEARIZABLE, on_readable_again);
    else
        finish(touch, status);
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

static void renew_or_leave(struct service_touch *touch, bool has_other_keys)
{
    if (touch->ttl_ms != 0 && has_other_keys)
        set_ttl(touch);
    else
        renew(touch, !has_other_keys);
}

static void on_attachments(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    status = authorize(touch, status == DKV_OK ? touch->status : status);
    if (status == DKV_OK)
        renew_or_leave(touch, touch->attachments.has_more);
    else
        finish(touch, status);
}

static void look_for_other_keys(struct service_touch *touch, const struct kv_lease *lease)
{
    struct dkv_slice prefix;

    if (lease->key.len > 0) {
        renew_or_leave(touch, kv_key_compare(lease->key, touch->key) != 0);
        return;
    }
    prefix = kv_attachment_key(touch->own_key, touch->lease.id, (struct dkv_slice){"", 0});
    service_range_fini(&touch->attachments);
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
        look_for_other_keys(touch, &lease);
    else
        renew(touch, false);
}

/* A service may name the TTL in each touch, which must then neither write nor change the ETag. */
static void on_lease_for_ttl(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);
    struct kv_lease lease = {0};

    status = authorize(touch, status);
    if (status == DKV_OK && kv_lease_decode(op->key, op->record->value, &lease) != DKV_OK)
        status = DKV_ECORRUPT;
    if (status != DKV_OK && status != DKV_ENOENT)
        finish(touch, status);
    else if (lease.clock != KV_CLOCK_LEASE && lease.ttl_ms == touch->ttl_ms)
        look_for_other_keys(touch, &lease);
    else
        set_ttl(touch);
}

/* --- the key --- */

static int take_record(struct service_touch *touch, const struct kv_record *record)
{
    touch->lease.id = record->lease;
    touch->create_revision = record->create_revision;
    if (record->lease == 0)
        return touch->ttl_ms != 0 ? DKV_OK : SERVICE_ENO_LEASE;
    return kv_lock_verdict(touch->key, record, 0) == KV_LOCK_YES ? SERVICE_ELOCKED : DKV_OK;
}

static void on_key(struct service_op *op, int status)
{
    struct service_touch *touch = touch_of(op);

    touch->read_revision = op->revision;
    status = authorize(touch, status);
    if (status == DKV_OK)
        status = take_record(touch, touch->wants_value ? &touch->found.record : op->record);
    if (status != DKV_OK)
        finish(touch, status);
    else if (touch->lease.id == 0)
        set_ttl(touch);
    else if (touch->ttl_ms == 0 && service_is_admin_of_all(op))
        renew(touch, true);
    else
        service_read_key(op, kv_lease_key(touch->own_key, touch->lease.id), 0,
                         touch->ttl_ms != 0 ? on_lease_for_ttl : on_lease);
}

static void on_got(struct service_op *op, int status)
{
    service_keep_record(op, status, &touch_of(op)->found, on_key);
}

static void on_readable(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_read_key(op, touch_of(op)->key, 0, on_key);
    else
        finish(touch_of(op), status);
}

static void read_key(struct service_touch *touch)
{
    if (touch->wants_value)
        service_get(touch->op, touch->key, SERVICE_LINEARIZABLE, on_got);
    else
        service_await_readable(touch->op, SERVICE_LINEARIZABLE, on_readable);
}

void service_touch(struct service_op *op, struct service_touch *touch, service_done_fn *done)
{
    int status;

    dkv_assert(op->is_write && done != NULL && touch->done == NULL);
    /* touch_of needs this pointer, and the renewal stores the same one. */
    op->compound = &touch->lease;
    touch->op = op;
    touch->done = done;
    status = authorize(touch, DKV_OK);
    if (status == DKV_OK && touch->wants_value)
        status = service_authorize(op, ACCESS_READ, touch->key);
    if (status == DKV_OK)
        read_key(touch);
    else
        finish(touch, status);
}

void service_touch_fini(struct service_touch *touch)
{
    service_timed_record_fini(&touch->found);
    service_txn_fini(&touch->txn);
    service_lease_fini(&touch->lease);
    service_range_fini(&touch->attachments);
}
