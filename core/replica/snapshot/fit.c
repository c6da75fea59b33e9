/* Whether a snapshot fits on this node's disk. A job asks before it writes one, and the answer for
 * the next snapshot is renewed every second, for the warning.
 *
 * The size of a storage says little about that of its snapshot, so the records' bytes are counted.
 * The machine counts how they change, and a check of the storage gives the sum to begin with. */
#include "replica/snapshot/state.h"

#include "base/error.h"
#include "common/scratch.h"
#include "common/space.h"
#include "history/files.h"
#include "replica/repair/api.h"
#include "replica/stats.h"

enum {
    MEASURE_US = 1000 * 1000,
    /* A leader that still has a snapshot for this node offers it again within this time. */
    OFFER_US = 3 * SNAPSHOT_RETRY_US,
    /* With less than this left, the history gives up its files and the log may be full. */
    HEADROOM_BYTES = 8 << 20
};

static uint64_t excess(uint64_t bytes, uint64_t over)
{
    return bytes > over ? bytes - over : 0;
}

/* --- the live data --- */

void snapshot__content_replaced(struct replica *r)
{
    /* The first content is there before this module. */
    if (r->snapshots == NULL)
        return;
    r->snapshots->fit.count = r->state.index == 0 ? COUNT_KNOWN : COUNT_UNKNOWN;
    r->snapshots->fit.uncounted_bytes = 0;
}

void snapshot__count_begins(struct replica *r)
{
    if (r->snapshots->fit.count == COUNT_UNKNOWN)
        r->snapshots->fit.count = COUNT_RUNNING;
}

void snapshot__counted(struct replica *r, const struct kv_state *state, const struct kv_state *sum)
{
    struct snapshot_fit *fit = &r->snapshots->fit;

    if (fit->count != COUNT_RUNNING)
        return;
    fit->count = COUNT_KNOWN;
    fit->uncounted_bytes = sum->record_bytes - state->record_bytes;
}

bool snapshot__needs_count(const struct replica *r)
{
    return r->config.ops->measure_disk != NULL && r->snapshots->fit.count != COUNT_KNOWN;
}

uint64_t snapshot__file_bytes(const struct replica *r, const struct kv_state *state)
{
    const struct snapshot_fit *fit = &r->snapshots->fit;
    int64_t bytes = fit->uncounted_bytes + state->record_bytes;
    const struct live_data live = {.records = kv_state_records(state),
                                   .record_bytes = (uint64_t)bytes};

    if (fit->count != COUNT_KNOWN || bytes < 0)
        return 0;
    return space_estimate(SPACE_MAKE_SNAPSHOT, &live, 0).data_dir_bytes;
}

/* Where a copy of the whole storage would fit, the count is not worth waiting for. */
bool snapshot__awaits_count(const struct replica *r)
{
    const struct snapshot_fit *fit = &r->snapshots->fit;
    struct storage_check_view check;

    if (!snapshot__needs_count(r))
        return false;
    replica__check_view(r, &check);
    return check.result == VIEW_CHECK_RUNNING &&
           (!fit->is_measured ||
            r->config.ops->storage_bytes(r->config.ctx) > fit->disk.available_bytes);
}

/* --- in the job that writes a file --- */

static uint64_t history_bytes(const struct replica *r)
{
    return r->config.history_disk == NULL ? 0 : history_get_reach(r->config.history).disk_bytes;
}

static enum snapshot_verdict judge_missing(const struct replica *r, uint64_t missing_bytes)
{
    return missing_bytes <= history_bytes(r) ? SNAPSHOT_FITS_WITHOUT_HISTORY : SNAPSHOT_CANNOT_FIT;
}

static void explain_missing(uint64_t missing_bytes, struct dkv_error *err)
{
    (void)dkv_error_set(err, DKV_ENOSPC, "the disk of node.data_dir lacks %llu bytes for it",
                        (unsigned long long)missing_bytes);
}

enum snapshot_verdict snapshot__judge_space(const struct replica *r, uint64_t file_bytes,
                                            struct dkv_error *err)
{
    struct replica_disk disk;
    uint64_t missing;

    if (r->config.ops->measure_disk == NULL)
        return SNAPSHOT_FITS;
    r->config.ops->measure_disk(r->config.ctx, &disk);
    missing = excess(file_bytes, disk.available_bytes);
    if (missing == 0 || disk.may_compress)
        return SNAPSHOT_FITS;
    explain_missing(missing, err);
    return judge_missing(r, missing);
}

enum snapshot_verdict snapshot__judge_failure(const struct replica *r, uint64_t file_bytes,
                                              uint64_t written_bytes)
{
    return judge_missing(r, max_u64(excess(file_bytes, written_bytes), 1));
}

/* --- whether an incoming snapshot can be installed --- */

/* The bytes that are missing while the history stays. */
struct shortfall {
    uint64_t file_bytes;     /* to receive the file */
    uint64_t data_dir_bytes; /* on that disk, for the whole installation */
    uint64_t storage_bytes;  /* on a disk of the storage's own, where the history frees nothing */
};

/* The leader's next file has much the same records, unless its size has changed. */
static uint64_t known_page_bytes(const struct snapshot_receiver *in)
{
    enum { SIMILAR_SHARE = 16 };
    uint64_t fewer = excess(in->unfit_total, in->total), more = excess(in->total, in->unfit_total);

    if (fewer + more > in->unfit_total / SIMILAR_SHARE)
        return 0;
    return excess(in->unfit_page_bytes, 2 * fewer); /* Pages are at least half full. */
}

/* An installation removes all segments, and begins one. So it frees the least size to which the log
 * need not be cut, which leaves out the last segment, the spares and the recycled files. */
static uint64_t freed_log_bytes(const struct replica *r)
{
    SCRATCH struct wal_stats log;
    uint64_t low = 0, high;

    wal_stats(r->wal, &log);
    high = log.file_bytes;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;

        if (wal_cut_for(r->wal, middle) == 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct snapshot_demand snapshot__demand(const struct replica *r)
{
    const struct snapshot_receiver *in = &r->snapshots->receiver;
    struct snapshot_demand demand = {.file_bytes = in->total, .page_bytes = known_page_bytes(in)};

    if (r->config.ops->measure_disk == NULL)
        return demand;
    /* A corrupted storage is replaced, and so frees all its space. */
    demand.grows_storage =
        r->config.ops->storage_has_files(r->config.ctx, &demand.spare_bytes) && !r->is_damaged;
    demand.replaces_file = !snapshot__sweeps_files(r);
    demand.log_bytes = freed_log_bytes(r);
    return demand;
}

static struct space_need estimate(const struct snapshot_demand *demand,
                                  const struct replica_disk *disk, uint64_t stored_bytes)
{
    const struct live_data live = {.record_bytes = demand->file_bytes,
                                   .stored_bytes = demand->grows_storage ? stored_bytes : 0};

    return space_estimate(SPACE_INSTALL_SNAPSHOT, &live, disk->storage_disk_bytes);
}

static struct shortfall find_shortfall(const struct snapshot_demand *demand,
                                       const struct replica_disk *disk, struct space_need need)
{
    uint64_t growth = excess(need.storage_bytes, demand->spare_bytes + disk->set_aside_bytes);
    uint64_t freed = demand->log_bytes + (demand->replaces_file ? disk->snapshot_bytes : 0);
    /* The log and the older snapshot go only after the file has come. */
    uint64_t peak = need.data_dir_bytes + (disk->has_storage ? excess(growth, freed) : 0);

    return (struct shortfall){
        .file_bytes = excess(need.data_dir_bytes, disk->available_bytes),
        .data_dir_bytes = excess(peak, disk->available_bytes),
        .storage_bytes = disk->has_storage ? 0 : excess(growth, disk->storage_available_bytes)};
}

/* A refusal rests only on what is certain, so nothing counts that may be compressed. */
static struct shortfall least_shortfall(const struct snapshot_demand *demand,
                                        const struct replica_disk *disk)
{
    uint64_t page_bytes = demand->page_bytes;
    struct space_need need;

    /* Only the whole file tells its pages. It is worth waiting for, unless it would fill the disk. */
    if (page_bytes == 0 && demand->file_bytes + HEADROOM_BYTES > disk->available_bytes)
        page_bytes = demand->file_bytes;
    need = estimate(demand, disk, disk->has_pages ? page_bytes : 0);
    need.storage_bytes -= need.optional_bytes;
    if (disk->may_compress)
        need.data_dir_bytes = 0;
    return find_shortfall(demand, disk, need);
}

/* If the file fits, the history stays until the restore needs its space. */
static enum snapshot_verdict judge_shortfall(const struct replica *r, struct shortfall missing)
{
    if (missing.storage_bytes != 0 || missing.data_dir_bytes > history_bytes(r))
        return SNAPSHOT_CANNOT_FIT;
    return missing.file_bytes != 0 ? SNAPSHOT_FITS_WITHOUT_HISTORY : SNAPSHOT_FITS;
}

enum snapshot_verdict snapshot__judge_install(const struct replica *r,
                                              const struct snapshot_demand *demand,
                                              struct dkv_error *err)
{
    struct replica_disk disk;
    struct shortfall missing;
    enum snapshot_verdict verdict;

    if (r->config.ops->measure_disk == NULL)
        return SNAPSHOT_FITS;
    r->config.ops->measure_disk(r->config.ctx, &disk);
    missing = least_shortfall(demand, &disk);
    verdict = judge_shortfall(r, missing);
    if (missing.file_bytes != 0)
        explain_missing(missing.data_dir_bytes, err);
    else if (verdict != SNAPSHOT_FITS)
        (void)dkv_error_set(err, DKV_ENOSPC,
                            "the disk of the storage lacks %llu bytes for its data",
                            (unsigned long long)missing.data_dir_bytes + missing.storage_bytes);
    return verdict;
}

bool snapshot__cannot_install(const struct replica *r)
{
    const struct snapshot_fit *fit = &r->snapshots->fit;
    const struct snapshot_demand demand = snapshot__demand(r);

    return fit->is_measured &&
           judge_shortfall(r, least_shortfall(&demand, &fit->disk)) == SNAPSHOT_CANNOT_FIT;
}

/* --- the warning --- */

static void measure_work(struct replica_job *job)
{
    const struct replica_config *config = &job->replica->config;

    config->ops->measure_disk(config->ctx, &container_of(job, struct snapshot_fit, job)->fresh);
}

static void measure_done(struct replica_job *job)
{
    struct snapshot_fit *fit = container_of(job, struct snapshot_fit, job);

    fit->disk = fit->fresh;
    fit->is_measured = true;
}

void snapshot__fit_tick(struct replica *r)
{
    struct snapshot_fit *fit = &r->snapshots->fit;

    if (r->config.ops->measure_disk == NULL || r->config.is_volatile || r->is_stopping ||
        fit->job.is_busy || r->now_us < fit->measure_us)
        return;
    fit->measure_us = r->now_us + MEASURE_US;
    replica__submit(r, ENV_QUEUE_BACKGROUND, &fit->job, measure_work, measure_done);
}

static uint64_t missing_for_making(const struct replica *r)
{
    const struct snapshots *s = r->snapshots;
    const struct kv_state applied = r->state;
    uint64_t file_bytes = snapshot__file_bytes(r, &applied);
    uint64_t missing = excess(file_bytes, s->fit.disk.available_bytes);

    /* Free space can mislead, as under a quota. */
    if (s->lacks_space && s->fit.unwritten_bytes != 0)
        return max_u64(missing, s->fit.unwritten_bytes);
    /* A file that is there serves a new member, or else is removed before the next is made. */
    if (snapshot__sweeps_files(r) && !s->lacks_space)
        missing = excess(missing, s->fit.disk.snapshot_bytes);
    return missing > history_bytes(r) ? missing : 0;
}

/* The file is there and the log is reset. Pages can make the data twice as large. */
static struct shortfall shortfall_of_failed_restore(const struct replica *r)
{
    const struct replica_disk *disk = &r->snapshots->fit.disk;
    struct snapshot_demand demand = snapshot__demand(r);
    struct space_need need = estimate(&demand, disk, 2 * demand.file_bytes);

    need.data_dir_bytes = 0;
    demand.log_bytes = 0;
    demand.replaces_file = false;
    return find_shortfall(&demand, disk, need);
}

/* The warning asks for more than the least: for uncompressed data, and for the reserve. */
static struct shortfall expected_shortfall(const struct replica *r)
{
    const struct replica_disk *disk = &r->snapshots->fit.disk;
    const struct snapshot_demand demand = snapshot__demand(r);
    uint64_t stored_bytes = demand.page_bytes != 0 ? demand.page_bytes : demand.file_bytes;

    return find_shortfall(&demand, disk, estimate(&demand, disk, stored_bytes));
}

static uint64_t missing_for_installing(const struct replica *r)
{
    bool has_failed = r->is_restoring
                          ? r->storage_is_full
                          : r->snapshots->receiver.refused_us != 0 || snapshot__cannot_install(r);
    struct shortfall missing;

    if (!has_failed)
        return 0;
    missing = r->is_restoring ? shortfall_of_failed_restore(r) : expected_shortfall(r);
    if (judge_shortfall(r, missing) != SNAPSHOT_CANNOT_FIT)
        return 0;
    return missing.data_dir_bytes + missing.storage_bytes;
}

static bool is_installing(const struct replica *r)
{
    const struct snapshot_receiver *in = &r->snapshots->receiver;

    return r->is_restoring || snapshot__has_live_source(r) ||
           (in->refused_us != 0 && r->now_us < in->refused_us + OFFER_US);
}

struct snapshot_shortage replica_snapshot_shortage(const struct replica *replica)
{
    struct snapshot_shortage shortage = {.is_incoming = is_installing(replica)};

    if (!replica->snapshots->fit.is_measured)
        return shortage;
    shortage.bytes =
        shortage.is_incoming ? missing_for_installing(replica) : missing_for_making(replica);
    if (shortage.bytes != 0)
        shortage.bytes += HEADROOM_BYTES;
    return shortage;
}
