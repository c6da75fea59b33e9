/* A caller may say that it has joined while this node was away.  Its certificate does not prove that, so the
 * members that this node knows are asked (decision 0039).  Only a member that knows the caller
 * answers, and the caller is let in when it calls again. */
#include "replica/members/state.h"

#include <string.h>

enum { VALID_US = 10 * 1000 * 1000 };

static void send_name(struct replica *r, raft_id to, enum frame_type type, raft_id id,
                      const char *name)
{
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, id);
    buf_add_string(&r->frame, name);
    (void)replica__send(r, to, type, &r->frame);
}

bool replica_believes_stranger(struct replica *replica, raft_id id, const char *name)
{
    struct replica *r = replica;

    if (r->config.limits.auto_join)
        return true;
    for (size_t i = 0; i < VOUCHED_MAX; i++) {
        const struct vouched *v = &r->members->vouched[i];

        if (v->id == id && strcmp(v->name, name) == 0 && replica__now(r) < v->until_us)
            return true;
    }
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self)
            send_name(r, r->peers[i].member.id, FRAME_VOUCH_WANTED, id, name);
    }
    return false;
}

/* The place that has this node already, or else the oldest. */
static struct vouched *place_for(struct replica *r, raft_id id)
{
    struct vouched *place = &r->members->vouched[0];

    for (size_t i = 1; i < VOUCHED_MAX && place->id != id; i++) {
        if (r->members->vouched[i].id == id || r->members->vouched[i].until_us < place->until_us)
            place = &r->members->vouched[i];
    }
    return place;
}

bool replica__on_vouch(struct replica *r, const struct peer_frame *frame)
{
    struct vouched who = {.until_us = r->now_us + VALID_US};
    const struct replica_member *known;
    struct decoder d = frame_decoder(frame);

    who.id = decoder_u64(&d);
    (void)decoder_string(&d, who.name, sizeof(who.name));
    known = replica_member(r, who.id);
    if (d.failed)
        return false;
    if (frame->type == FRAME_VOUCH)
        *place_for(r, who.id) = who;
    else if (known != NULL && strcmp(known->name, who.name) == 0)
        send_name(r, frame->from, FRAME_VOUCH, who.id, who.name);
    return true;
}
