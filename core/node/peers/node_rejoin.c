/* A removed node stops. With cluster.auto_join, its next start sets the data aside and joins again. */
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/log.h"
#include "datadir/identity_file.h"
#include "node/node_private.h"

static bool may_rejoin(const struct node *n)
{
    const struct settings_cluster *cluster = &n->settings->cluster;
    bool names_others = cluster->peers.count > 1 || cluster->self == cluster->peers.count;

    return n->datadir != NULL && names_others && conf_settings(n->life->conf)->cluster.auto_join;
}

static int write_mark(struct node *n, bool was_running)
{
    struct removal_mark mark = {.incarnation = n->identity.dir.incarnation,
                                .time_s = was_running ? (uint64_t)clock_wall_s() : 0};

    memcpy(mark.cluster_id, n->identity.dir.cluster_id, sizeof(mark.cluster_id));
    return removal_mark_write(datadir_fs(n->datadir), &mark);
}

/* The write blocks a loop that has nobody left to serve. */
void node__leave_cluster(struct node *n)
{
    bool was_running = admission_has_had_leader(n->admission);
    int status = may_rejoin(n) ? write_mark(n, was_running) : DKV_OK;

    if (!may_rejoin(n) || status != DKV_OK) {
        log_warn(
            "node", "node.removed",
            "this node was removed from the cluster, and stops; to let it join again, move its "
            "data directory aside, and start it with cluster.join = a member: without that it "
            "may bootstrap a second cluster",
            LOG_STR("err", status == DKV_OK ? NULL : status_text(status)), LOG_END);
        node__stop(n, status == DKV_OK ? EXIT_CODE_OK : exit_code_of(status));
    } else if (was_running) {
        log_warn("node", "node.removed",
                 "this node was removed from the cluster, and stops; if it is started again, it "
                 "sets its data aside and joins",
                 LOG_END);
        node__stop(n, EXIT_CODE_OK);
    } else {
        node__begin_again(n);
    }
}

static int explain(const struct node *n, int status, const char *what, struct dkv_error *err)
{
    if (status == DKV_OK)
        return DKV_OK;
    return dkv_error_set(err, status, "data directory %s of a removed member: %s: %s",
                         datadir_path(n->datadir), what, status_text(status));
}

static int clear_mark(struct node *n, struct dkv_error *err)
{
    n->removal = (struct removal_mark){0};
    return explain(n, removal_mark_clear(datadir_fs(n->datadir)), "remove REJOIN", err);
}

int node__set_data_aside(struct node *n, const struct datadir_identity *configured,
                         struct dkv_error *err)
{
    struct fs *fs = datadir_fs(n->datadir);
    int status = removal_mark_read(fs, &n->removal);

    if (status != DKV_OK || n->removal.incarnation == 0)
        return explain(n, status, "read REJOIN", err);
    /* An operator has since chosen this data with --recover-alone. */
    if (n->identity.dir.alone_term != 0)
        return clear_mark(n, err);
    if (n->identity.dir.incarnation == n->removal.incarnation) {
        log_warn("node", "node.rejoins",
                 "this node was removed, and joins again; its old data moves to the "
                 "folder " REMOVAL_FOLDER ", which may be deleted",
                 LOG_STR("path", datadir_path(n->datadir)), LOG_END);
        /* A storage that has opened late still has the old files open. */
        if (!opener_close(&n->life->opener))
            return explain(n, DKV_EUNAVAIL, "close the storage", err);
        if (n->life->storage_base != NULL)
            event_base_free(n->life->storage_base);
        n->life->storage_base = NULL;
    }
    /* The cluster may have no node of cluster.peers left, so this one must never bootstrap. */
    status = identity_file_note_existing(fs, configured->cluster_id);
    if (status == DKV_OK)
        status =
            removal_set_aside(n->datadir, &n->removal, configured->incarnation, &n->identity.dir);
    return explain(n, status, "move its data to " REMOVAL_FOLDER "/", err);
}

/* A storage outside the data directory is empty only once it has been opened anew. */
int node__finish_removal(struct node *n, struct dkv_error *err)
{
    return n->removal.incarnation == 0 || n->is_storage_away ? DKV_OK : clear_mark(n, err);
}
