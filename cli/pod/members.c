#include "cli/pod/members.h"

#include "cli/client/client.h"

/* Each request has a new client, because the token and the CA may have been replaced. */
static bool request(struct call *call)
{
    static const char *const words[] = {"status"};
    struct client client = {0};
    struct args args = {0};
    bool is_sent = false;

    if (!args_parse(&args, words, 1)) {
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
    if (request(&call))
        node = json_incref(call.json);
    else
        pod_log("dkvd gives no status: %s", call.verdict.text);
    call_fini(&call);
    return node;
}

bool members_remove(const char *name)
{
    struct call call = {.method = "DELETE", .repeat = REPEAT_NEVER};
    bool is_gone;

    call_path(&call, "/cluster/members/", slice_of_text(name));
    is_gone = request(&call) || call_failed_with(&call, "not_found");
    if (is_gone)
        pod_log("removed the member %s, which is beyond the StatefulSet's replicas", name);
    else
        pod_log("the removal of %s is not confirmed yet: %s", name, call.verdict.text);
    call_fini(&call);
    return is_gone;
}
