/* KV/Range and KV/RangeStream. */
#include "api/etcd/handlers/range.h"

#include <event2/buffer.h>

#include "api/etcd/handlers/write.h"
#include "api/etcd/methods.h"
#include "kv/txn.h"
#include "service/keys.h"
#include "service/op.h"
#include "service/read/revisions.h"
#include "service/auth/rights.h"
#include "service/service.h"

enum {
    STREAM_MESSAGE_BYTES = 1 << 20,
    RANGE_RESPONSE_FIELD = 1, /* of RangeStreamResponse */
    UNCOUNTED_BYTES_MAX = 4096
};

static struct range_read *read_of(struct service_op *op)
{
    return rpc_of(op)->state;
}

static int authorize(const struct range_read *read)
{
    struct service_op *op = &read->rpc->op;
    unsigned rights = ACCESS_READ;
    int status = service_refresh_caller(op);

    if (read->keys.kind != KV_RANGE_KEY)
        rights = ACCESS_LIST | (selection_needs_values(read->request) ? ACCESS_READ : 0);
    return status == DKV_OK ? service_check_range(op, rights, &read->keys) : status;
}

/* After the writes of a transaction, no error may suggest that the call had no effect. */
static bool read_goes_on(const struct range_read *read, int status)
{
    if (status != DKV_OK && read->rpc->op.is_write)
        status = etcd_results_error(status);
    return rpc_goes_on(read->rpc, status);
}

static void on_selected(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);

    if (!read_goes_on(read, status))
        return;
    if (!selection_pack(&read->selection, &(struct budget){0}))
        rpc_yield(read->rpc, on_selected);
    else if (read_goes_on(read, authorize(read)))
        read->done(read);
}

/* --- counting --- */

static void note_progress(struct service_op *op)
{
    rpc_note_progress(rpc_of(op));
}

static void on_counted(struct service_op *op, int status)
{
    read_of(op)->count = read_of(op)->total.count;
    on_selected(op, status);
}

/* It includes the keys of the page, because the bounds of a range recur and need no scan then. */
static void count_keys(struct range_read *read)
{
    read->total = (struct service_range_count){
        .keys = read->keys, .revision = read->revision, .on_progress = note_progress};
    service_read_count(&read->rpc->op, &read->total, on_counted);
}

/* --- reading the records --- */

static bool is_stream(const struct range_read *read)
{
    return read->rpc->method->kind == RPC_SERVER_STREAM;
}

/* A record beyond the limit belongs to no message, and must end the stream with this one. */
static bool is_message_full(const struct range_read *read)
{
    return is_stream(read) && !selection_is_sorted(read->request) &&
           selection_bytes(&read->selection) >= STREAM_MESSAGE_BYTES &&
           read->selection.selected != (uint64_t)read->request->limit;
}

static bool take_record(struct service_range *range, struct dkv_slice key,
                        const struct kv_record *record)
{
    struct range_read *read = container_of(range, struct range_read, range);
    struct selection *selection = &read->selection;
    size_t bytes;

    if (is_message_full(read) || !selection_offer(selection, key, record))
        return false;
    rpc_note_record(read->rpc, selection->taken, record->value.len);
    bytes = read->other_bytes + selection_bytes(selection);
    /* All threads share that account, which is too costly for each small record. */
    if (selection->taken > 1 && bytes < read->rpc->state_bytes + UNCOUNTED_BYTES_MAX)
        return true;
    rpc_set_state_bytes(read->rpc, bytes);
    /* A stream that has begun cannot begin again, and holds one message at a time. */
    if (!read->rpc->has_begun_response && !rpc_may_hold(read->rpc, 0))
        read->status = DKV_ENOMEM;
    return read->status == DKV_OK;
}

static void send_in_stream(struct rpc *rpc, struct evbuffer *range_response)
{
    struct evbuffer *fields = message_buffer_new();

    message_begin_field(fields, RANGE_RESPONSE_FIELD, evbuffer_get_length(range_response));
    message_move(fields, range_response);
    rpc_set_state_bytes(rpc, 0);
    rpc_send(rpc, NULL, fields);
    evbuffer_free(fields);
}

static void read_in_order(struct range_read *read, bool is_reverse);

static void on_records(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);

    /* Without a reverse scan, the selection sorts the whole range. */
    if (status == SERVICE_EUNORDERED && read->range.is_reverse && read->selection.taken == 0 &&
        !read->rpc->has_ended) {
        read_in_order(read, false);
        return;
    }
    if (!read_goes_on(read, status == DKV_OK ? read->status : status))
        return;
    if (!read->range.has_more) {
        read->count = read->selection.taken;
        on_selected(op, DKV_OK);
    } else if (!is_message_full(read)) {
        count_keys(read);
    } else if (read_goes_on(read, authorize(read))) {
        send_in_stream(read->rpc, read->selection.kvs);
        rpc_await_room(read->rpc);
    }
}

static void read_records(struct rpc *rpc)
{
    struct range_read *read = rpc->state;

    service_read_range(&rpc->op, &read->range, on_records);
}

static void read_in_order(struct range_read *read, bool is_reverse)
{
    read->range.is_reverse = read->selection.is_reverse = is_reverse;
    read->range.expected = selection_expected(&read->selection);
    read_records(read->rpc);
}

static void continue_stream(struct rpc *rpc)
{
    const struct range_read *read = rpc->state;

    if (read->revision < service_compacted_revision(rpc->op.service))
        rpc_end(rpc, SERVICE_ECOMPACTED);
    else
        read_records(rpc);
}

static void on_key(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);

    read->count = status == DKV_OK;
    if (status == DKV_OK && !read->rpc->has_ended)
        (void)take_record(&read->range, read->keys.key, op->record);
    on_selected(op, status == DKV_OK || status == DKV_ENOENT ? read->status : status);
}

/* --- the oldest or the newest key --- */

static struct dkv_slice found_key(const struct range_read *read)
{
    return (struct dkv_slice){read->search.answer.key.data, read->search.answer.key.len};
}

static void on_found_key(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);

    if (status == DKV_OK && !read->rpc->has_ended)
        (void)take_record(&read->range, found_key(read), op->record);
    read->selection.has_more = read->search.answer.has_more;
    /* Only a damaged storage lacks a key that the search has found. */
    on_selected(op, status == DKV_OK ? read->status : status == DKV_ENOENT ? DKV_EIO : status);
}

static void on_searched(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);

    read->count = read->search.answer.count;
    if (status != DKV_OK || found_key(read).len == 0)
        on_selected(op, status);
    else
        service_read_key(op, found_key(read), read->revision, on_found_key);
}

static void search_by_creation(struct range_read *read)
{
    const Pb__RangeRequest *request = read->request;
    uint64_t max = (uint64_t)request->max_create_revision;

    read->search = (struct service_creation_search){
        .keys = read->keys,
        .query = {.revision = read->revision,
                  .min = (uint64_t)request->min_create_revision,
                  .max = max != 0 ? max : UINT64_MAX,
                  .wants_newest = request->sort_order == PB__SORT_ORDER__DESCEND},
        .on_progress = note_progress};
    service_search_creation(&read->rpc->op, &read->search, on_searched);
}

/* --- beginning --- */

static uint64_t leader_of(const struct rpc *rpc)
{
    return service_header(rpc->op.service).leader_id;
}

/* After the barrier.  False: the call has ended or begins again. */
static bool may_read_at(struct rpc *rpc, uint64_t revision)
{
    if (rpc->read_leader_id == 0 || rpc->read_leader_id == leader_of(rpc))
        return rpc_read_goes_on(rpc, revision);
    rpc_fail(rpc, GRPC_UNAVAILABLE, "etcdserver: leader changed");
    return false;
}

/* The log may have reached such a revision, but no header has. */
static bool is_future(const struct range_read *read)
{
    return read->request->revision >
           (int64_t)service_header_revision(read->rpc->op.service, INT64_MAX);
}

static void on_readable(struct service_op *op, int status)
{
    struct range_read *read = read_of(op);
    const Pb__RangeRequest *request = read->request;

    if (status == DKV_OK && !op->is_write && request->revision > 0 &&
        (uint64_t)request->revision < service_compacted_revision(op->service))
        status = SERVICE_ECOMPACTED;
    if (status == DKV_OK && is_future(read))
        status = SERVICE_EFUTURE;
    if (!read_goes_on(read, status) || (!op->is_write && !may_read_at(read->rpc, op->revision)))
        return;
    read->newest = op->revision;
    read->revision = read->revision != 0 ? read->revision : op->revision;
    read->range = (struct service_range){.keys = read->keys,
                                         .revision = read->revision,
                                         .keys_only = !selection_needs_values(request),
                                         .item = take_record};
    /* Nothing was written yet, and to the reads revision 0 would mean the present. */
    if (read->revision == 0)
        on_selected(op, DKV_OK);
    else if (read->keys.kind == KV_RANGE_KEY)
        service_read_key(op, read->keys.key, read->revision, on_key);
    else if (request->count_only)
        count_keys(read);
    else if (selection_is_by_creation(request))
        search_by_creation(read);
    else
        read_in_order(read, selection_is_descending(request));
}

void range_read(struct rpc *rpc, Pb__RangeRequest *request, enum service_consistency consistency,
                void (*done)(struct range_read *read))
{
    struct range_read *read = rpc->state;

    dkv_assert(read->done == NULL);
    read->rpc = rpc;
    read->request = request;
    read->done = done;
    read->keys = etcd_keys(&request->key, &request->range_end, service_key_max(rpc->op.service));
    selection_init(&read->selection, request);
    if (request->revision > 0)
        read->revision = service_skip_unchanged(rpc->op.service, (uint64_t)request->revision);
    if (!read_goes_on(read, authorize(read)))
        return;
    /* Choosing a pinned revision again would fail if a compaction has hidden it meanwhile. */
    if (request->revision <= 0 && read->revision != 0)
        on_readable(&rpc->op, DKV_OK);
    else
        service_await_keys(&rpc->op, &(struct service_scope){.keys = read->keys}, read->revision,
                           is_future(read) ? SERVICE_LINEARIZABLE : consistency, on_readable);
}

void range_read_fini(struct range_read *read)
{
    selection_fini(&read->selection);
    service_range_fini(&read->range);
    service_range_count_fini(&read->total);
    service_creation_search_fini(&read->search);
    *read = (struct range_read){0};
}

/* --- the methods --- */

static void fini(struct rpc *rpc)
{
    range_read_fini(rpc->state);
}

static void respond(struct range_read *read)
{
    struct evbuffer *response = message_buffer_new();
    struct rpc *rpc = read->rpc;
    Pb__Header header;

    selection_finish(&read->selection,
                     rpc_header(rpc, read->newest > 0 ? read->newest : 1, &header), read->count,
                     response);
    if (is_stream(read)) {
        send_in_stream(rpc, response);
        rpc_end(rpc, DKV_OK);
    } else {
        rpc_send(rpc, NULL, response);
    }
    evbuffer_free(response);
}

static void begin(struct rpc *rpc, enum service_consistency consistency)
{
    static const struct rpc_hooks hooks = {.has_room = continue_stream, .fini = fini};

    (void)rpc_add_state(rpc, sizeof(struct range_read), &hooks);
    range_read(rpc, rpc->request, consistency, respond);
}

static enum service_consistency consistency_of(const Pb__RangeRequest *request)
{
    return request->serializable ? SERVICE_STALE : SERVICE_LINEARIZABLE;
}

/* A record is the key's state at its own revision too.  Nothing tells since when a key is absent, so
 * that needs a read at a revision. */
static void on_got(struct service_op *op, int status)
{
    Pb__RangeResponse response = PB__RANGE_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const Pb__RangeRequest *request = rpc->request;
    Pb__KeyValue kv, *one = &kv;

    if (status == DKV_OK && !rpc_may_hold(rpc, op->record->value.len))
        status = DKV_ENOMEM;
    if (!rpc_goes_on(rpc, status == DKV_ENOENT ? DKV_OK : status))
        return;
    if (status == DKV_ENOENT) {
        begin(rpc, SERVICE_STALE);
        return;
    }
    if (!may_read_at(rpc, op->revision))
        return;
    (void)etcd_key_value(message_slice(request->key), op->record, &kv);
    response.n_kvs = 1;
    response.kvs = &one;
    response.count = 1;
    rpc_respond(rpc, op->record->revision > op->revision ? op->record->revision : op->revision,
                &response, NULL);
}

static bool is_plain_get(const struct rpc *rpc, const Pb__RangeRequest *request)
{
    return request->range_end.len == 0 && request->revision <= 0 && !request->keys_only &&
           !request->count_only && !selection_has_filters(request) &&
           request->key.len <= service_key_max(rpc->op.service) &&
           !kv_key_is_own(message_slice(request->key));
}

void etcd_range(struct rpc *rpc)
{
    const Pb__RangeRequest *request = rpc->request;
    struct dkv_slice key = message_slice(request->key);

    if (!rpc_goes_on(rpc, selection_check(request)))
        return;
    /* clientv3 retries after `leader changed`.  Other clients would pass the error on. */
    if (rpc->is_clientv3 && !request->serializable)
        rpc->read_leader_id = leader_of(rpc);
    if (!is_plain_get(rpc, request))
        begin(rpc, consistency_of(request));
    else if (rpc_goes_on(rpc, service_authorize(&rpc->op, ACCESS_READ, key)))
        service_get(&rpc->op, key, consistency_of(request), on_got);
}

void etcd_range_stream(struct rpc *rpc)
{
    const Pb__RangeRequest *request = rpc->request;
    int status = selection_check(request);

    if (status == DKV_OK && selection_is_sorted(request) &&
        request->sort_order != PB__SORT_ORDER__NONE)
        status = ETCD_ESTREAM_ORDER;
    if (status == DKV_OK && selection_has_filters(request))
        status = ETCD_ESTREAM_FILTER;
    if (rpc_goes_on(rpc, status))
        begin(rpc, consistency_of(request));
}
