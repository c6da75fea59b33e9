/* The peers that this node dials: all other members, and guests while Raft may need them. */
#include "admission/private.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"

/* A node that catches up may pass any number of memberships before one is settled. There must still
 * be room for all members, for strangers that call before the next turn, and for the leader. */
enum { GUESTS_MAX = ADMISSION_PEERS_MAX - MEMBERS_MAX - ADMISSION_STRANGERS_MAX - 1 };

struct admission_peer *admission__find_peer(struct admission *a, raft_id id)
{
    for (uint32_t i = 0; i < a->peers_count; i++) {
        if (a->peers[i].id == id)
            return &a->peers[i];
    }
    return NULL;
}

struct replica_member admission__member(raft_id id, const char *name, const char *address)
{
    struct replica_member member = {.id = id};

    snprintf(member.name, sizeof(member.name), "%s", name);
    snprintf(member.address, sizeof(member.address), "%s", address);
    return member;
}

struct admission_peer *admission__connect(struct admission *a, const struct replica_member *member)
{
    struct admission_peer *peer = &a->peers[a->peers_count];

    dkv_assert(a->peers_count < ADMISSION_PEERS_MAX);
    dkv_assert(admission__find_peer(a, member->id) == NULL);
    *peer = (struct admission_peer){.id = member->id, .verdict = NET_WELCOME};
    a->peers_count++;
    a->config.ops->connect(a->config.ctx, member);
    return peer;
}

/* The last peer takes its place. */
static void disconnect(struct admission *a, struct admission_peer *peer, bool sends_queued)
{
    a->config.ops->disconnect(a->config.ctx, peer->id, sends_queued);
    *peer = a->peers[--a->peers_count];
}

/* --- the state of a connection --- */

static bool may_bootstrap_now(const struct admission *a)
{
    for (uint32_t i = 0; i < a->peers_count; i++) {
        if (!a->peers[i].is_ready || (admission__needs_all(a) && !a->peers[i].is_empty))
            return false;
    }
    return a->config.cluster->bootstrap != SETTINGS_BOOTSTRAP_NO;
}

void admission_peer_ready(struct admission *a, raft_id id)
{
    const struct replica_member *member = replica_member(a->replica, id);
    struct admission_peer *peer = admission__find_peer(a, id);

    dkv_assert(peer != NULL);
    peer->is_ready = true;
    peer->verdict = NET_WELCOME;
    log_info("net", "net.connected", "connected to peer",
             LOG_STR("peer", member == NULL ? "" : member->name), LOG_END);
    replica_peer_ready(a->replica, id);
    if (a->is_held && may_bootstrap_now(a)) {
        a->is_held = false;
        replica_release(a->replica);
    }
}

void admission_peer_lost(struct admission *a, raft_id id)
{
    struct admission_peer *peer = admission__find_peer(a, id);

    dkv_assert(peer != NULL);
    peer->is_ready = false;
    replica_peer_lost(a->replica, id);
}

/* --- strangers --- */

bool admission__can_dial_stranger(struct admission *a, const struct net_hello *hello)
{
    uint32_t strangers = 0;

    if (admission__find_peer(a, hello->from) != NULL)
        return true;
    for (uint32_t i = 0; i < a->peers_count; i++)
        strangers += a->peers[i].is_stranger;
    return hello->from != 0 && hello->peer[0] != '\0' && strangers < ADMISSION_STRANGERS_MAX;
}

/* Connections carry frames in one direction, so replies need one of this node's own. */
void admission__dial_stranger(struct admission *a, const struct net_hello *hello)
{
    struct replica_member stranger = admission__member(hello->from, hello->name, hello->peer);

    if (admission__find_peer(a, hello->from) != NULL)
        return;
    log_info("net", "net.stranger",
             "accepted an unknown peer, which may have joined while this node was down",
             LOG_STR("peer", hello->name), LOG_STR("address", hello->peer), LOG_END);
    admission__connect(a, &stranger)->is_stranger = true;
    a->needs_review = true;
}

/* A stranger that turns out to be a member must send a new hello. Only now can its name be
 * checked and its incarnation recorded. */
static void close_admitted_strangers(struct admission *a)
{
    for (uint32_t i = a->peers_count; i > 0; i--) {
        struct admission_peer *peer = &a->peers[i - 1];
        raft_id id = peer->id;

        if (peer->is_stranger && admission__is_member(a, id)) {
            disconnect(a, peer, true);
            replica_peer_lost(a->replica, id);
        }
    }
}

/* --- following the membership --- */

/* If such a peer is a member, it is dialed again, and its answer reports the conflict. */
static void close_foreign_peers(struct admission *a)
{
    raft_id id;

    while ((id = replica_foreign_peer(a->replica)) != 0) {
        struct admission_peer *peer = admission__find_peer(a, id);

        if (peer != NULL)
            disconnect(a, peer, false);
        replica_peer_lost(a->replica, id);
        replica_peer_closed(a->replica, id);
        a->needs_review = true;
    }
}

static void call_non_members(struct admission *a)
{
    const struct conf_peer_list *listed = &a->config.cluster->peers;
    const struct former_member *former;

    if (a->calls_version == replica_configurations(a->replica))
        return;
    a->calls_version = replica_configurations(a->replica);
    a->config.ops->end_calls(a->config.ctx);
    for (size_t i = 0; (former = replica_member_to_call(a->replica, i)) != NULL; i++)
        a->config.ops->call(a->config.ctx, former->name, former->address);
    for (size_t i = 0; i < listed->count; i++) {
        if (!admission__is_probed(a, listed->items[i].name))
            continue;
        a->config.ops->call(a->config.ctx, listed->items[i].name, listed->items[i].address.text);
        replica_await_probes(a->replica);
    }
}

static void update_members_index(struct admission *a)
{
    raft_index joined = a->identity->dir.joined_index, index;

    if (replica_members_are_settled(a->replica, &index) &&
        admission__is_member(a, a->identity->self))
        a->members_index = index > joined ? index : joined;
}

static void close_guests(struct admission *a)
{
    uint32_t guests = 0;

    for (uint32_t i = 0; i < a->peers_count;) {
        raft_id id = a->peers[i].id;
        bool is_leader = id == replica_leader(a->replica);

        if (admission__is_member(a, id)) {
            i++;
        } else if (replica_keeps_guest(a->replica, id) && (is_leader || guests < GUESTS_MAX)) {
            guests += !is_leader;
            a->needs_review = true;
            i++;
        } else {
            /* A removed member may still wait for a queued reply. */
            disconnect(a, &a->peers[i], true);
        }
    }
}

static void connect_members(struct admission *a)
{
    const struct replica_member *member;

    for (size_t i = 0; (member = replica_member_at(a->replica, i)) != NULL; i++) {
        if (admission__find_peer(a, member->id) != NULL)
            a->config.ops->set_address(a->config.ctx, member->id, member->address);
        else if (member->id != a->identity->self)
            (void)admission__connect(a, member);
    }
}

void admission__follow_members(struct admission *a)
{
    dkv_assert(!a->identity->is_joining);
    close_foreign_peers(a);
    call_non_members(a);
    update_members_index(a);
    if (a->members_version == replica_members_version(a->replica) && !a->needs_review)
        return;
    a->members_version = replica_members_version(a->replica);
    a->needs_review = false;
    close_guests(a);
    if (!admission__forget_former_members(a))
        a->needs_review = true;
    admission__update_limits(a);
    close_admitted_strangers(a);
    connect_members(a);
}
