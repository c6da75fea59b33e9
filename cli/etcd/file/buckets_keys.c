/* The bucket "key" is a log of versions and tombstones, ordered by revision.  The first pass notes
 * where each key has its last version, and the second reads those in the order of the keys.  So
 * memory holds the keys, and no values.
 *
 * A compaction deletes in the order of revisions, so a tombstone never goes before the versions that
 * it hides, and an unfinished compaction changes nothing here. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base/assert.h"
#include "base/human.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/table.h"
#include "cli/etcd/file/buckets.h"
#include "cli/etcd/file/protobuf.h"
#include "cli/exit.h"
#include "cli/fields.h"
#include "cli/term/progress.h"
#include "cli/term/term.h"
#include "kv/files/restore.h"
#include "kv/lease.h"
#include "kv/txn.h"

struct entry {
    struct kv_table_link link;
    uint64_t offset;
    uint32_t len; /* of its last version; 0 if the key is deleted */
    uint32_t key_len;
    uint8_t key[];
};

struct reading {
    const struct bolt *bolt;
    struct etcd_backup *backup;
    uint64_t revision;
    struct kv_table index;
    ARRAY(void *) entries; /* owns each struct entry */
    uint64_t orphans;      /* keys whose lease does not exist */
    struct progress progress;
};

/* The file has no deadlines.  As after a start of etcd, a lease gets the time of its last checkpoint,
 * which a renewal clears, or else its whole TTL.  So none ends early. */
static int take_lease(void *context, const struct bolt_item *item)
{
    enum { ID = 1, TTL, REMAINING_TTL, FIELDS };
    const struct reading *r = context;
    struct protobuf_field fields[FIELDS];
    struct etcd_lease *lease;
    uint64_t ttl_s, left_s;

    if (!protobuf_read(item->value, FIELDS, fields) || item->key.len != sizeof(uint64_t) ||
        fields[ID].number != buckets_number(item->key) || fields[ID].number == 0 ||
        fields[TTL].number > KV_TTL_MS_MAX / 1000)
        return bolt_refuse(r->bolt, "a malformed lease", item->offset);
    ttl_s = max_u64(fields[TTL].number, 1);
    left_s = fields[REMAINING_TTL].number;
    lease = etcd_backup_add_lease(r->backup, fields[ID].number);
    lease->ttl_ms = 1000 * ttl_s;
    lease->left_ms = 1000 * (left_s > 0 ? min_u64(left_s, ttl_s) : ttl_s);
    return CTL_OK;
}

static bool decode_key(struct dkv_slice message, struct etcd_key *key_out)
{
    enum { KEY = 1, CREATE_REVISION, MOD_REVISION, KEY_VERSION, VALUE, LEASE, FIELDS };
    struct protobuf_field fields[FIELDS];
    bool is_valid = protobuf_read(message, FIELDS, fields);

    *key_out = (struct etcd_key){.key = fields[KEY].bytes,
                                 .value = fields[VALUE].bytes,
                                 .create_revision = fields[CREATE_REVISION].number,
                                 .revision = fields[MOD_REVISION].number,
                                 .version = fields[KEY_VERSION].number,
                                 .lease = fields[LEASE].number};
    return is_valid;
}

/* --- the first pass --- */

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    const struct entry *entry = (const void *)link;

    return (struct dkv_slice){entry->key, entry->key_len};
}

static struct entry *entry_of(struct reading *r, struct dkv_slice key)
{
    uint64_t hash = kv_table_hash(&r->index, key);
    struct kv_table_link *link = kv_table_find(&r->index, hash, key);
    struct entry *entry;

    if (link != NULL)
        return container_of(link, struct entry, link);
    entry = xmalloc(sizeof(*entry) + key.len);
    entry->key_len = (uint32_t)key.len;
    memcpy(entry->key, key.data, key.len);
    kv_table_add(&r->index, hash, &entry->link);
    ARRAY_PUSH(&r->entries, entry);
    return entry;
}

static int index_version(void *context, const struct bolt_item *item)
{
    struct reading *r = context;
    const char *name = item->key.data;
    bool is_tombstone =
        item->key.len == BUCKETS_REVISION_BYTES + 1 && name[BUCKETS_REVISION_BYTES] == 't';
    struct etcd_key key;
    struct entry *entry;

    if ((item->key.len != BUCKETS_REVISION_BYTES && !is_tombstone) || name[sizeof(uint64_t)] != '_')
        return bolt_refuse(r->bolt, "a malformed revision", item->offset);
    r->revision = max_u64(r->revision, buckets_number(item->key));
    /* etcdutl's --bump-revision leaves an empty record. */
    if (item->value.len == 0)
        return CTL_OK;
    if (!decode_key(item->value, &key) ||
        (!is_tombstone &&
         (key.revision != buckets_number(item->key) || !etcd_key_is_valid(&key, r->revision))))
        return bolt_refuse(r->bolt, "a malformed key", item->offset);
    entry = entry_of(r, key.key);
    entry->offset = item->offset;
    entry->len = is_tombstone ? 0 : (uint32_t)item->value.len;
    progress_update(&r->progress, item->bytes_read);
    return CTL_OK;
}

static int index_keys(struct reading *r)
{
    uint64_t hash_key[2];
    ssize_t got = getrandom(hash_key, sizeof(hash_key), 0);
    int exit;

    dkv_assert(got == sizeof(hash_key));
    kv_table_init(&r->index, hash_key, key_of);
    progress_start(&r->progress, "Reading", NULL, r->bolt->size);
    exit = bolt_scan(r->bolt, "key", index_version, r);
    (void)progress_finish(&r->progress);
    kv_table_clear(&r->index, NULL);
    kv_table_fini(&r->index);
    if (exit == CTL_OK && r->revision > KV_RESTORE_REVISION_MAX)
        return say_error(CTL_LIMIT, "%s is at revision %" PRIu64 ", and dkv takes up to %" PRIu64,
                         r->bolt->name, r->revision, KV_RESTORE_REVISION_MAX);
    return exit;
}

/* --- the second pass --- */

static int compare_entries(const void *a, const void *b)
{
    return kv_key_compare(key_of(*(void *const *)a), key_of(*(void *const *)b));
}

static int copy_key(struct reading *r, const struct entry *entry, struct buf *message)
{
    int exit = bolt_read(r->bolt, entry->offset, entry->len, message);
    struct etcd_key key;

    if (exit != CTL_OK)
        return exit;
    if (!decode_key(slice_of_buf(message), &key) || !etcd_key_is_valid(&key, r->revision) ||
        kv_key_compare(key.key, key_of(&entry->link)) != 0)
        return say_error(CTL_CONDITION, "%s has changed while it was read", r->bolt->name);
    if (key.lease != 0 && etcd_backup_find_lease(r->backup, key.lease) == NULL) {
        key.lease = 0;
        r->orphans++;
    }
    return etcd_backup_add_key(r->backup, &key);
}

static int copy_keys(struct reading *r)
{
    struct buf message = {0};
    int exit = CTL_OK;

    if (r->entries.count > 0)
        qsort(r->entries.at, r->entries.count, sizeof(*r->entries.at), compare_entries);
    etcd_backup_begin(r->backup, r->bolt->name, r->revision);
    progress_start(&r->progress, "Writing", "keys", r->entries.count);
    for (size_t i = 0; i < r->entries.count && exit == CTL_OK; i++) {
        const struct entry *entry = r->entries.at[i];

        if (entry->len > 0)
            exit = copy_key(r, entry, &message);
        progress_update(&r->progress, i + 1);
    }
    (void)progress_finish(&r->progress);
    buf_fini(&message);
    if (exit == CTL_OK && r->orphans > 0)
        say_warning("the lease of %" PRIu64
                    " key%s does not exist; as in etcd, such keys never expire",
                    r->orphans, human_plural(r->orphans));
    return exit;
}

int buckets_copy_keys(const struct bolt *bolt, uint64_t compacted, struct etcd_backup *backup)
{
    /* A compaction may have removed the tombstone that had the last revision. */
    struct reading r = {.bolt = bolt, .backup = backup, .revision = max_u64(compacted, 1)};
    int exit = bolt_scan(bolt, "lease", take_lease, &r);

    if (exit == CTL_OK)
        exit = index_keys(&r);
    if (exit == CTL_OK)
        exit = copy_keys(&r);
    for (size_t i = 0; i < r.entries.count; i++)
        free(r.entries.at[i]);
    free(r.entries.at);
    return exit;
}
