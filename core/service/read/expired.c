#include "service/read/expired.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/mem.h"
#include "kv/timer.h"
#include "kv/versions.h"
#include "service/read/reads.h"

enum {
    /* A healthy leader deletes a key sooner, and so the reads of a healthy cluster check nothing. */
    LAG_MAX_MS = 200,
    /* After so many keys, a long search asks whether the leader has caught up. */
    PART_KEYS = 16 * KV_EXPIRE_MAX
};

/* It goes through the scope in parts, at the revision that the read will use. */
struct expired_search {
    struct service_op *op;
    bool is_get;
    /* The reads of the search replace these fields of the op. */
    struct dkv_slice key;
    void *query;
    bool is_list;

    ARRAY(struct kv_range) ranges;
    size_t ranges_done;
    struct buf after;        /* The range has no expired key up to this one. */
    uint64_t base, clock_ms; /* of the first barrier that had the TTL clock; 0: none had */
    bool has_progressed;     /* since the last barrier */

    /* The present part. */
    struct service_range scan;
    uint64_t keys;
    struct buf leased; /* a piece with the keys that are on a lease */
    size_t leased_count, offset;
    struct piece_item item;
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
    ARRAY(struct kv_timer) due;
    uint64_t first_due; /* the first of these leases in the part before */
    bool is_outdated;   /* A lease has ended since the revision. */
    int status;
    struct service_loop loop;
};

static bool lags(const struct service_op *op, uint64_t clock_ms)
{
    uint64_t lag_max_ms = op->expired.is_exact ? 0 : LAG_MAX_MS;

    return op->barrier.lacks_ttl_clock ||
           op->barrier.first_deadline_ms < clock_ms - min_u64(clock_ms, lag_max_ms);
}

bool expired_may_exist(const struct service_op *op)
{
    return !op->is_stale && lags(op, op->barrier.ttl_clock_ms);
}

void expired_fini(struct service_op *op)
{
    struct expired_search *s = op->expired.search;

    if (s == NULL)
        return;
    free(s->ranges.at);
    free(s->due.at);
    buf_fini(&s->after);
    buf_fini(&s->leased);
    service_range_fini(&s->scan);
    free(s);
    op->expired.search = NULL;
}

static void finish(struct expired_search *s, int status)
{
    struct service_op *op = s->op;

    op->key = s->key;
    op->query = s->query;
    op->is_list = s->is_list;
    op->barrier.wants_ttl_clock = false;
    if (status != DKV_OK)
        service_unpin(op);
    if (status == DKV_OK && s->is_get) {
        service__begin(op, op->expired.done);
        reads_get_visible(op);
    } else {
        op->expired.done(op, status);
    }
}

/* --- a newer revision --- */

static void scan_part(struct expired_search *s);

static void begin_range(struct expired_search *s)
{
    buf_reset(&s->after);
    buf_add(&s->after, s->op->expired.scope.after.data, s->op->expired.scope.after.len);
}

/* A key that was alive when the read began may be shown, so a later barrier moves no limit. */
static void on_revision(struct service_op *op, int status)
{
    struct expired_search *s = op->expired.search;

    if (status == DKV_OK && (s->clock_ms == 0 || s->base != op->barrier.base)) {
        s->base = op->barrier.base;
        s->clock_ms = op->barrier.lacks_ttl_clock ? 0 : op->barrier.ttl_clock_ms;
        s->ranges_done = 0;
        begin_range(s);
    }
    if (status != DKV_OK || !lags(op, s->clock_ms)) {
        finish(s, status);
        return;
    }
    scan_part(s);
}

/* Deleting a million keys takes longer than the request timeout, so each step gets its own. */
static void renew_revision(struct expired_search *s)
{
    if (s->has_progressed)
        (void)service__park(s->op);
    s->has_progressed = false;
    if (service_op_is_overdue(s->op))
        finish(s, DKV_EUNAVAIL);
    else
        service_await_revision(s->op, 0, SERVICE_LINEARIZABLE, on_revision);
}

/* DKV_ENOTSUP: the leader knows a member of 0.11, so no downtime counts, and it keeps up. */
static void on_ended(struct request *request)
{
    struct expired_search *s = container_of(request, struct service_op, write.head)->expired.search;
    int status = request->status;

    s->op->done = NULL;
    if (status == DKV_OK || status == DKV_EUNCERTAIN)
        renew_revision(s);
    else
        finish(s, status == DKV_ENOTSUP ? DKV_OK : status);
}

/* The machine checks each deadline again, so the entry needs no right, and ends no key early. */
static void end_due_leases(struct expired_search *s)
{
    struct service_op *op = s->op;
    struct blob *command = kv_expire_encode(s->due.at, s->due.count);

    if (command == NULL) {
        finish(s, DKV_ENOMEM);
        return;
    }
    kv_command_require_version(command, KV_SINCE_TTL_CLOCK);
    s->has_progressed |= s->first_due != 0 && s->first_due != kv_timer_lease(&s->due.at[0]);
    s->first_due = kv_timer_lease(&s->due.at[0]);
    service_unpin(op);
    service__begin(op, on_revision);
    op->write = (struct request_write){.head = {.kind = REQUEST_WRITE, .done = on_ended},
                                       .command = command,
                                       .client_hash = service__client_hash(op)};
    service__ask(op->service, &op->write.head);
}

/* --- a part --- */

static void pass_part(struct expired_search *s)
{
    s->has_progressed = true;
    if (s->scan.has_more) {
        buf_set(&s->after, reads_slice(&s->scan.after));
        renew_revision(s);
    } else if (++s->ranges_done < s->ranges.count) {
        begin_range(s);
        scan_part(s);
    } else {
        finish(s, DKV_OK);
    }
}

static void end_part(struct expired_search *s)
{
    bool is_lost = s->status == SERVICE_ECOMPACTED || s->status == SERVICE_EREPLACED ||
                   s->status == HISTORY_EFETCHING;

    s->op->barrier.wants_ttl_clock = s->due.count > 0;
    if (s->status != DKV_OK && !is_lost)
        finish(s, s->status);
    else if (s->due.count > 0 && !s->op->barrier.lacks_ttl_clock)
        end_due_leases(s);
    else if (s->due.count > 0 || s->is_outdated || is_lost)
        renew_revision(s);
    else
        pass_part(s);
}

static bool read_next_lease(struct service_loop *loop);

/* Without the TTL clock, each key with a TTL may have expired. */
static void on_lease(struct service_op *op, int status)
{
    struct expired_search *s = op->expired.search;
    uint64_t clock_ms = op->barrier.lacks_ttl_clock ? UINT64_MAX : s->clock_ms;

    if (status == DKV_ENOENT)
        s->is_outdated = s->has_progressed = true;
    else if (status != DKV_OK)
        s->status = status;
    else if (kv_key_is_expired(s->item.key, &s->item.record, op->record, clock_ms))
        ARRAY_PUSH(&s->due, kv_timer_of_lease(s->item.record.lease));
    if (service__loop(&s->loop, read_next_lease))
        end_part(s);
}

static bool read_next_lease(struct service_loop *loop)
{
    struct expired_search *s = container_of(loop, struct expired_search, loop);

    if (s->status != DKV_OK || !reads_piece_next(&s->leased, &s->offset, &s->item))
        return false;
    service_read_key(s->op, kv_lease_key(s->lease_key, s->item.record.lease), 0, on_lease);
    return true;
}

static bool on_key(struct service_range *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct expired_search *s = container_of(scan, struct expired_search, scan);

    if (s->keys == PART_KEYS || s->leased_count == KV_EXPIRE_MAX)
        return false;
    s->keys++;
    if (record->lease != 0) {
        reads_piece_add(&s->leased, key, record);
        s->leased_count++;
    }
    return true;
}

static void on_scanned(struct service_op *op, int status)
{
    struct expired_search *s = op->expired.search;

    s->status = status;
    if (service__loop(&s->loop, read_next_lease))
        end_part(s);
}

static void on_single_key(struct service_op *op, int status)
{
    struct service_range *scan = &op->expired.search->scan;

    scan->has_more = status == DKV_OK && !on_key(scan, scan->keys.key, op->record);
    on_scanned(op, status == DKV_ENOENT ? DKV_OK : status);
}

static void read_single_key(struct service_op *op, int status)
{
    if (status == DKV_OK)
        service_read_key(op, op->expired.search->scan.keys.key, op->revision, on_single_key);
    else
        on_scanned(op, status);
}

static void scan_part(struct expired_search *s)
{
    const struct service_scope *scope = &s->op->expired.scope;

    s->keys = s->leased_count = s->offset = s->due.count = 0;
    s->is_outdated = false;
    buf_reset(&s->leased);
    s->scan.keys = s->ranges.at[s->ranges_done];
    s->scan.is_reverse = scope->is_reverse;
    s->scan.revision = s->op->revision;
    s->scan.keys_only = true;
    s->scan.item = on_key;
    buf_reset(&s->scan.after);
    buf_add(&s->scan.after, s->after.data, s->after.len);
    if (s->scan.keys.kind != KV_RANGE_KEY) {
        service_read_range(s->op, &s->scan, on_scanned);
        return;
    }
    /* Not every storage can list.  A get may end at once, so the keys of a transaction would nest. */
    service__begin(s->op, read_single_key);
    service__defer(s->op, service__succeed);
}

/* --- the beginning --- */

static int add_condition(void *ctx, const struct kv_condition *condition)
{
    ARRAY_PUSH(&((struct expired_search *)ctx)->ranges, condition->range);
    return 0;
}

static int add_op(void *ctx, const struct kv_txn_op *op)
{
    if (kv_op_has(op, KV_READS_KEYS))
        ARRAY_PUSH(&((struct expired_search *)ctx)->ranges, op->range);
    return 0;
}

static void search(struct service_op *op, bool is_get)
{
    const struct service_scope *scope = &op->expired.scope;
    struct expired_search *s = xcalloc(1, sizeof(*s));

    expired_fini(op);
    op->expired.search = s;
    *s = (struct expired_search){
        .op = op, .is_get = is_get, .key = op->key, .query = op->query, .is_list = op->is_list};
    if (scope->txn != NULL)
        (void)kv_txn_walk(scope->txn, &(struct kv_txn_walker){add_condition, add_op, s});
    else
        ARRAY_PUSH(&s->ranges, scope->keys);
    if (s->ranges.count == 0)
        finish(s, DKV_OK);
    else
        on_revision(op, DKV_OK);
}

void expired_check_get(struct service_op *op)
{
    op->expired.scope = (struct service_scope){.keys = {.kind = KV_RANGE_KEY, .key = op->key}};
    op->expired.done = op->done;
    op->done = NULL;
    service_pin(op);
    op->revision = op->past.pin.revision;
    search(op, true);
}

static void on_first_revision(struct service_op *op, int status)
{
    if (status == DKV_OK && expired_may_exist(op))
        search(op, false);
    else
        op->expired.done(op, status);
}

void service_await_keys(struct service_op *op, const struct service_scope *scope, uint64_t revision,
                        enum service_consistency consistency, service_done_fn *done)
{
    op->expired.scope = *scope;
    op->expired.done = done;
    service_await_revision(op, revision, consistency, revision == 0 ? on_first_revision : done);
}
