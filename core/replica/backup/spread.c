/* The file on its way from the coordinator to each other member, one chunk at a time.
 *
 *   FRAME_RESTORE_CHUNK  u64 id | u64 size of the file | u64 offset | bytes
 *   FRAME_RESTORE_ACK    outcome (frames.c) | u64 bytes that are stored
 *   FRAME_RESTORE_DROP   u64 id
 *
 * A member acknowledges the whole size only when the file is verified and synced. From then on it
 * gets empty chunks at the end, which keep the file from expiring.
 *
 * A late chunk may still be on a thin line, so an empty one follows it.  Only if the answer to that
 * shows a loss is it sent again.  Chunks grow while they are acknowledged in time. */
#include "replica/backup/state.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/file.h"

enum { CHUNK_BYTES_MIN = 64 << 10 };

/* --- the coordinator --- */

static struct backup_target *find_target(struct backup_coordinator *c, raft_id id)
{
    for (size_t i = 0; i < c->targets_count; i++) {
        if (c->targets[i].id == id)
            return &c->targets[i];
    }
    return NULL;
}

void spread__begin(struct replica *r)
{
    struct backup_coordinator *c = &r->backup->coordinator;

    dkv_assert(c->targets_count == 0 && c->info.bytes > 0);
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self)
            c->targets[c->targets_count++] = (struct backup_target){.id = r->peers[i].member.id,
                                                                    .progress_us = r->now_us,
                                                                    .chunk_bytes = CHUNK_BYTES_MIN,
                                                                    .is_due = true};
    }
}

static void send_chunk(struct replica *r, struct backup_target *target, uint64_t offset,
                       struct dkv_slice bytes)
{
    const struct backup_coordinator *c = &r->backup->coordinator;

    buf_reset(&r->frame);
    buf_add_u64(&r->frame, c->id);
    buf_add_u64(&r->frame, c->info.bytes);
    buf_add_u64(&r->frame, offset);
    buf_add(&r->frame, bytes.data, bytes.len);
    (void)replica__send(r, target->id, FRAME_RESTORE_CHUNK, &r->frame);
    target->sent_us = r->now_us;
    target->is_polled = bytes.len == 0;
}

static void read_chunk(struct replica_job *job)
{
    struct backup_chunk_reader *c = container_of(job, struct backup_chunk_reader, job);
    const struct replica *r = job->replica;
    char path[STAGE_PATH_MAX];

    folder__staged_path(c->id, path);
    buf_reset(&c->chunk);
    c->status = file_read_path(r->env->fs, path, c->offset, c->len, &c->chunk, NULL);
}

static void on_chunk_read(struct replica_job *job)
{
    struct backup_chunk_reader *reader = container_of(job, struct backup_chunk_reader, job);
    struct replica *r = job->replica;
    struct backup_coordinator *c = &r->backup->coordinator;

    if (c->phase != RESTORE_SPREAD || c->id != reader->id)
        return;
    if (reader->status != DKV_OK || reader->chunk.len == 0)
        upload__end(r, BACKUP_EFAILED, "the file cannot be read back from node.data_dir");
    else
        send_chunk(r, find_target(c, reader->to), reader->offset,
                   (struct dkv_slice){reader->chunk.data, reader->chunk.len});
}

static void serve(struct replica *r, struct backup_target *target)
{
    struct backup_chunk_reader *reader = &r->backup->chunks;
    struct backup_coordinator *c = &r->backup->coordinator;

    if (target->refusal.status != DKV_OK ||
        (!target->is_due && r->now_us < target->sent_us + REPEAT_US))
        return;
    if (target->acked == c->info.bytes || !target->is_due) {
        target->is_due = false;
        target->chunk_bytes = CHUNK_BYTES_MIN;
        send_chunk(r, target, target->acked, (struct dkv_slice){NULL, 0});
    } else if (c->phase == RESTORE_SPREAD && !reader->job.is_busy) {
        target->is_due = target->is_polled = false;
        target->sent_us = r->now_us;
        c->next_target = (size_t)(target - c->targets) + 1;
        reader->id = c->id;
        reader->to = target->id;
        reader->offset = target->acked;
        reader->len = (size_t)min_u64(target->chunk_bytes, r->config.chunk_bytes);
        target->chunk_bytes = 2 * reader->len;
        replica__submit(r, ENV_QUEUE_BACKGROUND, &reader->job, read_chunk, on_chunk_read);
    }
}

void spread__turn(struct replica *r)
{
    struct backup_coordinator *c = &r->backup->coordinator;
    struct backup_staged *own = staged__find(r, c->id);
    size_t first = c->next_target;

    if (own != NULL)
        own->used_us = r->now_us;
    for (size_t i = 0; i < c->targets_count; i++)
        serve(r, &c->targets[(first + i) % c->targets_count]);
}

bool spread__is_over(struct replica *r)
{
    const struct backup_coordinator *c = &r->backup->coordinator;

    for (size_t i = 0; i < c->targets_count; i++) {
        const struct backup_target *t = &c->targets[i];

        if (t->acked < c->info.bytes && t->refusal.status == DKV_OK &&
            r->now_us < t->progress_us + backup__silence_us(r) && replica__can_reach(r, t->id))
            return false;
    }
    return true;
}

void spread__list_holders(struct replica *r, struct backup_order *order)
{
    const struct backup_coordinator *c = &r->backup->coordinator;

    order->holders_count = 0;
    order->holders[order->holders_count++] = r->config.self;
    for (size_t i = 0; i < c->targets_count && order->holders_count < MEMBERS_MAX; i++) {
        const struct backup_target *t = &c->targets[i];

        if (t->acked == c->info.bytes && r->now_us < t->progress_us + backup__silence_us(r))
            order->holders[order->holders_count++] = t->id;
    }
}

void spread__drop(struct replica *r)
{
    const struct backup_coordinator *c = &r->backup->coordinator;

    buf_reset(&r->frame);
    buf_add_u64(&r->frame, c->id);
    for (size_t i = 0; i < c->targets_count; i++)
        (void)replica__send(r, c->targets[i].id, FRAME_RESTORE_DROP, &r->frame);
}

bool spread__on_ack(struct replica *r, const struct peer_frame *frame)
{
    struct backup_coordinator *c = &r->backup->coordinator;
    struct backup_target *target = find_target(c, frame->from);
    struct backup_outcome outcome;
    uint64_t stored;
    bool is_valid;
    struct decoder d = frame_decoder(frame);

    if (!backup__wake(r))
        return true;
    is_valid = frames__take_outcome(&d, &outcome);
    stored = decoder_u64(&d);
    if (!is_valid || d.failed)
        return false;
    if (c->phase < RESTORE_SPREAD || c->id != outcome.id || target == NULL ||
        stored > c->info.bytes)
        return true;
    if (outcome.status != DKV_OK) {
        target->refusal = outcome;
        target->acked = 0;
        return true;
    }
    if (stored > target->acked || stored == c->info.bytes)
        target->progress_us = r->now_us;
    target->is_due = target->is_due ||
                     ((stored != target->acked || target->is_polled) && stored < c->info.bytes);
    target->acked = stored;
    return true;
}

/* --- the other members --- */

static void acknowledge(struct replica *r, raft_id to, uint64_t id, uint64_t stored, int status,
                        const char *why)
{
    struct backup_outcome outcome = {.id = id, .status = status};

    (void)snprintf(outcome.why, sizeof(outcome.why), "%.299s", why);
    buf_reset(&r->frame);
    frames__add_outcome(&r->frame, &outcome);
    buf_add_u64(&r->frame, stored);
    (void)replica__send(r, to, FRAME_RESTORE_ACK, &r->frame);
}

void spread__on_stored(struct replica *r)
{
    const struct backup_stage *s = &r->backup->stage;

    acknowledge(r, s->from, s->id, s->written, s->status, s->status == DKV_OK ? "" : s->err.text);
}

static void receive(struct replica *r, raft_id from, uint64_t id, uint64_t size, uint64_t offset,
                    struct dkv_slice bytes)
{
    struct backup_stage *s = &r->backup->stage;
    const char *why = "";
    int status = s->id != id && offset == 0 ? stage__begin(r, id, from, &why) : DKV_OK;

    if (s->id != id) {
        acknowledge(r, from, id, 0, status, why);
        return;
    }
    if (s->from != from || s->job.is_busy || s->is_unwanted)
        return;
    s->active_us = r->now_us;
    if (offset != s->written || bytes.len == 0) {
        acknowledge(r, from, id, s->written, DKV_OK, "");
        return;
    }
    buf_set(&s->piece, bytes);
    stage__store(r, offset + bytes.len == size);
}

bool spread__on_chunk(struct replica *r, const struct peer_frame *frame)
{
    struct backup_staged *staged;
    uint64_t id, size, offset;
    struct decoder d = frame_decoder(frame);

    if (!backup__wake(r))
        return true;
    id = decoder_u64(&d);
    size = decoder_u64(&d);
    offset = decoder_u64(&d);
    if (d.failed || id == 0 || offset > size || decoder_left(&d) > size - offset)
        return false;
    staged = staged__find(r, id);
    if (staged__outcome(r, id) != NULL || (staged != NULL && staged->is_dropped)) {
        acknowledge(r, frame->from, id, 0, BACKUP_EREFUSED, "that restore has ended");
    } else if (staged != NULL) {
        staged->used_us = r->now_us;
        acknowledge(r, frame->from, id, size, DKV_OK, "");
    } else {
        receive(r, frame->from, id, size, offset, (struct dkv_slice){d.at, decoder_left(&d)});
    }
    return true;
}

bool spread__on_drop(struct replica *r, const struct peer_frame *frame)
{
    const struct backup_coordinator *c = &r->backup->coordinator;
    uint64_t id;
    struct decoder d = frame_decoder(frame);

    if (!backup__wake(r))
        return true;
    id = decoder_u64(&d);
    if (id == 0 || (c->phase != RESTORE_NONE && c->id == id))
        return false;
    staged__end(r, id, BACKUP_EREFUSED, "the coordinator has given up");
    return true;
}
