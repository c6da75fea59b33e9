/* A scan of the leases' attachments, and a read of each of their keys, find the names of a page.  So
 * keys without a lease cost nothing.  Each lock is then read in turn. */
#include "service/lock/lock_list.h"

#include <string.h>

#include "base/codec.h"
#include "base/slice.h"
#include "service/read/reads.h"

enum { UNREAD_BYTES_MAX = 64 << 10, READS_PER_TURN = 32 };

/* --- the names of the page --- */

static bool is_wanted(const struct service_lock_list *list, struct dkv_slice name)
{
    const struct dkv_slice start = {name.data, list->prefix.len};

    return name.len >= start.len && kv_key_compare(start, reads_slice(&list->prefix)) == 0 &&
           kv_key_compare(name, reads_slice(&list->after)) > 0;
}

static void add_name(struct service_lock_list *list, struct dkv_slice name, enum lock_kind kind)
{
    struct listed_name *names = list->names;
    size_t at = list->count;

    while (at > 0 && kv_key_compare(reads_slice(&names[at - 1].name), name) > 0)
        at--;
    if (at > 0 && kv_key_compare(reads_slice(&names[at - 1].name), name) == 0) {
        names[at - 1].kinds |= kind;
        return;
    }
    if (list->count == list->limit) {
        list->has_more = true;
        if (at == list->count)
            return;
        buf_fini(&names[--list->count].name);
    }
    memmove(&names[at + 1], &names[at], (list->count++ - at) * sizeof(*names));
    names[at] = (struct listed_name){.kinds = kind};
    buf_add(&names[at].name, name.data, name.len);
}

static bool on_attachment(struct service_range *range, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct service_lock_list *list = container_of(range, struct service_lock_list, range);
    struct kv_attachment attachment;

    list->is_corrupt = kv_attachment_decode(key, record->value, &attachment) != DKV_OK;
    if (list->is_corrupt || list->unread.len >= UNREAD_BYTES_MAX)
        return false;
    if (kv_lock_strip_lease(&attachment.key, attachment.lease)) {
        if (is_wanted(list, attachment.key))
            add_name(list, attachment.key, LOCK_KIND_ETCD);
    } else if (is_wanted(list, attachment.key)) {
        buf_add_u32(&list->unread, (uint32_t)attachment.key.len);
        buf_add(&list->unread, attachment.key.data, attachment.key.len);
    }
    return true;
}

/* --- which keys on leases are locks --- */

static void find_names(struct service_op *op, int status);
static void read_next(struct service_op *op, int status);

static void judge(struct service_op *op, int status, bool is_lock)
{
    struct service_lock_list *list = op->compound;

    if (is_lock)
        add_name(list, list->key, LOCK_KIND_DKV);
    if (status != DKV_OK && status != DKV_ENOENT)
        list->done(op, status);
    else if (++list->reads % READS_PER_TURN == 0)
        service_defer(op, find_names);
    else
        find_names(op, DKV_OK);
}

static void on_gate(struct service_op *op, int status)
{
    judge(op, status, status == DKV_OK);
}

/* Waiters also show a lock without the mark: one from before an upgrade or a restore. */
static void on_leased_key(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;
    const struct kv_record *record = op->record;

    if (status != DKV_OK || record->lease == 0) {
        judge(op, status, false);
    } else if (record->is_lock) {
        judge(op, status, true);
    } else {
        lock_name_init(&list->scan.name, list->key);
        service_read_key(op, kv_lease_key(list->scan.gate_key, list->scan.name.gate), 0, on_gate);
    }
}

static void find_names(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;

    if (status != DKV_OK || list->is_corrupt ||
        (list->unread_at == list->unread.len && !list->range.has_more)) {
        read_next(op, status);
    } else if (list->unread_at == list->unread.len) {
        buf_reset(&list->unread);
        list->unread_at = 0;
        service_read_range(op, &list->range, find_names);
    } else {
        const uint8_t *at = list->unread.data + list->unread_at;

        list->key = (struct dkv_slice){at + sizeof(uint32_t), get_u32(at)};
        list->unread_at += sizeof(uint32_t) + list->key.len;
        service_read_key(op, list->key, 0, on_leased_key);
    }
}

/* --- the candidates of one lock --- */

static void drop_last(struct lock_report *report)
{
    struct lock_candidate *last = &report->candidates[--report->count];

    buf_fini(&last->key);
    buf_fini(&last->value);
}

static void clear_report(struct lock_report *report)
{
    while (report->count > 0)
        drop_last(report);
    report->total = 0;
}

/* Inserts by revision, but not before `first`.  NULL if the candidate is too far behind. */
static struct lock_candidate *add_candidate(struct lock_report *report, size_t first,
                                            uint64_t revision)
{
    struct lock_candidate *all = report->candidates;
    size_t at = report->count;

    report->total++;
    while (at > first && all[at - 1].revision > revision)
        at--;
    if (at > LOCK_WAITERS_MAX)
        return NULL;
    if (report->count > LOCK_WAITERS_MAX)
        drop_last(report);
    memmove(&all[at + 1], &all[at], (report->count++ - at) * sizeof(*all));
    all[at] = (struct lock_candidate){.revision = revision};
    return &all[at];
}

/* Text stays UTF-8 only if the cut falls between characters. */
static size_t shown_len(struct dkv_slice value)
{
    enum { CONTINUATIONS_MAX = 3 };
    const uint8_t *bytes = value.data;
    size_t len = LOCK_VALUE_BYTES;

    if (value.len <= len)
        return value.len;
    while (len > LOCK_VALUE_BYTES - CONTINUATIONS_MAX && (bytes[len] & 0xc0) == 0x80)
        len--;
    return len;
}

static bool on_key(struct service_range *range, struct dkv_slice key,
                   const struct kv_record *record)
{
    struct service_lock_list *list = container_of(range, struct service_lock_list, range);
    struct lock_candidate *candidate = add_candidate(&list->report, 0, record->create_revision);

    if (candidate != NULL) {
        candidate->lease = record->lease;
        candidate->value_bytes = record->value.len;
        buf_add(&candidate->key, key.data, key.len);
        buf_add(&candidate->value, record->value.data, shown_len(record->value));
    }
    return true;
}

static bool on_ticket(struct service_range *range, struct dkv_slice key,
                      const struct kv_record *record)
{
    struct service_lock_list *list = container_of(range, struct service_lock_list, scan.range);

    /* A ticket may be older than the holder's key. */
    if (lock_scan_ticket_in(&list->scan, key, record) != 0)
        (void)add_candidate(&list->report, 1, record->create_revision);
    return true;
}

/* --- the steps --- */

static void on_lock_read(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;

    /* The lock may have been released since its name was found. */
    if (status == DKV_OK && list->report.count > 0)
        list->item(list, &list->report);
    clear_report(&list->report);
    if (list->names[list->next].kinds == 0) {
        list->last = list->report.name;
        list->next++;
        if (status == DKV_OK && list->is_full) {
            list->has_more |= list->next < list->count;
            list->next = list->count;
        }
    }
    read_next(op, status);
}

static void on_keys_read(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;

    if (status != DKV_OK || list->report.kind == LOCK_KIND_ETCD || list->report.count == 0) {
        on_lock_read(op, status);
        return;
    }
    lock_name_init(&list->scan.name, list->report.name);
    list->scan.range.item = on_ticket;
    lock_scan_start(op, &list->scan, on_lock_read);
}

static void read_keys(struct service_op *op, struct service_lock_list *list)
{
    struct listed_name *next = &list->names[list->next];
    struct lock_report *report = &list->report;
    struct buf *prefix = &list->candidate_prefix;

    report->name = reads_slice(&next->name);
    report->kind = (next->kinds & LOCK_KIND_DKV) != 0 ? LOCK_KIND_DKV : LOCK_KIND_ETCD;
    next->kinds &= ~(unsigned)report->kind;
    list->range.keys = (struct kv_range){.kind = KV_RANGE_KEY, .key = report->name};
    if (report->kind == LOCK_KIND_ETCD) {
        buf_set(prefix, report->name);
        buf_add_u8(prefix, '/');
        list->range.keys = (struct kv_range){.kind = KV_RANGE_PREFIX, .key = reads_slice(prefix)};
    }
    list->range.is_own = false;
    list->range.item = on_key;
    buf_reset(&list->range.after);
    service_read_range(op, &list->range, on_keys_read);
}

static void read_next(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;

    if (list->is_corrupt)
        status = DKV_ECORRUPT;
    /* The reads show the present, which may follow a revocation. */
    if (status == DKV_OK)
        status = service__reauthorize(op);
    if (status != DKV_OK || list->next == list->count)
        list->done(op, status);
    else
        read_keys(op, list);
}

static void on_readable(struct service_op *op, int status)
{
    struct service_lock_list *list = op->compound;

    if (status == DKV_OK)
        service_read_range(op, &list->range, find_names);
    else
        list->done(op, status);
}

void service_lock_list(struct service_op *op, struct service_lock_list *list, service_done_fn *done)
{
    dkv_assert((op->rights & ACCESS_LIST) != 0 && (op->rights & ACCESS_READ) != 0);
    dkv_assert(list->limit >= 1 && list->limit <= LOCK_LIST_MAX && list->done == NULL);
    op->compound = list;
    list->done = done;
    list->range = (struct service_range){
        .keys = {.kind = KV_RANGE_PREFIX, .key = {KV_ATTACHMENT_PREFIX, KV_OWN_PREFIX_BYTES}},
        .is_own = true,
        .item = on_attachment};
    service_await_readable(op, SERVICE_LINEARIZABLE, on_readable);
}

void service_lock_list_fini(struct service_lock_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        buf_fini(&list->names[i].name);
    clear_report(&list->report);
    buf_fini(&list->prefix);
    buf_fini(&list->after);
    buf_fini(&list->unread);
    buf_fini(&list->candidate_prefix);
    service_range_fini(&list->range);
    service_range_fini(&list->scan.range);
}
