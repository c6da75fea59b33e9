/* Fetches the newest gap of the history from its end backwards, one chunk at a time.  The gap is
 * given up when every member has said that it lacks it, or none has supplied anything for a while.
 *
 * Each start asks for what is older than the oldest file, which mostly no member has.  Clients would
 * wait for nothing, so for that gap a member that is down only gets the time to connect.  Members
 * that have not answered are asked again later. */
#include "replica/history/state.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/log.h"
#include "kv/command.h"

enum { RETRY_US = 1000 * 1000, ANSWER_US = 5 * 1000 * 1000 };
enum { CONNECT_US = 2 * 1000 * 1000, PATIENCE_US = 60 * 1000 * 1000 };

static bool may_supply(const struct replica *r, const struct replica_peer *peer)
{
    const struct undo_fetch *f = &r->undo->fetch;

    /* Older versions have no files, and would not answer. */
    if (peer->member.id == r->config.self ||
        (peer->entry_version != 0 && peer->entry_version < KV_COMMAND_VERSION_4))
        return false;
    for (size_t i = 0; i < f->lacking_count; i++) {
        if (f->lacking[i] == peer->member.id)
            return false;
    }
    return true;
}

static bool has_supplier(const struct replica *r, bool counts_absent)
{
    for (const struct replica_peer *p = r->peers; p < r->peers + r->peers_count; p++) {
        if (may_supply(r, p) && (counts_absent || replica__can_reach(r, p->member.id)))
            return true;
    }
    return false;
}

bool undo__can_retry(const struct replica *r)
{
    return r->undo->fetch.is_postponed && !r->undo->fetch.has_gap && has_supplier(r, false);
}

static bool is_hopeless(const struct replica *r)
{
    const struct undo_fetch *f = &r->undo->fetch;
    struct history_reach reach;
    bool awaits_absent;

    if (r->now_us >= f->progress_us + PATIENCE_US + replica_extra_wait_us(r))
        return true;
    reach = history_get_reach(r->config.history);
    awaits_absent = f->gap.after > reach.floor ||
                    r->now_us < f->progress_us + CONNECT_US + replica_extra_wait_us(r);
    return !has_supplier(r, awaits_absent);
}

static raft_id choose_peer(struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[r->undo->fetch.turn++ % r->peers_count];

        if (may_supply(r, peer) && r->config.ops->is_reachable(r->config.ctx, peer->member.id))
            return peer->member.id;
    }
    return 0;
}

/* The next request is for the beginning of a file, and goes to the next peer. */
static void start_over(struct replica *r, uint64_t in_us)
{
    struct undo_fetch *f = &r->undo->fetch;

    f->phase = FETCH_IDLE;
    f->due_us = r->now_us + in_us;
    f->chunk.offset = 0;
    buf_fini(&f->chunk.bytes);
}

static void rule_out_peer(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;

    if (f->lacking_count < MEMBERS_MAX)
        f->lacking[f->lacking_count++] = f->peer;
    start_over(r, 0);
}

/* A peer answers on its own connection, which may not be up yet after this node's start.  So the
 * first request for a file is repeated soon, and the wait grows for a link that is merely slow. */
static uint64_t answer_us(const struct undo_fetch *f)
{
    enum { DOUBLINGS = 4 };

    if (f->chunk.offset != 0 || f->timeouts >= DOUBLINGS)
        return ANSWER_US;
    return (uint64_t)ANSWER_US >> (DOUBLINGS - f->timeouts);
}

static void ask(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;

    if (f->chunk.offset == 0)
        f->peer = choose_peer(r);
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, ++f->ticket);
    buf_add_u64(&r->frame, f->gap.base);
    buf_add_u64(&r->frame, f->gap.through);
    buf_add_u64(&r->frame, f->chunk.offset);
    f->phase = FETCH_ASKED;
    f->due_us = r->now_us + answer_us(f) + replica_extra_wait_us(r);
    if (f->peer == 0 || !replica__send(r, f->peer, FRAME_HISTORY_WANTED, &r->frame))
        start_over(r, r->config.heartbeat_us);
}

static void give_up(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;

    f->phase = FETCH_HOPELESS;
    f->is_postponed = has_supplier(r, true);
    f->retry_us = has_supplier(r, false) ? r->now_us + PATIENCE_US : 0;
}

void undo__fetch(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;

    if (!f->has_gap || f->phase >= FETCH_RECEIVED)
        return;
    /* A node that is cut off or behind may not even know the members, so it gives nothing up. */
    if (r->leader == 0 || r->state.term != r->term || r->is_damaged || r->is_stopping) {
        f->progress_us = r->now_us;
        return;
    }
    if (r->now_us < f->due_us)
        return;
    if (f->phase == FETCH_ASKED) {
        if (replica__may_be_answering(r, replica__peer(r, f->peer), f->due_us))
            return;
        f->timeouts++;
        start_over(r, 0);
    }
    if (is_hopeless(r))
        give_up(r);
    else
        ask(r);
}

static void take_chunk(struct replica *r, struct decoder *d)
{
    struct undo_fetch *f = &r->undo->fetch;
    uint64_t after = decoder_u64(d), through = decoder_u64(d), total = decoder_u64(d);
    size_t len = decoder_left(d);

    if (d->failed || len == 0 || f->chunk.offset + len > total || after >= f->gap.through ||
        through < f->gap.through) {
        r->frames_refused++;
        rule_out_peer(r);
        return;
    }
    /* A compaction or a restart of the peer may have replaced its file. */
    if (f->chunk.offset != 0 && (after != f->chunk.file.after || through != f->chunk.file.through ||
                                 total != f->chunk.total)) {
        start_over(r, 0);
        return;
    }
    f->chunk.file = (struct history_span){f->gap.base, after, through};
    f->chunk.total = total;
    buf_reset(&f->chunk.bytes);
    buf_add(&f->chunk.bytes, d->at, len);
    f->phase = FETCH_RECEIVED;
}

void undo__on_chunk(struct replica *r, raft_id from, const struct blob *payload)
{
    const struct undo_fetch *f = &r->undo->fetch;
    uint8_t answer;
    struct decoder d = decoder_of(payload->bytes, payload->len);

    if (f->phase != FETCH_ASKED || from != f->peer || decoder_u64(&d) != f->ticket)
        return;
    answer = decoder_u8(&d);
    if (answer == UNDO_CHUNK)
        take_chunk(r, &d);
    else if (answer == UNDO_LATER)
        start_over(r, r->config.heartbeat_us);
    else
        rule_out_peer(r);
    r->needs_turn = true;
}

static void take_import(struct replica *r, int status)
{
    struct undo_fetch *f = &r->undo->fetch;
    const struct replica_peer *peer = replica__peer(r, f->peer);

    if (status == DKV_PENDING) {
        f->chunk.offset += f->chunk.bytes.len;
        f->phase = FETCH_IDLE;
        f->due_us = f->progress_us = r->now_us;
    } else if (status == DKV_OK || status == DKV_ECANCELED) {
        start_over(r, 0);
    } else if (status == DKV_EUNAVAIL) {
        start_over(r, RETRY_US);
    } else {
        log_warn("storage", "history.fetch_failed",
                 "a member's file of the history cannot be used; the next member is asked",
                 LOG_STR("peer", peer == NULL ? "" : peer->member.name),
                 LOG_STR("err", status_text(status)), LOG_END);
        rule_out_peer(r);
    }
}

void undo__take_result(struct replica *r, const struct undo_job *job)
{
    struct undo_fetch *f = &r->undo->fetch;

    if (job->phase == FETCH_RECEIVED)
        take_import(r, job->import_status);
    if (job->phase == FETCH_HOPELESS)
        start_over(r, 0);
    if (job->phase == FETCH_RECEIVED && job->import_status == DKV_OK && !job->has_gap)
        log_info("storage", "history.fetched", "fetched missing history from peers", LOG_END);
    if (job->has_gap && f->has_gap && job->gap.base == f->gap.base &&
        job->gap.through == f->gap.through)
        return;
    if (job->has_gap)
        f->lacking_count = 0;
    else
        f->timeouts = 0;
    f->has_gap = job->has_gap;
    f->gap = job->gap;
    f->progress_us = r->now_us;
    /* Readers wait while the gap is open, so a member that has been silent gets little time. */
    if (job->reopens_gap && f->retry_us != 0)
        f->progress_us -= PATIENCE_US - ANSWER_US;
    start_over(r, 0);
}
