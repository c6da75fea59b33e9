/* Private to core/service: the watches of one thread. */
#ifndef SERVICE_WATCH_WATCH_PRIVATE_H
#define SERVICE_WATCH_WATCH_PRIVATE_H

#include "base/table.h"
#include "service/lanes.h"
#include "service/private.h"
#include "service/read/revisions.h"
#include "service/watch/watch.h"
#include "service/watch/watch_index.h"

/* Work is counted in the bytes of SERVICE_TURN_BYTES_MAX. */
enum {
    WATCH_LOOK_COST = 128,
    WATCH_SEARCH_COST = 1024,
    WATCH_CALLBACK_COST = 2048,
    WATCH_ENCODING_FACTOR = 4
};

/* So many revisions are walked faster than the indexes are asked. */
enum { WATCH_NEAR_REVISIONS = 256 };

enum watch_state {
    WATCH_INACTIVE,
    WATCH_SYNCED,      /* in its group or in `pending`; it shares the thread's position */
    WATCH_CATCHING_UP, /* in `catching_up`; it reads the window by itself */
    WATCH_REPLAYING,   /* in `replays`, `replaying` or a list of `replay` */
    WATCH_PAUSED,      /* in no list */
    WATCH_STALLED      /* in `stalled` until the next sweep, and then in `catching_up` */
};

struct watch_timer {
    struct list link; /* in `timed` or `timers_due` */
    struct service_watch *watch;
    uint64_t deadline_us;
};

/* How far the keys of one revision have been matched with the index. */
struct watch_match {
    struct buf keys; /* sorted; they point into the blob */
    size_t key_count, next_key;
    struct watch_group *group; /* the last that was looked at, with a reference; or NULL */
    size_t begin, end, bytes;  /* of its changes, as in struct service_changes */
};

enum replay_round { REPLAY_THIS_ROUND, REPLAY_NEXT_ROUND };

struct watchers {
    struct service *service;
    struct service_listener listener;
    struct watch_index index;
    struct list all; /* in the order in which they are visited */
    size_t count;

    /* The synced watches have all changes up to `delivered`.  While `position` is above that, a pass
     * over the groups delivers that revision from `blob`.  Without a blob, the thread has missed
     * changes, and the pass sends the watches to catch up. */
    uint64_t delivered, position;
    struct blob *blob;
    struct watch_match match;
    struct list pending; /* the watches of match.group that the pass has not served yet */
    struct service_changes changes;
    bool has_match_changes; /* `changes` is set up for match.group. */

    struct list catching_up, stalled;
    struct service_watch *current; /* whose callback runs; a cancel clears it */
    size_t spent;                  /* of the budget of this turn */
    int64_t now_s;

    /* watch_replay.c */
    struct service_lanes replays; /* the watches that wait for a pass */
    uint64_t passes;              /* that have begun */
    bool is_round_odd;            /* The watches that differ wait for the next round. */
    bool is_pass_shared;          /* The last pass was for all lanes. */
    bool is_round_unfinished;     /* It has left a watch without changes. */
    struct watch_replay *replay;  /* the pass under way, or NULL */
    struct list replaying;        /* get the changes of one of its ranges */

    /* watch_sweep.c */
    struct list timed, timers_due;
    size_t visits_due;
    struct request_barrier probe;
    bool is_probing;
    uint64_t probed_us, healthy_us;
    uint64_t intact_us; /* when a probe last passed, or failed only for lack of a leader */
    bool is_broken;     /* The trouble also ends the watches that need no leader. */
    int trouble;        /* ends the watches that started before the last failed probe */
    uint8_t failed_probes;
};

/* watch_match.c */
/* Takes the keys of the blob's next revision after w->position.  Returns it, or 0 at the end. */
uint64_t watch__match_begin(struct watchers *w, const struct blob *blob, size_t *offset);
/* Looks at one more group, and makes its watches pending if it has changes.  False: it was over. */
bool watch__match_step(struct watchers *w);
/* Sets match.group, which may be NULL. */
void watch__match_move(struct watchers *w, struct watch_group *group);

/* watch.c */
/* Puts a watch that is in no list where its position belongs. */
void watch__place(struct watchers *w, struct service_watch *watch);
/* Pauses a watch that has just started, until service_watch_resume. */
void watch__pause(struct service_watch *watch);
void watch__end(struct watchers *w, struct service_watch *watch, int status);
/* Looks at the tokens and the time, for watch__keeps_rights. */
void watch__refresh_rights(struct watchers *w);
/* False: the watch has ended. */
bool watch__keeps_rights(struct watchers *w, struct service_watch *watch);

/* watch_deliver.c; each stops when the budget is spent, and then asks for a turn. */
void watch__follow(struct watchers *w);
void watch__catch_up(struct watchers *w);
/* False: the watch is unfinished, paused, stalled or gone.  Otherwise it is still in no list. */
bool watch__deliver_run(struct watchers *w, struct service_watch *watch,
                        const struct history_run *run);
void watch__stall(struct watchers *w, struct service_watch *watch);
void watch__forget_encodings(struct watchers *w);
/* Gives back what an unfinished delivery holds. */
void watch__release_changes(struct watchers *w);

/* watch_replay.c */
/* For a watch that is in no list. */
void watch__enqueue_replay(struct watchers *w, struct service_watch *watch,
                           enum replay_round round);
void watch__replay(struct watchers *w);
void watch__close_replay(struct watchers *w);

/* watch_sweep.c */
void watch__visit(struct watchers *w);

static inline size_t watch__change_bytes(const struct kv_change *change)
{
    return change->key.len + (change->has_old ? kv_record_value_len(&change->old_record) : 0) +
           (change->has_new ? kv_record_value_len(&change->new_record) : 0);
}

static inline bool watch__has_budget(const struct watchers *w)
{
    return w->spent < SERVICE_TURN_BYTES_MAX;
}

static inline void watch__want_turn(const struct watchers *w)
{
    w->service->backend->turn_wanted(w->service->backend);
}

#endif
