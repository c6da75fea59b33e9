/* A decorator that answers get, scan, summary, apply and sync of the store it wraps later, so that any
 * storage can play one that is asynchronous and slow.  Each loop has a lane of its own: calls leave it in
 * the order in which they came, as those of one connection would, except that what has a deadline does
 * not wait beyond it.  The other calls, which may not be pending, are passed on. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "dkv/wrap.h"

struct delay_options {
    uint64_t delay_ms, scan_delay_ms;
    const char *token;
};

struct later {
    struct later *next;
    uint64_t due_ms;
    int status; /* DKV_OK: the call is made then; else what it is answered */
    struct dkv_op *op;
    int (*call)(void *inner, struct dkv_op *op);
    void *inner;
};

struct lane {
    struct event *timer;
    uint64_t delay_ms;
    struct later *head; /* by due_ms */
};

struct delay_store {
    struct dkv_wrap_store wrap;
    struct lane home;
    uint64_t scan_delay_ms;
};

struct delay_reader {
    struct dkv_wrap_reader wrap;
    struct lane lane;
};

static uint64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void lane_arm(struct lane *lane, uint64_t now)
{
    uint64_t wait_ms = lane->head->due_ms > now ? lane->head->due_ms - now : 0;
    struct timeval wait = {.tv_sec = (time_t)(wait_ms / 1000),
                           .tv_usec = (suseconds_t)(wait_ms % 1000) * 1000};

    if (evtimer_add(lane->timer, &wait) != 0)
        abort();
}

static struct later *lane_pop(struct lane *lane)
{
    struct later *later = lane->head;

    lane->head = later->next;
    return later;
}

/* What the wrapped store answers later goes to done() by itself: the operation is the same. */
static void lane_fire(evutil_socket_t fd, short what, void *context)
{
    struct lane *lane = context;
    uint64_t now = now_ms();
    struct later *due = NULL, **tail = &due;

    (void)fd;
    (void)what;
    while (lane->head != NULL && lane->head->due_ms <= now) {
        *tail = lane_pop(lane);
        tail = &(*tail)->next;
    }
    *tail = NULL;
    if (lane->head != NULL)
        lane_arm(lane, now);
    while (due != NULL) {
        struct later later = *due;
        int status;

        free(due);
        due = later.next;
        status = later.status == DKV_OK ? later.call(later.inner, later.op) : later.status;
        if (status != DKV_PENDING)
            later.op->done(later.op, status);
    }
}

static int lane_open(struct lane *lane, uint64_t delay_ms, struct event_base *base)
{
    *lane = (struct lane){.delay_ms = delay_ms, .timer = evtimer_new(base, lane_fire, lane)};
    return lane->timer == NULL ? DKV_ENOMEM : DKV_OK;
}

static void lane_close(struct lane *lane)
{
    while (lane->head != NULL) {
        struct later *later = lane_pop(lane);
        struct dkv_op *op = later->op;

        free(later);
        op->done(op, DKV_ECANCELED);
    }
    event_free(lane->timer);
}

static int lane_add(struct lane *lane, uint64_t extra_ms, void *inner, struct dkv_op *op,
                    int (*call)(void *inner, struct dkv_op *op))
{
    uint64_t now = now_ms();
    struct later *later = malloc(sizeof(*later)), **at = &lane->head;

    if (later == NULL)
        return DKV_ENOMEM;
    *later = (struct later){
        .due_ms = now + lane->delay_ms + extra_ms, .op = op, .call = call, .inner = inner};
    if (op->deadline_ms != 0 && op->deadline_ms < later->due_ms) {
        later->due_ms = op->deadline_ms;
        later->status = DKV_EUNAVAIL;
    }
    while (*at != NULL && (*at)->due_ms <= later->due_ms)
        at = &(*at)->next;
    later->next = *at;
    *at = later;
    if (lane->head == later)
        lane_arm(lane, now);
    return DKV_PENDING;
}

static int call_get(void *inner, struct dkv_op *op)
{
    struct dkv_reader *reader = inner;

    return reader->store->ops->get(reader, (struct dkv_get *)op);
}

static int call_scan(void *inner, struct dkv_op *op)
{
    struct dkv_reader *reader = inner;

    return reader->store->ops->scan == NULL
               ? DKV_ENOTSUP
               : reader->store->ops->scan(reader, (struct dkv_scan *)op);
}

static int call_scan_keys(void *inner, struct dkv_op *op)
{
    struct dkv_reader *reader = inner;

    return reader->store->ops->scan_keys == NULL
               ? call_scan(inner, op)
               : reader->store->ops->scan_keys(reader, (struct dkv_scan *)op);
}

static int call_scan_reverse(void *inner, struct dkv_op *op)
{
    struct dkv_reader *reader = inner;

    return reader->store->ops->scan_reverse == NULL
               ? DKV_ENOTSUP
               : reader->store->ops->scan_reverse(reader, (struct dkv_scan *)op);
}

static int call_summary(void *inner, struct dkv_op *op)
{
    struct dkv_reader *reader = inner;

    return reader->store->ops->summary == NULL
               ? DKV_ENOTSUP
               : reader->store->ops->summary(reader, (struct dkv_summary *)op);
}

static int call_apply(void *inner, struct dkv_op *op)
{
    struct dkv_store *store = inner;

    return store->ops->apply(store, (struct dkv_apply *)op);
}

static int call_sync(void *inner, struct dkv_op *op)
{
    struct dkv_store *store = inner;

    return store->ops->sync == NULL ? DKV_ENOTSUP : store->ops->sync(store, (struct dkv_index *)op);
}

static struct delay_store *store_of(struct dkv_store *base)
{
    return (struct delay_store *)base;
}

static int delay_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                      struct dkv_error *err)
{
    const struct delay_options *options = args->options;
    struct delay_store *store = calloc(1, sizeof(*store));

    (void)err;
    if (store == NULL)
        return DKV_ENOMEM;
    if (lane_open(&store->home, options->delay_ms, args->home) != DKV_OK) {
        free(store);
        return DKV_ENOMEM;
    }
    store->scan_delay_ms = options->scan_delay_ms;
    dkv_wrap_init(&store->wrap, args);
    store->wrap.base.caps |= DKV_CAP_ASYNC;
    *store_out = &store->wrap.base;
    return DKV_OK;
}

static void delay_close(struct dkv_store *base)
{
    lane_close(&store_of(base)->home);
    dkv_wrap_close(base);
}

static int delay_reader_open(struct dkv_store *base, struct event_base *loop,
                             struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct dkv_store *inner = dkv_wrap_inner(base);
    struct delay_reader *reader = calloc(1, sizeof(*reader));
    int status =
        reader == NULL ? DKV_ENOMEM : lane_open(&reader->lane, store_of(base)->home.delay_ms, loop);

    if (status == DKV_OK) {
        status = inner->ops->reader_open(inner, loop, &reader->wrap.inner, err);
        if (status != DKV_OK)
            lane_close(&reader->lane);
    }
    if (status != DKV_OK) {
        free(reader);
        return status;
    }
    reader->wrap.base.store = base;
    *reader_out = &reader->wrap.base;
    return DKV_OK;
}

static void delay_reader_close(struct dkv_reader *base)
{
    lane_close(&((struct delay_reader *)base)->lane);
    dkv_wrap_reader_close(base);
}

static int reader_add(struct dkv_reader *base, struct dkv_op *op,
                      int (*call)(void *inner, struct dkv_op *op))
{
    bool is_scan = call == call_scan || call == call_scan_keys || call == call_scan_reverse;
    uint64_t extra_ms = is_scan ? store_of(base->store)->scan_delay_ms : 0;

    return lane_add(&((struct delay_reader *)base)->lane, extra_ms, dkv_wrap_reader_inner(base), op,
                    call);
}

static int delay_get(struct dkv_reader *base, struct dkv_get *get)
{
    return reader_add(base, &get->read.op, call_get);
}

static int delay_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    return reader_add(base, &scan->read.op, call_scan);
}

static int delay_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return reader_add(base, &scan->read.op, call_scan_reverse);
}

static int delay_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    return reader_add(base, &scan->read.op, call_scan_keys);
}

static int delay_summary(struct dkv_reader *base, struct dkv_summary *summary)
{
    return reader_add(base, &summary->op, call_summary);
}

static int delay_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    return lane_add(&store_of(base)->home, 0, dkv_wrap_inner(base), &apply->op, call_apply);
}

static int delay_sync(struct dkv_store *base, struct dkv_index *index)
{
    return lane_add(&store_of(base)->home, 0, dkv_wrap_inner(base), &index->op, call_sync);
}

static const struct dkv_option options[] = {
    {.name = "delay",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct delay_options, delay_ms),
     .fallback = "1ms",
     .help = "how late each answer comes; 0ms = in the next turn of the loop"},
    {.name = "scan_delay",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct delay_options, scan_delay_ms),
     .fallback = "0ms",
     .help = "how much later still a scan is answered, so that other calls overtake it"},
    {.name = "token",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_SECRET,
     .offset = offsetof(struct delay_options, token),
     .help = "not used: for tests of what is shown"},
    {.name = NULL},
};

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = delay_open,
    .close = delay_close,
    .reader_open = delay_reader_open,
    .reader_close = delay_reader_close,
    .get = delay_get,
    .scan = delay_scan,
    .scan_keys = delay_scan_keys,
    .scan_reverse = delay_scan_reverse,
    .apply = delay_apply,
    .applied = dkv_wrap_applied,
    .sync = delay_sync,
    .snapshot_open = dkv_wrap_snapshot_open,
    .snapshot_read = dkv_wrap_snapshot_read,
    .snapshot_close = dkv_wrap_snapshot_close,
    .restore_open = dkv_wrap_restore_open,
    .restore_write = dkv_wrap_restore_write,
    .restore_commit = dkv_wrap_restore_commit,
    .restore_abort = dkv_wrap_restore_abort,
    .full = dkv_wrap_full,
    .explain = dkv_wrap_explain,
    .summary = delay_summary,
    .stats = dkv_wrap_stats,
};

DKV_PLUGIN_DECLARE(.name = "delay", .version = "1.0", .kind = DKV_PLUGIN_STORAGE,
                   .flags = DKV_PLUGIN_WRAPS, .summary = "answers every call later, for tests",
                   .options = options, .options_size = sizeof(struct delay_options),
                   .ops.storage = &operations);
