/* A build with --without-etcd links this file instead of the rest of the folder. */
#include <stddef.h>

#include "api/etcd/module.h"

const struct etcd_module *etcd_module_get(void)
{
    return NULL;
}
