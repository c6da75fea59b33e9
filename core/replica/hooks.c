/* The calls that the modules make to whichever add-ons the replica was opened with. */
#include "replica/addon.h"

void hooks__batch_applied(struct replica *r, const struct kv_batch *batch)
{
    NOTIFY_ADDONS(r, batch_applied, r, batch);
}

void hooks__content_replaced(struct replica *r)
{
    NOTIFY_ADDONS(r, content_replaced, r);
}

void hooks__apply_restore(struct replica *r, const struct raft_entry *entry)
{
    NOTIFY_ADDONS(r, apply_restore, r, entry);
}

void hooks__view(const struct replica *r, struct node_view *view)
{
    NOTIFY_ADDONS(r, view, r, view);
}

bool hooks__free_space(struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->free_space != NULL && (*at)->free_space(r))
            return true;
    }
    return false;
}

bool hooks__is_freeing_space(const struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->is_freeing_space != NULL && (*at)->is_freeing_space(r))
            return true;
    }
    return false;
}

bool hooks__blocks_writes(const struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->blocks_writes != NULL && (*at)->blocks_writes(r))
            return true;
    }
    return false;
}

bool hooks__awaits_content(const struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->awaits_content != NULL && (*at)->awaits_content(r))
            return true;
    }
    return false;
}

bool hooks__holds_applies(const struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->holds_applies != NULL && (*at)->holds_applies(r))
            return true;
    }
    return false;
}

bool hooks__waits_for_view(const struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->waits_for_view != NULL && (*at)->waits_for_view(r))
            return true;
    }
    return false;
}

raft_index hooks__compaction_limit(const struct replica *r)
{
    raft_index least = UINT64_MAX;

    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        raft_index limit = (*at)->compaction_limit != NULL ? (*at)->compaction_limit(r) : least;

        if (limit < least)
            least = limit;
    }
    return least;
}
