/* Disks that do not keep their word: a bit that rots, an older copy that is put back, storage that is gone.
 *
 * One node at a time, and only while all others are well: if every copy of an acknowledged write may be gone,
 * nobody can promise that it is there.  After an older copy, what comes next waits until the others have
 * greeted the node, because they know what it had (docs/internals/decisions/0023). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/core.h"
#include "replica/repair/api.h"
#include "undo_log.h"
#include "wal/internal.h"
#include "world.h"

enum { START_US = 50000, PATH_BYTES = 80 };

static bool is_well(const struct world *w, uint32_t n)
{
    const struct node *node = w->nodes[n];
    const struct replica *r = node->host->replica;

    if (r == NULL || w->now_us < node->paused_until_us || r->lacks_content || r->is_damaged ||
        r->is_restoring || r->raft->hard.lost_term != 0 || wal_holes_count(r->wal) > 0)
        return false;
    if (node->host->will_diverge || host_has_diverged(node->host))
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
        leaders += w->nodes[i]->host->replica->role == RAFT_LEADER;
    }
    return leaders == 1 || !needs_leader;
}

/* A node that knows that it differs is safe from then on, so other faults may meet its repair. */
bool losses_are_open(struct world *w)
{
    if (w->loser != NULL && node_is_up(w->loser) &&
        (is_well(w, w->loser->number) || w->loser->host->replica->differs))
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
    if (host_has_diverged(n->host))
        return;
    drop_copy(n);
    n->copy = host_save(n->host);
}

/* The node may have confirmed less since an earlier loss, while a leader still counts on more. */
static void may_have_lost_entries(struct node *n)
{
    if (n->seen.kept.acked > n->seen.kept.had)
        n->seen.kept.had = n->seen.kept.acked;
    n->seen.kept.acked = 0;
}

void losses_put_back(struct node *n, struct host_copy *copy)
{
    host_put_back(n->host, copy);
    may_have_lost_entries(n);
    n->seen.kept.vote_term = n->seen.kept.vote = 0;
}

static void put_back(struct node *n)
{
    if (n->copy.fs == NULL || core_of(n)->role == RAFT_LEADER)
        return;
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, START_US);
    losses_put_back(n, &n->copy);
    n->world->loser = n;
}

/* --- content that differs --- */

/* A leader that no other voter answers would pass its content on (docs/internals/decisions/0033). */
static bool can_all_compare(const struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];
        const struct replica *r = n->host->replica;

        if (n->is_there && (r->voters_count < 3 || r->state.index != ledger_committed(w) ||
                            w->now_us < n->store_until_us || w->now_us < n->full_store_until_us ||
                            w->now_us < n->away_until_us || w->now_us < n->disk_until_us ||
                            w->now_us < n->full_until_us))
            return false;
    }
    return true;
}

static void diverge(struct node *n)
{
    if (!can_all_compare(n->world))
        return;
    n->host->will_diverge = true;
    n->world->loser = n;
}

/* --- storage that is gone --- */

static void lose_storage(struct node *n)
{
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, START_US);
    host_lose_content(n->host);
    n->world->loser = n;
}

static void rot_snapshots(struct node *n)
{
    node_end(n, END_STOP, FS_MEM_KEEP_ALL, START_US);
    host_rot_snapshots(n->host, (unsigned)world_chance(n->world, 1000));
    n->has_rot = true;
    n->world->loser = n;
}

bool losses_decide(struct node *n)
{
    if (!n->may_differ || !repair__is_undecided(n->host->replica) || !host_has_diverged(n->host))
        return false;
    lose_storage(n);
    return true;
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

static void flip(struct node *n, const char *path, size_t at)
{
    struct fs *fs = n->host->fs;
    uint8_t bit = (uint8_t)(1u << world_chance(n->world, 8));

    fs_mem_rot(fs, path, at, bit);
    n->has_rot = true;
    world_note(n->world, n->number, "a bit rots", at, bit);
}

/* Gives its bytes; NULL if the folder is empty. */
static const uint8_t *choose_file(struct node *n, const char *folder, char path[PATH_BYTES],
                                  size_t *len_out)
{
    struct files files = {.count = 0};

    (void)n->host->fs->ops->list(n->host->fs, folder, note_file, &files);
    if (files.count == 0)
        return NULL;
    (void)snprintf(path, PATH_BYTES, "%s/%s", folder,
                   files.name[world_chance(n->world, files.count)]);
    return fs_mem_bytes(n->host->fs, path, len_out);
}

static void rot(struct node *n)
{
    char path[PATH_BYTES];
    const uint8_t *bytes;
    size_t len = 0, at = 0;

    node_end(n, END_KILL, FS_MEM_KEEP_ALL, START_US);
    bytes = choose_file(n, world_chance(n->world, 4) == 0 ? "snap" : "wal", path, &len);
    if (bytes == NULL || len == 0)
        return;
    for (int tries = 0; tries < 50; tries++) { /* most of a file is zeros that nobody reads */
        at = world_chance(n->world, len);
        if (bytes[at] != 0)
            break;
    }
    flip(n, path, at);
    may_have_lost_entries(n); /* a newest batch that has rotted passes for a torn one */
}

/* The node sees this loss by itself, so other faults need not wait. */
static void lose_file(struct node *n)
{
    const struct wal *wal = n->host->replica->wal;
    uint64_t which = world_chance(n->world, 3);
    char path[PATH_BYTES] = WAL__BASE_PATH;

    if (which == 0) {
        (void)snprintf(path, sizeof(path), WAL__VOTE_PATH);
        n->seen.kept.vote_term = n->seen.kept.vote = 0;
    } else if (which == 1 && wal->segments_count > 0 && list_is_empty(&wal->jobs)) {
        wal__segment_path(path, &wal->segments[world_chance(n->world, wal->segments_count)].super);
    }
    node_end(n, END_KILL, FS_MEM_KEEP_ALL, START_US);
    (void)n->host->fs->ops->remove(n->host->fs, path);
    n->has_rot = true;
    may_have_lost_entries(n);
}

/* --- entries that rot on many nodes at once --- */

static bool has_other_copy(const struct world *w, raft_index index)
{
    return w->rotted[index % ROTTED_MAX] < index && index > w->lost_until;
}

/* Where the log would end after a power cut, if this byte had rotted. */
static raft_index end_with_rot(const struct node *n, const char *path, size_t at)
{
    struct fs *left = fs_mem_crash(n->host->fs, FS_MEM_LOSE_ALL, 1);
    struct wal_recovery found = {0};
    struct buf report = {0};
    raft_index last;

    fs_mem_rot(left, path, at, 1);
    (void)wal_check(left, &n->host->replica->wal->config.identity, false, &report, &found);
    last = found.last_index;
    wal_recovery_fini(&found);
    buf_fini(&report);
    left->ops->free(left);
    return last;
}

/* Rot in the newest batch passes for a torn write, and all of that batch is cut off.  So it counts as rot of each
 * of these entries.  False: one of them may have no other copy. */
static bool note_torn_off(struct node *n, const char *path, size_t at)
{
    raft_index first = end_with_rot(n, path, at) + 1, last = core_of(n)->durable;

    for (raft_index i = first; i <= last; i++) {
        if (!has_other_copy(n->world, i))
            return false;
    }
    for (raft_index i = first; i <= last; i++)
        n->world->rotted[i % ROTTED_MAX] = i;
    return true;
}

static bool rot_payload(struct node *n, raft_index index)
{
    const struct wal__segment *s = segment_of(n, index);
    uint8_t header[WAL__RECORD_HEADER];
    char path[WAL__PATH_MAX];
    struct wal__record record;
    size_t at;

    if (s == NULL)
        return false;
    wal__segment_path(path, &s->super);
    at = (size_t)s->offsets[index - s->first] * 8;
    if (!fs_mem_read_synced(n->host->fs, path, at, header, sizeof(header)) ||
        !wal__record_decode(header, s->super.salt, at, &record) || record.type != RAFT_ENTRY_DATA)
        return false;
    at += WAL__RECORD_HEADER + world_chance(n->world, record.data_len);
    if (!note_torn_off(n, path, at))
        return false;
    flip(n, path, at);
    return true;
}

/* A node that does not know what it has lost cannot say that it never had an entry.  If the only copy rots then,
 * the cluster is right to wait for an operator. */
static raft_index last_that_may_rot(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        struct node *n = w->nodes[i];

        n->has_lost = n->has_lost && n->is_there &&
                      (!node_is_up(n) || core_of(n)->hard.lost_term != 0 ||
                       core_of(n)->hard_durable.lost_term != 0);
        if (n->has_lost)
            return ledger_committed(w);
    }
    return UINT64_MAX;
}

/* At any time and on any node, but each index on one node only: then a committed entry has another copy.  The
 * newest entries are the likeliest, because it is open what becomes of them. */
static void rot_entries(struct node *n)
{
    struct world *w = n->world;
    const struct raft *r = core_of(n);

    for (uint64_t left = 1 + world_chance(w, 6); left > 0 && r->durable > r->tail.base; left--) {
        raft_index index =
            r->durable - (world_chance(w, r->durable - r->tail.base) >> world_chance(w, 6));
        raft_index *rotted = &w->rotted[index % ROTTED_MAX];

        if (has_other_copy(w, index) && index <= last_that_may_rot(w) && rot_payload(n, index) &&
            *rotted < index)
            *rotted = index;
    }
    if (world_chance(w, 3) != 0)
        node_end(n, END_KILL, FS_MEM_KEEP_ALL, (uint64_t)START_US << world_chance(w, 8));
}

/* An entry that has rotted may have its last copy on the node that is about to lose something. */
static bool have_all_applied_what_rotted(const struct world *w)
{
    raft_index newest = 0;

    for (uint32_t i = 0; i < ROTTED_MAX; i++)
        newest = w->rotted[i] > newest ? w->rotted[i] : newest;
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->nodes[i]->is_there &&
            (core_of(w->nodes[i])->applied < newest || core_of(w->nodes[i])->durable < newest))
            return false;
    }
    return true;
}

static void lose(struct node *n, enum plan_verb verb)
{
    if (core_of(n)->tail.last > n->world->lost_until)
        n->world->lost_until = core_of(n)->tail.last;
    n->has_lost = true;
    if (verb == PLAN_PUT_BACK)
        put_back(n);
    else if (verb == PLAN_DIVERGE)
        diverge(n);
    else if (verb == PLAN_ROT)
        rot(n);
    else if (verb == PLAN_ROT_SNAPSHOTS)
        rot_snapshots(n);
    else if (verb == PLAN_LOSE_FILE)
        lose_file(n);
    else
        lose_storage(n);
}

void losses_carry_out(struct node *n, enum plan_verb verb)
{
    if (verb == PLAN_SAVE)
        save(n);
    else if (verb == PLAN_ROT_HISTORY)
        undo_log_rot(n);
    else if (verb == PLAN_ROT_ENTRY)
        rot_entries(n);
    else if (members_are_calm(n->world) && are_all_well(n->world, true) &&
             have_all_applied_what_rotted(n->world))
        lose(n, verb);
    else
        world_note(n->world, n->number, "may not lose anything now", (uint64_t)verb, 0);
}

/* The only copy of an entry has rotted, and later a power cut has torn the logs of so many others that a majority
 * may have had it.  No node can know that it was never committed. */
bool losses_need_operator(const struct world *w)
{
    uint32_t voters = past_members_now(w).voters, holders = 0, unsure = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        const struct replica *r = w->nodes[i]->host->replica;

        if (r == NULL || (voters >> i & 1) == 0)
            continue;
        if (wal_hole_from(r->wal, ledger_committed(w) + 1) != 0)
            holders++;
        else if (r->raft->hard.lost_term != 0)
            unsure++;
    }
    return holders > 0 && unsure > 0 &&
           2 * (holders + unsure) > (uint32_t)__builtin_popcount(voters);
}

void losses_free(struct node *n)
{
    drop_copy(n);
}
