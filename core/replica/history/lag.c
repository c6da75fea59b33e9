/* Tells the history when this node was current, so that changes which it applies late, as after a
 * restart or a partition, are not stamped as if they had just been made. */
#include "replica/history/state.h"

enum { GRACE_US = 1000 * 1000, GRACE_HEARTBEATS = 4, SAMPLE_US = 20 * 1000 };

static uint64_t grace_us(const struct replica *r)
{
    return GRACE_US + GRACE_HEARTBEATS * r->config.heartbeat_us;
}

/* What a node hears right after a pause may have waited in its sockets. */
static void notice_pause(struct replica *r)
{
    struct undo_state *s = r->undo;

    if (s->turn_us != 0 && r->now_us > s->turn_us + grace_us(r))
        s->sample_us = r->now_us + r->config.heartbeat_us;
    s->turn_us = r->now_us;
}

static void sample(struct replica *r, raft_index committed)
{
    struct undo_state *s = r->undo;

    if (s->committed != 0 || r->now_us < s->sample_us)
        return;
    s->committed = committed;
    s->committed_us = r->now_us;
}

/* A heartbeat's commit index is never above what this node has, so it cannot end a lag. */
void undo__note_message(struct replica *r, const struct raft_message *message)
{
    notice_pause(r);
    if (message->term < r->term)
        return;
    if (message->type == RAFT_MSG_APPEND ||
        (message->type == RAFT_MSG_HEARTBEAT && r->now_us < r->undo->committed_us + grace_us(r)))
        sample(r, message->commit);
}

/* A leader's commit index is current only once it has committed an entry of its own term. */
void undo__measure_lag(struct replica *r)
{
    struct undo_state *s = r->undo;

    notice_pause(r);
    if (r->role == RAFT_LEADER)
        sample(r, r->commit_index);
    if (s->committed == 0 || r->state.index < s->committed || r->state.term != r->term)
        return;
    history_note_current(r->config.history, (r->now_us - s->committed_us) / 1000,
                         grace_us(r) / 1000);
    s->committed = 0;
    s->sample_us = max_u64(s->sample_us, s->committed_us + SAMPLE_US);
}
