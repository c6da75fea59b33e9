/* The configuration files that follow from a checked topology.  Pure; each function gives its text. */
#ifndef CLI_INIT_RENDER_H
#define CLI_INIT_RENDER_H

#include "cli/init/topology.h"

/* Installs the bundle within a container of compose.yml. */
/* This comment in [node] lets a rebuilt directory find its containers and volumes. */
#define RENDER_PROJECT_KEY   "# Compose project"
#define RENDER_COMPOSE_SETUP "dkvd --setup /bundle/node.bundle --root /"

char *render_dkv_conf(const json_t *topology, const json_t *node);
/* For root on that node. */
char *render_node_ctl_conf(const json_t *topology, const json_t *node);
/* Keeps all lines of `previous`, which may be NULL, but for the endpoints. */
char *render_admin_conf(const json_t *topology, const char *previous);
/* Keeps the other settings of `previous`, which may be NULL. */
char *render_client_ctl_conf(const json_t *topology, const char *previous);
char *render_compose(const json_t *topology);

#endif
