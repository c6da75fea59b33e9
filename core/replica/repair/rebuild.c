/* Content that was lost while the log and the vote are whole: the storage was damaged and set aside, its
 * folder is gone, or the former backend cannot be read.
 *
 * What the log still has is applied again.  If it begins later, the leader is asked for a snapshot that
 * lies in this node's log.  The node votes, stores entries and acknowledges them meanwhile, for which it
 * needs no content; it answers no reads, and if it is elected it hands over. */
#include "replica/repair/state.h"

#include "base/codec.h"
#include "base/log.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"

enum {
    ASK_US = 2 * 1000 * 1000,
    GIVE_WAY_US = 1000 * 1000,
    RETRY_US = 1000 * 1000,
    TELL_US = 60 * 1000 * 1000
};

void replica__lose_content(struct replica *r, raft_index storage_index, raft_index log_begins)
{
    log_warn("storage", "storage.lacks_content",
             "the storage is empty or too old, and the log does not go back that far: the data is "
             "fetched from another node, and this one answers no reads until then",
             LOG_U64("storage_index", storage_index), LOG_U64("log_begins_after", log_begins),
             LOG_END);
    apply__content_replaced(r, NULL);
}

static bool has_content(const struct replica_peer *peer)
{
    bool has_said = peer->has_space || peer->is_full;

    return has_said && !peer->lacks_content;
}

void replica__rebuild_later(struct replica *r, const struct snapshot_file *file)
{
    apply__content_replaced(r, NULL);
    replica__rebuild_from(r, file->index, file->term);
}

static bool has_intact_content(const struct heir_candidate *c)
{
    return has_content(c->peer) && status__can_take_over(c);
}

static bool has_damaged_content(const struct heir_candidate *c)
{
    return c->peer->has_damage && status__can_take_over(c);
}

/* Others may just not have said yet what they have. */
static void tell_that_nobody_has_it(struct replica *r)
{
    if (r->now_us < r->leader_since_us + 10 * raft_timeout_us(r->raft) ||
        r->now_us < r->repair->reported_nobody_us)
        return;
    r->repair->reported_nobody_us = r->now_us + TELL_US;
    if (r->config.storage_is_away && r->config.storage_has_changed) {
        log_warn("storage", "storage.change_pending",
                 "nothing can be read or written until the change of backend is complete",
                 LOG_STR("err", r->trouble), LOG_END);
        return;
    }
    if (r->config.storage_is_away) { /* nothing is lost, so there is nothing to recover */
        log_error(
            "storage", "storage.nobody_answers",
            "nothing can be read or written: the storage of this leader does not answer, and no "
            "other node that runs has one that does.  All goes on when one of them is back",
            LOG_STR("err", r->trouble), LOG_END);
        return;
    }
    log_error("storage", "storage.nobody_has_content",
              "nothing can be read or written: the storage of this leader is corrupted or gone, "
              "and no other node that runs has both its storage and the newest log.  Start the "
              "nodes that are down; if that does not help, see RECOVERY in dkvd(8)",
              LOG_END);
}

/* To who has it: two without content would hand over to each other for ever.  Who has none is glad of
 * damaged content too, if there is no other: a snapshot of it is checked before it is used. */
static void give_way(struct replica *r)
{
    const struct replica_peer *to;

    if (r->now_us < r->repair->give_way_us)
        return;
    to = replica__find_heir(r, has_intact_content);
    if (to == NULL && r->lacks_content)
        to = replica__find_heir(r, has_damaged_content);
    if (to == NULL) {
        tell_that_nobody_has_it(r);
        return;
    }
    r->repair->give_way_us = r->now_us + GIVE_WAY_US;
    log_info("storage", "storage.gives_way", "a leader without data transfers leadership",
             LOG_STR("to", to->member.name), LOG_END);
    (void)replica__transfer_leadership(r, to);
}

/* Again and again: a transfer that has begun may have ended with its leader, and a leader that sends one
 * already does not begin another. */
void replica__ask_for_content(struct replica *r)
{
    struct repair_state *s = r->repair;
    struct raft_status status;

    if (r->leader == 0 || r->now_us < s->wanted_us || snapshot__is_receiving(r))
        return;
    raft_status(r->raft, &status);
    buf_reset(&r->frame);
    buf_add_u64(&r->frame,
                status.compacted > s->log.content_least ? status.compacted : s->log.content_least);
    (void)replica__send(r, r->leader, FRAME_SNAPSHOT_WANTED, &r->frame);
    s->wanted_us = r->now_us + ASK_US;
}

bool replica__on_snapshot_wanted(struct replica *r, const struct peer_frame *frame)
{
    struct decoder d = frame_decoder(frame);
    raft_index least = decoder_u64(&d);

    if (d.failed)
        return false;
    if (r->role == RAFT_LEADER && !r->lacks_content && least <= r->state.index &&
        frame->sender->sender == NULL)
        replica__send_snapshot(r, frame->from, least);
    return true;
}

/* --- the way back --- */

static void restored(struct apply_job *job)
{
    struct replica *r = job->owner;
    struct repair_state *s = r->repair;
    struct raft_event event = {.type = RAFT_RESTORED, .index = s->content.index};

    if (job->status == DKV_ECANCELED)
        return; /* the node stops; its next start does it */
    s->is_rebuilding = false;
    (void)replica__now(r);
    if (job->status == KV_EDAMAGED) {
        replica_storage_damaged(r, "the restore of a snapshot found a corrupted page");
        return;
    }
    if (job->status != DKV_OK) {
        log_error("storage", "storage.rebuild_failed",
                  "the data cannot be brought back; it is tried again",
                  LOG_STR("err", job->err.text), LOG_END);
        r->storage_is_full = job->status == DKV_ENOSPC;
        s->wanted_us = r->now_us + RETRY_US;
        if (replica__may_pass(job->status))
            return; /* the file is good */
        snapshot__distrust(r, &s->content);
        s->content.index = 0;
        return;
    }
    if (r->is_restoring)
        return; /* another snapshot is replacing the log, and brings all of it */
    apply__content_replaced(r, &job->state);
    s->content.index = 0;
    log_info("storage", "storage.rebuilt", "storage rebuilt; replaying the log",
             LOG_U64("index", event.index), LOG_U64("keys", r->state.keys), LOG_END);
    (void)replica__step(r, &event);
    replica__release_barriers(r);
}

void replica__rebuild_from(struct replica *r, raft_index index, raft_term term)
{
    if ((!r->lacks_content && !r->is_damaged) || r->repair->is_rebuilding ||
        index < r->repair->log.content_least)
        return;
    if (r->differs && !r->repair->begins_anew)
        r->repair->replacement = index;
    r->repair->content = (struct snapshot_file){index, term};
    r->repair->wanted_us = 0;
}

/* The storage must never be ahead of the log on the disk, so it waits for that. */
static void restore(struct replica *r)
{
    struct repair_state *s = r->repair;
    struct raft_status status;

    raft_status(r->raft, &status);
    if (s->content.index > status.durable || r->now_us < s->wanted_us)
        return;
    snapshot__note_startable(r, s->content.index);
    s->is_rebuilding = true;
    snapshot__restore(r, &s->content, &s->content_job, restored);
}

void replica__rebuild(struct replica *r)
{
    struct repair_state *s = r->repair;

    if (r->role == RAFT_LEADER && !r->repair->begins_anew && replica__lacks_valid_state(r))
        give_way(r);
    /* What the storage has when it comes back is better than what could be fetched now. */
    if (r->config.storage_is_away)
        return;
    if (r->is_damaged || !r->lacks_content || s->is_rebuilding || r->is_restoring)
        return;
    if (s->content.index != 0)
        restore(r);
    else if (r->role != RAFT_LEADER)
        replica__ask_for_content(r);
}

/* The node may have shown all of its log, and even a durable storage loses its last batches in a
 * crash.  Only a leader can say how much of the rest is committed. */
void repair__note_shown(struct replica *r, const struct wal_recovery *recovery)
{
    r->repair->was_cut = recovery->hard.cut_index != 0;
    if (recovery->is_sealed && r->config.storage_is_durable && r->config.state.index != 0 &&
        !r->config.storage_has_changed)
        return;
    r->repair->shown_index = recovery->last_index;
    r->repair->shown_term = wal_recovery_term(recovery, recovery->last_index);
}

void repair__follow_cut(struct replica *r, const struct raft_output *out)
{
    /* Nobody knows how much this node has shown of what was cut off: all that is committed, at most. */
    if (r->repair->was_cut) {
        r->repair->shown_index = out->hard.cut_index != 0 ? RAFT_NUMBER_MAX : out->commit;
        r->repair->shown_term = out->term;
    }
    r->repair->was_cut = r->repair->was_cut && out->hard.cut_index != 0;
}

/* An entry of a later term than any that was in the log comes from a leader that had all of them that
 * were committed. */
bool replica__is_behind_itself(const struct replica *r)
{
    return r->state.index < r->repair->shown_index && r->state.term <= r->repair->shown_term;
}
