#include "api/native/warnings.h"

#include <stdlib.h>
#include <string.h>

#include "api/exposition.h"
#include "api/rest/routes.h"
#include "base/clock.h"
#include "base/human.h"
#include "service/auth/rights.h"
#include "service/keys.h"
#include "service/read/revisions.h"
#include "service/warnings.h"
#include "trust/trust.h"

/* They are listed for each request, so that they agree with the other fields of the answer. */
static struct warning_list list_own(const struct call *call, const struct node_view *view)
{
    const struct service *service = call->op.service;
    struct node_stats stats;
    struct warning_list list;
    struct warning_facts facts = {.view = view,
                                  .stats = &stats,
                                  .storage = service_storage_size(service),
                                  .tokens_bytes = access_table_bytes(service_tokens(service)),
                                  .tokens_bytes_max = service_tokens_max(service),
                                  .certificate_expires_s = service_certificate_expires(service),
                                  .now_s = clock_wall_s()};

    service_node_stats(service, &stats);
    facts.history = history_get_reach(service_history(service));
    if (call->api->trust != NULL)
        facts.certificates = trust_report(call->api->trust, facts.now_s);
    list = service_list_warnings(&facts);
    free(facts.certificates.rows);
    return list;
}

static json_t *describe_text(const struct warning *w)
{
    if (!w->is_stale)
        return json_string(w->text);
    return json_sprintf("Last heard from %s %s ago: %s", w->member,
                        human_duration((double)w->age_s).text, w->text);
}

/* The tokens may have changed while the call waited for the leader. */
static bool may_read_writers(struct call *call)
{
    return service_refresh_caller(&call->op) == DKV_OK && service_is_admin_of_all(&call->op);
}

json_t *warnings_describe(struct call *call, const struct node_view *view)
{
    struct warning_list list = list_own(call, view);
    bool may_see_clients = may_read_writers(call);
    json_t *array = json_array();

    service_add_peer_warnings(call->op.service, &list);
    for (size_t i = 0; i < list.count; i++) {
        struct warning *w = &list.items[i];

        if (!may_see_clients)
            service_warning_hide_clients(w);
        json_array_append_new(array,
                              json_pack("{ss ss so sb}", "member", w->member, "kind", w->kind,
                                        "text", describe_text(w), "stale", w->is_stale));
    }
    warning_list_fini(&list);
    return array;
}

static size_t count_before(const struct warning_list *list, size_t end, const char *member,
                           const char *kind)
{
    size_t count = 0;

    for (size_t i = 0; i < end; i++)
        count +=
            strcmp(list->items[i].member, member) == 0 && strcmp(list->items[i].kind, kind) == 0;
    return count;
}

static void add_series(struct exposition *to, const struct warning_list *list, const char *member,
                       const char *kind, const char *source)
{
    const struct label labels[] = {
        {"member", member}, {"kind", kind}, {"source", source}, {NULL, NULL}};

    exposition_count(to, labels, count_before(list, list->count, member, kind));
}

void warnings_add_metrics(const struct call *call, const struct node_view *view,
                          struct exposition *to)
{
    struct warning_list own = list_own(call, view), others = {0};

    exposition_family(to, "dkv_warnings", "gauge", "Warnings of each member, by kind.");
    for (size_t i = 0; service_warning_kind(i) != NULL; i++)
        add_series(to, &own, view->name, service_warning_kind(i), "self");
    service_add_peer_warnings(call->op.service, &others);
    for (size_t i = 0; i < others.count; i++) {
        const struct warning *w = &others.items[i];

        if (count_before(&others, i, w->member, w->kind) == 0)
            add_series(to, &others, w->member, w->kind, w->is_stale ? "stale" : "peer");
    }
    warning_list_fini(&own);
    warning_list_fini(&others);
}
