/* Founds a cluster from the archive. The leader extracts a backup, records its origin in the log,
 * and has the backup room restore it. The cluster serves once its own timeline has a base, or else
 * the next founding would take the parent again and lose the writes since.
 *
 * Each step follows from the log alone, so a new leader or a restart just goes on. */
#include "replica/archive/state.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/file.h"
#include "base/log.h"
#include "replica/identity/api.h"
#include "replica/identity/identity.h"

#define RETRY_US  SECONDS(2)
#define REPORT_US SECONDS(5)
/* A listing of a whole archive costs money, and only an operator is likely to change its result. */
#define OCCUPIED_US SECONDS(60)
#define LEFTOVER    "archive.restore = no is left over from an earlier start"

enum { MARKER_DOUBLINGS_MAX = 10 };

/* --- the job --- */

static void report(struct archive_extraction *x, enum archive_phase phase, uint64_t done,
                   uint64_t total)
{
    struct archive_founding *f = container_of(x, struct archive_founding, extraction);
    uint64_t now_us = f->replica->env->ops->now_us(f->replica->env);

    if (now_us < f->reported_us + REPORT_US)
        return;
    f->reported_us = now_us;
    log_info("snapshot", "archive.extracting", "the cluster's data is being extracted",
             LOG_STR("step", archive_phase_text(phase)), LOG_U64("done", done),
             LOG_U64("total", total), LOG_END);
}

/* An empty cluster begins with a restore too, so its revisions are above those of any lost one. */
static int write_empty_backup(struct archive_extraction *x)
{
    struct fs *fs = x->fs;
    struct kv_backup_writer writer = {0};
    struct buf bytes = {0};
    struct fs_file *file;
    int status = fs->ops->open(fs, FOUNDING_PATH, FS_WRITE | FS_CREATE, &file);

    if (status == DKV_OK) {
        int closed;

        kv_backup_begin(&writer, &(struct kv_backup_info){0}, &bytes);
        kv_backup_end(&writer, &bytes);
        status = file_write(file, bytes.data, bytes.len, 0);
        closed = fs->ops->close(file);
        status = status != DKV_OK ? status : closed;
    }
    kv_backup_writer_fini(&writer);
    buf_fini(&bytes);
    if (status != DKV_OK)
        (void)snprintf(x->error, sizeof(x->error), "write %s: %s", x->path, status_text(status));
    return status;
}

/* STATUS_EFOREIGN: the store has data. */
static int check_no_data(struct archive_store *store, struct dkv_error *err)
{
    struct archive_bucket bucket = {.store = store};
    struct archive_catalogue catalogue = {0};
    int status = archive_catalogue_add(&catalogue, &bucket, NULL, "", 0, err);

    if (status == DKV_OK && archive_newest_with_content(&catalogue) != NULL)
        status = dkv_error_set(err, STATUS_EFOREIGN, "archive.url has data of its own");
    archive_catalogue_fini(&catalogue);
    return status;
}

/* A forgotten archive.restore_from would drop all that was written since it was last used. */
static int check_source(const struct archive_host *host, struct archive_extraction *x)
{
    struct dkv_error err = {0};
    int status = DKV_OK;

    if (host->is_source_elsewhere)
        status = check_no_data(host->store, &err);
    else if (x->wanted_timeline != NULL)
        status = archive_check_timeline_is_last(host->store, x->wanted_timeline, &err);
    if (status == STATUS_EFOREIGN)
        (void)snprintf(
            x->error, sizeof(x->error),
            "archive.restore_from may be outdated, because %.100s; to recover the newest "
            "data, restart the nodes without it; to take it anyway, with a new archive.url",
            err.text);
    else if (status != DKV_OK)
        (void)snprintf(x->error, sizeof(x->error), "%s", err.text);
    return status;
}

/* A cluster that was made with another one's settings has its URL, but a key of its own. */
static void blame_url(struct archive_extraction *x)
{
    char cause[sizeof(x->error)];

    memcpy(cause, x->error, sizeof(cause));
    (void)snprintf(x->error, sizeof(x->error),
                   "another cluster may use this archive.url; if so, give this one its own, and "
                   "otherwise the archive's key: %.280s",
                   cause);
}

static void extract(struct replica_job *job)
{
    struct archive_founding *f = container_of(job, struct archive_founding, job);
    struct fs *fs = f->extraction.fs;

    f->status = check_source(&f->replica->config.archive, &f->extraction);
    if (f->status != DKV_OK)
        return;
    /* If either fails, creating the file says why. */
    (void)fs->ops->mkdir(fs, BACKUP_WORK_DIR);
    (void)fs->ops->remove(fs, FOUNDING_PATH);
    f->status = archive_extract(&f->extraction);
    if (f->status == ARCHIVE_EKEY && f->extraction.url == NULL && f->extraction.good_revision == 0)
        blame_url(&f->extraction);
    if (!f->extraction.is_empty)
        return;
    if (f->replica->config.archive.restore == ARCHIVE_RESTORE_IF_PRESENT)
        f->status = write_empty_backup(&f->extraction);
    else
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error),
                       "the archive is empty, and archive.restore is required");
}

/* A marker that was seen once still counts during an outage. */
static bool may_pass_over(struct archive_founding *f)
{
    char pass_over[sizeof(f->pass_over)];

    if (!f->marking.is_no || f->pass_over[0] != '\0')
        return false;
    if (!archive_shows_leftover(f->replica->config.archive.store, &f->marking, pass_over))
        return true;
    memcpy(f->pass_over, pass_over, sizeof(pass_over));
    return false;
}

static void check_empty(struct replica_job *job)
{
    struct archive_founding *f = container_of(job, struct archive_founding, job);
    struct dkv_error err = {0};

    f->status = may_pass_over(f) ? DKV_OK : check_no_data(f->replica->config.archive.store, &err);
    if (f->status != DKV_OK && f->marking.is_no)
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error),
                       LEFTOVER "; %.160s; to recover the archive's data, restart the nodes "
                                "with archive.restore = required; to start empty again, add "
                                "archive.pass_over = %s",
                       f->status == STATUS_EFOREIGN ? "the archive has data" : err.text,
                       f->pass_over);
    else if (f->status == STATUS_EFOREIGN)
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error),
                       "the archive has data, and these nodes are empty; if its cluster is lost, "
                       "restart them with archive.restore = required to recover it; if another "
                       "cluster uses it, restart them with another archive.url");
    else if (f->status != DKV_OK)
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error),
                       "%s; a new cluster waits until it can tell whether its archive has data; "
                       "if it has none, archive.restore = no starts the cluster",
                       err.text);
}

static void check_backup(struct replica_job *job)
{
    struct archive_founding *f = container_of(job, struct archive_founding, job);
    const struct replica_config *config = &f->replica->config;
    const struct backup_host *host = &config->backup_host;
    struct kv_backup_info backup;
    struct dkv_error err = {0};
    struct buf start = {0};

    f->status = DKV_OK;
    if (may_pass_over(f))
        return;
    f->status = host->read_founding(host->ctx, 0, KV_BACKUP_HEAD_BYTES, &start, &err);
    if (f->status == DKV_OK)
        f->status = kv_backup_read_head((struct dkv_slice){start.data, start.len}, &backup, &err);
    buf_fini(&start);
    if (f->status != DKV_OK) {
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error), "%.150s: %.240s",
                       host->founding_name, err.text);
        return;
    }
    f->status = archive_check_backup_is_newest(config->archive.store, &backup, &err);
    if (f->marking.is_no)
        (void)snprintf(f->extraction.error, sizeof(f->extraction.error),
                       LEFTOVER
                       "; %.140s; to recover from the archive, restart the nodes with "
                       "archive.restore = required and without backup.restore_from; to take the "
                       "backup again, add archive.pass_over = %s",
                       err.text, f->pass_over);
    else
        (void)snprintf(
            f->extraction.error, sizeof(f->extraction.error),
            "%.200s; to recover from the archive, restart the nodes with archive.restore = "
            "required and without backup.restore_from; to take the backup anyway, with "
            "archive.restore = no",
            err.text);
}

/* --- the raft thread --- */

static void fail(struct archive_founding *f, const char *why)
{
    struct replica *r = f->replica;

    f->phase = FOUNDING_NONE;
    f->retry_us = r->now_us + RETRY_US + (r->now_us - f->began_us);
    f->retry_us += f->status == STATUS_EFOREIGN ? OCCUPIED_US : 0;
    if (strncmp(why, f->error, sizeof(f->error) - 1) != 0)
        log_error("snapshot", "archive.founding_failed",
                  "the cluster cannot be bootstrapped from the archive; it serves nothing, and "
                  "keeps trying",
                  LOG_STR("err", why), LOG_END);
    (void)snprintf(f->error, sizeof(f->error), "%.399s", why);
}

static void on_checked(struct replica_job *job)
{
    struct archive_founding *f = container_of(job, struct archive_founding, job);
    struct replica *r = f->replica;

    if (atomic_load(&r->archive->is_cancelled))
        return;
    archive__wake(r);
    /* Data that was seen once is still there during an outage, and a backup shows that there was some. */
    if (f->status == STATUS_EFOREIGN || r->config.archive.checks_backup || f->marking.is_no)
        r->config.archive.tolerates_outage = false;
    if (f->status != DKV_OK && !r->config.archive.tolerates_outage) {
        fail(f, f->extraction.error);
        return;
    }
    f->phase = FOUNDING_NONE;
    f->error[0] = '\0';
    r->config.archive.must_be_empty = r->config.archive.checks_backup = false;
}

static struct archive_marking own_marking(const struct replica *r)
{
    struct archive_marking marking = r->config.archive.marking;

    archive_marker_set_identity(&marking.own, replica_identity(r));
    return marking;
}

static void begin_check(struct replica *r, replica_job_fn *check)
{
    struct archive_founding *f = &r->archive->founding;

    f->began_us = r->now_us;
    f->phase = FOUNDING_CHECKING;
    f->marking = own_marking(r);
    replica__submit(r, ENV_QUEUE_ARCHIVE, &f->job, check, on_checked);
}

static void on_extracted(struct replica_job *job)
{
    struct archive_founding *f = container_of(job, struct archive_founding, job);
    const struct archive_extraction *x = &f->extraction;
    char timeline[ARCHIVE_ID_TEXT_SIZE];

    if (atomic_load(x->is_cancelled))
        return;
    archive__wake(f->replica);
    if (f->status != DKV_OK) {
        fail(f, x->error);
        return;
    }
    f->phase = FOUNDING_EXTRACTED;
    f->error[0] = '\0';
    archive_id_format(&x->timeline, timeline);
    if (x->is_empty)
        log_info("snapshot", "archive.empty", "the archive is empty, so the cluster begins empty",
                 LOG_END);
    else
        log_info("snapshot", "archive.extracted", "the cluster is bootstrapped from the archive",
                 LOG_STR("timeline", timeline), LOG_U64("revision", kv_state_revision(&x->state)),
                 LOG_U64("keys", x->state.keys), LOG_END);
}

static void begin_extraction(struct replica *r)
{
    const struct archive_host *host = &r->config.archive;
    struct archive_founding *f = &r->archive->founding;
    bool names_timeline =
        host->source_timeline != NULL && archive_id_parse(host->source_timeline, &f->timeline);

    dkv_assert(host->source != NULL && host->scratch != NULL);
    dkv_assert(names_timeline || host->source_timeline == NULL || host->source_timeline[0] == '\0');
    f->began_us = f->reported_us = r->now_us;
    f->phase = FOUNDING_EXTRACTING;
    f->extraction =
        (struct archive_extraction){.store = host->source,
                                    .url = host->is_source_elsewhere ? host->source_url : NULL,
                                    .scratch = host->scratch,
                                    .wanted_timeline = names_timeline ? &f->timeline : NULL,
                                    .fs = r->env->fs,
                                    .path = FOUNDING_PATH,
                                    .is_cancelled = &r->archive->is_cancelled,
                                    .progress = report};
    f->extraction.hash_key[0] = r->env->ops->random(r->env);
    f->extraction.hash_key[1] = r->env->ops->random(r->env);
    replica__submit(r, ENV_QUEUE_ARCHIVE, &f->job, extract, on_extracted);
}

static void restore_extracted(struct replica *r)
{
    const struct archive_extraction *x = &r->archive->founding.extraction;
    struct cluster_origin origin = {.parent_index = x->state.index, .awaits_base = true};

    memcpy(origin.parent, x->timeline.bytes, sizeof(origin.parent));
    if (identity__record_origin(r, &origin))
        backup__found_from(r, FOUNDING_PATH);
}

/* A copy beside its original serves without a base, because it may write none. */
static bool is_copy(const struct replica *r)
{
    enum archive_answer answer = r->archive->inquiry.answer;

    return identity__origin(r)->parent_index != 0 &&
           (answer == ARCHIVE_CONTESTED || answer == ARCHIVE_UNRELATED);
}

/* --- this node's marker --- */

static void update_marker(struct replica_job *job)
{
    struct archive_marker_update *m = container_of(job, struct archive_marker_update, job);

    m->status = archive_update_markers(job->replica->config.archive.store, &m->marking, m->had_data,
                                       &(struct dkv_error){0});
}

/* The writer reports an archive that fails. */
static void on_marker_updated(struct replica_job *job)
{
    struct archive_marker_update *m = container_of(job, struct archive_marker_update, job);

    m->is_done = m->status == DKV_OK;
    m->retry_us = job->replica->now_us + (SECONDS(1) << m->failures);
    m->failures += m->failures < MARKER_DOUBLINGS_MAX;
}

/* The job is queued before the first upload. A bootstrap that fails leaves no marker. */
static void begin_marker_update(struct replica *r)
{
    struct archive_marker_update *m = &r->archive->marker;
    bool is_reachable = r->archive->progress.index != 0 && !m->had_data;

    if (!r->config.archive.updates_markers || m->is_done || m->job.is_busy || r->is_stopping ||
        (r->now_us < m->retry_us && !is_reachable) || !cluster_identity_is_set(replica_identity(r)))
        return;
    m->marking = own_marking(r);
    m->had_data = r->config.archive.has_seen_data || r->archive->progress.index != 0;
    replica__submit(r, ENV_QUEUE_ARCHIVE, &m->job, update_marker, on_marker_updated);
}

/* --- each turn --- */

void archive__found(struct replica *r)
{
    struct archive_founding *f = &r->archive->founding;
    bool leads = r->role == RAFT_LEADER && r->state.term == r->term && !r->is_stopping &&
                 cluster_identity_is_set(replica_identity(r));
    bool is_due = f->phase == FOUNDING_NONE && r->now_us >= f->retry_us;
    struct cluster_origin origin = *identity__origin(r);

    if (replica__lacks_valid_state(r))
        return;
    if (identity__awaits_archive(r)) {
        /* Each node has its own leftover to report. */
        if (is_due &&
            (r->role == RAFT_LEADER || (r->leader != 0 && r->config.archive.marking.is_no)))
            begin_check(r, check_empty);
    } else if (!identity__awaits_restore(r)) {
        begin_marker_update(r);
        if (f->phase == FOUNDING_EXTRACTED) {
            f->phase = FOUNDING_NONE;
            archive__remove_file(r, FOUNDING_PATH);
        }
        if (leads && origin.awaits_base && (r->archive->progress.index != 0 || is_copy(r))) {
            origin.awaits_base = false;
            (void)identity__record_origin(r, &origin);
        }
    } else if (r->config.archive.checks_backup) {
        if (is_due)
            begin_check(r, check_backup);
    } else if (leads && r->config.archive.restore != ARCHIVE_RESTORE_NO) {
        if (f->phase == FOUNDING_EXTRACTED)
            restore_extracted(r);
        else if (is_due)
            begin_extraction(r);
    }
}
