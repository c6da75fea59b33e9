/* Makes a snapshot file of the records that a plugin can still verify in a corrupted storage, and
 * says what is lost.  All calls block, and most read the storage several times. */
#ifndef KV_FILES_SALVAGE_H
#define KV_FILES_SALVAGE_H

#include "base/buf.h"
#include "kv/files/footprint.h"
#include "kv/files/snapshot.h"
#include "kv/state.h"

struct kv_salvage {
    struct dkv_storage_ops plugin;
    const char *folder;
    struct kv_home home;
    raft_index log_from; /* The log can replay all that follows this index, or a later one. */

    uint32_t attempt;      /* out: the plugin's best */
    raft_index index;      /* out: of that attempt; 0 if nothing was found */
    raft_term term;        /* out: 0 if the state is lost */
    bool is_intact;        /* out */
    struct live_data live; /* out */
};

/* The entries that a start will apply to the snapshot. read() visits them in order, each time that it
 * is called, and returns the first error. */
struct kv_salvage_log {
    int (*read)(void *ctx, int (*visit)(void *visit_ctx, const struct raft_entry *entry),
                void *visit_ctx);
    void *ctx;
};

/* The applied index that a start would find, or 0. It reads only the first record.
 * False: it lacks the memory, which says nothing about the storage. */
bool kv_salvage_peek(const struct kv_salvage *salvage, raft_index *index_out);
/* The term of that entry, or 0. It reads the records up to the state, which may be most. */
raft_term kv_salvage_peek_term(const struct kv_salvage *salvage);
int kv_salvage_choose(struct kv_salvage *salvage);

/* The rest is for the chosen attempt. `info` has the snapshot's index, term and members. */

/* Emits its records and gaps again. DKV_EIO if it no longer finds them. */
int kv_salvage_read(const struct kv_salvage *salvage, struct dkv_read *read);
/* Appends lines for people: what is lost and kept, and what the log may then change differently. */
int kv_salvage_report(const struct kv_salvage *salvage, const struct kv_snapshot_info *info,
                      const struct kv_salvage_log *log, struct buf *report, struct dkv_error *err);
int kv_salvage_save(const struct kv_salvage *salvage, struct fs *fs, const char *path,
                    struct kv_snapshot_info *info, struct dkv_error *err);

#endif
