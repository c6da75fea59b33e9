/* Keeps the files IDENTITY and NODE, and the members' URLs, in line with this node's cluster. */
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "common/scratch.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

enum { URLS_INTERVAL_US = 250 * 1000 };

/* --- the files IDENTITY and NODE --- */

static int write_identity(struct state_file *file, struct fs *fs)
{
    return identity_file_write(fs, &container_of(file, struct node_cluster, identity_file)->stored);
}

static int write_node(struct state_file *file, struct fs *fs)
{
    return datadir_write_identity(fs, &container_of(file, struct node_cluster, node_file)->dir);
}

int node__read_cluster_identity(struct node *n, struct dkv_error *err)
{
    struct node_cluster *c = &n->cluster;
    int status;

    if (n->datadir == NULL || n->identity.is_joining)
        return DKV_OK;
    c->identity_file = (struct state_file){.kind = &STATE_IDENTITY, .write = write_identity};
    c->node_file = (struct state_file){.kind = &STATE_NODE, .write = write_node};
    c->node_file.is_dirty =
        state_file_verify(datadir_fs(n->datadir), &STATE_NODE) != CHECKSUM_INTACT;
    status = identity_file_read(datadir_fs(n->datadir), &c->stored);
    if (status != DKV_OK && status != DKV_ECORRUPT)
        return dkv_error_set(err, status, "file IDENTITY in the data directory: %s",
                             status_text(status));
    return DKV_OK;
}

static void store_identity(struct node *n)
{
    struct node_cluster *c = &n->cluster;

    c->identity_file.is_dirty |= !cluster_identity_equal(&c->stored, replica_identity(n->replica));
    if (!state_file_is_due(&c->identity_file, n->env))
        return;
    c->stored = *replica_identity(n->replica);
    state_file_submit(&c->identity_file, n->env);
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

    if (is_joined || is_alone) {
        dir->has_company = dir->has_company || is_joined;
        dir->alone_term = is_alone ? 0 : dir->alone_term;
        n->cluster.node_file.is_dirty = true;
    }
    if (!state_file_is_due(&n->cluster.node_file, n->env))
        return;
    n->cluster.dir = *dir;
    state_file_submit(&n->cluster.node_file, n->env);
}

void node__store_cluster(struct node *n)
{
    if (n->datadir == NULL || n->identity.is_joining)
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

const struct state_file *node__failing_state_file(const struct node *n)
{
    const struct state_file *peers = n->admission == NULL ? NULL : admission_file(n->admission);
    const struct state_file *const files[] = {&n->cluster.node_file,
                                              &n->cluster.identity_file,
                                              peers,
                                              node__trust_file(n),
                                              &n->auth_mark.file,
                                              &n->closed_mark.file,
                                              &n->archive_file,
                                              &n->urls.file};

    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        if (files[i] != NULL && files[i]->failure != DKV_OK)
            return files[i];
    }
    return NULL;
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
    SCRATCH struct client_url items[MEMBERS_MAX];
    SCRATCH struct cluster_view view;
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
