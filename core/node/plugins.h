/* The plugins that the configuration names: all of them checked, and the transports opened, one for each
 * kind of listener (the same instance if they have the same name).  opener.h opens the storage.  Main
 * thread. */
#ifndef NODE_PLUGINS_H
#define NODE_PLUGINS_H

#include <stdio.h>

#include "conf/conf.h"
#include "dkv/storage.h"
#include "dkv/transport.h"

struct etcd_module;

struct plugins {
    struct dkv_transport *http_transport, *peer_transport;
    struct dkv_transport *etcd_transport; /* NULL without etcd.listen, as etcd_module is */
    struct transport *http, *peer, *etcd; /* what they came from; NULL if it is an earlier one's */
    const struct etcd_module *etcd_module;
};

/* Loads each plugin and reads its options, opens none: what is wrong with the configuration of the
 * plugins is known before anything is made on the disk.  All of it is added to conf, which may have
 * failed before; err, zeroed by the caller, has the first. */
int plugins_check(struct conf *conf, struct dkv_error *err);
/* The file descriptors that the storage and the archive need; 0 if the configuration has failed. */
uint64_t plugins_storage_descriptors(struct conf *conf);
/* A conf_plugin_kind_fn. */
const char *plugins_kind(const struct conf *conf, const char *name);

int plugins_open(struct conf *conf, struct plugins *plugins_out, struct dkv_error *err);
void plugins_close(struct plugins *plugins);

/* For conf_dump, with a struct conf as ctx: what the plugin's table marks as secret, what no
 * table says anything of, and what the plugin may have refused.  Refusals are added to conf. */
bool plugins_is_secret(void *conf, const struct conf_section *section, const char *key);

/* The text of `dkvd --plugin-help NAME`. */
int plugins_print_help(const char *name, FILE *to, struct dkv_error *err);
/* The same without NAME: which there are. */
int plugins_print_list(FILE *to, struct dkv_error *err);

#endif
