#include "tools/check_recovery.h"

#include <stdlib.h>
#include <string.h>

#include "base/buf_text.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/file.h"
#include "base/mem.h"
#include "datadir/fs_kind.h"
#include "datadir/mount.h"
#include "datadir/ownership.h"
#include "datadir/removal.h"
#include "datadir/state_check.h"
#include "node/migration/backend.h"

bool found_is_alone(const struct identity *who)
{
    return who->members_count < 2 && !who->dir.has_company;
}

int found_data_read(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                    raft_index undone_cut, struct found_data *found_out, struct buf *report,
                    struct dkv_error *err)
{
    struct found_data *found = found_out;
    struct wal_inspection *inspection = &found->inspection;
    size_t start = report->len;
    int status;

    *found = (struct found_data){.data_dir = data_dir, .who = {.dir = *dir}, .inspection.fs = fs};
    found->has_failed_check = file_size(fs, SNAPSHOT_CORRUPTION_NOTE, &(uint64_t){0}) == DKV_OK;
    status = identity_adopt_members(&found->who, data_dir, err);
    if (status != DKV_OK)
        return status;
    inspection->identity.node_id = found->who.self;
    inspection->identity.incarnation = dir->incarnation;
    memcpy(inspection->identity.cluster_id, dir->cluster_id, sizeof(dir->cluster_id));
    inspection->is_alone = found_is_alone(&found->who) && dir->alone_term == 0;
    if (found_is_alone(&found->who) || dir->alone_term != 0)
        inspection->find_applied = found_storage_find_applied;
    inspection->ctx = found;
    inspection->undone_cut = undone_cut;
    status = wal_inspect(inspection, report, &found->log);
    if (status != DKV_OK) {
        const char *line = buf_to_text(report) + start;

        report->len = start;
        return dkv_error_set(err, status, "%.*s", (int)strcspn(line, "\n"), line);
    }
    status = replica_members_in_log(found->who.members, found->who.members_count, &found->log,
                                    found->members, &found->members_count, err);
    if (status == DKV_OK)
        status = snapshot__find(fs, &found->log, &found->snapshots, err);
    return status == DKV_ENOENT ? DKV_OK : status; /* A start creates the snapshots' directory. */
}

struct check {
    struct fs *fs;
    const char *data_dir;
    const struct backend *configured, *last; /* Each is NULL if it is not known. */
    /* The directory is a copy, and the backend's own path leads to the original's storage. */
    bool is_storage_in_use;
    struct backend_list backends;
    struct found_data found;
    struct buf *report;
};

/* A directory may have moved, which only the configuration shows. A change of backend is left to
 * migration_check. With nothing recorded, a corrupted snapshot shows that one was needed. */
static bool is_backend_empty(const struct check *c, bool has_store)
{
    if (c->last == NULL)
        return c->configured == NULL && !has_store && c->found.snapshots.damaged[0] != '\0';
    if (c->configured != NULL && !backend_is_same(c->data_dir, c->last, c->configured))
        return false;
    return (!c->last->is_durable && c->last->location[0] == '\0') ||
           (c->configured != NULL && backend_is_gone(c->data_dir, c->last));
}

/* Only a start can compare such a storage with the log, and a single node ends if they differ. */
static bool is_storage_unreadable(const struct check *c)
{
    bool lacks_reader = c->found.is_located && c->found.storage.folder == NULL;

    return found_is_alone(&c->found.who) && c->last != NULL && backend_has_folder(c->last) &&
           (lacks_reader || c->is_storage_in_use);
}

static void add_open_verdict(const struct check *c)
{
    buf_addf(c->report,
             "verdict     the log and the snapshots are usable; whether the storage matches the "
             "log\n            was not checked, because %s %s\n",
             c->is_storage_in_use ? "a running node uses that" : "only a start can read",
             c->last->plugin);
}

static int judge_without_snapshot(const struct check *c, unsigned long long base,
                                  struct dkv_error *err)
{
    char store[PATH_MAX];
    bool has_store =
        snprintf(store, PATH_MAX, "%s/store", c->data_dir) < PATH_MAX && mount_has_files(store);

    if (is_backend_empty(c, has_store))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "the log %s entry %llu, no intact snapshot holds it, and "
                             "no storage was found; put either back, or see RECOVERY in dkvd(8)",
                             base == c->found.log.base_index ? "begins after" : "is corrupted at",
                             base);
    if (is_storage_unreadable(c))
        add_open_verdict(c);
    else
        buf_addf(c->report,
                 "verdict     a start would succeed with the storage of this log; only that has "
                 "the entries up to %llu\n",
                 base);
    if (!has_store || (c->last != NULL && backend_is_gone(c->data_dir, c->last)))
        buf_add_text(c->report,
                     "            CAREFUL: this directory holds no storage.  Unless it is "
                     "kept elsewhere, the start fails.\n");
    return DKV_OK;
}

/* Whether a start of a node without peers fails, because neither log nor snapshot continues it. */
static bool misses_log(const struct found_data *f, raft_index applied, raft_index needed)
{
    bool is_replaced = applied < f->log.base_index && f->snapshots.newest.index >= needed;

    return applied > f->log.last_index || (applied < needed && !is_replaced);
}

static bool is_storage_in_doubt(struct check *c, raft_index needed)
{
    struct found_data *f = &c->found;
    raft_index applied;

    if (f->log.holes_count > 0 || f->log.tail_unknown || f->log.skipped[0] != '\0' ||
        f->has_failed_check)
        return true;
    if (!found_storage_peek(f, &applied))
        return false;
    /* Files that give no index are empty or corrupted, so the log and a snapshot must do. */
    if (applied == 0)
        return c->last != NULL && !backend_is_gone(c->data_dir, c->last);
    return found_is_alone(&f->who) && misses_log(f, applied, needed);
}

/* Reading it takes long, so that is done only where a start has no peer and a reason for doubt. */
static int judge_storage(struct check *c, raft_index needed, bool begins_alone,
                         struct dkv_error *err)
{
    struct found_data *f = &c->found;

    if (c->is_storage_in_use || f->members_count == 0 || (f->members_count > 1 && !begins_alone) ||
        (c->configured != NULL && c->last != NULL &&
         !backend_is_same(c->data_dir, c->last, c->configured)) ||
        !is_storage_in_doubt(c, needed))
        return DKV_OK;
    if (found_storage_read(f, err) != DKV_OK)
        return err->status;
    if (f->storage.is_intact && f->storage.index > f->log.last_index && found_is_alone(&f->who) &&
        !begins_alone)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "the storage has everything up to entry %llu, but the log ends at "
                             "%llu; put back the log and the storage of one copy, or run dkvd "
                             "--recover-alone",
                             (unsigned long long)f->storage.index,
                             (unsigned long long)f->log.last_index);
    if (f->needs_salvage || (f->storage.is_intact && found_is_alone(&f->who) && !begins_alone &&
                             misses_log(f, f->storage.index, needed)))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "the %s is corrupted or incomplete; put back a copy of the data "
                             "directory, or run dkvd --recover-alone",
                             f->needs_salvage ? "storage" : "log");
    return DKV_OK;
}

/* This may read most of the storage, which would delay a check of the configuration. */
static int judge_term(struct check *c, struct dkv_error *err)
{
    struct found_data *f = &c->found;
    raft_index applied;
    raft_term term, logged;

    if (c->configured != NULL || c->is_storage_in_use || !found_storage_peek(f, &applied))
        return DKV_OK;
    if (applied == 0 || applied < f->log.base_index || applied > f->log.last_index)
        return DKV_OK;
    logged = wal_recovery_term(&f->log, applied);
    term = kv_salvage_peek_term(&f->storage);
    if (term == 0 || term == logged)
        return DKV_OK;
    return dkv_error_set(err, STATUS_EFOREIGN,
                         "the storage's last entry, %llu, is of term %llu, and that of the log of "
                         "term %llu; put back the log and the storage of one copy",
                         (unsigned long long)applied, (unsigned long long)term,
                         (unsigned long long)logged);
}

static int judge(struct check *c, struct dkv_error *err)
{
    const struct wal_recovery *log = &c->found.log;
    bool begins_alone = c->found.who.dir.alone_term > wal_recovery_term(log, log->last_index);
    raft_index hole = found_is_alone(&c->found.who) && !begins_alone ? log->last_hole : 0;
    raft_index needed = hole > log->base_index ? hole : log->base_index;
    bool has_later_snapshot = begins_alone && snapshot__find_behind(c->fs, log).index != 0;

    if (!has_later_snapshot && judge_storage(c, needed, begins_alone, err) != DKV_OK)
        return err->status;
    if (c->found.members_count > 0 && found_is_alone(&c->found.who) && !begins_alone &&
        judge_term(c, err) != DKV_OK)
        return err->status;
    if (c->found.snapshots.newest.index >= needed && is_storage_unreadable(c))
        add_open_verdict(c);
    else if (c->found.snapshots.newest.index >= needed || has_later_snapshot)
        buf_addf(c->report, "verdict     a start would succeed; persistent storage must belong to "
                            "this log\n");
    else if (found_is_alone(&c->found.who) || begins_alone)
        return judge_without_snapshot(c, needed, err);
    else
        buf_addf(c->report,
                 "verdict     a start would succeed; a storage backend that has not reached "
                 "entry %llu\n            gets its data from the leader\n",
                 (unsigned long long)log->base_index);
    return DKV_OK;
}

static int read_log(struct check *c, const struct datadir_identity *dir, struct dkv_error *err)
{
    struct found_data *found = &c->found;
    int status = found_data_read(c->fs, c->data_dir, dir, 0, found, c->report, err);

    if (found->unverified_index != 0)
        buf_addf(c->report,
                 "not checked whether the storage has applied the entries up to %llu; if so, a "
                 "start does\n            without them\n",
                 (unsigned long long)found->unverified_index);
    if (found->snapshots.damaged[0] != '\0')
        buf_addf(c->report, "corrupted   %s\n", found->snapshots.damage.text);
    if (found->snapshots.newest.index > 0)
        buf_addf(c->report, "snapshot    %llu, intact\n",
                 (unsigned long long)found->snapshots.newest.index);
    if (dir->alone_term != 0 || state_file_verify(c->fs, &STATE_PEERS) != CHECKSUM_EMPTY)
        return status;
    /* As in admission_open(), only a cluster's last voter may have an empty PEERS. */
    for (size_t i = 0; status == DKV_OK && i < found->members_count; i++) {
        if (!found->members[i].is_learner && found->members[i].id != found->who.self)
            status =
                dkv_error_set(err, DKV_ECORRUPT, "file PEERS: it is empty; see docs/recovery.md");
    }
    return status;
}

/* Root may look at another user's data, but cannot tell what that user may do. A read-only copy is
 * judged as if it had been put back, unless a configuration names it for a start. */
static int check_permissions(const struct check *c, struct dkv_error *err)
{
    const struct backend *backend = c->configured != NULL ? c->configured : c->last;
    struct stat st;
    int status;

    if (c->configured == NULL && ownership_is_read_only(c->data_dir)) {
        buf_add_text(c->report, "not checked permissions: this copy is read-only, and no node can "
                                "start on it\n            The verdict is for a writable copy.\n");
        return DKV_OK;
    }
    if (stat(c->data_dir, &st) == 0 &&
        !ownership_allows(c->data_dir, &st, &(struct dkv_error){0})) {
        buf_add_text(c->report, "not checked permissions; run this as the directory's owner\n");
        return DKV_OK;
    }
    status = datadir_check(c->data_dir, true, err);
    if (status == DKV_OK)
        status = ownership_check_data(c->data_dir, err);
    if (status == DKV_OK && backend != NULL && backend_has_folder(backend))
        status = backend_check_files(c->data_dir, backend, err);
    return status;
}

int check_recovery_data(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                        const struct backend *configured, struct buf *report, struct dkv_error *err)
{
    struct check *c = xcalloc(1, sizeof(*c));
    struct removal_mark mark;
    bool has_log = !dir->is_joining &&
                   (dir->has_log || file_size(fs, "wal/base", &(uint64_t){0}) != DKV_ENOENT);
    bool rejoins = removal_mark_read(fs, &mark) == DKV_OK && mark.incarnation == dir->incarnation &&
                   dir->alone_term == 0;
    int status = state_check_report(fs, report, err);

    *c = (struct check){.fs = fs, .data_dir = data_dir, .configured = configured, .report = report};
    storage_file_read(fs, &c->backends);
    for (size_t i = 0; i < c->backends.count && c->last == NULL; i++)
        c->last = c->backends.at[i].has_data ? &c->backends.at[i] : NULL;
    c->is_storage_in_use =
        configured == NULL && c->last != NULL && backend_is_in_use(data_dir, c->last);
    if (status == DKV_OK && has_log && (configured == NULL || !datadir_is_locked(data_dir))) {
        status = read_log(c, dir, err);
        status = rejoins ? DKV_OK : status; /* Its start sets the log aside unread. */
    }
    if (status == DKV_OK)
        status = check_permissions(c, err);
    if (status == DKV_OK && (dir->is_joining || rejoins))
        buf_add_text(report,
                     "verdict     a start would succeed: no cluster has this node yet, and it "
                     "asks to join one\n");
    else if (status == DKV_OK)
        status = judge(c, err);
    if (status == DKV_OK && c->found.log.skipped[0] != '\0')
        buf_add_text(
            report,
            "            The entries of the lost log files are applied, so none is needed.\n");
    wal_recovery_fini(&c->found.log);
    free(c);
    return status;
}

int check_recovery(const char *data_dir, FILE *to)
{
    struct datadir_identity dir = {.incarnation = 0};
    struct dkv_error err = {0};
    struct buf report = {0};
    struct fs *fs = NULL;
    int status = fs_posix_open(data_dir, &fs, &err);

    if (status == DKV_OK)
        status = datadir_inspect(data_dir, fs, &dir, &err);
    if (status == DKV_OK) {
        buf_addf(&report,
                 "node        %s of cluster %s\n"
                 "looked at   state files, the vote, the log and the snapshots; of the storage "
                 "only a single\n            node's last entry, unless it is in doubt\n"
                 "not checked the configuration, " CHECK_OMISSIONS "\n",
                 dir.node_name, dir.cluster_name);
        if (fs_kind_check_local(data_dir, &err) != DKV_OK ||
            (!ownership_is_read_only(data_dir) &&
             ownership_check_snapshots(data_dir, &err) != DKV_OK))
            buf_addf(&report, "warning     %s\n", err.text);
        status = check_recovery_data(fs, data_dir, &dir, NULL, &report, &err);
    }
    if (status != DKV_OK) {
        ownership_explain(data_dir, &err);
        buf_addf(&report, "%s\nverdict     a start would fail\n", err.text);
    }
    (void)fwrite(report.data, 1, report.len, to);
    buf_fini(&report);
    if (fs != NULL)
        fs->ops->free(fs);
    return exit_code_of(status);
}
