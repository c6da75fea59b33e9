#include "kv/files/salvage.h"

#include <inttypes.h>

#include "base/codec.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/text.h"
#include "kv/files/snapshot_format.h"
#include "kv/machine/lease_table.h"
#include "kv/txn.h"

struct pass {
    struct dkv_read read;
    const struct kv_salvage *salvage;
    struct kv_state stored, found, kept;
    struct kv_lease_table leases;
    struct snapshot__writer *writer;
    struct buf *report, previous; /* The latter is the last user's key. */
    bool is_foreign, is_in_gap, has_tokens;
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
    p->found.changed = max_u64(p->found.changed, record.revision);
    if (p->report != NULL && kv_lease_decode(without_space(key), record.value, &lease) == DKV_OK &&
        kv_lease_table_find(&p->leases, lease.id) == NULL) {
        (void)kv_lease_table_add(&p->leases, &lease);
        /* A renewal adds less than twice the TTL, so the clock was at least there. */
        if (lease.deadline_ms > p->found.clock_ms + 2 * lease.ttl_ms)
            p->found.clock_ms = lease.deadline_ms - 2 * lease.ttl_ms;
    }
    return 0;
}

static bool is_whole(const struct pass *p)
{
    return p->stored.term != 0 && kv_digest_equal(p->stored.digest, p->found.digest);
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
        if (is_final)
            return DKV_OK;
    }
}

/* --- what is kept --- */

static void report_key(const struct pass *p, const char *text, struct dkv_slice key)
{
    buf_add_text(p->report, text);
    text_add_go_string(p->report, key.data, key.len);
}

static bool is_users(struct dkv_slice key)
{
    return key.len > 0 && *(const uint8_t *)key.data == KV_SPACE_USER;
}

static void report_gaps(struct pass *p, struct dkv_slice key, struct dkv_slice unverified_key)
{
    if (key.len == 0) {
        if (!p->is_in_gap)
            report_key(p, "\nlost        records after ",
                       (struct dkv_slice){p->previous.data, p->previous.len});
        if (is_users(unverified_key))
            report_key(p, ", probably ", without_space(unverified_key));
    } else if (is_users(key)) {
        if (p->is_in_gap)
            report_key(p, ", before ", without_space(key));
        buf_reset(&p->previous);
        buf_add(&p->previous, without_space(key).data, key.len - 1);
    }
    p->is_in_gap = key.len == 0;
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

static int keep_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice stored)
{
    struct pass *p = container_of(read, struct pass, read);
    struct kv_record record;

    report_gaps(p, key, stored);
    if (key.len == 0 || key.len > 1 + KV_KEY_BYTES_MAX || kv_state_is_at(key) ||
        kv_record_decode(stored, &record) != DKV_OK ||
        kv_key_has_own_prefix(without_space(key), KV_ATTACHMENT_PREFIX))
        return 0;
    if (kv_key_is_tokens(without_space(key))) {
        /* Entries that are missing may have revoked some. */
        if (p->salvage->index < p->kept.index)
            return 0;
        p->has_tokens = true;
    }
    if (record.lease != 0 && kv_lease_table_find(&p->leases, record.lease) == NULL) {
        report_key(p, "\nlost        with its lease: ", without_space(key));
        return 0;
    }
    if (record.lease != 0)
        attach(p, without_space(key), &record);
    keep(p, key, stored);
    return 0;
}

int kv_salvage_read(const struct kv_salvage *salvage, struct dkv_read *read)
{
    uint64_t index = 0;

    (void)salvage->plugin.salvage(salvage->folder, salvage->attempt, read, &index);
    return index == salvage->index ? DKV_OK : DKV_EIO;
}

static int read_again(struct pass *p)
{
    return kv_salvage_read(p->salvage, &p->read);
}

static int fill(void *ctx, struct snapshot__writer *writer)
{
    struct pass *p = ctx;
    uint8_t state[KV_STATE_BYTES_MAX];

    p->writer = writer;
    kv_state_encode(state, &p->kept, &p->salvage->home);
    keep(p, kv_state_key(), (struct dkv_slice){state, kv_state_size(&p->kept)});
    return read_again(p) == DKV_OK ? snapshot__sync_if_much(writer) : DKV_EIO;
}

static void begin_state(struct pass *p, const struct kv_snapshot_info *info)
{
    struct kv_state *kept = &p->kept;

    *kept = p->stored;
    if (p->stored.term == 0) {
        *kept = p->found;
        kept->is_v2 = kept->needs_version_4 = kept->needs_version_5 = kept->needs_version_6 = true;
        kept->base = max_u64(kept->changed, info->index) - info->index;
    }
    kept->index = info->index;
    kept->term = info->term;
    kept->digest = (struct kv_digest){0};
    kept->keys = kept->leases = kept->attachments = kept->receipts = 0;
}

static void report_sums(const struct pass *p)
{
    buf_addf(p->report, "\nkept        %" PRIu64 " keys and %" PRIu64 " leases, %s\n", p->kept.keys,
             p->kept.leases, p->has_tokens ? "and the tokens and users" : "but no tokens or users");
    if (p->salvage->index < p->kept.index)
        buf_addf(p->report, "lost        all writes of entries %" PRIu64 " to %" PRIu64 "\n",
                 p->salvage->index + 1, p->kept.index);
    if (p->stored.term == 0)
        buf_add_text(p->report, "lost        the number of keys and their digest\n");
    else if (!is_whole(p))
        buf_addf(p->report, "lost        %" PRId64 " of %" PRIu64 " keys, and the digest differs\n",
                 (int64_t)(p->stored.keys - p->kept.keys), p->stored.keys);
}

int kv_salvage_save(const struct kv_salvage *salvage, struct fs *fs, const char *path,
                    struct kv_snapshot_info *info, struct buf *report, struct dkv_error *err)
{
    struct pass p = {.read.emit = count_record, .salvage = salvage, .report = report};
    int status;

    kv_lease_table_init(&p.leases, (uint64_t[2]){salvage->home.directory, info->index});
    status = read_again(&p);
    begin_state(&p, info);
    p.read.emit = keep_record;
    if (status != DKV_OK || read_again(&p) != DKV_OK)
        status = dkv_error_set(err, DKV_EIO, "%s cannot be read again", salvage->folder);
    report_sums(&p);
    memcpy(info->cluster_id, salvage->home.cluster_id, sizeof(info->cluster_id));
    info->digest = p.kept.digest;
    info->keys = p.kept.keys;
    if (status == DKV_OK && path != NULL)
        status = snapshot__write(fs, path, info, fill, &p, err);
    kv_lease_table_fini(&p.leases);
    buf_fini(&p.previous);
    return status;
}
