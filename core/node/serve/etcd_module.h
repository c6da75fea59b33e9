/* Loads etcd.so, which serves etcd's API, from the plugin folder.  Main thread. */
#ifndef NODE_SERVE_ETCD_MODULE_H
#define NODE_SERVE_ETCD_MODULE_H

#include "dkv/types.h"

struct etcd_module;

/* The module stays loaded until the process ends.  DKV_ENOENT: it is missing; DKV_EPERM: it is not to
 * be trusted; DKV_EINVAL: it cannot be loaded, or belongs to another build. */
int etcd_module_load(const char *folder, const struct etcd_module **module_out,
                     struct dkv_error *err);

#endif
