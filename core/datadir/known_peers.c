#include "datadir/known_peers.h"

#include <string.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/log.h"

enum { RETRY_US = 5 * 1000 * 1000 };

static void work(struct env_job *job)
{
    struct known_peers *k = container_of(job, struct known_peers, job);

    k->status = datadir_write_peers(k->env->fs, k->copy, k->copy_count);
}

static void done(struct env_job *job)
{
    struct known_peers *k = container_of(job, struct known_peers, job);
    bool was_failing = k->is_failing;

    k->is_busy = false;
    k->is_failing = k->status != DKV_OK;
    if (!k->is_failing)
        return;
    k->is_dirty = true;
    k->retry_us = k->env->ops->now_us(k->env) + RETRY_US;
    if (!was_failing)
        log_warn("node", "node.peers_not_written",
                 "the file PEERS in the data directory cannot be written; it is tried again every "
                 "few seconds",
                 LOG_STR("err", status_text(k->status)), LOG_END);
}

int known_peers_open(struct known_peers *known, struct env *env, struct dkv_error *err)
{
    *known = (struct known_peers){.env = env};
    return env->fs == NULL ? DKV_OK : datadir_read_peers(env->fs, known->items, &known->count, err);
}

const struct datadir_peer *known_peers_find(const struct known_peers *known, uint64_t id)
{
    for (uint32_t i = 0; i < known->count; i++) {
        if (known->items[i].id == id)
            return &known->items[i];
    }
    return NULL;
}

void known_peers_put(struct known_peers *known, const struct datadir_peer *peer)
{
    const struct datadir_peer *old = known_peers_find(known, peer->id);
    size_t at = old == NULL ? known->count++ : (size_t)(old - known->items);

    dkv_assert(at < MEMBERS_MAX);
    known->items[at] = *peer;
    known->is_dirty = known->env->fs != NULL;
}

void known_peers_forget(struct known_peers *known, uint64_t id)
{
    const struct datadir_peer *old = known_peers_find(known, id);

    if (old == NULL)
        return;
    known->items[old - known->items] = known->items[--known->count];
    known->is_dirty = known->env->fs != NULL;
}

void known_peers_tick(struct known_peers *known)
{
    struct known_peers *k = known;

    if (!k->is_dirty || k->is_busy || (k->is_failing && k->env->ops->now_us(k->env) < k->retry_us))
        return;
    k->is_dirty = false;
    k->is_busy = true;
    memcpy(k->copy, k->items, sizeof(k->items));
    k->copy_count = k->count;
    k->job = (struct env_job){.work = work, .done = done};
    k->env->ops->submit(k->env, ENV_QUEUE_BACKGROUND, &k->job);
}
