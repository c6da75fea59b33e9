#include "cli/status/survey.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum { PATIENCE_US = 1000000, PROBES_MAX = 3 * ENDPOINTS_MAX };
/* Connecting, TLS, the request and the node's query to the leader each take a round trip. */
enum { PATIENCE_ROUND_TRIPS = 6, ROUND_TRIP_MAX_US = 2000000 };
enum question { ASK_NODE, ASK_CLUSTER, ASK_JOINING };

struct probe {
    struct call call;
    struct endpoint endpoint;
    enum question question;
    char *member; /* who should be at that address, or NULL */
};

struct survey {
    struct client *client;
    json_t *result, *nodes, *failures;
    struct probe *probes[PROBES_MAX];
    size_t count;
    bool has_asked_cluster, has_expired;
};

static struct probe *ask(struct survey *survey, const struct endpoint *endpoint,
                         enum question question)
{
    static const char *const paths[] = {"/node", "/cluster", "/cluster/members"};
    struct probe *probe;

    for (size_t i = 0; i < survey->count; i++) {
        probe = survey->probes[i];
        if (probe->question == question && strcmp(probe->endpoint.url, endpoint->url) == 0)
            return probe;
    }
    if (survey->count == PROBES_MAX || survey->has_expired)
        return NULL;
    probe = survey->probes[survey->count++] = xcalloc(1, sizeof(*probe));
    probe->endpoint = *endpoint;
    probe->question = question;
    probe->call.only = &probe->endpoint;
    probe->call.context = probe;
    call_path(&probe->call, paths[question], slice_of(""));
    client_start(survey->client, &probe->call);
    return probe;
}

static void ask_members(struct survey *survey, const struct probe *source)
{
    const json_t *members = json_object_get(source->call.json, "members");

    FOR_EACH_JSON (member, members) {
        const char *name = field_text(member, "name");
        struct endpoint endpoint;
        struct probe *probe;

        if (field_find_named(survey->nodes, name) != NULL ||
            !endpoint_of_member(field_text(member, "http"), field_text(member, "peer"),
                                endpoint_is_secure(&source->endpoint), &endpoint))
            continue;
        probe = ask(survey, &endpoint, ASK_NODE);
        if (probe != NULL && probe->member == NULL)
            probe->member = xstrdup(name);
    }
}

static void take_node(struct survey *survey, struct probe *probe)
{
    json_t *node = probe->call.json;
    const json_t *known = field_find_named(survey->nodes, field_text(node, "name"));

    if (!field_exists(node, "name") || !field_exists(node, "term")) {
        probe->call.verdict = (struct verdict){.exit = CTL_UNREACHABLE,
                                               .text = "the endpoint does not answer like dkv"};
        return;
    }
    if (known != NULL && field_is(known, "cluster_id", field_text(node, "cluster_id")) &&
        field_is(known, "identity", field_text(node, "identity")))
        return;
    json_object_set_new(node, "endpoint", json_string(probe->endpoint.url));
    json_array_append(survey->nodes, node);
    ask_members(survey, probe);
    /* The first node may follow a leader that hangs, so a node that leads is asked too. */
    if (field_exists(node, "leader") && json_object_get(survey->result, "cluster") == NULL &&
        (!survey->has_asked_cluster || field_is(node, "role", "leader"))) {
        survey->has_asked_cluster = true;
        ask(survey, &probe->endpoint, ASK_CLUSTER);
    }
}

static void take_cluster(struct survey *survey, const struct probe *probe)
{
    json_object_set(survey->result, "cluster", probe->call.json);
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->probes[i]->question == ASK_CLUSTER)
            client_cancel(survey->client, &survey->probes[i]->call);
    }
    ask_members(survey, probe);
    ask(survey, &probe->endpoint, ASK_JOINING);
}

static void take_joining(struct survey *survey, const json_t *members)
{
    for (size_t i = 0; i < json_array_size(members); i++) {
        if (field_is(json_array_get(members, i), "role", "joining"))
            json_array_append(json_object_get(survey->result, "joining"),
                              json_array_get(members, i));
    }
}

static void take_answer(struct survey *survey, struct probe *probe)
{
    if (probe->question == ASK_NODE)
        take_node(survey, probe);
    else if (probe->question == ASK_CLUSTER)
        take_cluster(survey, probe);
    else
        take_joining(survey, json_object_get(probe->call.json, "members"));
}

static void finish_probe(struct survey *survey, struct probe *probe)
{
    const struct verdict *verdict = &probe->call.verdict;

    if (probe->question == ASK_NODE && verdict->exit != CTL_OK) {
        bool is_unasked = call_failed_with(&probe->call, CLEAR_TEXT);
        json_t *failure =
            json_pack("{s:s,s:s*,s:b,s:b,s:b,s:i}", "endpoint", probe->endpoint.url, "name",
                      probe->member, "is_silent", verdict->is_silent, "is_unasked", is_unasked,
                      "is_refusal", verdict->code[0] != '\0' && !is_unasked, "exit", verdict->exit);

        json_object_set_new(failure, "is_foreign",
                            json_boolean(call_failed_with(&probe->call, WRONG_CLUSTER)));
        json_object_set_new(failure, "has_other_ca", json_boolean(verdict->has_other_ca));
        field_set_bytes(failure, "error", slice_of(verdict->text));
        json_array_append_new(survey->failures, failure);
    }
    call_fini(&probe->call);
    free(probe->member);
    free(probe);
}

/* The first answer shows how far away the nodes are, from here and from each other. */
static uint64_t patience_us(const json_t *node, uint64_t answer_us)
{
    const json_t *peers = json_object_get(node, "peers");
    uint64_t round_trip_us = answer_us / 2;

    for (size_t i = 0; i < json_array_size(peers); i++)
        round_trip_us = max_u64(round_trip_us, field_u64(json_array_get(peers, i), "rtt_us"));
    return PATIENCE_US + PATIENCE_ROUND_TRIPS * min_u64(round_trip_us, ROUND_TRIP_MAX_US);
}

json_t *survey_take(struct client *client)
{
    struct survey survey = {.client = client, .nodes = json_array(), .failures = json_array()};
    uint64_t started_us = clock_now_us(), until_us = CLIENT_FOREVER;
    json_t *listed = json_object();

    survey.result = json_pack("{s:o,s:o,s:o,s:[]}", "nodes", survey.nodes, "failures",
                              survey.failures, "listed", listed, "joining");
    for (size_t i = 0; i < client->count; i++) {
        json_object_set_new(listed, client->endpoints[i].url, json_true());
        ask(&survey, &client->endpoints[i], ASK_NODE);
    }
    while (client->calls != NULL) {
        struct call *call = client_wait(client, until_us, -1);

        if (call == NULL) {
            client_expire(client);
            survey.has_expired = true;
            until_us = CLIENT_FOREVER;
        } else if (call->verdict.exit == CTL_OK) {
            /* --timeout gives distant nodes more time. */
            if (json_array_size(survey.nodes) == 0 && !client->args->has[FLAG_TIMEOUT])
                until_us = clock_now_us() + patience_us(call->json, clock_now_us() - started_us);
            take_answer(&survey, call->context);
        }
    }
    for (size_t i = 0; i < survey.count; i++)
        finish_probe(&survey, survey.probes[i]);
    return survey.result;
}

int survey_check(const json_t *survey)
{
    const json_t *failures = json_object_get(survey, "failures");
    int exit = CTL_UNREACHABLE;

    if (json_array_size(json_object_get(survey, "nodes")) > 0)
        return CTL_OK;
    for (size_t i = 0; i < json_array_size(failures) && exit != CTL_DENIED; i++) {
        const json_t *failure = json_array_get(failures, i);

        say_error(exit, "%s: %s", field_text(failure, "endpoint"), field_text(failure, "error"));
        if (exit == CTL_UNREACHABLE)
            exit = (int)field_u64(failure, "exit");
    }
    return exit;
}

bool survey_lists(const json_t *survey, const json_t *node)
{
    return field_exists(json_object_get(survey, "listed"), field_text(node, "endpoint"));
}

void survey_warn_of_failures(const json_t *survey)
{
    const json_t *failures = json_object_get(survey, "failures");

    FOR_EACH_JSON (failure, failures) {
        if (field_find_named(json_object_get(survey, "nodes"), field_text(failure, "name")) == NULL)
            say_warning("%s is left out: %s", field_text(failure, "endpoint"),
                        field_text(failure, "error"));
    }
}

void survey_merge_entries(json_t *all, const json_t *entries, const json_t *node)
{
    FOR_EACH_JSON (entry, entries) {
        size_t at = json_array_size(all);

        while (at > 0 && strcmp(field_text(json_array_get(all, at - 1), "time"),
                                field_text(entry, "time")) < 0)
            at--;
        json_object_set(entry, "node", json_object_get(node, "name"));
        json_array_insert(all, at, entry);
    }
}
