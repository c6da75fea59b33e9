/* The command RESTORE, which replaces the whole content by that of a backup file.
 *
 *   u64 file id | u64 checksum | u64 revision | u8 takes_tokens | u16 len | node | u16 len | path
 *   | the stored record of the cluster's tokens, if it has some and keeps them
 *
 * The new content follows from the file and the entry alone, whatever a storage held before. So it
 * is written as a snapshot of that entry, and the machine never sees the command. */
#ifndef KV_FILES_RESTORE_H
#define KV_FILES_RESTORE_H

#include "base/status.h"
#include "kv/files/backup.h"
#include "kv/files/snapshot.h"

struct blob;

enum { KV_RESTORE_PATH_MAX = 512 };

/* The step of the revision where the clock is of no use. */
#define KV_RESTORE_REVISION_GAP UINT64_C(1000000000)
/* Readers of JSON count exactly up to 2^53. This leaves room for 2^46 writes after a restore. */
#define KV_RESTORE_REVISION_MAX ((UINT64_C(1) << 53) - (UINT64_C(1) << 46))

/* What the revision of a restore follows from. Times count from 1970. */
struct kv_restore_basis {
    uint64_t highest; /* of the revisions of the cluster and the backup */
    uint64_t backup_revision, backup_time_s;
    uint64_t now_us;
    bool is_survivor; /* of --recover-alone: the backup is new, but lacks writes */
};

/* The revision that stands for a time, in a cluster that has reached `highest`: a step for each 20
 * microseconds, or each microsecond once revisions have more than 14 digits. 0: it is too late. */
uint64_t kv_restore_revision_at(uint64_t highest, uint64_t time_us);
bool kv_restore_trusts_clock(const struct kv_restore_basis *basis);
/* Clients may have seen revisions that neither the cluster nor the backup knows any more. Only the
 * time outlasts a lost cluster, so the result follows from it. It is above basis->highest whatever
 * the clock says. The leader puts it into the entry, so all versions apply the same. */
uint64_t kv_restore_revision(const struct kv_restore_basis *basis);

struct kv_restore {
    uint64_t id;       /* under which the nodes have stored the file */
    uint64_t checksum; /* of the file */
    uint64_t revision; /* of this entry */
    bool takes_tokens; /* those of the backup */
    uint64_t time_ms;  /* out of decode; 0: unknown */
    unsigned version;  /* out of decode; the new state then needs that version */
    uint64_t purged;   /* of the state before it, and not in the entry; a member may still owe it */
    struct dkv_slice tokens;
    /* Where the replaced content was saved. */
    char node[KV_BACKUP_NAME_MAX], path[KV_RESTORE_PATH_MAX];
};

/* Gives a blob with one reference, or NULL when memory is out. */
struct blob *kv_restore_encode(const struct kv_restore *restore);
/* Takes the whole command, and borrows from it. DKV_EINVAL: it is no RESTORE. */
int kv_restore_decode(const void *data, size_t len, struct kv_restore *restore_out);

/* Finds records that are valid alone and contradict each other. No node could load them, and a
 * committed restore cannot be undone. It starts zeroed. */
struct kv_restore_check {
    struct kv_digest *hashes; /* of the keys so far, with linear probing; zero is a free slot */
    size_t slots, count;
    struct buf leases;      /* the u64 ids that attachments name */
    struct kv_digest queue; /* the places that leases need, minus those that there are */
};

/* Takes a record that the reader has accepted: its key in the storage, and its value without the
 * header. Both calls give KV_BACKUP_EDAMAGED, and the first also DKV_ENOMEM. */
int kv_restore_check_add(struct kv_restore_check *check, struct dkv_slice stored_key,
                         struct dkv_slice value, struct dkv_error *err);
int kv_restore_check_finish(const struct kv_restore_check *check, struct dkv_error *err);
void kv_restore_check_fini(struct kv_restore_check *check);

/* Writes and syncs the snapshot `to`. `info` has the entry's index, term and members, and the id of
 * the cluster; the rest is filled in. It blocks, and fails as kv_snapshot_save does or with
 * KV_RESTORE_ESOURCE. */
int kv_restore_make_snapshot(struct fs *fs, const char *from, const char *to,
                             const struct kv_restore *restore, struct kv_snapshot_info *info,
                             const atomic_bool *is_cancelled, struct dkv_error *err);

#endif
