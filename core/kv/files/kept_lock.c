#include "kv/files/kept_lock.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "kv/lease.h"
#include "kv/txn.h"

/* The records of a lock, in the order of their keys in a storage. */
enum { KEY, LEASE, ATTACHMENT, RECORDS };

struct kv_lock_merger {
    struct buf keys[RECORDS], records[RECORDS];
    size_t written; /* of these records */
    struct kv_backup_reader *reader;
    struct kv_backup_writer writer;
    bool has_begun;
    struct buf out;
};

static struct dkv_slice bytes_of(const struct buf *buf)
{
    return (struct dkv_slice){buf->data, buf->len};
}

static struct kv_record decoded(const struct buf *stored)
{
    struct kv_record record;
    int status = kv_record_decode(bytes_of(stored), &record);

    dkv_assert(status == DKV_OK && record.plain_len == 0);
    return record;
}

static void encode(struct buf *to, const struct kv_record *record)
{
    buf_reset(to);
    to->len = kv_record_encode(buf_reserve(to, kv_record_size(record)), record).len;
}

struct kv_lock_id kv_lock_id_of(struct dkv_slice key, const struct kv_record *record)
{
    uint8_t fence[sizeof(record->create_revision)];

    put_u64(fence, record->create_revision);
    return (struct kv_lock_id){record->lease,
                               kv_digest_of(key, (struct dkv_slice){fence, sizeof(fence)}).low};
}

struct kv_lock_id kv_kept_lock_id(const struct kv_kept_lock *lock)
{
    struct kv_record record;

    if (lock->key.len == 0)
        return (struct kv_lock_id){0};
    record = decoded(&lock->record);
    return kv_lock_id_of(bytes_of(&lock->key), &record);
}

void kv_kept_lock_fini(struct kv_kept_lock *lock)
{
    buf_fini(&lock->key);
    buf_fini(&lock->record);
    buf_fini(&lock->lease_record);
}

/* --- the merger --- */

static struct dkv_slice without_space(struct dkv_slice stored_key)
{
    return (struct dkv_slice){(const uint8_t *)stored_key.data + 1, stored_key.len - 1};
}

/* The restored content goes on with the backup's clock, so the deadline has to count from that. */
static void renew_lease(struct kv_lock_merger *m, uint64_t clock_ms)
{
    struct kv_record record = decoded(&m->records[LEASE]);
    uint8_t value[KV_LEASE_VALUE_BYTES_MAX];
    struct kv_lease lease;
    int status = kv_lease_decode(without_space(bytes_of(&m->keys[LEASE])), record.value, &lease);

    dkv_assert(status == DKV_OK);
    lease.deadline_ms = clock_ms + lease.ttl_ms;
    /* Backups of every version can hold such a lease, and its lock keeps it on the lease clock. */
    lease.clock = KV_CLOCK_UNDECIDED;
    lease.key.len = 0;
    record.value = kv_lease_encode(value, &lease);
    encode(&m->records[LEASE], &record);
}

static void begin(struct kv_lock_merger *m)
{
    struct kv_backup_info head = *kv_backup_reader_head(m->reader);

    renew_lease(m, head.clock_ms);
    for (size_t i = 0; i < RECORDS; i++)
        head.revision = max_u64(head.revision, decoded(&m->records[i]).revision);
    kv_backup_begin(&m->writer, &head, &m->out);
    m->has_begun = true;
}

/* Writes the lock's records that precede this key, or without a key all that are left. */
static void write_lock_before(struct kv_lock_merger *m, const struct dkv_slice *key)
{
    if (!m->has_begun)
        begin(m);
    for (; m->written < RECORDS; m->written++) {
        struct dkv_slice own = bytes_of(&m->keys[m->written]);

        if (key != NULL && kv_key_compare(own, *key) > 0)
            return;
        kv_backup_add(&m->writer, own, bytes_of(&m->records[m->written]), &m->out);
    }
}

static bool is_key(const struct kv_lock_merger *m, size_t which, struct dkv_slice key)
{
    return kv_key_compare(bytes_of(&m->keys[which]), key) == 0;
}

/* A lease of the backup that loses its key here stays behind, and expires. */
static bool attaches_the_key(const struct kv_lock_merger *m, struct dkv_slice key,
                             const struct kv_record *record)
{
    struct kv_attachment attachment;

    return kv_attachment_decode(without_space(key), record->value, &attachment) == DKV_OK &&
           kv_key_compare(attachment.key, without_space(bytes_of(&m->keys[KEY]))) == 0;
}

/* The lock's lease replaces one of the same id, and has no place in the queue. */
static bool queues_the_lease(const struct kv_lock_merger *m, struct dkv_slice key,
                             const struct kv_record *record)
{
    struct kv_queued queued;

    return kv_queue_decode(without_space(key), record->value, &queued) == DKV_OK &&
           queued.lease == decoded(&m->records[KEY]).lease;
}

static int on_record(void *ctx, struct dkv_slice key, struct dkv_slice stored,
                     struct dkv_error *err)
{
    struct kv_lock_merger *m = ctx;
    struct kv_record record;
    int status = kv_record_decode(stored, &record);

    dkv_assert(status == DKV_OK);
    if (is_key(m, KEY, key) && record.lease == 0)
        return dkv_error_set(err, BACKUP_EREFUSED,
                             "the backup has a permanent key with the name of the lock that this "
                             "restore runs under, and would lose it; give the lock another name");
    write_lock_before(m, &key);
    if (!is_key(m, KEY, key) && !is_key(m, LEASE, key) && !attaches_the_key(m, key, &record) &&
        !queues_the_lease(m, key, &record))
        kv_backup_add(&m->writer, key, stored, &m->out);
    return DKV_OK;
}

static void set_key(struct kv_lock_merger *m, size_t which, uint8_t space, struct dkv_slice key)
{
    buf_add_u8(&m->keys[which], space);
    buf_add(&m->keys[which], key.data, key.len);
}

struct kv_lock_merger *kv_lock_merger_new(const struct kv_kept_lock *lock)
{
    struct kv_lock_merger *m = xcalloc(1, sizeof(*m));
    const struct dkv_slice key = bytes_of(&lock->key);
    const struct kv_record record = decoded(&lock->record);
    uint8_t name[KV_ATTACHMENT_KEY_BYTES_MAX], size[sizeof(uint32_t)];

    dkv_assert(key.len > 0 && record.lease != 0);
    set_key(m, KEY, KV_SPACE_USER, key);
    buf_set(&m->records[KEY], bytes_of(&lock->record));
    set_key(m, LEASE, KV_SPACE_OWN, kv_lease_key(name, record.lease));
    buf_set(&m->records[LEASE], bytes_of(&lock->lease_record));
    set_key(m, ATTACHMENT, KV_SPACE_OWN, kv_attachment_key(name, record.lease, key));
    put_u32(size, (uint32_t)kv_change_size(key, &record));
    encode(&m->records[ATTACHMENT], &(struct kv_record){.changes = 1,
                                                        .create_revision = record.revision,
                                                        .revision = record.revision,
                                                        .value = {size, sizeof(size)}});
    m->reader = kv_backup_reader_new(on_record, m);
    /* The frames are copied as they are, so the reader of the result verifies them. */
    kv_backup_reader_set_frames(m->reader, KV_BACKUP_TRUST_FRAMES);
    return m;
}

void kv_lock_merger_free(struct kv_lock_merger **merger)
{
    struct kv_lock_merger *m = *merger;

    if (m == NULL)
        return;
    for (size_t i = 0; i < RECORDS; i++) {
        buf_fini(&m->keys[i]);
        buf_fini(&m->records[i]);
    }
    kv_backup_reader_free(&m->reader);
    kv_backup_writer_fini(&m->writer);
    buf_fini(&m->out);
    free(m);
    *merger = NULL;
}

int kv_lock_merger_rewrite(struct kv_lock_merger *merger, struct buf *piece, bool is_last,
                           struct dkv_error *err)
{
    struct kv_lock_merger *m = merger;
    struct kv_backup_info info;
    struct buf spare = *piece;
    int status = kv_backup_read(m->reader, piece->data, piece->len, err);

    if (status == DKV_OK && is_last)
        status = kv_backup_finish(m->reader, &info, err);
    if (status != DKV_OK)
        return status;
    if (is_last) {
        write_lock_before(m, NULL);
        kv_backup_end(&m->writer, &m->out);
    }
    *piece = m->out;
    m->out = spare;
    buf_reset(&m->out);
    return DKV_OK;
}

uint64_t kv_lock_merger_revision(const struct kv_lock_merger *merger)
{
    return kv_backup_reader_head(merger->reader)->revision;
}
