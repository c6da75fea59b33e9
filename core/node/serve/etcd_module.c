#include "node/serve/etcd_module.h"

#include <string.h>

#include "api/etcd/module.h"
#include "base/error.h"
#include "build_id.h"
#include "plugin/loader.h"

int etcd_module_load(const char *folder, const struct etcd_module **module_out,
                     struct dkv_error *err)
{
    const struct etcd_module *module;
    const void *symbol;
    int status = plugin_load_module(folder, ETCD_MODULE_FILE, ETCD_MODULE_SYMBOL, &symbol, err);

    if (status == DKV_ENOENT)
        return dkv_error_set(err, status,
                             "the module for etcd's API, %s/%s, is missing: install it (a build "
                             "with --without-etcd has none), or leave etcd.listen out",
                             folder, ETCD_MODULE_FILE);
    if (status != DKV_OK)
        return status;
    module = symbol;
    if (module->build_id == NULL || strcmp(module->build_id, DKV_BUILD_ID) != 0)
        return dkv_error_set(err, DKV_EINVAL,
                             "%s/%s belongs to another build of dkv (%.40s, but this dkvd is %s); "
                             "install both from the same build",
                             folder, ETCD_MODULE_FILE,
                             module->build_id == NULL ? "unknown" : module->build_id, DKV_BUILD_ID);
    *module_out = module;
    return DKV_OK;
}
