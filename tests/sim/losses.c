/* Disks that do not keep their word: a bit that rots, an older copy that is put back, storage that is gone.
 *
 * One node at a time, and only while all others are well: if every copy of an acknowledged write may be gone,
 * nobody can promise that it is there.  What comes next waits until the others have greeted the node, because
 * they know what it had (docs/decisions/0023). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/core.h"
#include "replica/internal.h"
#include "world.h"

enum { START_US = 50000 };

static bool is_well(const struct world *w, uint32_t n)
{
    const struct node *node = w->nodes[n];
    const struct replica *r = node->host.replica;

    if (r == NULL || w->now_us < node->paused_until_us || r->lacks_content || r->is_damaged ||
        r->is_restoring || r->raft->hard.lost_term != 0 || node->rot.path[0] != '\0')
        return false;
    for (uint32_t i = 0; i < w->count; i++) {
        if (i != n && w->nodes[i]->is_there &&
            (!w->links[n][i].is_up || w->now_us < w->links[n][i].cut_until_us))
            return false;
    }
    return true;
}

static bool are_all_well(const struct world *w, bool needs_leader)
{
    uint32_t leaders = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        if (!w->nodes[i]->is_there)
            continue;
        if (!is_well(w, i))
            return false;
        leaders += w->nodes[i]->host.replica->role == RAFT_LEADER;
    }
    return leaders == 1 || !needs_leader;
}

bool losses_are_open(struct world *w)
{
    if (w->loser != NULL && node_is_up(w->loser) && is_well(w, w->loser->number))
        w->loser = NULL;
    return w->loser != NULL;
}

/* --- an older copy --- */

static void drop_copy(struct node *n)
{
    if (n->copy.fs == NULL)
        return;
    n->copy.fs->ops->free(n->copy.fs);
    fake_store_free(n->copy.store);
    n->copy.fs = NULL;
}

static void save(struct node *n)
{
    drop_copy(n);
    n->copy.fs = fs_mem_crash(n->host.fs, FS_MEM_KEEP_ALL, 1);
    n->copy.store = fake_store_copy(n->host.store);
}

static void put_back(struct node *n)
{
    if (n->copy.fs == NULL || core_of(n)->role == RAFT_LEADER)
        return;
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, START_US);
    host_replace_disk(&n->host, n->copy.fs);
    if (n->host.is_in_memory)
        fake_store_free(n->copy.store);
    else
        host_replace_storage(&n->host, n->copy.store);
    n->copy.fs = NULL;
    n->seen.kept.had = n->seen.kept.acked;
    n->seen.kept.acked = n->seen.kept.vote_term = 0;
    n->world->loser = n;
}

/* --- storage that is gone --- */

static int remove_one(void *ctx, const char *name)
{
    struct fs *fs = ctx;
    char path[64];

    (void)snprintf(path, sizeof(path), "snap/%s", name);
    return fs->ops->remove(fs, path) == DKV_OK; /* the folder has changed: begin again */
}

static void lose_storage(struct node *n)
{
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, START_US);
    host_replace_storage(&n->host, fake_store_new());
    while (n->host.fs->ops->list(n->host.fs, "snap", remove_one, n->host.fs) == 1)
        continue;
    n->world->loser = n;
}

/* --- rot --- */

struct files {
    char name[64][64];
    uint32_t count;
};

static int note_file(void *ctx, const char *name)
{
    struct files *files = ctx;

    if (files->count < 64)
        (void)snprintf(files->name[files->count++], sizeof(files->name[0]), "%.63s", name);
    return 0;
}

/* Its surroundings, by which it is found again: a segment may have been written anew. */
static bool is_there_still(const struct rot *rot, const uint8_t *bytes, size_t len)
{
    return bytes != NULL && rot->at + sizeof(rot->around) <= len &&
           memcmp(bytes + rot->at, rot->around, sizeof(rot->around)) == 0;
}

static void flip_a_bit(struct node *n)
{
    struct world *w = n->world;
    const char *folder = world_chance(w, 4) == 0 ? "snap" : "wal";
    struct files files = {.count = 0};
    struct rot *rot = &n->rot;
    uint8_t *bytes;
    size_t len;

    (void)n->host.fs->ops->list(n->host.fs, folder, note_file, &files);
    if (files.count == 0)
        return;
    (void)snprintf(rot->path, sizeof(rot->path), "%s/%s", folder,
                   files.name[world_chance(w, files.count)]);
    bytes = fs_mem_bytes(n->host.fs, rot->path, &len);
    if (bytes == NULL || len < sizeof(rot->around)) {
        rot->path[0] = '\0';
        return;
    }
    for (int tries = 0; tries < 50; tries++) { /* most of a file is zeros that nobody reads */
        rot->at = world_chance(w, len - sizeof(rot->around) + 1);
        if (bytes[rot->at] != 0)
            break;
    }
    rot->bit = (uint8_t)(1u << world_chance(w, 8));
    bytes[rot->at] ^= rot->bit;
    memcpy(rot->around, bytes + rot->at, sizeof(rot->around));
    world_note(w, n->number, "a bit rots", rot->at, rot->bit);
}

static void rot(struct node *n)
{
    node_end(n, END_KILL, FS_MEM_KEEP_ALL, START_US);
    flip_a_bit(n);
    n->seen.kept.had = n->seen.kept.acked;
    n->seen.kept.acked = 0; /* a newest batch that has rotted passes for a torn one */
    n->world->loser = n;
}

/* The node has found it, and does not go on: somebody repairs the file. */
void losses_repair(struct node *n)
{
    size_t len = 0;
    uint8_t *bytes;

    if (n->rot.path[0] == '\0')
        return;
    bytes = fs_mem_bytes(n->host.fs, n->rot.path, &len);
    if (is_there_still(&n->rot, bytes, len))
        bytes[n->rot.at] ^= n->rot.bit;
    world_note(n->world, n->number, "is repaired", n->rot.at, 0);
    n->rot.path[0] = '\0';
}

void losses_carry_out(struct node *n, enum plan_verb verb)
{
    if (verb == PLAN_SAVE)
        save(n);
    else if (!members_are_calm(n->world) || !are_all_well(n->world, true))
        world_note(n->world, n->number, "may not lose anything now", (uint64_t)verb, 0);
    else if (verb == PLAN_PUT_BACK)
        put_back(n);
    else if (verb == PLAN_ROT)
        rot(n);
    else
        lose_storage(n);
}

void losses_free(struct node *n)
{
    drop_copy(n);
}
