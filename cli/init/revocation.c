#include "cli/init/revocation.h"

#include <string.h>

#include "base/clock.h"
#include "base/slice.h"

enum { POLL_US = 50000 };

int revocation_check_quorum(const struct remote *remote, const char *name)
{
    size_t voters = 0, remaining = 0;
    bool is_voting = false;

    for (size_t i = 0; i < json_array_size(remote->members); i++) {
        const json_t *member = json_array_get(remote->members, i);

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
    return ca_has_root(&d->ca, key_id) || plan_is_old_ca(d->plan, key_id);
}

static void collect(json_t *to, const struct directory *d, const json_t *certificates,
                    const char *name)
{
    for (size_t i = 0; i < json_array_size(certificates); i++) {
        json_t *one = json_array_get(certificates, i);

        if (field_is(one, "name", name) && is_own_ca(d, field_text(one, "issuer_key")))
            json_array_append(to, one);
    }
}

/* A directory that was restored from a backup lacks the certificates that were issued since. */
static json_t *find_in_cluster(const struct directory *d, const struct remote *remote,
                               const char *name)
{
    json_t *found = json_array();

    for (size_t i = 0; i < json_array_size(remote->nodes); i++) {
        const json_t *node = json_array_get(remote->nodes, i);

        collect(found, d, json_object_get(node, "clients"), name);
        collect(found, d, json_object_get(node, "peers"), name);
    }
    return found;
}

bool revocation_has_target(const struct directory *d, const struct remote *remote, const char *name)
{
    json_t *found = find_in_cluster(d, remote, name);
    bool is_known = json_array_size(found) > 0 || ca_has_signed(&d->ca, name);

    json_decref(found);
    return is_known;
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
    char *serials = ca_list_revoked(&d->ca);

    for (char *rest = serials; *rest != '\0';)
        json_array_append_new(
            to, json_pack("{s:s,s:s}", "issuer_key", key_id, "serial", strsep(&rest, "\n")));
    free(serials);
}

/* All are sent, so that an earlier revocation which did not arrive does now. */
static int post_revoked(const struct directory *d, struct client *client, const json_t *node,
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
    call->body = slice_of_text(text != NULL ? text : "");
    call_path(call, "/certificates/revocations", slice_of_text(""));
    exit = client_try(client, call);
    call->method = NULL;
    call->body = (struct dkv_slice){0};
    free(text);
    json_decref(body);
    return exit;
}

static bool deliver_to(const struct directory *d, struct remote *remote, const json_t *node)
{
    uint64_t until_us = clock_now_us() + remote->args.number[FLAG_TIMEOUT];
    struct call call = {0};
    bool is_stored;
    int exit;

    remote_aim(remote, node, &call);
    exit = post_revoked(d, remote->client, node, &call);
    call_path(&call, "/certificates", slice_of_text(""));
    while (exit == CTL_OK) {
        exit = client_try(remote->client, &call);
        if (field_is_true(call.json, "stored") || clock_now_us() >= until_us)
            break;
        clock_sleep_us(POLL_US);
    }
    is_stored = exit == CTL_OK && field_is_true(call.json, "stored");
    if (!is_stored)
        say_warning("%s has not stored the revocation: %s", field_text(node, "name"),
                    exit == CTL_OK ? "check its disk" : call.verdict.text);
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

/* A directory from before a rotation can still reach nodes that are in the middle of it. */
static const char *find_foreign_ca(const struct directory *d, const struct remote *remote)
{
    for (size_t i = 0; i < json_array_size(remote->nodes); i++) {
        const json_t *cas = json_object_get(json_array_get(remote->nodes, i), "cas");

        for (size_t k = 0; k < json_array_size(cas); k++) {
            const json_t *trusted = json_array_get(cas, k);

            if (is_for_peers(trusted) && !is_own_ca(d, field_text(trusted, "key")))
                return field_text(trusted, "name");
        }
    }
    return NULL;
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
    /* Without a leader here, the absent nodes could be a majority that serves elsewhere. */
    if (stored == 0 || stored + (remote->members != NULL ? absent : 0) < count) {
        if (!ca_has_all_keys(&d->ca))
            return say_error(CTL_FAILED, "not all nodes have the revocation, and without the CA's "
                                         "key no bundle carries it; repeat this command");
        return say_error(CTL_UNREACHABLE,
                         "%s is revoked in the directory, but not yet on all nodes", name);
    }
    if (absent > 0)
        say("Nodes learn of revocations as soon as they reach another node.");
    return CTL_OK;
}
