/* How long the file of a restore is kept.
 *
 * A node cannot tell from a file whether its entry will come. But the leader proposes only while
 * the coordinator keeps confirming the holders. So a file expires when nobody has asked about it
 * for long, and the node has then applied all of the log that it shares with a leader. */
#include "replica/backup/state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

#define UNUSED_US SECONDS(120)

struct backup_staged *staged__find(struct replica *r, uint64_t id)
{
    for (size_t i = 0; i < STAGED_MAX; i++) {
        if (r->backup->staged[i].id == id)
            return &r->backup->staged[i];
    }
    return NULL;
}

static int note_file(void *ctx, const char *name)
{
    struct replica *r = ctx;
    struct backup_staged *slot = staged__find(r, 0);
    char *suffix;
    uint64_t number = strtoull(name, &suffix, 16);

    r->backup->has_met_restore = true;
    if (strcmp(suffix, ".staged") == 0 && slot != NULL)
        *slot = (struct backup_staged){.id = number, .used_us = r->now_us};
    else if (strcmp(suffix, ".applied") == 0 && number > r->backup->applied)
        r->backup->applied = number;
    return 0;
}

void staged__recover(struct replica *r)
{
    struct fs *fs = r->env->fs;

    if (fs->ops->list(fs, STAGE_DIR, note_file, r) != DKV_OK)
        return;
    (void)fs->ops->remove(fs, STAGE_TMP);
    /* A killed process may have left a name that is not durable, and this node will vouch for it. */
    (void)fs->ops->sync_dir(fs, STAGE_DIR);
}

const struct backup_outcome *staged__outcome(const struct replica *r, uint64_t id)
{
    dkv_assert(id != 0);
    for (size_t i = 0; i < ENDED_MAX; i++) {
        if (r->backup->ended[i].id == id)
            return &r->backup->ended[i];
    }
    return NULL;
}

void staged__end(struct replica *r, uint64_t id, int status, const char *why)
{
    struct backup_state *b = r->backup;
    struct backup_staged *slot = staged__find(r, id);
    struct backup_outcome *outcome;

    if (slot != NULL)
        slot->is_dropped = true;
    if (b->stage.id == id)
        b->stage.is_unwanted = true;
    r->needs_turn = true;
    if (staged__outcome(r, id) != NULL)
        return;
    outcome = &b->ended[b->ended_count++ % ENDED_MAX];
    *outcome = (struct backup_outcome){.id = id, .status = status};
    (void)snprintf(outcome->why, sizeof(outcome->why), "%.299s", why);
}

static void sweep(struct replica_job *job)
{
    const struct backup_sweeper *s = container_of(job, struct backup_sweeper, job);
    struct fs *fs = job->replica->env->fs;

    (void)fs->ops->remove(fs, s->path);
}

static bool has_expired(struct replica *r, struct backup_staged *slot)
{
    SCRATCH struct raft_status status;

    if (r->now_us < slot->used_us + UNUSED_US) {
        slot->expires_at = 0;
        return false;
    }
    if (slot->expires_at == 0 && r->leader != 0 && r->state.term == r->term) {
        raft_status(r->raft, &status);
        slot->expires_at = status.last;
    }
    return slot->expires_at != 0 && r->state.index >= slot->expires_at;
}

void staged__turn(struct replica *r)
{
    struct backup_state *b = r->backup;

    if (b->sweeper.job.is_busy || backup__blocks_writes(r))
        return;
    for (size_t i = 0; i < STAGED_MAX; i++) {
        struct backup_staged *slot = &b->staged[i];

        if (slot->id == 0 || (!slot->is_dropped && !has_expired(r, slot)))
            continue;
        folder__staged_path(slot->id, b->sweeper.path);
        slot->id = 0;
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &b->sweeper.job, sweep, NULL);
        return;
    }
    if (b->applied != 0 && r->state.index > b->applied && raft_term_at(r->raft, b->applied) == 0) {
        folder__applied_path(b->applied, b->sweeper.path);
        b->applied = 0;
        replica__submit(r, ENV_QUEUE_SNAPSHOTS, &b->sweeper.job, sweep, NULL);
    }
}
