/* An add-on is a module that a replica can work without: backup, archive and history. It may call
 * the modules below it. They know no add-on, and reach them only through the hooks declared here. */
#ifndef REPLICA_ADDON_H
#define REPLICA_ADDON_H

#include "replica/internal.h"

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
    enum frame_type first_frame, last_frame;
    void (*on_frame)(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);
    void (*on_message)(struct replica *r, const struct raft_message *message); /* before Raft */

    /* These are described at their hooks. */
    void (*batch_applied)(struct replica *r, const struct kv_batch *batch);
    void (*content_replaced)(struct replica *r);
    void (*apply_restore)(struct replica *r, const struct raft_entry *entry);
    void (*view)(const struct replica *r, struct node_view *view);
    bool (*free_space)(struct replica *r);
    bool (*is_freeing_space)(const struct replica *r);
    bool (*blocks_writes)(const struct replica *r);
    bool (*awaits_content)(const struct replica *r);
    bool (*holds_applies)(const struct replica *r);
    bool (*waits_for_view)(const struct replica *r);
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

/* hooks.c: events. In both of the first two, r->state is the new state. */
void hooks__batch_applied(struct replica *r, const struct kv_batch *batch);
void hooks__content_replaced(struct replica *r);
/* An add-on takes over the next entry to apply, which is a RESTORE, and reports it to Raft later. */
void hooks__apply_restore(struct replica *r, const struct raft_entry *entry);
void hooks__view(const struct replica *r, struct node_view *view);
/* Has files removed, because something else lacks disk space. False: there are none. */
bool hooks__free_space(struct replica *r);

/* hooks.c: questions. No answer is cached, because most can change within a turn. */
/* The log or the storage is full, and the removal of files may end that in a moment. */
bool hooks__is_freeing_space(const struct replica *r);
/* A restore is under way, and a leader must propose no command. */
bool hooks__blocks_writes(const struct replica *r);
/* The cluster begins with a restore, and must not serve yet. */
bool hooks__awaits_content(const struct replica *r);
/* No batch may be applied now. The add-on calls replica__retry_apply when that ends. */
bool hooks__holds_applies(const struct replica *r);
/* A storage that has only one view at a time has just refused one to an add-on. */
bool hooks__waits_for_view(const struct replica *r);
/* The last entry that a compaction may drop; UINT64_MAX: any. */
raft_index hooks__compaction_limit(const struct replica *r);

#endif
