#include "cli/init/rotation.h"

static const json_t *find_old(const struct directory *d, const json_t *node, const char *list,
                              const char *field)
{
    const json_t *all = json_object_get(node, list);

    for (size_t i = 0; i < json_array_size(all); i++) {
        if (topology_is_old_ca(d->topology, field_text(json_array_get(all, i), field)))
            return json_array_get(all, i);
    }
    return NULL;
}

static const json_t *find_ca(const json_t *node, const char *key)
{
    const json_t *cas = json_object_get(node, "cas");

    for (size_t i = 0; i < json_array_size(cas); i++) {
        if (field_is(json_array_get(cas, i), "key", key))
            return json_array_get(cas, i);
    }
    return NULL;
}

/* NULL if the node has done the present step and all before it. */
static const char *judge_node(const struct directory *d, const json_t *node)
{
    const json_t *new_ca = find_ca(node, x509_key_id(d->ca.roots[0].certificate).text);
    const json_t *old_ca = find_old(d, node, "cas", "key");
    enum topology_rotation step = topology_rotation(d->topology);

    if (field_exists(node, "error"))
        return field_text(node, "error");
    if (field_is_true(node, "clock_is_behind"))
        return "its clock is over a day behind that of this machine; correct the wrong one";
    if (new_ca == NULL)
        return "it does not trust the new CA";
    if (old_ca != NULL && step == ROTATION_RETIRE)
        return "it still trusts the old CA";
    if (old_ca != NULL &&
        !json_equal(json_object_get(old_ca, "uses"), json_object_get(new_ca, "uses")))
        return "it does not trust both CAs on the same ports; see its conf.d";
    if (step >= ROTATION_NODES && find_old(d, node, "serves", "issuer_key") != NULL)
        return "it still has its certificate of the old CA";
    if (step == ROTATION_NODES && find_old(d, node, "peers", "issuer_key") != NULL)
        return "a peer is still connected to it with a certificate of the old CA";
    return NULL;
}

void rotation_check_nodes(const struct directory *d, const json_t *nodes, struct buf *findings)
{
    FOR_EACH_JSON (node, nodes) {
        const char *finding = judge_node(d, node);

        if (finding != NULL)
            buf_addf(findings, "node %s: %s\n", field_text(node, "name"), finding);
    }
}

/* `dkvd --health` connects with the certificate of its node. */
static bool is_old_client(const struct directory *d, const json_t *client)
{
    return topology_is_old_ca(d->topology, field_text(client, "issuer_key")) &&
           (field_is(client, "state", "ok") || field_is(client, "state", "expires_soon")) &&
           !ca_is_revoked(&d->ca, field_text(client, "serial")) &&
           topology_find(d->topology, "nodes", field_text(client, "name")) == NULL;
}

json_t *rotation_find_old_clients(const struct directory *d, const json_t *nodes)
{
    json_t *found = json_array();

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *clients = json_object_get(json_array_get(nodes, i), "clients");

        FOR_EACH_JSON (client, clients) {
            if (is_old_client(d, client) &&
                field_find_named(found, field_text(client, "name")) == NULL)
                field_insert_named(found, json_incref(client));
        }
    }
    return found;
}

bool rotation_has_seen_client(const json_t *nodes, const char *name)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (field_find_named(json_object_get(json_array_get(nodes, i), "clients"), name) != NULL)
            return true;
    }
    return false;
}
