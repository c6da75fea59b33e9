#include "kv/files/restore.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/mem.h"
#include "kv/files/backup_io.h"
#include "kv/command.h"
#include "kv/lease.h"
#include "kv/log_time.h"
#include "kv/files/snapshot_format.h"

/* --- the revision --- */

#define SECOND_US    UINT64_C(1000000)
#define YEAR_2020_US (UINT64_C(1577836800) * SECOND_US)
/* Lua and its JSON library write a number with 14 digits. */
#define LUA_EXACT_END UINT64_C(100000000000000)

/* A clock before 2020 is wrong but may still order two rebuilds, so it gets a small share of the
 * range. The rest lasts until 2080. */
enum { STEP_US = 20, EARLY_STEP_US = 500 };

/* Release 0.4 counted microseconds. A cluster that has got such a revision must keep to them, or
 * its next rebuild from the same backup would repeat revisions. */
static uint64_t steps_at(uint64_t highest, uint64_t time_us)
{
    if (highest >= LUA_EXACT_END)
        return time_us;
    if (time_us < YEAR_2020_US)
        return time_us / EARLY_STEP_US;
    return YEAR_2020_US / EARLY_STEP_US + (time_us - YEAR_2020_US) / STEP_US;
}

static uint64_t steps_max(uint64_t highest)
{
    return highest >= LUA_EXACT_END ? KV_RESTORE_REVISION_MAX : LUA_EXACT_END / 100 * 99;
}

uint64_t kv_restore_revision_at(uint64_t highest, uint64_t time_us)
{
    uint64_t steps = steps_at(highest, time_us);

    return steps <= steps_max(highest) ? steps : 0;
}

bool kv_restore_trusts_clock(const struct kv_restore_basis *basis)
{
    uint64_t by_clock = kv_restore_revision_at(basis->highest, basis->now_us);

    if (basis->is_survivor && by_clock <= basis->highest)
        return false;
    return basis->now_us >= YEAR_2020_US && by_clock != 0 &&
           basis->now_us / SECOND_US >= basis->backup_time_s;
}

/* How far the cluster of the backup was ahead of the clock. The backup's time has whole seconds. */
static uint64_t lead_of_backup(const struct kv_restore_basis *basis)
{
    uint64_t time_us = basis->backup_time_s * SECOND_US;

    if (basis->backup_revision < steps_at(basis->highest, time_us + SECOND_US))
        return 0;
    return basis->backup_revision - steps_at(basis->highest, time_us);
}

uint64_t kv_restore_revision(const struct kv_restore_basis *basis)
{
    bool is_trusted = kv_restore_trusts_clock(basis);
    uint64_t by_clock = kv_restore_revision_at(basis->highest, basis->now_us);
    /* A gap would put the revision ahead of the clock, and a rebuild soon after would fall below it. */
    uint64_t least = basis->highest + (is_trusted ? 1 : KV_RESTORE_REVISION_GAP);

    /* A cluster that was ahead of the clock has gone on from there. */
    if (is_trusted)
        by_clock += lead_of_backup(basis);
    if (by_clock > steps_max(basis->highest))
        return basis->highest + KV_RESTORE_REVISION_GAP;
    return by_clock > least ? by_clock : least;
}

/* --- the command --- */

struct blob *kv_restore_encode(const struct kv_restore *restore)
{
    struct buf payload = {0};
    struct blob *command;

    dkv_assert(!restore->takes_tokens || restore->tokens.len == 0);
    buf_add_u64(&payload, restore->id);
    buf_add_u64(&payload, restore->checksum);
    buf_add_u64(&payload, restore->revision);
    buf_add_u8(&payload, restore->takes_tokens);
    buf_add_string(&payload, restore->node);
    buf_add_string(&payload, restore->path);
    buf_add(&payload, restore->tokens.data, restore->tokens.len);
    command =
        kv_command_encode_payload(KV_OP_RESTORE, (struct dkv_slice){payload.data, payload.len});
    buf_fini(&payload);
    return command;
}

int kv_restore_decode(const void *data, size_t len, struct kv_restore *restore_out)
{
    struct kv_command command;
    struct kv_record record;
    struct decoder d;

    if (kv_command_decode(data, len, &command) != DKV_OK || command.op != KV_OP_RESTORE)
        return DKV_EINVAL;
    d = decoder_of(command.payload.data, command.payload.len);
    restore_out->version = kv_command_version(data, len);
    restore_out->time_ms = command.trailer.time_ms;
    restore_out->purged = 0;
    restore_out->id = decoder_u64(&d);
    restore_out->checksum = decoder_u64(&d);
    restore_out->revision = decoder_u64(&d);
    restore_out->takes_tokens = decoder_u8(&d) != 0;
    (void)decoder_string(&d, restore_out->node, sizeof(restore_out->node));
    (void)decoder_string(&d, restore_out->path, sizeof(restore_out->path));
    restore_out->tokens = (struct dkv_slice){d.at, decoder_left(&d)};
    if (d.failed)
        return DKV_EINVAL;
    if (restore_out->tokens.len > 0 &&
        (restore_out->takes_tokens || kv_record_decode(restore_out->tokens, &record) != DKV_OK ||
         record.plain_len != 0))
        return DKV_EINVAL;
    return DKV_OK;
}

/* --- the check before the command --- */

/* Later user keys and inline leases are only looked up, because they need not fit into memory. The
 * machine keeps other leases and receipts there anyway. */
enum { FIRST_SLOTS = 1024, USER_KEYS_MAX = 6000000 };

/* It stands in place of a name space. */
enum { TAKES_ATTACHMENTS = 1 };

static struct kv_digest hash_of(uint8_t space, struct dkv_slice key)
{
    struct kv_digest hash = kv_digest_of((struct dkv_slice){&space, 1}, key);

    hash.high |= 1;
    return hash;
}

/* Returns the slot that has the hash, or the free one for it. */
static struct kv_digest *find_slot(const struct kv_restore_check *c, struct kv_digest hash)
{
    size_t at = (size_t)hash.low & (c->slots - 1);

    dkv_assert(c->count < c->slots);
    while (c->hashes[at].high != 0 &&
           (c->hashes[at].high != hash.high || c->hashes[at].low != hash.low))
        at = (at + 1) & (c->slots - 1);
    return &c->hashes[at];
}

static bool grow(struct kv_restore_check *c)
{
    struct kv_restore_check old = *c;
    size_t slots = old.slots == 0 ? FIRST_SLOTS : 2 * old.slots;
    struct kv_digest *hashes = mem_try(slots * sizeof(*hashes));

    if (hashes == NULL)
        return false;
    c->hashes = memset(hashes, 0, slots * sizeof(*hashes));
    c->slots = slots;
    for (size_t i = 0; i < old.slots; i++) {
        if (old.hashes[i].high != 0)
            *find_slot(c, old.hashes[i]) = old.hashes[i];
    }
    free(old.hashes);
    return true;
}

static int contradiction(const char *what, struct dkv_error *err)
{
    return dkv_error_set(err, KV_BACKUP_EDAMAGED, "the backup is corrupted: %s", what);
}

/* Only a lease that is not inline may have attachments. */
static void note_lease(struct kv_restore_check *check, struct dkv_slice key,
                       const struct kv_lease *lease)
{
    uint8_t name[KV_QUEUE_KEY_BYTES];

    if (lease->key.len == 0) {
        *find_slot(check, hash_of(TAKES_ATTACHMENTS, key)) = hash_of(TAKES_ATTACHMENTS, key);
        check->count++;
    }
    if (lease->clock == KV_CLOCK_TTL)
        kv_digest_add(
            &check->queue,
            hash_of(KV_SPACE_OWN,
                    kv_queue_key(name, (struct kv_queued){lease->deadline_ms, lease->id})));
}

int kv_restore_check_add(struct kv_restore_check *check, struct dkv_slice stored_key,
                         struct dkv_slice value, struct dkv_error *err)
{
    const uint8_t *space = stored_key.data;
    struct dkv_slice key = {space + 1, stored_key.len - 1};
    struct kv_attachment attachment;
    bool is_attachment = kv_attachment_decode(key, value, &attachment) == DKV_OK;
    /* An attachment is noted without its lease, because a key has at most one. */
    struct kv_digest hash = is_attachment ? hash_of(0, attachment.key) : hash_of(*space, key);
    struct kv_lease lease = {0};

    if (kv_key_has_own_prefix(key, KV_QUEUE_PREFIX)) {
        kv_digest_subtract(&check->queue, hash);
        return DKV_OK;
    }
    if (4 * check->count >= 3 * check->slots && !grow(check))
        return dkv_error_set(err, DKV_ENOMEM, "no memory to check the keys of the backup");
    if (find_slot(check, hash)->high != 0)
        return contradiction(is_attachment ? "a key is attached twice" : "a key occurs twice", err);
    if (kv_lease_decode(key, value, &lease) == DKV_OK)
        note_lease(check, key, &lease);
    if ((*space == KV_SPACE_USER || lease.key.len > 0) && check->count >= USER_KEYS_MAX)
        return DKV_OK;
    *find_slot(check, hash) = hash;
    check->count++;
    if (is_attachment)
        buf_add_u64(&check->leases, attachment.lease);
    return DKV_OK;
}

int kv_restore_check_finish(const struct kv_restore_check *check, struct dkv_error *err)
{
    for (size_t at = 0; at < check->leases.len; at += sizeof(uint64_t)) {
        uint8_t name[KV_LEASE_KEY_BYTES];
        struct dkv_slice key = kv_lease_key(name, get_u64(check->leases.data + at));

        if (find_slot(check, hash_of(TAKES_ATTACHMENTS, key))->high == 0)
            return contradiction("a key is attached to a lease that it lacks", err);
    }
    if (!kv_digest_equal(check->queue, (struct kv_digest){0}))
        return contradiction("its queue of deadlines does not match its leases", err);
    return DKV_OK;
}

void kv_restore_check_fini(struct kv_restore_check *check)
{
    free(check->hashes);
    buf_fini(&check->leases);
    *check = (struct kv_restore_check){0};
}

/* --- the snapshot --- */

/* A snapshot begins with its digest, so the backup is read twice: to count, and to write. */
struct conversion {
    struct fs *fs;
    const char *from;
    const struct kv_restore *restore;
    const struct kv_snapshot_info *info;
    const atomic_bool *is_cancelled;
    struct snapshot__writer *writer; /* NULL in the first pass */
    struct kv_state state;
};

static int put(struct conversion *c, struct dkv_slice key, struct dkv_slice stored)
{
    struct kv_record record;

    if (c->writer != NULL) {
        snapshot__add(c->writer, key, stored);
        return snapshot__sync_if_much(c->writer);
    }
    if (*(const uint8_t *)key.data == KV_SPACE_USER && kv_record_decode(stored, &record) == DKV_OK)
        c->state.large |= kv_large_bits(key.len - 1, kv_record_value_len(&record));
    return kv_state_add(&c->state, key, stored);
}

/* Nodes ignore a table of tokens that is older than theirs, so this one gets the new revision. */
static int put_tokens_of_backup(struct conversion *c, struct dkv_slice key, struct dkv_slice stored)
{
    struct kv_record record;
    struct buf renewed = {0};
    int status = kv_record_decode(stored, &record);

    dkv_assert(status == DKV_OK);
    record.revision = c->restore->revision;
    buf_add(&renewed, stored.data, stored.len);
    kv_record_put_header(renewed.data, &record);
    status = put(c, key, (struct dkv_slice){renewed.data, renewed.len});
    buf_fini(&renewed);
    return status;
}

static int on_record(void *ctx, struct dkv_slice key, struct dkv_slice stored,
                     struct dkv_error *err)
{
    struct conversion *c = ctx;
    int status = DKV_OK;

    if (!kv_backup_is_tokens_key(key))
        status = put(c, key, stored);
    else if (c->restore->takes_tokens)
        status = put_tokens_of_backup(c, key, stored);
    return status == DKV_OK ? DKV_OK : dkv_error_set(err, status, "%s", status_text(status));
}

/* The leader counts the age of the backup as downtime. */
static void take_clocks(struct kv_state *state, const struct kv_backup_info *backup)
{
    uint64_t time_ms = kv_backup_ttl_time_ms(backup);

    state->clock_ms = backup->clock_ms;
    state->downtime_ms = backup->downtime_ms;
    if (state->needs_version_9 && kv_time_is_plausible(time_ms))
        state->readings = (struct kv_readings){
            .ttl_clock_ms = kv_state_ttl_clock_ms(state), .count = 1, .of = {{.time_ms = time_ms}}};
}

static int put_all(struct conversion *c, struct dkv_error *err)
{
    static const char tokens_key[] = "o" KV_KEY_TOKENS;
    struct kv_backup_info backup;
    int status = kv_backup_read_file(c->fs, c->from, c->writer != NULL ? FS_ONCE : 0, on_record, c,
                                     c->is_cancelled, &backup, err);

    _Static_assert(KV_SPACE_OWN == 'o', "the key of the tokens begins with its name space");
    if (status != DKV_OK)
        return status;
    if (backup.checksum != c->restore->checksum ||
        (backup.is_compressed && !c->state.needs_version_6) ||
        (backup.needs_version_9 && !c->state.needs_version_9))
        return dkv_error_set(err, KV_RESTORE_ESOURCE, "%s is another backup", c->from);
    take_clocks(&c->state, &backup);
    if (c->restore->tokens.len == 0)
        return DKV_OK;
    return put(c, (struct dkv_slice){tokens_key, sizeof(tokens_key) - 1}, c->restore->tokens);
}

static int fill(void *ctx, struct snapshot__writer *writer)
{
    struct conversion *c = ctx;
    struct kv_home home = {.directory = 0};
    uint8_t state[KV_STATE_BYTES_MAX];
    struct dkv_error err = {0};
    int status;

    c->writer = writer;
    status = put_all(c, &err);
    if (status != DKV_OK)
        return status;
    memcpy(home.cluster_id, c->info->cluster_id, sizeof(home.cluster_id));
    kv_state_encode(state, &c->state, &home);
    snapshot__add(writer, kv_state_key(), (struct dkv_slice){state, kv_state_size(&c->state)});
    return snapshot__sync_if_much(writer);
}

int kv_restore_make_snapshot(struct fs *fs, const char *from, const char *to,
                             const struct kv_restore *restore, struct kv_snapshot_info *info,
                             const atomic_bool *is_cancelled, struct dkv_error *err)
{
    struct conversion c = {
        .fs = fs, .from = from, .restore = restore, .info = info, .is_cancelled = is_cancelled};
    int status;

    dkv_assert(restore->revision >= info->index);
    c.state = (struct kv_state){.index = info->index,
                                .term = info->term,
                                .is_v2 = true,
                                .needs_version_4 = restore->version >= KV_COMMAND_VERSION_4,
                                .needs_version_5 = restore->version >= KV_COMMAND_VERSION_5,
                                .needs_version_6 = restore->version >= KV_COMMAND_VERSION_6,
                                .needs_version_8 = restore->version >= KV_COMMAND_VERSION_8,
                                .needs_version_9 = restore->version >= KV_COMMAND_VERSION_9,
                                .base = restore->revision - info->index,
                                .changed = restore->revision,
                                .time_ms = restore->time_ms,
                                .has_time = restore->time_ms != 0};
    if (c.state.needs_version_5) {
        c.state.version_5_since = restore->revision;
        c.state.purged = restore->purged;
    }
    if (restore->version >= KV_COMMAND_VERSION_7) {
        c.state.version_7_since_ms = 1;
        c.state.key_revision = restore->revision;
    }
    status = put_all(&c, err);
    /* A lack of file descriptors or memory passes, and says nothing about the file. */
    if (status == DKV_ECANCELED || status == DKV_EUNAVAIL || status == DKV_ENOMEM)
        return status;
    if (status != DKV_OK)
        return KV_RESTORE_ESOURCE;
    info->digest = c.state.digest;
    info->keys = c.state.keys;
    return snapshot__write(fs, to, info, fill, &c, err);
}
