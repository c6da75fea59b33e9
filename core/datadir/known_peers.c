#include "datadir/known_peers.h"

#include <string.h>

#include "base/assert.h"

static int write_copy(struct state_file *file, struct fs *fs)
{
    struct known_peers *known = container_of(file, struct known_peers, file);

    return datadir_write_peers(fs, known->copy, known->copy_count);
}

int known_peers_open(struct known_peers *known, struct env *env, struct dkv_error *err)
{
    enum checksum_result result;

    *known = (struct known_peers){.env = env, .file = {.kind = &STATE_PEERS, .write = write_copy}};
    if (env->fs == NULL)
        return DKV_OK;
    result = state_file_verify(env->fs, &STATE_PEERS);
    known->was_empty = result == CHECKSUM_EMPTY;
    known->file.is_dirty = result != CHECKSUM_INTACT;
    return datadir_read_peers(env->fs, known->items, &known->count, &known->is_partial, err);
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
    known->file.is_dirty = true;
}

void known_peers_forget(struct known_peers *known, uint64_t id)
{
    const struct datadir_peer *old = known_peers_find(known, id);

    if (old == NULL)
        return;
    known->items[old - known->items] = known->items[--known->count];
    known->file.is_dirty = true;
}

void known_peers_complete(struct known_peers *known)
{
    dkv_assert(known->is_partial);
    known->is_partial = false;
    known->file.is_dirty = true;
}

void known_peers_tick(struct known_peers *known)
{
    if (known->is_partial || !state_file_is_due(&known->file, known->env))
        return;
    memcpy(known->copy, known->items, sizeof(known->items));
    known->copy_count = known->count;
    state_file_submit(&known->file, known->env);
}
