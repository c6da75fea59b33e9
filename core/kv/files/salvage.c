#include "kv/files/salvage.h"

#include <inttypes.h>

#include "base/codec.h"
#include "base/error.h"
#include "base/minmax.h"
#include "kv/files/salvage_doubts.h"
#include "kv/files/snapshot_format.h"
#include "kv/machine/lease_table.h"
#include "kv/txn.h"

struct pass {
    struct dkv_read read;
    const struct kv_salvage *salvage;
    struct kv_state stored, found, kept;
    uint64_t ttl_clock_ms; /* at least, by the leases that were found */
    struct kv_lease_table leases;
    struct snapshot__writer *writer;
    struct kv_footprint footprint;
    struct buf *report; /* NULL: nobody asks. */
    bool has_lease_table, is_foreign, has_tokens;
};

static struct dkv_slice without_space(struct dkv_slice key)
{
    return (struct dkv_slice){(const uint8_t *)key.data + 1, key.len - 1};
}

/* --- what there is --- */

static int count_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct pass *p = container_of(read, struct pass, read);
    struct kv_record record;
    struct kv_lease lease;

    if (kv_state_is_at(key))
        p->is_foreign |= kv_state_decode(stored, &p->salvage->home, &p->stored) != DKV_OK;
    if (key.len == 0 || kv_record_decode(stored, &record) != DKV_OK)
        return 0;
    (void)kv_state_add(&p->found, key, stored);
    kv_footprint_add(&p->footprint, key.len, stored.len);
    p->has_tokens |= kv_key_is_tokens(without_space(key));
    p->found.changed = max_u64(p->found.changed, record.revision);
    if (p->has_lease_table && kv_lease_decode(without_space(key), record.value, &lease) == DKV_OK &&
        kv_lease_table_find(&p->leases, lease.id) == NULL) {
        kv_lease_table_add(&p->leases, &lease)->is_inline = lease.key.len > 0;
        p->found.needs_version_9 |= lease.ends_when_empty && lease.clock != KV_CLOCK_UNDECIDED;
        /* A renewal adds less than twice the TTL, so the clock was at least there. */
        if (lease.deadline_ms > 2 * lease.ttl_ms) {
            uint64_t *clock_ms =
                lease.clock == KV_CLOCK_TTL ? &p->ttl_clock_ms : &p->found.clock_ms;

            *clock_ms = max_u64(*clock_ms, lease.deadline_ms - 2 * lease.ttl_ms);
        }
    }
    return 0;
}

static bool is_whole(const struct pass *p)
{
    return p->stored.term != 0 && kv_digest_equal(p->stored.digest, p->found.digest);
}

static int stop_reading(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    (void)read;
    (void)key;
    (void)stored;
    return 1;
}

bool kv_salvage_peek(const struct kv_salvage *salvage, raft_index *index_out)
{
    *index_out = 0;
    return salvage->plugin.salvage(salvage->folder, 0, &(struct dkv_read){.emit = stop_reading},
                                   index_out) != DKV_ENOMEM;
}

static int read_state(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct pass *p = container_of(read, struct pass, read);

    if (!kv_state_is_at(key))
        return 0;
    p->is_foreign = kv_state_decode(stored, &p->salvage->home, &p->stored) != DKV_OK;
    return 1;
}

raft_term kv_salvage_peek_term(const struct kv_salvage *salvage)
{
    struct pass p = {.read.emit = read_state, .salvage = salvage};

    (void)salvage->plugin.salvage(salvage->folder, 0, &p.read, &(uint64_t){0});
    return p.is_foreign ? 0 : p.stored.term;
}

/* Whole data that the log continues is best, then the newest, then the one with most keys. */
int kv_salvage_choose(struct kv_salvage *salvage)
{
    uint64_t most = 0;

    for (uint32_t attempt = 0;; attempt++) {
        struct pass p = {.read.emit = count_record, .salvage = salvage};
        uint64_t index = 0;
        int status = salvage->plugin.salvage(salvage->folder, attempt, &p.read, &index);
        uint64_t keys = is_whole(&p) ? UINT64_MAX : p.found.keys;
        bool is_final = is_whole(&p) && (status == DKV_OK || index >= salvage->log_from);

        if (status != DKV_OK && status != DKV_ECORRUPT)
            return status == DKV_ENOENT ? DKV_OK : status;
        if (p.is_foreign || index == 0 ||
            !(is_final || index > salvage->index || (index == salvage->index && keys > most)))
            continue;
        most = keys;
        salvage->attempt = attempt;
        salvage->index = index;
        salvage->term = p.stored.term;
        salvage->is_intact = is_final && status == DKV_OK;
        salvage->live = kv_footprint_live_data(&p.footprint);
        if (is_final)
            return DKV_OK;
    }
}

/* --- what is kept --- */

int kv_salvage_read(const struct kv_salvage *salvage, struct dkv_read *read)
{
    uint64_t index = 0;

    (void)salvage->plugin.salvage(salvage->folder, salvage->attempt, read, &index);
    return index == salvage->index ? DKV_OK : DKV_EIO;
}

static bool lacks_entries(const struct pass *p)
{
    return p->salvage->index < p->kept.index;
}

static void keep(struct pass *p, struct dkv_slice key, struct dkv_slice stored)
{
    if (p->writer != NULL)
        snapshot__add(p->writer, key, stored);
    else
        (void)kv_state_add(&p->kept, key, stored);
}

/* Attachments are rebuilt, because a key that has lost its own would never expire. */
static void attach(struct pass *p, struct dkv_slice key, const struct kv_record *of)
{
    uint8_t name[1 + KV_ATTACHMENT_KEY_BYTES_MAX] = {KV_SPACE_OWN}, size[sizeof(uint32_t)];
    uint8_t bytes[KV_RECORD_HEADER_BYTES + sizeof(size)];
    struct kv_record record = {.changes = 1, .value = {size, sizeof(size)}};

    record.create_revision = record.revision = of->revision;
    put_u32(size, (uint32_t)kv_change_size(key, of));
    keep(p, (struct dkv_slice){name, 1 + kv_attachment_key(name + 1, of->lease, key).len},
         kv_record_encode(bytes, &record));
}

/* The queue is rebuilt for the same reason. */
static void enqueue(struct pass *p, const struct kv_lease *lease)
{
    uint8_t name[1 + KV_QUEUE_KEY_BYTES] = {KV_SPACE_OWN}, bytes[KV_RECORD_HEADER_BYTES];

    (void)kv_queue_key(name + 1, (struct kv_queued){lease->deadline_ms, lease->id});
    keep(p, (struct dkv_slice){name, sizeof(name)}, kv_record_encode(bytes, &KV_QUEUE_RECORD));
}

static int keep_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct pass *p = container_of(read, struct pass, read);
    struct kv_record record;
    struct kv_lease lease;

    if (key.len == 0 || key.len > 1 + KV_KEY_BYTES_MAX || kv_state_is_at(key) ||
        kv_record_decode(stored, &record) != DKV_OK ||
        kv_key_has_own_prefix(without_space(key), KV_ATTACHMENT_PREFIX) ||
        kv_key_has_own_prefix(without_space(key), KV_QUEUE_PREFIX))
        return 0;
    /* Entries that are missing may have revoked some. */
    if (kv_key_is_tokens(without_space(key)) && lacks_entries(p))
        return 0;
    if (record.lease != 0 && kv_lease_table_find(&p->leases, record.lease) == NULL) {
        if (p->report != NULL && *(const uint8_t *)key.data == KV_SPACE_USER) {
            buf_add_text(p->report, "lost        with its lease: ");
            kv_losses_report_key(p->report, key);
            buf_add_text(p->report, "\n");
        }
        return 0;
    }
    if (record.lease != 0 && !kv_lease_table_find(&p->leases, record.lease)->is_inline)
        attach(p, without_space(key), &record);
    if (kv_lease_decode(without_space(key), record.value, &lease) == DKV_OK &&
        lease.clock == KV_CLOCK_TTL)
        enqueue(p, &lease);
    keep(p, key, stored);
    return 0;
}

static int fill(void *ctx, struct snapshot__writer *writer)
{
    struct pass *p = ctx;
    uint8_t state[KV_STATE_BYTES_MAX];

    p->writer = writer;
    kv_state_encode(state, &p->kept, &p->salvage->home);
    keep(p, kv_state_key(), (struct dkv_slice){state, kv_state_size(&p->kept)});
    return kv_salvage_read(p->salvage, &p->read) == DKV_OK ? snapshot__sync_if_much(writer)
                                                           : DKV_EIO;
}

static void begin_state(struct pass *p, const struct kv_snapshot_info *info)
{
    struct kv_state *kept = &p->kept;

    *kept = p->stored;
    if (p->stored.term == 0) {
        *kept = p->found;
        kept->is_v2 = kept->needs_version_4 = kept->needs_version_5 = kept->needs_version_6 = true;
        kept->needs_version_8 = kept->needs_version_9;
        kept->version_7_since_ms = kept->needs_version_9;
        kept->downtime_ms = max_u64(p->ttl_clock_ms, kept->clock_ms) - kept->clock_ms;
        kept->base = max_u64(kept->changed, info->index) - info->index;
    }
    kept->index = info->index;
    kept->term = info->term;
    kept->digest = (struct kv_digest){0};
    kept->keys = kept->leases = kept->attachments = kept->receipts = 0;
    kept->inline_leases = kept->undecided_leases = kept->first_deadline_ms = 0;
}

/* Finds the leases, and then the state of what is kept. The caller frees the table of leases. */
static int prepare(struct pass *p, const struct kv_snapshot_info *info, struct dkv_error *err)
{
    const struct kv_salvage *salvage = p->salvage;
    int status;

    kv_lease_table_init(&p->leases, (uint64_t[2]){salvage->home.directory, info->index});
    p->has_lease_table = true;
    p->read.emit = count_record;
    status = kv_salvage_read(salvage, &p->read);
    begin_state(p, info);
    p->read.emit = keep_record;
    if (status != DKV_OK || kv_salvage_read(salvage, &p->read) != DKV_OK)
        return dkv_error_set(err, DKV_EIO, "%s cannot be read again", salvage->folder);
    return DKV_OK;
}

int kv_salvage_save(const struct kv_salvage *salvage, struct fs *fs, const char *path,
                    struct kv_snapshot_info *info, struct dkv_error *err)
{
    struct pass p = {.salvage = salvage};
    int status = prepare(&p, info, err);

    memcpy(info->cluster_id, salvage->home.cluster_id, sizeof(info->cluster_id));
    info->digest = p.kept.digest;
    info->keys = p.kept.keys;
    if (status == DKV_OK)
        status = snapshot__write(fs, path, info, fill, &p, err);
    kv_lease_table_fini(&p.leases);
    return status;
}

/* --- the report --- */

/* A storage that never had tokens has lost none. */
static const char *describe_tokens(const struct pass *p, const struct kv_losses *losses)
{
    if (p->has_tokens && !lacks_entries(p))
        return ", and the tokens and users";
    if (p->has_tokens || losses->lacks[KV_KIND_TOKENS] || losses->is_anywhere)
        return ", but no tokens or users";
    return "";
}

static void report_sums(const struct pass *p, const struct kv_losses *losses)
{
    if (lacks_entries(p))
        buf_addf(p->report, "lost        all writes of entries %" PRIu64 " to %" PRIu64 "\n",
                 p->salvage->index + 1, p->kept.index);
    if (p->stored.term == 0)
        buf_add_text(p->report, "lost        the number of keys and their digest\n");
    else if (!is_whole(p))
        buf_addf(p->report, "lost        %" PRId64 " of %" PRIu64 " keys, and the digest differs\n",
                 (int64_t)(p->stored.keys - p->kept.keys), p->stored.keys);
    buf_addf(p->report, "kept        %" PRIu64 " keys and %" PRIu64 " leases%s\n", p->kept.keys,
             p->kept.leases, describe_tokens(p, losses));
}

static int report_doubts(const struct pass *p, const struct kv_losses *losses,
                         const struct kv_salvage_log *log)
{
    bool has_state = p->stored.term != 0;
    bool has_small_values = p->stored.needs_version_4 && !(p->stored.large & KV_LARGE_VALUE);
    const struct kv_doubts_start start = {
        .salvage = p->salvage,
        .losses = losses,
        .leases = &p->leases,
        .is_clock_estimated = !has_state || lacks_entries(p),
        .are_revisions_estimated = !has_state && p->kept.base != 0,
        .base = p->kept.base,
        .value_bytes_max = has_small_values ? 1u << 20 : KV_VALUE_BYTES_MAX};

    return kv_doubts_report(&start, log, p->report);
}

int kv_salvage_report(const struct kv_salvage *salvage, const struct kv_snapshot_info *info,
                      const struct kv_salvage_log *log, struct buf *report, struct dkv_error *err)
{
    struct pass p = {.salvage = salvage, .report = report};
    struct kv_losses losses = {0};
    int status = prepare(&p, info, err);

    if (status == DKV_OK && !is_whole(&p))
        status = kv_losses_find(salvage, &p.stored, &p.found, p.has_tokens, &losses);
    losses.is_anywhere |= lacks_entries(&p);
    if (status == DKV_OK) {
        kv_losses_report(&losses, report);
        report_sums(&p, &losses);
    }
    if (status == DKV_OK && (!is_whole(&p) || lacks_entries(&p)))
        status = report_doubts(&p, &losses, log);
    kv_losses_fini(&losses);
    kv_lease_table_fini(&p.leases);
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(err, status, "find out what %s has lost: %s",
                                            salvage->folder, status_text(status));
}
