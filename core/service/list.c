/* One page of keys.
 *
 * A storage on a server fetches values even if only keys are shown, and a long scan there fails
 * beside writes.  So such a page is read in several scans, one in each turn. */
#include "service/keys.h"

#include "service/reads.h"

enum { PAGE_BYTES = 1 << 20 };

static int on_item(struct kv_list *scan, struct dkv_slice key, const struct kv_record *record)
{
    struct service_list *list = container_of(scan, struct service_list, scan);
    struct service_op *op = list->op;

    /* The sweep has failed the read already. */
    if (op->done == NULL)
        return 1;
    if (list->count == list->limit || list->bytes >= PAGE_BYTES) {
        list->has_more = true;
        return 1;
    }
    if (list->fetched >= PAGE_BYTES) {
        list->is_cut = true;
        return 1;
    }
    list->item(list, key, record);
    service__note_shown(op, record->revision);
    list->count++;
    list->bytes += key.len + (list->keys_only ? 0 : record->value.len);
    list->fetched += list->keys_only && op->is_held ? record->value.len : 0;
    buf_reset(&list->last);
    buf_add(&list->last, key.data, key.len);
    return 0;
}

static void scan_now(struct service_op *op);

static void end_scan(struct service_list *list, int status)
{
    if (status != DKV_OK || !list->is_cut) {
        reads_finish_list(list->op, status);
        return;
    }
    list->is_cut = false;
    list->fetched = 0;
    buf_reset(&list->after);
    buf_add(&list->after, list->last.data, list->last.len);
    service__defer(list->op, scan_now);
}

static void on_scan_done(struct kv_list *scan, int status)
{
    struct service_list *list = container_of(scan, struct service_list, scan);

    if (reads_end(list->op))
        end_scan(list, status);
}

static void scan_now(struct service_op *op)
{
    struct service_list *list = op->query;
    int status;

    dkv_assert(list->count <= list->limit);
    /* One key more than the page holds tells whether there is a next page. */
    if (reads_list(op, &list->scan, &list->prefix, &list->after, list->limit - list->count + 1,
                   &status))
        end_scan(list, status);
}

static void scan_later(struct service_op *op)
{
    service__defer(op, scan_now);
}

void service_list(struct service_op *op, struct service_list *list,
                  enum service_consistency consistency, service_done_fn *done)
{
    dkv_assert((op->rights & ACCESS_LIST) != 0);
    dkv_assert(list->keys_only || (op->rights & ACCESS_READ) != 0);
    dkv_assert(list->prefix.len <= KV_KEY_BYTES_MAX && list->after.len <= KV_KEY_BYTES_MAX);
    dkv_assert(list->limit > 0 && list->item != NULL && list->op == NULL);
    service__begin(op, done);
    op->query = list;
    op->seen_keys = (struct dkv_slice){list->prefix.data, list->prefix.len};
    op->is_list = true;
    list->op = op;
    list->scan.item = on_item;
    list->scan.done = on_scan_done;
    service__when_readable(op, consistency, scan_later);
}

void service_list_fini(struct service_list *list)
{
    buf_fini(&list->prefix);
    buf_fini(&list->after);
    buf_fini(&list->last);
}
