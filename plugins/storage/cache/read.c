/* get(), which fills the cache, and the reads that only pass through it.
 *
 * What goes to the inner store is an operation of the cache's own, because the answer has to come through
 * here first.  It has the caller's deadline, and it ends with the caller's reader: reader_close() of the
 * inner store answers it with DKV_ECANCELED, and that goes on to the caller. */
#include <stdio.h>
#include <stdlib.h>

#include "store.h"

struct fill {
    struct dkv_get inner;  /* first */
    struct dkv_get *outer; /* NULL: it is spare */
    struct fill *next;     /* of the spare ones */
    struct cache_reader *reader;
    struct place place;
    uint32_t guard;
    struct entry *entry; /* what was emitted, if the cache may keep it */
};

struct cache_reader {
    struct dkv_wrap_reader wrap;
    struct fill *spare; /* kept until the end, so that a second answer is noticed */
};

int cache_reader_open(struct dkv_store *base, struct event_base *loop,
                      struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct cache_reader *reader = calloc(1, sizeof(*reader));
    struct dkv_store *inner = dkv_wrap_inner(base);
    int status = reader == NULL ? DKV_ENOMEM
                                : inner->ops->reader_open(inner, loop, &reader->wrap.inner, err);

    if (status != DKV_OK) {
        free(reader);
        return cache_heard(cache_of(base), status);
    }
    reader->wrap.base.store = base;
    *reader_out = &reader->wrap.base;
    return DKV_OK;
}

void cache_reader_close(struct dkv_reader *base)
{
    struct cache_reader *reader = (struct cache_reader *)base;
    struct dkv_reader *inner = reader->wrap.inner;

    inner->store->ops->reader_close(inner); /* ends the fills that are pending */
    for (struct fill *f = reader->spare, *next; f != NULL; f = next) {
        next = f->next;
        free(f);
    }
    free(reader);
}

/* --- get --- */

static int fill_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct fill *f = (struct fill *)read;

    if ((f->guard & 1) == 0 && shard_takes(f->place.shard, key.len, value.len))
        f->entry = entry_new(f->place.hash, key, &value);
    return f->outer->read.emit(&f->outer->read, key, value);
}

/* Gives the fill back. */
static int fill_end(struct fill *f, int status)
{
    struct cache_store *s = cache_of(f->reader->wrap.base.store);
    struct dkv_slice key = f->inner.key;

    if (status == DKV_ENOENT && shard_takes(f->place.shard, key.len, 0))
        f->entry = entry_new(f->place.hash, key, NULL);
    if (f->entry != NULL && (status == DKV_OK || status == DKV_ENOENT))
        shard_fill(f->place.shard, f->guard, cache_now(s), f->entry);
    else
        free(f->entry);
    f->outer = NULL;
    f->next = f->reader->spare;
    f->reader->spare = f;
    return cache_heard(s, status);
}

static void fill_done(struct dkv_op *op, int status)
{
    struct fill *f = (struct fill *)op;
    struct dkv_get *outer = f->outer;

    if (outer == NULL) {
        fputs("dkvd: the storage below the cache has answered a read twice\n", stderr);
        abort(); /* the next answer would go to somebody else */
    }
    status = fill_end(f, status);
    outer->read.op.done(&outer->read.op, status);
}

int cache_get(struct dkv_reader *base, struct dkv_get *get)
{
    struct cache_reader *reader = (struct cache_reader *)base;
    struct cache_store *s = cache_of(base->store);
    struct place place;
    struct fill *f;
    uint32_t guard;
    int status;

    if (atomic_load_explicit(&s->is_out_of_use, memory_order_relaxed))
        return dkv_wrap_get(base, get);
    place = cache_place(s, get->key);
    status = shard_get(place.shard, place.hash, cache_now(s), get, &guard);
    if (status != SHARD_MISS)
        return status;
    f = reader->spare;
    if (f != NULL)
        reader->spare = f->next;
    else if ((f = malloc(sizeof(*f))) == NULL)
        return DKV_ENOMEM;
    *f = (struct fill){
        .inner = {.read = {.op = {.done = fill_done, .deadline_ms = get->read.op.deadline_ms},
                           .emit = fill_emit},
                  .key = get->key},
        .outer = get,
        .reader = reader,
        .place = place,
        .guard = guard};
    status = dkv_wrap_get(base, &f->inner);
    return status == DKV_PENDING ? status : fill_end(f, status);
}

/* --- scan and summary: only their status matters here --- */

struct passed_scan {
    struct dkv_scan inner; /* first */
    struct dkv_scan *outer;
    struct cache_store *store;
};

static int scan_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct dkv_read *outer = &((struct passed_scan *)read)->outer->read;

    return outer->emit(outer, key, value);
}

static void scan_done(struct dkv_op *op, int status)
{
    struct passed_scan *p = (struct passed_scan *)op;
    struct dkv_op *outer = &p->outer->read.op;

    (void)cache_heard(p->store, status);
    free(p);
    outer->done(outer, status);
}

static int scan_pass(struct dkv_reader *base, struct dkv_scan *scan,
                     int (*inner_scan)(struct dkv_reader *, struct dkv_scan *))
{
    struct passed_scan *p = malloc(sizeof(*p));
    int status;

    if (p == NULL)
        return DKV_ENOMEM;
    *p = (struct passed_scan){.inner = *scan, .outer = scan, .store = cache_of(base->store)};
    p->inner.read = (struct dkv_read){
        .op = {.done = scan_done, .deadline_ms = scan->read.op.deadline_ms}, .emit = scan_emit};
    status = inner_scan(base, &p->inner);
    if (status != DKV_PENDING)
        free(p);
    return cache_heard(cache_of(base->store), status);
}

int cache_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_pass(base, scan, dkv_wrap_scan);
}

int cache_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_pass(base, scan, dkv_wrap_scan_keys);
}

int cache_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_pass(base, scan, dkv_wrap_scan_reverse);
}

int cache_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    return scan_pass(base, scan, dkv_wrap_scan_keys_reverse);
}

struct passed_summary {
    struct dkv_summary inner; /* first */
    struct dkv_summary *outer;
    struct cache_store *store;
};

static int summary_end(struct passed_summary *p, int status)
{
    struct cache_store *s = p->store;

    p->outer->count = p->inner.count;
    p->outer->revision = p->inner.revision;
    free(p);
    return cache_heard(s, status);
}

static void summary_done(struct dkv_op *op, int status)
{
    struct passed_summary *p = (struct passed_summary *)op;
    struct dkv_op *outer = &p->outer->op;

    status = summary_end(p, status);
    outer->done(outer, status);
}

int cache_summary(struct dkv_reader *base, struct dkv_summary *summary)
{
    struct passed_summary *p = malloc(sizeof(*p));
    int status;

    if (p == NULL)
        return DKV_ENOMEM;
    *p = (struct passed_summary){
        .inner = *summary, .outer = summary, .store = cache_of(base->store)};
    p->inner.op = (struct dkv_op){.done = summary_done, .deadline_ms = summary->op.deadline_ms};
    status = dkv_wrap_summary(base, &p->inner);
    return status == DKV_PENDING ? status : summary_end(p, status);
}
