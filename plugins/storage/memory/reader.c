/* Lists and summaries.  While their order is made, they wait in the reader that was asked. */
#include "store.h"

#include <errno.h>
#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { SCAN_SLICE = 1024 /* keys that a list looks at before the writer gets its turn */ };

struct scan_kind {
    size_t value_max;
    bool is_reverse;
};

struct memory_reader {
    struct dkv_reader base;
    int fd; /* -1: nothing ever waits */
    struct event *event;
    struct dkv_op *first, *last; /* that wait; plugin[0] is the next, plugin[1] a scan's kind */
    struct memory_reader *next;  /* of those that are to be woken; store.ordering */
    bool is_listed;
};

static bool has_prefix(const struct entry *entry, struct dkv_slice prefix)
{
    return entry->key_len >= prefix.len &&
           (prefix.len == 0 || memcmp(entry->bytes, prefix.data, prefix.len) == 0);
}

static int emit(struct dkv_scan *scan, const struct entry *entry, size_t value_max)
{
    struct dkv_slice value = entry_value(entry);

    if (value.len > value_max)
        value.len = value_max;
    return scan->read.emit(&scan->read, entry_key(entry), value);
}

/* Emits what `index` sees, until `limit` keys in all are out or SCAN_SLICE were looked at.  Gives the entry
 * that comes last then; NULL: that was all. */
static const struct entry *scan_slice(const struct order *order, struct dkv_scan *scan,
                                      const struct scan_kind *kind, struct dkv_slice after,
                                      uint64_t index, uint64_t *emitted)
{
    struct order_at at;

    (kind->is_reverse ? order_seek_reverse : order_seek)(order, scan->prefix, after, &at);
    for (unsigned i = 1;; i++) {
        const struct entry *entry =
            kind->is_reverse ? order_previous(order, &at) : order_next(order, &at);
        const struct entry *seen;

        if (entry == NULL || !has_prefix(entry, scan->prefix))
            return NULL;
        seen = entry_seen(entry, index);
        if (seen != NULL && (emit(scan, seen, kind->value_max) != 0 || ++*emitted == scan->limit))
            return NULL;
        if (i == SCAN_SLICE)
            return entry;
    }
}

/* A short list needs no view, because nothing changes while it is made.  DKV_PENDING: there is no order. */
static int scan_now(struct memory_store *s, struct dkv_scan *scan, const struct scan_kind *kind)
{
    struct dkv_slice after = scan->after;
    const struct entry *last;
    struct memory_view *view = NULL;
    int status = DKV_OK;
    uint64_t emitted = 0;
    struct table *table;

    rwlock_read(&s->lock);
    table = s->table;
    if (!table->is_ordered)
        status = DKV_PENDING;
    while (status == DKV_OK) {
        uint64_t index = view == NULL ? table->applied : view->in_table.index;

        last = scan_slice(table->order, scan, kind, after, index, &emitted);
        if (last == NULL)
            break;
        if (view == NULL && (view = memory_view_pin(s)) == NULL) {
            status = DKV_ENOMEM;
            break;
        }
        memory_view_set_after(view, last);
        after = (struct dkv_slice){view->after, view->after_len};
        rwlock_unlock(&s->lock);
        rwlock_read(&s->lock);
    }
    rwlock_unlock(&s->lock);
    if (view != NULL)
        memory_view_close(view);
    return status;
}

static int summary_now(struct memory_store *s, struct dkv_summary *summary)
{
    bool is_ordered;

    rwlock_read(&s->lock);
    is_ordered = s->table->is_ordered;
    if (is_ordered)
        order_summary(s->table->order, summary->prefix, &summary->count, &summary->revision);
    rwlock_unlock(&s->lock);
    return is_ordered ? DKV_OK : DKV_PENDING;
}

/* --- waiting --- */

static void queue_push(struct memory_reader *reader, struct dkv_op *op)
{
    op->plugin[0] = NULL;
    if (reader->first == NULL)
        reader->first = op;
    else
        reader->last->plugin[0] = op;
    reader->last = op;
}

static struct dkv_op *queue_pop(struct dkv_op **first)
{
    struct dkv_op *op = *first;

    if (op != NULL)
        *first = op->plugin[0];
    return op;
}

/* Has the order made, and this reader woken afterwards. */
static int want_order(struct memory_reader *reader)
{
    struct memory_store *s = (struct memory_store *)reader->base.store;
    int status;

    (void)pthread_mutex_lock(&s->ordering);
    status = memory_ordering_start(s);
    if (status == DKV_OK && !reader->is_listed) {
        reader->is_listed = true;
        reader->next = s->waiting;
        s->waiting = reader;
    }
    (void)pthread_mutex_unlock(&s->ordering);
    return status;
}

void memory_readers_wake(struct memory_store *store)
{
    const uint64_t one = 1;

    for (; store->waiting != NULL; store->waiting = store->waiting->next) {
        store->waiting->is_listed = false;
        while (write(store->waiting->fd, &one, sizeof(one)) < 0 && errno == EINTR)
            continue;
    }
}

static bool is_late(const struct memory_store *s, const struct dkv_op *op)
{
    return op->deadline_ms != 0 && s->host->now_ms(s->host->ctx) >= op->deadline_ms;
}

static int try_again(struct memory_reader *reader, struct dkv_op *op)
{
    struct memory_store *s = (struct memory_store *)reader->base.store;
    int status = op->plugin[1] != NULL ? scan_now(s, (struct dkv_scan *)op, op->plugin[1])
                                       : summary_now(s, (struct dkv_summary *)op);

    return status == DKV_PENDING && is_late(s, op) ? DKV_EUNAVAIL : status;
}

static void answer_all(struct memory_reader *reader, int status)
{
    struct dkv_op *op;

    while ((op = queue_pop(&reader->first)) != NULL)
        op->done(op, status);
}

/* Also runs now and then to look at the deadlines.  The loop is watched only while something waits, so
 * that it can end otherwise. */
static void on_wake(evutil_socket_t fd, short what, void *ctx)
{
    struct memory_reader *reader = ctx;
    struct memory_store *s = (struct memory_store *)reader->base.store;
    struct dkv_op *waiting = reader->first, *op;
    int ended = DKV_OK;
    uint64_t count;

    if ((what & EV_READ) != 0) {
        while (read(fd, &count, sizeof(count)) < 0 && errno == EINTR)
            continue;
        (void)pthread_mutex_lock(&s->ordering);
        ended = s->is_running ? DKV_OK : s->ordering_status;
        (void)pthread_mutex_unlock(&s->ordering);
    }
    reader->first = NULL;
    while ((op = queue_pop(&waiting)) != NULL) {
        int status = try_again(reader, op);

        if (status == DKV_PENDING && ended == DKV_OK)
            queue_push(reader, op);
        else
            op->done(op, status == DKV_PENDING ? ended : status);
    }
    if (reader->first != NULL)
        ended = want_order(reader);
    if (ended != DKV_OK)
        answer_all(reader, ended);
    if (reader->first == NULL)
        (void)event_del(reader->event);
}

/* A summary has no kind. */
static int wait_for_order(struct memory_reader *reader, struct dkv_op *op,
                          const struct scan_kind *kind)
{
    const struct timeval interval = {.tv_usec = 250000};
    int status = want_order(reader);

    if (status != DKV_OK)
        return status;
    if (reader->first == NULL && event_add(reader->event, &interval) != 0)
        return DKV_ENOMEM;
    op->plugin[1] = (void *)kind;
    queue_push(reader, op);
    return DKV_PENDING;
}

static int scan_run(struct dkv_reader *base, struct dkv_scan *scan, const struct scan_kind *kind)
{
    int status = scan_now((struct memory_store *)base->store, scan, kind);

    return status != DKV_PENDING
               ? status
               : wait_for_order((struct memory_reader *)base, &scan->read.op, kind);
}

int memory_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    static const struct scan_kind kind = {.value_max = SIZE_MAX};

    return scan_run(base, scan, &kind);
}

int memory_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    static const struct scan_kind kind = {.value_max = DKV_VALUE_HEAD_BYTES};

    return scan_run(base, scan, &kind);
}

int memory_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    static const struct scan_kind kind = {.value_max = SIZE_MAX, .is_reverse = true};

    return scan_run(base, scan, &kind);
}

int memory_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    static const struct scan_kind kind = {.value_max = DKV_VALUE_HEAD_BYTES, .is_reverse = true};

    return scan_run(base, scan, &kind);
}

int memory_summary(struct dkv_reader *base, struct dkv_summary *summary)
{
    int status = summary_now((struct memory_store *)base->store, summary);

    return status != DKV_PENDING ? status
                                 : wait_for_order((struct memory_reader *)base, &summary->op, NULL);
}

/* --- opening and closing --- */

static int reader_fail(struct memory_reader *reader, struct dkv_error *err, int status,
                       const char *text)
{
    if (reader != NULL && reader->fd >= 0)
        (void)close(reader->fd);
    free(reader);
    err->status = status;
    (void)snprintf(err->text, sizeof(err->text), "%s", text);
    return status;
}

int memory_reader_open(struct dkv_store *base, struct event_base *loop,
                       struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct memory_reader *reader = calloc(1, sizeof(*reader));

    if (reader == NULL)
        return reader_fail(reader, err, DKV_ENOMEM, "no memory for a reader");
    reader->base.store = base;
    reader->fd = -1;
    if ((base->caps & DKV_CAP_ASYNC) != 0) {
        reader->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
        if (reader->fd < 0)
            return reader_fail(reader, err, DKV_EIO, "no file descriptor for a reader");
        reader->event = event_new(loop, reader->fd, EV_READ | EV_PERSIST, on_wake, reader);
        if (reader->event == NULL)
            return reader_fail(reader, err, DKV_ENOMEM, "no memory for the event of a reader");
    }
    *reader_out = &reader->base;
    return DKV_OK;
}

void memory_reader_close(struct dkv_reader *base)
{
    struct memory_reader *reader = (struct memory_reader *)base, **at;
    struct memory_store *s = (struct memory_store *)base->store;

    (void)pthread_mutex_lock(&s->ordering);
    for (at = &s->waiting; *at != NULL && *at != reader; at = &(*at)->next)
        continue;
    if (*at != NULL)
        *at = reader->next;
    (void)pthread_mutex_unlock(&s->ordering);
    answer_all(reader, DKV_ECANCELED);
    if (reader->event != NULL) {
        event_free(reader->event);
        (void)close(reader->fd);
    }
    free(reader);
}
