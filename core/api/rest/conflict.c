#include "api/rest/conflict.h"

#include <stdio.h>

#include "base/text.h"
#include "base/assert.h"

static const char *what_happens(const struct node_view *view)
{
    const struct conflict_view *c = &view->conflict;

    if (c->is_fenced)
        return "That one is older and had a quorum, so this one refuses reads and writes";
    if (c->other_state == VIEW_OTHER_FENCED)
        return "That one is younger, and refuses reads and writes";
    if (c->is_other_older)
        return "That one is older: if it has a quorum, this one is quarantined";
    return "That one is younger, and is quarantined as soon as this one has a quorum";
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

static json_t *identity_or_null(const struct cluster_identity *identity)
{
    char text[CLUSTER_IDENTITY_TEXT_SIZE];

    cluster_identity_format(identity, text);
    return cluster_identity_is_set(identity) ? json_string(text) : json_null();
}

static json_t *conflict_or_null(const struct node_view *view)
{
    static const char *const states[] = {[VIEW_OTHER_UNREACHABLE] = "unreachable",
                                         [VIEW_OTHER_NO_QUORUM] = "no_quorum",
                                         [VIEW_OTHER_SERVING] = "serving",
                                         [VIEW_OTHER_FENCED] = "fenced"};
    const struct conflict_view *c = &view->conflict;
    char detail[CONFLICT_TEXT_SIZE], node[MEMBER_NAME_MAX];

    if (!c->exists)
        return json_null();
    conflict_explain(view, detail);
    (void)snprintf(node, sizeof(node), "%s", c->node);
    text_make_utf8(node);
    return json_pack("{s:b, s:s, s:o, s:s, s:s, s:s}", "fenced", c->is_fenced, "older",
                     c->is_other_older ? "other" : "this", "other_identity",
                     identity_or_null(&c->other), "other_node", node, "other_state",
                     states[c->other_state], "detail", detail);
}

void conflict_add_fields(json_t *body, const struct node_view *view)
{
    json_object_set_new(body, "identity", identity_or_null(&view->identity));
    json_object_set_new(body, "conflict", conflict_or_null(view));
}
