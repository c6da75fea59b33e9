/* The changes of a key or a range, in pages: the newest revision first, and its keys in byte order.
 *
 * It follows the contract of op.h, on the thread of the service.  The caller has checked the rights,
 * as for a get of the key or a list of the prefix. */
#ifndef SERVICE_READ_CHANGELOG_H
#define SERVICE_READ_CHANGELOG_H

#include "history/times.h"
#include "service/auth/writer.h"
#include "service/read/revisions.h"

/* The front end owns it.  It starts zeroed, and release() calls service_changelog_fini. */
struct service_changelog {
    struct kv_range keys; /* borrowed until release() */
    /* The page begins at this revision, or with 0 at the newest.  Within that revision it begins
     * after the key `after`, if that is not empty.  With has_more, both name the next page. */
    uint64_t revision;
    struct buf after;
    uint64_t since; /* Only later revisions are wanted; 0: as far back as the node reaches. */
    uint64_t limit; /* at least 1; a page also ends after about 1 MiB */
    bool keys_only; /* The records have empty values. */
    bool deletes_only;
    struct service_writer by; /* If it has a name, only its changes are wanted. */
    /* The change has both records, and is borrowed until it returns.  Items count only with DKV_OK. */
    void (*item)(struct service_changelog *log, const struct kv_change *change);
    uint64_t time_ms; /* of that change; 0: unknown */

    /* Results.  A page may be short, or even empty, although there is more. */
    bool has_more;
    uint64_t unknown_writers; /* changes that were left out, and may be those of `by` */
    uint64_t oldest;          /* Changes up to this revision are no longer known. */

    struct changelog_state *state; /* the service's own */
};

/* Fails as service_await_revision and service_read_key do.  op->revision is the newest revision. */
void service_changelog(struct service_op *op, struct service_changelog *log,
                       enum service_consistency consistency, service_done_fn *done);
void service_changelog_fini(struct service_changelog *log);

/* As history_moment_at (history/times.h).  `moment_out` is borrowed until release(), and
 * done() may start the next read. */
void service_moment_at(struct service_op *op, uint64_t time_ms, struct history_moment *moment_out,
                       service_done_fn *done);

#endif
