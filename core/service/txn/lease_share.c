#include "service/txn/lease_share.h"

#include <stdlib.h>
#include <string.h>

#include "access/users.h"
#include "base/array.h"
#include "base/mem.h"
#include "base/slice.h"
#include "kv/lease.h"
#include "service/private.h"
#include "service/auth/rights.h"

typedef ARRAY(uint64_t) lease_ids;

struct lease_share {
    struct service_op *op;
    void *outer; /* op->compound */
    service_done_fn *done;
    lease_ids ids; /* sorted; the last is being checked */
    enum access_right right;
    int status;
    bool has_barrier, overrides_owner;
    struct service_loop loop;
    struct service_range range;
    uint8_t own_key[KV_LEASE_KEY_BYTES];
};

bool lease_share_applies(const struct service_op *op)
{
    return service_caller_user(op) != NULL && !service_is_admin_of_all(op);
}

static bool depends_on_keys(struct service_op *op, struct dkv_slice owner)
{
    /* All certificates that name no user have the bare prefix, so none of them owns its leases. */
    if (!lease_share_applies(op) || (owner.len > strlen(ACCESS_USER_PREFIX) &&
                                     kv_key_compare(owner, service_caller_name(op)) == 0))
        return false;
    return owner.len == 0 || slice_begins_with(owner, ACCESS_USER_PREFIX);
}

int lease_share_judge(struct service_op *op, struct dkv_slice key, const struct kv_record *record,
                      struct kv_lease *lease_out)
{
    int status = service_refresh_caller(op);

    if (status != DKV_OK)
        return status;
    if (kv_lease_decode(key, record->value, lease_out) != DKV_OK)
        return DKV_ECORRUPT;
    if (depends_on_keys(op, lease_out->owner))
        return DKV_PENDING;
    return kv_lease_allows(lease_out->owner, service_caller_name(op), service_is_admin_of_all(op))
               ? DKV_OK
               : SERVICE_ENOT_OWNER;
}

static uint64_t last_id(const struct lease_share *s)
{
    dkv_assert(s->ids.count > 0);
    return s->ids.at[s->ids.count - 1];
}

static void on_record(struct service_op *op, int status);

static bool read_next(struct service_loop *loop)
{
    struct lease_share *s = container_of(loop, struct lease_share, loop);

    if (s->status != DKV_OK || s->ids.count == 0)
        return false;
    service_read_key(s->op, kv_lease_key(s->own_key, last_id(s)), 0, on_record);
    return true;
}

static void go_on(struct lease_share *s)
{
    if (!service__loop(&s->loop, read_next))
        return;
    s->op->compound = s->outer;
    s->done(s->op, s->status);
}

static void on_lease_checked(struct service_op *op, int status)
{
    struct lease_share *s = op->compound;
    uint64_t id = last_id(s);

    if (status != DKV_OK)
        s->status = status;
    while (s->ids.count > 0 && last_id(s) == id)
        s->ids.count--;
    go_on(s);
}

static bool allows_key(struct lease_share *s, struct dkv_slice key)
{
    s->status = service_refresh_caller(s->op);
    if (s->status == DKV_OK &&
        !service_allows_range(s->op, s->right,
                              &(struct kv_range){.kind = KV_RANGE_KEY, .key = key}))
        s->status = SERVICE_ENOT_OWNER;
    return s->status == DKV_OK;
}

/* A key is named by an attachment, or by the record of an inline lease. */
static bool on_own_record(struct service_range *range, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct lease_share *s = container_of(range, struct lease_share, range);
    struct kv_attachment attachment;
    struct kv_lease lease;

    if (kv_attachment_decode(key, record->value, &attachment) == DKV_OK)
        return allows_key(s, attachment.key);
    if (kv_lease_decode(key, record->value, &lease) == DKV_OK)
        return lease.key.len == 0 || allows_key(s, lease.key);
    s->status = DKV_ECORRUPT;
    return false;
}

/* The lease 0 stands for all leases. */
static void read_own_records(struct lease_share *s, struct dkv_slice prefix, service_done_fn *done)
{
    if (last_id(s) == 0)
        prefix.len = KV_OWN_PREFIX_BYTES;
    service_range_fini(&s->range);
    s->range = (struct service_range){
        .keys = {.kind = KV_RANGE_PREFIX, .key = prefix}, .is_own = true, .item = on_own_record};
    service_read_range(s->op, &s->range, done);
}

static void read_attachments(struct service_op *op, int status)
{
    struct lease_share *s = op->compound;

    if (status != DKV_OK || s->status != DKV_OK)
        on_lease_checked(op, status);
    else
        read_own_records(s, kv_attachment_key(s->own_key, last_id(s), (struct dkv_slice){"", 0}),
                         on_lease_checked);
}

/* The lease comes first, because its inline key may move into an attachment meanwhile. */
static void read_keys(struct lease_share *s)
{
    read_own_records(s, kv_lease_key(s->own_key, last_id(s)), read_attachments);
}

static void on_barrier(struct service_op *op, int status)
{
    struct lease_share *s = op->compound;

    s->has_barrier = true;
    s->status = status;
    go_on(s);
}

/* The caller's own lease needs no barrier, and the state machine reports a missing one. */
static void on_record(struct service_op *op, int status)
{
    struct lease_share *s = op->compound;
    struct kv_lease lease;

    if (status == DKV_OK)
        status = lease_share_judge(op, op->key, op->record, &lease);
    if (!s->has_barrier &&
        (status == DKV_PENDING || status == DKV_ENOENT || status == SERVICE_ENOT_OWNER)) {
        service_barrier(op, on_barrier);
    } else if (status == DKV_PENDING) {
        s->overrides_owner = true;
        read_keys(s);
    } else {
        on_lease_checked(op, status == DKV_ENOENT ? DKV_OK : status);
    }
}

static struct lease_share *begin(struct service_op *op, enum access_right right,
                                 service_done_fn *done)
{
    struct lease_share *s = xmalloc(sizeof(*s));

    *s = (struct lease_share){.op = op, .outer = op->compound, .done = done, .right = right};
    op->compound = s;
    return s;
}

void lease_share_check_keys(struct service_op *op, struct lease_share **share, uint64_t id,
                            enum access_right right, service_done_fn *done)
{
    lease_share_free(share);
    *share = begin(op, right, done);
    ARRAY_PUSH(&(*share)->ids, id);
    read_keys(*share);
}

static int collect(void *ids, const struct kv_txn_op *op)
{
    if ((kv_op_stores_key(op) || kv_op_has(op, KV_ENDS_LEASE)) && op->lease != 0)
        ARRAY_PUSH((lease_ids *)ids, op->lease);
    return 0;
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

void lease_share_check_txn(struct service_op *op, struct lease_share **share,
                           const struct kv_txn *txn, service_done_fn *done)
{
    lease_ids ids = {0};

    lease_share_free(share);
    (void)kv_txn_walk(txn, &(struct kv_txn_walker){.op = collect, .ctx = &ids});
    if (ids.count == 0) {
        done(op, DKV_OK);
        return;
    }
    qsort(ids.at, ids.count, sizeof(uint64_t), compare_ids);
    *share = begin(op, ACCESS_WRITE, done);
    (*share)->ids = ids;
    go_on(*share);
}

bool lease_share_overrides_owner(const struct lease_share *share)
{
    return share != NULL && share->overrides_owner;
}

void lease_share_free(struct lease_share **share)
{
    if (*share == NULL)
        return;
    free((*share)->ids.at);
    service_range_fini(&(*share)->range);
    free(*share);
    *share = NULL;
}
