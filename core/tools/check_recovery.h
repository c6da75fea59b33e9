/* `dkvd --check-recovery DIR`: what a start would make of a data directory.  Reads only;
 * a process of its own, and no dkvd may run on the directory meanwhile. */
#ifndef TOOLS_CHECK_RECOVERY_H
#define TOOLS_CHECK_RECOVERY_H

#include <limits.h>
#include <stdio.h>

#include "admission/identity.h"
#include "datadir/storage_file.h"
#include "kv/files/salvage.h"
#include "replica/snapshot/folder.h"
#include "wal/inspect.h"

/* Only a start finds out about these. */
#define CHECK_OMISSIONS "the backend's data and server, the archive, peers, free space and memory"

/* Prints the verdict; gives the exit code that a start would end with, 0 if it would go on. */
int check_recovery(const char *data_dir, FILE *to);

/* What is in a data directory. */
struct found_data {
    const char *data_dir; /* borrowed */
    struct identity who;
    struct wal_inspection inspection;
    struct wal_recovery log; /* wal_recovery_fini, also after an error */
    struct snapshot_found snapshots;
    struct replica_member members[MEMBERS_MAX]; /* The newest in the log. */
    size_t members_count;
    bool has_failed_check; /* The last start found the storage corrupted or empty. */

    /* Only found_storage.c fills these. */
    struct kv_salvage storage;
    char storage_folder[PATH_MAX];
    bool is_located;
    bool is_in_memory;          /* The storage has nothing while the node is stopped. */
    bool needs_salvage;         /* No start can use or rebuild the storage. */
    struct wal_applied applied; /* The last answer of found_storage_find_applied. */
    /* Entries up to here are missing, and only a start can tell whether the storage has them. */
    raft_index unverified_index;
};

/* Whether the node has never had another member. */
bool found_is_alone(const struct identity *who);
/* Appends lines for people to `report`, which say what there is.  `undone_cut` is as in struct
 * wal_inspection. */
int found_data_read(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                    raft_index undone_cut, struct found_data *found_out, struct buf *report,
                    struct dkv_error *err);
wal_find_applied_fn found_storage_find_applied; /* Its context is the found_data. */

/* These come after found_data_read. */

/* The applied index of the storage, without reading its records; 0 if its files give none.
 * False: this process cannot read them. */
bool found_storage_peek(struct found_data *found, raft_index *index_out);
/* It reads every record, and fails if a single node has none left. */
int found_storage_read(struct found_data *found, struct dkv_error *err);
/* Like kv_salvage_report and kv_salvage_save, for a snapshot that the log continues. */
int found_storage_report(struct found_data *found, struct buf *report, struct dkv_error *err);
int found_storage_save(const struct found_data *found, const char *path,
                       struct snapshot_file *file_out, struct dkv_error *err);

/* What both checks do with a directory that has been used. `configured` is NULL if the backend is
 * not known. Beside a running node, it reads neither log nor snapshots. */
int check_recovery_data(struct fs *fs, const char *data_dir, const struct datadir_identity *dir,
                        const struct backend *configured, struct buf *report,
                        struct dkv_error *err);

#endif
