/* Asks one peer for the chunks of its files, and keeps a window of them in flight.
 *
 * The first chunk of a file tells its size, the size of the peer's chunks, and the revision before
 * it, which selects the next file.  Chunks are taken only in order.  After a loss or a refusal the
 * transfer goes back, and keeps fewer requests in flight. */
#include "replica/history/state.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "replica/time/api.h"

enum { UNWRITTEN_BYTES_MAX = 32 << 20, REFUSALS_MAX = 10 };

static bool has_answered(const struct undo_transfer *t)
{
    return t->total != 0;
}

static size_t memory_of(const struct fetched_chunk *fetched)
{
    return sizeof(*fetched) + fetched->chunk.bytes.len;
}

void undo__begin_transfer(struct replica *r, raft_id peer)
{
    struct undo_fetch *f = &r->undo->fetch;
    struct undo_transfer *t = &f->transfer;

    dkv_assert(undo__is_transfer_over(t));
    t->peer = peer;
    t->next = (struct fetch_position){.revision = f->gap.through};
    t->asked_max = UNDO_ASKED_MAX;
    t->total = t->chunk_bytes = 0;
    snapshot_window_init(&t->window, r->config.chunk_bytes);
}

void undo__stop_asking(struct undo_transfer *t)
{
    t->asked_count = 0;
    t->next.revision = 0;
}

void undo__free_chunks(struct undo_transfer *t, struct list *chunks)
{
    FOR_EACH (fetched_chunk, fetched, chunks, link) {
        t->unwritten_bytes -= memory_of(fetched);
        buf_fini(&fetched->chunk.bytes);
        free(fetched);
    }
    list_init(chunks);
}

bool undo__is_transfer_over(const struct undo_transfer *t)
{
    return t->asked_count == 0 && t->next.revision == 0 && t->unwritten_bytes == 0;
}

uint64_t undo__next_revision(const struct undo_transfer *t)
{
    if (!list_is_empty(&t->arrived))
        return container_of(t->arrived.next, const struct fetched_chunk, link)->revision;
    return t->asked_count > 0 ? t->asked[0].position.revision : t->next.revision;
}

void undo__take_arrived(struct undo_transfer *t, struct list *chunks_out)
{
    uint64_t revision = undo__next_revision(t);

    list_init(chunks_out);
    while (!list_is_empty(&t->arrived) && undo__next_revision(t) == revision)
        list_push(chunks_out, list_pop(&t->arrived));
}

/* --- requests --- */

/* A peer answers on its own connection, which may not be up yet after this node's start.  So the
 * first request for a file is repeated soon, and the wait grows for a link that is merely slow. */
static void await_answer(struct replica *r)
{
    enum { DOUBLINGS = 4 };
    struct undo_transfer *t = &r->undo->fetch.transfer;
    const struct fetch_request *oldest = &t->asked[0];
    uint64_t wait_us = UNDO_ANSWER_US;

    if (oldest->position.offset == 0 && !oldest->follows_others && t->timeouts < DOUBLINGS)
        wait_us >>= DOUBLINGS - t->timeouts;
    t->answer_due_us = r->now_us + wait_us + replica_extra_wait_us(r);
}

static size_t requests_max(const struct undo_transfer *t)
{
    if (!has_answered(t))
        return 1;
    return max_u64(1, min_u64(t->asked_max, t->window.bytes / t->chunk_bytes));
}

static bool has_room(const struct replica *r)
{
    const struct undo_transfer *t = &r->undo->fetch.transfer;
    uint64_t held = t->unwritten_bytes + t->asked_count * t->chunk_bytes;
    uint64_t held_max = r->config.unacknowledged_bytes_max;

    if (held_max == 0 || held_max > UNWRITTEN_BYTES_MAX)
        held_max = UNWRITTEN_BYTES_MAX;
    return t->asked_count < requests_max(t) && held < held_max;
}

/* With one chunk at a time, the transfer ends with its file, so that the peers share the load. */
static struct fetch_position position_after(const struct undo_fetch *f, struct fetch_position last)
{
    const struct undo_transfer *t = &f->transfer;

    if (t->chunk_bytes < t->total - last.offset)
        return (struct fetch_position){last.revision, last.offset + t->chunk_bytes};
    if (t->file.after > f->gap.after && requests_max(t) > 1)
        return (struct fetch_position){.revision = t->file.after};
    return (struct fetch_position){0};
}

bool undo__ask_more(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;
    struct undo_transfer *t = &f->transfer;

    while (t->next.revision != 0 && r->now_us >= f->due_us && has_room(r)) {
        buf_reset(&r->frame);
        buf_add_u64(&r->frame, ++t->ticket);
        buf_add_u64(&r->frame, f->gap.base);
        buf_add_u64(&r->frame, t->next.revision);
        buf_add_u64(&r->frame, t->next.offset);
        if (!replica__send(r, t->peer, FRAME_HISTORY_WANTED, &r->frame))
            return false;
        t->asked[t->asked_count] =
            (struct fetch_request){t->next, t->ticket, r->now_us, t->asked_count > 0};
        if (++t->asked_count == 1)
            await_answer(r);
        t->next = t->next.offset == 0 ? (struct fetch_position){0} : position_after(f, t->next);
    }
    return true;
}

static void go_back(struct undo_transfer *t, size_t asked_max)
{
    dkv_assert(t->asked_count > 0 && asked_max > 0);
    t->next = t->asked[0].position;
    t->asked_count = 0;
    t->asked_max = asked_max;
}

bool undo__is_peer_silent(struct replica *r)
{
    struct undo_transfer *t = &r->undo->fetch.transfer;

    if (t->asked_count == 0 || r->now_us < t->answer_due_us ||
        replica__may_be_answering(r, replica__peer(r, t->peer), t->answer_due_us))
        return false;
    /* An answer behind others may have found the peer's queue full. */
    if (t->asked[t->asked_count - 1].follows_others) {
        go_back(t, 1);
        return false;
    }
    t->timeouts++;
    return true;
}

/* --- answers --- */

/* The idle round trip comes from the small clock frames, because on a slow link the time for a chunk
 * is mostly its transmission, and would inflate the window. */
static void update_window(struct replica *r, const struct fetch_request *request, size_t len)
{
    struct undo_transfer *t = &r->undo->fetch.transfer;
    uint64_t idle_rtt_us = time__round_trip(r, t->peer).shortest_us;

    snapshot_window_update_whole(&t->window, len, r->now_us - request->asked_us, idle_rtt_us);
}

static void keep_chunk(struct undo_transfer *t, struct fetch_position position, struct decoder *d)
{
    struct fetched_chunk *fetched = xmalloc(sizeof(*fetched));

    *fetched = (struct fetched_chunk){
        .revision = position.revision,
        .chunk = {.file = t->file, .offset = position.offset, .total = t->total}};
    buf_add(&fetched->chunk.bytes, d->at, decoder_left(d));
    list_push(&t->arrived, &fetched->link);
    t->unwritten_bytes += memory_of(fetched);
}

static enum transfer_outcome take_chunk(struct replica *r, struct decoder *d)
{
    struct undo_fetch *f = &r->undo->fetch;
    struct undo_transfer *t = &f->transfer;
    const struct fetch_request request = t->asked[0];
    const struct fetch_position at = request.position;
    uint64_t after = decoder_u64(d), through = decoder_u64(d), total = decoder_u64(d);
    size_t len = decoder_left(d);

    if (d->failed || len == 0 || at.offset + len > total || after >= at.revision ||
        through < at.revision)
        return TRANSFER_INVALID;
    if (at.offset == 0) {
        t->file = (struct history_span){f->gap.base, after, through};
        t->total = total;
        t->chunk_bytes = len;
    }
    /* A compaction or a restart of the peer may have changed its file, or the size of its chunks. */
    if (after != t->file.after || through != t->file.through || total != t->total ||
        len != min_u64(t->chunk_bytes, total - at.offset))
        return TRANSFER_CHANGED;
    keep_chunk(t, at, d);
    update_window(r, &request, len);
    memmove(t->asked, t->asked + 1, --t->asked_count * sizeof(request));
    t->refusals = 0;
    if (t->asked_count > 0)
        await_answer(r);
    if (at.offset == 0)
        t->next = position_after(f, at);
    return TRANSFER_GOES_ON;
}

/* Retry a busy peer, because switching peers would discard the chunks already fetched. */
static enum transfer_outcome ask_again_later(struct replica *r)
{
    struct undo_fetch *f = &r->undo->fetch;
    struct undo_transfer *t = &f->transfer;

    if (t->asked[0].position.offset == 0 || ++t->refusals > REFUSALS_MAX)
        return TRANSFER_LATER;
    go_back(t, 1);
    f->due_us = r->now_us + r->config.heartbeat_us;
    return TRANSFER_GOES_ON;
}

enum transfer_outcome undo__take_answer(struct replica *r, raft_id from, const struct blob *payload)
{
    struct undo_transfer *t = &r->undo->fetch.transfer;
    struct decoder d = decoder_of(payload->bytes, payload->len);
    uint64_t ticket = decoder_u64(&d);
    uint8_t answer = decoder_u8(&d);
    size_t ahead = 0;

    while (ahead < t->asked_count && t->asked[ahead].ticket != ticket)
        ahead++;
    if (from != t->peer || ahead == t->asked_count)
        return TRANSFER_GOES_ON;
    if (ahead == 0 && answer == UNDO_CHUNK)
        return take_chunk(r, &d);
    if (ahead == 0)
        return answer == UNDO_LATER ? ask_again_later(r) : TRANSFER_LACKS;
    go_back(t, t->asked_count / 2);
    return TRANSFER_GOES_ON;
}
