/* What must hold in every node after each of its turns, and between them: the invariants of Raft.  It reads the
 * core's own state, which is the only way to see it a million times in a second. */
#include "world.h"

#include <stdlib.h>

#include "base/mem.h"
#include "history/reader.h"
#include "raft/core.h"
#include "replica/client/state.h"
#include "wal/internal.h"

#define U(x) ((unsigned long long)(x))

enum { RECOVERY_EVENTS = 500 };

const struct raft *core_of(const struct node *n)
{
    return n->host->replica->raft;
}

const struct wal__segment *segment_of(const struct node *n, raft_index index)
{
    const struct wal *wal = n->host->replica->wal;

    for (uint32_t i = wal->segments_count; i > 0; i--) {
        const struct wal__segment *s = &wal->segments[i - 1];

        if (index >= s->first && index < s->first + s->count)
            return s;
    }
    return NULL;
}

/* --- leaders --- */

static void check_leader(struct node *n, const struct raft *r)
{
    struct world *w = n->world;
    raft_index committed = ledger_committed(w);

    past_leader(n, r->hard.term);
    /* Votes that were long on their way may elect it after a later leader has committed more. */
    if (ledger_term(w, committed) <= r->hard.term && committed > r->tail.base &&
        raft__tail_term(&r->tail, committed) != ledger_term(w, committed))
        world_fail(w, n->number, "I-4: the leader of term %llu lacks committed entry %llu",
                   U(r->hard.term), U(committed));
    w->totals.elections++;
    world_note(w, n->number, "leads", r->hard.term, r->tail.last);
}

static void check_role(struct node *n, const struct raft *r)
{
    struct seen *seen = &n->seen;
    bool led = seen->role == RAFT_LEADER && seen->term == r->hard.term;

    if (r->hard.term < seen->term)
        world_fail(n->world, n->number, "I-8: term %llu after %llu", U(r->hard.term),
                   U(seen->term));
    if (r->role == RAFT_LEADER && !led)
        check_leader(n, r);
    if (r->role == RAFT_LEADER && led &&
        (r->tail.last < seen->last ||
         (seen->last > r->tail.base && raft__tail_term(&r->tail, seen->last) != seen->last_term)))
        world_fail(n->world, n->number, "I-2: a leader changed its own log at %llu", U(seen->last));
    seen->term = r->hard.term;
    seen->role = r->role;
    seen->last = r->tail.last;
    seen->last_term = raft__tail_last_term(&r->tail);
}

/* --- the log --- */

static void check_entries(struct node *n, const struct raft *r)
{
    const struct seen *seen = &n->seen;
    bool was_cut = raft__tail_term(&r->tail, seen->last) != seen->last_term;
    raft_index i = (was_cut ? seen->commit : seen->last) + 1;

    for (i = i > r->tail.ring_first ? i : r->tail.ring_first; i <= r->tail.last; i++)
        past_entry(n, raft__tail_at(&r->tail, i), raft__tail_term(&r->tail, i - 1));
}

static int is_snapshot_from(void *ctx, const char *name)
{
    char *end;

    return strtoull(name, &end, 16) >= *(raft_index *)ctx && *end == '-';
}

static void check_cut(struct node *n, const struct raft *r)
{
    struct fs *fs = n->host->fs;

    if (r->tail.base == n->seen.base)
        return;
    n->seen.base = r->tail.base;
    if (n->host->synced->index < r->tail.base &&
        fs->ops->list(fs, "snap", is_snapshot_from, &n->seen.base) == 0)
        world_fail(
            n->world, n->number,
            "D3-15: the log is cut up to %llu, which neither a snapshot nor the synced storage has",
            U(r->tail.base));
}

/* --- commits --- */

/* Of a node that runs, or of what its disk has. */
static bool is_durable_at(const struct node *n, raft_index index, raft_term term)
{
    if (index <= n->seen.kept.acked || index <= n->seen.kept.had)
        return true; /* if it has lost it since, its leader may not know */
    return node_is_up(n) && core_of(n)->durable >= index &&
           (core_of(n)->tail.base >= index || raft__tail_term(&core_of(n)->tail, index) == term);
}

/* A count of its own, so that an error in the core's arithmetic shows. */
static bool is_on_quorum(struct world *w, const struct raft_members *members, raft_index index,
                         raft_term term, uint8_t half)
{
    uint32_t have = 0, all = 0;

    for (uint32_t i = 0; i < members->count; i++) {
        if ((members->member[i].flags & half) == 0)
            continue;
        all++;
        have += members->member[i].id <= w->count &&
                is_durable_at(w->nodes[members->member[i].id - 1], index, term);
    }
    return all == 0 || have * 2 > all;
}

/* In the same turn, after it was committed, the members may have changed. */
static bool is_rightly_committed(struct world *w, const struct raft *r)
{
    for (uint32_t i = r->confs_count; i > 0 && i + 2 > r->confs_count; i--) {
        const struct raft_members *members = r->confs[i - 1].members;

        if (is_on_quorum(w, members, r->commit, r->hard.term, RAFT_MEMBER_VOTER) &&
            is_on_quorum(w, members, r->commit, r->hard.term, RAFT_MEMBER_OUTGOING))
            return true;
    }
    return false;
}

void check_commit(struct node *n)
{
    const struct raft *r = core_of(n);
    struct world *w = n->world;
    struct seen *seen = &n->seen;
    raft_index from = seen->commit > r->tail.base ? seen->commit : r->tail.base;

    if (r->commit < seen->commit)
        world_fail(w, n->number, "I-9: commit %llu after %llu", U(r->commit), U(seen->commit));
    if (r->commit == seen->commit)
        return;
    if (r->role == RAFT_LEADER && r->commit > ledger_committed(w) && !is_rightly_committed(w, r)) {
        check_tell(w);
        world_fail(w, n->number, "I-6: entry %llu is committed and not on the disks of a majority",
                   U(r->commit));
    }
    for (uint32_t i = 1; i < r->confs_count; i++) {
        if (r->confs[i].index > ledger_committed(w) && r->confs[i].index <= r->commit)
            past_members(n, raft__conf_at(r, r->confs[i].index)->members);
    }
    for (raft_index i = from + 1; i <= r->commit; i++)
        ledger_commit(w, n->number, i, raft__tail_term(&r->tail, i));
    seen->commit = r->commit;
}

static void check_order(struct node *n, const struct raft *r)
{
    struct world *w = n->world;

    if (r->applied < n->seen.applied)
        world_fail(w, n->number, "I-10: applied %llu after %llu", U(r->applied),
                   U(n->seen.applied));
    n->seen.applied = r->applied;
    if (r->applied > r->commit || r->commit > r->tail.last || r->durable > r->tail.last)
        world_fail(w, n->number, "I-12: applied %llu, commit %llu, durable %llu, last %llu",
                   U(r->applied), U(r->commit), U(r->durable), U(r->tail.last));
    if (r->confs_count > 2 && r->confs[r->confs_count - 2].index > ledger_committed(w))
        world_fail(w, n->number, "I-15: the log has two changes of members that are not committed");
    if (r->reads_count > r->config.reads_max ||
        r->uncommitted_bytes > r->config.uncommitted_bytes_max + (1 << 20) ||
        n->host->replica->client->writes_count > n->host->replica->config.requests_pending_max)
        world_fail(w, n->number, "I-16: more waits than may");
}

/* What people and probes are shown, now and then. */
static void check_view(struct node *n, const struct raft *r)
{
    struct node_view view;

    replica_node_view(n->host->replica, &view);
    if (view.term > r->hard.term || view.commit_index > r->commit ||
        view.applied_index > n->host->store->index)
        world_fail(n->world, n->number, "I-12: the view is ahead of the node");
}

/* --- the disk --- */

/* A leak has no limit, so a generous one finds it. */
static void check_files(struct node *n)
{
    unsigned open = fs_mem_open_files(n->host->fs);

    if (open > 8 + core_of(n)->peers_count + (n->host->has_service ? HISTORY_READER_FILES : 0))
        world_fail(n->world, n->number, "D3-20: %u files are open", open);
}

/* What a new leader replaces may go, though it was confirmed to an older one. */
static raft_index must_have(const struct node *n)
{
    raft_index committed = ledger_committed(n->world);
    raft_index index = n->seen.kept.acked < committed ? n->seen.kept.acked : committed;

    /* What was committed in a later term is not what this node has confirmed at that index. */
    while (index > 0 && ledger_term(n->world, index) > n->seen.kept.acked_term &&
           n->seen.kept.acked_term != 0)
        index--;
    return index;
}

static bool has_synced_header(struct node *n, const struct wal__segment *s, size_t at,
                              struct wal__record *record_out)
{
    uint8_t header[WAL__RECORD_HEADER];

    return fs_mem_read_synced(n->host->fs, n->seen.segment_path, at, header, sizeof(header)) &&
           wal__record_decode(header, s->super.salt, at, record_out);
}

/* A torn write may leave only the header's copy, which is enough for a start and for reads. */
static bool has_synced_copy(struct node *n, const struct wal__segment *s, size_t at,
                            struct wal__record *record_out)
{
    for (size_t slot = 0; !s->is_own && slot < wal__slots(s->super.file_bytes); slot++) {
        if (has_synced_header(n, s, WAL__ZONE_OFFSET + slot * WAL__RECORD_HEADER, record_out) &&
            (size_t)record_out->data_offset * 8 == at)
            return true;
    }
    return false;
}

static bool is_synced_in(struct node *n, const struct wal__segment *s, raft_index index)
{
    size_t at = (size_t)s->offsets[index - s->first] * 8;
    uint8_t *payload;
    char *path = n->seen.segment_path;
    struct wal__record record;
    bool is_whole;

    if (n->seen.segment_seq != s->super.seq)
        wal__segment_path(path, &s->super);
    n->seen.segment_seq = s->super.seq;
    if (!has_synced_header(n, s, at, &record) && !has_synced_copy(n, s, at, &record))
        return false;
    payload = xmalloc(record.data_len);
    is_whole =
        fs_mem_read_synced(n->host->fs, path, at + WAL__RECORD_HEADER, payload, record.data_len) &&
        record.data_sum == wal__payload_sum(payload, record.data_len, index,
                                            raft__tail_term(&core_of(n)->tail, index),
                                            s->super.salt);
    free(payload);
    return is_whole;
}

/* I-6 and I-13 take the word of the core for what is durable.  Here that word is held against the disk. */
static void check_synced_entries(struct node *n, const struct raft *r)
{
    for (raft_index i = r->durable; i > n->seen.durable && i > r->tail.base; i--) {
        const struct wal__segment *s = segment_of(n, i);

        if (s == NULL || !is_synced_in(n, s, i))
            world_fail(n->world, n->number,
                       "I-20: entry %llu counts as durable, and a power cut would lose it", U(i));
    }
    n->seen.durable = r->durable;
}

static void check_synced_vote(struct node *n, const struct raft_hard_state *hard)
{
    struct fs *left = fs_mem_crash(n->host->fs, FS_MEM_LOSE_ALL, 1);
    struct wal__vote found = {0};
    struct dkv_error err;

    if (wal__vote_open(left, &n->host->replica->wal->config.identity, false, false, &found, &err) !=
            DKV_OK ||
        found.hard.term < hard->term ||
        (found.hard.term == hard->term && hard->vote != 0 && found.hard.vote != hard->vote))
        world_fail(n->world, n->number,
                   "I-20: term %llu and its vote count as durable, and a power cut would lose them",
                   U(hard->term));
    wal__vote_close(&found);
    left->ops->free(left);
    n->seen.hard_durable = *hard;
}

/* If the power failed now: a start would find all that was said to be on the disk. */
static void check_recovery(struct node *n, const struct raft *r)
{
    struct world *w = n->world;
    struct fs *left = fs_mem_crash(
        n->host->fs, (enum fs_mem_crash_mode)(w->turns % FS_MEM_CRASH_MODES), w->events);
    struct wal_recovery found = {0};
    struct buf report = {0};

    if (wal_check(left, &n->host->replica->wal->config.identity, false, &report, &found) !=
            DKV_OK ||
        found.holes_count > 0 || found.cut[0] != '\0' || found.has_lost_vote)
        world_fail(w, n->number, "D3-22: a start after a power cut would find damage: %.*s",
                   (int)report.len, (const char *)report.data);
    if (r->hard.lost_term == 0 &&
        (found.last_index < must_have(n) || found.hard.term < n->seen.kept.vote_term ||
         (found.hard.term == n->seen.kept.vote_term && found.hard.vote != n->seen.kept.vote)))
        world_fail(w, n->number,
                   "I-20: after a power cut the log would end at %llu, and %llu was confirmed; "
                   "or a vote of term %llu would be forgotten",
                   U(found.last_index), U(must_have(n)), U(n->seen.kept.vote_term));
    wal_recovery_fini(&found);
    buf_fini(&report);
    left->ops->free(left);
}

/* A sample that is due waits for a disk that has changed.  It draws no random number of the world, so checks
 * do not change the course of a plan. */
static void check_disk(struct node *n, const struct raft *r)
{
    struct world *w = n->world;
    struct seen *seen = &n->seen;

    check_cut(n, r);
    check_synced_entries(n, r);
    if (r->hard_durable.term != seen->hard_durable.term ||
        r->hard_durable.vote != seen->hard_durable.vote)
        check_synced_vote(n, &r->hard_durable);
    if (w->events < w->recovery_event || n->has_rot || w->plan->settings.bug != 0 ||
        fs_mem_ops(n->host->fs) == seen->disk_ops)
        return;
    w->recovery_event = w->events + RECOVERY_EVENTS;
    seen->disk_ops = fs_mem_ops(n->host->fs);
    check_recovery(n, r);
}

void check_turn(struct node *n)
{
    const struct raft *r = core_of(n);

    if (!world_checks(n->world, CHECK_HISTORY))
        return;
    check_entries(n, r);
    check_role(n, r);
    check_commit(n);
    check_order(n, r);
    check_files(n);
    if (++n->world->turns % 1021 == 0)
        check_view(n, r);
    if (world_checks(n->world, CHECK_DISKS))
        check_disk(n, r);
}

/* --- promises --- */

static void check_append_reply(struct node *n, const struct raft *r, raft_index index)
{
    if (index > r->durable)
        world_fail(n->world, n->number, "I-13: confirms entry %llu, and %llu is on the disk",
                   U(index), U(r->durable));
    if (wal_hole_until(n->host->replica->wal, index) > ledger_committed(n->world))
        world_fail(n->world, n->number, "R-D5: confirms entry %llu, and one up to there is damaged",
                   U(index));
    n->seen.kept.acked = index;
    n->seen.kept.acked_term = raft__tail_term(&r->tail, index);
}

static void check_vote(struct node *n, const struct raft *r, uint32_t to, raft_term term)
{
    if (term == r->hard.term && (r->hard_durable.term != term || r->hard_durable.vote != to + 1))
        world_fail(n->world, n->number, "I-13: gives a vote that is not on the disk");
    if (n->seen.kept.vote_term == term && n->seen.kept.vote != to + 1)
        world_fail(n->world, n->number, "I-11: votes for two in term %llu", U(term));
    n->seen.kept.vote_term = term;
    n->seen.kept.vote = to + 1;
}

/* A vote that counts in full. */
static void check_full_vote(struct node *n, const struct raft *r, uint32_t to, raft_term term)
{
    const struct seen *candidate = &n->world->nodes[to]->seen;

    if (candidate->role == RAFT_CANDIDATE && candidate->term == term &&
        (candidate->last_term < r->hard.lost_term ||
         (candidate->last_term == r->hard.lost_term && candidate->last < r->hard.lost_index)))
        world_fail(n->world, n->number,
                   "D3-19: votes for a log that may lack what it has lost itself");
}

/* A peer that says nothing gets one window of entries, and then one try for each heartbeat at most. */
static void check_append(struct node *n, uint32_t to, const struct buf *payload)
{
    enum { EMPTY_BYTES = 46 };
    struct world *w = n->world;
    const struct replica_config *c = &n->host->replica->config;
    struct link *link = &w->links[n->number][to];

    link->appends += payload->len > EMPTY_BYTES;
    if (link->appends > c->messages_in_flight + 1 + (w->now_us - link->heard_us) / c->heartbeat_us)
        world_fail(w, n->number, "I-18: %llu messages with entries to n%u, without an answer",
                   U(link->appends), to + 1);
}

static void check_message(struct node *n, uint32_t to, const struct buf *payload)
{
    const struct raft *r = core_of(n);
    uint8_t type = payload->data[0], flags = payload->data[1];
    raft_term term = get_u64(payload->data + 2);

    switch (type) {
    case RAFT_MSG_APPEND_REPLY:
        if ((flags & RAFT_REJECT) == 0)
            check_append_reply(n, r, get_u64(payload->data + 10));
        break;
    case RAFT_MSG_VOTE_REPLY:
        if ((flags & RAFT_REJECT) == 0)
            check_vote(n, r, to, term);
        if ((flags & (RAFT_REJECT | RAFT_PARTIAL)) == 0)
            check_full_vote(n, r, to, term);
        break;
    case RAFT_MSG_VOTE:
    case RAFT_MSG_APPEND:
        if (r->hard_durable.term < term)
            world_fail(n->world, n->number, "I-14: sends in term %llu, which is not on the disk",
                       U(term));
        if (type == RAFT_MSG_APPEND)
            check_append(n, to, payload);
        break;
    default:
        break;
    }
}

static void check_entry_answer(struct node *n, const struct buf *payload)
{
    raft_index index = get_u64(payload->data);
    raft_term term = get_u64(payload->data + 8);
    const struct raft *r = core_of(n);

    if (payload->data[16] == REPAIR_ABSENT &&
        (raft__tail_term(&r->tail, index) == term ||
         (term <= r->hard.lost_term && index <= r->hard.lost_index)))
        world_fail(n->world, n->number,
                   "D3-18: says that it lacks entry %llu, which it has or may have had", U(index));
}

void check_frame(struct node *n, uint32_t to, enum frame_type type, const struct buf *payload)
{
    if (type == FRAME_RAFT && world_checks(n->world, CHECK_HISTORY))
        check_message(n, to, payload);
    if (type == FRAME_ENTRY)
        check_entry_answer(n, payload);
}

void check_read(struct node *n, raft_index since)
{
    if (n->host->store->index < since && world_checks(n->world, CHECK_HISTORY))
        world_fail(n->world, n->number,
                   "I-19: a read sees what was so at entry %llu, and %llu was applied before "
                   "it was asked",
                   U(n->host->store->index), U(since));
}

/* What it said before the crash is still so. */
static void check_promises(struct node *n, const struct raft *r)
{
    const struct seen *seen = &n->seen;
    raft_index acked = must_have(n);

    if (r->hard.term < seen->kept.vote_term ||
        (r->hard.term == seen->kept.vote_term && r->hard.vote != seen->kept.vote))
        world_fail(n->world, n->number, "I-11: a start forgets the vote of term %llu",
                   U(seen->kept.vote_term));
    if (!n->has_rot && (r->hard.cut_index != 0 || wal_holes_count(n->host->replica->wal) > 0))
        world_fail(n->world, n->number, "D3-22: a start takes a crash for damage");
    if (r->tail.last < acked && r->hard.lost_term == 0)
        world_fail(n->world, n->number,
                   "I-13: after a start the log ends at %llu, and %llu was confirmed",
                   U(r->tail.last), U(acked));
}

void check_start(struct node *n)
{
    const struct raft *r = core_of(n);
    struct seen *seen = &n->seen;

    if (world_checks(n->world, CHECK_DISKS))
        check_promises(n, r);
    seen->term = r->hard.term;
    seen->role = r->role;
    seen->last = r->tail.last;
    seen->last_term = raft__tail_last_term(&r->tail);
    seen->commit = r->commit;
    seen->applied = r->applied;
    seen->base = wal_is_resetting(n->host->replica->wal)
                     ? 0
                     : r->tail.base;             /* A start may cut the log too. */
    seen->durable = n->has_rot ? r->durable : 0; /* A start must sync what it has found. */
    seen->hard_durable = (struct raft_hard_state){0};
    seen->segment_seq = 0;
    if (world_checks(n->world, CHECK_DISKS))
        check_synced_entries(n, r);
}

/* --- the end --- */

bool check_is_settled(struct world *w)
{
    uint32_t leaders = 0;
    raft_term term = 0;

    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];

        if (!n->is_there)
            continue;
        if (!node_is_up(n) || n->host->store->index != ledger_committed(w) ||
            core_of(n)->hard.lost_term != 0 || wal_holes_count(n->host->replica->wal) > 0 ||
            (term != 0 && core_of(n)->hard.term != term))
            return false;
        term = core_of(n)->hard.term;
        leaders += core_of(n)->role == RAFT_LEADER;
    }
    return leaders == 1;
}

void check_tell(struct world *w)
{
    printf("clients are %s, changes of members %s, %llu is committed\n",
           w->clients == NULL || clients_are_quiet(w) ? "quiet" : "waiting",
           members_are_calm(w) ? "over" : "open", U(ledger_committed(w)));
    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];

        printf("n%u: %s", i + 1,
               !n->is_there    ? "is no member"
               : node_is_up(n) ? "runs"
                               : "is down");
        if (node_is_up(n)) {
            const struct raft *r = core_of(n);

            printf(", role %u in term %llu, log %llu to %llu, durable %llu, applied %llu, members",
                   (unsigned)r->role, U(r->hard.term), U(r->tail.base), U(r->tail.last),
                   U(r->durable), U(n->host->store->index));
            for (uint32_t k = 0; k < raft__members(r)->count; k++)
                printf(" n%llu%s", U(raft__members(r)->member[k].id),
                       (raft__members(r)->member[k].flags & RAFT_MEMBER_VOTER) != 0 ? "" : "+");
        }
        printf("\n");
    }
}
