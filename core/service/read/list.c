/* One page of keys, as a range at a revision. */
#include "service/keys.h"

#include <string.h>

#include "service/read/reads.h"

enum { PAGE_BYTES = 1 << 20, RESTARTS_MAX = 2 };

/* Empty if the key is listed by itself. */
static struct dkv_slice common_prefix_of(const struct service_list *list, struct dkv_slice key)
{
    const uint8_t *bytes = key.data, *found;
    size_t start = list->prefix.len;

    if (list->separator.len == 0 || key.len <= start ||
        (start > 0 && memcmp(bytes, list->prefix.data, start) != 0))
        return (struct dkv_slice){NULL, 0};
    found = memmem(bytes + start, key.len - start, list->separator.data, list->separator.len);
    if (found == NULL)
        return (struct dkv_slice){NULL, 0};
    return (struct dkv_slice){bytes, (size_t)(found - bytes) + list->separator.len};
}

/* The range continues after the greatest key that can begin with the prefix, or in reverse after the
 * least one. */
static void seek_past(struct service_list *list, struct dkv_slice prefix)
{
    struct buf *after = &list->range.after;
    size_t padding = list->is_reverse ? 0 : KV_KEY_BYTES_MAX - prefix.len;

    dkv_assert(prefix.len <= KV_KEY_BYTES_MAX);
    buf_set(after, prefix);
    memset(buf_reserve(after, padding), 0xff, padding);
    after->len += padding;
}

static bool on_item(struct service_range *range, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct service_list *list = container_of(range, struct service_list, range);
    struct dkv_slice common = common_prefix_of(list, key);

    if (list->count == list->limit || list->bytes >= PAGE_BYTES || list->is_full)
        return false;
    service__note_shown(list->op, record->revision);
    list->count++;
    if (common.len > 0) {
        list->common_prefix(list, common);
        list->bytes += common.len;
        buf_add(&list->skipped, common.data, common.len);
        return false;
    }
    list->item(list, key, record);
    list->bytes += key.len + record->value.len;
    return true;
}

static void on_range_done(struct service_op *op, int status);

static void read_rest(struct service_list *list, uint64_t revision)
{
    dkv_assert(list->count <= list->limit);
    list->range.revision = revision;
    /* One key more than the page holds tells whether there is a next page. */
    list->range.expected = list->limit - list->count + 1;
    /* Any key may lead to a seek, which discards the rest of its piece.  Pieces grow until then. */
    if (list->separator.len > 0)
        list->range.expected = 1;
    service_read_range(list->op, &list->range, on_range_done);
}

/* A client that named no revision gets its page even if writes or a snapshot take away the one
 * that was chosen: from a newer revision if possible, and otherwise as the storage has it. */
static void read_despite_loss(struct service_list *list)
{
    struct service_op *op = list->op;

    if (list->restarts++ >= RESTARTS_MAX) {
        service_unpin(op);
        read_rest(list, 0);
        return;
    }
    service_pin(op);
    op->revision = op->past.pin.revision;
    service__note_shown(op, op->revision);
    read_rest(list, op->revision);
}

static void on_range_done(struct service_op *op, int status)
{
    struct service_list *list = container_of(op->query, struct service_list, range);
    bool is_lost =
        status == SERVICE_ECOMPACTED || status == SERVICE_EREPLACED || status == HISTORY_EFETCHING;

    if (status == DKV_OK && list->skipped.len > 0) {
        seek_past(list, reads_slice(&list->skipped));
        buf_reset(&list->skipped);
        /* Without a revision the next read could see a restored content, so the page ends. */
        if (list->range.revision != 0) {
            read_rest(list, list->range.revision);
            return;
        }
    }
    if (is_lost && list->revision == 0) {
        if (list->count == 0) {
            read_despite_loss(list);
            return;
        }
        /* The rest could come from a restored content, so the page ends early. */
        list->range.has_more = true;
        status = DKV_OK;
    }
    if (status == DKV_OK && list->restarts > 0)
        status = service__reauthorize(op);
    service_unpin(op);
    list->has_more = list->range.has_more;
    list->last = common_prefix_of(list, reads_slice(&list->range.after));
    if (list->last.len == 0)
        list->last = reads_slice(&list->range.after);
    list->is_exact = list->range.revision != 0;
    if (list->revision == 0)
        list->revision = op->revision;
    list->done(op, status);
}

static void on_revision(struct service_op *op, int status)
{
    struct service_list *list = container_of(op->query, struct service_list, range);

    if (status == DKV_OK)
        read_rest(list, list->revision != 0 ? list->revision : op->revision);
    else
        list->done(op, status);
}

void service_list(struct service_op *op, struct service_list *list,
                  enum service_consistency consistency, service_done_fn *done)
{
    struct dkv_slice common = common_prefix_of(list, reads_slice(&list->after));

    dkv_assert((op->rights & ACCESS_LIST) != 0);
    dkv_assert(list->separator.len == 0 || list->common_prefix != NULL);
    dkv_assert(list->keys_only || (op->rights & ACCESS_READ) != 0);
    dkv_assert(list->prefix.len <= KV_KEY_BYTES_MAX && list->after.len <= KV_KEY_BYTES_MAX);
    dkv_assert(list->limit > 0 && list->item != NULL && list->op == NULL);
    op->query = &list->range;
    op->seen_keys = service_bounds_narrow(&list->bounds, reads_slice(&list->prefix));
    list->op = op;
    list->done = done;
    list->range = (struct service_range){.keys = op->seen_keys,
                                         .is_reverse = list->is_reverse,
                                         .keys_only = list->keys_only,
                                         .item = on_item};
    if (common.len > 0)
        seek_past(list, common);
    else
        buf_add(&list->range.after, list->after.data, list->after.len);
    /* The scope goes beyond the page, because the later pages are read at the same revision. */
    service_await_keys(op,
                       &(struct service_scope){.keys = list->range.keys,
                                               .after = reads_slice(&list->range.after),
                                               .is_reverse = list->is_reverse},
                       list->revision, consistency, on_revision);
}

void service_list_fini(struct service_list *list)
{
    buf_fini(&list->prefix);
    service_bounds_fini(&list->bounds);
    buf_fini(&list->after);
    buf_fini(&list->separator);
    buf_fini(&list->skipped);
    service_range_fini(&list->range);
}
