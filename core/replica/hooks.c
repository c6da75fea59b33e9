/* The questions that the modules ask of whichever add-ons the replica was opened with. */
#include "replica/addon.h"

bool hooks__free_space(struct replica *r)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->free_space != NULL && (*at)->free_space(r))
            return true;
    }
    return false;
}

bool hooks__ask(const struct replica *r, enum addon_question question)
{
    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->answers[question] != NULL && (*at)->answers[question](r))
            return true;
    }
    return false;
}

raft_index hooks__compaction_limit(const struct replica *r)
{
    raft_index least = UINT64_MAX;

    for (const struct replica_addon *const *at = r->addons; *at != NULL; at++) {
        if ((*at)->compaction_limit != NULL)
            least = min_u64(least, (*at)->compaction_limit(r));
    }
    return least;
}
