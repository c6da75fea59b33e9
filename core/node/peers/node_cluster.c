/* Keeps the files IDENTITY and NODE in line with the cluster that this node belongs to. */
#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

enum { WRITE_AGAIN_US = 5 * 1000 * 1000 };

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

/* --- the file NODE --- */

static void write_node_file(struct env_job *job)
{
    struct node *n = container_of(job, struct node, identity_job);

    (void)datadir_write_identity(datadir_fs(n->datadir), &n->identity.dir);
}

static void node_file_written(struct env_job *job)
{
    container_of(job, struct node, identity_job)->identity_is_busy = false;
}

/* A node that is alone has nobody to ask for what is damaged, and treats the end of its log accordingly.  And one
 * that was asked to go on alone does that once: with others beside it, it would be a second cluster. */
static void note_members(struct node *n)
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
    n->identity_job = (struct env_job){.work = write_node_file, .done = node_file_written};
    daemon_env_base(n->env)->ops->submit(daemon_env_base(n->env), ENV_QUEUE_BACKGROUND,
                                         &n->identity_job);
}

void node__store_cluster(struct node *n)
{
    if (n->identity.is_joining)
        return;
    note_members(n);
    store_identity(n);
}

int node__store_joined_cluster(struct node *n, const struct net_hello_answer *answer)
{
    struct datadir_identity *dir = &n->identity.dir;
    int status;

    memcpy(dir->cluster_id, answer->cluster_id, sizeof(dir->cluster_id));
    memcpy(dir->members, answer->members, sizeof(dir->members));
    dir->joined_index = answer->members_index;
    dir->is_joining = false;
    status = identity_file_write(datadir_fs(n->datadir), &answer->claim.identity);
    return status == DKV_OK ? datadir_write_identity(datadir_fs(n->datadir), dir) : status;
}
