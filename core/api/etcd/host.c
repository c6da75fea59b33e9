/* The daemon's side of host.h; no other file of this folder is linked into it. */
#include "api/etcd/host.h"

#include "api/etcd/module.h"

const struct etcd_host *etcd_host_functions(void)
{
#define ADDRESS_OF(name) name,
    static const struct etcd_host functions = {ETCD_HOST_FUNCTIONS(ADDRESS_OF)};
#undef ADDRESS_OF

    return &functions;
}
