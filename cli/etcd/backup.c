#include "cli/etcd/backup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/human.h"
#include "cli/etcd/gateway.h"
#include "cli/fields.h"
#include "cli/term/term.h"
#include "common/bisect.h"
#include "kv/lease.h"
#include "kv/txn.h"

/* --- records --- */

static int flush(struct etcd_backup *backup)
{
    const struct etcd_backup_config *config = backup->config;
    bool is_written =
        backup->out.len == 0 || config->write(config->context, slice_of_buf(&backup->out));

    buf_reset(&backup->out);
    return is_written ? CTL_OK : CTL_FAILED;
}

static int add_record(struct etcd_backup *backup, uint8_t space, struct dkv_slice key,
                      const struct kv_record *record)
{
    buf_reset(&backup->stored_key);
    buf_add_u8(&backup->stored_key, space);
    buf_add(&backup->stored_key, key.data, key.len);
    kv_backup_add(&backup->writer, slice_of_buf(&backup->stored_key),
                  kv_record_encode(buf_reserve(&backup->stored, kv_record_size(record)), record),
                  &backup->out);
    return flush(backup);
}

static int add_own_record(struct etcd_backup *backup, struct dkv_slice key, struct dkv_slice value)
{
    const struct kv_record record = {.changes = 1,
                                     .create_revision = backup->revision,
                                     .revision = backup->revision,
                                     .value = value};

    return add_record(backup, KV_SPACE_OWN, key, &record);
}

/* --- leases --- */

/* That of the first lease whose id is not lower. */
static size_t lease_index(const struct etcd_backup *backup, uint64_t id)
{
    size_t low = 0, high = backup->leases.count;

    BISECT(low, high, middle, backup->leases.at[middle].id < id);
    return low;
}

struct etcd_lease *etcd_backup_find_lease(const struct etcd_backup *backup, uint64_t id)
{
    size_t i = lease_index(backup, id);

    return i < backup->leases.count && backup->leases.at[i].id == id ? &backup->leases.at[i] : NULL;
}

struct etcd_lease *etcd_backup_add_lease(struct etcd_backup *backup, uint64_t id)
{
    struct etcd_lease *lease = etcd_backup_find_lease(backup, id), added = {.id = id};
    size_t i;

    dkv_assert(id != 0);
    if (lease != NULL)
        return lease;
    i = lease_index(backup, id);
    ARRAY_PUSH(&backup->leases, added);
    lease = &backup->leases.at[i];
    memmove(lease + 1, lease, (backup->leases.count - 1 - i) * sizeof(*lease));
    *lease = added;
    return lease;
}

/* False if the lease is full. */
static bool attach(struct etcd_lease *lease, struct dkv_slice key, size_t size)
{
    if (lease->keys == KV_CHANGE_KEYS_MAX || lease->bytes + size > KV_CHANGE_BYTES_MAX)
        return false;
    lease->keys++;
    lease->bytes += size;
    buf_add_u32(&lease->attachments, (uint32_t)size);
    buf_add_u16(&lease->attachments, (uint16_t)key.len);
    buf_add(&lease->attachments, key.data, key.len);
    return true;
}

static int write_lease(struct etcd_backup *backup, const struct etcd_lease *from)
{
    const struct kv_lease lease = {
        .id = from->id, .ttl_ms = from->ttl_ms, .deadline_ms = from->left_ms};
    uint8_t name[KV_LEASE_KEY_BYTES], value[KV_LEASE_VALUE_BYTES_MAX];

    if (from->ttl_ms == 0 && from->keys == 0)
        return CTL_OK;
    dkv_assert(kv_ttl_is_valid(from->ttl_ms) && from->left_ms <= from->ttl_ms);
    return add_own_record(backup, kv_lease_key(name, lease.id), kv_lease_encode(value, &lease));
}

static int write_attachments(struct etcd_backup *backup, const struct etcd_lease *lease)
{
    struct decoder rest = decoder_of(lease->attachments.data, lease->attachments.len);
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX];
    int exit = CTL_OK;

    while (exit == CTL_OK && decoder_left(&rest) > 0) {
        struct dkv_slice size = {decoder_bytes(&rest, sizeof(uint32_t)), sizeof(uint32_t)}, key;

        key.len = decoder_u16(&rest);
        key.data = decoder_bytes(&rest, key.len);
        exit = add_own_record(backup, kv_attachment_key(name, lease->id, key), size);
    }
    return exit;
}

/* --- keys --- */

bool etcd_key_is_valid(const struct etcd_key *key, uint64_t revision)
{
    return key->key.len > 0 && key->version > 0 && key->version <= INT64_MAX &&
           key->create_revision > 0 && key->create_revision <= key->revision &&
           key->revision <= revision;
}

static void leave_out(struct etcd_backup *backup, struct dkv_slice key, const char *why)
{
    struct buf name = {0};

    backup->unsupported++;
    gateway_show_key(&name, key);
    if (backup->config->skips_unsupported)
        say_warning("skipped the key %s: it %s", buf_to_text(&name), why);
    else
        say_error(CTL_LIMIT, "the key %s %s", buf_to_text(&name), why);
    buf_fini(&name);
}

int etcd_backup_add_key(struct etcd_backup *backup, const struct etcd_key *key)
{
    const struct etcd_backup_config *config = backup->config;
    const struct kv_record record = {.changes = (uint32_t)key->version,
                                     .create_revision = key->create_revision,
                                     .revision = key->revision,
                                     .value = key->value,
                                     .lease = key->lease};
    char why[128];

    dkv_assert(etcd_key_is_valid(key, backup->revision));
    if (kv_key_is_own(key->key))
        (void)snprintf(why, sizeof(why), "begins with a zero byte, which dkv reserves");
    else if (key->key.len > config->key_max)
        (void)snprintf(why, sizeof(why), "has %zu bytes, and --key-max is %" PRIu64, key->key.len,
                       config->key_max);
    else if (key->value.len > config->value_max)
        (void)snprintf(why, sizeof(why), "has a value of %zu bytes, and --value-max is %" PRIu64,
                       key->value.len, config->value_max);
    else if (key->version > UINT32_MAX)
        (void)snprintf(why, sizeof(why), "has a version above %" PRIu32, UINT32_MAX);
    else if (key->lease != 0 && !attach(etcd_backup_add_lease(backup, key->lease), key->key,
                                        kv_change_size(key->key, &record)))
        (void)snprintf(why, sizeof(why), "takes the lease %016" PRIx64 " beyond %d keys or %s",
                       key->lease, KV_CHANGE_KEYS_MAX, human_size(KV_CHANGE_BYTES_MAX).text);
    else
        return add_record(backup, KV_SPACE_USER, key->key, &record);
    leave_out(backup, key->key, why);
    return CTL_OK;
}

int etcd_backup_end_keys(const struct etcd_backup *backup)
{
    uint64_t count = backup->unsupported;

    if (count > 0 && !backup->config->skips_unsupported)
        return say_error(CTL_LIMIT,
                         "dkv cannot hold %" PRIu64 " key%s. Change %s in etcd, add "
                         "--skip-unsupported, or raise cluster.key_max or cluster.value_max and "
                         "give them as --key-max and --value-max, as in 4MiB",
                         count, human_plural(count), count == 1 ? "it" : "them");
    if (count > 0)
        say_warning("the backup lacks %" PRIu64 " key%s that dkv cannot hold", count,
                    human_plural(count));
    return CTL_OK;
}

/* --- the whole --- */

void etcd_backup_begin(struct etcd_backup *backup, const char *source, uint64_t revision)
{
    struct kv_backup_info info = {
        .cluster = "etcd", .time_s = (uint64_t)time(NULL), .revision = revision};

    dkv_assert(backup->revision == 0 && revision > 0);
    dkv_assert(backup->config->key_max <= KV_KEY_BYTES_MAX);
    dkv_assert(backup->config->value_max <= KV_VALUE_BYTES_MAX);
    backup->revision = revision;
    (void)snprintf(info.node, sizeof(info.node), "%.*s", (int)sizeof(info.node) - 1, source);
    kv_backup_begin(&backup->writer, &info, &backup->out);
}

int etcd_backup_end(struct etcd_backup *backup, struct dkv_slice users)
{
    const struct dkv_slice users_key = {KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1};
    int exit = users.len > 0 ? add_own_record(backup, users_key, users) : CTL_OK;

    for (size_t i = 0; i < backup->leases.count && exit == CTL_OK; i++)
        exit = write_lease(backup, &backup->leases.at[i]);
    for (size_t i = 0; i < backup->leases.count && exit == CTL_OK; i++)
        exit = write_attachments(backup, &backup->leases.at[i]);
    if (exit != CTL_OK)
        return exit;
    kv_backup_end(&backup->writer, &backup->out);
    return flush(backup);
}

void etcd_backup_fini(struct etcd_backup *backup)
{
    for (size_t i = 0; i < backup->leases.count; i++)
        buf_fini(&backup->leases.at[i].attachments);
    free(backup->leases.at);
    kv_backup_writer_fini(&backup->writer);
    buf_fini(&backup->out);
    buf_fini(&backup->stored_key);
    buf_fini(&backup->stored);
}
