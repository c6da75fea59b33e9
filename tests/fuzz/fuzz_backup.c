/* Backup files and RESTORE commands. A file that the reader accepts becomes a valid snapshot, and
 * any other is refused with one of the four causes. fuzz_replica has the frames of a restore.
 *
 * The first byte says what the rest is: a file, a command, or the payload of the header or of a
 * chunk, which gets valid checksums. */
#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"
#include "fs_mem.h"
#include "kv/files/backup_format.h"
#include "kv/files/backup_io.h"
#include "kv/command.h"
#include "kv/lease.h"
#include "kv/files/restore.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { AS_FILE, AS_COMMAND, AS_HEAD, AS_CHUNK, KINDS, TAKES_TOKENS = 0x80 };

static void add_block(struct buf *file, uint32_t type, struct dkv_slice payload, uint64_t *checksum)
{
    buf_add_u32(file, type);
    buf_add_u32(file, (uint32_t)payload.len);
    buf_add_u32(file, backup__check(file->data + file->len - 8, 8));
    buf_add(file, payload.data, payload.len);
    *checksum = XXH3_64bits_withSeed(payload.data, payload.len, *checksum);
    buf_add_u64(file, *checksum);
}

static void count_records(struct dkv_slice chunk, struct kv_backup_writer *writer)
{
    struct decoder d = decoder_of(chunk.data, chunk.len);

    while (decoder_left(&d) > 0 && !d.failed) {
        size_t key_len = decoder_u16(&d), value_len = decoder_u32(&d);
        const uint8_t *key = decoder_bytes(&d, key_len + value_len);

        writer->records++;
        writer->keys += key != NULL && key_len > 0 && *key == KV_SPACE_USER;
    }
}

static void wrap(unsigned kind, struct dkv_slice payload, struct buf *file)
{
    struct kv_backup_info info = {.revision = UINT64_C(1) << 62, .is_compressed = true};
    struct kv_backup_writer writer;

    kv_backup_begin(&writer, &info, file);
    if (kind == AS_HEAD) {
        file->len = BACKUP__MAGIC_BYTES;
        writer.checksum = 0;
    } else {
        count_records(payload, &writer);
    }
    add_block(file, kind == AS_HEAD ? BACKUP__HEAD : BACKUP__CHUNK, payload, &writer.checksum);
    kv_backup_end(&writer, file);
    kv_backup_writer_fini(&writer);
}

static void check_snapshot(struct fs *fs, const struct kv_backup_info *backup, bool takes_tokens)
{
    static struct kv_snapshot_info info;
    struct kv_restore restore = {.checksum = backup->checksum,
                                 .revision = backup->revision + KV_RESTORE_REVISION_GAP,
                                 .version = backup->needs_version_9 ? KV_COMMAND_VERSION_9
                                            : backup->is_compressed ? KV_COMMAND_VERSION_6
                                                                    : 0,
                                 .takes_tokens = takes_tokens};
    struct dkv_error err = {0};
    int status;

    info = (struct kv_snapshot_info){.index = 7, .term = 2};
    status = kv_restore_make_snapshot(fs, "b", "s", &restore, &info, NULL, &err);
    dkv_assert(status == DKV_OK);
    status = kv_snapshot_verify(fs, "s", &info, NULL, &err);
    dkv_assert(status == DKV_OK && info.keys == backup->keys);
}

static void encode(struct buf *to, const struct kv_record *record)
{
    to->len = kv_record_encode(buf_reserve(to, kv_record_size(record)), record).len;
}

/* A valid file stays valid with a kept lock in it. */
static void check_merger(const struct buf *bytes, const struct kv_backup_info *backup)
{
    struct kv_backup_reader *reader = kv_backup_reader_new(NULL, NULL);
    struct kv_record record = {.changes = 1, .create_revision = 9, .revision = 9};
    uint8_t lease[KV_LEASE_VALUE_BYTES_MAX];
    struct kv_lock_merger *merger;
    struct kv_kept_lock lock = {0};
    struct kv_backup_info info;
    struct dkv_error err = {0};
    struct buf file = {0};
    int status;

    record.value = kv_lease_encode(lease, &(struct kv_lease){.ttl_ms = 1, .deadline_ms = 1});
    encode(&lock.lease_record, &record);
    record.lease = 1;
    encode(&lock.record, &record);
    buf_add_text(&lock.key, "a");
    merger = kv_lock_merger_new(&lock);
    buf_add(&file, bytes->data, bytes->len);
    if (kv_lock_merger_rewrite(merger, &file, true, &err) == DKV_OK) {
        status = kv_backup_read(reader, file.data, file.len, &err);
        dkv_assert(status == DKV_OK);
        status = kv_backup_finish(reader, &info, &err);
        dkv_assert(status == DKV_OK && info.keys > 0 && info.keys <= backup->keys + 1);
    } else {
        dkv_assert(err.status == BACKUP_EREFUSED);
    }
    kv_lock_merger_free(&merger);
    kv_kept_lock_fini(&lock);
    kv_backup_reader_free(&reader);
    buf_fini(&file);
}

static void check_file(const struct buf *bytes, bool takes_tokens)
{
    struct fs *fs = fs_mem_new();
    struct kv_backup_info info;
    struct dkv_error err = {0};
    struct fs_file *file;
    int status = fs->ops->open(fs, "b", FS_WRITE | FS_CREATE, &file);

    dkv_assert(status == DKV_OK);
    (void)fs->ops->write(file, &(struct iovec){bytes->data, bytes->len}, 1, 0);
    (void)fs->ops->close(file);
    status = kv_backup_read_file(fs, "b", 0, NULL, NULL, NULL, &info, &err);
    if (status == DKV_OK) {
        check_snapshot(fs, &info, takes_tokens);
        check_merger(bytes, &info);
    } else {
        dkv_assert(status >= KV_BACKUP_ENEWER && status <= KV_BACKUP_EFOREIGN &&
                   err.text[0] != '\0');
    }
    dkv_assert(fs_mem_open_files(fs) == 0);
    fs->ops->free(fs);
}

static void check_command(struct dkv_slice payload)
{
    struct blob *command = kv_command_encode_payload(KV_OP_RESTORE, payload);
    struct kv_restore restore;

    if (kv_restore_decode(command->bytes, command->len, &restore) == DKV_OK) {
        struct blob *again = kv_restore_encode(&restore);

        dkv_assert(again->len == command->len);
        blob_unref(again);
    }
    blob_unref(command);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf file = {0};
    struct dkv_slice rest;
    unsigned kind;

    if (size < 2)
        return 0;
    kind = data[0] % KINDS;
    rest = (struct dkv_slice){data + 1, size - 1};
    if (kind == AS_COMMAND) {
        check_command(rest);
        return 0;
    }
    if (kind == AS_FILE)
        buf_add(&file, rest.data, rest.len);
    else
        wrap(kind, rest, &file);
    check_file(&file, (data[0] & TAKES_TOKENS) != 0);
    buf_fini(&file);
    return 0;
}
