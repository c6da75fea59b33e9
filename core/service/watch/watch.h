/* Watches: the changes of a range of keys, in order, one whole revision at a time.
 *
 * A watch has a position in the history and no queue.  The front end owns the struct, which
 * starts zeroed, and keeps it and its op until it has ended or was cancelled.  A watch is
 * no operation in the sense of op.h: many may share one op, which only says who asks.  All calls
 * happen on the thread of the service.  A callback may start and cancel any watch, and none comes
 * from inside one of the functions for front ends. */
#ifndef SERVICE_WATCH_WATCH_H
#define SERVICE_WATCH_WATCH_H

#include "base/buf.h"
#include "base/status.h"
#include "kv/changes.h"
#include "kv/txn.h"
#include "service/op.h"

enum { SERVICE_ENCODINGS_MAX = 16 };

/* What one revision has changed in a range; at least one key.  Borrowed until the callback returns. */
struct service_changes {
    uint64_t revision;
    size_t bytes; /* of the keys, and of the old and new values */
    /* Watches of the same range get the same struct, so that a front end encodes it once for each
     * of its formats.  The buffers start empty.  The native API uses the first 8. */
    struct buf encodings[SERVICE_ENCODINGS_MAX];

    /* The service's own. */
    const struct blob *blob;
    struct kv_range keys;
    size_t begin, end;
    int status; /* of service_changes_decompress */
};

/* *cursor begins as 0; false at the end.  The values are as they are stored. */
bool service_changes_next(const struct service_changes *changes, size_t *cursor,
                          struct kv_change *change_out);
/* Makes the new value plain, and if asked the old one.  They last until the next call.  After false
 * the watch must show nothing of this revision, and it ends when its callback returns. */
bool service_changes_decompress(struct service_changes *changes, struct kv_change *change,
                                bool wants_old);

enum service_delivery {
    SERVICE_TAKEN,
    SERVICE_TAKEN_PAUSE, /* Nothing more comes until service_watch_resume. */
    SERVICE_UNFINISHED,  /* It needs another turn, and gets the same again before other watches. */
    SERVICE_NOT_TAKEN    /* The front end lacks memory; the same is offered again shortly. */
};

struct service_watch;

struct service_watch_ops {
    enum service_delivery (*changes)(struct service_watch *watch, struct service_changes *changes);
    /* All changes up to the revision have been delivered.  It comes every 5 s unless the watch is
     * paused, and before the end when the node stops.  May be NULL. */
    void (*progress)(struct service_watch *watch, uint64_t revision);
    /* The last call.  The status is SERVICE_EWAIT_OVER, SERVICE_ECOMPACTED, DKV_ECANCELED when the
     * node stops, SERVICE_EGONE, a refusal of rights.h, or why the node has been unable to follow
     * the cluster for the request timeout: SERVICE_EAWAY or the status of a barrier. */
    void (*ended)(struct service_watch *watch, int status);
    /* The watch is no longer synced, although it took all that it was offered.  May be NULL. */
    void (*fell_behind)(struct service_watch *watch);
    /* It comes about once a second while the watch is paused, in place of progress().  May be NULL. */
    void (*still_paused)(struct service_watch *watch, bool is_progress_due);
    bool has_custom_progress; /* The backend's progress_us replaces the 5 s. */
    bool outlives_leader;     /* The lack of a leader does not end the watch. */
    /* Its owner can read the key again, so SERVICE_ECOMPACTED serves it better than waiting for a
     * gap in the history to be filled. */
    bool skips_gaps;
};

/* It decides which rights the watch needs. */
enum service_watch_kind {
    SERVICE_WATCH_VALUES,
    SERVICE_WATCH_KEYS, /* The front end must not show the values. */
    SERVICE_WATCH_LOCK  /* for lock.h, which shows nothing */
};

/* What a watch covers.  The service copies it, and keeps one copy of the keys for all its watches. */
struct service_watch_scope {
    struct kv_range keys;
    uint64_t deadline_us; /* of the backend's clock, kept to a quarter of a second; 0: none */
    /* The client was told of the watch when it had nothing to catch up. Like a watch that had
     * started then, it gets compacted changes as long as the window has them. */
    bool was_synced;
};

/* It is kept small, because a node may have hundreds of thousands. */
struct service_watch {
    struct service_op *op;
    const struct service_watch_ops *ops;
    uint8_t kind;    /* enum service_watch_kind */
    uint8_t options; /* the front end's own */

    /* The service's own. */
    unsigned state : 6;
    bool is_far : 1;          /* It catches up through the indexes. */
    bool is_round_odd : 1;    /* of the replay round that it waits for */
    uint8_t failed_probes;    /* the low byte of the thread's count when it started */
    uint32_t progress_ms;     /* the low half of the clock at its last notice */
    uint32_t checked_version; /* the low half of that of the tokens that have allowed it */
    uint32_t expires_s;       /* of its token; 0: never */
    struct watch_group *group;
    struct watch_timer *timer; /* NULL without a deadline */
    struct list link, in_all;
    uint64_t position;
};

/* Admits the op again, by the newest tokens, and checks the rights of the watch. */
int service_watch_authorize(struct service_watch *watch, const struct kv_range *keys);
/* Whether that would succeed.  It logs and counts no refusal. */
bool service_watch_is_allowed(const struct service_watch *watch, const struct kv_range *keys);
/* For a front end that reports progress by itself.  The first gives the version of the newest
 * tokens, and the thread must have a watch.  The second ends a watch that they do not allow. */
uint64_t service_refresh_watch_rights(struct service *service);
bool service_watch_keeps_rights(struct service_watch *watch);

/* Begins with the changes after a revision, which may be in the future.  Fails as
 * service_watch_authorize does, or with SERVICE_ECOMPACTED or DKV_ECANCELED. */
int service_watch_start(struct service_watch *watch, const struct service_watch_scope *scope,
                        uint64_t after);
/* Both do nothing if there is nothing to do.  No callback follows a cancel.  A cancel counts
 * against the budget of the turn, so service_defer can spread many of them. */
void service_watch_resume(struct service_watch *watch);
void service_watch_cancel(struct service_watch *watch);

bool service_watch_is_active(const struct service_watch *watch);
/* All changes up to this revision have been delivered.  It is never below `after`. */
uint64_t service_watch_position(const struct service_watch *watch);
/* Whether its position is service_synced_revision.  It then keeps up with that revision until
 * fell_behind(), or until changes() pauses it or returns SERVICE_NOT_TAKEN. */
bool service_watch_is_synced(const struct service_watch *watch);
/* The thread must have a watch. */
uint64_t service_synced_revision(const struct service *service);

/* The watches of this thread, with those of long polls and of requests that wait for a lock. */
size_t service_watch_count(const struct service *service);

#endif
