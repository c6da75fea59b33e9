/* Keeps this node's connections and its data directory in line with the identity of its cluster.
 * The replica decides (replica/identity/identity.h); here its verdicts become answers to hellos. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

enum { WRITE_AGAIN_US = 5 * 1000 * 1000 };

/* --- hellos --- */

/* A mistyped address in the configuration or in a request must not make two clusters rivals. */
void node__complete_hello(void *ctx, struct net_hello *hello)
{
    const struct node *n = ctx;
    const char *logged = replica_logged_address(n->replica, hello->to);

    replica_claim(n->replica, &hello->claim);
    if (logged[0] != '\0')
        (void)snprintf(hello->to_address, sizeof(hello->to_address), "%s", logged);
}

static bool is_own_address(const struct node *n, const char *address)
{
    const struct conf_address *advertised = &n->settings->peer.advertise;

    return strcmp(address, replica_logged_address(n->replica, n->identity.self)) == 0 ||
           (advertised->host != NULL && strcmp(address, advertised->text) == 0);
}

static bool knows_other_self(const struct node *n, const struct net_hello *hello)
{
    for (uint32_t i = 0; i < hello->known_count; i++) {
        if (hello->known[i].id == n->identity.self)
            return hello->known[i].incarnation != n->identity.dir.incarnation;
    }
    return false;
}

struct replica_contact node__describe_caller(const struct node *n, const struct net_hello *hello)
{
    const struct datadir_identity *us = &n->identity.dir;
    bool is_named = strcmp(hello->to_name, us->node_name) == 0;
    struct replica_contact caller = {
        .id = hello->from,
        .name = hello->name,
        .address = hello->peer,
        .members_count = hello->known_count + 1,
        .claim = hello->claim,
        .has_same_cluster_id =
            memcmp(hello->cluster_id, us->cluster_id, sizeof(us->cluster_id)) == 0,
        .calls_this_name = is_named || hello->to == n->identity.self,
        .calls_this_member = is_named && is_own_address(n, hello->to_address),
        .calls_other_id = is_named && hello->to != n->identity.self,
        .knows_other_data = knows_other_self(n, hello) || node__contradiction(n, hello) != NULL};

    /* Release 0.2 does not say whether it has data, so that is taken from whom it has met. */
    if (!hello->claim.is_present) {
        caller.claim.has_data =
            hello->members_index > 0 || knows_other_self(n, hello) ||
            (hello->known_count > 0 && replica_member(n->replica, hello->from) == NULL);
        caller.calls_this_member = knows_other_self(n, hello);
    }
    return caller;
}

static void refuse_too_old(const struct node *n, const char *name, struct net_hello_answer *answer)
{
    answer->verdict = NET_UNKNOWN_NODE;
    (void)snprintf(answer->why, sizeof(answer->why),
                   "node %s runs dkvd 0.2 or older, which cannot read the log of the cluster of "
                   "node %s: upgrade node %s",
                   name, n->identity.dir.node_name, name);
}

bool node__admits_joiner_version(const struct node *n, const struct net_hello *hello,
                                 struct net_hello_answer *answer)
{
    struct replica_contact joiner = {.claim.is_present = hello->claim.is_present};

    if (replica_judge_welcome(n->replica, &joiner) == VERDICT_TOO_OLD) {
        refuse_too_old(n, hello->name, answer);
        return false;
    }
    if (replica_admits_version(n->replica, 1 + hello->features))
        return true;
    answer->verdict = NET_UNKNOWN_NODE;
    (void)snprintf(answer->why, sizeof(answer->why),
                   "the cluster uses transactions or leases, which node %s cannot apply: it needs "
                   "dkvd 0.3 or newer, and a storage that can hold leases",
                   hello->name);
    return false;
}

bool node__admits_cluster(struct node *n, const struct net_hello *hello,
                          const struct replica_contact *caller, struct net_hello_answer *answer)
{
    const struct datadir_identity *us = &n->identity.dir;

    /* Release 0.1 does not name its cluster.  Another name gives another cluster id. */
    if (hello->cluster[0] != '\0' && strcmp(hello->cluster, us->cluster_name) != 0)
        return true;
    switch (replica_judge_caller(n->replica, caller)) {
    case VERDICT_COMPATIBLE:
        return true;
    case VERDICT_JOIN:
        node__join_caller(n, hello);
        answer->verdict = NET_LATER;
        break;
    case VERDICT_LATER:
        answer->verdict = NET_LATER;
        break;
    case VERDICT_TOO_OLD:
        refuse_too_old(n, hello->name, answer);
        break;
    case VERDICT_UNRELATED:
        answer->verdict = NET_WRONG_CLUSTER;
        (void)snprintf(answer->why, sizeof(answer->why),
                       "node %s is of another cluster that is called %s too; check the addresses "
                       "that node %s has for its members",
                       us->node_name, us->cluster_name, hello->name);
        break;
    case VERDICT_CONFLICT:
        answer->verdict = NET_CONFLICT;
        (void)snprintf(answer->why, sizeof(answer->why),
                       "nodes %s and %s belong to two clusters that are both called %s, and "
                       "exchange no entries; see \"conflict\" in GET /node",
                       us->node_name, hello->name, us->cluster_name);
        break;
    }
    return false;
}

void node__check_welcome(void *ctx, uint64_t peer_id, struct net_hello_answer *answer)
{
    const struct node *n = ctx;
    const struct replica_member *m = replica_member(n->replica, peer_id);
    struct replica_contact callee = {.id = peer_id, .claim = answer->claim};
    enum replica_verdict verdict = replica_judge_welcome(n->replica, &callee);

    if (verdict == VERDICT_TOO_OLD)
        refuse_too_old(n, m == NULL ? "" : m->name, answer);
    else if (verdict != VERDICT_COMPATIBLE)
        answer->verdict = NET_LATER;
}

/* --- the file IDENTITY --- */

int node__read_cluster_identity(struct node *n, struct dkv_error *err)
{
    int status;

    if (n->datadir == NULL || n->identity.is_joining)
        return DKV_OK;
    status = identity_file_read(datadir_fs(n->datadir), &n->cluster.stored);
    if (status == DKV_ECORRUPT)
        log_warn("node", "node.identity_file",
                 "the file IDENTITY in the data directory is damaged; it is written again from "
                 "the log",
                 LOG_END);
    else if (status != DKV_OK)
        return dkv_error_set(err, status, "file IDENTITY in the data directory: %s",
                             status_text(status));
    return DKV_OK;
}

static void write_identity(struct env_job *job)
{
    struct node *n = container_of(job, struct node, cluster.job);

    n->cluster.status = identity_file_write(datadir_fs(n->datadir), &n->cluster.writing);
}

static void identity_written(struct env_job *job)
{
    struct node *n = container_of(job, struct node, cluster.job);
    struct node_cluster *c = &n->cluster;
    struct env *env = daemon_env_base(n->env);

    c->is_busy = false;
    if (c->status == DKV_OK) {
        c->stored = c->writing;
        return;
    }
    if (c->write_again_us == 0)
        log_warn("node", "node.identity_file",
                 "the file IDENTITY in the data directory cannot be written; it is tried again",
                 LOG_STR("err", status_text(c->status)), LOG_END);
    c->write_again_us = env->ops->now_us(env) + WRITE_AGAIN_US;
}

static void store_identity(struct node *n)
{
    struct node_cluster *c = &n->cluster;
    struct env *env = daemon_env_base(n->env);

    if (n->datadir == NULL || c->is_busy ||
        cluster_identity_equal(&c->stored, replica_identity(n->replica)) ||
        env->ops->now_us(env) < c->write_again_us)
        return;
    c->is_busy = true;
    c->writing = *replica_identity(n->replica);
    c->job = (struct env_job){.work = write_identity, .done = identity_written};
    env->ops->submit(env, ENV_QUEUE_BACKGROUND, &c->job);
}

/* --- connections --- */

/* A member is called again, and its answer then tells of the conflict. */
static void close_foreign_peers(struct node *n)
{
    raft_id id;

    while ((id = replica_foreign_peer(n->replica)) != 0) {
        if (links_has(n->links, id))
            links_remove(n->links, id);
        replica_peer_lost(n->replica, id);
        replica_peer_closed(n->replica, id);
        n->members_version = 0;
    }
}

static void call_former_members(struct node *n)
{
    const struct former_member *former;

    if (n->cluster.calls_version == replica_configurations(n->replica))
        return;
    n->cluster.calls_version = replica_configurations(n->replica);
    links_end_calls(n->links);
    for (size_t i = 0; (former = replica_member_to_call(n->replica, i)) != NULL; i++)
        links_call(n->links, former->name, former->address);
}

void node__follow_cluster(struct node *n)
{
    store_identity(n);
    if (n->links == NULL)
        return;
    close_foreign_peers(n);
    call_former_members(n);
}
