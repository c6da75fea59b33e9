/* Any bytes as cluster.json.  A refusal says why, and what is accepted can be rendered. */
#include <stdlib.h>

#include "base/assert.h"
#include "cli/init/render.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *plan = json_loadb((const char *)data, size, JSON_REJECT_DUPLICATES, NULL);
    struct dkv_error err = {0};

    topology_upgrade(plan);
    if (topology_check(plan, &err) == DKV_OK) {
        dkv_assert(topology_rotation(plan) <= ROTATION_RETIRE);
        free(render_dkv_conf(plan, topology_node(plan, 0)));
        free(render_admin_conf(plan, NULL));
        free(render_compose(plan));
    } else {
        dkv_assert(err.text[0] != '\0');
    }
    json_decref(plan);
    return 0;
}
