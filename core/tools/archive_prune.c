/* Removes the timelines that no recovery needs. The planner names the timeline that a recovery
 * takes, and nothing is removed unless all that it would load can be read. */
#include <stdlib.h>

#include "archive/store/bucket.h"
#include "archive/verdict.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "conf/conf.h"
#include "tools/archive_read.h"

struct pruning {
    const struct settings_archive *settings;
    const struct archive_id *wanted; /* NULL: all that have expired */
    struct archive_verdict verdict;
    const struct archive_catalogue *catalogue;
    uint64_t now_s;
    /* For each timeline. */
    const char **why_kept; /* NULL: it is removed. */
    size_t *generation;    /* 1 for the latest, 2 for its parent, and so on; 0: it is no ancestor */
};

static bool is_recent(const struct pruning *p, uint64_t time_s)
{
    return p->settings->retain_us == 0 || time_s + p->settings->retain_us / 1000000 >= p->now_s;
}

static const char *find_why_kept(const struct pruning *p, const struct archive_timeline *t)
{
    const struct archive_catalogue *c = p->catalogue;
    struct archive_id source;

    if (t == p->verdict.plan.timeline)
        return "a recovery takes it";
    if (c->claims_count > 0 && archive_id_equal(&t->id, &c->claims[c->claims_count - 1].timeline))
        return "its cluster has the newest claim";
    if (archive_id_parse(p->settings->source_timeline, &source) &&
        archive_id_equal(&t->id, &source))
        return "archive.restore_from names it";
    if (p->wanted != NULL)
        return archive_id_equal(&t->id, p->wanted) ? NULL : "--timeline names another";
    return is_recent(p, archive_last_upload_s(t)) ? "it has uploads within archive.retain" : NULL;
}

/* Numbers the ancestors, and keeps them as far back as one of them is needed. */
static int follow_parents(struct pruning *p, struct dkv_error *err)
{
    const struct archive_catalogue *c = p->catalogue;
    const struct archive_timeline *t = p->verdict.plan.timeline;
    size_t count = 0, needed = 0;
    struct archive_base base = {0};

    while (t != NULL && p->generation[t - c->timelines] == 0) {
        int status;

        p->generation[t - c->timelines] = ++count;
        if (p->why_kept[t - c->timelines] != NULL || is_recent(p, base.began_us / 1000000))
            needed = count;
        status = archive_get_any_base(&p->verdict.plan.bucket, t, &base, err);
        if (status != DKV_OK && !archive_is_unreadable(status))
            return status;
        t = status == DKV_OK ? archive_find_timeline(c, &base.parent) : NULL;
    }
    for (size_t i = 0; i < c->timelines_count; i++) {
        if (p->generation[i] != 0 && p->generation[i] <= needed && p->why_kept[i] == NULL)
            p->why_kept[i] = "the latest timeline continues it";
    }
    return DKV_OK;
}

/* The planner must give the same answer without the timelines that are removed. */
static int check_rest(struct pruning *p, struct dkv_error *err)
{
    struct archive_catalogue rest = *p->catalogue;
    const struct archive_timeline *latest;
    int status;

    rest.timelines = xcalloc(rest.timelines_count, sizeof(*rest.timelines));
    rest.timelines_count = 0;
    for (size_t i = 0; i < p->catalogue->timelines_count; i++) {
        if (p->why_kept[i] != NULL)
            rest.timelines[rest.timelines_count++] = p->catalogue->timelines[i];
    }
    status = archive_find_latest(&p->verdict.plan.bucket, &rest, &latest, err);
    if (status == DKV_OK && !archive_id_equal(&latest->id, &p->verdict.plan.timeline->id))
        status = dkv_error_set(err, DKV_EINVAL, "a recovery would take another timeline");
    free(rest.timelines);
    return status == DKV_OK ? DKV_OK : dkv_error_wrap(err, "after the removal");
}

static int choose(struct pruning *p, struct dkv_error *err)
{
    const struct archive_catalogue *c = p->catalogue;
    uint64_t uploaded_s = archive_last_upload_s(p->verdict.plan.timeline);
    int status;

    /* This machine's clock may be ahead, and so may the cluster's. */
    p->now_s = (uint64_t)clock_wall_us() / 1000000;
    if (uploaded_s < p->now_s)
        p->now_s = uploaded_s;
    p->why_kept = xcalloc(c->timelines_count, sizeof(*p->why_kept));
    p->generation = xcalloc(c->timelines_count, sizeof(*p->generation));
    for (size_t i = 0; i < c->timelines_count; i++)
        p->why_kept[i] = find_why_kept(p, &c->timelines[i]);
    status = follow_parents(p, err);
    if (status == DKV_OK && p->wanted != NULL) {
        const struct archive_timeline *t = archive_find_timeline(c, p->wanted);

        if (t == NULL)
            return dkv_error_set(err, DKV_ENOENT, "the archive has no such timeline");
        if (p->why_kept[t - c->timelines] != NULL)
            return dkv_error_set(err, DKV_EINVAL, "that timeline is needed: %s",
                                 p->why_kept[t - c->timelines]);
    }
    return status == DKV_OK ? check_rest(p, err) : status;
}

/* Returns how many timelines are removed. */
static size_t print_choice(const struct pruning *p)
{
    size_t count = 0;

    for (size_t i = 0; i < p->catalogue->timelines_count; i++) {
        const struct archive_timeline *t = &p->catalogue->timelines[i];
        char id[ARCHIVE_ID_TEXT_SIZE];

        archive_id_format(&t->id, id);
        if (p->why_kept[i] != NULL)
            printf("keep   %s: %s\n", id, p->why_kept[i]);
        else
            printf("remove %s: %zu objects\n", id,
                   t->bases_count + t->parts_count + t->segments_count);
        count += p->why_kept[i] == NULL;
    }
    (void)fflush(stdout);
    return count;
}

/* The `done` objects come first, so no base looks complete without its parts. */
static int remove_generation(struct pruning *p, size_t generation, struct dkv_error *err)
{
    for (size_t i = 0; i < p->catalogue->timelines_count; i++) {
        const struct archive_timeline *t = &p->catalogue->timelines[i];

        if (p->why_kept[i] != NULL || p->generation[i] != generation)
            continue;
        for (const struct archive_listed *at = t->bases; at < t->segments + t->segments_count;
             at++) {
            if (archive_remove(&p->verdict.plan.bucket, &at->name, err) != DKV_OK)
                return dkv_error_wrap(err, "delete");
        }
    }
    return DKV_OK;
}

/* Those of a timeline without objects go too, unless they are later than the latest timeline's. */
static int remove_claims(struct pruning *p, struct dkv_error *err)
{
    const struct archive_catalogue *c = p->catalogue;
    size_t count = c->claims_count;

    while (count > 0 &&
           !archive_id_equal(&c->claims[count - 1].timeline, &p->verdict.plan.timeline->id))
        count--;
    for (size_t i = 0; i < count; i++) {
        const struct archive_timeline *t = archive_find_timeline(c, &c->claims[i].timeline);

        if ((t == NULL || p->why_kept[t - c->timelines] == NULL) &&
            archive_remove(&p->verdict.plan.bucket, &c->claims[i], err) != DKV_OK)
            return dkv_error_wrap(err, "delete");
    }
    return DKV_OK;
}

/* A parent goes before its child, because after an interruption it could pass for the latest. */
static int remove_chosen(struct pruning *p, struct dkv_error *err)
{
    int status = remove_generation(p, 0, err);

    for (size_t i = p->catalogue->timelines_count; status == DKV_OK && i > 1; i--)
        status = remove_generation(p, i, err);
    return status == DKV_OK ? remove_claims(p, err) : status;
}

static int prune(struct pruning *p, bool is_confirmed, struct dkv_error *err)
{
    int status = archive_verdict_plan_any(&p->verdict, NULL, err);
    size_t count;

    if (status == DKV_OK)
        status = choose(p, err);
    if (status != DKV_OK)
        return dkv_error_wrap(err, "nothing is removed");
    count = print_choice(p);
    if (count == 0 || !is_confirmed) {
        puts(count == 0 ? "dkvd: there is nothing to remove" : "dkvd: add --yes to remove them");
        return DKV_OK;
    }
    do {
        status = archive_verdict_read(&p->verdict, err);
    } while (status == DKV_PENDING);
    if (status != DKV_OK)
        return dkv_error_wrap(err, "nothing is removed, since a recovery would fail");
    status = remove_chosen(p, err);
    if (status == DKV_OK)
        printf("dkvd: removed %zu of %zu timelines\n", count, p->catalogue->timelines_count);
    return status;
}

int archive_prune_main(struct conf *conf, const struct archive_id *timeline, bool is_confirmed)
{
    struct pruning p = {.settings = &conf_settings(conf)->archive, .wanted = timeline};
    struct dkv_error err = {0};
    int status = bucket_open(conf, p.settings->url, &p.verdict.plan.bucket.store, &err);

    p.catalogue = &p.verdict.plan.catalogue;
    if (status == DKV_OK)
        status = prune(&p, is_confirmed, &err);
    if (status != DKV_OK)
        fprintf(stderr, "dkvd: %s\n", err.text);
    archive_verdict_fini(&p.verdict);
    bucket_close(&p.verdict.plan.bucket.store);
    free(p.why_kept);
    free(p.generation);
    return status == DKV_ENOENT ? EXIT_CODE_DATA : exit_code_of(status);
}
