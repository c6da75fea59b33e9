#include "tools/check_recovery.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "datadir/state_check.h"
#include "datadir/state_file.h"

static bool is_alone(const struct identity *who)
{
    return who->members_count < 2 && !who->dir.has_company;
}

int found_data_read(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                    struct found_data *found_out, struct buf *report)
{
    struct found_data *found = found_out;
    struct wal_identity identity = {.incarnation = dir->incarnation};
    struct dkv_error err = {0};
    int status;

    *found = (struct found_data){.who = {.dir = *dir}};
    status = identity_adopt_members(&found->who, data_dir, &err);
    if (status == DKV_OK) {
        identity.node_id = found->who.self;
        memcpy(identity.cluster_id, dir->cluster_id, sizeof(identity.cluster_id));
        status = wal_check(fs, &identity, is_alone(&found->who), report, &found->log);
    }
    if (status == DKV_OK)
        status = snapshot__find(fs, &found->log, &found->snapshots, &err);
    if (err.text[0] != '\0')
        buf_addf(report, "%s\n", err.text);
    return status;
}

static int note_name(void *ctx, const char *name)
{
    (void)name;
    *(bool *)ctx = true;
    return 0;
}

/* A durable storage needs no snapshot, and may lie outside the data directory.  So only a damaged
 * snapshot with no storage beside it shows that something is missing. */
static int judge_without_snapshot(struct fs *fs, unsigned long long base, bool has_damaged_snapshot,
                                  struct buf *report)
{
    bool has_store = false;

    (void)fs->ops->list(fs, "store", note_name, &has_store);
    if (has_damaged_snapshot && !has_store) {
        buf_addf(report,
                 "verdict     a start would fail unless the storage has everything up to entry "
                 "%llu: the log begins\n            after it, and no intact snapshot holds it.  "
                 "Keep the data directory, and put\n            the snapshot back or see RECOVERY "
                 "in dkvd(8)\n",
                 base);
        return EXIT_CODE_DAMAGE;
    }
    buf_addf(report,
             "verdict     a start would succeed with the storage of this log; only that has the "
             "entries up to %llu\n",
             base);
    if (!has_store)
        buf_add_text(report, "            CAREFUL: this directory holds no storage.  Unless it is "
                             "kept elsewhere, the start fails.\n");
    return EXIT_CODE_OK;
}

/* Which storage the node has, and what is in it, only its configuration and its plugin know. */
static int judge(struct fs *fs, const struct wal_recovery *log, const struct snapshot_found *found,
                 bool is_alone, struct buf *report)
{
    unsigned long long base = log->base_index, newest = found->newest.index;

    if (found->damaged[0] != '\0')
        buf_addf(report, "corrupted   %s\n", found->damage.text);
    if (newest > 0)
        buf_addf(report, "snapshot    %llu, intact\n", newest);
    if (base == 0 || newest >= base) {
        buf_addf(report, "verdict     a start would succeed; persistent storage must belong to "
                         "this log\n");
        return EXIT_CODE_OK;
    }
    if (!is_alone) {
        buf_addf(report,
                 "verdict     a start would succeed; a storage backend that has not reached "
                 "entry %llu\n            gets its data from the leader\n",
                 base);
        return EXIT_CODE_OK;
    }
    return judge_without_snapshot(fs, base, found->damaged[0] != '\0', report);
}

/* As in admission_open(), only a cluster's last voter may have an empty PEERS. */
static int check_empty_peers(const struct found_data *found, struct buf *report)
{
    struct replica_member members[MEMBERS_MAX];
    size_t count;
    int status = replica_members_in_log(found->who.members, found->who.members_count, &found->log,
                                        members, &count, &(struct dkv_error){0});

    for (size_t i = 0; status == DKV_OK && i < count; i++) {
        if (!members[i].is_learner && members[i].id != found->who.self)
            status = DKV_ECORRUPT;
    }
    if (status != DKV_OK)
        buf_add_text(report, "corrupted   file PEERS: it is empty; see docs/recovery.md\n");
    return status;
}

static int check_files(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                       struct buf *report)
{
    struct found_data *found;
    int code, status = state_check_report(fs, report);

    if (status != DKV_OK) {
        buf_add_text(report, "verdict     a start would fail\n");
        return exit_code_of(status);
    }
    if (dir->members[0] == '\0') {
        buf_add_text(report,
                     "verdict     a start would succeed: no cluster has this node yet, and it "
                     "asks to join one\n");
        return EXIT_CODE_OK;
    }
    found = xcalloc(1, sizeof(*found));
    status = found_data_read(fs, data_dir, dir, found, report);
    if (status == DKV_OK && dir->alone_term == 0 &&
        state_file_verify(fs, &STATE_PEERS) == CHECKSUM_EMPTY)
        status = check_empty_peers(found, report);
    code = status == DKV_OK
               ? judge(fs, &found->log, &found->snapshots, is_alone(&found->who), report)
               : exit_code_of(status);
    wal_recovery_fini(&found->log);
    free(found);
    if (status != DKV_OK)
        buf_add_text(report, "verdict     a start would fail\n");
    return code;
}

int check_recovery(const char *data_dir, FILE *to)
{
    struct datadir_identity dir = {.incarnation = 0};
    struct dkv_error err = {0};
    struct buf report = {0};
    struct fs *fs = NULL;
    int code, status = fs_posix_open(data_dir, &fs, &err);

    if (status == DKV_OK)
        status = datadir_inspect(data_dir, fs, &dir, &err);
    if (status == DKV_OK) {
        code = check_files(fs, data_dir, &dir, &report);
        fprintf(to,
                "node        %s of cluster %s\n"
                "looked at   state files, the vote, the log and the snapshots; not the storage\n",
                dir.node_name, dir.cluster_name);
        fwrite(report.data, 1, report.len, to);
    } else {
        code = exit_code_of(status);
        fprintf(to, "%s\nverdict     a start would fail\n", err.text);
    }
    buf_fini(&report);
    if (fs != NULL)
        fs->ops->free(fs);
    return code;
}
