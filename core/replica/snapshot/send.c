/* The leader's side of a snapshot's transfer: reads a file and keeps a few chunks in flight.  Lost
 * chunks are sent again from the last acknowledgement. */
#include "replica/snapshot/state.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "base/mem.h"
#include "replica/repair/api.h"

enum { RESEND_US = 1000 * 1000, GIVE_UP_US = 60 * 1000 * 1000 };

static void report(struct replica *r, raft_id peer, raft_index index, bool ok)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT_SENT};

    event.sent.peer = peer;
    event.sent.index = index;
    event.sent.ok = ok;
    (void)replica__step(r, &event);
}

static void sender_free(struct snapshot_sender *s)
{
    struct replica_peer *peer = replica__peer(s->replica, s->peer);

    if (peer != NULL && peer->sender == s)
        peer->sender = NULL;
    file_close(s->file);
    buf_fini(&s->chunk);
    free(s);
}

/* Raft hears of the end, unless it asked for it. */
static void sender_end(struct snapshot_sender *s, bool ok, bool tell)
{
    struct replica_peer *peer = replica__peer(s->replica, s->peer);

    if (tell)
        report(s->replica, s->peer, s->what.index, ok);
    if (peer != NULL && peer->sender == s)
        peer->sender = NULL;
    s->is_over = true;
    if (!s->job.is_busy)
        sender_free(s);
}

static void read_work(struct replica_job *job)
{
    struct snapshot_sender *s = container_of(job, struct snapshot_sender, job);
    struct fs *fs = s->replica->env->fs;
    char path[SNAPSHOT_PATH_MAX];

    s->status = DKV_OK;
    if (s->file == NULL) {
        snapshot__path(path, &s->what);
        s->status = fs->ops->open(fs, path, FS_READ | FS_BULK, &s->file);
    }
    if (s->status == DKV_OK && s->file_bytes == 0)
        s->status = fs->ops->size(s->file, &s->file_bytes);
    buf_reset(&s->chunk);
    if (s->status == DKV_OK)
        s->status = file_read(s->file, s->sent, s->replica->config.chunk_bytes, &s->chunk);
    if (s->status == DKV_OK && s->chunk.len == 0)
        s->status = DKV_EIO;
}

static void read_next(struct snapshot_sender *s);

static bool send_chunk(struct snapshot_sender *s)
{
    struct replica *r = s->replica;
    struct relay_chunk chunk = {.term = r->term,
                                .index = s->what.index,
                                .snapshot_term = s->what.term,
                                .offset = s->sent,
                                .total = s->total,
                                .data = s->chunk.data,
                                .len = (uint32_t)s->chunk.len};

    buf_reset(&r->frame);
    relay_chunk_encode(&r->frame, &chunk);
    if (r->role != RAFT_LEADER || !replica__send(r, s->peer, FRAME_SNAPSHOT_CHUNK, &r->frame))
        return false;
    s->sent += s->chunk.len;
    return true;
}

static void read_dropped(struct env_job *job)
{
    sender_free(container_of(job, struct snapshot_sender, job.queued));
}

static void give_up_file(struct snapshot_sender *s)
{
    log_error("snapshot", "snapshot.read_failed", "a snapshot file cannot be read",
              LOG_STR("err", status_text(s->status)), LOG_END);
    if (s->status != DKV_EUNAVAIL) /* descriptors that are short pass */
        snapshot__distrust(s->replica, &s->what);
    sender_end(s, false, true);
}

static void read_done(struct replica_job *job)
{
    struct snapshot_sender *s = container_of(job, struct snapshot_sender, job);

    if (s->is_over) {
        sender_free(s);
        return;
    }
    if (s->status != DKV_OK) {
        give_up_file(s);
        return;
    }
    s->total = s->file_bytes;
    if (send_chunk(s))
        read_next(s); /* else a tick tries again: the peer is away, or its queue full */
}

static void read_next(struct snapshot_sender *s)
{
    uint64_t window = (uint64_t)SNAPSHOT_WINDOW_CHUNKS * s->replica->config.chunk_bytes;

    if (s->job.is_busy || s->what.index == 0 || (s->total > 0 && s->sent == s->total) ||
        s->sent - s->acked >= window ||
        !replica__may_share(s->replica, s->what.index, s->started_us))
        return;
    replica__submit(s->replica, ENV_QUEUE_BACKGROUND, &s->job, read_work, read_done);
}

static void start(struct snapshot_sender *s, const struct snapshot_file *file)
{
    struct raft_event event = {.type = RAFT_SNAPSHOT_STARTED};
    struct replica *r = s->replica;

    s->what = *file;
    s->started_us = s->progress_us = r->now_us;
    event.sent.peer = s->peer;
    event.sent.index = file->index;
    log_info("snapshot", "snapshot.sending", "sending a snapshot to a follower",
             LOG_STR("peer", replica__peer(r, s->peer)->member.name), LOG_U64("index", file->index),
             LOG_END);
    (void)replica__step(r, &event);
    replica__ask_witnesses(r);
    read_next(s);
}

static void start_or_wait(struct replica *r, struct snapshot_sender *s)
{
    struct snapshots *all = r->snapshots;

    if (all->newest.index > 0 && all->newest.index >= s->least && !all->newest_is_bad)
        start(s, &all->newest);
    else
        all->file_wanted = true;
}

void replica__send_snapshot(struct replica *r, raft_id to, raft_index least)
{
    struct replica_peer *peer = replica__peer(r, to);
    struct snapshot_sender *s;
    struct raft_status status;

    if (peer == NULL) {
        report(r, to, 0, false);
        return;
    }
    replica__stop_snapshot(r, to); /* Raft has forgotten the one before */
    s = xcalloc(1, sizeof(*s));
    s->replica = r;
    s->peer = to;
    s->started_us = r->now_us;
    s->job.queued.drop = read_dropped;
    peer->sender = s;
    raft_status(r->raft, &status);
    s->least = least > status.compacted ? least : status.compacted;
    start_or_wait(r, s);
}

void snapshot__start_waiting(struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        struct snapshot_sender *s = r->peers[i].sender;

        if (s != NULL && s->what.index == 0)
            start_or_wait(r, s);
    }
}

void replica__stop_snapshot(struct replica *r, raft_id to)
{
    struct replica_peer *peer = replica__peer(r, to);

    if (peer != NULL && peer->sender != NULL)
        sender_end(peer->sender, false, false);
}

void snapshot__stop_for_removed(struct replica *r, const struct raft_members *members)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (raft_members_find(members, r->peers[i].member.id) == NULL)
            replica__stop_snapshot(r, r->peers[i].member.id);
    }
}

void replica__on_chunk_ack(struct replica *r, const struct peer_frame *frame)
{
    struct replica_peer *peer = replica__peer(r, frame->from);
    struct relay_chunk_ack ack;
    struct snapshot_sender *s;

    if (peer == NULL ||
        relay_chunk_ack_decode(frame->payload->bytes, frame->payload->len, &ack) != DKV_OK) {
        r->frames_refused++;
        return;
    }
    s = peer->sender;
    if (s == NULL || ack.index != s->what.index || ack.term != r->term || ack.offset > s->total)
        return;
    if (s->total == 0)
        return; /* of an earlier transfer: nothing was sent yet */
    s->progress_us = r->now_us;
    if (ack.refused == RELAY_DAMAGED) {
        log_error("snapshot", "snapshot.damaged", "a follower finds the snapshot corrupted",
                  LOG_STR("peer", peer->member.name), LOG_U64("index", ack.index), LOG_END);
        snapshot__distrust(r, &s->what);
    }
    if (ack.refused != RELAY_NOT_REFUSED) {
        sender_end(s, false, true);
        return;
    }
    if (ack.offset == s->total) {
        sender_end(s, true, true);
        return;
    }
    if (ack.offset < s->acked && !s->job.is_busy)
        s->sent = ack.offset; /* the receiver began again */
    s->acked = ack.offset;
    if (s->sent < s->acked && !s->job.is_busy)
        s->sent = s->acked;
    read_next(s);
}

/* When all was sent, the follower may need a while to check the file. */
static bool is_time_to_resend(const struct replica *r, const struct snapshot_sender *s)
{
    if (s->sent != s->total)
        return r->now_us > s->progress_us + RESEND_US;
    return r->now_us > s->progress_us + 5 * RESEND_US && r->now_us > s->resent_us + 2 * RESEND_US;
}

static void sender_tick(struct replica *r, struct snapshot_sender *s)
{
    if (r->role != RAFT_LEADER) { /* Raft does not know of those that a peer has asked for */
        sender_end(s, false, false);
        return;
    }
    if (s->what.index == 0 || s->job.is_busy)
        return;
    if (r->now_us > s->progress_us + GIVE_UP_US) {
        sender_end(s, false, true);
        return;
    }
    if (is_time_to_resend(r, s)) {
        s->sent = s->acked;
        s->resent_us = r->now_us;
    }
    read_next(s);
}

void snapshot__tick(struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].sender != NULL)
            sender_tick(r, r->peers[i].sender);
    }
}

bool snapshot__progress(const struct replica_peer *peer, uint64_t *sent_out, uint64_t *total_out,
                        uint64_t *started_us_out)
{
    const struct snapshot_sender *s = peer->sender;

    if (s == NULL || s->total == 0)
        return false;
    *sent_out = s->acked;
    *total_out = s->total;
    *started_us_out = s->started_us;
    return true;
}

void snapshot__senders_fini(struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].sender != NULL)
            sender_free(r->peers[i].sender); /* The jobs' threads are gone by now. */
    }
}
