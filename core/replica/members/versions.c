/* Rolling upgrades: which entries of the log all members can read.
 *
 * Whatever an older dkvd could not read gets a higher version when it is added: a type of entry, or the
 * first byte of a command.  Nodes say in their hello up to which version they read, and a leader proposes
 * nothing that one of them does not.  Should a node be sent such an entry all the same, it stops before
 * anything of it is in its log: its data are whole, and the new version goes on with them. */
#include "replica/members/state.h"

#include <limits.h>
#include <string.h>

#include "base/exit_codes.h"
#include "kv/command.h"
#include "replica/identity/identity.h"

static unsigned version_of(const struct raft_entry *entry)
{
    switch (entry->type) {
    case RAFT_ENTRY_DATA:
        return kv_command_version(entry->data, entry->len);
    case RAFT_ENTRY_CONFIG:
    case RAFT_ENTRY_NOOP:
        return 1;
    default:
        return UINT_MAX;
    }
}

/* A token has to be revoked also while a member of unknown version is down. */
enum { READ_BY_THE_UNKNOWN = 2 };

/* For a member that has sent no hello since this node started.  Only a cluster with an identity
 * refuses releases before 0.3, so without one the member may return with any of them. */
static unsigned presumed_version(const struct replica *r, raft_id member)
{
    const struct replica_ops *ops = r->config.ops;
    unsigned version = 0;

    if (ops->recall_version == NULL || !cluster_identity_is_set(replica_identity(r)))
        return READ_BY_THE_UNKNOWN;
    /* A first member that has never been up must not keep a new cluster from its features. */
    if (!ops->recall_version(r->config.ctx, member, &version))
        return KV_COMMAND_VERSION;
    return version >= KV_COMMAND_VERSION_TXN ? version : READ_BY_THE_UNKNOWN;
}

/* What a node must read to hold the present state. */
static unsigned version_in_use(const struct replica *r)
{
    if (r->state.version_7_since_ms != 0)
        return KV_COMMAND_VERSION_7;
    if (r->state.needs_version_6)
        return KV_COMMAND_VERSION_6;
    if (r->state.needs_version_5)
        return KV_COMMAND_VERSION_5;
    if (r->state.needs_version_4)
        return KV_COMMAND_VERSION_4;
    return r->state.is_v2 ? KV_COMMAND_VERSION_TXN : 1;
}

/* A node announces this version if its storage cannot hold leases.  It reads all entries but
 * transactions and restores, so it can join a cluster whose log has times. */
enum { WITHOUT_LEASES = KV_COMMAND_VERSION_TXN - 1 };

static bool uses_transactions(const struct replica *r)
{
    if (!r->state.needs_version_5)
        return r->state.is_v2;
    return r->state.has_transactions || r->state.leases + r->state.receipts > 0 ||
           r->state.base != 0 || r->state.version_7_since_ms != 0;
}

static bool forbids_transactions(const struct replica *r, const struct replica_peer *peer)
{
    unsigned version = peer->entry_version;

    /* Once they are in use, a member that is down must not stop them.  Release 0.5 does not record
     * their use, so a new member may have exited at one in the log. */
    if (uses_transactions(r) || (peer->member.is_learner && !peer->member.stays_learner))
        return version == WITHOUT_LEASES && replica__can_reach(r, peer->member.id);
    if (version == 0 && r->config.ops->recall_version != NULL)
        (void)r->config.ops->recall_version(r->config.ctx, peer->member.id, &version);
    return version == WITHOUT_LEASES;
}

bool members__allow_transactions(const struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self && forbids_transactions(r, &r->peers[i]))
            return false;
    }
    return r->config.entry_version != WITHOUT_LEASES &&
           replica_common_version(r) >= KV_COMMAND_VERSION_TXN;
}

bool members__can_apply(const struct replica *r, const void *command, size_t len)
{
    unsigned version = kv_command_version(command, len), op = kv_command_peek_op(command, len);

    if (r->config.entry_version != WITHOUT_LEASES)
        return version <= r->config.entry_version;
    return version <= KV_COMMAND_VERSION && op != KV_OP_TXN && op != KV_OP_RESTORE;
}

static unsigned read_by(const struct replica *r, const struct replica_peer *peer)
{
    unsigned in_use = version_in_use(r);
    unsigned version =
        peer->entry_version != 0 ? peer->entry_version : presumed_version(r, peer->member.id);

    /* Once a version is in use, a member that is down must not stop it. */
    if (version < in_use && (peer->entry_version == 0 || !replica__can_reach(r, peer->member.id)))
        return in_use;
    return version;
}

unsigned replica_common_version(const struct replica *replica)
{
    unsigned least = replica->config.entry_version;

    for (size_t i = 0; i < replica->peers_count; i++) {
        const struct replica_peer *peer = &replica->peers[i];
        unsigned version = peer->member.id == replica->config.self ? least : read_by(replica, peer);

        if (version < least)
            least = version;
    }
    return least == WITHOUT_LEASES && replica->state.needs_version_5 ? version_in_use(replica)
                                                                     : least;
}

bool members__has_met_all(const struct replica *r)
{
    for (size_t i = 0; i < r->peers_count; i++) {
        if (r->peers[i].member.id != r->config.self && r->peers[i].entry_version == 0)
            return false;
    }
    return true;
}

bool members__knows_releases(const struct replica *r)
{
    for (const struct replica_peer *peer = r->peers; peer < r->peers + r->peers_count; peer++) {
        if (peer->member.id != r->config.self && peer->report.version[0] == '\0' &&
            replica__can_reach(r, peer->member.id))
            return false;
    }
    return true;
}

/* Release 0.3 exits at an entry that exceeds its segments, and does not announce their size.  It
 * required the same size on all nodes for such entries, so this node's stands in. */
bool members__can_all_log(const struct replica *r, uint32_t entry_len)
{
    static const char old[] = "0.3.";

    if (!wal_exceeds_segment(r->wal, entry_len))
        return true;
    for (size_t i = 0; i < r->peers_count; i++) {
        if (strncmp(r->peers[i].report.version, old, sizeof(old) - 1) == 0)
            return false;
    }
    return true;
}

bool replica_admits_version(const struct replica *replica, unsigned entry_version)
{
    if (entry_version == WITHOUT_LEASES)
        return !uses_transactions(replica);
    return entry_version >= version_in_use(replica);
}

unsigned replica_large_bits(const struct replica *replica)
{
    return replica->state.large;
}

/* Version 0.1 stops when its members change. */
bool replica__all_know_changes(const struct replica *r)
{
    return replica_common_version(r) >= 2;
}

/* Version 0.1 does not.  If a member that was not met yet is of that version, it drops the frame. */
bool replica__knows_marks(const struct replica_peer *peer)
{
    return peer->entry_version != 1;
}

bool replica__can_read(struct replica *r, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_APPEND || m->term < r->term)
        return true;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct raft_entry *entry = &m->entries[i];

        if (entry->type == RAFT_ENTRY_DATA ? members__can_apply(r, entry->data, entry->len)
                                           : version_of(entry) <= r->config.entry_version)
            continue;
        if (version_of(&m->entries[i]) <= KV_COMMAND_VERSION) {
            replica__fail(
                r, EXIT_CODE_DATA,
                "the cluster needs a storage backend that can hold leases, and this node's cannot: "
                "see storage.no_leases in this log; the node's data is intact");
            return false;
        }
        replica__fail(
            r, EXIT_CODE_DATA,
            "node %s sends entry %llu, which this version of dkvd cannot read: install the "
            "version that node %s has, and start this node again; its data are whole",
            replica__name_of(r, m->from), (unsigned long long)m->entries[i].index,
            replica__name_of(r, m->from));
        return false;
    }
    return true;
}
