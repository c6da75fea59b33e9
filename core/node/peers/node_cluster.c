/* Keeps the files IDENTITY and NODE, and the members' URLs, in line with this node's cluster. */
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

enum { WRITE_AGAIN_US = 5 * 1000 * 1000, URLS_INTERVAL_US = 250 * 1000 };

/* --- the file IDENTITY --- */

int node__read_cluster_identity(struct node *n, struct dkv_error *err)
{
    int status;

    if (n->datadir == NULL || n->identity.is_joining)
        return DKV_OK;
    status = identity_file_read(datadir_fs(n->datadir), &n->cluster.stored);
    if (status == DKV_ECORRUPT)
        log_warn("node", "node.identity_file",
                 "the file IDENTITY in the data directory is corrupted; it is written again from "
                 "the log",
                 LOG_END);
    else if (status != DKV_OK)
        return dkv_error_set(err, status, "file IDENTITY in the data directory: %s",
                             status_text(status));
    return DKV_OK;
}

static void write_identity(struct node *n)
{
    n->cluster.status = identity_file_write(datadir_fs(n->datadir), &n->cluster.writing);
}

static void identity_written(struct node *n)
{
    struct node_cluster *c = &n->cluster;

    if (c->status == DKV_OK) {
        c->stored = c->writing;
        return;
    }
    if (c->write_again_us == 0)
        log_warn("node", "node.identity_file",
                 "the file IDENTITY in the data directory cannot be written; it is tried again",
                 LOG_STR("err", status_text(c->status)), LOG_END);
    c->write_again_us = n->env->ops->now_us(n->env) + WRITE_AGAIN_US;
}

static void store_identity(struct node *n)
{
    struct node_cluster *c = &n->cluster;

    if (n->datadir == NULL || c->job.is_busy ||
        cluster_identity_equal(&c->stored, replica_identity(n->replica)) ||
        n->env->ops->now_us(n->env) < c->write_again_us)
        return;
    c->writing = *replica_identity(n->replica);
    node__submit(n, ENV_QUEUE_BACKGROUND, &c->job, write_identity, identity_written);
}

/* --- the file NODE --- */

static void write_node_file(struct node *n)
{
    (void)datadir_write_identity(datadir_fs(n->datadir), &n->identity.dir);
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

    if (n->datadir == NULL || n->identity_job.is_busy || (!is_joined && !is_alone))
        return;
    dir->has_company = dir->has_company || is_joined;
    dir->alone_term = is_alone ? 0 : dir->alone_term;
    node__submit(n, ENV_QUEUE_BACKGROUND, &n->identity_job, write_node_file, NULL);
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

/* --- the other members' URLs of etcd's API --- */

static void recall(void *node, const struct client_url *url)
{
    struct node *n = node;

    if (url->member != n->identity.self)
        replica_peer_etcd(n->replica, url->member, url->url);
}

void node__open_urls(struct node *n)
{
    client_urls_open(&n->urls, n->env, recall, n);
}

void node__store_urls(struct node *n)
{
    uint64_t now_us = clock_now_us();
    struct client_url items[MEMBERS_MAX];
    struct cluster_view view;
    size_t count = 0;

    if (now_us < n->urls_due_us)
        return;
    n->urls_due_us = now_us + URLS_INTERVAL_US;
    replica_members(n->replica, &view);
    for (uint32_t i = 0; i < view.members_count; i++) {
        const struct member_view *member = &view.members[i];

        if (!member->is_joining && member->id != n->identity.self)
            items[count++] = (struct client_url){member->id, member->etcd};
    }
    client_urls_store(&n->urls, items, count);
}
