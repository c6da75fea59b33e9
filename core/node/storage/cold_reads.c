#include "node/storage/cold_reads.h"

#include <event2/event.h>
#include <stdatomic.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/codec.h"
#include "base/log.h"
#include "base/mem.h"
#include "dkv/wrap.h"
#include "kv/record.h"
#include "node/storage/read_pool.h"
#include "node/storage/wait_meter.h"

enum {
    /* A reader turns cold after several waits in a short time, or a long one.  A single short one
     * may be for a lock. */
    COLD_WAITS = 4,
    COLD_WAIT_US = 20 * 1000,
    WAITS_WINDOW_US = 20 * 1000,
    /* It turns warm after so many reads in a row that did not wait. */
    WARM_READS = 256,
    OPEN_RETRY_US = 60 * 1000 * 1000,

    /* A direct scan looks at the clock every few keys, and is interrupted if it has waited. */
    CLOCK_KEYS = 8,
    DIRECT_SCAN_US = 2000,
    /* Only emit() knows where a scan ends, so a thread reads it in pieces that grow. */
    PIECE_KEYS_MIN = 16,
    PIECE_KEYS_MAX = 1024,
    PIECE_BYTES = 1 << 20,
    /* Closing waits for the threads, so no read stays pending on one for ever. */
    PENDING_MAX_MS = 5000
};

struct cold_store {
    struct dkv_wrap_store wrap;
    struct dkv_storage_ops ops;
    struct read_pool *pool;
    atomic_bool answers_later;
    atomic_uint restores; /* It rises before and after each commit of a restore. */
    _Atomic uint64_t offloaded;
};

struct cold_reader {
    struct dkv_wrap_reader wrap;
    struct event_base *base;
    struct read_queue *queue; /* NULL until it is first needed */
    uint64_t open_retry_us;
    struct wait_meter meter;
    uint64_t window_end_us;
    unsigned waits;      /* in that window */
    unsigned cold_reads; /* that are left until it is warm */
};

typedef int scan_fn(struct dkv_reader *reader, struct dkv_scan *scan);

/* Stands in for the caller's operation. */
struct proxy {
    struct read_job job;
    struct cold_reader *reader;
    struct dkv_read *caller;
    union {
        struct dkv_read read;
        struct dkv_get get;
        struct dkv_scan scan;
    };
    scan_fn *call_scan; /* NULL for a get */
    unsigned restores;  /* when it began */
    uint64_t emitted;   /* to the caller */
    struct buf after;   /* the last of those keys */
    uint64_t check_us;  /* when a direct scan next asks whether it has waited */
    bool is_atomic;     /* The scan is neither interrupted nor read in pieces. */
    bool has_more;

    /* What a thread has read: a key and a value for each record, each behind its u32 length. */
    struct buf piece;
    size_t piece_keys;
    bool has_waited;
    int status;
};

static struct cold_store *store_of(const struct cold_reader *reader)
{
    return (struct cold_store *)reader->wrap.base.store;
}

/* --- warm and cold --- */

static bool open_queue(struct cold_reader *reader)
{
    struct dkv_error err = {0};

    if (reader->queue != NULL || clock_now_us() < reader->open_retry_us)
        return reader->queue != NULL;
    if (read_queue_open(store_of(reader)->pool, reader->base, &reader->queue, &err) == DKV_OK)
        return true;
    reader->open_retry_us = clock_now_us() + OPEN_RETRY_US;
    log_warn("storage", "storage.no_read_threads",
             "reads wait for the disk, and no thread can take them; they may delay heartbeats",
             LOG_STR("err", err.text), LOG_END);
    return false;
}

static void end_direct(struct cold_reader *reader)
{
    uint64_t waited_us = wait_meter_end(&reader->meter);

    if (waited_us == 0)
        return;
    if (reader->meter.begin_us > reader->window_end_us) {
        reader->window_end_us = reader->meter.begin_us + WAITS_WINDOW_US;
        reader->waits = 0;
    }
    /* The waits themselves do not use up the window, or those of a slow disk would not add up. */
    reader->window_end_us += waited_us;
    if ((++reader->waits >= COLD_WAITS || waited_us >= COLD_WAIT_US) && open_queue(reader))
        reader->cold_reads = WARM_READS;
}

/* Scans prove nothing: `memory` answers one later while it builds its index. */
static void note_get(const struct cold_reader *reader, int status)
{
    if (status == DKV_PENDING)
        atomic_store(&store_of(reader)->answers_later, true);
}

static bool may_offload(const struct cold_reader *reader, const struct dkv_read *read)
{
    return reader->base != NULL && read->op.done != NULL &&
           !atomic_load(&store_of(reader)->answers_later);
}

/* --- on a thread of the pool --- */

static void add_slice(struct buf *to, struct dkv_slice slice)
{
    buf_add_u32(to, (uint32_t)slice.len);
    buf_add(to, slice.data, slice.len);
}

static int copy_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct proxy *p = container_of(read, struct proxy, read);

    add_slice(&p->piece, key);
    add_slice(&p->piece, value);
    p->piece_keys++;
    p->has_more = p->call_scan != NULL && !p->is_atomic &&
                  (p->piece_keys == p->scan.limit || p->piece.len >= PIECE_BYTES);
    return p->has_more;
}

static void keep_status(struct dkv_op *op, int status)
{
    container_of(op, struct proxy, read.op)->status = status;
}

static void read_piece(struct read_job *job, struct dkv_reader *reader, struct event_base *base)
{
    struct proxy *p = container_of(job, struct proxy, job);
    uint64_t now_ms = clock_now_us() / 1000, deadline_ms = p->caller->op.deadline_ms;
    struct wait_meter meter = {0};

    if (deadline_ms != 0 && now_ms >= deadline_ms) {
        p->status = DKV_EUNAVAIL;
        p->has_waited = true;
        return;
    }
    p->read = (struct dkv_read){.op = {.done = keep_status}, .emit = copy_record};
    p->read.op.deadline_ms = deadline_ms != 0 ? deadline_ms : now_ms + PENDING_MAX_MS;
    wait_meter_begin(&meter);
    p->status = p->call_scan != NULL ? p->call_scan(reader, &p->scan)
                                     : reader->store->ops->get(reader, &p->get);
    p->has_waited = wait_meter_end(&meter) > 0;
    if (p->call_scan == NULL)
        note_get(p->reader, p->status);
    while (p->status == DKV_PENDING)
        (void)event_base_loop(base, EVLOOP_ONCE);
    job->bytes = p->piece.len;
}

/* --- a pending read, on its loop --- */

static struct proxy *proxy_new(struct cold_reader *reader, struct dkv_read *caller)
{
    struct proxy *p = xmalloc(sizeof(*p));

    *p = (struct proxy){
        .reader = reader, .caller = caller, .restores = atomic_load(&store_of(reader)->restores)};
    return p;
}

static void proxy_free(struct proxy *p)
{
    buf_fini(&p->after);
    buf_fini(&p->piece);
    free(p);
}

static void finish(struct dkv_op *op, int status)
{
    struct proxy *p = container_of(op, struct proxy, read.op);
    struct dkv_op *caller = &p->caller->op;

    proxy_free(p);
    caller->done(caller, status);
}

static uint64_t keys_left(const struct proxy *p)
{
    uint64_t limit = p->call_scan != NULL ? ((const struct dkv_scan *)p->caller)->limit : 1;

    return limit == 0 ? UINT64_MAX : limit - p->emitted;
}

/* False: the caller wants no more. */
static bool emit(struct proxy *p, struct dkv_slice key, struct dkv_slice value)
{
    p->emitted++;
    return p->caller->emit(p->caller, key, value) == 0 && keys_left(p) > 0;
}

static struct dkv_slice take_slice(const struct buf *from, size_t *offset)
{
    const uint8_t *at = from->data + *offset;

    *offset += sizeof(uint32_t) + get_u32(at);
    dkv_assert(*offset <= from->len);
    return (struct dkv_slice){at + sizeof(uint32_t), get_u32(at)};
}

/* True if another piece has to follow. */
static bool emit_piece(struct proxy *p)
{
    struct dkv_slice key = {0};

    for (size_t offset = 0; offset < p->piece.len;) {
        key = take_slice(&p->piece, &offset);
        if (!emit(p, key, take_slice(&p->piece, &offset)))
            return false;
    }
    if (p->has_more)
        buf_set(&p->after, key);
    return p->has_more;
}

static bool may_mix_contents(const struct proxy *p)
{
    return p->emitted > 0 &&
           (p->restores % 2 != 0 || p->restores != atomic_load(&store_of(p->reader)->restores));
}

static int offload(struct proxy *p);

static void on_piece(struct read_job *job, bool is_canceled)
{
    struct proxy *p = container_of(job, struct proxy, job);
    int status = is_canceled ? DKV_ECANCELED : p->status;

    if (p->has_waited)
        p->reader->cold_reads = WARM_READS;
    else if (p->reader->cold_reads > 0)
        p->reader->cold_reads--;
    if (status == DKV_OK && may_mix_contents(p))
        status = DKV_EUNAVAIL;
    if (status == DKV_OK && emit_piece(p))
        (void)offload(p);
    else
        finish(&p->read.op, status);
}

static void bound_piece(struct proxy *p)
{
    uint64_t keys = PIECE_KEYS_MIN + 3 * p->emitted;

    if (keys > PIECE_KEYS_MAX)
        keys = PIECE_KEYS_MAX;
    p->scan.limit = keys < keys_left(p) ? keys : keys_left(p);
    if (p->emitted > 0)
        p->scan.after = (struct dkv_slice){p->after.data, p->after.len};
}

static int offload(struct proxy *p)
{
    if (p->call_scan != NULL && !p->is_atomic)
        bound_piece(p);
    buf_fini(&p->piece);
    p->piece_keys = 0;
    p->has_more = false;
    p->job.work = read_piece;
    p->job.done = on_piece;
    p->job.bytes = 0;
    atomic_fetch_add(&store_of(p->reader)->offloaded, 1);
    read_queue_submit(p->reader->queue, &p->job);
    return DKV_PENDING;
}

/* --- a reader --- */

static int cold_get(struct dkv_reader *base, struct dkv_get *get)
{
    struct cold_reader *reader = (struct cold_reader *)base;
    int status;

    if (!may_offload(reader, &get->read))
        return dkv_wrap_get(base, get);
    if (reader->cold_reads > 0) {
        struct proxy *p = proxy_new(reader, &get->read);

        p->get.key = get->key;
        return offload(p);
    }
    wait_meter_begin(&reader->meter);
    status = dkv_wrap_get(base, get);
    end_direct(reader);
    note_get(reader, status);
    return status;
}

static int emit_direct(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct proxy *p = container_of(read, struct proxy, read);

    if (!emit(p, key, value))
        return 1;
    if (p->emitted % CLOCK_KEYS != 0 || clock_now_us() < p->check_us)
        return 0;
    p->check_us = clock_now_us() + DIRECT_SCAN_US;
    p->has_more = wait_meter_has_waited(&p->reader->meter);
    if (p->has_more)
        buf_set(&p->after, key);
    return p->has_more;
}

/* The threads open readers, which they could not do while the storage is inside emit(). */
static int continue_scan(struct proxy *p, int status)
{
    if (status != DKV_OK || !p->has_more)
        return status;
    return open_queue(p->reader) ? offload(p) : DKV_EUNAVAIL;
}

static void on_direct_done(struct dkv_op *op, int status)
{
    status = continue_scan(container_of(op, struct proxy, read.op), status);
    if (status != DKV_PENDING)
        finish(op, status);
}

static int scan_directly(struct proxy *p)
{
    struct cold_reader *reader = p->reader;
    int status;

    p->read.op.done = on_direct_done;
    p->read.emit = emit_direct;
    wait_meter_begin(&reader->meter);
    p->check_us = reader->meter.begin_us + DIRECT_SCAN_US;
    /* After the threads have failed to start, nobody could take the rest. */
    if (p->is_atomic || (reader->queue == NULL && reader->open_retry_us != 0))
        p->check_us = UINT64_MAX;
    status = p->call_scan(reader->wrap.inner, &p->scan);
    p->check_us = UINT64_MAX;
    end_direct(reader);
    return continue_scan(p, status);
}

static int scan_with(scan_fn *call_scan, struct dkv_reader *base, struct dkv_scan *scan)
{
    struct cold_reader *reader = (struct cold_reader *)base;
    struct proxy *p;
    int status;

    /* A scan without order cannot be continued. */
    if (!may_offload(reader, &scan->read) || (base->store->caps & DKV_CAP_ORDERED) == 0)
        return call_scan(reader->wrap.inner, scan);
    p = proxy_new(reader, &scan->read);
    p->scan = *scan;
    p->call_scan = call_scan;
    p->is_atomic = scan->prefix.len > 0 && *(const uint8_t *)scan->prefix.data == KV_SPACE_OWN;
    status = reader->cold_reads > 0 ? offload(p) : scan_directly(p);
    if (status != DKV_PENDING)
        proxy_free(p);
    return status;
}

static int cold_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_with(dkv_wrap_inner(base->store)->ops->scan, base, scan);
}

static int cold_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_with(dkv_wrap_inner(base->store)->ops->scan_keys, base, scan);
}

static int cold_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_with(dkv_wrap_inner(base->store)->ops->scan_reverse, base, scan);
}

static int cold_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_with(dkv_wrap_inner(base->store)->ops->scan_keys_reverse, base, scan);
}

static int cold_reader_open(struct dkv_store *store, struct event_base *base,
                            struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct dkv_store *inner = dkv_wrap_inner(store);
    struct cold_reader *reader = xcalloc(1, sizeof(*reader));
    int status = inner->ops->reader_open(inner, base, &reader->wrap.inner, err);

    if (status != DKV_OK) {
        free(reader);
        return status;
    }
    reader->wrap.base.store = store;
    reader->base = base;
    *reader_out = &reader->wrap.base;
    return DKV_OK;
}

static void cold_reader_close(struct dkv_reader *base)
{
    const struct cold_reader *reader = (struct cold_reader *)base;

    if (reader->queue != NULL)
        read_queue_close(reader->queue);
    dkv_wrap_reader_close(base);
}

/* --- the store --- */

static int cold_restore_commit(struct dkv_restore *restore, struct dkv_op *op)
{
    struct cold_store *store = (struct cold_store *)restore->store;
    int status;

    atomic_fetch_add(&store->restores, 1);
    status = dkv_wrap_restore_commit(restore, op);
    atomic_fetch_add(&store->restores, 1);
    return status;
}

static void cold_stats(struct dkv_store *base,
                       void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    uint64_t offloaded = atomic_load(&((struct cold_store *)base)->offloaded);

    dkv_wrap_stats(base, each, ctx);
    if (offloaded > 0)
        each(ctx, "offloaded_reads", offloaded);
}

void cold_reads_stop(struct dkv_store *store)
{
    struct cold_store *cold = (struct cold_store *)store;

    read_pool_free(cold->pool);
    cold->pool = NULL;
}

static void cold_close(struct dkv_store *base)
{
    dkv_assert(((struct cold_store *)base)->pool == NULL);
    free(base);
}

struct dkv_store *cold_reads_wrap(struct dkv_store *inner, const struct pressure *pressure)
{
    struct cold_store *store = xcalloc(1, sizeof(*store));

    store->ops = (struct dkv_storage_ops){
        .size = sizeof(store->ops),
        .close = cold_close,
        .reader_open = cold_reader_open,
        .reader_close = cold_reader_close,
        .get = cold_get,
        .scan = inner->ops->scan != NULL ? cold_scan : NULL,
        .scan_keys = inner->ops->scan_keys != NULL ? cold_scan_keys : NULL,
        .scan_reverse = inner->ops->scan_reverse != NULL ? cold_scan_reverse : NULL,
        .scan_keys_reverse = inner->ops->scan_keys_reverse != NULL ? cold_scan_keys_reverse : NULL,
        .summary = dkv_wrap_summary,
        .apply = dkv_wrap_apply,
        .applied = dkv_wrap_applied,
        .sync = inner->ops->sync != NULL ? dkv_wrap_sync : NULL,
        .snapshot_open = dkv_wrap_snapshot_open,
        .snapshot_read = dkv_wrap_snapshot_read,
        .snapshot_close = dkv_wrap_snapshot_close,
        .restore_open = dkv_wrap_restore_open,
        .restore_write = dkv_wrap_restore_write,
        .restore_commit = cold_restore_commit,
        .restore_abort = dkv_wrap_restore_abort,
        .full = dkv_wrap_full,
        .explain = inner->ops->explain != NULL ? dkv_wrap_explain : NULL,
        .stats = cold_stats,
        .rewrite = dkv_wrap_rewrite,
    };
    dkv_wrap_init(&store->wrap, &(struct dkv_store_args){.inner = inner});
    store->wrap.base.ops = &store->ops;
    store->wrap.base.caps |= DKV_CAP_ASYNC;
    store->wrap.base.host = inner->host;
    store->pool = read_pool_new(inner, pressure);
    return &store->wrap.base;
}
