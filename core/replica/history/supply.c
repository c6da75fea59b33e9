/* Answers a peer that has a gap in its history.  Nothing is kept between its requests. */
#include "replica/history/state.h"

#include "base/codec.h"
#include "kv/command.h"

/* A chunk must cross a slow link before the peer stops waiting for it. */
enum { CHUNK_BYTES_MAX = 512 << 10 };

static void answer(struct replica *r, const struct undo_export *e, enum undo_answer kind)
{
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, e->ticket);
    buf_add_u8(&r->frame, (uint8_t)kind);
    if (kind == UNDO_CHUNK) {
        buf_add_u64(&r->frame, e->chunk.file.after);
        buf_add_u64(&r->frame, e->chunk.file.through);
        buf_add_u64(&r->frame, e->chunk.total);
        buf_add(&r->frame, e->chunk.bytes.data, e->chunk.bytes.len);
    }
    (void)replica__send(r, e->peer, FRAME_HISTORY, &r->frame);
}

static void work(struct replica_job *job)
{
    struct undo_export *e = container_of(job, struct undo_export, job);
    const struct replica_config *config = &job->replica->config;
    size_t max = config->chunk_bytes < CHUNK_BYTES_MAX ? config->chunk_bytes : CHUNK_BYTES_MAX;

    e->status = history_disk_export(config->history_disk, &e->gap, max, &e->chunk);
}

static void done(struct replica_job *job)
{
    struct undo_export *e = container_of(job, struct undo_export, job);

    if (e->status == DKV_ENOENT || job->replica->differs)
        answer(job->replica, e, UNDO_NONE);
    else
        answer(job->replica, e, e->status == DKV_OK ? UNDO_CHUNK : UNDO_LATER);
    buf_fini(&e->chunk.bytes);
    e->peer = 0;
}

void undo__on_wanted(struct replica *r, raft_id from, const struct blob *payload)
{
    struct undo_export wanted = {.peer = from};
    struct decoder d = decoder_of(payload->bytes, payload->len);

    wanted.ticket = decoder_u64(&d);
    wanted.gap.base = decoder_u64(&d);
    wanted.gap.through = decoder_u64(&d);
    wanted.chunk.offset = decoder_u64(&d);
    if (d.failed || wanted.gap.through == 0) {
        r->frames_refused++;
        return;
    }
    /* Only members may have the data. */
    if (replica__peer(r, from) == NULL)
        return;
    /* Release 0.4 cannot read these files. */
    if (r->config.history_disk == NULL ||
        replica__peer(r, from)->entry_version == KV_COMMAND_VERSION_4) {
        answer(r, &wanted, UNDO_NONE);
        return;
    }
    for (size_t i = 0; i < UNDO_EXPORTS_MAX; i++) {
        if (r->undo->exports[i].peer == 0) {
            r->undo->exports[i] = wanted;
            replica__submit(r, ENV_QUEUE_HISTORY, &r->undo->exports[i].job, work, done);
            return;
        }
    }
    answer(r, &wanted, UNDO_LATER);
}
