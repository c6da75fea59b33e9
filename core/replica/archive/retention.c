/* Keeps the newest complete base that is older than archive.retain, and all after it. A pass follows
 * each base that was read back, and touches only the writer's own timeline, and old claims.
 *
 * A base must be old by two clocks. The wall clock may be wrong, now or when the base was made. The
 * replicated clock may fall behind real time, but never runs ahead of it. */
#include "replica/archive/state.h"

#include "base/assert.h"
#include "base/log.h"

/* A segment that is due waits for no more deletes than these. */
enum { DELETES_MAX = 8 };

void retention__drop(struct replica *r)
{
    struct archive_retention *p = &r->archive->writer.retention;

    archive_catalogue_fini(&p->catalogue);
    *p = (struct archive_retention){0};
}

void retention__begin(struct replica *r)
{
    struct archive_retention *p = &r->archive->writer.retention;

    if (p->is_due || r->config.archive.retain_us == 0)
        return;
    p->is_due = true;
    p->now_us = time__wall_us(r);
    p->verified = r->archive->writer.chain.base.state;
}

static int choose_kept(struct archive_writer *w)
{
    const struct archive_host *host = &w->replica->config.archive;
    struct archive_retention *p = &w->retention;
    int status = archive_catalogue_add(&p->catalogue, &w->bucket, &w->timeline, "", 0, &w->err);
    const struct archive_timeline *t = archive_find_timeline(&p->catalogue, &w->timeline);

    for (size_t i = 0; t != NULL && i < t->bases_count; i++) {
        const struct archive_name *done = &t->bases[i].name;
        struct archive_base base;
        int got = archive_get_base(&w->bucket, done, &base, &w->err);

        if (archive_is_unusable(got))
            continue;
        if (got != DKV_OK || done->index > p->verified.index)
            return got;
        /* A restore sets the replicated clock, so the number of later bases stands in for it. */
        if (base.state.base != p->verified.base) {
            if (t->bases_count - i <= host->retain_us / host->base_interval_us + 2)
                continue;
        } else if (base.state.clock_ms + host->retain_us / 1000 > p->verified.clock_ms) {
            break;
        }
        if (base.time_us + host->retain_us <= p->now_us &&
            archive_check_parts(t, done, &base, &(struct dkv_error){0}) == DKV_OK)
            p->kept = done->index;
    }
    return status;
}

static bool has_expired(const struct archive_writer *w, const struct archive_name *name)
{
    raft_index kept = w->retention.kept;

    return archive_id_equal(&name->timeline, &w->timeline) &&
           (name->kind == ARCHIVE_SEGMENT ? name->index <= kept : name->index < kept);
}

/* The candidate with this number, if it is to be deleted: objects, claims, and last the challenge. */
static const struct archive_name *expired_at(const struct archive_writer *w, size_t i)
{
    const struct archive_catalogue *c = &w->retention.catalogue;

    if (i < c->count)
        return has_expired(w, &c->objects[i].name) ? &c->objects[i].name : NULL;
    i -= c->count;
    if (i < c->claims_count)
        return archive_claim_is_superseded(c, &c->claims[i]) ? &c->claims[i] : NULL;
    if (c->challenge.index == 0 || c->claims == NULL)
        return NULL;
    return c->challenge.index < c->claims[c->claims_count - 1].index ? &c->challenge : NULL;
}

static bool has_candidates(const struct archive_retention *p)
{
    return p->next <= p->catalogue.count + p->catalogue.claims_count;
}

/* The catalogue begins with the `done` objects, so no base looks complete without its parts. */
static int prune(struct archive_writer *w)
{
    struct archive_retention *p = &w->retention;

    if (!p->is_listed) {
        int status =
            archive_catalogue_add(&p->catalogue, &w->bucket, NULL, ARCHIVE_CLAIMS, 0, &w->err);

        p->is_listed = true;
        return status == DKV_OK ? choose_kept(w) : status;
    }
    for (unsigned deletes = 0; deletes < DELETES_MAX && has_candidates(p); p->next++) {
        const struct archive_name *name = expired_at(w, p->next);

        if (name == NULL)
            continue;
        if (archive_remove(&w->bucket, name, &w->err) != DKV_OK)
            return w->err.status;
        deletes++;
        p->removed++;
    }
    return DKV_OK;
}

static void on_pruned(struct replica *r, int status)
{
    const struct archive_writer *w = &r->archive->writer;
    const struct archive_retention *p = &w->retention;

    if (status == DKV_OK && has_candidates(p))
        return;
    if (status != DKV_OK)
        log_warn("snapshot", "archive.prune_failed",
                 "expired objects stay in the archive until the next base backup",
                 LOG_STR("err", w->err.text), LOG_END);
    else if (p->removed > 0)
        log_info("snapshot", "archive.pruned", "expired objects were deleted from the archive",
                 LOG_U64("objects", p->removed), LOG_END);
    retention__drop(r);
}

void retention__run_task(struct replica *r)
{
    static const struct archive_task task = {.work = prune, .done = on_pruned};

    dkv_assert(r->archive->writer.retention.is_due);
    writer__run(r, &task);
}
