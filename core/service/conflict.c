#include "service/conflict.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/text.h"

static const char *what_happens(const struct node_view *view)
{
    const struct conflict_view *c = &view->conflict;

    if (c->is_fenced)
        return "That one had a quorum, so this one refuses reads and writes";
    if (c->other_state == VIEW_OTHER_FENCED)
        return "That one refuses reads and writes";
    if (c->is_other_older)
        return "That one is older: if it has a quorum, this one may be quarantined";
    return "That one is younger, and may be quarantined if this one has a quorum";
}

void conflict_explain(const struct node_view *view, char text_out[CONFLICT_TEXT_SIZE])
{
    dkv_assert(view->conflict.exists);
    (void)snprintf(
        text_out, CONFLICT_TEXT_SIZE,
        "node %s belongs to another cluster of this name: one of the two was bootstrapped on empty "
        "data directories, or split off by --recover-alone or an old copy. %s. Both keep their "
        "data. Decide which one goes on, stop the nodes of the other, move their data directories "
        "aside, and let them join%s. See \"Two clusters\" in docs/recovery.md",
        view->conflict.node, what_happens(view),
        view->conflict.is_fenced
            ? "; if it is this one, DELETE /cluster/conflict lets it serve again"
            : "");
    text_make_utf8(text_out);
}
