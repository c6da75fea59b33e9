/* The follower's side of a snapshot's transfer: writes the chunks in order and acknowledges what is
 * written.  The last acknowledgement comes when the whole file is verified and in place. */
#include "replica/snapshot/state.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/site.h"
#include "kv/files/snapshot.h"
#include "replica/addon.h"
#include "replica/repair/api.h"

static void acknowledge(struct replica *r, raft_id to, uint64_t term, raft_index index,
                        uint64_t offset, enum relay_refusal refused)
{
    struct relay_chunk_ack ack = {
        .term = term, .index = index, .offset = offset, .refused = refused};

    buf_reset(&r->frame);
    relay_chunk_ack_encode(&r->frame, &ack);
    (void)replica__send(r, to, FRAME_SNAPSHOT_ACK, &r->frame);
}

static void chunk_free(struct snapshot_chunk *chunk)
{
    blob_unref(chunk->payload);
    free(chunk);
}

static void drop_chunks(struct snapshot_receiver *in)
{
    struct list *node;

    while ((node = list_pop(&in->chunks)) != NULL)
        chunk_free(container_of(node, struct snapshot_chunk, link));
}

static void write_next(struct replica *r);

/* What cannot be used takes no space, which may be what it failed for. */
static void discard(struct snapshot_receiver *in)
{
    struct fs *fs = in->job.replica->env->fs;

    file_close(in->file);
    in->file = NULL;
    (void)fs->ops->remove(fs, SNAPSHOT_RECV_TMP);
}

static void write_work(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);
    struct fs *fs = in->job.replica->env->fs;

    in->status = DKV_OK;
    if (in->chunk_offset == 0) {
        discard(in);
        in->status = fs->ops->open(fs, SNAPSHOT_RECV_TMP, FS_WRITE | FS_CREATE, &in->file);
    }
    if (in->status == DKV_OK)
        in->status =
            file_write_paced(in->file, in->chunk->data, in->chunk->len, in->chunk_offset, false);
    if (in->status != DKV_OK)
        discard(in);
}

/* Everything is checked before anything is replaced. */
static int finish_file(struct snapshot_receiver *in)
{
    struct fs *fs = in->job.replica->env->fs;
    int status = fs->ops->sync(in->file);

    file_close(in->file);
    in->file = NULL;
    if (status != DKV_OK)
        return dkv_error_set(&in->err, status, "sync: %s", status_text(status));
    status = kv_snapshot_verify(fs, SNAPSHOT_RECV_TMP, in->info,
                                snapshot__stop_flag(in->job.replica), &in->err);
    if (status != DKV_OK)
        return status;
    if (in->info->index != in->what.index || in->info->term != in->what.term)
        return dkv_error_set(&in->err, DKV_ECORRUPT, "it is not the one that was announced");
    site_pass("receive.verified");
    status = snapshot__publish(fs, SNAPSHOT_RECV_TMP, &in->what, in->keep_from);
    if (status != DKV_OK)
        return dkv_error_set(&in->err, status, "put it in place: %s", status_text(status));
    return DKV_OK;
}

static void finish_work(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);

    in->status = finish_file(in);
    if (in->status != DKV_OK)
        discard(in);
}

static void give_up(struct replica *r, enum relay_refusal refusal, const char *why)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    log_warn("snapshot", "snapshot.receive_failed", "a snapshot could not be received",
             LOG_STR("err", why), LOG_U64("index", in->what.index), LOG_END);
    acknowledge(r, in->from, in->term, in->what.index, 0, refusal);
    drop_chunks(in);
    in->what.index = 0;
}

static void tell_raft(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    struct raft_members *members = xmalloc(sizeof(*members));
    struct raft_event event = {.type = RAFT_SNAPSHOT_RECEIVED};
    struct raft_status status;
    int answer;

    if (raft_members_decode(in->info->members, in->info->members_len, members) != DKV_OK ||
        memcmp(in->info->cluster_id, r->config.cluster_id, sizeof(in->info->cluster_id)) != 0) {
        give_up(r, RELAY_REFUSED, "its members cannot be read, or it is another cluster's");
        free(members);
        return;
    }
    event.snapshot.from = in->from;
    event.snapshot.term = in->term;
    event.snapshot.snapshot_index = in->what.index;
    event.snapshot.snapshot_term = in->what.term;
    event.snapshot.members = members;
    site_pass("receive.published");
    snapshot__note_newest(r, &in->what);
    answer = replica__step(r, &event);
    raft_status(r->raft, &status);
    if (answer == RAFT_ESTALE && in->what.index >= status.compacted &&
        raft_term_at(r->raft, in->what.index) == in->what.term)
        replica__rebuild_from(r, in->what.index, in->what.term);
    if (in->what.index <= status.durable && raft_term_at(r->raft, in->what.index) == in->what.term)
        snapshot__note_startable(r, in->what.index);
    acknowledge(r, in->from, in->term, in->what.index, in->total, RELAY_NOT_REFUSED);
    in->what.index = 0;
    free(members);
}

static void finish_done(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);
    struct replica *r = job->replica;

    in->is_finishing = false;
    if (in->what.index == 0 || in->status == DKV_ECANCELED)
        return;
    if (in->status == DKV_ENOSPC)
        (void)hooks__free_space(r);
    if (in->status != DKV_OK) {
        give_up(r, in->status == DKV_ECORRUPT ? RELAY_DAMAGED : RELAY_REFUSED, in->err.text);
        return;
    }
    tell_raft(r);
}

static void write_done(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);
    struct replica *r = job->replica;
    uint32_t len = in->chunk->len;

    chunk_free(in->chunk);
    in->chunk = NULL;
    if (in->is_restarted) {
        in->is_restarted = false; /* the chunk was of a transfer that is over */
        write_next(r);
        return;
    }
    if (in->status == DKV_ENOSPC)
        (void)hooks__free_space(r);
    if (in->status != DKV_OK) {
        give_up(r, RELAY_REFUSED, status_text(in->status));
        return;
    }
    in->written += len;
    site_pass("receive.chunk_written");
    if (in->written < in->total)
        acknowledge(r, in->from, in->term, in->what.index, in->written, RELAY_NOT_REFUSED);
    write_next(r);
}

static void write_next(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    struct list *node;

    if (in->job.is_busy || in->what.index == 0)
        return;
    if (in->written == in->total) {
        in->is_finishing = true;
        if (in->info == NULL)
            in->info = xmalloc(sizeof(*in->info));
        in->keep_from = r->snapshots->startable;
        snapshot__abandon_file(r);
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &in->job, finish_work, finish_done);
        return;
    }
    node = list_pop(&in->chunks);
    if (node == NULL)
        return;
    in->chunk = container_of(node, struct snapshot_chunk, link);
    in->chunk_offset = in->written;
    replica__submit(r, ENV_QUEUE_BACKGROUND, &in->job, write_work, write_done);
}

static void begin(struct replica *r, raft_id from, const struct relay_chunk *chunk)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    log_info("snapshot", "snapshot.receiving", "receiving a snapshot from the leader",
             LOG_U64("index", chunk->index), LOG_U64("bytes", chunk->total), LOG_END);
    drop_chunks(in);
    in->is_restarted = in->job.is_busy;
    in->from = from;
    in->what = (struct snapshot_file){chunk->index, chunk->snapshot_term};
    in->total = chunk->total;
    in->queued = in->written = 0;
}

static bool raft_wants(struct replica *r, raft_id from, const struct relay_chunk *chunk)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT_CHUNK};

    event.snapshot.from = from;
    event.snapshot.term = chunk->term;
    event.snapshot.snapshot_index = chunk->index;
    event.snapshot.snapshot_term = chunk->snapshot_term;
    return replica__step(r, &event) == DKV_OK;
}

static void queue_chunk(struct snapshot_receiver *in, struct blob *payload,
                        const struct relay_chunk *chunk)
{
    struct snapshot_chunk *c = xmalloc(sizeof(*c));

    *c = (struct snapshot_chunk){
        .payload = blob_ref(payload), .data = chunk->data, .len = chunk->len};
    list_push(&in->chunks, &c->link);
    in->queued += chunk->len;
}

/* Else a file would be received that Raft can only refuse, and that is newer than any other. */
static bool is_possible(const struct relay_chunk *chunk)
{
    return chunk->len > 0 && chunk->total <= SNAPSHOT_BYTES_MAX && chunk->index > 0 &&
           chunk->index <= RAFT_SNAPSHOT_INDEX_MAX && chunk->snapshot_term > 0 &&
           chunk->snapshot_term <= chunk->term;
}

void replica__on_chunk(struct replica *r, const struct peer_frame *frame)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    struct relay_chunk chunk;
    uint64_t window = (uint64_t)SNAPSHOT_WINDOW_CHUNKS * 2 * r->config.chunk_bytes;

    if (relay_chunk_decode(frame->payload->bytes, frame->payload->len, &chunk) != DKV_OK ||
        !is_possible(&chunk)) {
        r->frames_refused++;
        return;
    }
    if (r->config.is_volatile || r->is_stopping || r->snapshots->install.index != 0 ||
        !raft_wants(r, frame->from, &chunk)) {
        acknowledge(r, frame->from, chunk.term, chunk.index, 0, RELAY_REFUSED);
        return;
    }
    if (in->is_finishing) {
        /* The check of a large file can take longer than the leader waits for a sign of life. */
        if (in->what.index == chunk.index && in->from == frame->from && in->term == chunk.term)
            acknowledge(r, in->from, in->term, chunk.index, in->chunk_offset, RELAY_NOT_REFUSED);
        return;
    }
    if (in->what.index != chunk.index || in->from != frame->from || in->total != chunk.total) {
        if (in->is_restarted && in->job.is_busy)
            return; /* one write of an older transfer is still under way; the chunk comes again */
        begin(r, frame->from, &chunk);
    }
    in->term = chunk.term;
    if (chunk.offset == in->queued && in->queued - in->written < window)
        queue_chunk(in, frame->payload, &chunk);
    else
        acknowledge(r, frame->from, chunk.term, chunk.index, in->written, RELAY_NOT_REFUSED);
    write_next(r);
}

static void drop_work(struct replica_job *job)
{
    discard(container_of(job, struct snapshot_receiver, job));
}

static void drop_done(struct replica_job *job)
{
    container_of(job, struct snapshot_receiver, job)->is_restarted = false;
    write_next(job->replica);
}

bool snapshot__drop_transfer(struct replica *r, raft_index least)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    if (in->job.is_busy)
        return false;
    if (in->what.index >= least && in->written > 0)
        return true;
    drop_chunks(in);
    in->what.index = 0;
    if (in->file == NULL)
        return true;
    replica__submit(r, ENV_QUEUE_BACKGROUND, &in->job, drop_work, drop_done);
    return false;
}

void snapshot__receiver_fini(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    drop_chunks(in);
    if (in->chunk != NULL)
        chunk_free(in->chunk);
    file_close(in->file);
}
