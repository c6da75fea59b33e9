/* Private to core/service: the watches of one thread. */
#ifndef SERVICE_WATCH_PRIVATE_H
#define SERVICE_WATCH_PRIVATE_H

#include "base/table.h"
#include "service/private.h"
#include "service/revisions.h"
#include "service/watch.h"

/* Work is counted in the bytes of SERVICE_TURN_BYTES_MAX. */
enum { WATCH_LOOK_COST = 128, WATCH_CALLBACK_COST = 2048, WATCH_ENCODING_FACTOR = 4 };

enum watch_state {
    WATCH_INACTIVE,
    WATCH_SYNCED,      /* in a list of its group; it shares the thread's position */
    WATCH_CATCHING_UP, /* in `catching_up`; it reads the window by itself */
    WATCH_PAUSED,      /* in no list */
    WATCH_STALLED      /* in `stalled` until the next sweep */
};

/* The watches of one range. */
struct watch_group {
    struct kv_table_link link;
    struct list siblings; /* a ring of the groups with this prefix, one of which is in the table */
    struct list synced;

    /* While it has changes of the revision that is being delivered. */
    struct list in_due;
    struct list pending;        /* synced watches that have not got them yet */
    uint32_t begin, end, bytes; /* as in struct service_changes */

    uint32_t members; /* in any state */
    uint16_t prefix_len, key_len, end_len;
    uint8_t kind;   /* enum kv_range_kind */
    uint8_t text[]; /* key and end */
};

static inline struct kv_range watch__keys(const struct watch_group *group)
{
    return (struct kv_range){
        group->kind, {group->text, group->key_len}, {group->text + group->key_len, group->end_len}};
}

struct watch_timer {
    struct list link; /* in `timed` or `overdue` */
    struct service_watch *watch;
    uint64_t deadline_us;
};

/* Finds the groups of a key with one lookup, and one more for each length of a watched prefix. */
struct watch_index {
    struct kv_table table;
    uint32_t groups_of_length[KV_KEY_BYTES_MAX + 1]; /* not those of single keys */
    uint16_t lengths[KV_KEY_BYTES_MAX + 1];          /* that have groups, ascending */
    size_t length_count;
};

struct watchers {
    struct service *service;
    struct service_listener listener;
    struct watch_index index;
    struct list all; /* in the order in which they are visited */
    size_t count;

    /* The thread has looked at all changes up to `position`.  While groups are due, the changes of
     * that very revision are being delivered from `blob`. */
    uint64_t position;
    struct list due;
    struct blob *blob;
    struct service_changes changes;
    const struct watch_group *changes_group; /* for which `changes` is set up, or NULL */

    struct list catching_up, stalled;
    struct service_watch *current; /* whose callback runs; a cancel clears it */
    size_t spent;                  /* of the budget of this turn */
    int64_t now_s;

    /* watch_sweep.c */
    struct list timed, overdue;
    size_t visits_due;
    struct request_barrier probe;
    bool is_probing;
    uint64_t probed_us, healthy_us;
    int trouble; /* ends the watches that started before the last failed probe */
    uint8_t failed_probes;
};

/* watch_index.c */
void watch__table_init(struct kv_table *table,
                       struct dkv_slice (*key_of)(const struct kv_table_link *link));
void watch__index_init(struct watch_index *index);
void watch__index_fini(struct watch_index *index);
struct watch_group *watch__group_join(struct watch_index *index, const struct kv_range *keys);
/* Frees the group with its last member. */
void watch__group_leave(struct watch_index *index, struct watch_group *group);
/* Calls each() for the groups whose range has the key.  Returns how many steps that took. */
size_t watch__index_match(const struct watch_index *index, struct dkv_slice key,
                          void (*each)(struct watch_group *group, void *ctx), void *ctx);

/* watch.c */
/* Puts a watch that is in no list where its position belongs. */
void watch__place(struct watchers *w, struct service_watch *watch);
void watch__end(struct watchers *w, struct service_watch *watch, int status);
/* Looks at the tokens and the time, for watch__keeps_rights. */
void watch__refresh_rights(struct watchers *w);
/* False: the watch has ended. */
bool watch__keeps_rights(struct watchers *w, struct service_watch *watch);

/* watch_deliver.c; each stops when the budget is spent, and then asks for a turn. */
void watch__follow(struct watchers *w);
void watch__catch_up(struct watchers *w);
/* Gives back what an unfinished delivery holds. */
void watch__release_changes(struct watchers *w);

/* watch_sweep.c */
void watch__visit(struct watchers *w);

static inline bool watch__has_budget(const struct watchers *w)
{
    return w->spent < SERVICE_TURN_BYTES_MAX;
}

static inline void watch__want_turn(const struct watchers *w)
{
    w->service->backend->turn_wanted(w->service->backend);
}

#endif
