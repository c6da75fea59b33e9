/* Uploads the log. The backlog stays in the log's files, and only one segment is in memory. */
#include "replica/archive/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "replica/apply.h"
#include "replica/repair/api.h"

/* Each segment costs four requests in its life, so ticks and renewals wait. */
#define IDLE_US SECONDS(3600)

enum { READ_BYTES = 512 << 10 };

_Static_assert(OBJECT_BYTES / 4 * 5 + WAL_ENTRY_BYTES_MAX +
                       (PERIODS_MAX + 2) * sizeof(struct archive_stamp) <=
                   ARCHIVE_OBJECT_MAX,
               "the largest entry fits into a segment that is nearly full");

/* --- reading the log --- */

/* The margin takes what arrives after the size has made a segment due. */
static bool is_full(const struct replica *r)
{
    return r->archive->writer.segment.object.len >= (size_t)r->config.archive.object_bytes / 4 * 5;
}

static void finish(struct replica *r)
{
    const struct archive_backlog *backlog = &r->archive->backlog;
    struct archive_upload *s = &r->archive->writer.segment;

    s->phase = SEGMENT_READY;
    for (size_t i = 0; i < backlog->count && backlog->periods[i].stamp.index <= s->name.index;
         i++) {
        if (backlog->periods[i].stamp.index >= s->name.first)
            archive_add_stamp(&s->object, &backlog->periods[i].stamp);
    }
    if (s->name.index < s->name.first)
        segment__drop(r);
    archive__wake(r);
}

/* Returns whether the segment takes more. A RESTORE cannot be replayed without its file. */
static bool add_entries(struct replica *r, const struct wal_read *read)
{
    struct archive_writer *w = &r->archive->writer;

    for (uint32_t i = 0; i < read->count; i++) {
        const struct raft_entry *entry = &read->entries[i];

        dkv_assert(entry->index == w->segment.name.index + 1);
        if (replica__is_restore(entry)) {
            w->restore_index = entry->index;
            w->restore_us = archive_entry_trailer(entry).time_ms * 1000;
            w->is_chain_open = false;
            return false;
        }
        archive_add_entry(&w->segment.object, entry);
        w->segment.name.index = entry->index;
        if (is_full(r))
            return false;
    }
    return read->count > 0 && w->segment.name.index < read->last;
}

static void on_read(struct wal_read *read)
{
    struct archive_writer *w = container_of(read, struct archive_writer, segment.read);
    struct replica *r = w->replica;
    bool takes_more = add_entries(r, read);

    free(read->entries);
    blob_unref(read->payload);
    if (read->status == DKV_ECANCELED || atomic_load(&r->archive->is_cancelled))
        return;
    (void)replica__now(r);
    replica__note_read(r, read);
    if (read->status != DKV_OK)
        writer__fail(r, "the leader cannot read its log");
    if (takes_more) {
        read->first = w->segment.name.index + 1;
        wal_read(r->wal, read);
    } else {
        finish(r);
    }
}

static void begin(struct replica *r)
{
    struct archive_writer *w = &r->archive->writer;
    struct archive_upload *s = &w->segment;

    s->phase = SEGMENT_READING;
    s->name = writer__new_name(r, ARCHIVE_SEGMENT, r->archive->progress.index);
    s->name.first = s->name.index + 1;
    archive_object_begin(&s->object);
    s->read = (struct wal_read){
        .first = s->name.first, .last = w->target, .bytes_max = READ_BYTES, .done = on_read};
    wal_read(r->wal, &s->read);
}

static bool is_due(const struct replica *r)
{
    const struct archive_host *host = &r->config.archive;
    const struct archive_state *a = r->archive;
    raft_index archived = a->progress.index;
    uint64_t since_us;

    if (flush__index(r) > archived || a->writer.stop_index > archived ||
        r->state.base != a->writer.chain.base.state.base)
        return true;
    if (a->backlog.bytes >= host->object_bytes ||
        wal_bytes_after(r->wal, archived) > host->backlog_bytes_max / 2)
        return true;
    if (backlog__oldest_write(r, UINT64_MAX, &since_us))
        return r->now_us >= since_us + host->interval_us;
    return a->backlog.count > 0 && r->now_us >= a->backlog.periods[0].began_us + IDLE_US;
}

void segment__want_all(struct replica *r)
{
    r->archive->writer.target = r->state.index;
    backlog__close(r);
}

void segment__prepare(struct replica *r)
{
    struct archive_state *a = r->archive;
    struct archive_writer *w = &a->writer;
    raft_index taken = w->segment.phase == SEGMENT_NONE ? a->progress.index : w->segment.name.index;
    SCRATCH struct raft_status status;

    if (!w->is_chain_open || w->segment.phase == SEGMENT_READING)
        return;
    raft_status(r->raft, &status);
    if (status.compacted > taken) {
        writer__note_gap(r, "the log was compacted first, because of archive.backlog_max, a full "
                            "disk or a snapshot");
        return;
    }
    if (w->segment.phase != SEGMENT_NONE)
        return;
    if (w->target <= taken && is_due(r))
        segment__want_all(r);
    /* An entry can be applied before the local log has it. */
    if (w->target > status.durable || w->target > r->state.index)
        a->turn_us = 0;
    else if (w->target > taken)
        begin(r);
}

void segment__drop(struct replica *r)
{
    struct archive_upload *s = &r->archive->writer.segment;

    dkv_assert(s->phase != SEGMENT_READING);
    s->phase = SEGMENT_NONE;
    buf_fini(&s->object);
}

/* --- the upload --- */

static int upload(struct archive_writer *w)
{
    return archive_put(&w->bucket, &w->segment.name, &w->segment.object, &w->err);
}

static void on_uploaded(struct replica *r, int status)
{
    struct archive_writer *w = &r->archive->writer;
    struct archive_upload *s = &w->segment;

    if (status != DKV_OK) {
        writer__fail(r, w->err.text);
        return;
    }
    writer__succeed(r);
    w->chain.log_bytes += s->object.len;
    if (s->name.first == r->archive->progress.index + 1)
        writer__reach(r, s->name.index);
    segment__drop(r);
}

void segment__upload(struct replica *r)
{
    static const struct archive_task task = {upload, on_uploaded, .needs_claim = true};

    dkv_assert(r->archive->writer.segment.phase == SEGMENT_READY);
    writer__run(r, &task);
}
