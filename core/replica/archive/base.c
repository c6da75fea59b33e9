/* Makes a base. It is saved locally first, because a storage may give up a view that a slow bucket
 * keeps open. Then come its parts, its `done`, and a verdict that reads all of it back. */
#include "replica/archive/state.h"

#include <stdio.h>

#include "archive/time_search.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"
#include "replica/space.h"

/* Less log than so many full segments never causes a base. */
enum { LOG_OBJECTS_MIN = 64, RETRY_DOUBLINGS_MAX = 9 };

bool archive__has_base_file(const struct replica *r, raft_index *index_out)
{
    const struct archive_new_base *b = &r->archive->writer.base;

    *index_out = b->began_index;
    return b->phase == BASE_SAVING || b->phase == BASE_UPLOADING;
}

void base__drop(struct replica *r)
{
    struct archive_new_base *b = &r->archive->writer.base;

    if (b->phase == BASE_SAVING && !backup__cancel_copy(r))
        return;
    if (b->phase == BASE_SAVING || b->phase == BASE_UPLOADING)
        archive__remove_file(r, BASE_PATH);
    b->phase = BASE_NONE;
}

static void give_up(struct replica *r, const char *why)
{
    struct archive_new_base *b = &r->archive->writer.base;

    base__drop(r);
    r->archive->failures++;
    r->archive->writer.wants_base = true;
    b->retry_us = r->now_us + (SECONDS(1) << b->failures);
    if (b->failures < RETRY_DOUBLINGS_MAX)
        b->failures++;
    (void)snprintf(b->error, sizeof(b->error), "make a base backup: %.370s", why);
    log_error("snapshot", "archive.base_failed",
              "a base backup has failed; another one is made later", LOG_STR("err", why), LOG_END);
}

/* The local file must not hold the room that the storage needs until an outage ends. */
void base__note_outage(struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;

    if (w->task == NULL && w->base.phase == BASE_UPLOADING && r->refuses_values != NULL)
        give_up(r, "the leader's storage is full, and uploads fail");
}

/* --- saving --- */

static bool is_due(const struct replica *r)
{
    const struct archive_host *host = &r->config.archive;
    const struct archive_writer *w = &r->archive->writer;
    const struct archive_chain *chain = &w->chain;
    uint64_t now_us, base_us = chain->base.time_us;

    if (r->now_us < w->base.retry_us || replica__is_full(r))
        return false;
    /* In an outage the last segment waits, and a base would be outdated before its upload. */
    if (!w->is_chain_open)
        return w->segment.phase == SEGMENT_NONE;
    if (r->is_stopping || r->role != RAFT_LEADER ||
        (w->failures > 0 && w->segment.phase != SEGMENT_NONE))
        return false;
    if (w->wants_base || (chain->log_bytes > chain->base.bytes &&
                          chain->log_bytes > (uint64_t)LOG_OBJECTS_MIN * host->object_bytes))
        return true;
    /* No time before that of a base can be extracted with it. */
    if (r->state.index > chain->done.index &&
        kv_time_steps_back(archive_base_since_us(&chain->base) / 1000, r->state.time_ms))
        return true;
    /* A base from a clock that was far ahead must not put off all later ones. */
    now_us = time__wall_us(r);
    return r->state.index > chain->done.index &&
           (now_us > base_us ? now_us - base_us : base_us - now_us) >= host->base_interval_us;
}

static void begin_upload(struct replica *r, const struct backup_copy *copy)
{
    const struct cluster_identity *identity = replica_identity(r);
    const struct cluster_origin *origin = identity__origin(r);
    struct archive_new_base *b = &r->archive->writer.base;
    uint64_t part_bytes = r->config.archive.object_bytes;

    b->phase = BASE_UPLOADING;
    b->part = 0;
    b->is_bad = false;
    b->done = writer__new_name(r, ARCHIVE_DONE, copy->state.index);
    b->record = (struct archive_base){.state = copy->state,
                                      .time_us = copy->time_us,
                                      .parts = (copy->bytes + part_bytes - 1) / part_bytes,
                                      .bytes = copy->bytes,
                                      .began_us = identity->forked_us != 0 ? identity->forked_us
                                                                           : identity->founded_us,
                                      .parent_index = origin->parent_index};
    if (origin->branch != 0)
        b->record.began_us = SECONDS(origin->branch >> 32);
    memcpy(b->record.parent.bytes, origin->parent, sizeof(origin->parent));
}

void base__prepare(struct replica *r)
{
    struct archive_writer *w = &r->archive->writer;
    struct archive_new_base *b = &w->base;

    if (b->phase == BASE_NONE && is_due(r)) {
        b->phase = BASE_SAVING;
        b->began_index = r->state.index;
        w->wants_base = false;
        backup__begin_copy(r, BASE_PATH);
    }
    if (b->phase == BASE_SAVING) {
        struct backup_copy copy;
        struct dkv_error err;
        int status = backup__poll_copy(r, &copy, &err);

        if (status == DKV_PENDING)
            r->archive->turn_us = 0;
        else if (status == DKV_OK)
            begin_upload(r, &copy);
        else
            give_up(r, err.text);
    }
    if (b->phase != BASE_UPLOADING)
        return;
    if (w->task == NULL && replica__is_full(r))
        give_up(r, "the leader's disk is full");
    else if (w->target < b->done.index)
        segment__want_all(r);
}

/* Returns whether the task has succeeded. */
static bool note_outcome(struct replica *r, int status)
{
    struct archive_writer *w = &r->archive->writer;

    if (w->base.is_bad)
        give_up(r, w->err.text);
    else if (status != DKV_OK)
        writer__fail(r, w->err.text);
    else
        writer__succeed(r);
    return status == DKV_OK;
}

/* --- the parts --- */

static int read_part(struct archive_writer *w, struct buf *to)
{
    uint64_t part_bytes = w->replica->config.archive.object_bytes;
    uint64_t offset = w->base.part * part_bytes, left = w->base.record.bytes - offset;
    size_t len = (size_t)(left < part_bytes ? left : part_bytes), end = to->len + len;
    int status = file_read_path(w->replica->env->fs, BASE_PATH, offset, len, to, &w->err);

    if (status == DKV_OK && to->len != end)
        return dkv_error_set(&w->err, DKV_EIO, "%s was truncated", BASE_PATH);
    return status;
}

static int put_part(struct archive_writer *w)
{
    struct archive_name name = archive_part_name(&w->base.done, w->base.part);
    struct buf *object = &w->bucket.object;

    archive_object_begin(object);
    w->base.is_bad = read_part(w, object) != DKV_OK;
    return w->base.is_bad ? DKV_EIO : archive_put(&w->bucket, &name, object, &w->err);
}

static void on_part_put(struct replica *r, int status)
{
    if (note_outcome(r, status))
        r->archive->writer.base.part++;
}

/* --- done --- */

static int put_done(struct archive_writer *w)
{
    archive_object_begin(&w->bucket.object);
    archive_add_base(&w->bucket.object, &w->base.record);
    return archive_put(&w->bucket, &w->base.done, &w->bucket.object, &w->err);
}

static void on_done_put(struct replica *r, int status)
{
    struct archive_writer *w = &r->archive->writer;
    struct archive_new_base *b = &w->base;
    raft_index end = r->archive->progress.index;

    if (!note_outcome(r, status))
        return;
    w->chain = (struct archive_chain){.done = b->done, .base = b->record};
    if (b->done.index > end) {
        end = b->done.index;
        w->is_chain_open = true;
        w->restore_index = 0;
    }
    writer__reach(r, end);
    archive__remove_file(r, BASE_PATH);
    b->phase = BASE_VERIFYING;
    r->archive->inquiry.due_us = 0;
    r->archive->inquiry.reread_us = 0;
    b->error[0] = '\0';
    log_info("snapshot", "archive.base", "the archive has a new base backup",
             LOG_U64("revision", kv_state_revision(&b->record.state)),
             LOG_U64("bytes", b->record.bytes), LOG_END);
}

void base__note_verdict(struct replica *r, const char *why)
{
    struct archive_new_base *b = &r->archive->writer.base;

    if (b->phase == BASE_NONE && why != NULL)
        r->archive->writer.wants_base = true;
    if (b->phase != BASE_VERIFYING)
        return;
    if (why != NULL) {
        give_up(r, why);
        return;
    }
    b->failures = 0;
    base__drop(r);
    retention__begin(r);
}

/* The next writer goes on after the newest base, so `done` waits for the log before it. */
bool base__has_task(const struct replica *r)
{
    const struct archive_writer *w = &r->archive->writer;
    const struct archive_new_base *b = &w->base;

    if (b->phase != BASE_UPLOADING)
        return false;
    return b->part < b->record.parts || r->archive->progress.index >= b->done.index ||
           (!w->is_chain_open && w->segment.phase == SEGMENT_NONE);
}

void base__run_task(struct replica *r)
{
    static const struct archive_task part_task = {.work = put_part, .done = on_part_put};
    static const struct archive_task done_task = {put_done, on_done_put, .needs_claim = true};
    struct archive_writer *w = &r->archive->writer;
    struct archive_new_base *b = &w->base;

    dkv_assert(base__has_task(r));
    if (b->part < b->record.parts) {
        writer__run(r, &part_task);
    } else {
        /* A repeated put must have the same content. */
        if (b->record.restore_index == 0 && w->restore_index != 0 &&
            w->restore_index <= b->done.index) {
            b->record.restore_index = w->restore_index;
            b->record.restore_us = w->restore_us;
        }
        writer__run(r, &done_task);
    }
}
