/* From what is on disk to a replica that runs, and back. */
#include "replica/loop.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"
#include "history/disk/disk.h"
#include "replica/apply.h"
#include "replica/client/api.h"
#include "replica/identity/api.h"
#include "replica/lease/api.h"
#include "replica/log.h"
#include "replica/members/api.h"
#include "replica/repair/api.h"
#include "replica/snapshot/api.h"
#include "replica/status/api.h"
#include "replica/time/api.h"
#include "replica/wire.h"

/* An operator has said so, and it has not begun yet.  It waits for the storage, which may have more than the log. */
static bool begins_alone(const struct replica_config *config, const struct wal_recovery *recovery)
{
    return !config->storage_is_away &&
           config->alone_term > wal_recovery_term(recovery, recovery->last_index);
}

static bool has_company(const struct replica *r)
{
    return !replica__is_alone(&r->config) && !r->begins_alone;
}

/* --- the log and the storage must meet --- */

static int restore_file(struct replica *r, const struct snapshot_file *file,
                        replica_restore_fn *restore, struct dkv_error *err)
{
    struct kv_state state = r->state;
    char path[SNAPSHOT_PATH_MAX] = "";
    int status;

    if (file->index != 0)
        snapshot__path(path, file);
    status = restore(r->config.ctx, path, &state, err);
    if (status == DKV_OK)
        apply__content_replaced(r, &state);
    return status;
}

static int restore_storage(struct replica *r, const struct wal_recovery *recovery,
                           replica_restore_fn *restore, struct dkv_error *err)
{
    struct snapshot_found found = {.older = 0};
    struct snapshot_file file;
    int status = DKV_OK;

    if (!r->config.is_volatile)
        status = snapshot__find(r->env->fs, recovery, &found, err);
    if (status != DKV_OK)
        return status;
    if (found.damaged[0] != '\0')
        log_error("snapshot", "snapshot.damaged", "a snapshot file is corrupted and is not used",
                  LOG_STR("err", found.damage.text), LOG_END);
    file = found.newest;
    snapshot__start_with(r, &file);
    snapshot__note_startable(r, found.older);
    snapshot__note_startable(r, file.index);
    if (r->config.storage_is_away) {
        r->lacks_content = true;
        return DKV_OK;
    }
    if (r->state.index >= recovery->base_index && r->state.index >= file.index)
        return DKV_OK;
    /* An empty storage begins with the snapshot: it may replace what this log has led to. */
    if (r->state.index >= recovery->base_index && r->config.storage_is_durable &&
        r->state.index != 0)
        return DKV_OK; /* the log brings it up */
    if (file.index == 0 && has_company(r)) {
        replica__lose_content(r, r->state.index, recovery->base_index);
        return DKV_OK;
    }
    if (file.index == 0) {
        /* The tools cannot read every storage, and this one may have been set aside. */
        snapshot__write_note(r->env->fs, SNAPSHOT_CORRUPTION_NOTE);
        return dkv_error_set(
            err, DKV_ECORRUPT,
            "the storage ends at entry %llu, the log begins after %llu, "
            "and %s%s: the data is incomplete.  Put back the %s of this log%s",
            (unsigned long long)r->state.index, (unsigned long long)recovery->base_index,
            found.damaged[0] == '\0' ? "there is no snapshot in between" : found.damaged,
            found.damaged[0] == '\0' ? "" : ", the snapshot that could help, is corrupted",
            r->config.storage_is_durable ? "storage" : "snapshot",
            found.damaged[0] == '\0'
                ? ", start once with the former storage settings, or see --recover-alone"
                : "");
    }
    log_info("node", "node.restoring", "restoring storage from snapshot",
             LOG_U64("index", file.index), LOG_U64("storage_index", r->state.index), LOG_END);
    if (r->config.storage_is_durable && has_company(r)) {
        replica__rebuild_later(r, &file);
        return DKV_OK;
    }
    return restore_file(r, &file, restore, err);
}

/* A snapshot has only what is committed.  Where the log ends before it and no leader will come, it is the most
 * that is left. */
static int restore_best(struct replica *r, const struct wal_recovery *recovery,
                        replica_restore_fn *restore, struct dkv_error *err)
{
    struct snapshot_file file = {0};

    if (r->begins_alone)
        file = snapshot__find_behind(r->env->fs, recovery);
    if (file.index == 0 || file.index < r->state.index)
        return restore_storage(r, recovery, restore, err);
    snapshot__start_with(r, &file);
    snapshot__note_startable(r, file.index);
    return file.index == r->state.index ? DKV_OK : restore_file(r, &file, restore, err);
}

/* Which members are in force where the storage ends, if the log ends before.  A change of them is on the own disk
 * before it or anything behind it is applied.  But the log may also end with a change that was never committed,
 * and was replaced by what the storage has: not if both are of one leader.  A node that begins alone makes the
 * members itself. */
static bool knows_members(const struct replica *r, const struct wal_recovery *recovery)
{
    return recovery->configs_count == 0 || r->begins_alone ||
           r->state.term == wal_recovery_term(recovery, recovery->last_index);
}

/* Redis outlives the data directory, so it is ahead when an older copy of that is put back.  With no leader to
 * ask, it is the most that is left. */
static bool continues_from_storage(const struct replica *r)
{
    return r->begins_alone || (replica__is_alone(&r->config) && !r->config.storage_is_durable);
}

/* The vote is written first, because a log that is ahead of it counts as damaged. */
static int take_term_of_storage(struct replica *r, struct wal_recovery *recovery,
                                struct dkv_error *err)
{
    if (!continues_from_storage(r) || r->state.term <= recovery->hard.term)
        return DKV_OK;
    recovery->hard.term = r->state.term;
    recovery->hard.vote = r->config.self;
    return wal_write_vote(r->wal, &recovery->hard, err);
}

/* What is committed is applied before the own disk has it, so after a crash the storage may have more
 * than the log, or a later leader's entry in place of one that was never committed.  All that it has is
 * committed, and the log can begin after it.  Not in a cluster of one, whose own disk commits. */
static bool is_storage_ahead(const struct replica *r, const struct wal_recovery *recovery)
{
    raft_index last = recovery->last_index;
    raft_term term = wal_recovery_term(recovery, r->state.index < last ? r->state.index : last);

    if (!continues_from_storage(r) &&
        (replica__is_alone(&r->config) || !knows_members(r, recovery)))
        return false;
    if (r->state.term > recovery->hard.term || r->state.index <= recovery->base_index)
        return false;
    return r->state.index > last ? r->state.term >= term : r->state.term > term;
}

/* What was cut off because of damage may have changed the members, so the log cannot begin after the storage.
 * The storage stays as it is until the leader's snapshot replaces it. */
static bool is_storage_past_cut(const struct replica *r, const struct wal_recovery *recovery)
{
    return recovery->hard.cut_index != 0 && !r->begins_alone &&
           r->state.index > recovery->base_index &&
           (r->state.index > recovery->last_index ||
            r->state.term != wal_recovery_term(recovery, r->state.index));
}

/* A log that begins after the storage leaves it the only copy here of entries that this node has acknowledged.
 * What a killed process has left in a storage may not be synced, and a server such as Redis promises nothing. */
static bool make_storage_durable(struct replica *r)
{
    return r->config.storage_is_durable &&
           r->config.ops->sync_storage(r->config.ctx) >= r->state.index;
}

static void do_without_storage(struct replica *r, const char *why)
{
    log_warn("storage", "storage.ahead_of_log",
             "the storage has more than the log, and cannot take its place: the data is rebuilt, "
             "and this node answers no reads until then",
             LOG_STR("why", why), LOG_U64("storage_index", r->state.index), LOG_END);
    replica__rebuild_later(r, snapshot__newest(r)); /* without one, the leader is asked */
}

static int check_storage(struct replica *r, const struct wal_recovery *recovery,
                         struct dkv_error *err)
{
    raft_term term;

    if (replica__is_alone(&r->config) && !r->begins_alone && !r->lacks_content &&
        recovery->last_hole > r->state.index)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "the log is corrupted at entry %llu, which the storage lacks; copy "
                             "the data directory, and run dkvd --recover-alone",
                             (unsigned long long)wal_hole_from(r->wal, r->state.index + 1));
    if (is_storage_past_cut(r, recovery)) {
        repair__require_content_at(r, r->state.index);
        replica__lose_content(r, r->state.index, recovery->base_index);
        return DKV_OK;
    }
    if (is_storage_ahead(r, recovery)) {
        if (!make_storage_durable(r) && !continues_from_storage(r))
            do_without_storage(r, "it cannot be synced");
        return DKV_OK;
    }
    if (!replica__is_alone(&r->config) && !knows_members(r, recovery) &&
        r->state.term > wal_recovery_term(recovery, recovery->last_index)) {
        do_without_storage(r, "the members may have changed");
        return DKV_OK;
    }
    if (has_company(r) && r->state.term > recovery->hard.term) {
        do_without_storage(r, "the data directory is an older copy");
        return DKV_OK;
    }
    if (r->state.index <= recovery->last_index) {
        term = wal_recovery_term(recovery, r->state.index);
        if (r->state.index == 0 || r->state.term == term)
            return DKV_OK;
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "the storage's last entry, %llu, is of term %llu, and that of the log "
                             "of term %llu: the storage is another node's, or an older copy.  Put "
                             "back the one that belongs to this log",
                             (unsigned long long)r->state.index, (unsigned long long)r->state.term,
                             (unsigned long long)term);
    }
    return dkv_error_set(
        err, DKV_ECORRUPT,
        "the storage has everything up to entry %llu, but the log ends at %llu: the log "
        "was lost, or the storage belongs to another log.  Keep both, and put back the log and "
        "the storage of one backup, or run dkvd --recover-alone",
        (unsigned long long)r->state.index, (unsigned long long)recovery->last_index);
}

/* Whether the newest snapshot, or no data at all, and the log lead to what the storage has. */
static bool can_replay(const struct replica *r, const struct wal_recovery *recovery)
{
    raft_index from = snapshot__newest(r)->index;

    return !r->begins_alone && from >= recovery->base_index && from < r->state.index &&
           !is_storage_ahead(r, recovery) && recovery->hard.cut_index == 0 &&
           recovery->holes_count == 0;
}

/* A server such as Redis has each change before the history's files do.  After a crash only applying
 * the log again brings back the old values, and a gap would end all earlier history. */
static int replay_for_history(struct replica *r, const struct wal_recovery *recovery,
                              replica_restore_fn *restore, struct dkv_error *err)
{
    int status;

    if (r->config.storage_is_durable || r->config.history_disk == NULL ||
        !history_disk_is_behind(r->config.history_disk) || !can_replay(r, recovery))
        return DKV_OK;
    /* All files may have expired before a clean stop. */
    if (recovery->is_sealed && history_get_reach(r->config.history).files == 0)
        return DKV_OK;
    log_info("storage", "history.replaying",
             "replaying snapshot and log to recover the end of the history",
             LOG_U64("index", snapshot__newest(r)->index), LOG_END);
    status = restore_file(r, snapshot__newest(r), restore, err);
    if (status != DKV_ENOSPC)
        return status;
    log_warn("storage", "history.replay_failed",
             "the storage has no space for a second copy, so only other members can complete the "
             "history",
             LOG_STR("err", err->text), LOG_END);
    *err = (struct dkv_error){0};
    return DKV_OK;
}

/* --- Raft --- */

/* All of a snapshot that a start can begin with is committed. */
static raft_index found_index(const struct replica *r, const struct wal_recovery *recovery)
{
    raft_index from_file = repair__rebuild_index(r);

    if (!r->lacks_content)
        return r->state.index;
    return from_file > recovery->base_index ? from_file : recovery->base_index;
}

static int start_raft(struct replica *r, const struct wal_recovery *recovery,
                      const struct raft_members *members, const struct raft_members *forced,
                      struct dkv_error *err)
{
    const struct replica_config *c = &r->config;
    struct raft_config config = {.self = c->self,
                                 .seed = r->env->ops->random(r->env),
                                 .election_timeout_us = c->election_us,
                                 .heartbeat_us = c->heartbeat_us,
                                 .disk_stall_us = c->disk_stall_us,
                                 .msg_bytes_max = c->message_bytes_max,
                                 .inflight_msgs_max = c->messages_in_flight,
                                 .reads_max = c->requests_pending_max,
                                 .uncommitted_bytes_max = c->uncommitted_bytes_max,
                                 .inflight_bytes_max = (uint32_t)c->unacknowledged_bytes_max,
                                 .ring_bytes_max = c->log_memory_bytes,
                                 .batch_delay_us = c->batch_delay_us,
                                 .read_hedge_us = c->read_hedge_us,
                                 .lease_reads = c->lease_reads,
                                 .fast_failover = true};
    struct raft_event event = {.type = RAFT_START};
    int status;

    event.start =
        (struct raft_start){.hard = recovery->hard,
                            .snapshot_index = recovery->base_index,
                            .snapshot_term = recovery->base_term,
                            .members = members,
                            .log_prev_index = recovery->base_index,
                            .log_prev_term = recovery->base_term,
                            .runs = recovery->runs,
                            .runs_count = recovery->runs_count,
                            .last_index = recovery->last_index,
                            .applied_index = found_index(r, recovery),
                            .lacks_state = r->lacks_content,
                            .configs = recovery->configs,
                            .configs_count = recovery->configs_count,
                            .forced_members = forced,
                            .forced_cut = wal_hole_from(r->wal, found_index(r, recovery) + 1)};
    if (is_storage_ahead(r, recovery)) {
        event.start.snapshot_index = event.start.log_prev_index = r->state.index;
        event.start.snapshot_term = event.start.log_prev_term = r->state.term;
        event.start.last_index = r->state.index;
        event.start.runs_count = 0;
        event.start.configs_count = 0; /* members has the newest */
    }
    r->term = recovery->hard.term; /* Raft tells only when it changes */
    status__publish_header(r);
    r->raft = raft_new(&config);
    (void)replica__now(r);
    status = replica__step(r, &event);
    if (status != DKV_OK)
        return dkv_error_set(err, DKV_ECORRUPT, "Raft cannot start from this log (status %d)",
                             status);
    return DKV_OK;
}

static void begin_log_after_storage(struct replica *r, const struct wal_recovery *recovery)
{
    if (!is_storage_ahead(r, recovery))
        return;
    log_info("wal", "wal.behind_storage",
             "storage is ahead of the log; restarting the log after the last applied entry",
             LOG_U64("last_index", recovery->last_index), LOG_U64("storage_index", r->state.index),
             LOG_END);
    if (recovery->configs_count > 0) {
        const struct raft_entry *newest = &recovery->configs[recovery->configs_count - 1];

        wal_submit_reset(r->wal, r->state.index, r->state.term, newest->data, newest->len);
    } else {
        wal_submit_reset(r->wal, r->state.index, r->state.term, recovery->base_data,
                         recovery->base_data_len);
    }
}

/* A storage that is not durable has kept its content, and no intact snapshot could bring that back. */
static void want_file_if_none(struct replica *r)
{
    struct raft_status status;

    raft_status(r->raft, &status);
    if (!r->config.storage_is_durable && !r->lacks_content &&
        snapshot__newest(r)->index < status.compacted)
        snapshot__want_file(r);
}

/* The members that this node begins with when it begins alone, else NULL. */
static int find_forced_members(struct replica *r, const struct wal_recovery *recovery,
                               struct raft_members **forced_out, struct dkv_error *err)
{
    r->begins_alone = begins_alone(&r->config, recovery);
    if (!r->begins_alone)
        return DKV_OK;
    log_warn(
        "raft", "members.alone",
        "this node goes on without the other members, as was confirmed with dkvd --recover-alone",
        LOG_U64("last_index", recovery->last_index), LOG_END);
    *forced_out = xcalloc(1, sizeof(**forced_out));
    return replica__members_alone(r, recovery, *forced_out, err);
}

static void follow_newest_members(struct replica *r)
{
    struct raft_status status;

    raft_status(r->raft, &status);
    replica__follow_members(r, raft_members_at(r->raft, status.last));
}

/* The last entry that this node cannot apply differently from before.  One that begins alone commits
 * whatever its log has. */
static raft_index last_certain(const struct replica *r, const struct wal_recovery *recovery)
{
    raft_index last = max_u64(r->state.index, recovery->last_index);

    if (r->begins_alone)
        return r->state.index;
    if (r->config.history_disk == NULL || r->config.storage_is_durable || !has_company(r))
        return last;
    /* Once the log has grown again, a start begins with this file, and needs the history up to it. */
    return max_u64(last, snapshot__find_behind(r->env->fs, recovery).index);
}

static int recover(struct replica *r, replica_restore_fn *restore, struct dkv_error *err)
{
    struct raft_members *members = xcalloc(1, sizeof(*members)), *forced = NULL;
    struct wal_recovery recovery = {0};
    int status = replica__open_log(r, &recovery, err);

    if (status != DKV_OK)
        goto done;
    status = identity__keep_fence(r, &recovery, err);
    if (status == DKV_OK)
        status = replica__starting_members(&r->config, &recovery, members, err);
    if (status == DKV_OK)
        status = find_forced_members(r, &recovery, &forced, err);
    if (status == DKV_OK)
        status = restore_best(r, &recovery, restore, err);
    if (status == DKV_OK)
        status = take_term_of_storage(r, &recovery, err);
    if (status == DKV_OK)
        status = check_storage(r, &recovery, err);
    if (status == DKV_OK)
        status = replay_for_history(r, &recovery, restore, err);
    repair__note_shown(r, &recovery);
    client__note_start(r, recovery.is_sealed);
    identity__note_start(r, recovery.last_index);
    if (status == DKV_OK && is_storage_ahead(r, &recovery) && recovery.configs_count > 0)
        status = raft_members_decode(recovery.configs[recovery.configs_count - 1].data,
                                     recovery.configs[recovery.configs_count - 1].len, members);
    if (status == DKV_OK)
        status = start_raft(r, &recovery, members, forced, err);
    if (status == DKV_OK)
        follow_newest_members(r);
    /* A snapshot behind the end of a log that was cut may be the last copy of something. */
    if (status == DKV_OK && !r->config.is_volatile &&
        (recovery.hard.cut_index == 0 || r->begins_alone) &&
        snapshot__newest(r)->index <= recovery.last_index)
        snapshot__remove_strays(r->env->fs, &recovery);
    if (status == DKV_OK)
        begin_log_after_storage(r, &recovery);
    if (status == DKV_OK)
        NOTIFY_ADDONS(r, recover, r, last_certain(r, &recovery));
    wal_recovery_fini(&recovery);
done:
    free(forced);
    free(members);
    return status;
}

/* If the last process was killed, the newest file may have its name in the page cache only, and the log
 * is going to be cut to it. */
static int open_folder(struct fs *fs, struct dkv_error *err)
{
    int status = fs->ops->mkdir(fs, SNAPSHOT_DIR);

    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, SNAPSHOT_DIR);
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(err, status, "create the directory %s: %s",
                                            SNAPSHOT_DIR, status_text(status));
}

int replica_open(const struct replica_config *config, replica_restore_fn *restore,
                 struct replica **replica_out, struct dkv_error *err)
{
    struct replica *r = xcalloc(1, sizeof(*r));
    int status;

    r->config = *config;
    if (config->etcd_url == NULL)
        r->config.etcd_url = "";
    r->env = config->env;
    r->frames.kinds = replica__frame_kinds;
    time__open(r);
    lease__open(r);
    addons__open(r);
    apply__open(r);
    client__open(r);
    members__open(r);
    status__open(r);
    /* A late answer to an earlier run of this node must not match a request of this run. */
    r->next_request_id = r->env->ops->random(r->env) >> 1;
    identity__open(r);
    snapshots__open(r);
    repair__open(r);
    status = config->is_volatile ? DKV_OK : open_folder(r->env->fs, err);
    if (status == DKV_OK)
        status = recover(r, restore, err);
    if (status == DKV_OK) {
        if (config->hold_us != 0 && replica_is_new(r)) {
            r->held_until_us = replica__now(r) + config->hold_us;
            r->listens_until_us = r->now_us + config->listen_us;
        }
        want_file_if_none(r);
        replica__recall_damage(r);
        status__publish_readiness(r);
        *replica_out = r;
    } else {
        replica_close(&r);
    }
    return status;
}

void replica_cancel(struct replica *replica)
{
    replica->needs_cancel = false;
    replica__snapshots_stop(replica);
    replica__cancel_writes(replica);
    replica__cancel_reads(replica);
    replica__cancel_queries(replica);
    replica__cancel_changes(replica);
    NOTIFY_ADDONS(replica, cancel, replica);
}

void replica_leave_storage(struct replica *replica)
{
    replica__check_leave(replica);
    snapshot__leave_storage(replica);
    NOTIFY_ADDONS(replica, leave_storage, replica);
}

void replica_close(struct replica **replica)
{
    struct replica *r = *replica;

    if (r == NULL)
        return;
    *replica = NULL;
    replica_cancel(r);
    replica_leave_storage(r);
    snapshots__close(r);
    /* The log cancels the reads that are under way, and their callbacks use Raft and the repair room. */
    replica__close_log(r);
    NOTIFY_ADDONS(r, close, r);
    raft_free(&r->raft);
    repair__close(r);
    identity__close(r);
    status__close(r);
    members__close(r);
    client__close(r);
    apply__close(r);
    lease__close(r);
    time__close(r);
    wire_entries_fini(&r->received);
    buf_fini(&r->frame);
    free(r);
}
