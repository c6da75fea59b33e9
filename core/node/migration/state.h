/* Private to this directory. */
#ifndef NODE_MIGRATION_STATE_H
#define NODE_MIGRATION_STATE_H

#include "kv/state.h"
#include "node/migration/backend.h"
#include "node/migration/migration.h"
#include "replica/snapshot/folder.h"

/* What is known of the backend at the same position in the list. */
struct migration_source {
    struct conf *conf;
    struct storage *storage; /* NULL if it cannot be a source. */
    struct kv_state state;   /* The index is 0 unless the log continues its data. */
    struct dkv_error err;    /* Why it cannot be used. */
    bool is_foreign;         /* Somebody else may use it, so nobody is told to remove it. */
    bool is_ahead;           /* It has entries that this directory's log has lost. */
};

enum migration_phase { MIGRATION_IDLE, MIGRATION_COPYING, MIGRATION_VERIFYING };

struct migration {
    const char *data_dir;
    struct fs *fs; /* Its own, because a stuck plugin outlives the node's. */
    struct kv_home home;
    struct backend target;
    char target_folder[PATH_MAX];
    const char *needed[5];     /* No advice may remove these directories. NULL ends them. */
    struct backend_list known; /* After migration_finish, the target is the first. */
    size_t recorded_count;     /* Those after it were discovered. */
    bool is_needed;

    /* As the start found them; only if is_needed. */
    struct wal_recovery log;
    struct snapshot_file snapshot;
    bool has_peers;
    bool begins_alone; /* After --recover-alone. */
    struct migration_source sources[BACKENDS_MAX];

    /* The run owns these, and other threads may use the atomic ones. */
    bool has_probed, was_empty, has_copied, has_failed;
    uint64_t logged_us;
    atomic_int phase;
    _Atomic uint64_t keys_done, keys_total;
    atomic_bool is_cancelled;

    struct buf old_copies; /* What can be removed, each with its NUL. */
    struct state_file file;
};

/* Whether the backend at this position is known to be a copy of this node's data. */
static inline bool migration__is_own(const struct migration *m, size_t i)
{
    return !m->sources[i].is_foreign && (i < m->recorded_count || m->sources[i].storage != NULL);
}

/* Says where the data is, why it cannot be read, and what to do. False if nothing is known. */
bool migration__explain(const struct migration *m, struct dkv_error *err);

#endif
