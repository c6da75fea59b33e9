#include "follower.h"

#include <string.h>

#include "watch_log.h"

static struct replicas *new_replicas(void)
{
    struct replicas *all = replicas_new(REPLICAS_MAX);

    for (uint32_t i = 0; i < REPLICAS_MAX; i++)
        replicas_kill(all, i);
    all->segment_size = 64 << 10; /* most of a start is to fill them */
    all->nodes[0].may_stop = all->nodes[0].may_be_damaged = true;
    replicas_skip_checks(all, CHECK_HISTORY); /* The target makes up all frames. */
    watch_log();
    return all;
}

struct replicas *follower_start(void)
{
    static struct replicas *all;
    struct host_copy nothing = {fs_mem_new(), fake_store_new()};

    if (all == NULL)
        all = new_replicas();
    else if (all->nodes[0].replica != NULL)
        replicas_kill(all, 0);
    replicas_put_back(all, 0, &nothing);
    replicas_set_clock(all, 1000 * 1000);
    all->nodes[0].starts = 0;
    all->nodes[0].has_log = false;
    memset(all->nodes[0].remembers, 0, sizeof(all->nodes[0].remembers));
    replicas_start(all, 0);
    return all;
}

void follower_hear(struct replicas *all, raft_id from, enum frame_type type, const void *data,
                   size_t len)
{
    struct blob *payload = blob_try((uint32_t)len);

    dkv_assert(payload != NULL);
    if (len > 0)
        memcpy(payload->bytes, data, len);
    replica_frame(all->nodes[0].replica, from, (uint8_t)type, payload);
    blob_unref(payload);
}
