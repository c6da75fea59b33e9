#include "archive/verdict.h"

#include <inttypes.h>
#include <xxhash.h>

#include "base/assert.h"
#include "base/error.h"
#include "kv/files/backup_io.h"

enum { COST_BYTES = 256 << 10 };

const char *archive_next_step(enum archive_answer answer)
{
    static const char *const steps[ARCHIVE_ANSWERS] = {
        [ARCHIVE_UNAVAILABLE] = "Remove the cause of the error; dkvd --archive-check tries each "
                                "kind of request.",
        [ARCHIVE_DAMAGED] = "The leader uploads a new base backup by itself. Find out what deletes "
                            "or changes objects, such as a lifecycle rule.",
        [ARCHIVE_CONTESTED] = "If this is the cluster that a recovery shall give, run: dkvctl "
                              "archive takeover. If it is a copy, give it another archive.url.",
        [ARCHIVE_NOT_SHARED] = "Give all nodes the same archive.url and archive.key_file. A "
                               "directory must be one that all of them share.",
        [ARCHIVE_OTHER_SOURCE] = "Remove archive.restore_from, or a recovery waits until you do.",
        [ARCHIVE_UNRELATED] =
            "If the archive's cluster is lost, set the data of this one's nodes aside, and start "
            "them with archive.restore = required. If that one runs, or to keep this one, give "
            "this one another archive.url.",
        [ARCHIVE_INACCESSIBLE] =
            "A node that lacks a key uploads nothing; install its present bundle or key_file. "
            "Only if that key is lost everywhere, run: dkvctl archive takeover."};

    dkv_assert(answer < ARCHIVE_ANSWERS);
    return steps[answer];
}

static int conclude(struct archive_verdict *v, enum archive_answer answer, int status)
{
    v->answer = answer;
    return status;
}

/* For the outcome of planning or reading, but not of a listing. */
static int conclude_from(struct archive_verdict *v, int status)
{
    if (status == DKV_OK || status == DKV_PENDING)
        return conclude(v, ARCHIVE_RECOVERABLE, status);
    if (status == ARCHIVE_EKEY)
        return conclude(v, ARCHIVE_INACCESSIBLE, status);
    return conclude(v, archive_is_unreadable(status) ? ARCHIVE_DAMAGED : ARCHIVE_UNAVAILABLE,
                    status);
}

/* --- claims --- */

/* A cluster logs each claim before it puts it, so a claim that its log lacks is another's. Returns
 * the newest such claim that counts against `own`, or NULL. */
static const struct archive_name *find_rival(const struct archive_catalogue *c,
                                             const struct archive_name *own,
                                             struct archive_standing *s)
{
    const struct archive_name *rival = NULL;

    s->was_first = true;
    s->is_challenged = own->index != 0 && c->challenge.index == own->index;
    for (size_t i = 0; i < c->claims_count; i++) {
        const struct archive_name *claim = &c->claims[i];
        bool is_own_timeline = archive_id_equal(&claim->timeline, &own->timeline);

        s->last_claim = claim->index;
        if (claim->index == own->index && claim->nonce == own->nonce) {
            s->has_claim = true;
        } else if (claim->index >= own->index) {
            rival = claim;
            s->is_shared |= is_own_timeline;
            s->was_first &= claim->index > own->index && claim->reason != ARCHIVE_TAKEOVER;
        } else if (i + 1 == c->claims_count && !is_own_timeline) {
            rival = claim;
        }
    }
    s->was_first &= rival != NULL;
    return rival;
}

static int report_rival(const struct archive_id *timeline, const struct archive_name *own,
                        struct dkv_error *err)
{
    char id[ARCHIVE_ID_TEXT_SIZE];

    archive_id_format(timeline, id);
    if (archive_id_equal(timeline, &own->timeline))
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "another cluster with the same identity has claimed the archive, so "
                             "one of the two is a copy");
    return dkv_error_set(err, STATUS_EFOREIGN,
                         "the archive belongs to another cluster, with the timeline %s", id);
}

int archive_check_claim(struct archive_bucket *bucket, const struct archive_name *claim,
                        struct archive_standing *standing_out, struct dkv_error *err)
{
    struct archive_standing standing = {0};
    struct archive_catalogue c = {0};
    int status = archive_catalogue_add(&c, bucket, NULL, ARCHIVE_CLAIMS, claim->index, err);
    const struct archive_name *rival = find_rival(&c, claim, &standing);

    *standing_out = standing;
    if (rival != NULL)
        status = report_rival(&rival->timeline, claim, err);
    archive_catalogue_fini(&c);
    return status;
}

/* --- planning --- */

static void begin(struct archive_verdict *v)
{
    archive_verdict_end(v);
    v->standing = (struct archive_standing){0};
    v->goal = (struct archive_extraction){.goal = ARCHIVE_LATEST};
    v->plan.x = &v->goal;
}

static size_t first_segment_after(const struct archive_timeline *t, raft_index index)
{
    size_t i = 0;

    while (i < t->segments_count && t->segments[i].name.index <= index)
        i++;
    return i;
}

/* The size in the bucket of the plan's base, and of its segments up to the entry `last`. */
static uint64_t listed_bytes(const struct archive_plan *p, raft_index last)
{
    const struct archive_timeline *t = p->timeline;
    const struct archive_name *done = &p->done->name;
    uint64_t bytes = 0;

    for (const struct archive_listed *at = t->parts; at < t->segments + t->segments_count; at++) {
        if (at->name.kind == ARCHIVE_PART
                ? at->name.index == done->index && at->name.nonce == done->nonce
                : at->name.index > done->index && at->name.index <= last)
            bytes += at->bytes;
    }
    return bytes;
}

static void forget_reads(struct archive_verdict *v)
{
    v->verified = (struct archive_verified){0};
    v->cursor.done.index = 0;
}

static void place_cursor(struct archive_verdict *v)
{
    const struct archive_name *done = &v->plan.done->name, *read = &v->cursor.done;
    const struct archive_timeline *t = v->plan.timeline;

    if (v->verified.index != 0 && (v->verified.base_nonce != done->nonce ||
                                   v->verified.bytes != listed_bytes(&v->plan, v->verified.index)))
        forget_reads(v);
    if (done->index != read->index || done->nonce != read->nonce) {
        if (v->cursor.reader != NULL)
            kv_backup_reader_free(&v->cursor.reader);
        v->cursor = (struct archive_cursor){.done = *done, .index = done->index};
    }
    if (v->verified.index == 0 && v->cursor.part > v->plan.base.parts)
        v->verified =
            (struct archive_verified){done->nonce, done->index, listed_bytes(&v->plan, 0)};
    v->next = first_segment_after(t, v->cursor.index);
    v->next_unverified = first_segment_after(t, v->verified.index);
}

int archive_verdict_plan_any(struct archive_verdict *v, const struct archive_id *timeline,
                             struct dkv_error *err)
{
    int status;

    begin(v);
    v->goal.wanted_timeline = timeline;
    status = archive__make_plan(&v->plan, err);
    if (status == DKV_OK)
        place_cursor(v);
    else if (status == DKV_EINVAL && v->plan.timeline != NULL && v->plan.done == NULL)
        return conclude(v, ARCHIVE_CONTESTED, status);
    else if (v->plan.catalogue.count == 0 && status != DKV_ENOENT)
        return conclude(v, ARCHIVE_UNAVAILABLE, status);
    return conclude_from(v, status);
}

/* The planner needs no more than this: a week of segments would take sixty requests to list. */
static int list_chain(struct archive_plan *p, const struct archive_cluster *cluster,
                      struct dkv_error *err)
{
    const struct archive_id *own = &cluster->claim.timeline;
    int status = archive_catalogue_add(&p->catalogue, &p->bucket, own, "base/", 0, err);
    const struct archive_timeline *t = archive_find_timeline(&p->catalogue, own);
    raft_index base = t == NULL ? 0 : archive_timeline_end(t);

    if (status == DKV_OK)
        status = archive_catalogue_add(&p->catalogue, &p->bucket, own, "log/", base + 1, err);
    if (status == DKV_OK && cluster->parent_index != 0)
        status = archive_catalogue_add(&p->catalogue, &p->bucket, &cluster->parent, "log/",
                                       cluster->parent_index + 1, err);
    return status;
}

static int list(struct archive_verdict *v, const struct archive_cluster *cluster,
                struct dkv_error *err)
{
    struct archive_plan *p = &v->plan;
    int status = archive_catalogue_add(&p->catalogue, &p->bucket, NULL, ARCHIVE_CLAIMS, 0, err);
    bool has_rival =
        find_rival(&p->catalogue, &cluster->claim, &(struct archive_standing){0}) != NULL;

    if (status != DKV_OK || (has_rival && cluster->succeeds == ARCHIVE_SUCCEEDS_NONE))
        return status;
    if (!has_rival && p->catalogue.claims_count > 0)
        return list_chain(p, cluster, err);
    archive_catalogue_fini(&p->catalogue);
    return archive_catalogue_add(&p->catalogue, &p->bucket, NULL, "", 0, err);
}

/* `status` and the plan's timeline are those of archive_find_latest(). */
static bool may_succeed(const struct archive_plan *p, const struct archive_cluster *cluster,
                        int status)
{
    const struct archive_timeline *parent = archive_find_timeline(&p->catalogue, &cluster->parent);

    if (cluster->succeeds == ARCHIVE_SUCCEEDS_NONE)
        return false;
    if (cluster->succeeds == ARCHIVE_SUCCEEDS_BACKUP)
        return archive_catalogue_is_empty(&p->catalogue);
    if (parent == NULL)
        return status == DKV_ENOENT;
    return archive_timeline_end(parent) <= cluster->parent_index &&
           (cluster->succeeds == ARCHIVE_SUCCEEDS_NAMED ||
            (status == DKV_OK && p->timeline == parent));
}

/* The plan's timeline is another cluster's, and the one that a recovery takes. */
static int compare_backup(struct archive_verdict *v, const struct archive_cluster *cluster,
                          struct dkv_error *err)
{
    int status = archive__plan_timeline(&v->plan, err);

    if (status == DKV_OK)
        status = archive__check_backup(&v->plan, cluster->backup, err);
    v->standing.may_succeed = status == DKV_OK;
    if (status == DKV_OK || archive_is_unreadable(status))
        status = report_rival(&v->plan.timeline->id, &cluster->claim, err);
    return conclude(v, status == STATUS_EFOREIGN ? ARCHIVE_CONTESTED : ARCHIVE_UNAVAILABLE, status);
}

/* Succeeds if a recovery takes the cluster's timeline. */
static int check_timeline(struct archive_verdict *v, const struct archive_cluster *cluster,
                          struct dkv_error *err)
{
    struct archive_plan *p = &v->plan;
    struct archive_standing *s = &v->standing;
    const struct archive_name *rival = find_rival(&p->catalogue, &cluster->claim, s);
    const struct archive_timeline *own =
        archive_find_timeline(&p->catalogue, &cluster->claim.timeline);
    int status = archive_find_latest(&p->bucket, &p->catalogue, &p->timeline, err);

    if (p->timeline == NULL && status != DKV_ENOENT)
        return conclude(v, ARCHIVE_UNAVAILABLE, status);
    s->end = own == NULL ? 0 : archive_timeline_end(own);
    if (cluster->backup != NULL && status == DKV_OK && s->end == 0)
        return compare_backup(v, cluster, err);
    s->may_succeed = s->end == 0 && may_succeed(p, cluster, status);
    if (rival != NULL)
        return conclude(v, ARCHIVE_CONTESTED, report_rival(&rival->timeline, &cluster->claim, err));
    if (s->end == 0 && (p->timeline == NULL || p->catalogue.claims_count > 0))
        return conclude(
            v, ARCHIVE_DAMAGED,
            dkv_error_set(err, DKV_ENOENT, "the archive has no base backup of this cluster"));
    if (status == DKV_OK && p->timeline != own)
        status = report_rival(&p->timeline->id, &cluster->claim, err);
    return status == DKV_OK ? DKV_OK : conclude(v, ARCHIVE_CONTESTED, status);
}

/* The last object shows whether the timeline has the history of the cluster. */
static int inspect_end(struct archive_verdict *v, uint64_t claim, struct dkv_error *err)
{
    const struct archive_timeline *t = v->plan.timeline;
    const struct archive_catalogue *c = &v->plan.catalogue;
    size_t count = t->segments_count;
    bool is_segment = count > 0 && t->segments[count - 1].name.index == v->standing.end;
    const struct archive_name *last =
        is_segment ? &t->segments[count - 1].name : &t->bases[t->bases_count - 1].name;
    struct archive_segment segment;
    struct archive_base base;
    int status = is_segment ? archive_get_segment(&v->plan.bucket, last, &segment, err)
                            : archive_get_base(&v->plan.bucket, last, &base, err);

    if (status == DKV_OK)
        v->standing.end_term = is_segment ? segment.last_term : base.state.term;
    v->standing.ends_with_copy = archive_nonce_follows(last->nonce, claim);
    /* If the last leader has uploaded nothing else, only its claim shows the present key. */
    if (status == DKV_OK && v->standing.has_claim && claim > 1 &&
        !archive_nonce_follows(last->nonce, claim - 1))
        status = archive_get_claim(&v->plan.bucket, &c->claims[c->claims_count - 1], err);
    return status != ARCHIVE_EKEY && archive_is_unreadable(status) ? DKV_OK : status;
}

int archive_verdict_plan(struct archive_verdict *v, const struct archive_cluster *cluster,
                         struct dkv_error *err)
{
    struct archive_plan *p = &v->plan;
    int status;

    begin(v);
    p->is_for_writer = true;
    status = list(v, cluster, err);
    if (status != DKV_OK)
        return conclude(v, ARCHIVE_UNAVAILABLE, status);
    status = check_timeline(v, cluster, err);
    if (status != DKV_OK)
        return status;
    status = inspect_end(v, cluster->claim.index, err);
    if (status == DKV_OK)
        status = archive__plan_timeline(p, err);
    if (status != DKV_OK)
        return conclude_from(v, status);
    if (p->last < cluster->uploaded)
        status = dkv_error_set(err, DKV_ENOENT, "the archive has lost all after revision %" PRIu64,
                               p->base.state.base + p->last);
    for (size_t i = 0; i < p->timeline->segments_count; i++) {
        if (p->timeline->segments[i].name.index > p->done->name.index) {
            v->standing.log_bytes += p->timeline->segments[i].bytes;
            v->standing.cost++;
        }
    }
    v->standing.cost += p->base.parts + (p->base.bytes + v->standing.log_bytes) / COST_BYTES;
    place_cursor(v);
    /* A plan reads few objects, so alone it would let a blocked writer go on. */
    if (conclude_from(v, status) == DKV_OK && v->is_blocked)
        status = archive_verdict_read(v, err);
    return status == DKV_PENDING ? DKV_OK : status;
}

/* --- reading --- */

static int read_part(struct archive_verdict *v, struct dkv_error *err)
{
    struct archive_cursor *c = &v->cursor;
    struct archive_plan *p = &v->plan;
    struct kv_backup_info info;
    struct dkv_slice body;
    int status;

    if (c->reader == NULL)
        c->reader = kv_backup_reader_new(NULL, NULL);
    if (c->part == p->base.parts) {
        status = kv_backup_finish(c->reader, &info, err);
    } else {
        if (archive_get_part(&p->bucket, &c->done, &p->base, c->part, &body, err) != DKV_OK)
            return err->status;
        status = kv_backup_read(c->reader, body.data, body.len, err);
    }
    if (status != DKV_OK || c->part == p->base.parts)
        kv_backup_reader_free(&c->reader);
    c->part = status == DKV_OK ? c->part + 1 : 0;
    return archive__of_base(p, status, err);
}

/* Segments that overlap agree, and terms never fall, unless two clusters have written them. */
static int read_segment(struct archive_verdict *v, struct dkv_error *err)
{
    const struct archive_timeline *t = v->plan.timeline;
    const struct archive_name *name = &t->segments[v->next].name;
    struct archive_cursor *c = &v->cursor;
    struct archive_segment segment;
    struct raft_entry entry = {0};

    archive_read_ahead(&v->plan.bucket, &t->segments[v->next], t->segments_count - v->next);
    v->next++;
    if (archive_get_segment(&v->plan.bucket, name, &segment, err) != DKV_OK)
        return archive__pass_segment(&v->plan, name, c->index, err);
    while (segment.next <= name->index && archive_next_entry(&segment, &entry)) {
        if (entry.index < c->index || c->term == 0)
            continue;
        if (entry.index > c->index
                ? entry.term < c->term
                : entry.term != c->term || XXH3_64bits(entry.data, entry.len) != c->hash) {
            (void)dkv_error_set(err, DKV_ECORRUPT,
                                "it contradicts the segment before it, as with "
                                "cloned data directories");
            return archive_blame(name, err);
        }
    }
    c->index = entry.index;
    c->term = entry.term;
    c->hash = XXH3_64bits(entry.data, entry.len);
    return DKV_OK;
}

/* While the cursor reads old segments again, a new one comes first, because a flush waits for it. */
static int verify_segment(struct archive_verdict *v, struct dkv_error *err)
{
    const struct archive_timeline *t = v->plan.timeline;
    const struct archive_listed *listed = &t->segments[v->next_unverified];
    struct archive_segment segment;
    int status;

    if (v->next == v->next_unverified && v->cursor.part > v->plan.base.parts) {
        status = read_segment(v, err);
        if (v->cursor.index > v->verified.index)
            v->verified.index = v->cursor.index;
    } else {
        archive_read_ahead(&v->plan.bucket, listed, t->segments_count - v->next_unverified);
        status = archive_get_segment(&v->plan.bucket, &listed->name, &segment, err);
        if (status == DKV_OK)
            v->verified.index = listed->name.index;
        else
            status = archive__pass_segment(&v->plan, &listed->name, v->verified.index, err);
    }
    if (status == DKV_OK) {
        v->verified.bytes += listed->bytes;
        v->next_unverified++;
    }
    return status;
}

bool archive_verdict_is_verified(const struct archive_verdict *v)
{
    dkv_assert(v->answer == ARCHIVE_RECOVERABLE && v->plan.done != NULL);
    return v->verified.index != 0 && v->next_unverified == v->plan.timeline->segments_count;
}

int archive_verdict_read(struct archive_verdict *v, struct dkv_error *err)
{
    int status;

    dkv_assert(v->answer == ARCHIVE_RECOVERABLE && v->plan.done != NULL);
    if (v->verified.index != 0 && !archive_verdict_is_verified(v)) {
        status = verify_segment(v, err);
    } else if (v->cursor.part <= v->plan.base.parts) {
        status = read_part(v, err);
        if (status != DKV_OK)
            status = archive__pass_base(&v->plan, err);
        if (status == DKV_OK)
            place_cursor(v);
    } else if (v->next < v->plan.timeline->segments_count) {
        status = read_segment(v, err);
    } else {
        return DKV_OK;
    }
    /* The repair of a corrupted base does not wait for the log before it. */
    if (status == ARCHIVE_EKEY && v->plan.is_for_writer && v->plan.passed.status != DKV_OK)
        status = dkv_error_set(err, v->plan.passed.status, "%s", v->plan.passed.text);
    v->is_blocked = status == ARCHIVE_EKEY || (v->is_blocked && status != DKV_OK);
    if (status != ARCHIVE_EKEY && archive_is_unusable(status))
        forget_reads(v);
    return conclude_from(v, status == DKV_OK ? DKV_PENDING : status);
}

void archive_verdict_rewind(struct archive_verdict *v)
{
    v->cursor.done.index = 0;
    place_cursor(v);
}

void archive_verdict_end(struct archive_verdict *v)
{
    struct archive_plan *p = &v->plan;

    archive_read_ahead(&p->bucket, NULL, 0);
    archive_catalogue_fini(&p->catalogue);
    buf_fini(&p->bucket.object);
    *p = (struct archive_plan){.bucket = p->bucket};
}

void archive_verdict_fini(struct archive_verdict *v)
{
    archive_verdict_end(v);
    if (v->cursor.reader != NULL)
        kv_backup_reader_free(&v->cursor.reader);
}
