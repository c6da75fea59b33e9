/* What a node says to another one whose copy of an entry is damaged.  Any node answers, whether it leads or not.
 * It says "absent" only if it is sure: the other node may give the entry up because of that. */
#include "replica/repair/state.h"

enum { STRANGER_READS_MAX = 4 };

/* One read of the log for each peer at a time.  A question that comes meanwhile waits for it, and a later one
 * takes its place. */
struct lookup {
    struct wal_read read;
    struct replica *replica;
    raft_id peer;
    raft_term term;
    bool is_for_stranger;
};

static void answer(struct replica *r, raft_id to, const struct raft_entry *entry,
                   enum repair_answer what)
{
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, entry->index);
    buf_add_u64(&r->frame, entry->term);
    buf_add_u8(&r->frame, (uint8_t)what);
    if (what == REPAIR_COPY) {
        buf_add_u8(&r->frame, (uint8_t)entry->type);
        buf_add(&r->frame, entry->data, entry->len);
    }
    (void)replica__send(r, to, FRAME_ENTRY, &r->frame);
}

/* A torn end counts too: it may have been acknowledged, and have rotted. */
static bool may_have_lost(const struct raft_hard_state *hard, const struct raft_entry *entry)
{
    return entry->term < hard->lost_term ||
           (entry->term == hard->lost_term && entry->index <= hard->lost_index);
}

/* REPAIR_COPY: as far as is known without reading it. */
static enum repair_answer judge(const struct replica *r, const struct raft_entry *wanted)
{
    struct raft_status status;

    raft_status(r->raft, &status);
    if (wanted->index <= status.compacted)
        return REPAIR_COMPACTED;
    if (raft_term_at(r->raft, wanted->index) == wanted->term) {
        if (wal_hole_from(r->wal, wanted->index) != wanted->index)
            return REPAIR_COPY;
        return REPAIR_DAMAGED;
    }
    return may_have_lost(&status.hard, wanted) ? REPAIR_DAMAGED : REPAIR_ABSENT;
}

static void look_up(struct replica *r, struct replica_peer *peer);

/* Without an answer the peer asks again. */
static void on_read(struct wal_read *read)
{
    struct lookup *l = container_of(read, struct lookup, read);
    struct replica *r = l->replica;
    struct replica_peer *peer = NULL;

    if (l->is_for_stranger)
        r->repair->log.stranger_reads--;
    else if (read->status != DKV_ECANCELED)
        peer = replica__peer(r, l->peer);
    replica__note_read(r, read);
    if (read->status == DKV_OK && read->entries[0].term == l->term)
        answer(r, l->peer, &read->entries[0], REPAIR_COPY);
    free(read->entries);
    blob_unref(read->payload);
    free(l);
    if (peer == NULL)
        return;
    peer->is_looked_up_for = false;
    if (peer->wanted_index != 0 && !r->is_stopping)
        look_up(r, peer);
}

/* False if the log has to be read for the answer. */
static bool answer_at_once(struct replica *r, raft_id to, const struct raft_entry *wanted)
{
    const struct raft_entry *in_memory = raft_entry_at(r->raft, wanted->index);
    enum repair_answer what = judge(r, wanted);

    if (what == REPAIR_COPY && in_memory == NULL)
        return false;
    answer(r, to, what == REPAIR_COPY ? in_memory : wanted, what);
    return true;
}

static void read_for(struct replica *r, raft_id to, const struct raft_entry *wanted,
                     bool is_stranger)
{
    struct lookup *l = xmalloc(sizeof(*l));

    *l = (struct lookup){.read = {.first = wanted->index, .last = wanted->index, .done = on_read},
                         .replica = r,
                         .peer = to,
                         .term = wanted->term,
                         .is_for_stranger = is_stranger};
    wal_read(r->wal, &l->read);
}

static void look_up(struct replica *r, struct replica_peer *peer)
{
    struct raft_entry wanted = {.index = peer->wanted_index, .term = peer->wanted_term};

    peer->wanted_index = 0;
    if (answer_at_once(r, peer->member.id, &wanted))
        return;
    peer->is_looked_up_for = true;
    read_for(r, peer->member.id, &wanted, false);
}

/* A node that is far behind does not know the newer members, and may have the only copy of what they need.
 * Frames come only from callers that were let in (docs/internals/decisions/0039-cluster-identity.md).  One that gets no answer
 * because of the limit asks again. */
static void answer_stranger(struct replica *r, raft_id to, const struct raft_entry *wanted)
{
    if (r->is_stopping || answer_at_once(r, to, wanted) ||
        r->repair->log.stranger_reads == STRANGER_READS_MAX)
        return;
    r->repair->log.stranger_reads++;
    read_for(r, to, wanted, true);
}

bool replica__on_entry_wanted(struct replica *r, const struct peer_frame *frame)
{
    struct replica_peer *peer = frame->sender;
    struct decoder d = frame_decoder(frame);
    raft_index index;
    raft_term term;

    index = decoder_u64(&d);
    term = decoder_u64(&d);
    if (d.failed || index == 0 || term == 0)
        return false;
    if (peer == NULL) {
        answer_stranger(r, frame->from, &(struct raft_entry){.index = index, .term = term});
        return true;
    }
    peer->wanted_index = index;
    peer->wanted_term = term;
    if (!peer->is_looked_up_for && !r->is_stopping)
        look_up(r, peer);
    return true;
}
