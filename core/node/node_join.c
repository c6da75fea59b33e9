/* How a node becomes a member of a cluster that is there already.
 *
 * A node that no cluster has runs without a log.  It calls all that it knows, again and again, and asks to
 * join.  They tell their leader; when that has made it a member, they answer with all that the node needs to
 * begin: what the cluster is, and who is in it.  It writes that down, and begins again, as a member. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/mem.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

/* --- the node that wants to join --- */

void node__ask_to_join(struct node *n)
{
    const struct conf_peer_list *peers = &n->settings->cluster.peers;
    uint64_t number = 1;

    for (size_t i = 0; i < peers->count; i++) {
        if (i != n->settings->cluster.self)
            links_add(n->links, number++, peers->items[i].name, peers->items[i].address.text, NULL);
    }
    log_info(
        "node", "node.joining",
        n->settings->cluster.bootstrap
            ? "this node is in no cluster yet, and asks the nodes of the configuration to let it in"
            : "this node is in no cluster yet, and asks to join one: cluster.bootstrap = no "
              "forbids founding",
        LOG_U64("asked", number - 1), LOG_STR("address", n->settings->peer.advertise.text),
        LOG_END);
}

static bool is_asked(const struct node *n, const struct net_hello *hello)
{
    const struct conf_peer_list *peers = &n->settings->cluster.peers;

    for (size_t i = 0; i < peers->count; i++) {
        if (strcmp(peers->items[i].name, hello->name) == 0 &&
            strcmp(peers->items[i].address.text, hello->peer) == 0)
            return true;
    }
    for (uint32_t i = 0; i < n->sponsors_count; i++) {
        if (strcmp(n->sponsors[i].name, hello->name) == 0 &&
            strcmp(n->sponsors[i].address, hello->peer) == 0)
            return true;
    }
    return false;
}

/* The configuration of an emptied node may name nobody who is still a member.  Release 0.2 does not
 * say which name it calls. */
static void note_sponsor(struct node *n, const struct net_hello *hello)
{
    const char *name = n->identity.dir.node_name;
    bool is_meant = hello->claim.is_present
                        ? hello->claim.has_data && hello->claim.state != CLAIM_FENCED &&
                              strcmp(hello->to_name, name) == 0
                        : hello->to == identity_node_id(name);
    struct node_sponsor *sponsor = &n->sponsors[n->sponsors_count];

    if (!is_meant || strcmp(hello->cluster, n->settings->cluster.name) != 0 ||
        hello->peer[0] == '\0' || !identity_is_valid(hello->name, hello->peer) ||
        n->sponsors_count == NODE_SPONSORS_MAX || is_asked(n, hello))
        return;
    memcpy(sponsor->name, hello->name, sizeof(sponsor->name));
    memcpy(sponsor->address, hello->peer, sizeof(sponsor->address));
    n->sponsors_count++;
}

void node__ask_sponsors(struct node *n)
{
    for (; n->sponsors_asked < n->sponsors_count; n->sponsors_asked++) {
        const struct node_sponsor *sponsor = &n->sponsors[n->sponsors_asked];

        links_add(n->links, MEMBERS_MAX + 1 + n->sponsors_asked, sponsor->name, sponsor->address,
                  NULL);
    }
}

static void join(struct node *n, const struct net_hello_answer *answer)
{
    struct datadir_identity *dir = &n->identity.dir;
    int status;

    if (answer->members_index == 0 || !identity_is_among(&n->identity, answer->members)) {
        log_warn("node", "node.not_joined",
                 "a node has sent a list of members that this node cannot use, so it asks again; "
                 "check the addresses in GET /cluster/members",
                 LOG_END);
        return;
    }
    memcpy(dir->cluster_id, answer->cluster_id, sizeof(dir->cluster_id));
    memcpy(dir->members, answer->members, sizeof(dir->members));
    dir->joined_index = answer->members_index;
    dir->is_joining = false;
    status = identity_file_write(datadir_fs(n->datadir), &answer->claim.identity);
    if (status == DKV_OK)
        status = datadir_write_identity(datadir_fs(n->datadir), dir);
    if (status != DKV_OK) {
        log_fatal("node", "node.not_joined", "this node cannot write down which cluster it is in",
                  LOG_STR("err", status_text(status)), LOG_END);
        node__stop(n, exit_code_of(status));
        return;
    }
    log_info("node", "node.joined", "this node is a member of the cluster now", LOG_END);
    replica_was_refused(n->replica); /* who waits for a leader hears so at once */
    node__begin_again(n);
}

/* A node that has never had an entry may have been configured for a new cluster while there is one already, or
 * had its data directory emptied.  Either way nothing of it is lost when it joins that cluster instead.  The
 * nodes that it calls may have been replaced too, and then have other ids than their names give. */
static void join_instead(struct node *n, const char *why)
{
    log_warn(
        "node", "node.joins_instead",
        "there is a cluster already, and this node is not the one that it knows: it asks to join",
        LOG_STR("err", why), LOG_END);
    n->life->forgets_cluster = true;
    replica_was_refused(n->replica);
    node__begin_again(n);
}

/* It has no data of any cluster, and has not heard of one either. */
static bool has_only_begun(const struct node *n)
{
    return n->datadir != NULL && n->identity.dir.joined_index == 0 && replica_is_new(n->replica);
}

void node__join_caller(struct node *n, const struct net_hello *hello)
{
    char why[NET_WHY_MAX];

    if (n->identity.is_joining) {
        note_sponsor(n, hello);
        return;
    }
    if (n->stop != NODE_RUNNING || !has_only_begun(n))
        return;
    snprintf(why, sizeof(why), "node %s has called, and has data of this cluster", hello->name);
    join_instead(n, why);
}

bool node__hear_of_cluster(struct node *n, const struct net_hello_answer *answer)
{
    if (n->stop != NODE_RUNNING)
        return true;
    if (n->identity.is_joining) {
        if (answer->verdict == NET_JOINED)
            join(n, answer);
        return true;
    }
    if (answer->has_cluster && has_only_begun(n) &&
        (answer->verdict == NET_WRONG_CLUSTER || answer->verdict == NET_OTHER_INCARNATION ||
         answer->verdict == NET_REMOVED || answer->verdict == NET_WRONG_NODE)) {
        join_instead(n, answer->why);
        return true;
    }
    if (answer->verdict != NET_REMOVED || !replica_believes(n->replica, &answer->claim))
        return false;
    log_warn("node", "node.removed",
             "this node was removed from the cluster, and stops; to let it join again, move its "
             "data directory aside, and start it with cluster.join = a member: without that it "
             "may found a second cluster",
             LOG_END);
    replica_was_refused(n->replica);
    node__stop(n, EXIT_CODE_OK);
    return true;
}

/* --- the members --- */

/* Without those that have its name: it may replace what it was. */
static int write_members(const struct node *n, const struct net_hello *hello,
                         char text[DATADIR_MEMBERS_TEXT_MAX])
{
    struct replica_member *members = xcalloc(MEMBERS_MAX, sizeof(*members));
    const struct replica_member *m;
    size_t count = 0;
    int status;

    for (size_t i = 0; (m = replica_member_at(n->replica, i)) != NULL; i++) {
        if (m->id == hello->from || strcmp(m->name, hello->name) != 0)
            members[count++] = *m;
    }
    status = identity_write_members(text, members, count);
    free(members);
    return status;
}

static void ask_for(struct node *n, const struct net_hello *hello, struct net_hello_answer *answer)
{
    struct replica_member who = {.id = hello->from};

    memcpy(who.name, hello->name, sizeof(who.name));
    memcpy(who.address, hello->peer, sizeof(who.address));
    replica_wants_to_join(n->replica, &who);
    answer->verdict = NET_ASKED;
    snprintf(answer->why, sizeof(answer->why),
             "node %s has heard that node %s asks to join: an operator lets it in (POST "
             "/cluster/members on any member; /cluster/replace if it was a member before), or "
             "cluster.auto_join",
             n->identity.dir.node_name, hello->name);
}

void node__greet_joiner(struct node *n, const struct net_hello *hello,
                        struct net_hello_answer *answer_out)
{
    const struct settings_cluster *s = &n->settings->cluster;
    raft_index index;

    answer_out->verdict = NET_ASKED;
    if (strcmp(hello->cluster, s->name) != 0) {
        answer_out->verdict = NET_WRONG_CLUSTER;
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "node %s is of cluster %s, and node %s asks to join cluster %s (cluster.name)",
                 n->identity.dir.node_name, s->name, hello->name, hello->cluster);
    } else if (!identity_is_valid(hello->name, hello->peer)) {
        answer_out->verdict = NET_UNKNOWN_NODE;
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "a node asks to join with a name or an address that no node can have");
    } else if (hello->key_max < n->key_max || hello->value_max < n->value_max) {
        answer_out->verdict = NET_OTHER_LIMITS;
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "node %s holds shorter keys or values than the cluster has: it needs "
                 "cluster.key_max = %u and cluster.value_max = %u",
                 hello->name, n->key_max, n->value_max);
    } else if (!node__admits_joiner_version(n, hello, answer_out)) {
        return;
    } else if (replica_is_fenced(n->replica)) {
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "node %s is of a cluster that is fenced, because an older one has its name",
                 n->identity.dir.node_name);
    } else if (n->identity.is_joining || !replica_members_are_settled(n->replica, &index) ||
               index < n->identity.dir.joined_index) {
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "node %s is in no cluster itself, or knows no leader now%s",
                 n->identity.dir.node_name,
                 n->identity.is_joining && !s->bootstrap ? " (it has cluster.bootstrap = no)" : "");
    } else if (replica_member(n->replica, hello->from) == NULL) {
        ask_for(n, hello, answer_out);
    } else if (write_members(n, hello, answer_out->members) == DKV_OK) {
        answer_out->verdict = NET_JOINED;
        answer_out->members_index = index;
        memcpy(answer_out->cluster_id, n->identity.dir.cluster_id, sizeof(answer_out->cluster_id));
    } else {
        snprintf(answer_out->why, sizeof(answer_out->why),
                 "the names and addresses of all members have more than %d bytes together: remove "
                 "a member, or use shorter ones",
                 DATADIR_MEMBERS_TEXT_MAX - 1);
    }
}

/* --- what the data directory says of the members --- */

static void write_identity(struct env_job *job)
{
    struct node *n = container_of(job, struct node, identity_job);

    (void)datadir_write_identity(datadir_fs(n->datadir), &n->identity.dir);
}

static void identity_written(struct env_job *job)
{
    container_of(job, struct node, identity_job)->identity_is_busy = false;
}

/* A node that is alone has nobody to ask for what is damaged, and treats the end of its log accordingly.  And one
 * that was asked to go on alone does that once: with others beside it, it would be a second cluster. */
void node__note_members(struct node *n)
{
    struct datadir_identity *dir = &n->identity.dir;
    bool is_joined = n->identity.members_count < 2 && replica_member_at(n->replica, 1) != NULL &&
                     !dir->has_company;
    raft_index index;
    bool is_alone = dir->alone_term != 0 && replica_members_are_settled(n->replica, &index);

    if (n->datadir == NULL || n->identity_is_busy || (!is_joined && !is_alone))
        return;
    dir->has_company = dir->has_company || is_joined;
    dir->alone_term = is_alone ? 0 : dir->alone_term;
    n->identity_is_busy = true;
    n->identity_job = (struct env_job){.work = write_identity, .done = identity_written};
    daemon_env_base(n->env)->ops->submit(daemon_env_base(n->env), ENV_QUEUE_BACKGROUND,
                                         &n->identity_job);
}
