/* A node with holes in its log asks all others for one entry after another.
 *
 * If nobody sends it, there are three ways on.  An entry that this node has applied is not needed any more, and the
 * log is cut behind it.  One that is committed comes with a snapshot.  One that no majority ever had is given up.
 * In every other case the node waits, because the entry may be an acknowledged write. */
#include "replica/repair/state.h"

#include "base/exit_codes.h"
#include "base/log.h"
#include "replica/apply.h"
#include "replica/client/api.h"

enum { PATIENCE_ELECTIONS = 5, TELL_US = 60 * 1000 * 1000 };

/* --- damage is found --- */

/* A log that was cut may only seem to have no other members. */
bool replica__has_nobody_to_ask(const struct replica *r)
{
    return r->peers_count == 1 && r->peers[0].member.id == r->config.self && !r->is_recovering;
}

static void stop_at(struct replica *r, raft_index index, const char *what_to_do)
{
    replica__fail(r, EXIT_CODE_DAMAGE, "the log is corrupted at entry %llu; %s",
                  (unsigned long long)index, what_to_do);
}

void replica__note_read(struct replica *r, const struct wal_read *read)
{
    raft_term term = raft_term_at(r->raft, read->first);

    if ((read->status != DKV_ECORRUPT && read->status != DKV_EIO) || term == 0)
        return;
    r->needs_turn = true;
    if (wal_note_hole(r->wal, read->first, term))
        return;
    if (read->first <= r->state.index)
        r->repair->log.forget = r->state.index;
    else
        stop_at(r, read->first,
                "very many others are corrupted too. Look at the disk, then start dkvd again");
}

static void note_count(struct replica *r, uint32_t count)
{
    struct repair *p = &r->repair->log;

    if (p->holes_count == 0)
        log_error("wal", "wal.damaged",
                  "entries of the log are corrupted, and are fetched from other nodes if needed; "
                  "look for errors of the disk",
                  LOG_U64("first_index", wal_hole_from(r->wal, 0)), LOG_U64("entries", count),
                  LOG_END);
    else if (count == 0)
        log_info("wal", "wal.repaired", "the log has no corrupted entries any more", LOG_END);
    if (p->holes_count == 0 || count < p->holes_count)
        p->since_us = p->next_us = r->now_us;
    if (count == 0)
        p->asked = 0;
    p->holes_count = count;
}

static void tell_raft(struct replica *r)
{
    struct repair *p = &r->repair->log;
    struct raft_event event = {.type = RAFT_DAMAGED};

    event.damaged.first = wal_hole_from(r->wal, p->settled + 1);
    event.damaged.last = event.damaged.first == 0 ? 0 : wal_hole_until(r->wal, UINT64_MAX);
    if (event.damaged.first == p->open_first && event.damaged.last == p->open_last)
        return;
    p->open_first = event.damaged.first;
    p->open_last = event.damaged.last;
    (void)replica__step(r, &event);
}

/* --- asking --- */

static bool have_all_answered(const struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].is_asked_for_entry && r->peers[i].repair_answer == REPAIR_NO_ANSWER)
            return false;
    }
    return true;
}

/* Asking again would put one more copy of a large entry on a thin line. */
static bool may_copy_be_arriving(const struct replica *r)
{
    const struct repair *p = &r->repair->log;

    if (p->asked == 0 || wal_hole_from(r->wal, p->asked) != p->asked)
        return false;
    for (const struct replica_peer *peer = r->peers; peer < r->peers + r->peers_count; peer++) {
        if (peer->is_asked_for_entry && peer->repair_answer == REPAIR_NO_ANSWER &&
            replica__may_be_answering(r, peer, p->since_us))
            return true;
    }
    return false;
}

/* After the last hole comes a pause, and then the first one again. */
static void ask_for_next(struct replica *r)
{
    struct repair *p = &r->repair->log;

    p->asked = wal_hole_from(r->wal, p->asked + 1);
    p->next_us = r->now_us + raft_patience_us(r->raft);
    if (p->asked == 0)
        return;
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, p->asked);
    buf_add_u64(&r->frame, raft_term_at(r->raft, p->asked));
    for (size_t i = 0; i < r->peers_count; i++) {
        struct replica_peer *peer = &r->peers[i];

        peer->repair_answer = REPAIR_NO_ANSWER;
        peer->is_asked_for_entry = peer->member.id != r->config.self &&
                                   replica__send(r, peer->member.id, FRAME_ENTRY_WANTED, &r->frame);
    }
}

/* Two entries of one index and term are the same entry (I-3), so any node's copy is good. */
static bool take_copy(struct replica *r, struct decoder *d, struct raft_entry *entry,
                      struct blob *payload)
{
    entry->type = decoder_u8(d);
    if (d->failed || entry->type < RAFT_ENTRY_DATA || entry->type > RAFT_ENTRY_NOOP)
        return false;
    entry->len = (uint32_t)decoder_left(d);
    if (entry->len > 0) {
        entry->data = decoder_bytes(d, entry->len);
        entry->owner = payload;
    }
    (void)wal_fill_hole(r->wal, entry);
    return true;
}

bool replica__on_entry(struct replica *r, const struct peer_frame *frame)
{
    struct raft_entry entry = {.owner = NULL};
    struct decoder d = frame_decoder(frame);
    uint8_t answer;

    entry.index = decoder_u64(&d);
    entry.term = decoder_u64(&d);
    answer = decoder_u8(&d);
    if (d.failed || answer < REPAIR_COPY || answer > REPAIR_DAMAGED ||
        (answer == REPAIR_COPY && !take_copy(r, &d, &entry, frame->payload)))
        return false;
    if (entry.index != r->repair->log.asked || entry.term != raft_term_at(r->raft, entry.index))
        return true;
    frame->sender->repair_answer = (enum repair_answer)answer;
    if (answer == REPAIR_COMPACTED && entry.index > r->repair->log.settled)
        r->repair->log.settled = entry.index;
    r->needs_turn = true;
    return true;
}

/* --- nobody sends it --- */

/* Every voter has answered, and those that may ever have had the entry are no majority. */
static bool was_never_committed(const struct replica *r)
{
    size_t holders = 0;

    for (size_t i = 0; i < r->peers_count; i++) {
        const struct replica_peer *peer = &r->peers[i];
        enum repair_answer answer =
            peer->member.id == r->config.self ? REPAIR_DAMAGED : peer->repair_answer;

        if (answer == REPAIR_COPY || answer == REPAIR_COMPACTED)
            return false;
        if (peer->member.is_learner && !r->members_are_joint)
            continue;
        if (answer == REPAIR_NO_ANSWER)
            return false;
        holders += answer == REPAIR_DAMAGED;
    }
    return 2 * holders <= r->voters_count;
}

/* A leader would replace the entry.  But this node votes for nobody who lacks it, and its vote may be needed.
 * Before the newest change of members another majority may have committed it. */
static void abandon_if_uncommitted(struct replica *r)
{
    struct raft_event event = {.type = RAFT_ABANDON, .index = r->repair->log.asked};
    bool hears_leader =
        raft_leader_contact_us(r->raft) + PATIENCE_ELECTIONS * raft_timeout_us(r->raft) > r->now_us;

    if (hears_leader || event.index <= r->repair->log.settled || event.index < r->members_index ||
        wal_hole_from(r->wal, event.index) != event.index || !was_never_committed(r) ||
        replica__step(r, &event) != DKV_OK)
        return;
    log_warn("wal", "wal.abandoned",
             "a corrupted entry never was on a majority of the nodes: the log is cut there",
             LOG_U64("index", event.index), LOG_END);
}

static void fetch_content(struct replica *r, raft_index least)
{
    struct raft_event event = {.type = RAFT_STATE_LOST};

    if (r->lacks_content || r->is_damaged || apply__is_busy(r) ||
        replica__step(r, &event) != DKV_OK)
        return;
    r->repair->log.content_least = least;
    replica__drop_pending(r, 0, RAFT_NUMBER_MAX);
    replica__refuse_reads(r);
    replica__lose_content(r, r->state.index, least);
}

static void tell_that_it_waits(struct replica *r, raft_index index)
{
    if (r->now_us < r->repair->log.reported_us)
        return;
    r->repair->log.reported_us = r->now_us + TELL_US;
    log_error("wal", "wal.waits_for_copy",
              "no node that runs has a copy of a corrupted entry, which may be an acknowledged "
              "write: start the nodes that are down, or see RECOVERY in dkvd(8)",
              LOG_U64("index", index), LOG_END);
}

static void go_on_without(struct replica *r)
{
    raft_index applied = wal_hole_until(r->wal, r->state.index);
    raft_index needed = wal_hole_from(r->wal, r->state.index + 1);
    bool has_source =
        needed <= r->repair->log.settled || (r->leader != 0 && r->role != RAFT_LEADER);

    r->repair->log.forget = max_u64(r->repair->log.forget, applied);
    if (needed == 0 || r->lacks_content)
        return;
    if (replica__has_nobody_to_ask(r))
        stop_at(r, needed, "copy the data directory, and run dkvd --recover-alone");
    else if (needed <= r->commit_index && has_source)
        fetch_content(r, wal_hole_until(r->wal, r->commit_index));
    else
        tell_that_it_waits(r, needed);
}

void replica__repair(struct replica *r)
{
    struct repair *p = &r->repair->log;
    uint32_t count = wal_holes_count(r->wal);
    bool is_overdue;

    if (count == 0 && p->holes_count == 0)
        return;
    note_count(r, count);
    tell_raft(r);
    if (count == 0 || r->is_stopping || wal_is_filling(r->wal) || may_copy_be_arriving(r))
        return;
    is_overdue = r->now_us >= p->since_us + PATIENCE_ELECTIONS * raft_patience_us(r->raft);
    if (is_overdue || (replica__has_nobody_to_ask(r) && p->open_last <= r->state.index))
        go_on_without(r);
    if (r->now_us < p->next_us && (p->asked == 0 || !have_all_answered(r)))
        return;
    if (is_overdue && p->asked != 0)
        abandon_if_uncommitted(r);
    ask_for_next(r);
}
