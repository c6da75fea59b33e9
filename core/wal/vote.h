/* Private to core/wal: term and vote, in two copies of one file.
 *
 * Each copy is a block of its own and is synced before the other is touched, so at rest both are
 * equal and any single damage leaves the newest.  Blocking: inside a job, or at the start. */
#ifndef WAL_VOTE_H
#define WAL_VOTE_H

#include "raft/types.h"
#include "wal/wal.h"

#define WAL__VOTE_PATH "wal/vote"

struct wal__vote {
    struct fs_file *file;
    uint64_t gen; /* of the last write */
    int older;    /* the copy that is written first: never the only good one */
    struct raft_hard_state hard;
    uint64_t newest_seq; /* a segment whose name is on the disk; 0: not known */
};

/* Creates the file with term 0 if it is absent and may_create.  DKV_ENOENT: absent. DKV_ECORRUPT:
 * no copy verifies.  STATUS_EFOREIGN: another node's. */
int wal__vote_open(struct fs *fs, const struct wal_identity *identity, bool may_create,
                   bool may_write, struct wal__vote *vote_out, struct dkv_error *err);
/* A new file with what `vote` holds takes the place of the old one, in one step. */
int wal__vote_create(struct fs *fs, const struct wal_identity *identity, struct wal__vote *vote);
int wal__vote_write(struct wal__vote *vote, const struct wal_identity *identity,
                    const struct raft_hard_state *hard);
/* Writes a changed newest_seq with one sync.  It is lost only if that copy is corrupted as well as
 * the segment.  Both copies must have the present vote. */
int wal__vote_note_newest(struct wal__vote *vote, const struct wal_identity *identity);
void wal__vote_close(struct wal__vote *vote);

#endif
