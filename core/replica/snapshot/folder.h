/* The folder of snapshot files: which there are, and which of them a start can use.
 *
 * Every call may block: a job's, or a start's. */
#ifndef REPLICA_SNAPSHOT_FOLDER_H
#define REPLICA_SNAPSHOT_FOLDER_H

#include <stdatomic.h>

#include "base/env.h"
#include "wal/wal.h"

enum { SNAPSHOT_PATH_MAX = 64, SNAPSHOT_FILES_KEPT = 2 };
#define SNAPSHOT_DIR             "snap"
#define SNAPSHOT_SAVE_TMP        "snap/save.tmp"
#define SNAPSHOT_RECV_TMP        "snap/receive.tmp"
#define SNAPSHOT_CORRUPTION_NOTE "snap/storage-is-damaged"

/* One complete, verified file. */
struct snapshot_file {
    raft_index index; /* 0: none */
    raft_term term;
};

struct snapshot_found {
    struct snapshot_file newest; /* that is intact and lies in the log */
    raft_index older;            /* of the one before, which is not looked into; 0: none */
    /* The newest that lies in the log, if it cannot be used, and why; else "". */
    char damaged[SNAPSHOT_PATH_MAX];
    struct dkv_error damage;
};

void snapshot__path(char to[SNAPSHOT_PATH_MAX], const struct snapshot_file *file);
/* Makes the temporary file the newest and removes those that are too old.  What a start needs,
 * keep_from, and all later ones stay: one that was received is of no use to a start before the log
 * begins after it, and that may never happen. */
int snapshot__publish(struct fs *fs, const char *temporary, const struct snapshot_file *file,
                      raft_index keep_from);
/* Reads the file to its end; errors as kv_snapshot_verify. */
int snapshot__verify(struct fs *fs, const struct snapshot_file *file,
                     const atomic_bool *is_cancelled, struct dkv_error *err);
/* Not durable before the folder is synced. */
void snapshot__remove_before(struct fs *fs, raft_index index);
/* DKV_ENOTSUP: one of a newer format lies in the log; err says which. */
int snapshot__find(struct fs *fs, const struct wal_recovery *log, struct snapshot_found *found_out,
                   struct dkv_error *err);
/* At a start: removes what a crash has left of one that was made, received, or installed but is not in
 * the log. */
void snapshot__remove_strays(struct fs *fs, const struct wal_recovery *log);

/* Creates an empty file in the folder, unless it is there or the disk is full. */
void snapshot__write_note(struct fs *fs, const char *path);

/* The newest intact file that has more than the log, and with which the log can begin anew; index 0: none. */
struct snapshot_file snapshot__find_behind(struct fs *fs, const struct wal_recovery *log);
/* The newest intact file, if it has at least this entry; index 0: none. */
struct snapshot_file snapshot__find_from(struct fs *fs, raft_index index);

#endif
