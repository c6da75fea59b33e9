/* An add-on is a module that a replica can work without: backup, archive, history and purge. It may
 * call the modules below it. They know no add-on, and reach them only through their tables. */
#ifndef REPLICA_ADDON_H
#define REPLICA_ADDON_H

#include "replica/internal.h"

enum addon_question {
    ADDON_IS_FREEING_SPACE, /* Log or storage is full, and removing files may end that in a moment. */
    ADDON_BLOCKS_WRITES,    /* A restore is under way, and a leader must propose no command. */
    ADDON_AWAITS_CONTENT,   /* The cluster begins with a restore, and must not serve yet. */
    ADDON_HOLDS_APPLIES,    /* No batch may be applied until it calls replica__retry_apply. */
    ADDON_REWRITES_FILES,   /* That slows this node down, but only for a while. */
    ADDON_WAITS_FOR_VIEW,   /* A storage that has one view at a time has just refused it one. */
    ADDON_FETCHES_HISTORY, /* Another member may have changes that this node lacks. */
    ADDON_QUESTIONS
};

/* Each add-on fills one constant table, and addons.c lists them. Only open, close and check are
 * required. All are called on the Raft thread. */
struct replica_addon {
    void (*open)(struct replica *r);
    /* Blocking, at the start. Entries after `last` may differ from those that were applied. */
    void (*recover)(struct replica *r, raft_index last);
    void (*resign)(struct replica *r); /* The node stops, and is about to transfer leadership. */
    void (*cancel)(struct replica *r);
    void (*leave_storage)(struct replica *r);
    void (*close)(struct replica *r); /* The log is closed by then. */
    void (*check)(const struct replica *r);

    void (*begin_turn)(struct replica *r); /* before writes are proposed */
    void (*end_turn)(struct replica *r);   /* when r->role and r->term are up to date */
    enum request_kind request_kind;
    void (*ask)(struct replica *r, struct request *request);

    /* In both, r->state is the new state. */
    void (*batch_applied)(struct replica *r, const struct kv_batch *batch);
    void (*content_replaced)(struct replica *r);
    /* Takes over the next entry to apply, which is a RESTORE, and reports it to Raft later. */
    void (*apply_restore)(struct replica *r, const struct raft_entry *entry);
    void (*view)(const struct replica *r, struct node_view *view);

    bool (*answers[ADDON_QUESTIONS])(const struct replica *r);
    bool (*free_space)(struct replica *r);
    raft_index (*compaction_limit)(const struct replica *r);
};

/* Calls a member of each table that has it, in the order of the list. */
#define NOTIFY_ADDONS(r, member, ...)                                                              \
    do {                                                                                           \
        for (const struct replica_addon *const *at_ = (r)->addons; *at_ != NULL; at_++) {          \
            if ((*at_)->member != NULL)                                                            \
                (*at_)->member(__VA_ARGS__);                                                       \
        }                                                                                          \
    } while (0)

/* Whether any add-on says yes. No answer is cached, because most can change within a turn. */
bool hooks__ask(const struct replica *r, enum addon_question question);
/* Has files removed, because something else lacks disk space. False: there are none. */
bool hooks__free_space(struct replica *r);
/* The last entry that a compaction may drop; UINT64_MAX: any. */
raft_index hooks__compaction_limit(const struct replica *r);

#endif
