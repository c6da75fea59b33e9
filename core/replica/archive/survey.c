/* A new writer finds where its timeline ends, and whether it can go on from there. */
#include "replica/archive/state.h"

#include "base/error.h"
#include "replica/identity/identity.h"

static int inspect_chain(struct archive_writer *w, const struct archive_timeline *t)
{
    struct archive_survey *s = &w->survey;
    struct archive_segment last;

    if (t->bases_count == 0)
        return dkv_error_set(&w->err, DKV_ENOENT, "the bucket has lost all bases");
    if (archive_get_base(&w->bucket, &s->chain.done, &s->chain.base, &w->err) != DKV_OK)
        return w->err.status;
    if (archive_count_parts(t, &s->chain.done) != s->chain.base.parts ||
        archive_chain_end(t, s->chain.done.index) != s->end)
        return dkv_error_set(&w->err, DKV_ENOENT, "the bucket has lost an object");
    s->end_term = s->chain.base.state.term;
    if (t->segments_count == 0)
        return DKV_OK;
    if (archive_get_segment(&w->bucket, &t->segments[t->segments_count - 1].name, &last, &w->err) !=
        DKV_OK)
        return w->err.status;
    s->end_term = last.last_term;
    for (size_t i = 0; i < t->segments_count; i++)
        s->chain.log_bytes += t->segments[i].bytes;
    return DKV_OK;
}

static int survey(struct archive_writer *w)
{
    struct archive_survey *s = &w->survey;
    struct archive_catalogue catalogue = {0};
    int status = archive_catalogue_add(&catalogue, &w->bucket, &w->timeline, "base/", 0, &w->err);
    const struct archive_timeline *t = archive_find_timeline(&catalogue, &w->timeline);

    if (t != NULL && t->bases_count > 0)
        s->chain.done = t->bases[t->bases_count - 1].name;
    if (status == DKV_OK)
        status = archive_catalogue_add(&catalogue, &w->bucket, &w->timeline, "log/",
                                       s->chain.done.index + 1, &w->err);
    t = archive_find_timeline(&catalogue, &w->timeline);
    if (t != NULL && archive_timeline_end(t) != 0) {
        s->end = archive_timeline_end(t);
        status = inspect_chain(w, t);
        s->is_whole = status == DKV_OK;
    }
    archive_catalogue_fini(&catalogue);
    return archive_is_unusable(status) ? DKV_OK : status;
}

static bool is_other_history(const struct replica *r)
{
    const struct archive_survey *s = &r->archive->writer.survey;
    raft_term own_term = raft_term_at(r->raft, s->end);

    return s->ahead_term == s->term || (own_term != 0 && own_term != s->end_term);
}

static void on_surveyed(struct replica *r, int status)
{
    struct archive_writer *w = &r->archive->writer;
    struct archive_survey *s = &w->survey;

    if (status != DKV_OK) {
        writer__fail(r, w->err.text);
        return;
    }
    if (s->end > r->state.index) {
        if (r->state.term == s->term && r->role == RAFT_LEADER)
            s->ahead_term = s->term;
        writer__fail(r, "the archive is ahead of this leader's log; if the data directories were "
                        "cloned or rolled back, give archive.url a new prefix");
        return;
    }
    writer__succeed(r);
    w->term = s->term;
    w->chain = s->chain;
    w->is_chain_open = s->is_whole;
    if (s->end != 0 && !s->is_whole)
        writer__note_gap(r, w->err.text);
    else if (s->is_whole && is_other_history(r))
        writer__note_gap(r, "the archive ends with entries of a cloned or rolled back cluster");
    writer__reach(r, w->is_chain_open ? s->end : 0);
}

void survey__begin(struct replica *r)
{
    static const struct archive_task task = {survey, on_surveyed};
    struct archive_writer *w = &r->archive->writer;

    memcpy(w->timeline.bytes, replica_identity(r)->id, sizeof(w->timeline.bytes));
    w->survey = (struct archive_survey){.term = r->term, .ahead_term = w->survey.ahead_term};
    writer__run(r, &task);
}
