/* Nodes that are no members and want to be.
 *
 * Each of them asks every node that it knows, again and again.  Those tell the leader, which lets it in when
 * somebody asks for that, or at once with cluster.auto_join. */
#include "replica/members/state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/mem.h"

/* A joiner asks at least once a second, plus the round trips of a new connection. */
enum { SILENT_US = 2 * 1000 * 1000, FORGET_US = 10 * 1000 * 1000 };

static struct joiner *find(struct replica *r, raft_id id)
{
    for (size_t i = 0; i < r->members->joiners.count; i++) {
        if (r->members->joiners.at[i].member.id == id)
            return &r->members->joiners.at[i];
    }
    return NULL;
}

static bool is_asking(const struct replica *r, const struct joiner *joiner)
{
    return r->now_us <
           joiner->seen_us + SILENT_US + 2 * (raft_timeout_us(r->raft) - r->config.election_us);
}

const struct replica_member *members__next_joiner(const struct replica *r, size_t *cursor)
{
    while (*cursor < r->members->joiners.count) {
        const struct joiner *joiner = &r->members->joiners.at[(*cursor)++];

        if (replica_member(r, joiner->member.id) == NULL && is_asking(r, joiner))
            return &joiner->member;
    }
    return NULL;
}

/* A node that was emptied while it waited is in the list twice, and only the new one still asks. */
const struct joiner *replica__joiner(const struct replica *r, const char *name)
{
    const struct joiner *found = NULL;

    for (size_t i = 0; i < r->members->joiners.count; i++) {
        const struct joiner *joiner = &r->members->joiners.at[i];

        if (strcmp(joiner->member.name, name) == 0 && is_asking(r, joiner) &&
            (found == NULL || joiner->seen_us > found->seen_us))
            found = joiner;
    }
    return found;
}

/* A request that has the address of one of several joiners means that one. */
static bool is_meant(const struct replica *r, const struct request_members *q,
                     const struct joiner *joiner)
{
    if (strcmp(joiner->member.name, q->name) != 0 || !is_asking(r, joiner))
        return false;
    if (q->peer[0] == '\0' || strcmp(joiner->member.address, q->peer) == 0)
        return true;
    for (const struct joiner *j = r->members->joiners.at;
         j < r->members->joiners.at + r->members->joiners.count; j++) {
        if (strcmp(j->member.name, q->name) == 0 && strcmp(j->member.address, q->peer) == 0 &&
            is_asking(r, j))
            return false;
    }
    return true;
}

/* A node that was emptied and started again comes back with another id. */
static bool is_successor(const struct joiner *joiner, const struct joiner *of)
{
    return strcmp(joiner->member.address, of->member.address) == 0 &&
           of->seen_us < joiner->first_seen_us;
}

/* Another joiner of the name either asks again, and then two nodes run, or falls silent. */
static int check_rivals(const struct replica *r, struct request_members *q,
                        const struct joiner *chosen)
{
    for (const struct joiner *j = r->members->joiners.at;
         j < r->members->joiners.at + r->members->joiners.count; j++) {
        if (j == chosen || !is_meant(r, q, j) || is_successor(chosen, j))
            continue;
        snprintf(q->why, sizeof(q->why),
                 "two nodes called %s ask to join, from %.100s and from %.100s: stop one, or give "
                 "it another node.name",
                 q->name, j->member.address, chosen->member.address);
        q->if_late = DKV_EINVAL;
        return j->seen_us >= q->since_us && j->seen_us >= chosen->first_seen_us ? DKV_EINVAL
                                                                                : DKV_PENDING;
    }
    return DKV_OK;
}

/* Only a node that has asked since the request came is known to run. A dead one would stay an
 * unreachable learner, and hold the name against the node that follows it. */
int replica__choose_joiner(const struct replica *r, struct request_members *q,
                           const struct joiner **joiner_out)
{
    const struct joiner *chosen = NULL;
    bool has_asked = false;

    dkv_assert(r->role == RAFT_LEADER);
    for (const struct joiner *j = r->members->joiners.at;
         j < r->members->joiners.at + r->members->joiners.count; j++) {
        has_asked = has_asked || strcmp(j->member.name, q->name) == 0;
        if (is_meant(r, q, j) && j->seen_us >= q->since_us &&
            (chosen == NULL || j->seen_us > chosen->seen_us))
            chosen = j;
    }
    *joiner_out = chosen;
    if (chosen != NULL)
        return check_rivals(r, q, chosen);
    if (has_asked)
        snprintf(q->why, sizeof(q->why), "node %s has stopped asking to join", q->name);
    else
        snprintf(q->why, sizeof(q->why), "no node called %s has asked to join", q->name);
    q->if_late = DKV_ENOENT;
    return DKV_PENDING;
}

static void let_in_done(struct request *request)
{
    struct request_members *q = container_of(request, struct request_members, head);

    if (request->status != DKV_OK && request->status != DKV_ECANCELED)
        log_warn("raft", "members.not_joined", "failed to add a joining node",
                 LOG_STR("peer", q->name), LOG_STR("err", q->why), LOG_END);
    free(q);
}

/* A member that comes back with another data directory replaces what it was. */
static void let_in(struct replica *r, struct joiner *joiner)
{
    const struct replica_peer *peer = replica__named(r, joiner->member.name);
    struct request_members *q;

    if (r->now_us < joiner->again_us || (peer != NULL && replica__can_reach(r, peer->member.id)))
        return;
    joiner->again_us = r->now_us + r->config.limits.request_timeout_us;
    q = xcalloc(1, sizeof(*q));
    q->head = (struct request){.kind = REQUEST_MEMBERS, .done = let_in_done};
    q->action = peer == NULL ? MEMBER_ADD : MEMBER_REPLACE;
    memcpy(q->name, joiner->member.name, sizeof(q->name));
    memcpy(q->old, joiner->member.name, sizeof(q->old));
    replica__ask_members(r, q);
}

static void tell_leader(struct replica *r, const struct replica_member *who)
{
    if (r->leader == 0)
        return;
    buf_reset(&r->frame);
    buf_add_u64(&r->frame, who->id);
    buf_add_string(&r->frame, who->name);
    buf_add_string(&r->frame, who->address);
    buf_add_u8(&r->frame, who->stays_learner);
    (void)replica__send(r, r->leader, FRAME_JOINER, &r->frame);
}

/* NULL if the list is full of nodes that still ask. */
static struct joiner *make_room(struct replica *r)
{
    if (r->members->joiners.count < JOINERS_MAX)
        return &r->members->joiners.at[r->members->joiners.count++];
    for (size_t i = 0; i < JOINERS_MAX; i++) {
        if (!is_asking(r, &r->members->joiners.at[i]))
            return &r->members->joiners.at[i];
    }
    return NULL;
}

void replica_wants_to_join(struct replica *replica, const struct replica_member *who)
{
    struct replica *r = replica;
    struct joiner *joiner = find(r, who->id);

    (void)replica__now(r);
    if (r->role != RAFT_LEADER) {
        tell_leader(r, who);
        return;
    }
    if (replica__peer(r, who->id) != NULL)
        return;
    if (joiner == NULL) {
        joiner = make_room(r);
        if (joiner == NULL)
            return; /* it asks again */
        *joiner = (struct joiner){.first_seen_us = r->now_us};
        log_info(
            "raft", "members.asks_to_join", "received join request", LOG_STR("peer", who->name),
            LOG_STR("address", who->address),
            LOG_STR("let_in", r->config.limits.auto_join ? "at once" : "when an operator says so"),
            LOG_END);
    }
    /* It may have been restarted with a corrected address. */
    joiner->member = *who;
    joiner->seen_us = r->now_us;
    r->needs_turn = true;
    if (r->config.limits.auto_join)
        let_in(r, joiner);
}

bool replica__on_joiner(struct replica *r, const struct peer_frame *frame)
{
    struct replica_member who = {0};
    struct decoder d = frame_decoder(frame);

    who.id = decoder_u64(&d);
    (void)decoder_string(&d, who.name, sizeof(who.name));
    (void)decoder_string(&d, who.address, sizeof(who.address));
    who.stays_learner = decoder_u8(&d) != 0;
    if (d.failed || who.id == 0 || who.name[0] == '\0')
        return false;
    if (r->role == RAFT_LEADER) /* else the node asks again */
        replica_wants_to_join(r, &who);
    return true;
}

/* It, or another joiner of its name, is a member now.  If it still runs and is none, it asks again. */
static bool is_answered(struct replica *r, const struct joiner *joiner)
{
    for (size_t i = 0; i < r->members->joiners.count; i++) {
        const struct replica_member *other = &r->members->joiners.at[i].member;

        if (strcmp(other->name, joiner->member.name) == 0 && replica__peer(r, other->id) != NULL)
            return true;
    }
    return false;
}

void replica__expire_joiners(struct replica *r)
{
    bool stays[JOINERS_MAX];
    size_t kept = 0;

    for (size_t i = 0; i < r->members->joiners.count; i++)
        stays[i] = r->role == RAFT_LEADER &&
                   r->now_us < r->members->joiners.at[i].seen_us + FORGET_US &&
                   !is_answered(r, &r->members->joiners.at[i]);
    for (size_t i = 0; i < r->members->joiners.count; i++) {
        if (stays[i])
            r->members->joiners.at[kept++] = r->members->joiners.at[i];
    }
    r->members->joiners.count = kept;
}
