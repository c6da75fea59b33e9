#include "service/watch/stream.h"

#include "service/watch/watch_private.h"

enum { FIRST_PAGE_KEYS = 64, PAGE_KEYS = 1000 };

static void await_revision(struct service_stream *stream);
static void read_page(struct service_stream *stream);

static struct service_stream *stream_of(struct service_watch *watch)
{
    return container_of(watch, struct service_stream, watch);
}

/* A client that has left has no certificate any more, which must not be logged as a refusal. */
static int authorize(struct service_stream *stream)
{
    const struct service_op *op = stream->watch.op;

    if (!op->front_end->is_connected(op))
        return SERVICE_EGONE;
    return service_watch_authorize(&stream->watch, &stream->scope.keys);
}

/* Ends the stream, or starts it over if the keys make up for what has failed. */
static void fail(struct service_stream *stream, int status)
{
    bool is_position_lost = status == SERVICE_ECOMPACTED || status == SERVICE_EFUTURE;

    dkv_assert(status != DKV_OK && stream->watch.op->done == NULL);
    service_watch_cancel(&stream->watch);
    service_unpin(stream->watch.op);
    if (!stream->sends_keys || !is_position_lost) {
        stream->ops->ended(stream, status);
        return;
    }
    stream->reset_cause = status;
    stream->end_status = DKV_OK;
    stream->since = 0;
    await_revision(stream);
}

void service_stream_end(struct service_stream *stream, int status)
{
    service_watch_cancel(&stream->watch);
    if (stream->phase == STREAM_STARTING || stream->phase == STREAM_READING)
        stream->end_status = status;
    else
        fail(stream, status);
}

static void advance(struct service_stream *stream)
{
    if (stream->is_blocked)
        return;
    if (stream->phase == STREAM_WAITING)
        read_page(stream);
    else if (stream->phase == STREAM_FOLLOWING)
        service_watch_resume(&stream->watch);
}

void service_stream_resume(struct service_stream *stream)
{
    stream->is_blocked = false;
    advance(stream);
}

/* --- the keys --- */

static bool on_item(struct service_range *range, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct service_stream *stream = container_of(range, struct service_stream, range);

    if (stream->end_status != DKV_OK || stream->is_blocked || stream->page_count == PAGE_KEYS ||
        !stream->ops->key(stream, key, record))
        return false;
    stream->page_count++;
    return true;
}

static void on_page(struct service_op *op, int status)
{
    struct service_stream *stream = op->compound;

    stream->ops->flush(stream);
    stream->phase = STREAM_WAITING;
    if (stream->end_status != DKV_OK)
        status = stream->end_status;
    /* Starting over would add to an overload, so on_still_paused tries again. */
    if (status == DKV_ENOMEM && stream->end_status == DKV_OK)
        return;
    if (status != DKV_OK) {
        fail(stream, status);
    } else if (!stream->range.has_more) {
        service_unpin(op);
        service_range_fini(&stream->range);
        stream->phase = STREAM_FOLLOWING;
        stream->ops->synced(stream, stream->range.revision);
        advance(stream);
    } else if (stream->page_count > 0) {
        advance(stream);
    }
}

static void on_key(struct service_op *op, int status)
{
    struct service_stream *stream = op->compound;
    struct service_range *range = &stream->range;

    range->has_more = status == DKV_OK && !on_item(range, range->keys.key, op->record);
    on_page(op, status == DKV_ENOENT ? DKV_OK : status);
}

static void read_page(struct service_stream *stream)
{
    struct service_op *op = stream->watch.op;
    struct service_range *range = &stream->range;
    int status = authorize(stream);

    if (status == DKV_OK && range->revision < service_oldest_revision(op->service))
        status = SERVICE_ECOMPACTED;
    if (status != DKV_OK) {
        fail(stream, status);
        return;
    }
    /* Each page has a request timeout of its own. */
    (void)service__park(op);
    /* What the front end declines was read in vain, so a page is about as long as the last. */
    range->expected = stream->page_count + stream->page_count / 8 + 1;
    stream->page_count = 0;
    stream->phase = STREAM_READING;
    /* Not every storage can scan. */
    if (range->keys.kind == KV_RANGE_KEY)
        service_read_key(op, range->keys.key, range->revision, on_key);
    else
        service_read_range(op, range, on_page);
}

static void begin_keys(struct service_stream *stream, uint64_t revision)
{
    watch__pause(&stream->watch);
    service_range_fini(&stream->range);
    stream->range = (struct service_range){.keys = stream->scope.keys,
                                           .revision = revision,
                                           .keys_only = stream->keys_only,
                                           .item = on_item};
    stream->page_count = FIRST_PAGE_KEYS;
    stream->phase = STREAM_WAITING;
    stream->ops->reset(stream, stream->reset_cause);
    advance(stream);
}

/* --- the watch --- */

static enum service_delivery on_changes(struct service_watch *watch,
                                        struct service_changes *changes)
{
    struct service_stream *stream = stream_of(watch);

    dkv_assert(stream->phase == STREAM_FOLLOWING);
    return stream->ops->changes(stream, changes);
}

static void on_progress(struct service_watch *watch, uint64_t revision)
{
    struct service_stream *stream = stream_of(watch);

    stream->ops->progress(stream, stream->phase == STREAM_FOLLOWING ? revision : 0);
}

static void on_still_paused(struct service_watch *watch, bool is_progress_due)
{
    struct service_stream *stream = stream_of(watch);

    if (stream->phase == STREAM_FOLLOWING)
        return;
    /* A slow client must not keep changes beyond history.retain. */
    if (is_progress_due)
        service_unpin(watch->op);
    if (is_progress_due && !stream->is_blocked)
        stream->ops->progress(stream, 0);
    advance(stream);
}

static void on_ended(struct service_watch *watch, int status)
{
    service_stream_end(stream_of(watch), status);
}

/* --- the start --- */

static void on_revision(struct service_op *op, int status)
{
    struct service_stream *stream = op->compound;
    bool needs_keys = stream->sends_keys && stream->since == 0;
    uint64_t after = 0;

    if (stream->end_status != DKV_OK)
        status = stream->end_status;
    if (status == DKV_OK && !op->front_end->is_connected(op))
        status = SERVICE_EGONE;
    if (status == DKV_OK) {
        after = stream->has_since && !needs_keys ? stream->since : op->revision;
        status = service_watch_start(&stream->watch, &stream->scope, after);
    }
    if (status == DKV_OK && !stream->is_open && !stream->ops->opened(stream)) {
        /* A client that has only half-closed its connection still reads this. */
        stream->ops->progress(stream, needs_keys ? 0 : after);
        status = SERVICE_EGONE;
    }
    if (status != DKV_OK) {
        fail(stream, status);
        return;
    }
    stream->is_open = true;
    if (needs_keys) {
        begin_keys(stream, after);
        return;
    }
    service_unpin(op);
    stream->phase = STREAM_FOLLOWING;
    stream->ops->progress(stream, after);
}

static void await_revision(struct service_stream *stream)
{
    struct service_op *op = stream->watch.op;
    int status = authorize(stream);

    stream->phase = STREAM_STARTING;
    if (status == DKV_OK && !service__park(op))
        status = SERVICE_ETOO_MANY_WAITING;
    if (status != DKV_OK)
        stream->ops->ended(stream, status);
    else if (stream->sends_keys)
        service_await_keys(op, &(struct service_scope){.keys = stream->scope.keys}, stream->since,
                           SERVICE_LINEARIZABLE, on_revision);
    else
        service_await_revision(op, stream->since, SERVICE_LINEARIZABLE, on_revision);
}

void service_stream_start(struct service_stream *stream, struct service_op *op)
{
    static const struct service_watch_ops ops = {.changes = on_changes,
                                                 .progress = on_progress,
                                                 .still_paused = on_still_paused,
                                                 .ended = on_ended};

    op->compound = stream;
    stream->watch.op = op;
    stream->watch.ops = &ops;
    stream->watch.kind = stream->keys_only ? SERVICE_WATCH_KEYS : SERVICE_WATCH_VALUES;
    await_revision(stream);
}

void service_stream_fini(struct service_stream *stream)
{
    dkv_assert(!service_watch_is_active(&stream->watch));
    service_range_fini(&stream->range);
}
