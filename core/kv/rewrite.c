#include "kv/rewrite.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/list.h"
#include "kv/check.h"

enum { PIECE_BYTES = 512 << 10 };

/* emit() may not call the storage, so a piece is collected first. */
struct copy {
    struct kv_check check;
    struct buf bytes;
    ARRAY(struct dkv_mutation) puts;
};

static void collect(struct kv_check *check, struct dkv_slice key, struct dkv_slice value)
{
    struct copy *c = container_of(check, struct copy, check);
    struct dkv_mutation put = {.kind = DKV_PUT, .key.len = key.len, .value.len = value.len};
    struct kv_record record;

    put.revision = !kv_state_is_at(key) && kv_record_decode(value, &record) == DKV_OK
                       ? record.revision
                       : kv_state_revision(&check->expected);
    buf_add(&c->bytes, key.data, key.len);
    buf_add(&c->bytes, value.data, value.len);
    ARRAY_PUSH(&c->puts, put);
}

static int write_piece(struct copy *c, struct dkv_restore *restore)
{
    struct dkv_restore_write write = {.puts = c->puts.at, .count = c->puts.count};
    const uint8_t *at = c->bytes.data;
    int status;

    for (size_t i = 0; i < c->puts.count; i++) {
        struct dkv_mutation *put = &c->puts.at[i];

        put->key.data = at;
        put->value.data = at + put->key.len;
        at += put->key.len + put->value.len;
    }
    status = restore->store->ops->restore_write(restore, &write);
    c->puts.count = 0;
    buf_reset(&c->bytes);
    return status;
}

static int of_target(struct kv_copy *copy, int status)
{
    copy->has_target_failed = status != DKV_OK;
    return status;
}

static int fill(struct kv_copy *copy, struct dkv_snapshot *view, struct dkv_restore *restore,
                struct dkv_error *err)
{
    struct copy c = {0};
    int status = DKV_OK, step = DKV_PENDING;

    kv_check_begin(&c.check, view, copy->state);
    c.check.each = restore != NULL ? collect : NULL;
    while (status == DKV_OK && step == DKV_PENDING) {
        step = atomic_load(copy->progress->is_cancelled)
                   ? DKV_ECANCELED
                   : kv_check_step(&c.check, PIECE_BYTES, err);
        if (step != DKV_OK && step != DKV_PENDING)
            status = step;
        else if (restore != NULL)
            status = of_target(copy, write_piece(&c, restore));
        copy->progress->report(copy->progress, c.check.sum.keys, copy->state->keys);
    }
    buf_fini(&c.bytes);
    free(c.puts.at);
    return status;
}

int kv_copy_run(struct kv_copy *copy, struct dkv_error *err)
{
    struct dkv_store *from = copy->from, *to = copy->to;
    struct dkv_restore *restore = NULL;
    struct dkv_snapshot *view;
    int status;

    if ((from->caps & DKV_CAP_SNAPSHOT) == 0)
        return DKV_ENOTSUP;
    status = from->ops->snapshot_open(from, &view);
    if (status != DKV_OK)
        return status;
    /* A part of a batch that has failed may be in the storage. */
    if (view->index != copy->state->index)
        status = DKV_EUNAVAIL;
    else if (to != NULL)
        status = of_target(copy, to->ops->restore_open(to, view->index, &restore));
    if (status != DKV_OK) {
        from->ops->snapshot_close(view);
        return status;
    }
    status = fill(copy, view, restore, err);
    from->ops->snapshot_close(view);
    if (to == NULL)
        return status;
    if (status == DKV_OK)
        return of_target(copy, to->ops->restore_commit(restore, &(struct dkv_op){0}));
    to->ops->restore_abort(restore);
    return status;
}

static void note_copied(struct kv_progress *progress, uint64_t keys_done, uint64_t keys_total)
{
    (void)keys_total;
    atomic_store(&container_of(progress, struct kv_rewrite, progress)->copied, keys_done);
}

static int copy_content(struct dkv_rewrite *call, struct dkv_error *err)
{
    struct kv_rewrite *rewrite = container_of(call, struct kv_rewrite, call);
    struct kv_copy copy = {.from = rewrite->store,
                           .to = rewrite->store,
                           .state = rewrite->state,
                           .progress = &rewrite->progress};

    rewrite->needs_copy = true;
    if (!rewrite->may_copy && (rewrite->store->caps & DKV_CAP_SNAPSHOT) != 0)
        return DKV_EUNAVAIL;
    rewrite->progress = (struct kv_progress){rewrite->is_cancelled, note_copied};
    return kv_copy_run(&copy, err);
}

int kv_rewrite_run(struct kv_rewrite *rewrite, struct dkv_store *store,
                   const struct kv_state *state, struct dkv_error *err)
{
    int status = DKV_ENOTSUP;

    rewrite->store = store;
    rewrite->state = state;
    rewrite->call.copy = copy_content;
    rewrite->call.keys = kv_state_records(state);
    if (store->ops->rewrite != NULL)
        status = store->ops->rewrite(store, &rewrite->call, err);
    if ((rewrite->call.flags & DKV_REWRITE_BACKGROUND) != 0)
        atomic_store(&rewrite->copied,
                     rewrite->call.step < state->keys ? rewrite->call.step : state->keys);
    rewrite->is_pending = status == DKV_PENDING;
    if (status == DKV_OK || status == DKV_PENDING)
        return DKV_OK;
    err->text[sizeof(err->text) - 1] = '\0';
    if (err->text[0] != '\0')
        return status;
    if (status == DKV_ENOTSUP)
        return dkv_error_set(
            err, status, "the storage plugin has no rewrite(), so its files may hold old values");
    return dkv_error_set(err, status, "rewrite the storage: %s", status_text(status));
}
