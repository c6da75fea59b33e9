/* Which timeline a recovery takes. Claims decide. Release 0.4 wrote none, so its timelines are
 * ordered by the parents that their bases name. */
#include <inttypes.h>
#include <stdlib.h>

#include "archive/catalogue.h"
#include "base/error.h"
#include "base/mem.h"

enum { TIMELINES_SHOWN = 4, CLAIMS_KEPT = 8 };

struct choice {
    struct archive_bucket *bucket;
    const struct archive_catalogue *catalogue;
    bool *is_candidate; /* for each timeline */
};

static const struct archive_timeline *find_with_content(const struct archive_catalogue *c,
                                                        const struct archive_id *id)
{
    const struct archive_timeline *t = archive_find_timeline(c, id);

    return t != NULL && archive_timeline_end(t) != 0 ? t : NULL;
}

static void set_candidate(struct choice *c, const struct archive_timeline *t, bool is_candidate)
{
    c->is_candidate[t - c->catalogue->timelines] = is_candidate;
}

int archive_get_any_base(struct archive_bucket *bucket, const struct archive_timeline *t,
                         struct archive_base *base_out, struct dkv_error *err)
{
    int status = DKV_ENOENT;

    for (size_t i = t->bases_count; i > 0 && archive_is_unreadable(status); i--)
        status = archive_get_base(bucket, &t->bases[i - 1].name, base_out, err);
    return status;
}

/* --- without claims --- */

/* A nonce begins with the time, and `bases` points to a timeline's first object of any kind. */
uint64_t archive_last_upload_s(const struct archive_timeline *t)
{
    uint64_t nonce = 0;

    for (const struct archive_listed *at = t->bases; at < t->segments + t->segments_count; at++)
        nonce = at->name.nonce > nonce ? at->name.nonce : nonce;
    return nonce >> 32;
}

/* The parent of an unreadable timeline is unknown, so all that ended before it count as such. */
static void drop_older(struct choice *c, const struct archive_timeline *child)
{
    const struct archive_catalogue *all = c->catalogue;
    uint64_t began_s = child->bases->name.nonce >> 32, ended_s = archive_last_upload_s(child);

    for (size_t i = 0; i < all->timelines_count; i++) {
        uint64_t other_s =
            c->is_candidate[i] ? archive_last_upload_s(&all->timelines[i]) : UINT64_MAX;

        if (other_s <= began_s && other_s < ended_s)
            c->is_candidate[i] = false;
    }
}

/* A parent that has gone on after its child began has writes that the child lacks. */
static int drop_parent(struct choice *c, const struct archive_timeline *child,
                       struct dkv_error *err)
{
    const struct archive_timeline *parent;
    struct archive_base base, parent_base;
    int status = archive_get_any_base(c->bucket, child, &base, err);
    uint64_t end_us = 0;

    if (archive_is_unreadable(status) && child->bases_count > 0)
        drop_older(c, child);
    if (status != DKV_OK)
        return archive_is_unreadable(status) ? DKV_OK : status;
    parent = find_with_content(c->catalogue, &base.parent);
    if (parent == NULL)
        return DKV_OK;
    if (base.parent_index != 0) {
        if (base.parent_index >= archive_timeline_end(parent))
            set_candidate(c, parent, false);
        return DKV_OK;
    }
    status = archive_get_any_base(c->bucket, parent, &parent_base, err);
    if (status == DKV_OK)
        status = archive_chain_time(c->bucket, parent, &parent_base, &end_us, err);
    if (archive_is_unreadable(status))
        end_us = archive_last_upload_s(parent) * 1000000;
    else if (status != DKV_OK)
        return status;
    if (end_us <= base.began_us)
        set_candidate(c, parent, false);
    return DKV_OK;
}

static int follow_parents(struct choice *c, struct dkv_error *err)
{
    const struct archive_catalogue *all = c->catalogue;
    int status = DKV_OK;

    for (size_t i = 0; i < all->timelines_count; i++)
        c->is_candidate[i] = archive_timeline_end(&all->timelines[i]) != 0;
    for (size_t i = 0; status == DKV_OK && all->timelines_count > 1 && i < all->timelines_count;
         i++)
        status = drop_parent(c, &all->timelines[i], err);
    return status;
}

/* --- with claims --- */

/* A bootstrap that was lost before its first base has left nothing to recover. */
static bool counts(const struct archive_catalogue *c, const struct archive_name *claim)
{
    return claim->reason != ARCHIVE_BOOTSTRAP || find_with_content(c, &claim->timeline) != NULL;
}

static const struct archive_name *newest_claim(const struct archive_catalogue *c)
{
    for (size_t i = c->claims_count; i > 0; i--) {
        if (counts(c, &c->claims[i - 1]))
            return &c->claims[i - 1];
    }
    return NULL;
}

bool archive_catalogue_is_empty(const struct archive_catalogue *catalogue)
{
    return catalogue->count + catalogue->foreign_count == 0 && newest_claim(catalogue) == NULL;
}

static bool has_claim(const struct archive_catalogue *c, const struct archive_timeline *t,
                      bool only_takeover)
{
    for (size_t i = 0; i < c->claims_count; i++) {
        if (archive_id_equal(&c->claims[i].timeline, &t->id) &&
            (!only_takeover || c->claims[i].reason == ARCHIVE_TAKEOVER))
            return true;
    }
    return false;
}

/* A few of the newest stay, so that the loss of one does not hide who writes. */
bool archive_claim_is_superseded(const struct archive_catalogue *catalogue,
                                 const struct archive_name *claim)
{
    const struct archive_name *end = catalogue->claims + catalogue->claims_count;

    if (end - claim <= CLAIMS_KEPT)
        return false;
    for (const struct archive_name *later = claim + 1; later < end; later++) {
        if (archive_id_equal(&later->timeline, &claim->timeline) &&
            (later->reason == claim->reason || claim->reason == ARCHIVE_BOOTSTRAP))
            return true;
    }
    return false;
}

/* A lost claim must not bring back the parent, whose end a child continues. */
static int follow_unclaimed(struct choice *c, const struct archive_timeline **owner,
                            struct dkv_error *err)
{
    const struct archive_catalogue *all = c->catalogue;
    const struct archive_timeline *parent = *owner;

    for (size_t i = 0; i < all->timelines_count; i++) {
        const struct archive_timeline *t = &all->timelines[i];
        struct archive_base base;
        int status =
            has_claim(all, t, false) ? DKV_ENOENT : archive_get_any_base(c->bucket, t, &base, err);

        if (status != DKV_OK && !archive_is_unreadable(status))
            return status;
        if (status == DKV_OK && archive_id_equal(&base.parent, &parent->id) &&
            base.parent_index == archive_timeline_end(parent)) {
            set_candidate(c, parent, false);
            set_candidate(c, t, true);
            *owner = t;
        }
    }
    return DKV_OK;
}

static int follow_claim(struct choice *c, const struct archive_name *claim, struct dkv_error *err)
{
    const struct archive_catalogue *all = c->catalogue;
    const struct archive_timeline *owner = find_with_content(all, &claim->timeline), *parent;
    struct archive_base base;
    int status;

    if (owner == NULL)
        return DKV_OK;
    set_candidate(c, owner, true);
    status = follow_unclaimed(c, &owner, err);
    if (status != DKV_OK || all->timelines_count == 1 || has_claim(all, owner, true))
        return status;
    status = archive_get_any_base(c->bucket, owner, &base, err);
    if (status != DKV_OK)
        return archive_is_unreadable(status) ? DKV_OK : status;
    /* The parent has uploaded beside its child, and no takeover has said which of them counts. */
    parent = find_with_content(all, &base.parent);
    if (parent != NULL && base.parent_index != 0 &&
        archive_timeline_end(parent) > base.parent_index)
        set_candidate(c, parent, true);
    return DKV_OK;
}

/* --- the choice --- */

const struct archive_timeline *
archive_newest_with_content(const struct archive_catalogue *catalogue)
{
    const struct archive_timeline *newest = NULL;

    for (size_t i = 0; i < catalogue->timelines_count; i++) {
        const struct archive_timeline *t = &catalogue->timelines[i];

        if (archive_timeline_end(t) != 0 &&
            (newest == NULL || archive_last_upload_s(t) > archive_last_upload_s(newest)))
            newest = t;
    }
    return newest;
}

static int report_no_candidate(const struct archive_catalogue *all, struct dkv_error *err)
{
    const struct archive_timeline *older = archive_newest_with_content(all);
    uint64_t objects = all->count + all->claims_count + all->foreign_count;
    char id[ARCHIVE_ID_TEXT_SIZE];

    if (archive_catalogue_is_empty(all))
        return dkv_error_set(err, DKV_ENOENT, "the archive is empty");
    if (older == NULL)
        return dkv_error_set(err, DKV_ENOENT,
                             "the archive has %" PRIu64
                             " objects, but its last writer has no base backup with its `done`; %s",
                             objects,
                             all->foreign_count > 0
                                 ? "check the prefix of the URL"
                                 : "remove them if their cluster was lost during its first upload, "
                                   "but not if it runs");
    archive_id_format(&older->id, id);
    return dkv_error_set(err, DKV_ENOENT,
                         "the archive's last writer has no base backup with its `done`; an older "
                         "timeline has the last good revision: for backup.restore_from with "
                         "archive.restore = no, run \"dkvd --archive-extract FILE --timeline %s\"",
                         id);
}

static int choose(const struct choice *c, const struct archive_timeline **timeline_out,
                  struct dkv_error *err)
{
    const struct archive_catalogue *all = c->catalogue;
    char shown[TIMELINES_SHOWN * ARCHIVE_ID_TEXT_SIZE + 1] = "";
    size_t count = 0;

    for (size_t i = 0; i < all->timelines_count; i++) {
        if (!c->is_candidate[i])
            continue;
        *timeline_out = &all->timelines[i];
        if (count < TIMELINES_SHOWN) {
            shown[count * ARCHIVE_ID_TEXT_SIZE] = ' ';
            archive_id_format(&all->timelines[i].id, shown + count * ARCHIVE_ID_TEXT_SIZE + 1);
        }
        count++;
    }
    if (count > 1)
        return dkv_error_set(err, DKV_EINVAL,
                             "%zu timelines could be the latest; name one with --timeline or in "
                             "archive.restore_from:%s%s",
                             count, shown, count > TIMELINES_SHOWN ? " ..." : "");
    return count == 1 ? DKV_OK : report_no_candidate(all, err);
}

int archive_find_latest(struct archive_bucket *bucket, const struct archive_catalogue *catalogue,
                        const struct archive_timeline **timeline_out, struct dkv_error *err)
{
    struct choice c = {bucket, catalogue, xcalloc(catalogue->timelines_count + 1, sizeof(bool))};
    const struct archive_name *claim = newest_claim(catalogue);
    int status = claim == NULL ? follow_parents(&c, err) : follow_claim(&c, claim, err);

    *timeline_out = NULL;
    if (status == DKV_OK)
        status = choose(&c, timeline_out, err);
    free(c.is_candidate);
    if (status != DKV_OK || claim == NULL || claim == catalogue->claims ||
        claim[-1].index != claim->index || !counts(catalogue, &claim[-1]))
        return status;
    return dkv_error_set(err, DKV_EINVAL,
                         "two clusters have claimed the archive at once, and either may be a copy; "
                         "name a timeline with --timeline or in archive.restore_from");
}
