#include "cli/init/plan.h"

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

const char *const plan_archive_keys[PLAN_ARCHIVE_KEYS] = {"url", "endpoint", "region"};
static const char *const port_kinds[PORT_KINDS] = {"http", "etcd", "peer"};

bool plan_is_for(const json_t *plan, const char *target)
{
    return field_is(plan, "target", target);
}

enum plan_rotation plan_rotation(const json_t *plan)
{
    return (enum plan_rotation)field_u64(plan, "rotation");
}

bool plan_is_old_ca(const json_t *plan, const char *key_id)
{
    return field_exists(json_object_get(plan, "old_cas"), key_id);
}

size_t plan_node_count(const json_t *plan)
{
    return json_array_size(json_object_get(plan, "nodes"));
}

json_t *plan_node(const json_t *plan, size_t index)
{
    return json_array_get(json_object_get(plan, "nodes"), index);
}

json_t *plan_find(const json_t *plan, const char *list, const char *name)
{
    return field_find_named(json_object_get(plan, list), name);
}

void plan_upgrade(json_t *plan)
{
    if (field_u64(plan, "version") != 1)
        return;
    json_object_set_new(plan, "version", json_integer(PLAN_VERSION));
    /* Its nodes may still run 0.4, which refuses a bundle with newer settings. */
    json_object_set_new(plan, "legacy_settings", json_true());
    if (field_u64(plan, "days") == VERSION_1_DEFAULT_DAYS)
        json_object_set_new(plan, "days", json_integer(0));
}

/* --- checks --- */

int plan_check_name(const char *name, struct dkv_error *err)
{
    if (strlen(name) > NAME_LEN_MAX)
        return dkv_error_set(err, DKV_EINVAL, "\"%.100s\" is longer than %d characters", name,
                             NAME_LEN_MAX);
    return names_check(name, err);
}

int plan_check_release(const json_t *plan, struct dkv_error *err)
{
    struct kubernetes_release release = kubernetes_release_of(plan);

    return plan_is_for(plan, "kubernetes") ? kubernetes_check(&release, err) : DKV_OK;
}

static int check_node(const json_t *plan, const json_t *node, struct dkv_error *err)
{
    const char *name = field_text(node, "name"), *host = field_text(node, "host");
    const char *cluster = field_text(plan, "cluster");
    struct buf operand = {0};
    int status = plan_check_name(name, err);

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
    if (plan_is_for(plan, "kubernetes") && kubernetes_ordinal(cluster, name) < 0)
        return dkv_error_set(err, DKV_EINVAL, "%s: the pods are named %s-0, %s-1 and so on", name,
                             cluster, cluster);
    return DKV_OK;
}

static bool has_control_character(json_t *object)
{
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        if (slice_find_control(slice_of_text(field_text(object, json_object_iter_key(at)))))
            return true;
    }
    return false;
}

int plan_check(const json_t *plan, struct dkv_error *err)
{
    const json_t *clients = json_object_get(plan, "clients");
    uint64_t days = field_u64(plan, "days");
    int status;

    if (field_u64(plan, "version") != PLAN_VERSION)
        return dkv_error_set(err, DKV_EINVAL, "its version is not %d; use the dkvctl that wrote it",
                             PLAN_VERSION);
    if (plan_node_count(plan) == 0 || !json_is_array(clients) ||
        !json_is_integer(json_object_get(plan, "days")) || days > PLAN_DAYS_MAX)
        return dkv_error_set(err, DKV_EINVAL, "nodes, clients or days is missing or wrong");
    if (field_u64(plan, "rotation") > ROTATION_RETIRE ||
        (plan_rotation(plan) != ROTATION_NONE) !=
            (json_object_size(json_object_get(plan, "old_cas")) > 0))
        return dkv_error_set(err, DKV_EINVAL, "rotation or old_cas is wrong");
    if (has_control_character(json_object_get(plan, "archive")))
        return dkv_error_set(err, DKV_EINVAL, "a setting of the archive has a control character");
    status = plan_check_name(field_text(plan, "cluster"), err);
    if (status == DKV_OK)
        status = plan_check_release(plan, err);
    if (status == DKV_OK)
        status = plan_check_name(field_text(plan, "storage"), err);
    for (size_t i = 0; i < plan_node_count(plan) && status == DKV_OK; i++)
        status = check_node(plan, plan_node(plan, i), err);
    for (size_t i = 0; i < json_array_size(clients) && status == DKV_OK; i++)
        status = plan_check_name(field_text(json_array_get(clients, i), "name"), err);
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
static json_t *make_node(const json_t *plan, char *operand)
{
    const char *name = strsep(&operand, "=");
    json_t *host;

    if (plan_is_for(plan, "kubernetes"))
        host = json_sprintf("%s.%s-peers", name, field_text(plan, "cluster"));
    else if (plan_is_for(plan, "compose"))
        host = json_string(name);
    else
        host = canonical_host(operand != NULL ? strsep(&operand, ",") : "");
    return json_pack("{s:s,s:o,s:s*}", "name", name, "host", host, "aliases", operand);
}

json_t *plan_parse_node(const json_t *plan, const char *operand, struct dkv_error *err)
{
    char *plain = without_brackets(operand);
    json_t *node = names_check_node(plain, err) == DKV_OK ? make_node(plan, plain) : NULL;

    free(plain);
    if (node != NULL && check_node(plan, node, err) != DKV_OK) {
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

bool plan_shares_host(const json_t *plan, const json_t *node)
{
    for (size_t i = 0; i < plan_node_count(plan); i++) {
        const json_t *other = plan_node(plan, i);

        if (other != node && includes_host(field_text(node, "host"), field_text(other, "host")))
            return true;
    }
    return false;
}

/* Compose publishes the ports of all nodes on one machine. */
static bool is_port_taken(const json_t *plan, const char *host, uint64_t port)
{
    for (size_t i = 0; i < plan_node_count(plan); i++) {
        const json_t *node = plan_node(plan, i);
        const char *other = field_text(node, "host");
        bool is_shared = plan_is_for(plan, "compose") || includes_host(host, other) ||
                         includes_host(other, host);

        for (int kind = 0; kind < PORT_KINDS && is_shared; kind++) {
            if (field_u64(node, port_kinds[kind]) == port)
                return true;
        }
    }
    return false;
}

int plan_add_node(json_t *plan, json_t *node, struct dkv_error *err)
{
    const char *name = field_text(node, "name");

    if (plan_find(plan, "nodes", name) != NULL || plan_find(plan, "clients", name) != NULL)
        return dkv_error_set(err, DKV_EINVAL, "the name %s is used twice", name);
    if (plan_node_count(plan) >= MEMBERS_MAX)
        return dkv_error_set(err, DKV_EINVAL, "a cluster has at most %d nodes", MEMBERS_MAX);
    field_insert_named(json_object_get(plan, "nodes"), json_incref(node));
    for (int kind = 0; kind < PORT_KINDS; kind++) {
        uint64_t port = field_u64(json_object_get(plan, "ports"), port_kinds[kind]);

        while (port != 0 && is_port_taken(plan, field_text(node, "host"), port))
            port++;
        if (port > UINT16_MAX)
            return dkv_error_set(err, DKV_EINVAL, "no port is left for %s", name);
        json_object_set_new(node, port_kinds[kind], json_integer((json_int_t)port));
    }
    return DKV_OK;
}

void plan_remove(json_t *plan, const char *list, const char *name)
{
    json_t *array = json_object_get(plan, list);

    for (size_t i = json_array_size(array); i-- > 0;) {
        if (field_is(json_array_get(array, i), "name", name))
            json_array_remove(array, i);
    }
}

void plan_end_bootstrap(json_t *plan)
{
    for (size_t i = 0; i < plan_node_count(plan); i++)
        json_object_del(plan_node(plan, i), "bootstrap");
}

void plan_add_address(struct buf *to, const json_t *node, const char *port)
{
    const char *host = field_text(node, "host");

    buf_addf(to, strchr(host, ':') != NULL ? "[%s]:%" PRIu64 : "%s:%" PRIu64, host,
             field_u64(node, port));
}

void plan_add_endpoints(struct buf *to, const json_t *plan, const char *scheme, const char *port)
{
    /* Kubernetes is reached through one `kubectl port-forward`. */
    size_t count = plan_is_for(plan, "kubernetes") ? 1 : plan_node_count(plan);

    for (size_t i = 0; i < count; i++) {
        buf_addf(to, "%s%s", i == 0 ? "" : ",", scheme);
        if (plan_is_for(plan, "machines"))
            plan_add_address(to, plan_node(plan, i), port);
        else
            buf_addf(to, "127.0.0.1:%" PRIu64, field_u64(plan_node(plan, i), port));
    }
}
