/* The other members: who may talk to us, what arrives from them, what the replica sends. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/exit_codes.h"
#include "base/log.h"
#include "base/slowlog.h"
#include "node/node_private.h"
#include "replica/wire.h"

/* --- for the replica --- */

static bool send_frame(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    struct node *n = ctx;

    return n->links != NULL &&
           links_send(n->links, to, type, payload, type == FRAME_RAFT && wire_is_urgent(payload));
}

static bool is_reachable(void *ctx, raft_id peer)
{
    struct node *n = ctx;

    return n->links != NULL && links_is_ready(n->links, peer);
}

static void post_apply(void *ctx, struct apply_job *job)
{
    struct node *n = ctx;

    applier_post(n->applier, job);
}

static void storage_damaged(void *ctx)
{
    struct node *n = ctx;

    atomic_store(&n->verdict, DKV_ECORRUPT);
}

static void begin_anew(void *ctx)
{
    node__begin_anew(ctx);
}

/* --- incarnations: a member that lost its disk may not vote as if it had not --- */

static struct net_known known_for_hello(const struct datadir_peer *p)
{
    return (struct net_known){.id = p->id,
                              .incarnation = p->incarnation,
                              .acked_term = p->acked_term,
                              .acked_log_term = p->acked_log_term,
                              .acked_index = p->acked_index};
}

/* Our hellos say whom we have met: two nodes that know different directories of a third have
 * different histories, and must not agree on a log. */
static void tell_known(struct node *n)
{
    struct net_known known[MEMBERS_MAX];

    for (uint32_t i = 0; i < n->known.count; i++)
        known[i] = known_for_hello(&n->known.items[i]);
    links_set_known(n->links, known, n->known.count);
}

/* True if it is the one that is known, or none was. */
static bool is_same_incarnation(const struct node *n, uint64_t id, uint64_t incarnation)
{
    const struct datadir_peer *known = known_peers_find(&n->known, id);

    return known == NULL || known->incarnation == incarnation;
}

/* Its limits do not bind the cluster any more, and its place in the file PEERS is needed for others. */
static void forget(struct node *n, uint64_t id)
{
    known_peers_forget(&n->known, id);
    tell_known(n);
    node__find_size_limits(n);
}

/* For a member that is new in the list.  If that is full, it has a former member. */
static void make_room(struct node *n)
{
    for (uint32_t i = 0; i < MEMBERS_MAX && n->known.count == MEMBERS_MAX; i++) {
        if (replica_member(n->replica, n->known.items[i].id) == NULL)
            forget(n, n->known.items[i].id);
    }
}

static void learn(struct node *n, const struct datadir_peer *peer)
{
    const struct datadir_peer *known = known_peers_find(&n->known, peer->id);
    struct datadir_peer news = *peer;
    bool is_news =
        known == NULL || (peer->key_max != 0 &&
                          (peer->key_max != known->key_max || peer->value_max != known->value_max ||
                           peer->entry_version != known->entry_version));

    if (!is_news || peer->id == n->identity.self || replica_member(n->replica, peer->id) == NULL)
        return;
    if (known != NULL) {
        news.acked_term = known->acked_term;
        news.acked_log_term = known->acked_log_term;
        news.acked_index = known->acked_index;
    } else {
        make_room(n);
    }
    known_peers_put(&n->known, &news);
    tell_known(n);
    node__find_size_limits(n);
}

/* Of the replica: it is said to that member in the next hello, if it comes back with less. */
static void remember(void *ctx, const struct replica_acknowledged *acknowledged)
{
    struct node *n = ctx;
    const struct datadir_peer *known = known_peers_find(&n->known, acknowledged->member);
    struct datadir_peer peer;

    if (known == NULL || known->acked_term > acknowledged->term ||
        (known->acked_term == acknowledged->term && known->acked_index >= acknowledged->index))
        return;
    peer = *known;
    peer.acked_term = acknowledged->term;
    peer.acked_log_term = acknowledged->log_term;
    peer.acked_index = acknowledged->index;
    known_peers_put(&n->known, &peer);
    if (n->links != NULL)
        tell_known(n);
}

static bool recall_version(void *ctx, raft_id member, unsigned *version_out)
{
    const struct node *n = ctx;
    const struct datadir_peer *known = known_peers_find(&n->known, member);

    *version_out = known != NULL ? known->entry_version : 0;
    return known != NULL;
}

const struct replica_ops node__replica_ops = {.send = send_frame,
                                              .is_reachable = is_reachable,
                                              .probe = node__probe,
                                              .end_probe = node__end_probe,
                                              .apply = post_apply,
                                              .remember = remember,
                                              .recall_version = recall_version,
                                              .storage_damaged = storage_damaged,
                                              .sync_storage = node__sync_storage,
                                              .slow_write = slowlog_add,
                                              .storage_limit = node__storage_limit,
                                              .check_tokens = node__check_tokens,
                                              .begin_anew = begin_anew};

static void hear_of_self(struct node *n, const struct net_known *self)
{
    replica_remembered(n->replica, &(struct replica_acknowledged){.member = self->id,
                                                                  .term = self->acked_term,
                                                                  .log_term = self->acked_log_term,
                                                                  .index = self->acked_index});
}

/* Who is no member any more has no say. */
const struct net_known *node__contradiction(const struct node *n, const struct net_hello *hello)
{
    for (uint32_t i = 0; i < hello->known_count; i++) {
        if (replica_member(n->replica, hello->known[i].id) != NULL &&
            !is_same_incarnation(n, hello->known[i].id, hello->known[i].incarnation))
            return &hello->known[i];
    }
    return NULL;
}

/* Answers go over a connection of this node's own. */
static void call_stranger(struct node *n, const struct net_hello *hello)
{
    log_info("net", "net.stranger", "a node that may have joined while this one was away is let in",
             LOG_STR("peer", hello->name), LOG_STR("address", hello->peer), LOG_END);
    links_add(n->links, hello->from, hello->name, hello->peer, NULL);
    n->strangers[n->strangers_count++] = hello->from;
    n->has_guests = true;
}

static void welcome(struct node *n, const struct net_hello *hello)
{
    if (replica_member(n->replica, hello->from) == NULL && !links_has(n->links, hello->from))
        call_stranger(n, hello);
    learn(n, &(struct datadir_peer){.id = hello->from,
                                    .incarnation = hello->incarnation,
                                    .key_max = hello->key_max,
                                    .value_max = hello->value_max,
                                    .entry_version = 1 + hello->features});
    for (uint32_t i = 0; i < hello->known_count; i++) {
        if (hello->known[i].id == n->identity.self)
            hear_of_self(n, &hello->known[i]);
        learn(n, &(struct datadir_peer){.id = hello->known[i].id,
                                        .incarnation = hello->known[i].incarnation});
    }
    replica_peer_http(n->replica, hello->from, hello->http, hello->storage);
    replica_peer_etcd(n->replica, hello->from, hello->etcd);
    replica_peer_reads(n->replica, hello->from, 1 + hello->features);
    replica_peer_claims(n->replica, hello->from, &hello->claim);
}

static void refuse_hello(struct net_hello_answer *answer, uint32_t verdict, const char *fmt, ...)
    DKV_PRINTF(3, 4);
static void refuse_hello(struct net_hello_answer *answer, uint32_t verdict, const char *fmt, ...)
{
    va_list ap;

    answer->verdict = verdict;
    va_start(ap, fmt);
    vsnprintf(answer->why, sizeof(answer->why), fmt, ap);
    va_end(ap);
}

/* Equal at the first meeting.  Later they may grow, node by node: until the last one has the new
 * limits, the old ones are in force (decisions/0019). */
static bool limits_fit(const struct node *n, const struct net_hello *hello)
{
    const struct datadir_peer *known = known_peers_find(&n->known, hello->from);
    const struct settings_cluster *s = &n->settings->cluster;

    if (known == NULL || known->key_max == 0)
        return hello->key_max == s->key_max && hello->value_max == s->value_max;
    return hello->key_max >= n->key_max && hello->value_max >= n->value_max;
}

/* As the data directory tells: it was met as a member, or named when this node joined. */
static bool was_member(const struct node *n, const struct net_hello *hello)
{
    const struct datadir_peer *known = known_peers_find(&n->known, hello->from);

    for (size_t i = 0; i < n->identity.members_count; i++) {
        if (n->identity.members[i].id == hello->from)
            return strcmp(n->identity.members[i].name, hello->name) == 0;
    }
    return known != NULL && known->incarnation == hello->incarnation;
}

/* Where names are not proved, a caller could as well use that of a member. */
static bool is_believed(const struct node *n, const struct net_hello *hello)
{
    if ((n->life->plugins.peer_transport->caps & DKV_CAP_PEER_NAME) == 0)
        return true;
    if (replica_has_old_members(n->replica, n->identity.dir.joined_index) && was_member(n, hello))
        return true;
    return replica_believes_stranger(n->replica, hello->from, hello->name);
}

static bool admits_stranger(const struct node *n, const struct net_hello *hello)
{
    bool can_call_back = links_has(n->links, hello->from) ||
                         (hello->peer[0] != '\0' && n->strangers_count < NODE_STRANGERS_MAX);

    return can_call_back && hello->from != 0 &&
           replica_admits_stranger(n->replica, hello->from, hello->members_index) &&
           is_believed(n, hello);
}

/* This node lost its data, and is about to replace what it was. */
static bool is_for_the_one_before(const struct node *n, const struct net_hello *hello)
{
    const struct replica_member *m = replica_member(n->replica, hello->to);

    return m != NULL && m->id != n->identity.self &&
           strcmp(m->name, n->identity.dir.node_name) == 0;
}

/* The caller's address is surely wrong only if the member that it wants is known to be somewhere else.  A node
 * that replaces another one, or itself, gets the calls for that one, whose id it may never have heard. */
static void refuse_wrong_node(const struct node *n, const struct net_hello *hello,
                              struct net_hello_answer *answer)
{
    const struct replica_member *wanted = replica_member(n->replica, hello->to);
    const struct replica_member *self = replica_member(n->replica, n->identity.self);
    const char *name = n->identity.dir.node_name;

    if (wanted != NULL && self != NULL && strcmp(wanted->address, self->address) != 0)
        refuse_hello(answer, NET_WRONG_NODE,
                     "this address is node %s; correct cluster.peers of node %s", name,
                     hello->name);
    else
        refuse_hello(answer, NET_WRONG_NODE,
                     "node %s at this address is not the member that node %s calls. That is normal "
                     "while a node is replaced; otherwise check the addresses in GET /cluster",
                     name, hello->name);
}

static void greet_member(struct node *n, const struct net_hello *hello,
                         struct net_hello_answer *answer_out)
{
    const struct datadir_identity *us = &n->identity.dir;
    const struct net_known *other = node__contradiction(n, hello);
    struct replica_contact caller = node__describe_caller(n, hello);

    if (!node__admits_cluster(n, hello, &caller, answer_out))
        return;
    /* An empty node with a mistyped address must not be drawn into a cluster that it does not mean. */
    if (caller.claim.is_present && !caller.calls_this_name &&
        !replica_is_related(n->replica, &caller))
        answer_out->has_cluster = false;
    if (!caller.has_same_cluster_id)
        refuse_hello(
            answer_out, NET_WRONG_CLUSTER,
            "node %s is of cluster %s with another list of first members; cluster.name and "
            "cluster.peers must be the same on every node",
            us->node_name, us->cluster_name);
    else if (is_for_the_one_before(n, hello))
        answer_out->verdict = NET_LATER;
    else if (hello->to != n->identity.self)
        refuse_wrong_node(n, hello, answer_out);
    else if (hello->from == n->identity.self)
        refuse_hello(answer_out, NET_UNKNOWN_NODE, "the caller says that it is node %s itself",
                     us->node_name);
    else if (replica_confirms_removal(n->replica, &caller) &&
             replica_was_removed(n->replica, hello->from, hello->members_index))
        refuse_hello(answer_out, NET_REMOVED, "node %s was removed from the cluster", hello->name);
    else if (replica_member(n->replica, hello->from) == NULL && !admits_stranger(n, hello))
        refuse_hello(answer_out, NET_UNKNOWN_NODE,
                     "node %s is no member of the cluster that node %s knows", hello->name,
                     us->node_name);
    else if (!is_same_incarnation(n, hello->from, hello->incarnation))
        refuse_hello(
            answer_out, NET_OTHER_INCARNATION,
            "node %s comes back with another data directory than node %s knows: what it had "
            "promised to keep is gone, so it may not vote. Put its data directory back; if that "
            "is lost, see RECOVERY in dkvd(8)",
            hello->name, us->node_name);
    else if (other != NULL)
        refuse_hello(
            answer_out, NET_OTHER_INCARNATION,
            "node %s and node %s have met different data directories of node %s, which was "
            "emptied in between: they may have acknowledged different writes. Keep all data "
            "directories, and see \"Two clusters\" in docs/recovery.md",
            hello->name, us->node_name, replica_member(n->replica, other->id)->name);
    else if (!limits_fit(n, hello))
        refuse_hello(
            answer_out, NET_OTHER_LIMITS,
            "node %s has cluster.key_max = %u and cluster.value_max = %u, node %s has %llu and "
            "%llu; they must be the same on every node, and may be raised node by node, not "
            "lowered",
            hello->name, hello->key_max, hello->value_max, us->node_name,
            (unsigned long long)n->settings->cluster.key_max,
            (unsigned long long)n->settings->cluster.value_max);
    else
        welcome(n, hello);
}

static void on_greet(void *ctx, const struct net_hello *hello, struct net_hello_answer *answer_out)
{
    struct node *n = ctx;

    answer_out->has_cluster = !n->identity.is_joining && !replica_is_new(n->replica);
    if (hello->to == 0) {
        node__greet_joiner(n, hello, answer_out);
    } else if (n->identity.is_joining || n->life->forgets_cluster) {
        node__join_caller(n, hello);
        answer_out->verdict = NET_LATER;
    } else {
        greet_member(n, hello, answer_out);
    }
    replica_claim(n->replica, &answer_out->claim);
    snprintf(answer_out->name, sizeof(answer_out->name), "%s", n->identity.dir.node_name);
}

/* --- from net --- */

static const char *name_of(void *ctx, uint64_t peer_id)
{
    const struct node *n = ctx;
    const struct replica_member *m = replica_member(n->replica, peer_id);

    return m == NULL ? NULL : m->name;
}

static bool are_all_ready(const struct node *n)
{
    uint64_t id;

    for (uint32_t i = 0; (id = links_peer_at(n->links, i)) != 0; i++) {
        if (!links_is_ready(n->links, id))
            return false;
    }
    return true;
}

static void on_ready(void *ctx, uint64_t peer_id)
{
    struct node *n = ctx;
    const struct replica_member *m = replica_member(n->replica, peer_id);

    log_info("net", "net.connected", "connected to a peer",
             LOG_STR("peer", m == NULL ? "" : m->name), LOG_END);
    replica_peer_ready(n->replica, peer_id);
    if (n->is_held && n->settings->cluster.bootstrap && are_all_ready(n)) {
        n->is_held = false;
        replica_release(n->replica);
    }
}

static void on_lost(void *ctx, uint64_t peer_id)
{
    struct node *n = ctx;

    replica_peer_lost(n->replica, peer_id);
}

/* Who is wrong about the members or the limits: a node that never had an entry, and that most others refuse.  One
 * with data goes on, because it is not the one that was configured last. */
static bool is_the_odd_one(const struct node *n)
{
    uint32_t refusals =
        links_refusals(n->links, NET_WRONG_CLUSTER) + links_refusals(n->links, NET_OTHER_LIMITS);
    uint32_t others = 0;

    while (links_peer_at(n->links, others) != 0)
        others++;
    return replica_is_new(n->replica) && 2 * refusals > others;
}

static void on_refused(void *ctx, uint64_t peer_id, const struct net_hello_answer *answer)
{
    struct node *n = ctx;

    if (answer->verdict == NET_CONFLICT && !n->identity.is_joining)
        replica_hear_conflict(n->replica, answer->name, &answer->claim);
    if (peer_id == 0 || node__hear_of_cluster(n, answer))
        return;
    if ((answer->verdict != NET_OTHER_INCARNATION ||
         !replica_believes(n->replica, &answer->claim)) &&
        !is_the_odd_one(n))
        return; /* said by the link's note, and tried again */
    if (n->stop != NODE_RUNNING)
        return; /* another peer said so first */
    log_fatal("net", "net.refused", "a peer does not let this node in; the node stops",
              LOG_STR("err", answer->why), LOG_END);
    replica_was_refused(n->replica);
    node__stop(n, answer->verdict == NET_OTHER_LIMITS ? EXIT_CODE_CONFIG : EXIT_CODE_DATA);
}

static void on_frame(void *ctx, uint64_t from, uint8_t type, struct blob *payload)
{
    struct node *n = ctx;

    replica_frame(n->replica, from, type, payload);
}

static void on_note(void *ctx, const char *text)
{
    (void)ctx;
    log_warn("net", "net.note", "a peer connection failed or was closed", LOG_STR("err", text),
             LOG_END);
}

/* One that turns out to be a member greets again: only now can its name be compared, and what it says be kept. */
static void review_strangers(struct node *n)
{
    for (uint32_t i = n->strangers_count; i > 0; i--) {
        uint64_t id = n->strangers[i - 1];

        if (replica_member(n->replica, id) != NULL) {
            links_remove(n->links, id);
            replica_peer_lost(n->replica, id);
        }
        if (!links_has(n->links, id))
            n->strangers[i - 1] = n->strangers[--n->strangers_count];
    }
}

/* A node that catches up can pass any number of members before they are settled.  All members, and the strangers
 * that may call before the next turn, must still have room.  So must the leader, which is always kept. */
enum { GUESTS_MAX = LINKS_MAX - MEMBERS_MAX - NODE_STRANGERS_MAX - 1 };

static void close_guests(struct node *n)
{
    uint32_t guests = 0;
    uint64_t id;

    for (uint32_t i = 0; (id = links_peer_at(n->links, i)) != 0;) {
        if (replica_member(n->replica, id) != NULL) {
            i++;
        } else if (replica_keeps_guest(n->replica, id) &&
                   (id == replica_leader(n->replica) || guests++ < GUESTS_MAX)) {
            n->has_guests = true;
            i++;
        } else {
            links_remove(n->links, id); /* another one is at its place now */
        }
    }
}

/* Not only those that have a connection: after a start, the file PEERS can name others. */
static void forget_former_members(struct node *n)
{
    for (uint32_t i = n->known.count; i > 0; i--) {
        uint64_t id = n->known.items[i - 1].id;

        if (replica_member(n->replica, id) != NULL)
            continue;
        if (replica_keeps_guest(n->replica, id) ||
            replica_has_old_members(n->replica, n->identity.dir.joined_index))
            n->has_guests = true;
        else
            forget(n, id);
    }
}

void node__follow_members(struct node *n)
{
    const struct replica_member *m;
    raft_index index;

    if (n->identity.is_joining) {
        node__ask_sponsors(n);
        return;
    }
    node__note_members(n);
    node__follow_cluster(n);
    if (n->links == NULL)
        return;
    if (replica_members_are_settled(n->replica, &index) &&
        replica_member(n->replica, n->identity.self) != NULL)
        links_set_members_index(
            n->links, index > n->identity.dir.joined_index ? index : n->identity.dir.joined_index);
    if (n->members_version == replica_members_version(n->replica) && !n->has_guests)
        return;
    n->members_version = replica_members_version(n->replica);
    n->has_guests = false;
    links_flush(n->links); /* who leaves may wait for an answer */
    close_guests(n);
    forget_former_members(n);
    review_strangers(n);
    for (size_t i = 0; (m = replica_member_at(n->replica, i)) != NULL; i++) {
        if (links_has(n->links, m->id))
            links_move(n->links, m->id, m->address);
        else if (m->id != n->identity.self)
            links_add(n->links, m->id, m->name, m->address, m->other_address);
    }
}

/* Where a round trip takes longer than an election timeout, no cluster works. */
static uint64_t redial_us(const struct settings *s)
{
    uint64_t least_us = (uint64_t)LINK_RETRY_MAX_MS * 1000;

    return s->raft.election_timeout_us > least_us ? s->raft.election_timeout_us : least_us;
}

int node__open_peers(struct node *n, struct dkv_error *err)
{
    const struct size_limits limits = node__size_limits(n);
    const struct settings *s = n->settings;
    struct links_config config = {.env = daemon_env_base(n->env),
                                  .base = n->base,
                                  .transport = n->life->plugins.peer_transport,
                                  .listen_address = s->peer.listen.text,
                                  .queue_bytes_max = s->peer.queue_max,
                                  .connect_timeout_us = s->peer.connect_timeout_us,
                                  .members_count =
                                      (uint32_t)n->identity.members_count + NODE_MORE_MEMBERS,
                                  .is_joining = n->identity.is_joining,
                                  .ctx = n,
                                  .redial_us = redial_us(s),
                                  .complete = node__complete_hello,
                                  .check_welcome = node__check_welcome,
                                  .ready = on_ready,
                                  .lost = on_lost,
                                  .refused = on_refused,
                                  .name_of = name_of,
                                  .greet = on_greet,
                                  .frame = on_frame,
                                  .note = on_note};
    int status;

    status = known_peers_open(&n->known, config.env, err);
    if (status != DKV_OK)
        return status;
    node__find_size_limits(n);
    if (s->peer.listen.host == NULL)
        return DKV_OK; /* nobody is to come */
    memcpy(config.hello.cluster_id, n->identity.dir.cluster_id, sizeof(config.hello.cluster_id));
    config.hello.features = limits.entry_version - 1;
    config.hello.from = n->identity.self;
    config.hello.incarnation = n->identity.dir.incarnation;
    snprintf(config.hello.name, sizeof(config.hello.name), "%s", n->identity.dir.node_name);
    snprintf(config.hello.http, sizeof(config.hello.http), "%s", s->http.advertise.text);
    snprintf(config.hello.etcd, sizeof(config.hello.etcd), "%s", n->etcd_url);
    snprintf(config.hello.storage, sizeof(config.hello.storage), "%s", s->storage.plugin);
    config.hello.key_max = limits.key_max;
    config.hello.value_max = limits.value_max;
    config.hello.members_index = n->identity.dir.joined_index;
    snprintf(config.hello.cluster, sizeof(config.hello.cluster), "%s", s->cluster.name);
    snprintf(config.hello.peer, sizeof(config.hello.peer), "%s",
             s->peer.advertise.host == NULL ? "" : s->peer.advertise.text);
    status = links_open(&config, &n->links, err);
    if (status != DKV_OK)
        return status;
    tell_known(n);
    if (n->identity.is_joining)
        node__ask_to_join(n);
    else
        node__follow_members(n);
    return DKV_OK;
}
