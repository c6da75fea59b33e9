/* The follower's side of a snapshot's transfer: writes the chunks in order, and acknowledges their
 * arrival and their write.  The last acknowledgement comes when the whole file is verified and in
 * place.  Only the leader can begin a transfer, but it need not lead to the end. */
#include "replica/snapshot/state.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/site.h"
#include "kv/files/snapshot.h"
#include "replica/addon.h"
#include "replica/repair/api.h"

enum { TICK_MAX_US = 200 * 1000, SILENCE_MIN_US = 1000 * 1000 };

static void send_ack(struct replica *r, raft_id to, const struct relay_chunk_ack *ack)
{
    buf_reset(&r->frame);
    relay_chunk_ack_encode(&r->frame, ack);
    (void)replica__send(r, to, FRAME_SNAPSHOT_ACK, &r->frame);
}

static void acknowledge(struct replica *r, raft_id to, uint64_t term, raft_index index,
                        uint64_t offset, enum relay_refusal refused)
{
    struct relay_chunk_ack ack = {
        .term = term, .index = index, .offset = offset, .refused = refused};

    send_ack(r, to, &ack);
}

/* `chunk` has just arrived, or is NULL after a write. */
static void report_progress(struct replica *r, const struct relay_chunk *chunk)
{
    const struct snapshot_receiver *in = &r->snapshots->receiver;
    struct relay_chunk_ack ack = {.term = in->term,
                                  .index = in->what.index,
                                  .offset = min_u64(in->written, in->total - 1),
                                  .round = in->round,
                                  .received = in->queued};

    if (chunk != NULL) {
        ack.sent_us = chunk->sent_us;
        ack.has_gap = chunk->offset + chunk->len > in->queued;
    }
    send_ack(r, in->from, &ack);
}

/* Gives the number of their bytes. */
static uint64_t free_chunks(struct list *chunks)
{
    struct list *node;
    uint64_t bytes = 0;

    while ((node = list_pop(chunks)) != NULL) {
        struct snapshot_chunk *chunk = container_of(node, struct snapshot_chunk, link);

        bytes += chunk->len;
        blob_unref(chunk->payload);
        free(chunk);
    }
    return bytes;
}

static void drop_chunks(struct snapshot_receiver *in)
{
    (void)free_chunks(&in->chunks);
}

static void write_next(struct replica *r);

/* Remove the unusable file, since the disk may be full. */
static void discard(struct snapshot_receiver *in)
{
    struct fs *fs = in->job.replica->env->fs;

    file_close(in->file);
    in->file = NULL;
    (void)fs->ops->remove(fs, SNAPSHOT_RECV_TMP);
}

/* The file has run out of space although it seemed to fit. */
static void judge_failure(struct snapshot_receiver *in, uint64_t written_bytes)
{
    const struct replica *r = in->job.replica;

    if (snapshot__judge_install(r, &in->demand, &(struct dkv_error){0}) == SNAPSHOT_CANNOT_FIT)
        in->verdict = SNAPSHOT_CANNOT_FIT;
    else
        in->verdict = snapshot__judge_failure(r, in->demand.file_bytes, written_bytes);
}

static void write_work(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);
    struct fs *fs = in->job.replica->env->fs;
    uint64_t offset = in->batch_offset;

    in->status = DKV_OK;
    if (offset == 0) {
        discard(in);
        in->verdict = snapshot__judge_install(job->replica, &in->demand, &in->err);
        if (in->verdict != SNAPSHOT_FITS) {
            in->status = DKV_ENOSPC;
            return;
        }
        in->status =
            fs->ops->open(fs, SNAPSHOT_RECV_TMP, FS_WRITE | FS_CREATE | FS_BULK, &in->file);
    }
    FOR_EACH (snapshot_chunk, chunk, &in->batch, link) {
        if (in->status == DKV_OK)
            in->status = file_write_paced(in->file, chunk->data, chunk->len, offset, false);
        offset += chunk->len;
    }
    if (in->status == DKV_OK)
        return;
    (void)dkv_error_set(&in->err, in->status, "%s", status_text(in->status));
    judge_failure(in, in->batch_offset);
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
    /* Once the log is reset there is no way back, and a restore that fails costs the history. */
    in->demand.page_bytes = in->info->page_bytes;
    in->verdict = snapshot__judge_install(in->job.replica, &in->demand, &in->err);
    if (in->verdict == SNAPSHOT_CANNOT_FIT)
        return DKV_ENOSPC;
    status = snapshot__publish(fs, SNAPSHOT_RECV_TMP, &in->what, in->keep_from);
    if (status != DKV_OK)
        return dkv_error_set(&in->err, status, "put it in place: %s", status_text(status));
    return DKV_OK;
}

static void finish_work(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);

    in->verdict = SNAPSHOT_FITS;
    in->status = finish_file(in);
    if (in->status == DKV_ENOSPC && in->verdict != SNAPSHOT_CANNOT_FIT)
        judge_failure(in, in->demand.file_bytes);
    if (in->status != DKV_OK)
        discard(in);
}

static void give_up(struct replica *r, enum relay_refusal refusal, const char *why)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    log_warn("snapshot", "snapshot.receive_failed", "failed to receive snapshot",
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
    in->completed = in->what.index;
    in->what.index = 0;
    free(members);
}

/* The history goes only if the whole installation can then succeed. */
static void make_space_or_warn(struct replica *r)
{
    if (r->snapshots->receiver.verdict == SNAPSHOT_FITS_WITHOUT_HISTORY)
        (void)hooks__free_space(r);
    else
        r->snapshots->receiver.refused_us = r->now_us;
}

static void finish_done(struct replica_job *job)
{
    struct snapshot_receiver *in = container_of(job, struct snapshot_receiver, job);
    struct replica *r = job->replica;

    in->is_finishing = false;
    if (in->what.index == 0 || in->status == DKV_ECANCELED)
        return;
    in->unfit_total = in->verdict == SNAPSHOT_CANNOT_FIT ? in->total : 0;
    in->unfit_page_bytes = in->demand.page_bytes;
    if (in->status == DKV_ENOSPC)
        make_space_or_warn(r);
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
    uint64_t len = free_chunks(&in->batch);

    if (in->is_restarted) {
        in->is_restarted = false; /* the batch was of a transfer that is over */
        write_next(r);
        return;
    }
    if (in->status == DKV_ENOSPC)
        make_space_or_warn(r);
    if (in->status != DKV_OK) {
        give_up(r, RELAY_REFUSED, in->err.text);
        return;
    }
    in->written += len;
    dkv_assert(in->written <= in->queued);
    site_pass("receive.chunk_written");
    report_progress(r, NULL);
    write_next(r);
}

static void write_next(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    if (in->job.is_busy || in->what.index == 0)
        return;
    if (in->written == in->total) {
        in->is_finishing = true;
        if (in->info == NULL)
            in->info = xmalloc(sizeof(*in->info));
        in->keep_from = r->snapshots->startable;
        in->demand = snapshot__demand(r);
        snapshot__abandon_file(r);
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &in->job, finish_work, finish_done);
        return;
    }
    if (list_is_empty(&in->chunks))
        return;
    /* A batch may be large and may sync, so it must not hold up the short jobs. */
    list_splice(&in->batch, &in->chunks);
    in->batch_offset = in->written;
    if (in->batch_offset == 0)
        in->demand = snapshot__demand(r);
    replica__submit(r, ENV_QUEUE_SNAPSHOTS, &in->job, write_work, write_done);
}

static void begin(struct replica *r, raft_id from, const struct relay_chunk *chunk)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    log_info("snapshot", "snapshot.receiving", "receiving snapshot from leader",
             LOG_U64("index", chunk->index), LOG_U64("bytes", chunk->total), LOG_END);
    snapshot__abandon_file(r);
    drop_chunks(in);
    in->is_restarted = in->job.is_busy;
    in->from = from;
    in->what = (struct snapshot_file){chunk->index, chunk->snapshot_term};
    in->total = chunk->total;
    in->queued = in->written = in->age_us = in->completed = in->refused_us = 0;
}

static bool is_from_leader(struct replica *r, raft_id from, const struct relay_chunk *chunk)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT_CHUNK};

    event.snapshot.from = from;
    event.snapshot.term = chunk->term;
    event.snapshot.snapshot_index = chunk->index;
    event.snapshot.snapshot_term = chunk->snapshot_term;
    event.snapshot.has_stepped_down = chunk->has_stepped_down;
    return replica__step(r, &event) == DKV_OK;
}

/* Chunks vary in size, so one that is sent again may overlap the end of what has arrived. */
static void queue_chunk(struct snapshot_receiver *in, struct blob *payload,
                        const struct relay_chunk *chunk)
{
    uint64_t end = chunk->offset + chunk->len;
    struct snapshot_chunk *c;

    if (chunk->offset > in->queued || end <= in->queued ||
        in->queued - in->written >= SNAPSHOT_UNWRITTEN_MAX)
        return;
    c = xmalloc(sizeof(*c));
    *c = (struct snapshot_chunk){.payload = blob_ref(payload),
                                 .data = chunk->data + (in->queued - chunk->offset),
                                 .len = (uint32_t)(end - in->queued)};
    list_push(&in->chunks, &c->link);
    in->queued = end;
}

/* Else a file would be received that Raft can only refuse, and that is newer than any other. */
static bool is_possible(const struct relay_chunk *chunk)
{
    return chunk->len > 0 && chunk->total <= SNAPSHOT_BYTES_MAX && chunk->index > 0 &&
           chunk->index <= RAFT_SNAPSHOT_INDEX_MAX && chunk->snapshot_term > 0 &&
           chunk->snapshot_term <= chunk->term;
}

/* Another refusal would only bring another offer, while silence brings short probes. */
static bool still_lacks_space(const struct replica *r, const struct relay_chunk *chunk)
{
    const struct snapshots *s = r->snapshots;

    return s->receiver.refused_us != 0 && r->now_us < s->receiver.refused_us + SNAPSHOT_RETRY_US &&
           s->fit.is_measured &&
           (chunk->total > s->fit.disk.available_bytes || snapshot__cannot_install(r));
}

/* False if the chunk neither continues the transfer nor begins another. */
static bool admit_chunk(struct replica *r, raft_id from, const struct relay_chunk *chunk)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    bool is_able = !r->config.is_volatile && !r->is_stopping && r->snapshots->install.index == 0;
    bool is_leader = is_able && is_from_leader(r, from, chunk);
    bool is_same_source = in->from == from && in->total == chunk->total;
    bool continues = is_same_source && in->what.index == chunk->index;

    /* The last acknowledgement is still on its way, or was lost. */
    if (is_same_source && in->completed == chunk->index && chunk->offset > 0) {
        acknowledge(r, from, chunk->term, chunk->index, chunk->total, RELAY_NOT_REFUSED);
        return false;
    }
    if (!is_able || (!is_leader && !continues)) {
        acknowledge(r, from, chunk->term, chunk->index, 0, RELAY_REFUSED);
        return false;
    }
    if (!continues) {
        if (in->is_finishing || (in->is_restarted && in->job.is_busy))
            return false; /* A job of an older transfer is under way, and the chunk comes again. */
        if (still_lacks_space(r, chunk))
            return false;
        begin(r, from, chunk);
    }
    if (is_leader)
        in->term = chunk->term;
    return true;
}

bool replica__on_chunk(struct replica *r, const struct peer_frame *frame)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    struct relay_chunk chunk;

    if (relay_chunk_decode(frame->payload->bytes, frame->payload->len, &chunk) != DKV_OK ||
        !is_possible(&chunk))
        return false;
    if (!admit_chunk(r, frame->from, &chunk))
        return true;
    in->round = chunk.round;
    in->silence_us = 0;
    queue_chunk(in, frame->payload, &chunk);
    report_progress(r, &chunk);
    write_next(r);
    return true;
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

/* Another node would begin at zero, so the patience grows with what would be lost. */
bool snapshot__has_live_source(const struct replica *r)
{
    const struct snapshot_receiver *in = &r->snapshots->receiver;
    uint64_t patience_us = SILENCE_MIN_US + 2 * raft_timeout_us(r->raft) + in->age_us / 4;

    return in->what.index != 0 &&
           (in->queued == in->total || in->silence_us < min_u64(patience_us, SNAPSHOT_GIVE_UP_US));
}

void snapshot__receiver_tick(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;
    uint64_t passed_us = min_u64(r->now_us - in->ticked_us, TICK_MAX_US);

    in->ticked_us = r->now_us;
    if (in->what.index == 0)
        return;
    in->age_us += passed_us;
    in->silence_us += passed_us;
    /* A leader with a longer log has made the file needless. */
    if (r->state.index >= in->what.index && !replica__lacks_valid_state(r) &&
        (in->from != r->leader || !snapshot__has_live_source(r)))
        (void)snapshot__drop_transfer(r, UINT64_MAX);
}

void snapshot__receiver_fini(struct replica *r)
{
    struct snapshot_receiver *in = &r->snapshots->receiver;

    drop_chunks(in);
    (void)free_chunks(&in->batch);
    file_close(in->file);
}
