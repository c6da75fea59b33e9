#include "cli/init/topology.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/mem.h"
#include "cli/certs/names.h"
#include "cli/init/kubernetes.h"

enum { NAME_LEN_MAX = 63, PORT_KINDS = 3, VERSION_1_DEFAULT_DAYS = 365 };

const char *const topology_archive_keys[TOPOLOGY_ARCHIVE_KEYS] = {"url", "endpoint", "region"};
static const char *const port_kinds[PORT_KINDS] = {"http", "etcd", "peer"};

bool topology_is_for(const json_t *topology, const char *target)
{
    return field_is(topology, "target", target);
}

enum topology_rotation topology_rotation(const json_t *topology)
{
    return (enum topology_rotation)field_u64(topology, "rotation");
}

bool topology_is_old_ca(const json_t *topology, const char *key_id)
{
    return field_exists(json_object_get(topology, "old_cas"), key_id);
}

size_t topology_node_count(const json_t *topology)
{
    return json_array_size(json_object_get(topology, "nodes"));
}

json_t *topology_node(const json_t *topology, size_t index)
{
    return json_array_get(json_object_get(topology, "nodes"), index);
}

json_t *topology_find(const json_t *topology, const char *list, const char *name)
{
    return field_find_named(json_object_get(topology, list), name);
}

void topology_upgrade(json_t *topology)
{
    if (field_u64(topology, "version") != 1)
        return;
    json_object_set_new(topology, "version", json_integer(TOPOLOGY_VERSION));
    /* Its nodes may still run 0.4, which refuses a bundle with newer settings. */
    json_object_set_new(topology, "legacy_settings", json_true());
    if (field_u64(topology, "days") == VERSION_1_DEFAULT_DAYS)
        json_object_set_new(topology, "days", json_integer(0));
}

/* --- checks --- */

int topology_check_name(const char *name, struct dkv_error *err)
{
    if (strlen(name) > NAME_LEN_MAX)
        return dkv_error_set(err, DKV_EINVAL, "\"%.100s\" is longer than %d characters", name,
                             NAME_LEN_MAX);
    return names_check(name, err);
}

int topology_check_release(const json_t *topology, struct dkv_error *err)
{
    struct kubernetes_release release = kubernetes_release_of(topology);

    return topology_is_for(topology, "kubernetes") ? kubernetes_check(&release, err) : DKV_OK;
}

static int check_node(const json_t *topology, const json_t *node, struct dkv_error *err)
{
    const char *name = field_text(node, "name"), *host = field_text(node, "host");
    const char *cluster = field_text(topology, "cluster");
    struct buf operand = {0};
    int status = topology_check_name(name, err);

    buf_addf(&operand, "%s=%s,%s", name, host, field_text(node, "aliases"));
    if (status == DKV_OK)
        status = names_check_node(buf_to_text(&operand), err);
    buf_fini(&operand);
    if (status != DKV_OK)
        return status;
    if (address_is_any(host) || strpbrk(host, "*,") != NULL)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s needs the name or address at which the others reach it: %s=HOST",
                             name, name);
    if (topology_is_for(topology, "kubernetes") && kubernetes_ordinal(cluster, name) < 0)
        return dkv_error_set(err, DKV_EINVAL, "%s: the pods are named %s-0, %s-1 and so on", name,
                             cluster, cluster);
    return DKV_OK;
}

static bool has_control_character(json_t *object)
{
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        if (slice_find_control(slice_of(field_text(object, json_object_iter_key(at)))))
            return true;
    }
    return false;
}

static bool is_project(const char *name)
{
    return name[0] != '\0' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-")] == '\0';
}

int topology_check(const json_t *topology, struct dkv_error *err)
{
    const json_t *clients = json_object_get(topology, "clients");
    uint64_t days = field_u64(topology, "days");
    int status;

    if (field_u64(topology, "version") != TOPOLOGY_VERSION)
        return dkv_error_set(err, DKV_EINVAL, "its version is not %d; use the dkvctl that wrote it",
                             TOPOLOGY_VERSION);
    if (topology_node_count(topology) == 0 || !json_is_array(clients) ||
        !json_is_integer(json_object_get(topology, "days")) || days > CLUSTER_DAYS_MAX)
        return dkv_error_set(err, DKV_EINVAL, "nodes, clients or days is missing or wrong");
    if (field_u64(topology, "rotation") > ROTATION_RETIRE ||
        (topology_rotation(topology) != ROTATION_NONE) !=
            (json_object_size(json_object_get(topology, "old_cas")) > 0))
        return dkv_error_set(err, DKV_EINVAL, "rotation or old_cas is wrong");
    if (has_control_character(json_object_get(topology, "archive")))
        return dkv_error_set(err, DKV_EINVAL, "a setting of the archive has a control character");
    if (field_exists(topology, "project") && !is_project(field_text(topology, "project")))
        return dkv_error_set(err, DKV_EINVAL, "project is not a name that Compose takes");
    status = topology_check_name(field_text(topology, "cluster"), err);
    if (status == DKV_OK)
        status = topology_check_release(topology, err);
    if (status == DKV_OK)
        status = topology_check_name(field_text(topology, "storage"), err);
    for (size_t i = 0; i < topology_node_count(topology) && status == DKV_OK; i++)
        status = check_node(topology, topology_node(topology, i), err);
    for (size_t i = 0; i < json_array_size(clients) && status == DKV_OK; i++)
        status = topology_check_name(field_text(json_array_get(clients, i), "name"), err);
    return status;
}

/* --- nodes --- */

/* URLs have brackets around IPv6 addresses, so people type them here too. */
static char *without_brackets(const char *operand)
{
    char *copy = xstrdup(operand), *to = copy;

    if (strstr(operand, "]:") != NULL)
        return copy;
    for (; *operand != '\0'; operand++) {
        if (*operand != '[' && *operand != ']')
            *to++ = *operand;
    }
    *to = '\0';
    return copy;
}

/* Each address gets one spelling, so that hosts can be compared as texts. */
static json_t *canonical_host(const char *host)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;

    if (inet_pton(AF_INET6, host, &address) == 1)
        return json_string(inet_ntop(AF_INET6, &address, text, sizeof(text)));
    return json_string(host);
}

/* Containers are reached by their names, so all hosts of the operand are aliases there. */
static json_t *make_node(const json_t *topology, char *operand)
{
    const char *name = strsep(&operand, "=");
    json_t *host;

    if (topology_is_for(topology, "kubernetes"))
        host = json_sprintf("%s.%s-peers", name, field_text(topology, "cluster"));
    else if (topology_is_for(topology, "compose"))
        host = json_string(name);
    else
        host = canonical_host(operand != NULL ? strsep(&operand, ",") : "");
    return json_pack("{s:s,s:o,s:s*}", "name", name, "host", host, "aliases", operand);
}

json_t *topology_parse_node(const json_t *topology, const char *operand, struct dkv_error *err)
{
    char *plain = without_brackets(operand);
    json_t *node = names_check_node(plain, err) == DKV_OK ? make_node(topology, plain) : NULL;

    free(plain);
    if (node != NULL && check_node(topology, node, err) != DKV_OK) {
        json_decref(node);
        return NULL;
    }
    return node;
}

static bool includes_host(const char *host, const char *other)
{
    return strcasecmp(host, other) == 0 ||
           (strcasecmp(host, "localhost") == 0 &&
            (strcmp(other, "127.0.0.1") == 0 || strcmp(other, "::1") == 0));
}

bool topology_shares_host(const json_t *topology, const json_t *node)
{
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        const json_t *other = topology_node(topology, i);

        if (other != node && includes_host(field_text(node, "host"), field_text(other, "host")))
            return true;
    }
    return false;
}

/* Compose publishes the ports of all nodes on one machine. */
static bool is_port_taken(const json_t *topology, const char *host, uint64_t port)
{
    for (size_t i = 0; i < topology_node_count(topology); i++) {
        const json_t *node = topology_node(topology, i);
        const char *other = field_text(node, "host");
        bool is_shared = topology_is_for(topology, "compose") || includes_host(host, other) ||
                         includes_host(other, host);

        for (int kind = 0; kind < PORT_KINDS && is_shared; kind++) {
            if (field_u64(node, port_kinds[kind]) == port)
                return true;
        }
    }
    return false;
}

int topology_add_node(json_t *topology, json_t *node, struct dkv_error *err)
{
    const char *name = field_text(node, "name");

    if (topology_find(topology, "nodes", name) != NULL ||
        topology_find(topology, "clients", name) != NULL)
        return dkv_error_set(err, DKV_EINVAL, "the name %s is used twice", name);
    if (topology_node_count(topology) >= MEMBERS_MAX)
        return dkv_error_set(err, DKV_EINVAL, "a cluster has at most %d nodes", MEMBERS_MAX);
    field_insert_named(json_object_get(topology, "nodes"), json_incref(node));
    for (int kind = 0; kind < PORT_KINDS; kind++) {
        uint64_t port = field_u64(json_object_get(topology, "ports"), port_kinds[kind]);

        while (port != 0 && is_port_taken(topology, field_text(node, "host"), port))
            port++;
        if (port > UINT16_MAX)
            return dkv_error_set(err, DKV_EINVAL, "no port is left for %s", name);
        json_object_set_new(node, port_kinds[kind], json_integer((json_int_t)port));
    }
    return DKV_OK;
}

void topology_remove(json_t *topology, const char *list, const char *name)
{
    json_t *array = json_object_get(topology, list);

    for (size_t i = json_array_size(array); i-- > 0;) {
        if (field_is(json_array_get(array, i), "name", name))
            json_array_remove(array, i);
    }
}

void topology_end_bootstrap(json_t *topology)
{
    for (size_t i = 0; i < topology_node_count(topology); i++)
        json_object_del(topology_node(topology, i), "bootstrap");
}

void topology_add_address(struct buf *to, const json_t *node, const char *port)
{
    const char *host = field_text(node, "host");

    buf_addf(to, strchr(host, ':') != NULL ? "[%s]:%" PRIu64 : "%s:%" PRIu64, host,
             field_u64(node, port));
}

void topology_add_endpoints(struct buf *to, const json_t *topology, const char *scheme,
                            const char *port)
{
    /* Kubernetes is reached through one `kubectl port-forward`. */
    size_t count = topology_is_for(topology, "kubernetes") ? 1 : topology_node_count(topology);

    for (size_t i = 0; i < count; i++) {
        buf_addf(to, "%s%s", i == 0 ? "" : ",", scheme);
        if (topology_is_for(topology, "machines"))
            topology_add_address(to, topology_node(topology, i), port);
        else
            buf_addf(to, "127.0.0.1:%" PRIu64, field_u64(topology_node(topology, i), port));
    }
}
