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

    call_path(&call, "/node", slice_of_text(""));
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
        call_path(&call, "/node", slice_of_text(""));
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

bool members_remove(const char *name)
{
    struct call call = {.method = "DELETE", .repeat = REPEAT_NEVER};
    bool is_gone;

    call_path(&call, "/cluster/members/", slice_of_text(name));
    is_gone = request("localhost", &call) || call_failed_with(&call, "not_found");
    if (is_gone)
        pod_log("removed the member %s, which is beyond the StatefulSet's replicas", name);
    else
        pod_log("the removal of %s is not confirmed yet: %s", name, call.verdict.text);
    call_fini(&call);
    return is_gone;
}
