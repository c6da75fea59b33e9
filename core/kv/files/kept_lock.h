/* The lock that a restore runs under.  The node that receives the backup writes it into that file, so
 * the restore's entry is an ordinary one, and members of any release get the same content.
 *
 * Nothing here does I/O, and any thread may use an object that it has to itself. */
#ifndef KV_FILES_KEPT_LOCK_H
#define KV_FILES_KEPT_LOCK_H

#include "kv/files/backup.h"

/* The key of the lock, and the encoded records of that key and of its lease.  Neither record is
 * compressed.  Without a key there is no lock. */
struct kv_kept_lock {
    struct buf key, record, lease_record;
};

/* Names one acquisition of a lock, whatever its value is.  The lease 0 names none. */
struct kv_lock_id {
    uint64_t lease, hash;
};

struct kv_lock_id kv_lock_id_of(struct dkv_slice key, const struct kv_record *record);
struct kv_lock_id kv_kept_lock_id(const struct kv_kept_lock *lock);
void kv_kept_lock_fini(struct kv_kept_lock *lock);

/* Turns a backup into one that has the lock, with a whole TTL.  The lock replaces a leased key of its
 * name, and its lease one of the same id.  A sorted backup stays sorted. */
struct kv_lock_merger;

struct kv_lock_merger *
kv_lock_merger_new(const struct kv_kept_lock *lock); /* It copies the lock. */
void kv_lock_merger_free(struct kv_lock_merger **merger);
/* Replaces the next bytes of the backup by the next bytes of the result.  It fails as the reader
 * does, or with BACKUP_EREFUSED if the backup has a permanent key with the lock's name. */
int kv_lock_merger_rewrite(struct kv_lock_merger *merger, struct buf *piece, bool is_last,
                           struct dkv_error *err);
/* That of the backup, after its last piece.  The result's is at least that of the lock. */
uint64_t kv_lock_merger_revision(const struct kv_lock_merger *merger);

#endif
