#include "service/txn/leases.h"

#include "service/txn/lease_share.h"
#include "service/lock/lock_lease.h"
#include "service/private.h"
#include "service/read/expired.h"
#include "service/auth/rights.h"

/* --- grant and revoke --- */

static void change(struct service_op *op, struct service_lease *lease, enum kv_txn_op_kind kind,
                   service_done_fn *done)
{
    lease->change = (struct kv_txn_op){.kind = kind, .lease = lease->id, .ttl_ms = lease->ttl_ms};
    lease->txn.txn.block = (struct kv_txn_block){.then_ops = &lease->change, .then_count = 1};
    service_txn(op, &lease->txn, done);
}

void service_lease_grant(struct service_op *op, struct service_lease *lease, service_done_fn *done)
{
    if (lease->id == 0)
        lease->id = service_txn_new_lease(op, &lease->txn);
    change(op, lease, KV_TXN_GRANT, done);
}

void service_lease_revoke(struct service_op *op, struct service_lease *lease, service_done_fn *done)
{
    change(op, lease, KV_TXN_REVOKE, done);
}

/* --- what the others share --- */

static void finish(struct service_lease *lease, int status)
{
    service__call_done(&lease->done, lease->op, status);
}

static int authorize(struct service_op *op, const struct service_lease *lease)
{
    int status = service_refresh_caller(op);

    return status == DKV_OK && !lease->is_public ? service_check_lease_user(op) : status;
}

/* False: the operation has failed. */
static bool begin(struct service_op *op, struct service_lease *lease, bool is_write,
                  service_done_fn *done)
{
    int status = op->is_held ? SERVICE_EAWAY : authorize(op, lease);

    dkv_assert(done != NULL && lease->done == NULL && op->done == NULL);
    op->compound = lease;
    op->is_write = is_write;
    op->barrier.wants_ages = op->barrier.wants_ttl_clock = !is_write;
    lease->op = op;
    lease->done = done;
    if (status != DKV_OK)
        finish(lease, status);
    return status == DKV_OK;
}

/* Takes the figures of a lease's record, if the caller may use the lease. */
static int take_record(struct service_lease *lease, struct dkv_slice key,
                       const struct kv_record *record)
{
    struct service_op *op = lease->op;
    struct kv_lease stored;
    int status = authorize(op, lease);

    if (status != DKV_OK)
        return status;
    status = lease_share_judge(op, key, record, &stored);
    lease->is_shared = status == DKV_PENDING;
    lease->is_foreign = lease->is_shared || status == SERVICE_ENOT_OWNER;
    if (status != DKV_OK && !lease->is_foreign)
        return status;
    if (lock_lease_is_internal(&stored) || (lease->is_foreign && !lease->is_public))
        return SERVICE_ENOT_OWNER;
    if (expired_may_exist(op) && kv_lease_is_expired(&stored, op->barrier.ttl_clock_ms))
        return SERVICE_ENO_LEASE;
    buf_set(&lease->owner, stored.owner);
    lease->id = stored.id;
    lease->ttl_ms = stored.ttl_ms;
    lease->remaining_ms = kv_lease_left_ms(stored, service_clock_of(op, &stored), op->barrier.ages);
    return DKV_OK;
}

static void read_record(struct service_lease *lease, service_done_fn *done)
{
    service_read_key(lease->op, kv_lease_key(lease->own_key, lease->id), 0, done);
}

/* For the done() of read_record. */
static int take_read(struct service_lease *lease, int status)
{
    if (status == DKV_OK)
        return take_record(lease, lease->op->key, lease->op->record);
    if (status == DKV_ENOENT)
        status = authorize(lease->op, lease);
    return status == DKV_OK ? SERVICE_ENO_LEASE : status;
}

static void on_range(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    if (status == DKV_OK)
        status = lease->status;
    finish(lease, status == DKV_OK ? authorize(op, lease) : status);
}

/* --- renew --- */

static void count_answer(struct service_lease *lease)
{
    bool is_single = lease->renewals == &lease->renewal;

    if (--lease->unanswered > 0)
        return;
    lease->ttl_ms = lease->renewals[0].ttl_ms;
    service__finish(lease->op, is_single ? lease->renewal.status : DKV_OK);
}

static void on_renewed(struct request *request)
{
    struct service_renewal *renewal =
        container_of(request, struct service_renewal, request.write.head);

    renewal->ttl_ms = renewal->request.ttl_ms;
    renewal->may_wait = renewal->request.may_wait;
    renewal->wait_max_us = renewal->request.wait_max_us;
    renewal->status = request->status == DKV_ENOENT ? SERVICE_ENO_LEASE : request->status;
    count_answer(renewal->lease);
}

/* The leader puts the renewals of one turn into one entry. */
static void ask_renewals(struct service_lease *lease)
{
    struct service_op *op = lease->op;
    const struct request head = {
        .kind = REQUEST_RENEW, .tokens_revision = op->tokens_revision, .done = on_renewed};

    service__begin(op, lease->done);
    lease->done = NULL;
    /* An answer that comes at once must not end the operation within the loop. */
    lease->unanswered = 1;
    for (size_t i = 0; i < lease->renewal_count; i++) {
        struct service_renewal *renewal = &lease->renewals[i];

        if (renewal->status != DKV_OK)
            continue;
        renewal->lease = lease;
        renewal->request = (struct request_renew){
            .write.head = head, .lease = renewal->id, .is_polled = renewal->is_polled};
        lease->unanswered++;
        service__ask(op->service, &renewal->request.write.head);
    }
    count_answer(lease);
}

static void check_owners(struct service_lease *lease);

static void on_owners_readable(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    lease->has_barrier = true;
    lease->status = status;
    check_owners(lease);
}

static void on_keys_checked(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    if (status == DKV_OK || status == SERVICE_ENOT_OWNER)
        lease->renewals[lease->checked++].status = status;
    else
        lease->status = status;
    check_owners(lease);
}

/* An owner never changes, so the local record may allow a renewal.  To refuse one takes a barrier,
 * because this node may not have applied the grant yet.  DKV_PENDING asks for it. */
static void on_owner_read(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    lease->is_shared = false;
    status = take_read(lease, status);
    if (lease->is_shared && lease->has_barrier) {
        lease_share_check_keys(op, &lease->txn.share, lease->id, ACCESS_WRITE, on_keys_checked);
        return;
    }
    if (status != DKV_OK && status != SERVICE_ENO_LEASE && status != SERVICE_ENOT_OWNER)
        lease->status = status;
    else if (status != DKV_OK && !lease->has_barrier)
        lease->status = DKV_PENDING;
    else
        lease->renewals[lease->checked++].status = status;
    check_owners(lease);
}

static bool read_next_owner(struct service_loop *loop)
{
    struct service_lease *lease = container_of(loop, struct service_lease, loop);

    while (lease->checked < lease->renewal_count && lease->renewals[lease->checked].id == 0)
        lease->checked++;
    if (lease->status != DKV_OK || lease->checked == lease->renewal_count)
        return false;
    lease->id = lease->renewals[lease->checked].id;
    read_record(lease, on_owner_read);
    return true;
}

static void check_owners(struct service_lease *lease)
{
    if (!service__loop(&lease->loop, read_next_owner))
        return;
    if (lease->status == DKV_PENDING)
        service_await_readable(lease->op, SERVICE_LINEARIZABLE, on_owners_readable);
    else if (lease->status != DKV_OK)
        finish(lease, lease->status);
    else
        ask_renewals(lease);
}

void service_lease_renew_all(struct service_op *op, struct service_lease *lease,
                             struct service_renewal *renewals, size_t count, service_done_fn *done)
{
    dkv_assert(count > 0);
    if (!begin(op, lease, true, done))
        return;
    for (size_t i = 0; i < count; i++) {
        renewals[i].status = renewals[i].id == 0 ? SERVICE_ENO_LEASE : DKV_OK;
        renewals[i].may_wait = false;
        renewals[i].wait_max_us = 0;
        renewals[i].ttl_ms = 0;
    }
    lease->renewals = renewals;
    lease->renewal_count = count;
    lease->checked = lease->skips_owner || service_is_admin_of_all(op) ? count : 0;
    lease->has_barrier = false;
    lease->status = DKV_OK;
    check_owners(lease);
}

void service_lease_renew(struct service_op *op, struct service_lease *lease, service_done_fn *done)
{
    lease->renewal.id = lease->id;
    service_lease_renew_all(op, lease, &lease->renewal, 1, done);
}

/* --- read --- */

/* Other tokens may have attached keys that are none of the owner's business. */
static bool may_know(const struct service_op *op, struct dkv_slice key)
{
    const struct kv_range range = {.kind = KV_RANGE_KEY, .key = key};

    return service_allows_range(op, ACCESS_WRITE, &range) ||
           service_allows_range(op, ACCESS_READ, &range) ||
           service_allows_range(op, ACCESS_LIST, &range);
}

static int show_key(struct service_lease *lease, struct dkv_slice key)
{
    int status = service_refresh_caller(lease->op);

    if (status != DKV_OK)
        return status;
    if ((lease->is_foreign || (lease->is_public && lease_share_applies(lease->op))) &&
        !service_allows_range(lease->op, ACCESS_READ,
                              &(struct kv_range){.kind = KV_RANGE_KEY, .key = key}))
        return SERVICE_ENOT_OWNER;
    if (may_know(lease->op, key))
        lease->key(lease, key);
    return DKV_OK;
}

static bool on_attachment(struct service_range *range, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct service_lease *lease = container_of(range, struct service_lease, range);
    struct kv_attachment attachment;

    lease->status = kv_attachment_decode(key, record->value, &attachment) == DKV_OK
                        ? show_key(lease, attachment.key)
                        : DKV_ECORRUPT;
    return lease->status == DKV_OK;
}

static void on_lease_read(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;
    struct kv_lease stored;

    status = take_read(lease, status);
    if (status != DKV_OK || lease->key == NULL) {
        finish(lease, status);
        return;
    }
    if (kv_lease_decode(op->key, op->record->value, &stored) == DKV_OK && stored.key.len > 0) {
        finish(lease, show_key(lease, stored.key));
        return;
    }
    lease->range.keys = (struct kv_range){
        .kind = KV_RANGE_PREFIX,
        .key = kv_attachment_key(lease->own_key, lease->id, (struct dkv_slice){"", 0})};
    lease->range.is_own = true;
    lease->range.item = on_attachment;
    service_read_range(op, &lease->range, on_range);
}

static void on_lease_readable(struct service_op *op, int status)
{
    if (status != DKV_OK)
        finish(op->compound, status);
    else
        read_record(op->compound, on_lease_read);
}

void service_lease_read(struct service_op *op, struct service_lease *lease, service_done_fn *done)
{
    dkv_assert(lease->range.item == NULL);
    op->barrier.lease = lease->id;
    if (begin(op, lease, false, done))
        service_await_readable(op, SERVICE_LINEARIZABLE, on_lease_readable);
}

/* --- list --- */

static bool on_listed(struct service_range *range, struct dkv_slice key,
                      const struct kv_record *record)
{
    struct service_lease *lease = container_of(range, struct service_lease, range);
    uint64_t last = lease->id;
    int status = take_record(lease, key, record);

    if (status != DKV_OK) {
        lease->status =
            status == SERVICE_ENOT_OWNER || status == SERVICE_ENO_LEASE ? DKV_OK : status;
        return lease->status == DKV_OK;
    }
    if (lease->limit != 0 && lease->count == lease->limit) {
        lease->id = last;
        lease->has_more = true;
        return false;
    }
    lease->count++;
    lease->revision = record->revision;
    lease->item(lease);
    return true;
}

static void on_list_allowed(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    if (status != DKV_OK)
        finish(lease, status);
    else
        service_read_range(op, &lease->range, on_range);
}

static void on_list_readable(struct service_op *op, int status)
{
    struct service_lease *lease = op->compound;

    if (status == DKV_OK && lease->is_public && lease_share_applies(op))
        lease_share_check_keys(op, &lease->txn.share, 0, ACCESS_READ, on_list_allowed);
    else
        on_list_allowed(op, status);
}

void service_lease_list(struct service_op *op, struct service_lease *lease, service_done_fn *done)
{
    struct dkv_slice after = kv_lease_key(lease->own_key, lease->id);

    dkv_assert(lease->item != NULL && lease->range.item == NULL);
    lease->range.keys =
        (struct kv_range){.kind = KV_RANGE_PREFIX, .key = {KV_LEASE_PREFIX, KV_OWN_PREFIX_BYTES}};
    lease->range.is_own = true;
    lease->range.item = on_listed;
    buf_add(&lease->range.after, after.data, after.len);
    if (begin(op, lease, false, done))
        service_await_readable(op, SERVICE_LINEARIZABLE, on_list_readable);
}

void service_lease_fini(struct service_lease *lease)
{
    buf_fini(&lease->owner);
    service_txn_fini(&lease->txn);
    service_range_fini(&lease->range);
}
