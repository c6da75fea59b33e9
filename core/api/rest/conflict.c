#include "api/rest/conflict.h"

#include <stdio.h>

#include "base/text.h"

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
