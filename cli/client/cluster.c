/* Keeps a client with one cluster.  An attempt at a node whose cluster is not known yet first asks
 * GET /node for its name and identity. */
#include <stdarg.h>
#include <string.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/human.h"
#include "cli/client/private.h"
#include "cli/fields.h"
#include "cli/term/term.h"

enum { SLOW_CHECK_US = 1000000 };

static bool insists(const struct client *client)
{
    return client->args->has[FLAG_EXPECTED_CLUSTER] && !client->is_etcd;
}

static uint64_t present_bit(const struct call *call)
{
    return endpoint_bit(call->attempts->index);
}

/* nginx limits the rate with 503, which then has no problem document. */
static bool is_rate_limited(const struct call *call)
{
    return call->status == 429 || (call->status == 503 && call->verdict.code[0] == '\0');
}

bool cluster_needs_check(const struct client *client, const struct call *call)
{
    const struct cluster *cluster = &client->cluster;

    if (call->is_login || call->attempts->has_passed_check ||
        (call->attempts->checked & present_bit(call)) != 0)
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

/* The answer was to GET /node, so the caller must not take it for its own.  Returns false. */
static bool DKV_PRINTF(4, 5)
    refuse(struct call *call, int exit, const char *code, const char *format, ...)
{
    struct verdict verdict = {.exit = exit, .is_transient = exit != CTL_FAILED};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(verdict.text, sizeof(verdict.text), format, arguments);
    va_end(arguments);
    (void)snprintf(verdict.code, sizeof(verdict.code), "%s", code);
    call->verdict = verdict;
    call_forget_answer(call);
    return false;
}

/* The refused node may be all that is left after a recovery, so nobody must wait for ever. */
static void limit_wait(struct client *client, struct call *call)
{
    uint64_t now_us = clock_now_us(), timeout_us = client->args->number[FLAG_TIMEOUT];

    if (client->cluster.missed_us == 0)
        client->cluster.missed_us = now_us;
    if (now_us - client->cluster.missed_us < timeout_us)
        return;
    (void)refuse(call, CTL_FAILED, WRONG_CLUSTER,
                 "the cluster that this command began with has not answered for %s, and %s belongs "
                 "to another; if that has replaced it, start the command again",
                 human_duration((double)timeout_us / 1e6).text, call->endpoint->url);
    client->cluster.missed_us = 0;
    client_rotate(client);
}

static void refuse_name(struct client *client, struct call *call, const char *name)
{
    const struct cluster *cluster = &client->cluster;

    if (name[0] == '\0') {
        (void)refuse(call, CTL_UNREACHABLE, "",
                     "GET /node gives no name of a cluster (HTTP %ld), so this may not be the "
                     "cluster %s; check the endpoint, or let its proxy pass that route",
                     call->status, cluster->name);
        return;
    }
    (void)refuse(call, CTL_UNREACHABLE, WRONG_CLUSTER,
                 "the node belongs to the cluster %.*s, but this command %s the cluster %s",
                 CLUSTER_NAME_SIZE, name, insists(client) ? "is for" : "has begun on",
                 cluster->name);
    if (call->only == NULL && (cluster->served & present_bit(call)) != 0)
        limit_wait(client, call);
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
        refuse_name(client, call, name);
    return false;
}

static void refuse_identity(struct client *client, struct call *call, const char *identity)
{
    struct cluster *cluster = &client->cluster;

    if ((cluster->served & present_bit(call)) != 0) {
        (void)snprintf(cluster->successor, sizeof(cluster->successor), "%s", identity);
        (void)refuse(call, CTL_FAILED, CLUSTER_REPLACED,
                     "the cluster at %s has been rebuilt or replaced since this command began",
                     call->endpoint->url);
        return;
    }
    (void)refuse(call, CTL_UNREACHABLE, WRONG_CLUSTER,
                 "the node belongs to another cluster than this command has begun on, although "
                 "both have the name %s",
                 cluster->name);
    limit_wait(client, call);
}

static bool judge_identity(struct client *client, struct call *call)
{
    const json_t *node = call->verdict.exit == CTL_OK ? call->json : NULL;
    const char *identity = field_text(node, "identity");
    struct cluster *cluster = &client->cluster;
    bool is_known = cluster->identity[0] != '\0';

    /* Such a node may become part of any cluster while it holds the request. */
    cluster->awaits_identity = json_is_null(json_object_get(node, "identity"));
    if (cluster->awaits_identity &&
        (is_known || (call->wait_us != 0 && field_u64(node, "revision") == 0)))
        return refuse(call, CTL_UNHEALTHY, "", "the node has not founded or joined a cluster yet");
    if (identity[0] == '\0')
        return true;
    if (is_known && strcmp(identity, cluster->identity) != 0) {
        refuse_identity(client, call, identity);
        return false;
    }
    (void)snprintf(cluster->identity, sizeof(cluster->identity), "%s", identity);
    cluster->served |= present_bit(call);
    return true;
}

static uint64_t limit_of(const json_t *node, const char *name)
{
    uint64_t limit = field_u64(json_object_get(node, "limits"), name);

    return limit != 0 ? limit : UINT64_MAX;
}

static struct limits limits_of(const json_t *node)
{
    return (struct limits){.key_bytes = limit_of(node, "key_bytes"),
                           .value_bytes = limit_of(node, "value_bytes"),
                           .txn_operations = limit_of(node, "txn_operations"),
                           .txn_bytes = limit_of(node, "txn_bytes"),
                           .txn_syntax_bytes = limit_of(node, "txn_syntax_bytes")};
}

bool cluster_judge_check(struct client *client, struct call *call)
{
    /* The members are asked for their own sake, and the caller compares their identities. */
    bool has_passed = !is_outage(client, call) && judge_name(client, call) &&
                      (call->only != NULL || judge_identity(client, call));

    call->attempts->is_worth_retry =
        has_passed ? call->status != 0 : may_be_hidden(client, &call->verdict);
    /* The request itself has not been sent. */
    call->verdict.is_uncertain = false;
    if (!has_passed)
        return false;
    if (!is_rate_limited(call))
        call->attempts->checked |= present_bit(call);
    call->verdict = (struct verdict){.exit = CTL_OK};
    if (call->only == NULL) {
        client->cluster.endpoint = *call->endpoint;
        client->cluster.is_checked = true;
        client->cluster.missed_us = 0;
        client->cluster.limits = limits_of(call->json);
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
        uint64_t bit = endpoint_bit(i);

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
    struct attempts *attempts = call->attempts;
    bool has_failed =
        call->verdict.is_transient || (attempts->is_check && call->verdict.exit != CTL_OK);

    if (call->only != NULL || call->is_login)
        return;
    if (!attempts->is_check && !attempts->has_passed_check && cluster->is_checked &&
        strcmp(call->endpoint->url, cluster->endpoint.url) == 0)
        attempts->checked |= present_bit(call);
    /* After a failure or the end of a stream, another node may come to have the same address.  But
     * a check before each retry would use up the rate that a proxy allows. */
    if ((has_failed && !is_rate_limited(call)) || attempts->has_streamed)
        attempts->checked &= ~present_bit(call);
    cluster->is_checked =
        !has_failed && !cluster->awaits_identity && (attempts->checked & present_bit(call)) != 0;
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

void client_follow_cluster(struct client *client)
{
    struct cluster *cluster = &client->cluster;

    dkv_assert(cluster->successor[0] != '\0');
    memcpy(cluster->identity, cluster->successor, sizeof(cluster->identity));
    cluster->served = cluster->missed_us = cluster->reported = 0;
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

int client_learn_limits(struct client *client)
{
    struct call call = {0};
    int exit;

    client_keep_cluster(client);
    exit = client->cluster.is_checked ? CTL_OK : client_do(client, &call);
    call_fini(&call);
    return exit;
}
