/* What this node records of each member: its incarnation, size limits and acknowledged entries.
 *
 * A member that returns with another incarnation has lost its disk, and could vote twice. Two nodes
 * that know different incarnations of a third may have different histories. */
#include "admission/private.h"

#include "base/assert.h"

const struct datadir_peer *admission_known_peer(const struct admission *a, raft_id id)
{
    return known_peers_find(&a->known, id);
}

/* --- size limits --- */

void admission__update_limits(struct admission *a)
{
    uint32_t key_max = a->config.key_max;
    uint32_t value_max = a->config.value_max;

    for (uint32_t i = 0; i < a->known.count; i++) {
        const struct datadir_peer *peer = &a->known.items[i];

        if (peer->key_max == 0)
            continue;
        if (peer->key_max < key_max)
            key_max = peer->key_max;
        if (peer->value_max < value_max)
            value_max = peer->value_max;
    }
    if (key_max == a->key_max && value_max == a->value_max)
        return;
    a->key_max = key_max;
    a->value_max = value_max;
    a->config.ops->set_limits(a->config.ctx, key_max, value_max);
}

/* Limits must be equal at the first contact. A rolling restart may then raise them, and the old
 * ones apply until the last member has the new ones (decisions/0019). */
bool admission__limits_fit(const struct admission *a, const struct net_hello *hello)
{
    const struct datadir_peer *known = known_peers_find(&a->known, hello->from);
    const struct settings_cluster *own = a->config.cluster;

    if (known == NULL || known->key_max == 0)
        return hello->key_max == own->key_max && hello->value_max == own->value_max;
    return hello->key_max >= a->key_max && hello->value_max >= a->value_max;
}

/* --- incarnations --- */

bool admission__knows_other_incarnation(const struct admission *a, raft_id id, uint64_t incarnation)
{
    const struct datadir_peer *known = known_peers_find(&a->known, id);

    return known != NULL && known->incarnation != incarnation;
}

const struct replica_member *admission__disputed_member(const struct admission *a,
                                                        const struct net_hello *hello)
{
    for (uint32_t i = 0; i < hello->known_count; i++) {
        const struct replica_member *member = replica_member(a->replica, hello->known[i].id);

        if (member != NULL &&
            admission__knows_other_incarnation(a, member->id, hello->known[i].incarnation))
            return member;
    }
    return NULL;
}

/* --- changes --- */

static void forget(struct admission *a, raft_id id)
{
    dkv_assert(!admission__is_member(a, id));
    known_peers_forget(&a->known, id);
    admission__update_limits(a);
}

/* After a restart, PEERS may also name former members that are not dialed. */
bool admission__forget_former_members(struct admission *a)
{
    bool is_done = true;

    for (uint32_t i = a->known.count; i > 0; i--) {
        raft_id id = a->known.items[i - 1].id;

        if (admission__is_member(a, id))
            continue;
        if (replica_keeps_guest(a->replica, id) ||
            replica_has_old_members(a->replica, a->identity->dir.joined_index))
            is_done = false;
        else
            forget(a, id);
    }
    return is_done;
}

/* A full list that lacks a member must contain a former one. */
static void make_room(struct admission *a)
{
    for (uint32_t i = 0; i < MEMBERS_MAX && a->known.count == MEMBERS_MAX; i++) {
        if (!admission__is_member(a, a->known.items[i].id))
            forget(a, a->known.items[i].id);
    }
}

static struct datadir_peer learn_incarnation(struct admission *a, raft_id id, uint64_t incarnation)
{
    const struct datadir_peer *known = known_peers_find(&a->known, id);
    const struct datadir_peer peer = {.id = id, .incarnation = incarnation};

    if (known != NULL)
        return *known;
    make_room(a);
    known_peers_put(&a->known, &peer);
    return peer;
}

static void learn_caller(struct admission *a, const struct net_hello *hello)
{
    struct datadir_peer peer = learn_incarnation(a, hello->from, hello->incarnation);

    dkv_assert(peer.incarnation == hello->incarnation);
    if (peer.key_max == hello->key_max && peer.value_max == hello->value_max &&
        peer.entry_version == 1 + hello->features)
        return;
    peer.key_max = hello->key_max;
    peer.value_max = hello->value_max;
    peer.entry_version = 1 + hello->features;
    known_peers_put(&a->known, &peer);
    admission__update_limits(a);
}

void admission__learn(struct admission *a, const struct net_hello *hello)
{
    if (admission__is_member(a, hello->from))
        learn_caller(a, hello);
    for (uint32_t i = 0; i < hello->known_count; i++) {
        const struct net_known *known = &hello->known[i];
        const struct replica_acknowledged acknowledged = {.member = known->id,
                                                          .term = known->acked_term,
                                                          .log_term = known->acked_log_term,
                                                          .index = known->acked_index};

        if (known->id == a->identity->self)
            replica_remembered(a->replica, &acknowledged);
        else if (admission__is_member(a, known->id))
            (void)learn_incarnation(a, known->id, known->incarnation);
    }
}

void admission_remember(struct admission *a, const struct replica_acknowledged *acknowledged)
{
    const struct datadir_peer *known = known_peers_find(&a->known, acknowledged->member);
    struct datadir_peer peer;

    if (known == NULL || known->acked_term > acknowledged->term ||
        (known->acked_term == acknowledged->term && known->acked_index >= acknowledged->index))
        return;
    peer = *known;
    peer.acked_term = acknowledged->term;
    peer.acked_log_term = acknowledged->log_term;
    peer.acked_index = acknowledged->index;
    known_peers_put(&a->known, &peer);
}
