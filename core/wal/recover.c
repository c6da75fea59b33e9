/* What a start makes of the files of the log: which there are, whether they fit each other, and what is lost.
 *
 * Damage that neither scan.c nor skip.c can pass ends the start of a node that is alone.  For any other the log
 * ends there, and its hard state says how far it once went. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/file.h"
#include "wal/scan.h"

static int note_name(void *ctx, const char *name)
{
    wal__names *names = ctx;
    unsigned long long seq, first;
    char tail[8];

    if (strlen(name) != 37 || sscanf(name, "%16llx-%16llx.%4s", &seq, &first, tail) != 3 ||
        (strcmp(tail, "seg") != 0 && strcmp(tail, "cut") != 0))
        return 0;
    ARRAY_PUSH(names,
               (struct wal__super){.seq = seq, .first_index = first, .is_cut = tail[0] == 'c'});
    return 0;
}

static int by_seq(const void *a, const void *b)
{
    const struct wal__super *x = a, *y = b;

    return x->seq == y->seq ? y->is_cut - x->is_cut : x->seq < y->seq ? -1 : 1;
}

static int read_super(struct scan *s, uint64_t seq, struct wal__super *super_out,
                      struct dkv_error *err)
{
    const uint8_t *blocks = wal__view_at(&s->view, 0, 2 * WAL__BLOCK);
    int status = blocks == NULL ? DKV_ECORRUPT : wal__super_choose(blocks, super_out);

    s->at = 0;
    if (status == DKV_ENOTSUP)
        return dkv_error_set(err, STATUS_EFOREIGN, "%s: written by a newer dkvd; use that one",
                             s->path);
    if (status != DKV_OK)
        return wal__scan_fault(s, s->out->last_index + 1, "both superheaders are corrupted");
    if (!wal__is_same(&super_out->identity, &s->w->config.identity))
        return dkv_error_set(err, STATUS_EFOREIGN, "%s: belongs to another node or cluster",
                             s->path);
    if (super_out->seq != seq)
        return wal__scan_fault(s, s->out->last_index + 1,
                               "the file is another segment under this name");
    if (super_out->file_bytes != s->view.size)
        return wal__scan_fault(s, s->out->last_index + 1,
                               "the file has another length than it says");
    return DKV_OK;
}

static int check_predecessor(struct scan *s, const struct wal__super *super)
{
    const struct wal__segment *before = wal__last_segment(s->w);
    const char *fault = NULL;

    if (super->first_index > s->out->last_index + 1)
        fault = "entries before this segment are missing";
    else if (before != NULL && super->seq != before->super.seq + 1)
        fault = "the segment before this one is missing";
    s->is_fault_before = fault != NULL;
    return fault == NULL ? DKV_OK : wal__scan_fault(s, s->out->last_index + 1, fault);
}

static int scan_segment(struct scan *s, const wal__names *names, size_t i, struct dkv_error *err)
{
    bool is_last = i + 1 == names->count;
    struct wal__super super = names->at[i];
    int status;

    wal__segment_path(s->path, &super);
    status = wal__view_open(s->w->config.env->fs, s->path, &s->view);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "%s: %s", s->path, status_text(status));
    status = read_super(s, super.seq, &super, err);
    super.is_cut = names->at[i].is_cut;
    if (status == DKV_OK)
        status = check_predecessor(s, &super);
    if (status == DKV_OK) {
        wal__scan_begin(s, &super);
        status =
            wal__scan_records(s, is_last, is_last ? UINT64_MAX : names->at[i + 1].first_index - 1);
    }
    s->vote_gen = max_u64(s->vote_gen, super.vote_gen);
    wal__view_close(&s->view);
    return status;
}

/* --- damage --- */

/* Where the vote file is lost too, it shows only if no segment is left. */
static bool lacks_newest(const struct scan *s, const wal__names *names)
{
    uint64_t seq = s->w->vote.newest_seq;

    if (names->count > 0)
        return seq > names->at[names->count - 1].seq;
    return s->out->has_lost_vote || (seq != 0 && seq >= s->w->base_first_seq);
}

/* What the headers of a segment say that can still be read.  True if they end as a segment does: with a whole
 * batch, and an untouched block behind it. */
static bool survey_segment(struct scan *s, struct wal__super *super, struct beyond *b_out)
{
    const uint8_t *bytes = wal__view_at(&s->view, 0, 2 * WAL__BLOCK);
    uint64_t seq = super->seq;

    s->at = wal__data_offset(s->view.size);
    s->slot = 0;
    if (bytes == NULL || wal__super_choose(bytes, super) != DKV_OK)
        return false;
    *b_out = wal__scan_beyond(s, super);
    b_out->mark = super->durable > b_out->mark ? super->durable : b_out->mark;
    return wal__view_is_untouched(&s->view, wal__pad_block(b_out->end), b_out->residue) &&
           super->seq == seq && super->file_bytes == s->view.size &&
           wal__is_same(&super->identity, &s->w->config.identity) && !s->view.is_unreadable &&
           b_out->ends_batch && b_out->index > 0 && b_out->index >= b_out->mark;
}

struct survey {
    raft_index index, mark; /* the highest that were seen */
    raft_index last;        /* the entry with which the log ended; 0: not known */
    raft_term last_term;
};

static struct survey survey(struct scan *s, const wal__names *names, size_t first)
{
    struct survey all = {.mark = s->mark};

    for (size_t i = first; i < names->count; i++) {
        struct wal__super super = names->at[i];
        struct beyond one = {.is_there = false};

        wal__segment_path(s->path, &super);
        if (wal__view_open(s->w->config.env->fs, s->path, &s->view) != DKV_OK)
            continue;
        if (survey_segment(s, &super, &one) && i + 1 == names->count && !lacks_newest(s, names)) {
            all.last = one.index;
            all.last_term = one.term;
        }
        all.index = one.index > all.index ? one.index : all.index;
        all.mark = one.mark > all.mark ? one.mark : all.mark;
        s->vote_gen = super.vote_gen > s->vote_gen ? super.vote_gen : s->vote_gen;
        wal__view_close(&s->view);
    }
    all.index = all.mark > all.index ? all.mark : all.index;
    return all;
}

static int tell_damage(const struct scan *s, const struct survey *all, struct dkv_error *err)
{
    char entries[64];

    if (all->index < s->fault_from)
        snprintf(entries, sizeof(entries), "entries from %llu on",
                 (unsigned long long)s->fault_from);
    else
        snprintf(entries, sizeof(entries), "entries %llu to %llu",
                 (unsigned long long)s->fault_from, (unsigned long long)all->index);
    return dkv_error_set(err, DKV_ECORRUPT,
                         "%s; %s cannot be trusted, durable up to %llu. Keep the data directory; "
                         "put back a backup of it, or run dkvd --recover-alone",
                         s->out->cut, entries, (unsigned long long)all->mark);
}

/* Where the end is not known, it had no entry of a later term than the vote file's.  Segments that end before the
 * base all go: a later start would look for the entries up to the base in them. */
static void end_early(struct scan *s, const struct survey *all)
{
    struct wal *w = s->w;
    struct raft_hard_state *hard = &w->vote.hard;

    if (all->last > s->out->last_index)
        wal__note_loss(hard, all->last_term, all->last);
    else
        wal__note_loss(hard, hard->term > 0 ? hard->term : 1, RAFT_NUMBER_MAX);
    hard->cut_index = s->out->last_index + 1;
    while (s->out->last_index == s->out->base_index && w->segments_count > 0)
        free(w->segments[--w->segments_count].offsets);
}

static void describe_fault(const struct scan *s, char *text_out, size_t size)
{
    if (s->w->base_is_lost && s->out->skipped[0] == '\0')
        snprintf(text_out, size, WAL__BASE_PATH ": missing or corrupted");
    else if (s->path[0] == '\0')
        snprintf(text_out, size, WAL__DIR ": %s", s->fault);
    else
        snprintf(text_out, size, "%s: offset %llu: %s", s->path, (unsigned long long)s->at,
                 s->fault);
}

static bool skip_fault(struct scan *s, const wal__names *names, size_t next)
{
    char why[sizeof(s->out->skipped)];

    describe_fault(s, why, sizeof(why));
    if (next >= names->count || !wal__skip_to(s, &names->at[next]))
        return false;
    memcpy(s->out->skipped, why, sizeof(why));
    return true;
}

static int judge_damage(struct scan *s, const wal__names *names, size_t first,
                        struct dkv_error *err)
{
    struct survey all;

    describe_fault(s, s->out->cut, sizeof(s->out->cut));
    all = survey(s, names, first);
    if (s->w->config.is_alone)
        return tell_damage(s, &all, err);
    end_early(s, &all);
    return DKV_OK;
}

/* --- the vote --- */

/* Where nothing at all is left, it is more likely that a folder is not mounted. */
static int open_vote(struct scan *s, bool may_write, struct dkv_error *err)
{
    struct wal *w = s->w;
    bool is_empty = true;
    int status =
        wal__vote_open(w->config.env->fs, &w->config.identity, false, may_write, &w->vote, err);

    if (status != DKV_ENOENT && status != DKV_ECORRUPT)
        return status;
    (void)wal__is_new(w->config.env->fs, &is_empty);
    s->out->has_lost_vote = !w->config.is_alone && !is_empty;
    if (s->out->has_lost_vote)
        return DKV_OK;
    if (status == DKV_ECORRUPT)
        return status;
    return dkv_error_set(err, DKV_ECORRUPT,
                         WAL__VOTE_PATH
                         ": missing, but this node has run before; without it, it could vote twice "
                         "and forget what it has acknowledged. Put the directory " WAL__DIR
                         " back as it was, or keep the data directory and see RECOVERY in dkvd(8)");
}

static int judge_vote(struct scan *s, struct dkv_error *err)
{
    struct wal__vote *vote = &s->w->vote;
    raft_term term = wal_recovery_term(s->out, s->out->last_index);
    bool is_older = s->vote_gen > vote->gen;

    if (is_older && s->w->config.is_alone)
        return dkv_error_set(err, DKV_ECORRUPT,
                             WAL__VOTE_PATH
                             ": older than the log says it was; this node could vote "
                             "twice. Put the newest one back, or keep the data directory and see "
                             "RECOVERY in dkvd(8)");
    if (vote->hard.term < term && s->w->config.is_alone)
        return dkv_error_set(err, DKV_ECORRUPT,
                             WAL__VOTE_PATH
                             ": term %llu, but the log has an entry of term %llu; this node "
                             "could vote twice. Put the newest file back, or keep the data "
                             "directory and see RECOVERY in dkvd(8)",
                             (unsigned long long)vote->hard.term, (unsigned long long)term);
    if (!s->out->has_lost_vote && !is_older && vote->hard.term >= term)
        return DKV_OK;
    s->out->has_lost_vote = true;
    term = s->w->config.storage_term > term ? s->w->config.storage_term : term;
    vote->hard.term = term > vote->hard.term ? term : vote->hard.term;
    vote->gen = s->vote_gen > vote->gen ? s->vote_gen : vote->gen;
    wal__note_loss(&vote->hard, RAFT_LOST_VOTES, s->out->last_index);
    /* Only the vote file says which segment is the newest, so durable entries may be missing too. */
    if (vote->hard.cut_index == 0)
        vote->hard.cut_index = s->out->last_index + 1;
    return DKV_OK;
}

/* What was cut off may have been acknowledged, and the next start does not see it any more.  It had no
 * entry of a later term than the vote file's. */
static void note_torn_end(struct wal *w, const struct wal_recovery *found)
{
    if (found->tail_unknown && !w->config.is_alone)
        wal__note_loss(&w->vote.hard, w->vote.hard.term,
                       found->torn_index == 0 ? RAFT_NUMBER_MAX : found->torn_index);
}

/* --- all of it --- */

/* The position of the files that the cut at this index has set aside, which follow all segments. */
static size_t find_cut_files(const wal__names *names, raft_index cut_index)
{
    size_t at = names->count;

    while (cut_index != 0 && at > 0 && names->at[at - 1].is_cut &&
           names->at[at - 1].first_index >= cut_index)
        at--;
    return at;
}

int wal__list_with_cut_files(struct fs *fs, uint64_t first_seq, raft_index cut_index,
                             wal__names *names_out)
{
    uint32_t kept = 0;
    size_t first_cut;
    int status;

    *names_out = (wal__names){0};
    status = fs->ops->list(fs, WAL__DIR, note_name, names_out);
    if (status != DKV_OK || names_out->count == 0)
        return status;
    qsort(names_out->at, names_out->count, sizeof(names_out->at[0]), by_seq);
    first_cut = find_cut_files(names_out, cut_index);
    for (size_t i = 0; i < names_out->count; i++) {
        if (names_out->at[i].seq >= first_seq && (!names_out->at[i].is_cut || i >= first_cut))
            names_out->at[kept++] = names_out->at[i];
    }
    names_out->count = kept;
    return DKV_OK;
}

int wal__list_segments(struct fs *fs, uint64_t first_seq, wal__names *names_out)
{
    return wal__list_with_cut_files(fs, first_seq, 0, names_out);
}

int wal__is_new(struct fs *fs, bool *is_new_out)
{
    wal__names names;
    struct fs_file *base;
    int status = wal__list_segments(fs, 0, &names);

    *is_new_out = names.count == 0;
    free(names.at);
    if (status == DKV_OK && fs->ops->open(fs, WAL__BASE_PATH, FS_READ, &base) == DKV_OK) {
        file_close(base);
        *is_new_out = false;
    }
    return status;
}

static int read_base(struct scan *s, struct dkv_error *err)
{
    struct wal *w = s->w;
    struct wal__base base;
    int status = wal__base_read(w->config.env->fs, &w->config.identity, &base, err);

    w->base_is_lost = status == DKV_ECORRUPT && !w->config.is_alone;
    if (status != DKV_OK)
        return w->base_is_lost ? DKV_OK : status;
    s->mark = s->out->base_index = s->out->last_index = base.index;
    s->out->base_term = base.term;
    s->out->base_data = base.data;
    s->out->base_data_len = base.data_len;
    w->base_first_seq = base.first_seq;
    w->base_is_whole = base.is_whole;
    return DKV_OK;
}

static int scan_or_skip_segment(struct scan *s, const wal__names *names, size_t i,
                                struct dkv_error *err)
{
    int status;

    s->is_fault_before = false;
    status = scan_segment(s, names, i, err);
    if (status == DKV_ECORRUPT && s->is_fault_before && skip_fault(s, names, i))
        status = scan_segment(s, names, i, err);
    if (status == DKV_ECORRUPT && s->fault != NULL && skip_fault(s, names, i + 1))
        status = DKV_OK;
    return status;
}

static int read_segments(struct scan *s, struct dkv_error *err)
{
    wal__names names;
    size_t i = 0;
    int status = wal__list_with_cut_files(s->w->config.env->fs, s->w->base_first_seq,
                                          s->w->undone_cut, &names);

    if (status != DKV_OK)
        (void)dkv_error_set(err, status, WAL__DIR ": %s", status_text(status));
    else if (s->w->base_is_lost && !skip_fault(s, &names, 0))
        status = wal__scan_fault(s, 1, "nobody knows where the log begins");
    for (; i < names.count && status == DKV_OK; i++)
        status = scan_or_skip_segment(s, &names, i, err);
    wal__skip_finish(s);
    if (status == DKV_OK && lacks_newest(s, &names)) {
        s->path[0] = '\0';
        status = wal__scan_fault(s, s->out->last_index + 1, "the newest segment is missing");
    }
    if (status == DKV_OK && wal__scan_ends_early(s))
        status = wal__scan_fault(s, s->out->last_index + 1, "the log ends before what was durable");
    if (status == DKV_ECORRUPT && s->fault != NULL)
        status = judge_damage(s, &names, i > 0 ? i - 1 : 0, err);
    free(names.at);
    return status;
}

int wal__recover(struct wal *w, bool may_write, struct wal_recovery *recovery_out,
                 struct dkv_error *err)
{
    struct scan s = {.w = w, .out = recovery_out};
    int status = open_vote(&s, may_write, err);

    if (status == DKV_OK)
        status = read_base(&s, err);
    if (status == DKV_OK)
        status = read_segments(&s, err);
    if (status == DKV_OK)
        status = judge_vote(&s, err);
    if (status != DKV_OK)
        return status;
    note_torn_end(w, recovery_out);
    recovery_out->hard = w->vote.hard;
    recovery_out->has_lost_base = w->base_is_lost;
    recovery_out->holes_count = wal_holes_count(w);
    recovery_out->first_hole = wal_hole_from(w, 0);
    recovery_out->last_hole = wal_hole_until(w, UINT64_MAX);
    w->base_index = recovery_out->base_index;
    w->last_index = w->durable_index = recovery_out->last_index;
    /* A segment with a number below the base's would be void. */
    w->next_seq = w->base_first_seq > 0 ? w->base_first_seq : 1;
    if (w->segments_count > 0)
        w->next_seq = wal__last_segment(w)->super.seq + 1;
    return DKV_OK;
}

raft_term wal_recovery_term(const struct wal_recovery *recovery, raft_index index)
{
    raft_term term = recovery->base_term;

    for (uint32_t i = 0; i < recovery->runs_count && recovery->runs[i].first <= index; i++)
        term = recovery->runs[i].term;
    return term;
}

void wal_recovery_fini(struct wal_recovery *recovery)
{
    for (uint32_t i = 0; i < recovery->configs_count; i++)
        free((void *)(uintptr_t)recovery->configs[i].data);
    free(recovery->configs);
    free(recovery->runs);
    free(recovery->base_data);
    *recovery = (struct wal_recovery){0};
}
