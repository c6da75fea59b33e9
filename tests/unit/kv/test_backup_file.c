/* The backup file: what is written is read back, and each way to be wrong has its own status. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/sha.h>

#include "base/codec.h"
#include "base/compress.h"
#include "kv/files/backup_format.h"

enum { REVISION = 9 };

static struct kv_backup_info info;
static struct dkv_error err;

static struct buf make(struct dkv_slice key, uint64_t revision, unsigned times)
{
    struct kv_backup_info in = {
        .cluster = "de\033mo", .node = "n1", .time_s = 1800000000, .revision = REVISION};
    struct kv_record record = {.changes = 1, .create_revision = 1, .revision = revision};
    uint8_t stored[KV_RECORD_HEADER_BYTES + 3] = {0};
    struct kv_backup_writer writer;
    struct buf file = {0};

    kv_record_put_header(stored, &record);
    kv_backup_begin(&writer, &in, &file);
    writer.chunk_bytes = 60;
    for (unsigned i = 0; i < times; i++)
        kv_backup_add(&writer, key, (struct dkv_slice){stored, sizeof(stored)}, &file);
    kv_backup_end(&writer, &file);
    kv_backup_writer_fini(&writer);
    return file;
}

static struct buf make_good(void)
{
    return make((struct dkv_slice){"ka", 2}, REVISION, 5);
}

static int verify(const void *data, size_t len, size_t piece)
{
    struct kv_backup_reader *reader = kv_backup_reader_new(NULL, NULL);
    int status = DKV_OK;

    for (size_t at = 0; at < len && status == DKV_OK; at += piece)
        status = kv_backup_read(reader, (const uint8_t *)data + at,
                                len - at < piece ? len - at : piece, &err);
    if (status == DKV_OK)
        status = kv_backup_finish(reader, &info, &err);
    kv_backup_reader_free(&reader);
    return status;
}

static void test_pieces_of_any_size_give_the_same(void **state)
{
    struct buf file = make_good();

    (void)state;
    for (size_t piece = 1; piece <= file.len; piece++) {
        assert_int_equal(verify(file.data, file.len, piece), DKV_OK);
        assert_true(info.keys == 5 && info.bytes == file.len && info.revision == REVISION);
    }
    assert_string_equal(info.cluster, "de?mo");
    assert_int_equal(info.time_s, 1800000000);
    buf_fini(&file);
}

static void test_every_cut_is_truncated_and_every_flipped_bit_is_damage(void **state)
{
    struct buf file = make_good();

    (void)state;
    for (size_t len = 0; len < file.len; len++)
        assert_int_equal(verify(file.data, len, 100), KV_BACKUP_ETRUNCATED);
    for (size_t bit = 0; bit < 8 * file.len; bit++) {
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EDAMAGED);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    buf_fini(&file);
}

static void test_newer_and_foreign_files_are_named(void **state)
{
    static const char json[] = "{\"status\":401,\"code\":\"token_needed\"}";
    struct buf file = make_good();

    (void)state;
    put_u32(file.data + 8, KV_BACKUP_VERSION + 1);
    put_u32(file.data + 12, backup__check(file.data, 12));
    assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_ENEWER);
    memcpy(file.data, "DKVSNAP\n", 8);
    assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EFOREIGN);
    assert_non_null(strstr(err.text, "snapshot"));
    assert_int_equal(verify(json, strlen(json), 100), KV_BACKUP_EFOREIGN);
    assert_non_null(strstr(err.text, "JSON"));
    assert_int_equal(verify("hi\n", 3, 100), KV_BACKUP_EFOREIGN);
    buf_fini(&file);
}

static void test_only_the_padding_of_etcdctl_may_follow(void **state)
{
    struct buf file = make_good();
    size_t end = file.len;

    (void)state;
    while (file.len % 512 != 0)
        buf_add_u8(&file, 0);
    assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EDAMAGED);
    (void)buf_reserve(&file, SHA256_DIGEST_LENGTH);
    assert_non_null(SHA256(file.data, file.len, file.data + file.len));
    file.len += SHA256_DIGEST_LENGTH;
    for (size_t piece = 1; piece <= file.len; piece += 99)
        assert_int_equal(verify(file.data, file.len, piece), DKV_OK);
    file.data[file.len - 1] ^= 1;
    assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EDAMAGED);
    assert_non_null(strstr(err.text, "SHA-256"));
    file.data[end] = 1;
    assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EDAMAGED);
    memset(buf_reserve(&file, 1024), 0, 1024);
    assert_int_equal(verify(file.data, file.len + 1024, 100), KV_BACKUP_EDAMAGED);
    buf_fini(&file);
}

static void test_records_that_no_cluster_can_have_are_refused(void **state)
{
    static const struct {
        struct dkv_slice key;
        uint64_t revision;
        unsigned times;
    } cases[] = {{{"ka", 2}, REVISION + 1, 1}, {{"k", 1}, 1, 1},
                 {{"k\0a", 3}, 1, 1},          {{"mstate", 6}, 1, 1},
                 {{"o\0l12345678", 11}, 1, 1}, {{"o\0?", 3}, 1, 1},
                 {{"o\0access", 8}, 1, 2}};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf file = make(cases[i].key, cases[i].revision, cases[i].times);

        assert_int_equal(verify(file.data, file.len, 100), KV_BACKUP_EDAMAGED);
        buf_fini(&file);
    }
}

/* The file has valid checksums, whatever the record holds. */
static int verify_record(struct dkv_slice key, const struct kv_record *record, bool is_compressed)
{
    struct kv_backup_info in = {.revision = REVISION, .is_compressed = is_compressed};
    struct kv_backup_writer writer;
    struct buf file = {0}, stored = {0};
    int status;

    kv_backup_begin(&writer, &in, &file);
    kv_backup_add(&writer, key,
                  kv_record_encode(buf_reserve(&stored, kv_record_size(record)), record), &file);
    kv_backup_end(&writer, &file);
    status = verify(file.data, file.len, 100);
    kv_backup_writer_fini(&writer);
    buf_fini(&stored);
    buf_fini(&file);
    return status;
}

static void test_a_frame_must_be_intact_and_a_users_value_in_version_2(void **state)
{
    static const char plain[2000] = "text";
    const struct dkv_slice key = {"ka", 2}, own_key = {"o\0access", 8};
    struct kv_record record = {
        .changes = 1, .create_revision = 1, .revision = 1, .plain_len = sizeof(plain)};
    struct compressor c = {0};

    (void)state;
    assert_true(compressor_run(&c, (struct dkv_slice){plain, sizeof(plain)}));
    record.value = (struct dkv_slice){c.frame.data, c.frame.len};
    assert_int_equal(verify_record(key, &record, true), DKV_OK);
    assert_true(info.is_compressed);
    assert_int_equal(verify_record(key, &record, false), KV_BACKUP_EDAMAGED);
    assert_int_equal(verify_record(own_key, &record, true), KV_BACKUP_EDAMAGED);
    record.plain_len++;
    assert_int_equal(verify_record(key, &record, true), KV_BACKUP_EDAMAGED);
    record.plain_len--;
    c.frame.data[c.frame.len - 1] ^= 1;
    assert_int_equal(verify_record(key, &record, true), KV_BACKUP_EDAMAGED);
    assert_non_null(strstr(err.text, "decompressed"));
    compressor_fini(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pieces_of_any_size_give_the_same),
        cmocka_unit_test(test_every_cut_is_truncated_and_every_flipped_bit_is_damage),
        cmocka_unit_test(test_newer_and_foreign_files_are_named),
        cmocka_unit_test(test_only_the_padding_of_etcdctl_may_follow),
        cmocka_unit_test(test_records_that_no_cluster_can_have_are_refused),
        cmocka_unit_test(test_a_frame_must_be_intact_and_a_users_value_in_version_2),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
