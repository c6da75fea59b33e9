/* Keeps a client with one cluster.  An attempt at a node whose cluster is not known yet first asks
 * GET /node for its name. */
#include <string.h>

#include "base/clock.h"
#include "cli/client/private.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum { SLOW_CHECK_US = 1000000 };

static bool insists(const struct client *client)
{
    return client->args->has[FLAG_EXPECTED_CLUSTER] && !client->is_etcd;
}

bool cluster_needs_check(const struct client *client, const struct call *call)
{
    const struct cluster *cluster = &client->cluster;

    if (call->is_login || call->attempts->has_passed_check)
        return false;
    if (cluster->is_checked && strcmp(call->endpoint->url, cluster->endpoint.url) == 0)
        return false;
    /* The address of a member may lead elsewhere from here, so only endpoints give the name. */
    if (call->only != NULL && cluster->name[0] == '\0')
        return false;
    return insists(client) || cluster->is_kept;
}

/* A proxy can hide the route with a 5xx, or by closing the connection, which must not refuse a
 * client that has no name to compare. */
static bool may_be_hidden(const struct client *client, const struct verdict *verdict)
{
    return client->cluster.name[0] == '\0' && verdict->code[0] == '\0' && verdict->is_uncertain &&
           !verdict->is_silent;
}

/* Whether the node may tell its name later. */
static bool is_outage(const struct client *client, const struct call *call)
{
    bool was_slow = clock_now_us() - call->attempts->began_us >= SLOW_CHECK_US;
    bool has_tried_all = call->attempts->count + 1 >= client->count;

    /* A proxy that fails slowly has probably waited for its node, and would do so again for the
     * request.  So the other endpoints come first. */
    if (may_be_hidden(client, &call->verdict) && (!was_slow || has_tried_all))
        return false;
    return call->verdict.is_transient &&
           (call->status == 0 || call->status == 429 || call->status >= 500);
}

/* The answer was to GET /node, so the caller must not take it for its own. */
static void refuse(const struct client *client, struct call *call, const char *name)
{
    struct verdict *verdict = &call->verdict;

    *verdict = (struct verdict){.exit = CTL_UNREACHABLE, .is_transient = true};
    if (name[0] == '\0') {
        (void)snprintf(verdict->text, sizeof(verdict->text),
                       "GET /node gives no name of a cluster (HTTP %ld), so this may not be the "
                       "cluster %s; check the endpoint, or let its proxy pass that route",
                       call->status, client->cluster.name);
    } else {
        (void)snprintf(verdict->code, sizeof(verdict->code), WRONG_CLUSTER);
        (void)snprintf(verdict->text, sizeof(verdict->text),
                       "the node belongs to the cluster %.*s, but this command %s the cluster %s",
                       CLUSTER_NAME_SIZE, name, insists(client) ? "is for" : "has begun on",
                       client->cluster.name);
    }
    call->status = 0;
    json_decref(call->json);
    call->json = NULL;
}

static bool judge_name(struct client *client, struct call *call)
{
    const char *name = call->verdict.exit == CTL_OK ? field_text(call->json, "cluster_name") : "";
    struct cluster *cluster = &client->cluster;

    /* A node that waits to join may have any name, and serves nobody. */
    if (cluster->name[0] == '\0' && field_is(call->json, "cluster_id", JOINER_CLUSTER_ID))
        return true;
    if (cluster->name[0] == '\0')
        (void)snprintf(cluster->name, sizeof(cluster->name), "%s", name);
    if (name[0] == '\0' ? !insists(client) : strcmp(name, cluster->name) == 0)
        return true;
    if (call->verdict.exit != CTL_DENIED)
        refuse(client, call, name);
    return false;
}

bool cluster_judge_check(struct client *client, struct call *call)
{
    bool has_passed = !is_outage(client, call) && judge_name(client, call);

    call->attempts->is_worth_retry =
        has_passed ? call->status != 0 : may_be_hidden(client, &call->verdict);
    /* The request itself has not been sent. */
    call->verdict.is_uncertain = false;
    if (!has_passed)
        return false;
    call->verdict = (struct verdict){.exit = CTL_OK};
    if (call->only == NULL) {
        client->cluster.endpoint = *call->endpoint;
        client->cluster.is_checked = true;
        (void)snprintf(client->cluster.identity, sizeof(client->cluster.identity), "%s",
                       field_text(call->json, "identity"));
    }
    return true;
}

bool cluster_has_refused_all(const struct client *client, const struct attempts *attempts)
{
    for (size_t i = 0; i < client->count; i++) {
        if (strcmp(attempts->failures[i].code, WRONG_CLUSTER) != 0)
            return false;
    }
    return true;
}

static void warn_of_refused_nodes(struct client *client, const struct attempts *attempts)
{
    for (size_t i = 0; i < client->count; i++) {
        uint64_t bit = UINT64_C(1) << i;

        if (strcmp(attempts->failures[i].code, WRONG_CLUSTER) != 0 ||
            (client->cluster.reported & bit) != 0)
            continue;
        client->cluster.reported |= bit;
        say_warning("skipping %s: %s", client->endpoints[i].url, attempts->failures[i].text);
    }
}

void cluster_note_attempt(struct client *client, const struct call *call)
{
    struct cluster *cluster = &client->cluster;
    bool has_failed = call->verdict.is_transient;

    if (call->only != NULL || call->is_login)
        return;
    /* After a failure or the end of a stream, another node may come to have the same address. */
    if (has_failed || call->attempts->has_streamed ||
        strcmp(call->endpoint->url, cluster->endpoint.url) != 0)
        cluster->is_checked = false;
    if (!has_failed)
        cluster->endpoint = *call->endpoint;
    /* If no endpoint is right, the error names them all. */
    if (cluster->endpoint.url[0] != '\0')
        warn_of_refused_nodes(client, call->attempts);
}

void client_keep_cluster(struct client *client)
{
    client->cluster.is_kept = true;
}

void client_try_identify_cluster(struct client *client)
{
    struct call call = {0};

    client_keep_cluster(client);
    (void)client_try(client, &call);
    call_fini(&call);
}

int client_identify_cluster(struct client *client)
{
    struct call call = {0};
    int exit = CTL_OK;

    client_keep_cluster(client);
    if (client->cluster.is_checked)
        return CTL_OK;
    if (client_try(client, &call) != CTL_OK && insists(client))
        exit = call_report(&call);
    call_fini(&call);
    return exit;
}
