/* Each bit of each small file of the data directory is flipped, and each step of a write fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf_text.h"
#include "datadir/archive_file.h"
#include "datadir/auth_mark.h"
#include "datadir/exposure.h"
#include "datadir/identity_file.h"
#include "datadir/internal.h"
#include "datadir/removal.h"
#include "datadir/state_check.h"
#include "env_test.h"
#include "fs_mem.h"

/* One flip turns a J or a * into a newline, and a blank into a NUL. */
static const struct sample {
    const struct state_file_kind *kind;
    const char *text;
} SAMPLES[] = {
    {&STATE_NODE, "# Who\nnode = n1\nincarnation = 7\nmembers = n1=a:1\ncompany = yes\n"},
    {&STATE_PEERS, "2 20 500 1000 3 2 44 5\n"},
    {&STATE_PEERS, "2 20 500 1000 3 2 44 5\n3 30 0 0 0 0 0 0\n"},
    {&STATE_URLS, "0000000000000002 http://a:1\n"},
    {&STATE_CERTIFICATES, "client\t#J *\nrevoked\tab\t01\n"}};
enum { SAMPLES_COUNT = sizeof(SAMPLES) / sizeof(SAMPLES[0]) };

static struct datadir_identity node = {
    .node_name = "n1", .cluster_id = {1, 2}, .incarnation = 0x1234, .members = "n1=a:1"};
static struct fs *fs;
static struct buf said;

static void capture(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    buf_add_text(ctx, line);
}

static int setup(void **state)
{
    (void)state;
    fs = fs_mem_new();
    log_capture(capture, &said);
    return datadir_identify(fs, "", &node, &(struct dkv_error){0});
}

static int teardown(void **state)
{
    (void)state;
    log_capture(NULL, NULL);
    buf_fini(&said);
    fs->ops->free(fs);
    return 0;
}

static size_t bits_of(const char *name)
{
    size_t len = 0;

    assert_non_null(fs_mem_bytes(fs, name, &len));
    return 8 * len;
}

static void flip(const char *name, size_t bit)
{
    fs_mem_rot(fs, name, bit / 8, (uint8_t)(1U << bit % 8));
}

static void assert_reads(const struct sample *sample, enum checksum_result wanted)
{
    struct buf text = {0};
    enum checksum_result result;

    assert_int_equal(state_file_read(fs, sample->kind, &text, &result), DKV_OK);
    assert_int_equal(result, wanted);
    assert_string_equal(buf_to_text(&text), sample->text);
    buf_fini(&text);
}

static bool is_reported(const char *name)
{
    struct datadir_identity found = node;
    struct dkv_error err = {0};

    if (datadir_identify(fs, "", &found, &err) != DKV_OK)
        return strstr(err.text, name) != NULL;
    buf_reset(&said);
    (void)state_check_report(fs, &said, NULL);
    return strstr(buf_to_text(&said), name) != NULL;
}

static void test_each_flipped_bit_is_corrected(void **state)
{
    (void)state;
    for (const struct sample *s = SAMPLES; s < SAMPLES + SAMPLES_COUNT; s++) {
        assert_int_equal(state_file_write(fs, s->kind, s->text), DKV_OK);
        for (size_t bit = 0; bit < bits_of(s->kind->name); bit++) {
            flip(s->kind->name, bit);
            assert_reads(s, CHECKSUM_CORRECTED);
            flip(s->kind->name, bit);
        }
        flip(s->kind->name, 0);
        assert_true(is_reported(s->kind->name));
        assert_string_equal(state_check_repair(fs), s->kind->name);
        assert_reads(s, CHECKSUM_INTACT);
    }
}

static void test_a_file_without_a_checksum_gets_one(void **state)
{
    (void)state;
    for (const struct sample *s = SAMPLES; s < SAMPLES + SAMPLES_COUNT; s++) {
        assert_int_equal(datadir__write_text(fs, s->kind->name, s->text), DKV_OK);
        assert_false(is_reported(s->kind->name));
        assert_reads(s, CHECKSUM_ABSENT);
        assert_null(state_check_repair(fs));
        assert_reads(s, CHECKSUM_INTACT);
    }
}

#define STORED_PEER "d733a26dd4b49b94 280867b691f9cce6 4096 2097152 1 1 6 5"
#define STORED_URLS                                                                                \
    "d733a26dd4b49b94 https://127.0.0.1:19002\ne91f540cbd1cac73 https://127.0.0.1:19008\n"

static void test_samples_of_both_layouts_stay_readable(void **state)
{
    (void)state;
    assert_int_equal(datadir__write_text(fs, "PEERS", STORED_PEER "\t1\t#1b4500629986\n"), DKV_OK);
    assert_reads(&(struct sample){&STATE_PEERS, STORED_PEER "\n"}, CHECKSUM_INTACT);
    assert_int_equal(datadir__write_text(fs, "URLS", "# checksum 0c6715a74fd7\n" STORED_URLS),
                     DKV_OK);
    assert_reads(&(struct sample){&STATE_URLS, STORED_URLS}, CHECKSUM_INTACT);
}

static void test_more_flips_cost_the_line_or_the_file(void **state)
{
    (void)state;
    assert_int_equal(state_file_write(fs, &STATE_PEERS, "2 20\n3 30\n"), DKV_OK);
    fs_mem_rot(fs, "PEERS", 2, 3);
    assert_reads(&(struct sample){&STATE_PEERS, "3 30\n"}, CHECKSUM_CORRUPTED);
    assert_true(is_reported("PEERS"));
    assert_int_equal(state_check_report(fs, &said, NULL), DKV_OK);
    fs_mem_rot(fs, "PEERS", bits_of("PEERS") / 16, 3);
    assert_int_equal(state_check_report(fs, &said, NULL), DKV_ECORRUPT);
    fs_mem_rot(fs, "NODE", bits_of("NODE") / 8 - 2, 3);
    assert_int_equal(datadir_read_identity(fs, &(struct datadir_identity){0}), DKV_ECORRUPT);
}

static void test_missing_lines_are_noticed(void **state)
{
    struct buf stored = {0};
    char *second;

    (void)state;
    checksum_add(CHECKSUM_OF_LINES, "2 20\n3 30\n", &stored);
    second = strchr(buf_to_text(&stored), '\n') + 1;
    assert_int_equal(datadir__write_text(fs, "PEERS", second), DKV_OK);
    assert_reads(&(struct sample){&STATE_PEERS, "3 30\n"}, CHECKSUM_CORRUPTED);
    *second = '\0';
    assert_int_equal(datadir__write_text(fs, "CERTIFICATES", (char *)stored.data), DKV_OK);
    assert_reads(&(struct sample){&STATE_CERTIFICATES, "2 20\n"}, CHECKSUM_CORRUPTED);
    buf_fini(&stored);

    assert_int_equal(datadir__write_text(fs, "CERTIFICATES", ""), DKV_OK);
    assert_true(is_reported("CERTIFICATES"));
    assert_int_equal(state_file_write(fs, &STATE_CERTIFICATES, ""), DKV_OK);
    assert_false(is_reported("CERTIFICATES"));
    assert_int_equal(datadir__write_text(fs, "URLS", ""), DKV_OK);
    assert_false(is_reported("URLS"));
}

static void test_a_corrupted_marker_does_not_turn_the_checksum_off(void **state)
{
    (void)state;
    fs_mem_rot(fs, "NODE", 2, 3);
    assert_reads(&(struct sample){&STATE_NODE, ""}, CHECKSUM_CORRUPTED);
    assert_int_equal(state_file_write(fs, &STATE_URLS, STORED_URLS), DKV_OK);
    fs_mem_rot(fs, "URLS", 2, 3);
    assert_reads(&(struct sample){&STATE_URLS, ""}, CHECKSUM_CORRUPTED);
    assert_int_equal(state_file_write(fs, &STATE_PEERS, "2 20\n"), DKV_OK);
    fs_mem_rot(fs, "PEERS", strlen("2 20\t1\t"), 3);
    assert_reads(&(struct sample){&STATE_PEERS, ""}, CHECKSUM_CORRUPTED);
}

/* The time in REJOIN only delays a start, by half a minute at most. */
static bool is_harmless(const char *name)
{
    struct removal_mark mark;

    if (strcmp(name, "EXISTS") == 0)
        return identity_file_says_existing(fs, node.cluster_id);
    return strcmp(name, "REJOIN") == 0 && removal_mark_read(fs, &mark) == DKV_OK &&
           mark.incarnation == node.incarnation &&
           memcmp(mark.cluster_id, node.cluster_id, sizeof(node.cluster_id)) == 0;
}

static void test_a_flip_in_another_file_is_harmless_or_reported(void **state)
{
    static const char *const names[] = {"FORMAT",    "IDENTITY", "ARCHIVE",
                                        "TRANSPORT", "EXISTS",   "REJOIN"};
    const struct removal_mark mark = {.cluster_id = {1, 2}, .incarnation = node.incarnation};

    (void)state;
    assert_int_equal(identity_file_write(fs, &(struct cluster_identity){.id = {2}}), DKV_OK);
    assert_int_equal(archive_file_write(fs, &(struct archive_file){.bucket = 5}), DKV_OK);
    assert_int_equal(datadir_write_exposure(fs, EXPOSURE_ONE_HOST), DKV_OK);
    assert_int_equal(identity_file_note_existing(fs, node.cluster_id), DKV_OK);
    assert_int_equal(removal_mark_write(fs, &mark), DKV_OK);
    assert_false(identity_file_says_existing(fs, (uint8_t[16]){3, 4}));
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        assert_false(is_reported(names[i]));
        for (size_t bit = 0; bit < bits_of(names[i]); bit++) {
            flip(names[i], bit);
            if (!is_harmless(names[i]) && !is_reported(names[i]))
                fail_msg("%s, bit %zu is not noticed", names[i], bit);
            flip(names[i], bit);
        }
    }
}

static void store(struct auth_mark *mark, struct env_test *e, bool is_set)
{
    e->now_us += 1000000;
    auth_mark_store(mark, &e->env, is_set);
    env_test_run(e);
}

/* A write that fails at its last step has replaced the file nevertheless. */
static void test_a_failed_write_is_repeated_with_the_newest_state(void **state)
{
    struct auth_mark mark, found;
    struct env_test e;

    (void)state;
    env_test_init(&e, fs, 1);
    auth_mark_read(&mark, &STATE_AUTH, fs);
    for (uint64_t step = 1;; step++) {
        fs_mem_fail_at(fs, step, DKV_EIO);
        store(&mark, &e, true);
        if (!fs_mem_has_failed(fs))
            break;
        assert_int_equal(mark.file.failure, DKV_EIO);
        store(&mark, &e, false);
        assert_int_equal(mark.file.failure, DKV_OK);
        auth_mark_read(&found, &STATE_AUTH, fs);
        assert_false(found.is_set);
    }
    assert_non_null(strstr(buf_to_text(&said), "AUTH"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_flipped_bit_is_corrected),
        TEST(test_a_file_without_a_checksum_gets_one),
        TEST(test_samples_of_both_layouts_stay_readable),
        TEST(test_more_flips_cost_the_line_or_the_file),
        TEST(test_missing_lines_are_noticed),
        TEST(test_a_corrupted_marker_does_not_turn_the_checksum_off),
        TEST(test_a_flip_in_another_file_is_harmless_or_reported),
        TEST(test_a_failed_write_is_repeated_with_the_newest_state),
    };

    return cmocka_run_group_tests_name("state files", tests, NULL, NULL);
}
