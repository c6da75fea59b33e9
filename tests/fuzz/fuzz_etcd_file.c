/* Any bytes as a file of etcd: a database, a zip file of one, or a segment of its log.  What is
 * converted must be a sorted backup that a restore takes. */
#include <sys/mman.h>

#include "access/table.h"
#include "base/assert.h"
#include "cli/etcd/file/convert.h"
#include "cli/etcd/file/wal.h"
#include "cli/exit.h"
#include "cli/fields.h"
#include "kv/files/backup_io.h"
#include "kv/files/restore.h"
#include "kv/txn.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct output {
    struct kv_restore_check check;
    struct buf last_key;
};

static int check_record(void *context, struct dkv_slice key, struct dkv_slice stored,
                        struct dkv_error *error)
{
    struct output *output = context;
    struct access_table *table = NULL;
    struct kv_record record;

    dkv_assert(kv_key_compare(slice_of_buf(&output->last_key), key) < 0);
    buf_set(&output->last_key, key);
    dkv_assert(kv_record_decode(stored, &record) == DKV_OK);
    if (kv_backup_is_tokens_key(key))
        dkv_assert(access_table_new(record.value, record.revision, &table, error) == DKV_OK);
    access_table_unref(table);
    return kv_restore_check_add(&output->check, key, record.value, error);
}

static bool check_piece(void *reader, struct dkv_slice piece)
{
    dkv_assert(kv_backup_read(reader, piece.data, piece.len, NULL) == DKV_OK);
    return true;
}

static void convert(FILE *file)
{
    struct output output = {0};
    struct kv_backup_reader *reader = kv_backup_reader_new(check_record, &output);
    const struct etcd_backup_config config = {.key_max = 40,
                                              .value_max = 600,
                                              .skips_unsupported = true,
                                              .write = check_piece,
                                              .context = reader};
    bool is_converted = convert_etcd_file(file, "-", &config) == CTL_OK;
    struct kv_backup_info info;

    dkv_assert(is_converted == (kv_backup_finish(reader, &info, NULL) == DKV_OK));
    dkv_assert(!is_converted || kv_restore_check_finish(&output.check, NULL) == DKV_OK);
    kv_backup_reader_free(&reader);
    kv_restore_check_fini(&output.check);
    buf_fini(&output.last_key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *file = fdopen(memfd_create("etcd", MFD_CLOEXEC), "w+");
    struct etcd_wal_lag lag = {.applied = 3};

    dkv_assert(file != NULL && (size == 0 || fwrite(data, size, 1, file) == 1));
    dkv_assert(fseek(file, 0, SEEK_SET) == 0);
    etcd_wal_scan(&lag, file);
    dkv_assert(lag.possible == 0 || lag.possible > lag.applied);
    convert(file);
    dkv_assert(fclose(file) == 0);
    return 0;
}
