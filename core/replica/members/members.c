/* The members of the cluster.  Raft's configuration says who they are, and the list here follows it;
 * what else this process knows of a member hangs on its entry. */
#include "replica/members/state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/site.h"
#include "replica/client/api.h"
#include "replica/identity/api.h"

/* --- what Raft keeps of a member: name, address; since 0.2 maybe u8 1 = stays a learner, u64 whom it replaces --- */

void replica__encode_member(struct buf *to, const struct replica_member *m)
{
    buf_add_string(to, m->name);
    buf_add_string(to, m->address);
    if (!m->stays_learner && m->replaces == 0)
        return;
    buf_add_u8(to, m->stays_learner);
    buf_add_u64(to, m->replaces);
}

static void decode_member(const struct raft_member *member, struct replica_member *m_out)
{
    struct decoder d;

    *m_out = (struct replica_member){.id = member->id};
    d = decoder_of(member->info, member->info_len);
    (void)decoder_string(&d, m_out->name, sizeof(m_out->name));
    (void)decoder_string(&d, m_out->address, sizeof(m_out->address));
    if (decoder_left(&d) > 0) {
        m_out->stays_learner = decoder_u8(&d) != 0;
        m_out->replaces = decoder_u64(&d);
    }
    m_out->is_learner = (member->flags & RAFT_MEMBER_VOTER) == 0;
}

/* --- what Raft starts with --- */

static void first_members(const struct replica_config *config, struct raft_members *members_out)
{
    members_out->count = 0;
    members_out->context_len = 0;
    for (size_t i = 0; i < config->members_count; i++) {
        const struct replica_member *m = &config->members[i];
        uint8_t flags = m->is_learner ? RAFT_MEMBER_LEARNER : RAFT_MEMBER_VOTER;
        struct buf info = {0};
        int status;

        replica__encode_member(&info, m);
        status = raft_members_set(members_out, m->id, flags, info.data, info.len);
        dkv_assert(status == DKV_OK); /* conf has checked names and addresses */
        buf_fini(&info);
    }
}

static int unreadable(int status, struct dkv_error *err)
{
    return dkv_error_set(err, status == DKV_ENOTSUP ? status : DKV_ECORRUPT,
                         "the members in the log cannot be read: %s", status_text(status));
}

int replica__starting_members(const struct replica_config *config,
                              const struct wal_recovery *recovery, struct raft_members *members_out,
                              struct dkv_error *err)
{
    int status;

    if (recovery->base_data_len == 0) {
        first_members(config, members_out);
        return DKV_OK;
    }
    status = raft_members_decode(recovery->base_data, recovery->base_data_len, members_out);
    return status == DKV_OK ? DKV_OK : unreadable(status, err);
}

static int newest_members(const struct replica_config *config, const struct wal_recovery *log,
                          struct raft_members *members_out, struct dkv_error *err)
{
    const struct raft_entry *latest;
    int status = replica__starting_members(config, log, members_out, err);

    if (status != DKV_OK || log->configs_count == 0)
        return status;
    latest = &log->configs[log->configs_count - 1];
    status = raft_members_decode(latest->data, latest->len, members_out);
    return status == DKV_OK ? DKV_OK : unreadable(status, err);
}

int replica_members_in_log(const struct replica_member *first, size_t first_count,
                           const struct wal_recovery *log,
                           struct replica_member members_out[MEMBERS_MAX], size_t *count_out,
                           struct dkv_error *err)
{
    const struct replica_config config = {.members = first, .members_count = first_count};
    struct raft_members *members = xcalloc(1, sizeof(*members));
    int status = newest_members(&config, log, members, err);

    *count_out = 0;
    for (uint32_t i = 0; i < members->count && status == DKV_OK; i++)
        decode_member(&members->member[i], &members_out[(*count_out)++]);
    free(members);
    return status;
}

int replica__members_alone(struct replica *r, const struct wal_recovery *recovery,
                           struct raft_members *members_out, struct dkv_error *err)
{
    struct raft_members *before = xcalloc(1, sizeof(*before));
    const struct raft_member *logged;
    struct replica_member self;
    int status = newest_members(&r->config, recovery, before, err);

    logged = raft_members_find(before, r->config.self);
    if (status == DKV_OK && logged == NULL) {
        status = dkv_error_set(err, DKV_ECORRUPT,
                               "this node was to go on alone, but is no member where its log ends");
    } else if (status == DKV_OK) {
        replica__locate_member(&r->config, logged, &self);
        self.is_learner = self.stays_learner = false;
        self.replaces = 0;
        first_members(&(struct replica_config){.members = &self, .members_count = 1}, members_out);
        identity__fork(r, before, members_out);
    }
    free(before);
    return status;
}

/* --- the list --- */

uint64_t replica_members_version(const struct replica *replica)
{
    return replica->members->members_version;
}

bool replica_members_are_settled(const struct replica *replica, raft_index *index_out)
{
    *index_out = replica->members_index;
    return !replica->members_are_joint && replica->members_index <= replica->commit_index &&
           replica->leader != 0;
}

const struct replica_member *members__removed_leader(const struct replica *r)
{
    return &r->members->removed_leader;
}

raft_id replica_leader(const struct replica *replica)
{
    return replica->leader;
}

/* Ids are never used twice.  So who was a member of a committed entry, and is none of a later one, never will be. */
bool replica_was_removed(const struct replica *replica, raft_id id, raft_index members_index)
{
    raft_index index;

    return replica_member(replica, id) == NULL && replica_members_are_settled(replica, &index) &&
           index > members_index;
}

/* For longer than an election takes. */
static bool misses_leader(const struct replica *r)
{
    return r->role != RAFT_LEADER &&
           r->now_us >= replica__leader_contact_us(r) + 4 * raft_timeout_us(r->raft);
}

/* Only the leader can tell this node of new members, and it may be one of them.  A node that hears its leader
 * will learn of them, and so it lets no other stranger in. */
bool replica_admits_stranger(const struct replica *replica, raft_id id, raft_index members_index)
{
    const struct replica *r = replica;
    bool may_know_more = members_index > r->members_index || r->members_index > r->commit_index;

    return may_know_more && (r->leader == id || misses_leader(r));
}

void replica_note_stranger(struct replica *replica, const char *name, raft_index members_index)
{
    struct members_state *s = replica->members;

    if (members_index <= replica->members_index)
        return;
    (void)snprintf(s->unknown_member, sizeof(s->unknown_member), "%s", name);
    s->unknown_members_index = members_index;
}

const char *members__unknown_member(const struct replica *r)
{
    return r->members->unknown_members_index > r->members_index ? r->members->unknown_member : "";
}

bool replica_has_old_members(const struct replica *replica, raft_index joined_index)
{
    struct raft_status status;

    raft_status(replica->raft, &status);
    return status.hard.cut_index != 0 || status.last < joined_index;
}

/* A member leaves when its removal is committed. A leader stays until another one leads and no
 * forwarded write waits for its answer. */
bool replica_keeps_guest(const struct replica *replica, raft_id id)
{
    raft_index index;

    return !replica_members_are_settled(replica, &index) || replica->leader == id ||
           misses_leader(replica) || client__awaits_results(replica, id);
}

/* Addresses may change between two starts: what the configuration file says comes first, as long as the log
 * tells nothing new. */
static const char *configured_address(const struct replica_config *config,
                                      const struct replica_member *m)
{
    for (size_t i = 0; i < config->addresses_count; i++) {
        if (strcmp(config->addresses[i].name, m->name) == 0)
            return config->addresses[i].address;
    }
    /* A node that has joined got newer addresses than the beginning of the log has. */
    for (size_t i = 0; i < config->members_count; i++) {
        if (config->members[i].id == m->id)
            return config->members[i].address;
    }
    return NULL;
}

void replica__locate_member(const struct replica_config *config, const struct raft_member *member,
                            struct replica_member *member_out)
{
    struct replica_member *m = member_out;
    const char *address;

    decode_member(member, m);
    address = configured_address(config, m);
    if (address != NULL && strcmp(address, m->address) != 0) {
        snprintf(m->other_address, sizeof(m->other_address), "%s", m->address);
        snprintf(m->address, sizeof(m->address), "%s", address);
    }
}

static void meet(const struct replica_config *config, const struct raft_member *member,
                 struct replica_peer *peer_out)
{
    struct replica_member *m = &peer_out->member;

    *peer_out = (struct replica_peer){.report.health = VIEW_HEALTH_STARTING};
    replica__locate_member(config, member, m);
    snprintf(peer_out->logged_address, sizeof(peer_out->logged_address), "%s",
             m->other_address[0] != '\0' ? m->other_address : m->address);
    if (member->id == config->self) {
        snprintf(peer_out->http, sizeof(peer_out->http), "%s", config->http_address);
        (void)snprintf(peer_out->etcd, sizeof(peer_out->etcd), "%s", config->etcd_url);
        snprintf(peer_out->storage, sizeof(peer_out->storage), "%s", config->storage_name);
    }
}

/* A replacement at another address counts as a move, since the configuration may still have the
 * address of the lost machine under that name. */
static void follow_replacement(const struct replica *r, struct replica_peer *peer)
{
    const struct replica_peer *former = replica__named(r, peer->member.name);
    struct replica_member *m = &peer->member;

    if (former == NULL || m->other_address[0] == '\0' ||
        (strcmp(former->logged_address, peer->logged_address) == 0 &&
         strcmp(former->member.address, m->address) == 0))
        return;
    memcpy(m->other_address, m->address, sizeof(m->other_address));
    memcpy(m->address, peer->logged_address, sizeof(m->address));
}

/* True if others have to know. */
static bool update(struct replica_peer *peer, const struct raft_member *member)
{
    struct replica_member now, *m = &peer->member;
    bool has_moved;

    decode_member(member, &now);
    has_moved = strcmp(now.address, peer->logged_address) != 0;
    if (has_moved) {
        snprintf(m->other_address, sizeof(m->other_address), "%s", m->address);
        snprintf(m->address, sizeof(m->address), "%s", now.address);
        snprintf(peer->logged_address, sizeof(peer->logged_address), "%s", now.address);
    }
    has_moved = has_moved || now.is_learner != m->is_learner;
    m->is_learner = now.is_learner;
    m->stays_learner = now.stays_learner;
    m->replaces = now.replaces;
    return has_moved;
}

void members__free_peer(struct replica_peer *peer)
{
    buf_fini(&peer->results);
    warning_list_fini(&peer->warnings.list);
}

static void forget_peer(struct replica *r, struct replica_peer *peer)
{
    dkv_assert(peer->sender == NULL);
    if (peer->member.id == r->leader)
        r->members->removed_leader = peer->member;
    members__free_peer(peer);
}

void replica__follow_members(struct replica *r, const struct raft_members *members)
{
    struct replica_peer *next = xcalloc(members->count + 1, sizeof(*next));
    bool is_same = members->count == r->peers_count;

    dkv_assert(members->count <= MEMBERS_MAX);
    for (uint32_t i = 0; i < members->count; i++) {
        struct replica_peer *known = replica__peer(r, members->member[i].id);

        if (known == NULL) {
            meet(&r->config, &members->member[i], &next[i]);
            follow_replacement(r, &next[i]);
            members__recall_hello(r, &next[i]);
            is_same = false;
            continue;
        }
        next[i] = *known;
        known->member.id = 0; /* what it had belongs to the new entry */
        is_same = !update(&next[i], &members->member[i]) && is_same;
    }
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != 0)
            forget_peer(r, &r->peers[i]);
    }
    memcpy(r->peers, next, members->count * sizeof(*next));
    r->peers_count = members->count;
    if (r->members_are_joint)
        site_pass("joint.ends");
    r->members_are_joint = raft_members_is_joint(members);
    if (r->members_are_joint)
        site_pass("joint.begins");
    r->voters_count = 0;
    for (size_t i = 0; i < r->peers_count; i++)
        r->voters_count += !r->peers[i].member.is_learner;
    if (!is_same) {
        r->members->members_version++;
        r->members_changed = true;
        replica__expire_joiners(r); /* else an old request could let a removed member in again */
    }
    free(next);
    identity__follow(r, members);
}
