/* What a start says of one segment: the clean end, the torn one and damage, and which entries it
 * concerns. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "tests/unit/wal/log_fixture.h"
#include "wal/format.h"
#include "wal/inspect.h"

/* Entries 1 to count, each a batch of its own: header of entry i in block i - 1, copy in slot i - 1. */
enum { DATA = 8192 + SEGMENT / 4, ZONE = 8192, HEADER = WAL__RECORD_HEADER };

static uint8_t *segment(struct fixture *f)
{
    char path[64];
    size_t len;
    uint8_t *bytes;

    (void)snprintf(path, sizeof(path), "wal/%s", log_files(f, ".seg").items[0]);
    bytes = fs_mem_bytes(f->fs, path, &len);
    assert_true(bytes != NULL && len == SEGMENT);
    return bytes;
}

static void write_each(struct fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        log_write(f, 1);
}

static void crash(struct fixture *f, enum fs_mem_crash_mode mode)
{
    struct fs *left = fs_mem_crash(f->fs, mode, 1);

    log_close(f);
    f->fs->ops->free(f->fs);
    f->fs = left;
    env_test_init(&f->e, f->fs, 3);
}

/* The disk as it is, for a start that does not know of a seal. */
static void kill_node(struct fixture *f)
{
    crash(f, FS_MEM_KEEP_ALL);
}

static void idle(struct fixture *f)
{
    f->e.now_us += 1000 * 1000;
    wal_tick(f->wal, f->e.now_us);
    env_test_run(&f->e);
}

static void overwrite(struct fixture *f, unsigned batch, int with)
{
    memset(segment(f) + DATA + batch * WAL__BLOCK, with, WAL__BLOCK);
    memset(segment(f) + ZONE + batch * HEADER, with, HEADER);
}

static void assert_refused(struct fixture *f, const char *text)
{
    assert_int_equal(log_try_open(f), DKV_ECORRUPT);
    if (strstr(f->err.text, text) == NULL)
        fail_msg("no \"%s\" in: %s", text, f->err.text);
}

static void test_damage_says_which_entries_it_concerns(void **state)
{
    struct fixture *f = *state;

    write_each(f, 13);
    kill_node(f);
    memset(segment(f) + DATA + 3 * WAL__BLOCK, 0, WAL__BLOCK);
    memset(segment(f) + ZONE + 3 * HEADER, 1, HEADER);
    assert_refused(f, "entries 4 to 13 cannot be trusted, durable up to 12");
}

static void test_damage_in_the_first_of_many_segments_concerns_all_of_them(void **state)
{
    struct fixture *f = *state;
    char expected[64];

    log_write(f, 900);
    log_write(f, 1);
    assert_true(log_files(f, ".seg").count > 2);
    kill_node(f);
    overwrite(f, 0, 0);
    (void)snprintf(expected, sizeof(expected), "entries 1 to %u cannot", (unsigned)f->last);
    assert_refused(f, expected);
}

static void test_the_next_batch_protects_a_write_from_a_power_cut(void **state)
{
    struct fixture *f = *state;

    write_each(f, 2);
    idle(f);
    crash(f, FS_MEM_LOSE_ALL);
    segment(f)[DATA + HEADER] ^= 1;
    segment(f)[DATA + WAL__BLOCK + HEADER] ^= 1;
    log_open(f);
    assert_true(f->found.first_hole == 1 && f->found.last_index == 1 && f->found.tail_unknown);
}

static void test_a_blank_header_before_later_batches_is_no_clean_end(void **state)
{
    struct fixture *f = *state;

    write_each(f, 8);
    kill_node(f);
    overwrite(f, 3, 0);
    assert_refused(f, "a record is missing, and later ones are there; entries 4 to 8");
}

/* A mark is written and not synced: the power can go between it and the batch that follows. */
static void lose_mark_and_batch(struct fixture *f, int with)
{
    write_each(f, 3);
    idle(f);
    write_each(f, 1);
    kill_node(f);
    overwrite(f, 3, with); /* the mark */
    log_open(f);
    assert_int_equal(f->found.last_index, 3);
    assert_true(f->found.tail_unknown);
    assert_int_equal(f->found.torn_index, 4); /* the header of that batch is there */
    f->last = 3;
    log_write(f, 2);
    log_open_again(f);
    log_assert_readable(f, 1, 5);
}

static void test_a_lost_mark_and_a_batch_that_was_never_synced_are_a_torn_end(void **state)
{
    lose_mark_and_batch(*state, 0);
}

static void test_a_torn_mark_and_a_batch_that_was_never_synced_are_a_torn_end(void **state)
{
    lose_mark_and_batch(*state, 0xa5);
}

/* A sync of a batch is one of its bytes alone, but for a mark that was left behind. */
static void test_a_mark_is_on_disk_before_the_batch_after_it_is_durable(void **state)
{
    struct fixture *f = *state;

    log_write(f, 2);
    idle(f);
    log_write(f, 1);
    log_write(f, 1);
    crash(f, FS_MEM_LOSE_ALL);
    log_open(f);
    assert_int_equal(f->found.last_index, 4);
    log_assert_readable(f, 1, 4);
}

static void test_a_cut_end_says_which_entries_it_had(void **state)
{
    struct fixture *f = *state;

    write_each(f, 3);
    f->term = 2;
    log_write(f, 5);
    kill_node(f);
    segment(f)[DATA + 3 * WAL__BLOCK + HEADER] ^= 1; /* the payload of entry 4 */
    memset(segment(f) + ZONE + 4 * HEADER, 0xa5, 4 * HEADER);
    log_open(f);
    assert_true(f->found.tail_unknown);
    assert_int_equal(f->found.last_index, 3);
    assert_int_equal(f->found.torn_index, 8);
}

static void test_a_cut_end_without_a_header_names_no_entry(void **state)
{
    struct fixture *f = *state;

    write_each(f, 4);
    kill_node(f);
    overwrite(f, 3, 0xa5);
    log_open(f);
    assert_true(f->found.tail_unknown);
    assert_int_equal(f->found.last_index, 3);
    assert_int_equal(f->found.torn_index, 0);
    log_write(f, 1);
    log_open_again(f);
    assert_false(f->found.tail_unknown);
}

/* The copies of headers follow later: a cut of the power takes them, and none of the entries. */
static void test_headers_without_copies_are_enough(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 10; i++)
        log_write(f, 3);
    crash(f, FS_MEM_LOSE_ALL);
    assert_int_equal(segment(f)[ZONE + 20 * HEADER], 0);
    log_open(f);
    assert_int_equal(f->found.last_index, 30);
    log_assert_readable(f, 1, 30);
}

static void test_a_lost_mark_and_a_batch_that_was_synced_are_damage(void **state)
{
    struct fixture *f = *state;

    write_each(f, 3);
    idle(f);
    write_each(f, 2);
    kill_node(f);
    overwrite(f, 3, 0);
    assert_refused(f, "entries 4 to 5 cannot be trusted, durable up to 4");
    overwrite(f, 3, 0xa5);
    assert_refused(f, "entries 4 to 5 cannot be trusted, durable up to 4");
}

/* Each header verifies by itself: that they follow each other, the chain says. */
static void test_a_record_of_another_chain_is_damage(void **state)
{
    struct fixture *f = *state;
    struct wal__super super;
    struct wal__record r;
    uint64_t at = DATA + 4 * WAL__BLOCK, copy = ZONE + 4 * HEADER;

    write_each(f, 8);
    kill_node(f);
    assert_int_equal(wal__super_decode(segment(f), &super), DKV_OK);
    assert_true(wal__record_decode(segment(f) + at, super.salt, at, &r));
    assert_int_equal(r.index, 5);
    r.chain ^= 1;
    wal__record_encode(segment(f) + at, &r, super.salt, at);
    wal__record_encode(segment(f) + copy, &r, super.salt, copy);
    assert_refused(f, "a record is out of its order; entries 5 to 8");
}

static void test_something_behind_the_seal_is_damage(void **state)
{
    struct fixture *f = *state;

    write_each(f, 3);
    wal_seal(f->wal);
    kill_node(f);
    segment(f)[DATA + 4 * WAL__BLOCK] = 1; /* block 3 holds the seal */
    assert_refused(f, "there is something behind the seal");
    segment(f)[DATA + 4 * WAL__BLOCK] = 0;
    log_open(f);
    assert_false(f->found.tail_unknown);
}

/* The power went while it was synced: its block is on disk, that of the copies was torn. */
static void test_what_is_left_of_the_copies_behind_the_seal_is_no_damage(void **state)
{
    struct fixture *f = *state;

    write_each(f, 3);
    wal_seal(f->wal);
    kill_node(f);
    memset(segment(f) + ZONE + 2 * HEADER, 0xa5, 4 * HEADER);
    log_open(f);
    assert_int_equal(f->found.last_index, 3);
}

/* The vote changed within a term: only its generation tells the older file from the newer. */
static void test_r_p10_an_older_vote_of_the_same_term_is_refused(void **state)
{
    struct fixture *f = *state;
    struct raft_hard_state hard = {.term = 1, .vote = 2};
    struct wal_batch batch = {.hard = &hard};
    uint8_t old[8192];
    size_t len;

    log_write(f, 3);
    memcpy(old, fs_mem_bytes(f->fs, "wal/vote", &len), sizeof(old));
    batch.ticket = ++f->ticket;
    wal_submit(f->wal, &batch);
    env_test_run(&f->e);
    log_submit(f, 2, 2); /* begins a segment, which knows how new the vote is */
    env_test_run(&f->e);
    log_close(f);
    memcpy(fs_mem_bytes(f->fs, "wal/vote", &len), old, sizeof(old));
    env_test_init(&f->e, f->fs, 3);
    assert_refused(f, "wal/vote: older than the log says it was");
}

static bool has_applied(void *ctx, raft_index needed, struct wal_applied *applied_out)
{
    *applied_out = *(const struct wal_applied *)ctx;
    return applied_out->index >= needed;
}

static int inspect(struct fixture *f, struct wal_applied applied)
{
    const struct wal_inspection inspection = {.fs = f->fs,
                                              .identity = f->identity,
                                              .is_alone = true,
                                              .find_applied = has_applied,
                                              .ctx = &applied};
    struct buf report = {0};
    int status;

    wal_recovery_fini(&f->found);
    status = wal_inspect(&inspection, &report, &f->found);
    buf_fini(&report);
    return status;
}

/* A segment that is too long to be renewed, with a term of its own, which begins with members. */
static void write_term(struct fixture *f, raft_term term, const char *members)
{
    const struct raft_entry config = {
        .index = ++f->last, .term = term, .type = RAFT_ENTRY_CONFIG, .len = 1, .data = members};

    f->term = term;
    wal_submit(f->wal, &(struct wal_batch){.ticket = ++f->ticket,
                                           .hard = &(struct raft_hard_state){.term = term},
                                           .entries = &config,
                                           .count = 1});
    log_write(f, 99);
    log_open_again(f);
}

static void test_the_log_begins_after_a_missing_segment_that_is_applied(void **state)
{
    struct fixture *f = *state;
    const struct wal_recovery *log = &f->found;
    char path[64];

    write_term(f, 1, "a");
    write_term(f, 2, "b");
    write_term(f, 3, "c");
    log_close(f);
    (void)snprintf(path, sizeof(path), "wal/%s", log_files(f, ".seg").items[1]);
    assert_int_equal(f->fs->ops->remove(f->fs, path), DKV_OK);
    assert_int_equal(inspect(f, (struct wal_applied){199, 2}), DKV_ECORRUPT);

    assert_int_equal(inspect(f, (struct wal_applied){200, 2}), DKV_OK);
    assert_true(log->base_index == 200 && log->base_term == 2 && log->last_index == 300);
    assert_true(log->configs_count == 1 && log->runs_count == 1 && log->runs[0].first == 201);
    assert_memory_equal(log->base_data, "a", 1);

    /* The term of entry 200 is not known then. */
    assert_int_equal(inspect(f, (struct wal_applied){250, 3}), DKV_OK);
    assert_true(log->base_index == 201 && log->base_term == 3 && log->last_index == 300);
    assert_true(log->configs_count == 0 && log->runs_count == 1 && log->runs[0].first == 202);
    assert_memory_equal(log->base_data, "c", 1);
}

static void test_repeated_entries_outlast_the_segment_that_had_them(void **state)
{
    struct fixture *f = *state;
    char path[64];

    write_term(f, 1, "a");
    assert_int_equal(wal_repeat_from(f->wal, &f->found, 95, &(struct dkv_error){0}), DKV_OK);
    log_write(f, 2);
    log_open_again(f);
    assert_true(f->found.base_index == 0 && f->found.last_index == 102);
    log_close(f);
    (void)snprintf(path, sizeof(path), "wal/%s", log_files(f, ".seg").items[0]);
    assert_int_equal(f->fs->ops->remove(f->fs, path), DKV_OK);
    assert_int_equal(inspect(f, (struct wal_applied){94, 1}), DKV_OK);
    assert_true(f->found.base_index == 94 && f->found.last_index == 102);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LOG(test_damage_says_which_entries_it_concerns),
        WITH_LOG(test_the_next_batch_protects_a_write_from_a_power_cut),
        WITH_LOG(test_damage_in_the_first_of_many_segments_concerns_all_of_them),
        WITH_LOG(test_a_blank_header_before_later_batches_is_no_clean_end),
        WITH_LOG(test_a_lost_mark_and_a_batch_that_was_never_synced_are_a_torn_end),
        WITH_LOG(test_a_torn_mark_and_a_batch_that_was_never_synced_are_a_torn_end),
        WITH_LOG(test_a_lost_mark_and_a_batch_that_was_synced_are_damage),
        WITH_LOG(test_a_mark_is_on_disk_before_the_batch_after_it_is_durable),
        WITH_LOG(test_a_cut_end_says_which_entries_it_had),
        WITH_LOG(test_a_cut_end_without_a_header_names_no_entry),
        WITH_LOG(test_headers_without_copies_are_enough),
        WITH_LOG(test_a_record_of_another_chain_is_damage),
        WITH_LOG(test_something_behind_the_seal_is_damage),
        WITH_LOG(test_what_is_left_of_the_copies_behind_the_seal_is_no_damage),
        WITH_LOG(test_r_p10_an_older_vote_of_the_same_term_is_refused),
        WITH_LOG(test_the_log_begins_after_a_missing_segment_that_is_applied),
        WITH_LOG(test_repeated_entries_outlast_the_segment_that_had_them),
    };

    return cmocka_run_group_tests_name("wal verdict", tests, NULL, NULL);
}
