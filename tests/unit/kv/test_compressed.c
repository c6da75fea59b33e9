/* The compressed entries that release 0.5 wrote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/rng.h"
#include "kv/compressed.h"

enum { HEADER = 25, TEXT = 16 };

static uint8_t value[KV_COMPRESSED_BYTES_MAX];
static struct compressor compressor;
static struct decompressor decompressor;

/* A command of this length, whose value has so many distinct bytes. */
static struct blob *put(size_t len, unsigned alphabet)
{
    struct rng rng;

    rng_init(&rng, 1);
    for (size_t i = 0; i < len - HEADER; i++)
        value[i] = (uint8_t)rng_below(&rng, alphabet);
    return kv_command_encode(
        &(struct kv_command){.op = KV_OP_PUT, .key = {"k", 1}, .value = {value, len - HEADER}});
}

static struct blob *entry_of(const struct blob *command)
{
    struct blob *entry;

    assert_true(compressor_run(&compressor, (struct dkv_slice){command->bytes, command->len}));
    entry =
        kv_command_encode_payload((enum kv_op)KV_OP_COMPRESSED,
                                  (struct dkv_slice){compressor.frame.data, compressor.frame.len});
    kv_command_require_version(entry, KV_COMMAND_VERSION_5);
    return entry;
}

static int decode(const struct blob *entry, size_t len, struct kv_command *command_out)
{
    return kv_entry_decode(&decompressor, entry->bytes, len, command_out);
}

static void test_an_entry_keeps_value_writer_and_time(void **state)
{
    struct blob *command = put(5000, TEXT), *entry;
    struct kv_command back;

    (void)state;
    kv_command_set_writer(&command, (struct dkv_slice){"app", 3});
    entry = entry_of(command);
    assert_in_range(entry->len, 2000, 3000);
    assert_int_equal(kv_command_version(entry->bytes, entry->len), KV_COMMAND_VERSION_5);
    assert_int_equal(kv_command_decode(entry->bytes, entry->len, &back), DKV_EINVAL);
    for (size_t len = 0; len < entry->len; len++)
        assert_int_equal(decode(entry, len, &back), DKV_ECORRUPT);
    kv_command_set_time(&entry, 77);
    assert_int_equal(kv_entry_decompressed_len(entry->bytes, entry->len), command->len);
    assert_int_equal(kv_entry_decompressed_len(command->bytes, command->len), 0);
    assert_int_equal(decode(entry, entry->len, &back), DKV_OK);
    assert_int_equal(back.value.len, 5000 - HEADER);
    assert_memory_equal(back.value.data, value, back.value.len);
    assert_memory_equal(back.trailer.writer.data, "app", 3);
    assert_true(back.trailer.has_time && back.trailer.time_ms == 77);
    blob_unref(entry);
    blob_unref(command);
}

static int decode_in_frame(struct blob *command)
{
    struct blob *entry = entry_of(command);
    int status = decode(entry, entry->len, &(struct kv_command){0});

    blob_unref(entry);
    blob_unref(command);
    return status;
}

static void test_a_frame_holds_only_a_write_within_the_limit(void **state)
{
    const struct dkv_slice zeros = {value, 1000};

    (void)state;
    assert_int_equal(decode_in_frame(put(KV_COMPRESSED_BYTES_MAX, 1)), DKV_OK);
    assert_int_equal(decode_in_frame(put(KV_COMPRESSED_BYTES_MAX + 1, 1)), DKV_ECORRUPT);
    assert_int_equal(decode_in_frame(kv_command_encode_payload(KV_OP_RESTORE, zeros)),
                     DKV_ECORRUPT);
}

static void test_a_frame_hides_no_newer_version(void **state)
{
    struct blob *command = put(5000, TEXT);

    (void)state;
    kv_command_require_version(command, KV_COMMAND_VERSION_6);
    assert_int_equal(decode_in_frame(command), DKV_ECORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_entry_keeps_value_writer_and_time),
        cmocka_unit_test(test_a_frame_hides_no_newer_version),
        cmocka_unit_test(test_a_frame_holds_only_a_write_within_the_limit),
    };

    return cmocka_run_group_tests_name("kv/compressed", tests, NULL, NULL);
}
