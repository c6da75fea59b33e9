/* Backup and restore of the whole content, piece by piece (replica/request_backup.h).
 *
 * The operations follow the contract of op.h, on the thread of the service. The op was admitted with
 * NEEDS_BACKUP to save or list, or NEEDS_ADMIN_OF_ALL to restore.
 * It is admitted again for each piece, so a revoked token ends a transfer. */
#ifndef SERVICE_BACKUP_H
#define SERVICE_BACKUP_H

#include "kv/lease.h"
#include "replica/request_backup.h"
#include "service/barrier.h"

/* The front end owns it, zeroed at first, and uses request.data, request.tokens and the results. */
struct service_backup {
    struct request_backup request;
    struct service_op *op;
    service_done_fn *done; /* of service_restore_keep_lock, as are the next two */
    uint64_t fence;
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
    int refusal; /* of the first piece, while its session is aborted */
    bool
        is_open; /* The replica has a session, which ends by an error, the last piece or an abort. */
};

/* Puts the first piece into request.data, and service_backup_next each further one, until
 * request.is_last. */
void service_backup_begin(struct service_op *op, struct service_backup *backup,
                          enum service_consistency consistency, service_done_fn *done);
void service_backup_next(struct service_op *op, struct service_backup *backup,
                         service_done_fn *done);

/* Puts request.page of this node's saved backups into request.data. It needs no leader. */
void service_backup_list(struct service_op *op, struct service_backup *backup,
                         service_done_fn *done);

/* Puts the next piece of the saved backup request.file into request.data, until request.is_last.
 * One of another cluster identity needs an admin. */
void service_backup_read_file(struct service_op *op, struct service_backup *backup,
                              service_done_fn *done);

/* Before the first piece: completes request.lock, of which the front end has set the key and later
 * frees all.  DKV_ENOENT with request.why, here or for a piece: the lock cannot be kept. */
void service_restore_keep_lock(struct service_op *op, struct service_backup *backup, uint64_t fence,
                               service_done_fn *done);
/* Takes the next piece of a file from request.data. The last one, which may be empty, ends when the
 * restore is done. */
void service_restore_write(struct service_op *op, struct service_backup *backup, bool is_last,
                           service_done_fn *done);

/* Ends an open session. It is needed after an error too, if the session is still open. */
void service_backup_abort(struct service_op *op, struct service_backup *backup,
                          service_done_fn *done);

/* --- waiting for the archive --- */

/* The front end owns it, zeroes it, and may free it in done(). */
struct service_flush {
    struct request_flush request;
    struct service_op *op;
};

/* Ends as struct request_flush says.  The op was admitted with NEEDS_ADMIN_OF_ALL. */
void service_flush_archive(struct service_op *op, struct service_flush *flush, bool takes_over,
                           uint64_t wait_ms, service_done_fn *done);

#endif
