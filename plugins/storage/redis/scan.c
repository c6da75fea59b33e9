/* Lists.  A script takes the names from the sorted set and the values from the hash, so that a page
 * shows one moment.  Who wants more gets another one, but only if nothing was applied meanwhile; otherwise
 * the scan ends with DKV_EUNAVAIL.
 *
 * The daemon has enough after a mebibyte, and the first page has a little more than that.  Redis does nothing
 * else while it makes a page: with larger ones a few clients that list keys would keep all writes waiting. */
#include <stdlib.h>
#include <string.h>

#include "common/storage.h"
#include "reader.h"

enum {
    PAGE_KEYS = 200000,
    LIMITED_PAGE_BYTES = 256 << 10,
    FIRST_PAGE_BYTES = 2 << 20,
    PAGE_BYTES = 32 << 20,
    PAGE_MEMORY_SHARE = 64
};

struct scan_call {
    struct request request; /* first */
    struct redis_reader *reader;
    struct redis_store *store;
    struct dkv_scan *scan; /* NULL: answered */
    struct moment asked;
    struct meta moment; /* of the first page */
    uint64_t emitted;
    bool is_unknown, is_reverse;
    char *from, *to; /* as ZRANGEBYLEX or ZREVRANGEBYLEX wants them */
    size_t from_len, to_len;
};

static void scan_free(struct scan_call *call)
{
    free(call->from);
    free(call->to);
    free(call);
}

static bool set_bound(char **to, size_t *len_out, char kind, struct dkv_slice bytes)
{
    char *text = realloc(*to, bytes.len + 1);

    if (text == NULL)
        return false;
    text[0] = kind;
    if (bytes.len > 0)
        memcpy(text + 1, bytes.data, bytes.len);
    *to = text;
    *len_out = bytes.len + 1;
    return true;
}

static bool set_bounds(struct scan_call *call)
{
    struct dkv_slice prefix = call->scan->prefix, after = call->scan->after, low = prefix, high;
    char low_kind = prefix.len > 0 ? '[' : '-', high_kind, *room = malloc(prefix.len + 1);
    bool is_set;

    if (room == NULL)
        return false;
    high = call->is_reverse ? key_above_scan(prefix, after, room) : key_after_prefix(prefix, room);
    high_kind = high.len > 0 ? '(' : '+';
    if (!call->is_reverse && after.len > 0 && key_compare(after, prefix) >= 0) {
        low = after;
        low_kind = '(';
    }
    if (call->is_reverse)
        is_set = set_bound(&call->from, &call->from_len, high_kind, high) &&
                 set_bound(&call->to, &call->to_len, low_kind, low);
    else
        is_set = set_bound(&call->from, &call->from_len, low_kind, low) &&
                 set_bound(&call->to, &call->to_len, high_kind, high);
    free(room);
    return is_set;
}

/* A reply counts towards maxmemory until it is read. */
static uint64_t page_bytes(const struct scan_call *call)
{
    uint64_t share = call->store->stats.limit_bytes / PAGE_MEMORY_SHARE;

    if (store_may_be_limited(call->store))
        return LIMITED_PAGE_BYTES;
    if (call->emitted == 0 || call->store->needs_short_replies ||
        (share != 0 && share < FIRST_PAGE_BYTES))
        return FIRST_PAGE_BYTES;
    return share != 0 && share < PAGE_BYTES ? share : PAGE_BYTES;
}

static int send_scan(struct scan_call *call, struct link *link)
{
    struct wire *wire = link_begin(link);
    uint64_t left = call->scan->limit == 0 ? PAGE_KEYS : call->scan->limit - call->emitted;

    if (wire == NULL)
        return DKV_EUNAVAIL;
    call->asked = store_moment(call->store);
    script_begin(wire, call->is_unknown ? NULL : &call->store->scripts, SCRIPT_PAGE,
                 (struct script_keys){call->store->keys, 2}, call->is_reverse ? 6 : 5);
    wire_add(wire, call->from, call->from_len);
    wire_add(wire, call->to, call->to_len);
    wire_add_number(wire, left < PAGE_KEYS ? left : PAGE_KEYS);
    wire_add_number(wire, page_bytes(call));
    wire_add(wire, "", 0);
    if (call->is_reverse)
        wire_add_text(wire, "reverse");
    return link_end(link, &call->request, 1) ? DKV_PENDING : DKV_EUNAVAIL;
}

/* Of the first page: notes the moment.  Of another: whether it is the same. */
static bool is_same_moment(struct scan_call *call, struct dkv_slice meta)
{
    if (call->moment.len == 0 && meta.len <= META_MAX) {
        memcpy(call->moment.text, meta.data, meta.len);
        call->moment.len = meta.len;
    }
    return call->moment.len == meta.len && memcmp(call->moment.text, meta.data, meta.len) == 0;
}

static int take_page(struct scan_call *call, const redisReply *reply)
{
    const redisReply *pairs = reply->element[2];
    int status = store_judge(call->store, call->asked, reply_text(reply->element[0]));
    struct dkv_slice key = {NULL, 0}, value;

    if (status != DKV_OK)
        return status;
    if (!is_same_moment(call, reply_text(reply->element[0])))
        return DKV_EUNAVAIL;
    for (size_t i = 0; i + 1 < pairs->elements; i += 2) {
        key = reply_text(pairs->element[i]);
        if (!sum_check(key, reply_text(pairs->element[i + 1]), &value))
            return store_fail(call->store, DKV_ECORRUPT,
                              "somebody else has changed a value in Redis; the data is rebuilt");
        call->emitted++;
        if (call->scan->read.emit(&call->scan->read, key, value) != 0)
            return DKV_OK;
    }
    if (reply->element[1]->integer != 0 || call->emitted == call->scan->limit)
        return DKV_OK;
    if (!set_bound(&call->from, &call->from_len, '(', key))
        return DKV_ENOMEM;
    return send_scan(call, call->request.link);
}

static int judge(struct scan_call *call, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR && script_is_unknown(reply->str) && !call->is_unknown) {
        call->is_unknown = true;
        return send_scan(call, call->request.link);
    }
    /* The node goes on without ZREVRANGEBYLEX.  Other requests report any other denial. */
    if (reply->type == REDIS_REPLY_ERROR && call->is_reverse &&
        fault_of_reply(reply->str).kind == FAULT_COMMAND_DENIED)
        return DKV_ENOTSUP;
    if (reply->type == REDIS_REPLY_ERROR)
        return store_refused(call->store, reply->str);
    if (reply->type == REDIS_REPLY_INTEGER && reply->integer == SCRIPT_DAMAGED)
        return store_fail(call->store, DKV_ELOST,
                          "somebody else has removed keys from Redis or added some");
    if (reply_is_gone(reply))
        return store_judge(call->store, call->asked, (struct dkv_slice){NULL, 0});
    if (reply->type == REDIS_REPLY_ARRAY && reply->elements == 5 &&
        reply->element[1]->type == REDIS_REPLY_INTEGER &&
        reply->element[2]->type == REDIS_REPLY_ARRAY)
        return take_page(call, reply);
    link_distrust(call->request.link);
    return DKV_EUNAVAIL;
}

static void on_answer(struct request *request, const redisReply *reply)
{
    struct scan_call *call = (struct scan_call *)request;
    struct dkv_scan *scan = call->scan;
    int status = DKV_OK;

    if (reply == NULL && request->was_sent && !link_is_closing(request->link))
        store_note_cut(call->store);
    if (scan != NULL)
        status = reply == NULL ? unanswered(request) : judge(call, reply);
    if (status == DKV_PENDING)
        return;
    backlog_release(&call->reader->scans);
    scan_free(call);
    if (scan != NULL)
        scan->read.op.done(&scan->read.op, status);
}

static void on_look(struct request *request, uint64_t now_ms)
{
    struct scan_call *call = (struct scan_call *)request;
    struct dkv_scan *scan = call->scan;

    if (scan == NULL || scan->read.op.deadline_ms == 0 || now_ms < scan->read.op.deadline_ms)
        return;
    call->scan = NULL;
    scan->read.op.done(&scan->read.op, DKV_EUNAVAIL);
}

static int begin_scan(struct redis_reader *reader, struct dkv_scan *scan)
{
    struct scan_call *call = calloc(1, sizeof(*call));
    int status;

    if (call == NULL)
        return DKV_ENOMEM;
    call->request.answer = on_answer;
    call->request.look = on_look;
    call->reader = reader;
    call->store = store_of(reader->base.store);
    call->scan = scan;
    call->is_reverse = scan->read.op.plugin[1] != NULL;
    status = set_bounds(call) ? send_scan(call, reader->link) : DKV_ENOMEM;
    if (status != DKV_PENDING)
        scan_free(call);
    return status;
}

void scan_send_next(void *reader)
{
    struct backlog *scans = &reader_of(reader)->scans;
    struct dkv_op *op = backlog_take(scans);
    int status = begin_scan(reader, (struct dkv_scan *)op);

    if (status == DKV_PENDING)
        return;
    backlog_release(scans);
    op->done(op, status);
}

/* While it waits, plugin[1] marks a reverse scan. */
static int queue_scan(struct dkv_reader *base, struct dkv_scan *scan, bool is_reverse)
{
    struct redis_store *store = store_of(base->store);

    if (store->failure != DKV_OK)
        return store->failure;
    store->stats.reads++;
    scan->read.op.plugin[1] = is_reverse ? scan : NULL;
    backlog_append(&reader_of(base)->scans, &scan->read.op);
    return DKV_PENDING;
}

int redis_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    return queue_scan(base, scan, false);
}

int redis_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return queue_scan(base, scan, true);
}
