#include "tools/commands.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/exit_codes.h"
#include "archive/store/bucket.h"
#include "archive/verdict.h"
#include "conf/conf.h"
#include "datadir/archive_file.h"
#include "datadir/identity_file.h"
#include "tools/archive_read.h"

#define PROBE_PREFIX "check/"
#define DAMAGE_ADVICE                                                                              \
    "If the cluster runs, restart its leader: the next one reads all objects, and repairs the "    \
    "archive. If not, --archive-list shows what is left."
#define RIVAL_ADVICE                                                                               \
    "If this node has missed an election, check on a running member. If a copy has the archive, "  \
    "run on the original: dkvctl archive takeover"
/* Only a running cluster knows whether it has the archive's data. */
#define CONTEST_ADVICE "If the cluster runs, \"dkvctl status\" names the next step."
#define VERSIONS_WARNING                                                                           \
    "warning: the bucket keeps old versions, so deleted objects still take space and hold purged " \
    "values. Unless it has one, add a lifecycle rule that expires noncurrent versions; see "       \
    "\"Versioned buckets\" in archive.md."

enum { GET_RETRIES = 2 };

struct check {
    struct archive_store *store;
    char probe[ARCHIVE_NAME_MAX]; /* the name of a test object, and its content */
    bool is_probe_listed;
    struct conf *conf;
    const char *url;
    bool is_source;                  /* Empty nodes with this configuration restore from it. */
    const struct archive_id *wanted; /* by archive.restore_from, or NULL */
    struct archive_verdict verdict;
    struct archive_file uploads;        /* of node.data_dir */
    char remark[2 * ARCHIVE_ERROR_MAX]; /* on the last step */
    int status;                         /* of the first failure */
};

static int try_put(struct check *c, struct dkv_error *err)
{
    struct dkv_slice content = {c->probe, strlen(c->probe)};

    return c->store->ops->put(c->store, c->probe, content, err);
}

/* The envelope verifies the content. */
static int read_object(struct check *c, const char *name, struct dkv_error *err)
{
    struct buf content = {0};
    int status = c->store->ops->get(c->store, name, &content, err);

    buf_fini(&content);
    return status;
}

static int try_get(struct check *c, struct dkv_error *err)
{
    return read_object(c, c->probe, err);
}

static void note_probe(void *ctx, const char *name, uint64_t bytes)
{
    struct check *c = ctx;

    (void)bytes;
    c->is_probe_listed |= strcmp(name, c->probe) == 0;
}

static int try_list(struct check *c, struct dkv_error *err)
{
    int status = c->store->ops->list(c->store, PROBE_PREFIX, "", note_probe, c, err);

    if (status == DKV_OK && !c->is_probe_listed)
        return dkv_error_set(err, DKV_EIO, "bucket: a listing lacks the object that was just put");
    return status;
}

/* An unknown answer needs no warning, because S3 would have named a version of the probe. */
static void warn_of_versions(struct check *c)
{
    struct dkv_error ignored;
    bool keeps;

    if (c->store->ops->keeps_versions(c->store, &keeps, &ignored) == DKV_OK && keeps)
        (void)snprintf(c->remark, sizeof(c->remark), "%s", VERSIONS_WARNING);
}

static int try_delete(struct check *c, struct dkv_error *err)
{
    int status = c->store->ops->remove(c->store, c->probe, err);

    if (status == DKV_OK && read_object(c, c->probe, err) == DKV_OK)
        return dkv_error_set(err, DKV_EIO, "bucket: the deleted object is still there");
    if (status == DKV_OK)
        warn_of_versions(c);
    return status;
}

/* Without a data directory, any cluster counts as this one. */
static bool is_of_this_cluster(struct check *c, const struct archive_id *timeline)
{
    struct cluster_identity identity = {0};
    struct dkv_error ignored;
    struct fs *fs;

    if (fs_posix_open(conf_settings(c->conf)->node.data_dir, &fs, &ignored) != DKV_OK)
        return true;
    (void)identity_file_read(fs, &identity);
    fs->ops->free(fs);
    return !cluster_identity_is_set(&identity) ||
           memcmp(identity.id, timeline->bytes, sizeof(identity.id) / 2) == 0;
}

/* A cluster that has yet to upload begins with such an archive. */
static bool may_hold_nothing(const struct check *c)
{
    const struct archive_catalogue *listed = &c->verdict.plan.catalogue;

    if (c->is_source)
        return c->verdict.goal.is_empty &&
               conf_settings(c->conf)->archive.restore == SETTINGS_RESTORE_IF_PRESENT;
    return listed->count + listed->claims_count == 0;
}

static int try_recovery(struct check *c, struct dkv_error *err)
{
    struct archive_verdict *v = &c->verdict;
    const struct archive_plan *plan = &v->plan;
    int status = archive_verdict_plan_any(v, c->wanted, err);
    char id[ARCHIVE_ID_TEXT_SIZE];

    if (status == DKV_ENOENT && may_hold_nothing(c)) {
        (void)snprintf(c->remark, sizeof(c->remark), "the archive is empty");
        return DKV_OK;
    }
    if (status == DKV_OK) {
        while ((status = archive_verdict_read(v, err)) == DKV_PENDING)
            continue;
    }
    if (status != DKV_OK) {
        if (v->answer == ARCHIVE_CONTESTED)
            (void)snprintf(c->remark, sizeof(c->remark), "%s", CONTEST_ADVICE);
        else if (v->answer == ARCHIVE_DAMAGED)
            (void)snprintf(c->remark, sizeof(c->remark), "%s", DAMAGE_ADVICE);
        return status == DKV_ENOENT ? DKV_ECORRUPT : status;
    }
    archive_id_format(&plan->timeline->id, id);
    if (!is_of_this_cluster(c, &plan->timeline->id)) {
        bool is_own = c->wanted == NULL && strcmp(c->url, conf_settings(c->conf)->archive.url) == 0;

        (void)snprintf(c->remark, sizeof(c->remark), "%s",
                       is_own ? CONTEST_ADVICE : archive_next_step(ARCHIVE_OTHER_SOURCE));
        return dkv_error_set(err, STATUS_EFOREIGN,
                             "a recovery takes the timeline %s, which is not that of the cluster "
                             "in node.data_dir",
                             id);
    }
    (void)snprintf(c->remark, sizeof(c->remark),
                   "a recovery gives revision %" PRIu64 " of the timeline %s%s%s",
                   plan->base.state.base + plan->last, id,
                   plan->passed.status != DKV_OK ? ", from an older base backup: " : "",
                   plan->passed.status != DKV_OK ? plan->passed.text : "");
    return DKV_OK;
}

static int read_uploads(struct check *c, struct dkv_error *err)
{
    const struct settings *s = conf_settings(c->conf);
    struct fs *fs;
    int status = fs_posix_open(s->node.data_dir, &fs, err);

    if (status != DKV_OK)
        return status;
    status = archive_file_read(fs, archive_file_bucket(c->url, s->archive.endpoint), &c->uploads);
    fs->ops->free(fs);
    return status;
}

/* It asks what the node would ask, with what that has saved. */
static int try_uploads(struct check *c, struct dkv_error *err)
{
    struct archive_cluster cluster = {
        .claim = {.index = c->uploads.claim, .nonce = c->uploads.nonce},
        .uploaded = c->uploads.index};
    struct archive_verdict v = {.plan.bucket = {.store = c->store, .retries = GET_RETRIES}};
    int status;

    memcpy(cluster.claim.timeline.bytes, c->uploads.timeline, sizeof(c->uploads.timeline));
    status = archive_verdict_plan(&v, &cluster, err);
    if (status == DKV_OK && v.standing.ends_with_copy)
        status = dkv_error_set(err, STATUS_EFOREIGN,
                               "the newest object was written under a claim that this node lacks");
    if (status != DKV_OK && v.answer != ARCHIVE_UNAVAILABLE && v.answer != ARCHIVE_INACCESSIBLE)
        (void)snprintf(c->remark, sizeof(c->remark), "%s",
                       v.answer == ARCHIVE_DAMAGED ? DAMAGE_ADVICE : RIVAL_ADVICE);
    archive_verdict_fini(&v);
    return status == DKV_ENOENT ? DKV_ECORRUPT : status;
}

static int try_extraction(struct check *c, struct dkv_error *err)
{
    return archive_try_extraction(c->conf, c->url, &c->verdict.plan.timeline->id, err);
}

static void run_step(struct check *c, const char *name,
                     int (*step)(struct check *c, struct dkv_error *err))
{
    struct dkv_error err = {0};
    int status = step(c, &err);

    if (status == DKV_OK)
        printf("  %-7s ok\n", name);
    else
        printf("  %-7s FAILED: %s\n", name, err.text);
    if (c->remark[0] != '\0')
        printf("          %s\n", c->remark);
    c->remark[0] = '\0';
    (void)fflush(stdout);
    if (c->status == DKV_OK)
        c->status = status;
}

static void compare_with_node(struct check *c)
{
    int status = read_uploads(c, &(struct dkv_error){0});

    if (status == DKV_OK) {
        run_step(c, "compare", try_uploads);
    } else if (status == DKV_ENOENT) {
        puts("  compare skipped: node.data_dir knows of no upload to this archive");
    } else if (status == DKV_EPERM) {
        puts("  compare skipped: this user may not read node.data_dir");
    } else {
        printf("  compare FAILED: the file ARCHIVE in node.data_dir: %s\n", status_text(status));
        c->status = status;
    }
}

static int check_url(struct check c, bool writes, bool is_full)
{
    struct dkv_error err = {0};

    if (bucket_open(c.conf, c.url, &c.store, &err) != DKV_OK) {
        fprintf(stderr, "dkvd: %s\n", err.text);
        return err.status;
    }
    puts(c.url);
    c.verdict.plan.bucket = (struct archive_bucket){.store = c.store, .retries = GET_RETRIES};
    snprintf(c.probe, sizeof(c.probe), PROBE_PREFIX "%" PRId64 "-%d", clock_wall_us(), getpid());
    if (writes)
        run_step(&c, "put", try_put);
    if (writes && c.status == DKV_OK) {
        run_step(&c, "get", try_get);
        run_step(&c, "list", try_list);
        run_step(&c, "delete", try_delete);
    }
    /* Credentials that may only read are enough for an extraction. */
    if (c.status == DKV_OK || c.status == DKV_EPERM)
        run_step(&c, "read", try_recovery);
    if (writes && c.status == DKV_OK)
        compare_with_node(&c);
    if (is_full && c.verdict.answer == ARCHIVE_RECOVERABLE)
        run_step(&c, "extract", try_extraction);
    archive_verdict_fini(&c.verdict);
    bucket_close(&c.store);
    return c.status;
}

int archive_check_main(struct conf *conf, bool is_full)
{
    const struct settings_archive *s = &conf_settings(conf)->archive;
    struct check own = {.conf = conf, .url = s->url}, source = {.conf = conf, .url = s->source_url};
    struct archive_id timeline;
    bool has_source;
    int status;

    source.wanted = archive_id_parse(s->source_timeline, &timeline) ? &timeline : NULL;
    has_source = source.wanted != NULL || strcmp(s->source_url, s->url) != 0;
    (has_source ? &source : &own)->is_source = settings_restores(s->restore);
    status = check_url(own, true, is_full);
    if (status == DKV_OK && has_source)
        status = check_url(source, false, is_full);
    if (status == DKV_OK)
        puts("dkvd: the archive works");
    else
        fputs("dkvd: the archive has failed the check\n", stderr);
    return exit_code_of(status);
}
