/* The content of cluster.json: the nodes, clients and settings from which all files are generated.
 * docs/internals/formats.md has its fields.  No I/O; the error is DKV_EINVAL. */
#ifndef CLI_INIT_TOPOLOGY_H
#define CLI_INIT_TOPOLOGY_H

#include "cli/fields.h"
#include "cli/limits.h"

enum { TOPOLOGY_VERSION = 2, TOPOLOGY_ARCHIVE_KEYS = 3 };

/* The steps of a CA's rotation.  cluster.json has these numbers. */
enum topology_rotation {
    ROTATION_NONE,
    ROTATION_TRUST,   /* Nodes trust both CAs. */
    ROTATION_CLIENTS, /* Clients do too, and show it with certificates of the new one. */
    ROTATION_NODES,   /* Nodes have certificates of the new CA. */
    ROTATION_RETIRE   /* Nodes trust only the new CA. */
};

/* The fields of "archive" that are keys of dkv.conf. */
extern const char *const topology_archive_keys[TOPOLOGY_ARCHIVE_KEYS];

/* Converts a topology of an earlier version. */
void topology_upgrade(json_t *topology);
int topology_check(const json_t *topology, struct dkv_error *err);
/* Checks the names that Kubernetes restricts, if that is the target. */
int topology_check_release(const json_t *topology, struct dkv_error *err);
int topology_check_name(const char *name, struct dkv_error *err);

bool topology_is_for(const json_t *topology, const char *target);
enum topology_rotation topology_rotation(const json_t *topology);
/* Whether the rotation retires the CA with this x509_key_id. */
bool topology_is_old_ca(const json_t *topology, const char *key_id);
size_t topology_node_count(const json_t *topology);
json_t *topology_node(const json_t *topology, size_t index);
/* `list` is "nodes" or "clients".  NULL if it lacks the name. */
json_t *topology_find(const json_t *topology, const char *list, const char *name);

/* Whether another node has the same host. */
bool topology_shares_host(const json_t *topology, const json_t *node);

/* Gives a node without ports, from NAME=HOST[,HOST...].  NULL with an error. */
json_t *topology_parse_node(const json_t *topology, const char *operand, struct dkv_error *err);
/* Borrows the node.  It gets the cluster's ports, or the next ones that are free on its host. */
int topology_add_node(json_t *topology, json_t *node, struct dkv_error *err);
void topology_remove(json_t *topology, const char *list, const char *name);
/* The cluster exists, so no later bundle may bootstrap one. */
void topology_end_bootstrap(json_t *topology);

/* Appends HOST:PORT.  `port` is "http", "etcd" or "peer". */
void topology_add_address(struct buf *to, const json_t *node, const char *port);
/* Appends where the operator's machine reaches the nodes, each behind `scheme`. */
void topology_add_endpoints(struct buf *to, const json_t *topology, const char *scheme,
                            const char *port);

#endif
