#include "kv/reader.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"

_Static_assert(KV_RECORD_HEADER_BYTES + sizeof(uint64_t) + sizeof(uint32_t) < DKV_VALUE_HEAD_BYTES,
               "a scan of keys must give the longest header of a record");

struct kv_reader {
    struct dkv_store *store;
    struct dkv_reader *reader;
    atomic_int *verdict;
};

int kv_reader_open(struct dkv_store *store, struct event_base *base, atomic_int *verdict,
                   struct kv_reader **reader_out, struct dkv_error *err)
{
    struct dkv_reader *reader;
    int status = store->ops->reader_open(store, base, &reader, err);

    if (status != DKV_OK)
        return status;
    *reader_out = xmalloc(sizeof(**reader_out));
    **reader_out = (struct kv_reader){.store = store, .reader = reader, .verdict = verdict};
    return DKV_OK;
}

void kv_reader_close(struct kv_reader **reader)
{
    if (*reader == NULL)
        return;
    (*reader)->store->ops->reader_close((*reader)->reader);
    free(*reader);
    *reader = NULL;
}

static uint8_t *store_key(struct small_buf *buf, uint8_t space, struct dkv_slice key)
{
    uint8_t *to = small_buf_init(buf, 1 + key.len);

    dkv_assert(key.len <= KV_READER_KEY_MAX);
    to[0] = space;
    if (key.len > 0)
        memcpy(to + 1, key.data, key.len);
    return to;
}

static struct dkv_slice stored_key(struct small_buf *buf, uint8_t space, struct dkv_slice key)
{
    return (struct dkv_slice){store_key(buf, space, key), 1 + key.len};
}

/* A bound may be longer than any key of the storage, and a plugin need not expect that. */
static size_t longest_key(const struct kv_reader *reader)
{
    return reader->store->key_max != 0 ? reader->store->key_max - 1 : KV_READER_KEY_MAX;
}

/* Asked before something is shown, and again when it turns out that there is nothing: damage may have been
 * found in between. */
static int judge(const struct kv_reader *reader, int status)
{
    int verdict = atomic_load(reader->verdict);

    if (verdict == DKV_OK && (status == DKV_ECORRUPT || status == DKV_ELOST))
        atomic_store(reader->verdict, verdict = status);
    return verdict == DKV_OK ? status : verdict;
}

int kv_reader_verdict(const struct kv_reader *reader)
{
    return judge(reader, DKV_OK);
}

int kv_reader_report(const struct kv_reader *reader, int status)
{
    return status == DKV_OK ? DKV_OK : judge(reader, status);
}

static int get_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_get *get = container_of(read, struct kv_get, op.read);
    struct kv_record record;

    (void)key;
    get->is_found = true;
    get->status = judge(get->reader, kv_record_decode(value, &record));
    if (get->status == DKV_OK)
        get->found(get, &record);
    return 0;
}

static void get_done(struct dkv_op *op, int status)
{
    struct kv_get *get = container_of(op, struct kv_get, op.read.op);

    if (!get->is_pending)
        dkv_panic_storage("has answered a read twice");
    if (status == DKV_OK && !get->is_found)
        dkv_panic_storage("has found a key and given no value");
    get->is_pending = false;
    small_buf_fini(&get->key);
    get->done(get, status == DKV_OK ? get->status : judge(get->reader, status));
}

static int get_in(struct kv_reader *reader, struct kv_get *get, uint8_t space, struct dkv_slice key)
{
    int status;

    if (key.len > longest_key(reader))
        return judge(reader, DKV_ENOENT);
    get->status = DKV_OK;
    get->reader = reader;
    get->op.read.emit = get_emit;
    get->op.read.op.done = get_done;
    get->op.read.op.deadline_ms = get->deadline_ms;
    get->op.key = stored_key(&get->key, space, key);
    get->is_found = false;
    get->is_pending = true;
    status = reader->store->ops->get(reader->reader, &get->op);
    if (status == DKV_PENDING)
        return status;
    get->is_pending = false;
    small_buf_fini(&get->key);
    return status == DKV_OK ? get->status : judge(reader, status);
}

int kv_reader_get(struct kv_reader *reader, struct kv_get *get, struct dkv_slice key)
{
    return get_in(reader, get, KV_SPACE_USER, key);
}

int kv_reader_get_own(struct kv_reader *reader, struct kv_get *get, struct dkv_slice key)
{
    return get_in(reader, get, KV_SPACE_OWN, key);
}

static int list_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_list *list = container_of(read, struct kv_list, op.read);
    struct kv_record record;
    struct dkv_slice user_key = {(const uint8_t *)key.data + 1, key.len - 1};
    bool is_own = *(const uint8_t *)list->op.prefix.data == KV_SPACE_OWN;
    size_t len_max = is_own ? KV_READER_KEY_MAX : KV_KEY_BYTES_MAX;

    list->status = user_key.len <= len_max ? kv_record_decode(value, &record) : DKV_ECORRUPT;
    if (list->status != DKV_OK)
        return 1;
    return list->item(list, user_key, &record);
}

static void list_done(struct dkv_op *op, int status)
{
    struct kv_list *list = container_of(op, struct kv_list, op.read.op);

    if (!list->is_pending)
        dkv_panic_storage("has answered a list twice");
    list->is_pending = false;
    small_buf_fini(&list->prefix);
    small_buf_fini(&list->after);
    list->done(list, judge(list->reader, status == DKV_OK ? list->status : status));
}

bool kv_reader_is_async(const struct kv_reader *reader)
{
    return (reader->store->caps & DKV_CAP_ASYNC) != 0;
}

/* Shortens a bound to the longest key of the storage, so that it still admits the same keys. */
static struct dkv_slice stored_bound(struct kv_list *list, uint8_t space, struct dkv_slice after)
{
    size_t longest = longest_key(list->reader);
    bool must_rise = list->is_reverse && after.len > longest;
    uint8_t *to;

    if (after.len > longest)
        after.len = longest;
    while (must_rise && after.len > 0 && ((const uint8_t *)after.data)[after.len - 1] == 0xff)
        after.len--;
    to = store_key(&list->after, space, after);
    if (after.len == 0)
        return (struct dkv_slice){NULL, 0};
    if (must_rise)
        to[after.len]++;
    return (struct dkv_slice){to, 1 + after.len};
}

static int scan_store(const struct kv_reader *reader, struct kv_list *list)
{
    const struct dkv_storage_ops *ops = reader->store->ops;
    int (*scan)(struct dkv_reader *, struct dkv_scan *) =
        list->is_reverse ? ops->scan_keys_reverse : ops->scan_keys;

    if (!list->keys_only || scan == NULL)
        scan = list->is_reverse ? ops->scan_reverse : ops->scan;
    return scan != NULL ? scan(reader->reader, &list->op) : DKV_ENOTSUP;
}

static int list_in(struct kv_reader *reader, struct kv_list *list, uint8_t space,
                   struct dkv_slice prefix, struct dkv_slice after, uint64_t limit)
{
    const uint32_t needed = DKV_CAP_SCAN | DKV_CAP_ORDERED;
    int status;

    if ((reader->store->caps & needed) != needed)
        return DKV_ENOTSUP;
    if (prefix.len > longest_key(reader))
        return judge(reader, DKV_OK);
    list->status = DKV_OK;
    list->reader = reader;
    list->op.read.emit = list_emit;
    list->op.read.op.done = list_done;
    list->op.read.op.deadline_ms = list->deadline_ms;
    list->op.prefix = stored_key(&list->prefix, space, prefix);
    list->op.after = stored_bound(list, space, after);
    list->op.limit = limit;
    list->is_pending = true;
    status = scan_store(reader, list);
    if (status == DKV_PENDING)
        return status;
    list->is_pending = false;
    small_buf_fini(&list->prefix);
    small_buf_fini(&list->after);
    return judge(reader, status == DKV_OK ? list->status : status);
}

int kv_reader_list(struct kv_reader *reader, struct kv_list *list, struct dkv_slice prefix,
                   struct dkv_slice after, uint64_t limit)
{
    return list_in(reader, list, KV_SPACE_USER, prefix, after, limit);
}

int kv_reader_list_own(struct kv_reader *reader, struct kv_list *list, struct dkv_slice prefix,
                       struct dkv_slice after, uint64_t limit)
{
    return list_in(reader, list, KV_SPACE_OWN, prefix, after, limit);
}

static void summary_done(struct dkv_op *op, int status)
{
    struct kv_summary *summary = container_of(op, struct kv_summary, op.op);

    if (!summary->is_pending)
        dkv_panic_storage("has answered a summary twice");
    summary->is_pending = false;
    small_buf_fini(&summary->prefix);
    summary->done(summary, judge(summary->reader, status));
}

int kv_reader_summary(struct kv_reader *reader, struct kv_summary *summary, struct dkv_slice prefix)
{
    int status;

    if ((reader->store->caps & DKV_CAP_SUMMARY) == 0 || prefix.len > longest_key(reader))
        return DKV_ENOTSUP;
    summary->reader = reader;
    summary->op =
        (struct dkv_summary){.op = {.done = summary_done, .deadline_ms = summary->deadline_ms},
                             .prefix = stored_key(&summary->prefix, KV_SPACE_USER, prefix)};
    summary->is_pending = true;
    status = reader->store->ops->summary(reader->reader, &summary->op);
    if (status == DKV_PENDING)
        return status;
    summary->is_pending = false;
    small_buf_fini(&summary->prefix);
    return judge(reader, status);
}

void kv_reader_stats(const struct kv_reader *reader,
                     void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    if (reader->store->ops->stats != NULL)
        reader->store->ops->stats(reader->store, each, ctx);
}
