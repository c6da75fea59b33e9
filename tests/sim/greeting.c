/* Hellos and their answers under a plan, as in core/node/node_peers.c, node_cluster.c and
 * node_join.c.  The replica judges them, and the verdicts are checked here. */
#include "clusters.h"

#include <string.h>

#include "datadir/identity_file.h"
#include "net/hello.h"

enum { HOLD_US = 2000000, LISTEN_US = 700000, WRITE_AGAIN_US = 5000000, CALL_US = 20000 };
#define NOBODY        UINT64_MAX
#define WALL_CLOCK_US ((uint64_t)1 << 50)
#define STOPPED_US    ((uint64_t)1 << 50)

static struct replica *replica_of(const struct node *n)
{
    return n->host->replica;
}

/* --- the data directory --- */

void greeting_configure(struct node *n, struct replica_config *config)
{
    const struct directory *dir = &n->dir;

    if (identity_file_read(n->host->fs, &n->stored) != DKV_OK)
        world_fail(n->world, n->number, "the file IDENTITY cannot be read");
    config->identity = n->stored;
    config->wall_clock_us = WALL_CLOCK_US + n->world->now_us;
    n->configurations = n->store_again_us = 0;
    if (!world_has_clusters(n->world))
        return;
    config->self = n->id;
    config->incarnation += dir->incarnation * NODES_MAX;
    config->has_company = dir->has_company;
    config->alone_term = dir->alone_term;
    config->auto_join = true;
    config->listen_us = LISTEN_US;
    n->is_held = n->joined_index == 0;
    if (n->is_held)
        config->hold_us = config->members_count > 1 ? HOLD_US : LISTEN_US;
}

/* The daemon writes it in the background, so a crash may come first. */
static void store_identity(struct node *n)
{
    const struct cluster_identity *identity = replica_identity(replica_of(n));
    struct world *w = n->world;

    if (cluster_identity_equal(&n->stored, identity) || w->now_us < n->store_again_us)
        return;
    if (n->is_old)
        world_fail(w, n->number, "R-C7: a node that is not upgraded has an identity in its log");
    if (world_chance(w, 4) != 0)
        return;
    if (identity_file_write(n->host->fs, identity) == DKV_OK)
        n->stored = *identity;
    else
        n->store_again_us = w->now_us + WRITE_AGAIN_US;
}

static const struct met *find_met(const struct node *n, raft_id id)
{
    for (uint32_t i = 0; i < n->dir.met_count; i++) {
        if (n->dir.met[i].id == id)
            return &n->dir.met[i];
    }
    return NULL;
}

static void learn(struct node *n, struct met met)
{
    if (met.id != n->id && find_met(n, met.id) == NULL && n->dir.met_count < MET_MAX &&
        replica_member(replica_of(n), met.id) != NULL)
        n->dir.met[n->dir.met_count++] = met;
}

static void forget_former_members(struct node *n)
{
    const struct replica *r = replica_of(n);

    for (uint32_t i = n->dir.met_count; i > 0; i--) {
        raft_id id = n->dir.met[i - 1].id;

        if (replica_member(r, id) == NULL && !replica_keeps_guest(r, id) &&
            !replica_has_old_members(r, n->joined_index))
            n->dir.met[i - 1] = n->dir.met[--n->dir.met_count];
    }
}

/* --- after each turn --- */

static void close_foreign_peers(struct node *n)
{
    raft_id id;

    while ((id = replica_foreign_peer(replica_of(n))) != 0) {
        if (!world_has_clusters(n->world))
            world_fail(n->world, n->number, "R-C6: takes a member for a node of another cluster");
        net_reset(n->world, n->number, place_of(id));
        net_reset(n->world, place_of(id), n->number);
        replica_peer_closed(replica_of(n), id);
    }
}

static bool are_all_connected(const struct node *n)
{
    for (uint32_t i = 0; i < n->world->plan->settings.nodes; i++) {
        if (i != n->number && !n->world->links[n->number][i].is_up)
            return false;
    }
    return true;
}

void greeting_after_turn(struct node *n)
{
    struct world *w = n->world;
    const struct replica *r = replica_of(n);
    raft_index index;

    store_identity(n);
    close_foreign_peers(n);
    if (!world_has_clusters(w))
        return;
    histories_turn(n);
    forget_former_members(n);
    if (n->is_held && are_all_connected(n)) {
        n->is_held = false;
        replica_release(replica_of(n));
    }
    n->dir.has_company = n->dir.has_company || replica_member_at(r, 1) != NULL;
    if (replica_members_are_settled(r, &index))
        n->dir.alone_term = 0;
    for (uint32_t i = 0; i < w->count && n->configurations != replica_configurations(r); i++) {
        if (i != n->number)
            net_look_later(w, n->number, i, world_chance(w, CALL_US));
    }
    n->configurations = replica_configurations(r);
}

/* --- whom it calls --- */

raft_id greeting_member_at(const struct node *n, uint32_t place)
{
    const struct replica_member *m;
    raft_id found = 0;

    for (size_t i = 0; (m = replica_member_at(replica_of(n), i)) != NULL; i++) {
        if (place_of(m->id) == place && found != n->world->nodes[place]->id)
            found = m->id;
    }
    return found;
}

bool greeting_is_due(const struct node *caller, uint32_t to)
{
    const struct former_member *former;

    if (caller->world->links[caller->number][to].is_wanted)
        return true;
    for (size_t i = 0; (former = replica_member_to_call(replica_of(caller), i)) != NULL; i++) {
        if (strcmp(former->address, host_member(to).address) == 0)
            return true;
    }
    return false;
}

static raft_id called_id(const struct node *caller, const struct node *callee)
{
    const struct link *link = &caller->world->links[caller->number][callee->number];
    raft_id member = greeting_member_at(caller, callee->number);

    if (!link->is_wanted)
        return NOBODY;
    return member == 0 || link->is_stranger ? link->peer : member;
}

/* --- the callee --- */

static struct cluster_claim claim_of(const struct node *n)
{
    struct cluster_claim claim = {.has_data = n->members_index > 0};

    if (!n->is_old)
        replica_claim(replica_of(n), &claim);
    return claim;
}

static bool knows_other_data(const struct node *caller, const struct node *callee)
{
    const struct met *self = find_met(caller, callee->id);

    for (uint32_t i = 0; i < caller->dir.met_count; i++) {
        const struct met *theirs = &caller->dir.met[i], *ours = find_met(callee, theirs->id);

        if (ours != NULL && ours->incarnation != theirs->incarnation &&
            replica_member(replica_of(callee), ours->id) != NULL)
            return true;
    }
    return self != NULL && self->incarnation != callee->dir.incarnation;
}

static uint32_t judge_member(struct node *n, const struct node *from,
                             const struct replica_contact *caller)
{
    const struct replica *r = replica_of(n);
    const struct met *met = find_met(n, from->id);
    struct link *back = &n->world->links[n->number][from->number];
    bool is_member = replica_member(r, from->id) != NULL;

    if (caller->calls_other_id)
        return replica_member(r, called_id(from, n)) != NULL ? NET_LATER : NET_WRONG_NODE;
    if (replica_was_removed(r, from->id, from->members_index) &&
        replica_confirms_removal(r, caller))
        return NET_REMOVED;
    if (!is_member && !replica_admits_stranger(r, from->id, from->members_index))
        return NET_UNKNOWN_NODE;
    if ((met != NULL && met->incarnation != from->dir.incarnation) || caller->knows_other_data)
        return NET_OTHER_INCARNATION;
    if (!is_member) {
        back->is_stranger = back->is_stranger || !back->is_wanted || back->peer != from->id;
        back->is_wanted = n->has_guests = true;
        back->peer = from->id;
        net_look_later(n->world, n->number, from->number, world_chance(n->world, CALL_US));
    }
    learn(n, (struct met){from->id, from->dir.incarnation});
    for (uint32_t i = 0; i < from->dir.met_count; i++)
        learn(n, from->dir.met[i]);
    if (!n->is_old)
        replica_peer_claims(replica_of(n), from->id, &caller->claim);
    return NET_WELCOME;
}

static uint32_t judge_hello(struct node *n, struct node *from)
{
    struct world *w = n->world;
    struct replica_member who = host_member(from->number);
    struct replica_contact caller = {.id = from->id,
                                     .name = who.name,
                                     .address = who.address,
                                     .members_count = from->dir.met_count + 1,
                                     .claim = claim_of(from),
                                     .has_same_cluster_id = true,
                                     .calls_this_name = true,
                                     .calls_this_member = true,
                                     .calls_other_id = called_id(from, n) != n->id,
                                     .knows_other_data = knows_other_data(from, n)};
    enum replica_verdict verdict =
        n->is_old ? VERDICT_COMPATIBLE : replica_judge_caller(replica_of(n), &caller);

    if (verdict == VERDICT_COMPATIBLE)
        return judge_member(n, from, &caller);
    world_note(w, n->number, "refuses node, verdict", from->number + 1, verdict);
    if (verdict == VERDICT_TOO_OLD && from->is_old)
        return NET_UNKNOWN_NODE;
    if (!world_has_clusters(w))
        world_fail(w, n->number, "R-C6: takes n%u for a node of another cluster", from->number + 1);
    if (verdict == VERDICT_JOIN)
        clusters_join_instead(n);
    return verdict == VERDICT_CONFLICT ? NET_CONFLICT : NET_LATER;
}

/* --- the caller --- */

static void hear_conflict(struct node *n, struct node *from)
{
    struct cluster_claim claim = claim_of(from);
    bool was_fenced = replica_is_fenced(replica_of(n));

    replica_hear_conflict(replica_of(n), host_member(from->number).name, &claim);
    if (!was_fenced && replica_is_fenced(replica_of(n)))
        histories_check_fence(n, from);
    node_touched(n);
    node_touched(from);
}

static void hear_refusal(struct node *n, const struct node *from, uint32_t verdict)
{
    struct cluster_claim claim = claim_of(from);

    if (world_has_clusters(n->world) && !replica_is_new(replica_of(from)) && n->joined_index == 0 &&
        replica_is_new(replica_of(n))) {
        clusters_join_instead(n);
        return;
    }
    if (verdict == NET_WRONG_NODE || (!n->is_old && !replica_believes(replica_of(n), &claim)))
        return;
    if (!world_has_clusters(n->world)) {
        members_leave(n);
        return;
    }
    if (history_of(n) != NULL && history_of(n) != history_of(from))
        world_fail(n->world, n->number, "R-C3: stops at the word of another cluster");
    world_note(n->world, n->number, "is refused, and stops", from->number + 1, verdict);
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, STOPPED_US);
}

static bool takes_welcome(const struct node *n, const struct node *from)
{
    struct replica_contact callee = {.id = from->id, .claim = claim_of(from)};

    return n->is_old || replica_judge_welcome(replica_of(n), &callee) == VERDICT_COMPATIBLE;
}

bool greeting_exchange(struct node *caller, struct node *callee)
{
    bool was_fenced = replica_is_fenced(replica_of(callee));
    bool can_meet = world_has_clusters(caller->world) && histories_can_meet(caller, callee);
    uint32_t verdict;

    node_touch(caller);
    node_touch(callee);
    verdict = judge_hello(callee, caller);
    if (verdict == NET_WELCOME)
        return takes_welcome(caller, callee);
    if (verdict == NET_CONFLICT) {
        if (!was_fenced && replica_is_fenced(replica_of(callee)))
            histories_check_fence(callee, caller);
        hear_conflict(caller, callee);
    } else if (verdict != NET_LATER && verdict != NET_UNKNOWN_NODE &&
               called_id(caller, callee) != NOBODY) {
        hear_refusal(caller, callee, verdict);
    }
    if (can_meet && node_is_up(caller) && node_is_up(callee))
        histories_meet(caller, callee);
    return false;
}

/* --- upgrades --- */

void greeting_upgrade(struct node *n, uint64_t down_us)
{
    if (n->is_old && node_is_up(n))
        node_end(n, END_STOP, FS_MEM_KEEP_ALL, down_us);
    n->is_old = false;
}

/* Without a restart, because the faults are over. */
void greeting_heal(struct node *n)
{
    for (uint32_t i = 0; i < n->world->count && n->is_old; i++) {
        net_reset(n->world, n->number, i);
        net_reset(n->world, i, n->number);
    }
    n->is_old = false;
}

void greeting_check_end(struct world *w)
{
    const struct cluster_identity *first = NULL;

    for (uint32_t i = 0; i < w->count; i++) {
        const struct cluster_identity *own;

        if (!node_is_up(w->nodes[i]))
            continue;
        own = replica_identity(replica_of(w->nodes[i]));
        first = first == NULL ? own : first;
        if (!cluster_identity_is_set(own) || !cluster_identity_equal(own, first))
            world_fail(w, i, "R-C6: in the end it has no identity, or another than the others");
        if (cluster_identity_is_adopted(own) && w->plan->settings.old_nodes == 0)
            world_fail(w, i, "R-C7: a new cluster has adopted its identity, and counts as older");
    }
}
