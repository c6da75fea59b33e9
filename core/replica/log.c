/* The replica's log: what Raft wants written goes to the write-ahead log in the same turn, old
 * entries come back from it. */
#include "replica/log.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/site.h"
#include "replica/client/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/snapshot/folder.h"

struct log_state {
    struct raft_entry *appended; /* scratch of replica__log */
    size_t appended_cap;
    struct list fetches; /* of old entries, under way */
};

static void on_durable(void *ctx, uint64_t ticket)
{
    struct replica *r = ctx;
    struct raft_event event = {.type = RAFT_PERSISTED};

    site_pass("log.durable");
    (void)replica__now(r);
    event.ticket = ticket;
    (void)replica__step(r, &event);
}

static void on_vote(void *ctx, uint64_t ticket)
{
    struct replica *r = ctx;
    struct raft_event event = {.type = RAFT_VOTE_PERSISTED};

    (void)replica__now(r);
    event.ticket = ticket;
    (void)replica__step(r, &event);
}

static void on_reset(void *ctx)
{
    struct replica *r = ctx;

    (void)replica__now(r);
    replica__log_was_reset(r);
}

/* Any other node fetches the entries, because they may have changed the members. */
static bool find_applied(void *ctx, raft_index needed, struct wal_applied *applied_out)
{
    const struct replica *r = ctx;
    const struct replica_config *c = &r->config;
    struct snapshot_file file;

    if (c->storage_is_away || (!replica__is_alone(c) && c->alone_term == 0))
        return false;
    /* What a killed process has left in the storage may not be synced yet. */
    if (c->state.index >= needed &&
        (!c->storage_is_durable || c->ops->sync_storage(c->ctx) >= c->state.index)) {
        *applied_out = (struct wal_applied){c->state.index, c->state.term};
        return true;
    }
    file = snapshot__find_from(r->env->fs, needed);
    *applied_out = (struct wal_applied){file.index, file.term};
    return file.index != 0;
}

static void tell_losses(const struct wal_recovery *found)
{
    if (found->skipped[0] != '\0')
        log_warn("wal", "wal.skipped",
                 "a file of the log is missing or corrupted, but its entries are applied, and the "
                 "log now begins after them; look for errors of the disk",
                 LOG_STR("err", found->skipped), LOG_U64("index", found->base_index), LOG_END);
    if (found->cut[0] != '\0')
        log_error("wal", "wal.cut",
                  "the log is corrupted, and ends before the corruption until a leader has sent "
                  "the rest; look for errors of the disk",
                  LOG_STR("err", found->cut), LOG_U64("last_index", found->last_index), LOG_END);
    else if (found->tail_unknown)
        log_warn("wal", "wal.torn_end", "truncated a torn write at the end of the log",
                 LOG_U64("last_index", found->last_index),
                 LOG_U64("cut_off_index", found->torn_index), LOG_END);
    if (found->has_lost_vote)
        log_error("wal", "wal.vote_lost",
                  "the vote file is missing, corrupted or old: this node acts as a learner until a "
                  "leader has brought it up to date; look for errors of the disk",
                  LOG_END);
}

int replica__open_log(struct replica *r, struct wal_recovery *recovery_out, struct dkv_error *err)
{
    const struct replica_config *c = &r->config;
    struct wal_config config = {.env = r->env,
                                .identity = {.node_id = c->self, .incarnation = c->incarnation},
                                .segment_bytes = c->segment_bytes,
                                .first_segment_bytes = c->first_segment_bytes,
                                .spare_segments = c->spare_segments,
                                .reserve = c->spare_segments > 2 ? 2 : c->spare_segments - 1,
                                .kept_bytes_max = replica__log_files_max(c),
                                .is_volatile = c->is_volatile,
                                .is_alone = replica__is_alone(c) && c->alone_term == 0,
                                .was_used = c->has_log,
                                .storage_index = c->state.index,
                                .storage_term = c->state.term,
                                .ctx = r,
                                .find_applied = find_applied,
                                .on_durable = on_durable,
                                .on_vote = on_vote,
                                .on_reset = on_reset};
    int status;

    r->log = xcalloc(1, sizeof(*r->log));
    list_init(&r->log->fetches);
    memcpy(config.identity.cluster_id, c->cluster_id, sizeof(config.identity.cluster_id));
    status = wal_open(&config, &r->wal, recovery_out, err);
    if (status == DKV_OK)
        tell_losses(recovery_out);
    return status;
}

void replica__close_log(struct replica *r)
{
    if (r->wal != NULL)
        wal_close(&r->wal);
    if (r->log != NULL)
        free(r->log->appended);
    free(r->log);
    r->log = NULL;
}

static const struct raft_entry *appended_entries(struct replica *r, const struct raft_output *out)
{
    if (out->append_count > r->log->appended_cap) {
        r->log->appended =
            xreallocarray(r->log->appended, out->append_count, sizeof(*r->log->appended));
        r->log->appended_cap = out->append_count;
    }
    for (uint32_t i = 0; i < out->append_count; i++)
        r->log->appended[i] = *raft_entry_at(r->raft, out->append_first + i);
    return r->log->appended;
}

void replica__log(struct replica *r, const struct raft_output *out)
{
    struct wal_batch batch = {.ticket = out->ticket};

    if (out->ticket == 0)
        return;
    if (out->hard_changed)
        batch.hard = &out->hard;
    batch.truncate_from = out->truncate_from;
    batch.count = out->append_count;
    if (batch.count > 0)
        batch.entries = appended_entries(r, out);
    wal_submit(r->wal, &batch);
}

/* --- old entries, for a follower that lags or for the apply after a start --- */

struct fetch {
    struct list link;
    struct wal_read read;
    struct replica *replica;
    raft_id peer;
};

static void on_fetched(struct wal_read *read)
{
    struct fetch *f = container_of(read, struct fetch, read);
    struct replica *r = f->replica;
    struct raft_event event = {.type = RAFT_FETCHED};

    list_remove(&f->link);
    (void)replica__now(r);
    replica__note_read(r, read);
    event.fetched.peer = f->peer;
    event.fetched.first = read->first;
    event.fetched.entries = read->entries;
    event.fetched.count = read->count;
    (void)replica__step(r, &event);
    free(read->entries);
    blob_unref(read->payload);
    free(f);
}

void replica__fetch(struct replica *r, const struct raft_want_fetch *want)
{
    struct fetch *f = xcalloc(1, sizeof(*f));

    f->replica = r;
    f->peer = want->peer;
    f->read = (struct wal_read){
        .first = want->first, .last = want->last, .bytes_max = want->bytes_max, .done = on_fetched};
    list_push(&r->log->fetches, &f->link);
    wal_read(r->wal, &f->read);
}

raft_index replica__first_fetched(const struct replica *r)
{
    raft_index first = UINT64_MAX;

    FOR_EACH (fetch, f, &r->log->fetches, link) {
        first = min_u64(first, f->read.first);
    }
    return first;
}

bool replica_quiesce(struct replica *replica)
{
    return wal_quiesce(replica->wal);
}

void replica_seal(struct replica *replica)
{
    /* The seal also tells the next start that a durable storage has all that the node has shown. */
    if (!replica->is_failed && !client__may_lack_entries(replica) &&
        !(replica->config.storage_is_durable && replica__is_behind_itself(replica)))
        wal_seal(replica->wal);
}
