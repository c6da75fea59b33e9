#include "cli/init/revocation.h"

#include <string.h>

#include "base/clock.h"
#include "base/slice.h"

enum { POLL_US = 50000 };

int revocation_check_quorum(const struct remote *remote, const char *name)
{
    size_t voters = 0, remaining = 0;
    bool is_voting = false;

    FOR_EACH_JSON (member, remote->members) {
        if (field_is(member, "role", "learner"))
            continue;
        voters++;
        if (field_is(member, "state", "unreachable") || field_is_true(member, "only_learns"))
            continue;
        if (field_is(member, "name", name))
            is_voting = true;
        else
            remaining++;
    }
    if (!is_voting || remaining > voters / 2)
        return CTL_OK;
    return say_error(
        CTL_CONDITION,
        "nothing was revoked: the cluster has no quorum without %s. Start the nodes that "
        "are down, remove %s from the members first, or add --force",
        name, name);
}

static bool is_own_ca(const struct directory *d, const char *key_id)
{
    return ca_has_root(&d->ca, key_id) || topology_is_old_ca(d->topology, key_id);
}

static void collect(json_t *to, const struct directory *d, const json_t *certificates,
                    const char *name)
{
    FOR_EACH_JSON (one, certificates) {
        if (field_is(one, "name", name) && is_own_ca(d, field_text(one, "issuer_key")))
            json_array_append(to, one);
    }
}

/* A directory that was restored from a backup lacks the certificates that were issued since. */
static json_t *find_in_cluster(const struct directory *d, const struct remote *remote,
                               const char *name)
{
    json_t *found = json_array();

    FOR_EACH_JSON (node, remote->nodes) {
        collect(found, d, json_object_get(node, "clients"), name);
        collect(found, d, json_object_get(node, "peers"), name);
    }
    return found;
}

static bool is_in_cluster(const struct directory *d, const struct remote *remote, const char *name)
{
    json_t *found = find_in_cluster(d, remote, name);
    bool is_known = json_array_size(found) > 0;

    json_decref(found);
    return is_known;
}

bool revocation_has_target(const struct directory *d, const struct remote *remote, const char *name)
{
    return ca_has_signed(&d->ca, name) || is_in_cluster(d, remote, name);
}

bool revocation_was_node(const struct directory *d, const struct remote *remote, const char *name)
{
    struct ca_holder holder;
    bool is_node;

    ca_find(&d->ca, name, &holder);
    is_node = holder.is_node || field_find_named(remote->members, name) != NULL;
    ca_holder_fini(&holder);
    FOR_EACH_JSON (node, remote->nodes)
        is_node |= field_find_named(json_object_get(node, "peers"), name) != NULL;
    return is_node;
}

int revocation_record(struct directory *d, const struct remote *remote, const char *name)
{
    json_t *found = find_in_cluster(d, remote, name);

    for (size_t i = 0; i < json_array_size(found); i++)
        ca_adopt(&d->ca, name, field_text(json_array_get(found, i), "serial"));
    json_decref(found);
    return directory_report(d, ca_revoke(&d->ca, name, &d->err));
}

static void add_revoked(json_t *to, const struct directory *d, const char *key_id)
{
    char *serials = ca_list_serials(&d->ca, CA_REVOKED, NULL);

    for (char *rest = serials; *rest != '\0';)
        json_array_append_new(
            to, json_pack("{s:s,s:s}", "issuer_key", key_id, "serial", strsep(&rest, "\n")));
    free(serials);
}

/* All are sent, so that an earlier revocation which did not arrive does now. */
static int post_revoked(const struct directory *d, struct remote *remote, const json_t *node,
                        struct call *call)
{
    const json_t *cas = json_object_get(node, "cas");
    json_t *body = json_pack("{s:[]}", "revoked");
    char *text;
    int exit;

    for (size_t i = 0; i < json_array_size(cas); i++) {
        const char *key_id = field_text(json_array_get(cas, i), "key");

        if (is_own_ca(d, key_id))
            add_revoked(json_object_get(body, "revoked"), d, key_id);
    }
    text = json_dumps(body, JSON_COMPACT);
    call->method = "POST";
    call->body = slice_of(text != NULL ? text : "");
    call_path(call, "/certificates/revocations", slice_of(""));
    if (remote->args.has[FLAG_FORCE])
        call_query(call, "force", slice_of("yes"));
    exit = client_try(remote->client, call);
    call->method = NULL;
    call->body = (struct dkv_slice){0};
    free(text);
    json_decref(body);
    return exit;
}

static bool await_flag(struct remote *remote, struct call *call, const char *flag)
{
    uint64_t until_us = clock_now_us() + remote->args.number[FLAG_TIMEOUT];

    call_path(call, "/certificates", slice_of(""));
    while (client_try(remote->client, call) == CTL_OK) {
        if (field_is_true(call->json, flag))
            return true;
        if (clock_now_us() >= until_us)
            break;
        clock_sleep_us(POLL_US);
    }
    return false;
}

/* The log takes revocations only with a quorum. */
static bool reaches_absent_nodes(struct remote *remote)
{
    struct call call = {0};
    bool is_replicated = remote->members != NULL && await_flag(remote, &call, "replicated");

    call_fini(&call);
    return is_replicated;
}

static bool deliver_to(const struct directory *d, struct remote *remote, const json_t *node)
{
    struct call call = {0};
    bool is_stored;

    remote_aim(remote, node, &call);
    is_stored =
        post_revoked(d, remote, node, &call) == CTL_OK && await_flag(remote, &call, "stored");
    if (!is_stored)
        say_warning("%s has not stored the revocation: %s", field_text(node, "name"),
                    call.verdict.exit == CTL_OK ? "check its disk" : call.verdict.text);
    call_fini(&call);
    return is_stored;
}

static bool is_for_peers(const json_t *certificate)
{
    const json_t *uses = json_object_get(certificate, "uses");

    for (size_t i = 0; i < json_array_size(uses); i++) {
        if (text_is(json_string_value(json_array_get(uses, i)), "peer"))
            return true;
    }
    return false;
}

/* A directory from before a rotation can still reach nodes on which it is in progress. */
static const char *find_foreign_ca(const struct directory *d, const struct remote *remote)
{
    for (size_t i = 0; i < json_array_size(remote->nodes); i++) {
        const json_t *cas = json_object_get(json_array_get(remote->nodes, i), "cas");

        FOR_EACH_JSON (trusted, cas) {
            if (is_for_peers(trusted) && !is_own_ca(d, field_text(trusted, "key")))
                return field_text(trusted, "name");
        }
    }
    return NULL;
}

static bool is_index_outdated(const struct directory *d, const struct remote *remote)
{
    for (size_t i = 0; i < json_array_size(remote->nodes); i++) {
        const json_t *serves = json_object_get(json_array_get(remote->nodes, i), "serves");

        FOR_EACH_JSON (own, serves) {
            if (is_own_ca(d, field_text(own, "issuer_key")) &&
                !ca_has_serial(&d->ca, field_text(own, "serial")))
                return true;
        }
    }
    return false;
}

/* A directory from before a renewal lacks the very certificate that a stolen machine has. */
static int check_index(const struct directory *d, const struct remote *remote, const char *name)
{
    if (!is_index_outdated(d, remote))
        return CTL_OK;
    say_warning("%s does not know all certificates that were issued, as if it came from a backup",
                d->path.text);
    if (is_in_cluster(d, remote, name))
        return CTL_OK;
    return say_error(CTL_FAILED,
                     "%s may have a certificate that the cluster does not know either, and that "
                     "stays valid until \"dkvctl bundle rotate-ca\" is complete",
                     name);
}

int revocation_deliver(const struct directory *d, struct remote *remote, const char *name)
{
    const char *foreign = find_foreign_ca(d, remote);
    size_t stored = 0, absent = 0, count = json_array_size(remote->nodes);

    for (size_t i = 0; i < count; i++) {
        const json_t *node = json_array_get(remote->nodes, i);

        if (field_exists(node, "error")) {
            say_warning("%s has not confirmed the revocation: %s", field_text(node, "name"),
                        field_text(node, "error"));
            absent += field_u64(node, "status") == 0;
        } else {
            stored += deliver_to(d, remote, node);
        }
    }
    if (foreign != NULL)
        return say_error(CTL_FAILED,
                         "the nodes also trust \"%s\", which this directory lacks; what that CA "
                         "has issued to %s stays valid",
                         foreign, name);
    if (check_index(d, remote, name) != CTL_OK)
        return CTL_FAILED;
    if (stored == 0 || stored + absent < count || (absent > 0 && !reaches_absent_nodes(remote))) {
        if (!ca_has_all_keys(&d->ca))
            return say_error(CTL_FAILED, "not all nodes have the revocation, and without the CA's "
                                         "key no bundle carries it; repeat this command");
        say_warning("the revocation of %s is not yet on all nodes", name);
        return CTL_UNREACHABLE;
    }
    if (absent > 0)
        say("Nodes learn of revocations as soon as they reach another node.");
    return CTL_OK;
}
