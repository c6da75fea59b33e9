#include "archive/plan.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/minmax.h"
#include "archive/time_search.h"

int archive__progress(struct archive_extraction *x, enum archive_phase phase, uint64_t done,
                      uint64_t total, struct dkv_error *err)
{
    if (x->is_cancelled != NULL && atomic_load(x->is_cancelled))
        return dkv_error_set(err, DKV_ECANCELED, "the extraction was interrupted");
    if (x->progress != NULL)
        x->progress(x, phase, done, total);
    return DKV_OK;
}

/* --- the timeline and the base --- */

static int find_timeline(struct archive_plan *p, struct dkv_error *err)
{
    const struct archive_id *wanted = p->x->wanted_timeline;
    char id[ARCHIVE_ID_TEXT_SIZE];
    int status = archive_catalogue_add(&p->catalogue, &p->bucket, wanted, "", 0, err);

    if (status != DKV_OK)
        return status;
    if (wanted == NULL) {
        p->x->is_empty = archive_catalogue_is_empty(&p->catalogue);
        return archive_find_latest(&p->bucket, &p->catalogue, &p->timeline, err);
    }
    p->timeline = archive_find_timeline(&p->catalogue, wanted);
    if (p->timeline != NULL)
        return DKV_OK;
    archive_id_format(wanted, id);
    (void)dkv_error_set(err, DKV_ENOENT, "the archive has no timeline %s", id);
    return DKV_ENOENT;
}

static bool is_base_after_goal(const struct archive_plan *p)
{
    if (p->limit != 0 && p->base.state.index > p->limit)
        return true;
    if (p->x->goal == ARCHIVE_AT_REVISION)
        return kv_state_revision(&p->base.state) > p->x->at;
    return p->x->goal == ARCHIVE_AT_TIME && archive_base_since_us(&p->base) > p->x->at;
}

static int report_missing_done(const struct archive_name *part, struct dkv_error *err)
{
    struct archive_name done = *part;

    done.kind = ARCHIVE_DONE;
    (void)dkv_error_set(err, DKV_ENOENT, "it is missing");
    return archive_blame(&done, err);
}

static int report_no_base(const struct archive_timeline *t, struct dkv_error *err)
{
    char id[ARCHIVE_ID_TEXT_SIZE];

    if (t->parts_count > 0)
        return report_missing_done(&t->parts[t->parts_count - 1].name, err);
    archive_id_format(&t->id, id);
    return dkv_error_set(err, DKV_ENOENT, "%s/base/: it is missing", id);
}

static bool may_pass(const struct archive_plan *p, int status)
{
    if (status == ARCHIVE_EKEY)
        return !p->is_for_writer || p->passed.status != DKV_OK;
    return archive_is_unreadable(status);
}

static void note_passed(struct archive_plan *p, const struct dkv_error *err)
{
    if (p->passed.status == DKV_OK)
        p->passed = *err;
}

static int report_passed(const struct archive_plan *p, struct dkv_error *err)
{
    dkv_assert(p->passed.status != DKV_OK);
    *err = p->passed;
    return err->status;
}

/* Takes, of the first `count` bases, the newest readable one that is not after the goal.
 * DKV_PENDING: the goal may be before this timeline, and p->base names the parent. */
static int find_base_in_timeline(struct archive_plan *p, size_t count, struct dkv_error *err)
{
    bool is_goal_earlier = false;

    if (p->timeline->bases_count == 0)
        return report_no_base(p->timeline, err);
    for (; count > 0; count--) {
        struct archive_base base;
        int status;

        p->done = &p->timeline->bases[count - 1];
        status = archive_get_base(&p->bucket, &p->done->name, &base, err);
        if (status == DKV_OK) {
            p->base = base;
            is_goal_earlier = is_base_after_goal(p);
            if (is_goal_earlier) {
                p->passed.status = DKV_OK;
                continue;
            }
            status = archive_check_parts(p->timeline, &p->done->name, &base, err);
        }
        if (!may_pass(p, status))
            return status;
        note_passed(p, err);
    }
    return is_goal_earlier ? DKV_PENDING : report_passed(p, err);
}

static int find_base(struct archive_plan *p, size_t count, struct dkv_error *err)
{
    const struct archive_extraction *x = p->x;

    /* The loop's count ends a circle of parents. */
    for (size_t i = 0; i < p->catalogue.timelines_count; i++) {
        const struct archive_timeline *parent;
        int status = find_base_in_timeline(p, count, err);

        if (status != DKV_PENDING)
            return status;
        parent = archive_find_timeline(&p->catalogue, &p->base.parent);
        if (parent == NULL || (x->goal == ARCHIVE_AT_TIME && x->at >= p->base.began_us))
            break;
        p->timeline = parent;
        p->limit = p->base.parent_index;
        count = parent->bases_count;
    }
    if (p->passed.status != DKV_OK)
        return report_passed(p, err);
    (void)dkv_error_set(err, DKV_ENOENT,
                        "the archive does not reach back so far: it begins at revision %" PRIu64,
                        kv_state_revision(&p->base.state));
    return DKV_ENOENT;
}

/* --- the last entry --- */

/* The first base after the entry `index`, or NULL. */
static const struct archive_name *base_after(const struct archive_timeline *t, raft_index index)
{
    for (size_t i = 0; i < t->bases_count; i++) {
        if (t->bases[i].name.index > index)
            return &t->bases[i].name;
    }
    return NULL;
}

/* Says why the chain ends at `end`, before the goal. */
static int report_end(struct archive_plan *p, raft_index end, struct dkv_error *err)
{
    const struct archive_timeline *t = p->timeline;
    const struct archive_name *next = base_after(t, end);
    raft_index hole_end = UINT64_MAX;
    char id[ARCHIVE_ID_TEXT_SIZE];
    struct archive_base base;

    p->x->good_revision = p->base.state.base + end;
    if (p->passed.status != DKV_OK)
        return report_passed(p, err);
    if (end == p->limit)
        return dkv_error_set(err, DKV_ENOENT, "the archive has a gap between two timelines");
    for (size_t i = 0; i < t->segments_count; i++) {
        if (t->segments[i].name.index > end && t->segments[i].name.first <= hole_end)
            hole_end = t->segments[i].name.first - 1;
    }
    if (next != NULL && next->index <= hole_end) {
        if (archive_get_base(&p->bucket, next, &base, err) != DKV_OK)
            return err->status;
        return dkv_error_set(err, DKV_ENOENT, "the archive has a gap%s before revision %" PRIu64,
                             base.restore_index == end + 1 ? ", from a restore," : "",
                             kv_state_revision(&base.state));
    }
    if (hole_end == UINT64_MAX)
        return dkv_error_set(err, DKV_ENOENT, "the timeline ends before that revision");
    for (size_t i = 0; i < t->parts_count; i++) {
        if (t->parts[i].name.index == hole_end)
            return report_missing_done(&t->parts[i].name, err);
    }
    archive_id_format(&t->id, id);
    return dkv_error_set(err, DKV_ENOENT, "%s/log/%016" PRIx64 "-%016" PRIx64 "-*: it is missing",
                         id, hole_end, end + 1);
}

/* Whether the content of the entry `end` is known to have lasted until the goal's time. */
static bool lasts_until_goal(struct archive_plan *p, raft_index end)
{
    const struct archive_name *next = base_after(p->timeline, end);
    struct archive_base base;
    struct dkv_error ignored;

    if (next == NULL)
        return end == archive_timeline_end(p->timeline);
    return archive_get_base(&p->bucket, next, &base, &ignored) == DKV_OK &&
           base.restore_index == end + 1 && p->x->at < base.restore_us;
}

/* A time after the goal ends the search, unless a later entry corrects it. The names show where
 * that may be, because they have the time of the upload. */
static bool may_be_corrected(const struct archive_timeline *t, size_t first, uint64_t time_ms)
{
    for (size_t i = first; i < t->segments_count; i++) {
        if (kv_time_steps_back(time_ms, (t->segments[i].name.nonce >> 32) * 1000 + 999))
            return true;
    }
    return false;
}

static int search_log(struct archive_plan *p, struct archive_time_search *search, raft_index end,
                      struct dkv_error *err)
{
    const struct archive_timeline *t = p->timeline;
    raft_index from = search->reached;

    for (size_t i = 0; i < t->segments_count; i++) {
        const struct archive_name *name = &t->segments[i].name;
        struct archive_segment segment;

        if (name->index <= search->reached || name->first > min_u64(search->reached + 1, end))
            continue;
        if (search->next_ms != 0 && !may_be_corrected(t, i, search->next_ms))
            break;
        archive_read_ahead(&p->bucket, &t->segments[i], t->segments_count - i);
        if (archive__progress(p->x, ARCHIVE_SEARCHING, search->reached - from, end - from, err) ==
                DKV_OK &&
            archive_get_segment(&p->bucket, name, &segment, err) == DKV_OK)
            archive_time_search_add(search, segment, end);
        else if (archive__pass_segment(p, name, search->reached, err) != DKV_OK)
            return err->status;
    }
    return DKV_OK;
}

static int find_time(struct archive_plan *p, raft_index end, struct dkv_error *err)
{
    struct archive_time_search search = archive_time_search_begin(&p->base, p->x->at);
    int status = search_log(p, &search, end, err);

    p->last = search.found;
    if (status == DKV_OK && search.is_ambiguous)
        status = dkv_error_set(err, DKV_ENOENT,
                               "the times of the changes around then are unknown, because of a "
                               "wrong clock or a release before 0.5; give a revision");
    if (status != DKV_OK) {
        p->x->good_revision = p->base.state.base + p->last;
        return status;
    }
    return search.next_ms != 0 || lasts_until_goal(p, end) ? DKV_OK : report_end(p, end, err);
}

static int plan_with_bases(struct archive_plan *p, size_t count, struct dkv_error *err)
{
    const struct archive_extraction *x = p->x;
    int status = find_base(p, count, err);
    raft_index end;

    if (status != DKV_OK)
        return status;
    end = archive_chain_end(p->timeline, p->base.state.index);
    if (p->limit != 0 && end > p->limit)
        end = p->limit;
    if (x->goal == ARCHIVE_AT_TIME)
        return find_time(p, end, err);
    p->last =
        x->goal == ARCHIVE_LATEST ? archive_timeline_end(p->timeline) : x->at - p->base.state.base;
    dkv_assert(p->last >= p->base.state.index);
    return p->last <= end ? DKV_OK : report_end(p, end, err);
}

int archive__plan_timeline(struct archive_plan *plan, struct dkv_error *err)
{
    plan->passed.status = DKV_OK;
    return plan_with_bases(plan, plan->timeline->bases_count, err);
}

int archive__make_plan(struct archive_plan *plan, struct dkv_error *err)
{
    int status = find_timeline(plan, err);

    return status == DKV_OK ? archive__plan_timeline(plan, err) : status;
}

int archive__of_base(const struct archive_plan *plan, int status, struct dkv_error *err)
{
    if (status == DKV_OK || status == DKV_EIO || status == DKV_ENOSPC)
        return status;
    err->status = status == KV_BACKUP_ENEWER ? DKV_ENOTSUP : DKV_ECORRUPT;
    return archive_blame(&plan->done->name, err);
}

int archive__pass_base(struct archive_plan *plan, struct dkv_error *err)
{
    if (!may_pass(plan, err->status))
        return err->status;
    note_passed(plan, err);
    return plan_with_bases(plan, (size_t)(plan->done - plan->timeline->bases), err);
}

int archive__pass_segment(const struct archive_plan *plan, const struct archive_name *name,
                          raft_index reached, const struct dkv_error *err)
{
    const struct archive_timeline *t = plan->timeline;
    bool is_spare = name->index <= reached;

    for (size_t i = t->segments_count; i > 0 && &t->segments[i - 1].name != name; i--)
        is_spare |= t->segments[i - 1].name.first <= reached + 1;
    return is_spare && archive_is_unreadable(err->status) ? DKV_OK : err->status;
}
