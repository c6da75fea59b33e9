#include "service/expiry.h"

#include <stdlib.h>

#include "service/keys.h"
#include "service/private.h"
#include "service/read/revisions.h"

enum {
    /* A key that gets a new lease all the time must not keep its readers waiting. */
    ATTEMPTS_MAX = 3,
    /* A node that lacks more revisions is catching up, and a write does not wait for that. */
    LAG_MAX = 10000
};

/* Takes the record that service_read_key has found, and the clock of the last barrier. */
static int take_lease(const struct service_op *op, struct kv_lease *lease_out,
                      uint64_t *left_ms_out)
{
    uint64_t clock_ms;

    if (kv_lease_decode(op->key, op->record->value, lease_out) != DKV_OK)
        return DKV_ECORRUPT;
    clock_ms = service_clock_of(op, lease_out);
    *left_ms_out = max_u64(lease_out->deadline_ms, clock_ms) - clock_ms;
    return DKV_OK;
}

void service_keep_record(struct service_op *op, int status, struct service_timed_record *kept_out,
                         service_done_fn *next)
{
    struct buf *value = &kept_out->value;

    if (status == DKV_OK) {
        kept_out->record = *op->record;
        buf_set(value, op->record->value);
        kept_out->record.value =
            (struct dkv_slice){value->len > 0 ? value->data : (const void *)"", value->len};
    }
    /* While the storage holds the op, the get ends a second time when that call has returned. */
    if (status == DKV_OK && op->is_held)
        op->done = next;
    else
        next(op, status);
}

void service_timed_record_fini(struct service_timed_record *kept)
{
    buf_fini(&kept->value);
}

/* --- after a get --- */

static void finish(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    service__call_done(&expiry->done, op, status);
}

static void on_key(struct service_op *op, int status);

static int take_deadline(struct service_op *op, struct service_expiry *expiry)
{
    struct kv_lease lease;
    int status = take_lease(op, &lease, &expiry->found.left_ms);

    expiry->found.has_expiry = status == DKV_OK;
    return status;
}

static void read_lease(struct service_op *op, service_done_fn *done)
{
    struct service_expiry *expiry = op->compound;

    service_read_key(op, kv_lease_key(expiry->lease_key, expiry->found.record.lease), 0, done);
}

/* The get has allowed the leader a short lag, but here the lease is at hand. */
static bool has_just_expired(const struct service_op *op, const struct service_expiry *expiry)
{
    return !op->expired.is_exact && op->barrier.first_deadline_ms != UINT64_MAX &&
           kv_key_is_expired(expiry->key, &expiry->found.record, op->record,
                             op->barrier.ttl_clock_ms);
}

/* A missing lease has ended since the key was read, so the key has gone or has another. */
static void on_lease(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status == DKV_OK && has_just_expired(op, expiry)) {
        op->expired.is_exact = true;
        service_get(op, expiry->key, SERVICE_LINEARIZABLE, on_key);
        return;
    }
    if (status == DKV_OK)
        finish(op, take_deadline(op, expiry));
    else if (status != DKV_ENOENT)
        finish(op, status);
    else if (++expiry->attempts < ATTEMPTS_MAX)
        service_get(op, expiry->key, SERVICE_LINEARIZABLE, on_key);
    else
        finish(op, DKV_OK);
}

static void on_key_kept(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status != DKV_OK || expiry->found.record.lease == 0)
        finish(op, status);
    else
        read_lease(op, on_lease);
}

static void on_key(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    service_keep_record(op, status, &expiry->found, on_key_kept);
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
    service_timed_record_fini(&expiry->found);
}

/* --- after a write --- */

/* A missing lease has ended since the key was read, so no time is left. */
static void on_lease_after_write(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    expiry->found.has_expiry = status == DKV_ENOENT;
    if (status == DKV_OK)
        (void)take_deadline(op, expiry);
    finish(op, DKV_OK);
}

static void on_clock(struct service_op *op, int status)
{
    if (status == DKV_OK)
        read_lease(op, on_lease_after_write);
    else
        finish(op, DKV_OK);
}

static void on_key_after_write(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    expiry->found.record.lease = status == DKV_OK ? op->record->lease : 0;
    if (expiry->found.record.lease != 0)
        service_read_clock(op, on_clock);
    else
        finish(op, DKV_OK);
}

/* A counter may end right after the write.  Only then is the history worth a read. */
static void on_present_key(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status == DKV_ENOENT ||
        (status == DKV_OK && op->record->create_revision > expiry->revision))
        service_read_key(op, expiry->key, expiry->revision, on_key_after_write);
    else
        on_key_after_write(op, status);
}

static void on_applied(struct service_op *op, int status)
{
    struct service_expiry *expiry = op->compound;

    if (status == DKV_OK)
        service_read_key(op, expiry->key, 0, on_present_key);
    else
        finish(op, DKV_OK);
}

static bool applies_soon(struct service *service, uint64_t revision)
{
    uint64_t newest = service_newest_revision(service);
    struct node_view view;

    if (revision <= newest)
        return true;
    service_node_view(service, &view);
    return revision - newest <= LAG_MAX && view.content == VIEW_CONTENT_THERE &&
           view.storage_trouble[0] == '\0';
}

void service_read_expiry_after(struct service_op *op, struct service_expiry *expiry,
                               struct dkv_slice key, uint64_t revision, service_done_fn *done)
{
    op->compound = expiry;
    expiry->done = done;
    expiry->key = key;
    expiry->revision = revision;
    if (applies_soon(op->service, revision))
        service_await_applied(op, revision, on_applied);
    else
        finish(op, DKV_OK);
}

/* --- a page --- */

void service_ttls_add(struct service_ttls *ttls, struct dkv_slice key,
                      const struct kv_record *record, size_t place)
{
    if (record->lease != 0 && kv_lock_verdict(key, record, 0) != KV_LOCK_YES)
        ARRAY_PUSH(&ttls->items, (struct service_ttl){.lease = record->lease, .place = place});
}

static void on_listed_lease(struct service_op *op, int status);

static bool read_next_lease(struct service_loop *loop)
{
    struct service_ttls *ttls = container_of(loop, struct service_ttls, loop);

    if (ttls->status != DKV_OK || ttls->next == ttls->items.count)
        return false;
    service_read_key(ttls->op, kv_lease_key(ttls->lease_key, ttls->items.at[ttls->next].lease),
                     ttls->has_ended ? ttls->revision : 0, on_listed_lease);
    return true;
}

static void read_leases(struct service_op *op, int status)
{
    struct service_ttls *ttls = op->compound;

    ttls->status = status;
    if (service__loop(&ttls->loop, read_next_lease))
        service__call_done(&ttls->done, op, ttls->status);
}

static int take_ttl(const struct service_op *op, struct service_ttl *ttl)
{
    struct kv_lease lease;
    uint64_t left_ms;
    int status = take_lease(op, &lease, &left_ms);

    if (status == DKV_OK && lease.clock != KV_CLOCK_LEASE) {
        ttl->ttl_ms = lease.ttl_ms;
        ttl->left_ms = left_ms;
    }
    return status;
}

/* Only a restored key can name a lease that did not exist at the page's revision either. */
static void on_listed_lease(struct service_op *op, int status)
{
    struct service_ttls *ttls = op->compound;

    if (status == DKV_OK)
        status = take_ttl(op, &ttls->items.at[ttls->next]);
    ttls->has_ended = status == DKV_ENOENT && !ttls->has_ended;
    ttls->next += !ttls->has_ended;
    read_leases(op, status == DKV_ENOENT ? DKV_OK : status);
}

void service_read_ttls(struct service_op *op, struct service_ttls *ttls, uint64_t revision,
                       service_done_fn *done)
{
    op->compound = ttls;
    ttls->op = op;
    ttls->done = done;
    ttls->revision = revision;
    service_read_clock(op, read_leases);
}

void service_ttls_fini(struct service_ttls *ttls)
{
    free(ttls->items.at);
}
