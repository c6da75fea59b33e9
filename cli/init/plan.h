/* The content of cluster.json: the nodes, clients and settings from which all files are generated.
 * docs/internals/formats.md has its fields.  No I/O; the error is DKV_EINVAL. */
#ifndef CLI_INIT_PLAN_H
#define CLI_INIT_PLAN_H

#include "cli/fields.h"

enum { PLAN_VERSION = 2, PLAN_DAYS_MAX = 36500, PLAN_ARCHIVE_KEYS = 3 };

/* The steps of a CA's rotation.  cluster.json has these numbers. */
enum plan_rotation {
    ROTATION_NONE,
    ROTATION_TRUST,   /* Nodes trust both CAs. */
    ROTATION_CLIENTS, /* Clients do too, and show it with certificates of the new one. */
    ROTATION_NODES,   /* Nodes have certificates of the new CA. */
    ROTATION_RETIRE   /* Nodes trust only the new CA. */
};

/* The fields of "archive" that are keys of dkv.conf. */
extern const char *const plan_archive_keys[PLAN_ARCHIVE_KEYS];

/* Converts a plan of an earlier version. */
void plan_upgrade(json_t *plan);
int plan_check(const json_t *plan, struct dkv_error *err);
/* Checks the names that Kubernetes restricts, if that is the target. */
int plan_check_release(const json_t *plan, struct dkv_error *err);
int plan_check_name(const char *name, struct dkv_error *err);

bool plan_is_for(const json_t *plan, const char *target);
enum plan_rotation plan_rotation(const json_t *plan);
/* Whether the rotation retires the CA with this x509_key_id. */
bool plan_is_old_ca(const json_t *plan, const char *key_id);
size_t plan_node_count(const json_t *plan);
json_t *plan_node(const json_t *plan, size_t index);
/* `list` is "nodes" or "clients".  NULL if it lacks the name. */
json_t *plan_find(const json_t *plan, const char *list, const char *name);

/* Whether another node has the same host. */
bool plan_shares_host(const json_t *plan, const json_t *node);

/* Gives a node without ports, from NAME=HOST[,HOST...].  NULL with an error. */
json_t *plan_parse_node(const json_t *plan, const char *operand, struct dkv_error *err);
/* Borrows the node.  It gets the cluster's ports, or the next ones that are free on its host. */
int plan_add_node(json_t *plan, json_t *node, struct dkv_error *err);
void plan_remove(json_t *plan, const char *list, const char *name);
/* The cluster exists, so no later bundle may bootstrap one. */
void plan_end_bootstrap(json_t *plan);

/* Appends HOST:PORT.  `port` is "http", "etcd" or "peer". */
void plan_add_address(struct buf *to, const json_t *node, const char *port);
/* Appends where the operator's machine reaches the nodes, each behind `scheme`. */
void plan_add_endpoints(struct buf *to, const json_t *plan, const char *scheme, const char *port);

#endif
