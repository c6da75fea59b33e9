#include "cli/pod/members.h"

#include "cli/client/client.h"
#include "cli/init/kubernetes.h"
#include "cli/pod/endpoints.h"

/* Each request has a new client, because the token and the CA may have been replaced. */
static bool request(const char *host, struct call *call)
{
    struct path url = endpoints_url(host);
    const char *words[] = {"status", "--config=/dev/null", "--endpoints", url.text};
    struct client client = {0};
    struct args args = {0};
    bool is_sent = false;

    if (!args_parse(&args, words, sizeof(words) / sizeof(words[0]))) {
        pod_log("%s", args.error);
    } else if (client_open(&client, &args) == CTL_OK) {
        call->only = &client.endpoints[0];
        (void)client_try(&client, call);
        call->only = call->endpoint = NULL;
        is_sent = true;
    }
    client_close(&client);
    args_fini(&args);
    return is_sent && call->verdict.exit == CTL_OK;
}

json_t *members_ask_node(void)
{
    struct call call = {0};
    json_t *node = NULL;

    call_path(&call, "/node", slice_of(""));
    if (request("localhost", &call))
        node = json_incref(call.json);
    else
        pod_log("dkvd gives no status: %s", call.verdict.text);
    call_fini(&call);
    return node;
}

/* Gives an object with the `peers` of each connected peer, or with null if that does not answer. */
static json_t *ask_peers(const struct pod *pod, const json_t *peers)
{
    json_t *answers = json_object();

    for (size_t i = 0; i < json_array_size(peers); i++) {
        const char *name = field_text(json_array_get(peers, i), "name");
        int ordinal = kubernetes_ordinal(pod->set, name);
        struct call call = {.timeout_us = 5 * POD_SECOND_US};

        if (ordinal < 0 || !field_is_true(json_array_get(peers, i), "connected"))
            continue;
        call_path(&call, "/node", slice_of(""));
        json_object_set(answers, name, json_null());
        if (request(endpoints_host(pod, ordinal).text, &call) && field_is(call.json, "name", name))
            json_object_set(answers, name, json_object_get(call.json, "peers"));
        call_fini(&call);
    }
    return answers;
}

/* Both are iterators of the answers. */
static bool reports_connection(void *from, void *to)
{
    return field_is_true(field_find_named(json_object_iter_value(from), json_object_iter_key(to)),
                         "connected");
}

bool members_lack_connection(const struct pod *pod)
{
    json_t *node = members_ask_node();
    json_t *answers =
        ask_peers(pod, field_exists(node, "leader") ? json_object_get(node, "peers") : NULL);
    bool is_lacking = false;

    for (void *a = json_object_iter(answers); a != NULL; a = json_object_iter_next(answers, a)) {
        for (void *b = json_object_iter(answers); b != a; b = json_object_iter_next(answers, b))
            is_lacking |= !reports_connection(a, b) && !reports_connection(b, a);
    }
    json_decref(answers);
    json_decref(node);
    return is_lacking;
}

/* Only the leader knows whose vote counts in full, so without its answer none does. */
static size_t count_healthy_voters(const json_t *peers)
{
    struct call call = {.timeout_us = 5 * POD_SECOND_US};
    const json_t *members;
    size_t count = 0;

    call_path(&call, "/cluster", slice_of(""));
    members = request("localhost", &call) ? json_object_get(call.json, "members") : NULL;
    FOR_EACH_JSON (peer, peers) {
        const json_t *member = field_find_named(members, field_text(peer, "name"));

        count += field_is_true(peer, "connected") && field_is(member, "state", "ok") &&
                 !field_is_true(member, "only_learns");
    }
    call_fini(&call);
    return count;
}

bool members_need_node(const struct pod *pod)
{
    json_t *node = members_ask_node();
    const json_t *members = json_object_get(node, "members");
    const json_t *peers = json_object_get(node, "peers");
    size_t voters = 0, connected = 0, quorum;
    bool is_needed = field_exists(node, "identity") &&
                     field_is(field_find_named(members, pod->name), "role", "voter");

    FOR_EACH_JSON (member, members) {
        if (!field_is(member, "role", "voter"))
            continue;
        voters++;
        connected +=
            field_is_true(field_find_named(peers, field_text(member, "name")), "connected");
    }
    quorum = voters / 2 + 1;
    /* Waiting helps neither one or two voters, nor a cluster that has lost its quorum already. */
    if (voters == quorum || (connected + 1 < quorum && !field_exists(node, "leader")))
        is_needed = false;
    is_needed = is_needed && count_healthy_voters(peers) < quorum;
    json_decref(node);
    return is_needed;
}

bool members_remove(const char *name)
{
    struct call call = {.method = "DELETE", .repeat = REPEAT_NEVER};
    bool is_gone;

    call_path(&call, "/cluster/members/", slice_of(name));
    is_gone = request("localhost", &call) || call_failed_with(&call, "not_found");
    if (is_gone)
        pod_log("removed the member %s, which is beyond the StatefulSet's replicas", name);
    else
        pod_log("the removal of %s is not confirmed yet: %s", name, call.verdict.text);
    call_fini(&call);
    return is_gone;
}
