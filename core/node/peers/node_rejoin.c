/* A removed node stops. With cluster.auto_join, its next start sets the data aside and joins again.
 * A single node that was never written to resets itself in the same way once it lists peers. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "base/mem.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"
#include "os/disk_space.h"
#include "setup/setup.h"

/* The new data will be about as large as the copy, and needs space for snapshots and to grow. */
enum { FREE_SPACE_FACTOR = 4 };

static bool names_others(const struct node *n)
{
    const struct settings_cluster *cluster = &n->settings->cluster;

    return cluster->peers.count > 1 || cluster->self == cluster->peers.count;
}

static bool lists_another_member(const struct node *n)
{
    const struct settings_cluster *cluster = &n->settings->cluster;

    for (size_t i = 0; i < cluster->peers.count; i++) {
        if (i != cluster->self && replica_has_member(n->replica, cluster->peers.items[i].name))
            return true;
    }
    return false;
}

void node__leave_cluster(struct node *n)
{
    bool was_running = admission_has_had_leader(n->admission);

    if (n->datadir == NULL || !names_others(n) ||
        !conf_settings(n->life->conf)->cluster.auto_join) {
        log_warn(
            "node", "node.removed",
            "this node was removed from the cluster, and stops; to let it join again, move its "
            "data directory aside, and start it with cluster.join = a member: without that it "
            "may bootstrap a second cluster",
            LOG_END);
        node__stop(n, EXIT_CODE_OK);
        return;
    }
    n->removal = (struct removal_mark){.incarnation = n->identity.dir.incarnation,
                                       .time_s = was_running ? (uint64_t)clock_wall_s() : 0};
    memcpy(n->removal.cluster_id, n->identity.dir.cluster_id, sizeof(n->removal.cluster_id));
    n->is_removed = true;
    n->lists_no_member = !lists_another_member(n);
    if (was_running) {
        log_warn("node", "node.removed",
                 "this node was removed from the cluster, and stops; if it is started again, it "
                 "sets its data aside and joins",
                 LOG_END);
        node__stop(n, EXIT_CODE_OK);
    } else {
        node__begin_again(n);
    }
}

/* Without the mark, the next start hears of the removal again. */
void node__record_removal(struct node *n)
{
    int status = n->is_removed ? removal_mark_write(datadir_fs(n->datadir), &n->removal) : DKV_OK;

    /* The cluster lives on although all of cluster.peers will be empty. */
    if (status == DKV_OK && n->lists_no_member)
        status = identity_file_note_existing(datadir_fs(n->datadir), n->removal.cluster_id);
    if (status == DKV_OK)
        return;
    log_warn("node", "node.removed",
             "this node was removed, and cannot record that in its data directory, so it stops",
             LOG_STR("err", status_text(status)), LOG_END);
    n->life->begins_again = false;
    n->exit_code = exit_code_of(status);
}

static int explain(const struct node *n, int status, const char *what, struct dkv_error *err)
{
    if (status == DKV_OK)
        return DKV_OK;
    return dkv_error_set(err, status, "data directory %s: %s: %s", datadir_path(n->datadir), what,
                         status_text(status));
}

static int clear_mark(struct node *n, struct dkv_error *err)
{
    n->removal = (struct removal_mark){0};
    return explain(n, removal_mark_clear(datadir_fs(n->datadir)), "remove REJOIN", err);
}

static bool is_unwritten_single(struct fs *fs, const struct identity *who)
{
    const struct datadir_identity *dir = &who->dir;

    return dir->has_log && !dir->has_company && dir->alone_term == 0 &&
           strchr(dir->members, ',') == NULL && setup_is_unwritten(fs, who);
}

/* A reset replaces an earlier copy, which must therefore be as worthless as the present data. */
static bool may_replace_copy(const struct node *n)
{
    char path[PATH_MAX];
    struct fs *fs;
    bool is_unwritten = false;

    if (removal_copy_bytes(n->datadir) == 0)
        return true;
    if (snprintf(path, sizeof(path), "%s/" REMOVAL_FOLDER, datadir_path(n->datadir)) < PATH_MAX &&
        fs_posix_open(path, &fs, NULL) == DKV_OK) {
        struct identity *who = xcalloc(1, sizeof(*who));

        who->self = n->identity.self;
        is_unwritten =
            datadir_read_identity(fs, &who->dir) == DKV_OK && is_unwritten_single(fs, who);
        free(who);
        fs->ops->free(fs);
    }
    return is_unwritten;
}

/* The log is closed, so no write can race with this check. */
int node__check_unwritten(struct node *n, struct dkv_error *err)
{
    const struct datadir_identity *dir = &n->identity.dir;
    struct removal_mark mark = {.incarnation = dir->incarnation, .time_s = REMOVAL_TIME_RESET};
    struct fs *fs = datadir_fs(n->datadir);
    bool resets = n->life->resets;

    n->life->resets = false;
    n->identity.was_unwritten =
        names_others(n) && is_unwritten_single(fs, &n->identity) && may_replace_copy(n);
    if (!resets || !n->identity.was_unwritten)
        return DKV_OK;
    memcpy(mark.cluster_id, dir->cluster_id, sizeof(mark.cluster_id));
    return explain(n, removal_mark_write(fs, &mark), "write REJOIN", err);
}

int node__set_data_aside(struct node *n, const struct datadir_identity *configured,
                         struct dkv_error *err)
{
    struct fs *fs = datadir_fs(n->datadir);
    int status = removal_mark_read(fs, &n->removal);
    bool is_reset = n->removal.time_s == REMOVAL_TIME_RESET;

    if (status != DKV_OK || n->removal.incarnation == 0)
        return explain(n, status, "read REJOIN", err);
    /* An operator has since chosen this data with --recover-alone. */
    if (n->identity.dir.alone_term != 0)
        return clear_mark(n, err);
    if (n->identity.dir.incarnation == n->removal.incarnation) {
        log_warn("node", "node.rejoins",
                 is_reset
                     ? "this single node was never written to, so it starts empty with its peers; "
                       "its old files move to the directory " REMOVAL_FOLDER
                       ", which may be deleted"
                     : "this node was removed, and joins again; its old data moves to the "
                       "directory " REMOVAL_FOLDER ", which may be deleted",
                 LOG_STR("path", datadir_path(n->datadir)), LOG_END);
        /* A storage that has opened late still has the old files open. */
        if (!opener_close(&n->life->opener))
            return explain(n, DKV_EUNAVAIL, "close the storage", err);
        if (n->life->storage_base != NULL)
            event_base_free(n->life->storage_base);
        n->life->storage_base = NULL;
    }
    /* This node knows that there was data, so it bootstraps only with an archive to restore. */
    if (!is_reset && (n->settings->cluster.bootstrap != SETTINGS_BOOTSTRAP_ALL ||
                      !settings_restores(n->settings->archive.restore)))
        status = identity_file_note_existing(fs, configured->cluster_id);
    if (status == DKV_OK)
        status =
            removal_set_aside(n->datadir, &n->removal, configured->incarnation, &n->identity.dir);
    return explain(n, status, "move its data to " REMOVAL_FOLDER "/", err);
}

/* Until a cluster has taken this node, the copy may be all that is left of the data. */
int node__delete_large_copy(struct node *n, struct dkv_error *err)
{
    const char *path = datadir_path(n->datadir);
    uint64_t bytes = n->identity.is_joining ? 0 : removal_copy_bytes(n->datadir);

    if (bytes <= disk_space_of(path).available_bytes / FREE_SPACE_FACTOR)
        return DKV_OK;
    log_warn("node", "node.rejoins",
             "the old data in the directory " REMOVAL_FOLDER
             " is deleted, because its space is needed",
             LOG_STR("path", path), LOG_U64("bytes", bytes), LOG_END);
    return explain(n, removal_delete_copy(n->datadir), "delete " REMOVAL_FOLDER "/", err);
}

/* A storage outside the data directory is empty only once it has been reopened. */
int node__finish_removal(struct node *n, struct dkv_error *err)
{
    n->life->resumes_bootstrap = n->removal.time_s == REMOVAL_TIME_RESET && !n->is_storage_away;
    return n->removal.incarnation == 0 || n->is_storage_away ? DKV_OK : clear_mark(n, err);
}
