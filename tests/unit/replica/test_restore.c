/* Restores into running replicas. test_restore_crashes.c has the crashes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "access/table.h"
#include "base/error.h"
#include "kv/lease.h"
#include "kv/files/restore.h"
#include "replica/backup/state.h"
#include "replica/internal.h"
#include "restores.h"

enum { OLD_KEYS = 3, NEW_KEYS = 30 };
#define SECOND_US UINT64_C(1000000)

static struct buf file;

static uint32_t prepare(struct replicas *all, const char *tokens)
{
    uint32_t leader = replicas_leader(all);

    replicas_fill(all, leader, "old", OLD_KEYS * FILL_VALUE);
    buf_fini(&file);
    file = restores_make_file("new", NEW_KEYS, 400, tokens);
    return leader;
}

static void assert_content(struct replicas *all, unsigned old, unsigned new)
{
    replicas_run(all, T_US);
    assert_equal_states(all);
    for (uint32_t n = 0; n < all->count; n++) {
        assert_int_equal(restores_count_keys(all, n, "old"), old);
        assert_int_equal(restores_count_keys(all, n, "new"), new);
    }
}

static void assert_nothing_changed(struct replicas *all)
{
    assert_content(all, OLD_KEYS, 0);
    for (uint32_t n = 0; n < all->count; n++)
        assert_int_equal(restores_count_files(all, n, "restore", ""), 0);
}

static uint64_t write_key(struct replicas *all, uint32_t n, const char *key)
{
    struct client_write w;

    replicas_write(all, n, &w, key, "x");
    replicas_run(all, T_US / 2);
    assert_answer(&w, DKV_OK);
    return w.write.result.revision;
}

static void test_a_restore_replaces_the_content_and_raises_the_revision(void **state)
{
    struct replicas *all = *state;
    uint32_t n = (prepare(all, NULL) + 1) % all->count;
    struct client_backup c;
    uint64_t first;

    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
    assert_content(all, 0, NEW_KEYS);
    first = c.request.revision;
    assert_int_equal(first, BACKUP_REVISION + KV_RESTORE_REVISION_GAP);
    assert_int_equal(restores_replaced_keys(all, &c), OLD_KEYS);
    assert_int_equal(all->nodes[n].replica->state.clock_ms, BACKUP_CLOCK_MS);
    assert_int_equal(write_key(all, n, "later"), first + 1);

    /* Now the cluster's revision is the higher one. */
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
    assert_int_equal(c.request.revision, first + 2 + KV_RESTORE_REVISION_GAP);
    assert_int_equal(restores_replaced_keys(all, &c), NEW_KEYS + 1);
    assert_int_equal(restores_count_files(all, n, "restore", ""), 1);
    for (uint32_t i = 0; i < all->count; i++) {
        replicas_kill(all, i);
        replicas_start(all, i);
    }
    (void)replicas_leader(all);
    assert_content(all, 0, NEW_KEYS);
    assert_int_equal(restores_count_keys(all, n, "later"), 0);
}

static void test_every_acknowledged_write_is_in_the_saved_file(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    static struct client_write writes[200];
    unsigned count = 0, saved = OLD_KEYS, refused = 0;
    struct client_backup c;

    restores_begin(all, leader, &c, &file, BACKUP_TOKENS_DEFAULT);
    for (; !c.is_over; count++) {
        const char key[] = {'w', (char)('a' + count / 26), (char)('a' + count % 26), '\0'};

        assert_true(count < 200);
        replicas_write(all, leader, &writes[count], key, "x");
        (void)replicas_step(all);
    }
    assert_int_equal(c.request.head.status, DKV_OK);
    replicas_run(all, T_US);
    for (unsigned i = 0; i < count; i++) {
        const struct request_write *w = &writes[i].write;

        assert_true(w->head.status == DKV_OK || w->head.status == REQUEST_ERESTORING);
        saved += w->head.status == DKV_OK && w->result.revision < c.request.revision;
        refused += w->head.status == REQUEST_ERESTORING;
    }
    assert_true(saved > OLD_KEYS && refused > 0);
    assert_int_equal(restores_replaced_keys(all, &c), saved);
}

static void assert_tokens(struct replicas *all, const char *text, uint64_t revision)
{
    replicas_run(all, T_US);
    for (uint32_t n = 0; n < all->count; n++) {
        const struct fake_pair *pair =
            fake_store_find(all->nodes[n].store, "o" KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS));
        struct kv_record record;

        assert_non_null(pair);
        assert_int_equal(
            kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, &record), DKV_OK);
        assert_int_equal(record.value.len, strlen(text));
        assert_memory_equal(record.value.data, text, strlen(text));
        assert_int_equal(record.revision, revision);
    }
}

static void test_a_cluster_keeps_its_tokens_unless_it_has_none_or_is_told(void **state)
{
    struct replicas *all = *state;
    uint32_t n = prepare(all, "first");
    struct client_backup c;
    uint64_t revision;

    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
    assert_true(c.request.took_tokens);
    revision = c.request.revision;
    assert_tokens(all, "first", revision);

    buf_fini(&file);
    file = restores_make_file("new", 1, 1, "second");
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
    assert_false(c.request.took_tokens);
    assert_tokens(all, "first", revision);

    restores_begin(all, n, &c, &file, BACKUP_TOKENS_TAKE);
    assert_int_equal(restores_await(all, &c), DKV_OK);
    assert_tokens(all, "second", c.request.revision);

    buf_fini(&file);
    file = restores_make_file("new", 1, 1, NULL);
    restores_begin(all, n, &c, &file, BACKUP_TOKENS_TAKE);
    assert_int_equal(restores_await(all, &c), BACKUP_EREFUSED);
}

static void test_a_lease_has_the_time_that_it_had_left(void **state)
{
    struct replicas *all = *state;
    struct kv_lease lease = {.id = 5, .ttl_ms = 30000, .deadline_ms = BACKUP_CLOCK_MS + 5000};
    struct kv_backup_info info = {.revision = BACKUP_REVISION, .clock_ms = BACKUP_CLOCK_MS};
    struct kv_record record = {.changes = 1, .create_revision = 2, .revision = 2};
    uint8_t key[1 + KV_LEASE_KEY_BYTES] = {KV_SPACE_OWN};
    uint8_t stored[KV_RECORD_HEADER_BYTES + KV_LEASE_VALUE_BYTES_MAX];
    size_t len = kv_lease_encode(stored + KV_RECORD_HEADER_BYTES, &lease).len;
    struct kv_backup_writer writer;
    struct client_backup c;

    (void)prepare(all, NULL);
    (void)kv_lease_key(key + 1, lease.id);
    kv_record_put_header(stored, &record);
    buf_reset(&file);
    kv_backup_begin(&writer, &info, &file);
    kv_backup_add(&writer, (struct dkv_slice){key, sizeof(key)},
                  (struct dkv_slice){stored, KV_RECORD_HEADER_BYTES + len}, &file);
    kv_backup_end(&writer, &file);
    kv_backup_writer_fini(&writer);

    /* The time in which the leader was idle before does not count. */
    replicas_run(all, 60 * SECOND_US);
    assert_int_equal(restores_run(all, 0, &c, &file), DKV_OK);
    replicas_run(all, 4 * SECOND_US);
    assert_int_equal(replicas_view(all, 0).leases, 1);
    replicas_run(all, 2 * SECOND_US);
    assert_int_equal(replicas_view(all, 0).leases, 0);
}

static void test_a_bad_file_changes_nothing(void **state)
{
    struct replicas *all = *state;
    uint32_t n = prepare(all, NULL);
    struct client_backup c;

    file.len--;
    assert_int_equal(restores_run(all, n, &c, &file), KV_BACKUP_ETRUNCATED);
    file.len++;
    file.data[file.len / 2] ^= 4;
    assert_int_equal(restores_run(all, n, &c, &file), KV_BACKUP_EDAMAGED);
    assert_nothing_changed(all);
}

static void add_record(struct kv_backup_writer *writer, uint8_t space, struct dkv_slice key,
                       struct dkv_slice value, uint64_t revision)
{
    struct kv_record record = {.changes = 1, .revision = revision, .value = value};
    uint8_t name[32] = {space}, stored[KV_RECORD_HEADER_BYTES + KV_LEASE_VALUE_BYTES_MAX];

    memcpy(name + 1, key.data, key.len);
    kv_backup_add(writer, (struct dkv_slice){name, key.len + 1}, kv_record_encode(stored, &record),
                  &file);
}

/* Each record is a letter and a lease id: a key, a lease, a lease at revision 0, or an attachment
 * of the one key. */
static void make_file_of(const char *records)
{
    struct kv_backup_info info = {.revision = BACKUP_REVISION};
    struct dkv_slice key = {"key", 3}, size = {"\1\0\0\0", 4};
    uint8_t name[32], value[KV_LEASE_VALUE_BYTES_MAX];
    struct kv_backup_writer writer;

    buf_reset(&file);
    kv_backup_begin(&writer, &info, &file);
    for (const char *at = records; *at != '\0'; at += 2) {
        struct kv_lease lease = {.id = (uint64_t)at[1], .ttl_ms = 30000, .deadline_ms = 30000};

        if (*at == 'k')
            add_record(&writer, KV_SPACE_USER, key, size, 2);
        else if (*at == 'a')
            add_record(&writer, KV_SPACE_OWN, kv_attachment_key(name, lease.id, key), size, 2);
        else
            add_record(&writer, KV_SPACE_OWN, kv_lease_key(name, lease.id),
                       kv_lease_encode(value, &lease), *at == 'l' ? 2 : 0);
    }
    kv_backup_end(&writer, &file);
    kv_backup_writer_fini(&writer);
}

static void test_records_that_contradict_each_other_change_nothing(void **state)
{
    static const char *const bad[] = {"k0l1k0", "l1k0l1", "l1a2", "l1l2a1a2", "z1"};
    struct replicas *all = *state;
    uint32_t n = prepare(all, NULL);
    struct client_backup c;

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        make_file_of(bad[i]);
        assert_int_equal(restores_run(all, n, &c, &file), KV_BACKUP_EDAMAGED);
        assert_nothing_changed(all);
    }
    make_file_of("a1k0l2l1");
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
}

static int check_tokens(struct dkv_slice text, struct dkv_error *err)
{
    struct access_table *table = NULL;
    int status = access_table_new(text, 1, &table, err);

    access_table_unref(table);
    return status;
}

static void test_unreadable_tokens_change_nothing(void **state)
{
    struct replicas *all = *state;
    uint32_t n = prepare(all, "{\"version\": 1, \"tokens\": [7]}");
    struct client_backup c;

    all->ops.check_tokens = check_tokens;
    assert_int_equal(restores_run(all, n, &c, &file), KV_BACKUP_EDAMAGED);
    assert_non_null(strstr(c.request.why, "tokens"));
    assert_nothing_changed(all);
    buf_fini(&file);
    file = restores_make_file("new", 1, 1, "{\"version\": 1, \"tokens\": []}");
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
}

static void test_a_revision_or_clock_near_its_end_changes_nothing(void **state)
{
    static const struct kv_backup_info bad[] = {
        {.revision = (UINT64_C(1) << 62) - 1},
        {.revision = 1, .clock_ms = (UINT64_C(1) << 62) - 1}};
    struct replicas *all = *state;
    uint32_t n = prepare(all, NULL);
    struct kv_backup_writer writer;
    struct client_backup c;

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        buf_reset(&file);
        kv_backup_begin(&writer, &bad[i], &file);
        kv_backup_end(&writer, &file);
        kv_backup_writer_fini(&writer);
        assert_int_equal(restores_run(all, n, &c, &file), KV_BACKUP_EDAMAGED);
        assert_nothing_changed(all);
    }
}

static void test_a_repeated_key_is_found_among_many(void **state)
{
    struct kv_restore_check check = {0};
    struct dkv_error err = {0};
    uint32_t key[2] = {KV_SPACE_USER * 0x01010101u, 0};
    struct dkv_slice slice = {key, sizeof(key)}, value = {"", 0};

    (void)state;
    for (key[1] = 0; key[1] < 3000; key[1]++)
        assert_int_equal(kv_restore_check_add(&check, slice, value, &err), DKV_OK);
    for (key[1] = 0; key[1] < 3000; key[1]++)
        assert_int_equal(kv_restore_check_add(&check, slice, value, &err), KV_BACKUP_EDAMAGED);
    kv_restore_check_fini(&check);
}

static void test_a_leader_that_loses_the_file_does_not_deny_its_entry(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct replica *r = all->nodes[leader].replica;
    struct backup_proposal *p = &r->backup->proposal;
    char path[STAGE_PATH_MAX];
    struct backup_order order;
    struct client_backup c;

    restores_begin(all, (leader + 1) % 3, &c, &file, BACKUP_TOKENS_DEFAULT);
    while (p->phase != PROPOSAL_MADE)
        assert_true(replicas_step(all));
    order = p->order;
    folder__staged_path(order.id, path);
    assert_int_equal(r->env->fs->ops->remove(r->env->fs, path), DKV_OK);
    while (p->phase == PROPOSAL_MADE)
        assert_true(replicas_step(all));

    /* The coordinator repeats its order before the leader has handed over. */
    assert_true(r->lacks_content && r->role == RAFT_LEADER);
    propose__on_order(r, p->from, &order);
    propose__turn(r);
    assert_null(staged__outcome(r, order.id));
    assert_int_equal(restores_await(all, &c), DKV_OK);
    replicas_run(all, 10 * T_US);
    assert_content(all, 0, NEW_KEYS);
}

static void test_the_limits_of_every_member_count(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL), small = (leader + 1) % 3;
    struct client_backup c;

    all->nodes[small].replica->config.limits.value_max = 399;
    assert_int_equal(restores_run(all, leader, &c, &file), BACKUP_ELIMITS);
    assert_non_null(strstr(c.request.why, "value of 400 bytes (key \"new0\")"));
    all->nodes[small].replica->config.limits.value_max = 400;
    all->nodes[leader].replica->config.limits.key_max = 4;
    assert_int_equal(restores_run(all, leader, &c, &file), BACKUP_ELIMITS);
    assert_non_null(strstr(c.request.why, "key of 5 bytes"));
    assert_nothing_changed(all);
}

static int refuse_room(void *ctx, const struct kv_footprint *content, uint64_t unwritten_bytes,
                       struct dkv_error *err)
{
    return dkv_error_set(err, *(const int *)ctx, "%u records, %u bytes", (unsigned)content->records,
                         (unsigned)unwritten_bytes);
}

static void test_the_storage_of_every_member_must_hold_the_backup(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct client_backup c;

    for (uint32_t i = 0; i < 2 * all->count; i++) {
        struct replica *r = all->nodes[i / 2].replica;
        int status = i % 2 == 0 ? BACKUP_ELIMITS : DKV_ENOSPC;
        char expected[MEMBER_NAME_MAX + 64];

        r->config.backup_host = (struct backup_host){.ctx = &status, .check_room = refuse_room};
        (void)snprintf(expected, sizeof(expected), "node %s: %d records, %zu bytes",
                       replica__name_of(r, r->config.self), NEW_KEYS, file.len);
        assert_int_equal(restores_run(all, leader, &c, &file), status);
        assert_string_equal(c.request.why, expected);
        assert_nothing_changed(all);
        r->config.backup_host = (struct backup_host){0};
    }
    assert_int_equal(restores_run(all, leader, &c, &file), DKV_OK);
}

static void test_a_minority_with_the_file_is_not_enough(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct client_backup c;

    all->drops[FRAME_RESTORE_CHUNK] = true;
    assert_int_equal(restores_run(all, leader, &c, &file), BACKUP_EREFUSED);
    assert_nothing_changed(all);
}

static void test_nothing_is_replaced_that_cannot_be_saved(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct client_backup c;

    all->nodes[leader].has_no_snapshots = true;
    assert_int_equal(restores_run(all, (leader + 1) % 3, &c, &file), BACKUP_EIMPOSSIBLE);
    assert_nothing_changed(all);
    (void)write_key(all, leader, "later");
}

static void test_an_old_member_prevents_it(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct client_backup c;

    replica_peer_reads(all->nodes[leader].replica, REPLICA_ID((leader + 2) % 3), 2);
    assert_int_equal(restores_run(all, (leader + 1) % 3, &c, &file), DKV_ENOTSUP);
    assert_nothing_changed(all);
}

static void test_a_node_without_the_file_fetches_a_snapshot(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL), away = (leader + 1) % 3;
    struct client_backup c;

    replicas_kill(all, away);
    assert_int_equal(restores_run(all, leader, &c, &file), DKV_OK);
    (void)write_key(all, leader, "later");
    replicas_start(all, away);
    replicas_run(all, 10 * T_US);
    assert_true(all->sent[FRAME_SNAPSHOT_WANTED] > 0);
    assert_content(all, 0, NEW_KEYS);
    assert_int_equal(restores_count_keys(all, away, "later"), 1);
}

static void test_a_coordinator_that_gets_a_snapshot_does_not_know_the_outcome(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL), n = (leader + 1) % 3;
    struct client_backup c;

    restores_begin(all, n, &c, &file, BACKUP_TOKENS_DEFAULT);
    while (all->sent[FRAME_RESTORE_ORDER] == 0)
        assert_true(replicas_step(all));
    (void)replicas_step(all);
    replicas_cut(all, n, true);
    replicas_run(all, T_US);
    replicas_kill(all, leader);
    replicas_start(all, leader);
    replicas_fill(all, replicas_leader(all), "more", 5 * LOG_SIZE);
    replicas_run(all, 2 * SECOND_US);
    assert_false(c.is_over);
    replicas_cut(all, n, false);
    assert_int_equal(restores_await(all, &c), DKV_EUNCERTAIN);
    assert_non_null(strstr(c.request.why, "gets its data from the leader"));
    assert_content(all, 0, NEW_KEYS);
}

static void test_the_entry_is_replayed_if_its_snapshot_is_lost(void **state)
{
    struct replicas *all = *state;
    struct client_backup c;

    all->log_size = 100 * LOG_SIZE;
    replicas_kill(all, 0);
    replicas_start(all, 0);
    assert_int_equal(restores_run(all, prepare(all, NULL), &c, &file), DKV_OK);
    (void)write_key(all, 0, "later");
    replicas_kill(all, 0);
    replicas_lose_content(all, 0);
    replicas_start(all, 0);
    (void)replicas_leader(all);
    assert_content(all, 0, NEW_KEYS);
    assert_int_equal(restores_count_keys(all, 0, "later"), 1);

    /* The file goes with its entry. */
    assert_int_equal(restores_count_files(all, 0, "restore", ".applied"), 1);
    all->nodes[0].replica->config.limits.log_bytes_max = LOG_SIZE;
    all->nodes[0].replica->config.limits.log_keep_bytes = 0;
    replicas_fill(all, 0, "more", 5 * LOG_SIZE);
    replicas_run(all, 5 * SECOND_US);
    assert_int_equal(restores_count_files(all, 0, "restore", ""), 0);
}

static void test_a_vanished_client_blocks_others_only_for_a_while(void **state)
{
    struct replicas *all = *state;
    uint32_t n = prepare(all, NULL);
    struct client_backup c;

    restores_begin(all, n, &c, &file, BACKUP_TOKENS_DEFAULT);
    c.stops_at = file.len / 2;
    assert_int_equal(restores_await(all, &c), DKV_OK);
    assert_int_equal(restores_run(all, n, &c, &file), BACKUP_EREFUSED);
    replicas_run(all, 61 * SECOND_US);
    assert_nothing_changed(all);
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
}

static void test_a_file_whose_entry_never_comes_expires(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL), n = (leader + 1) % 3;
    struct client_backup c;

    all->drops[FRAME_RESTORE_ORDER] = true;
    assert_int_equal(restores_run(all, n, &c, &file), DKV_EUNCERTAIN);
    assert_int_equal(restores_count_files(all, leader, "restore", ".staged"), 1);

    /* A node that is cut off cannot know that. */
    replicas_cut(all, n, true);
    replicas_run(all, 125 * SECOND_US);
    assert_int_equal(restores_count_files(all, leader, "restore", ""), 0);
    assert_int_equal(restores_count_files(all, n, "restore", ".staged"), 1);
    replicas_cut(all, n, false);
    replicas_run(all, 4 * T_US);
    assert_nothing_changed(all);
}

static void test_a_full_storage_delays_a_committed_restore(void **state)
{
    struct replicas *all = *state;
    struct client_backup c;

    (void)prepare(all, NULL);
    all->nodes[0].has_no_room = true;
    assert_int_equal(restores_run(all, 0, &c, &file), DKV_EUNCERTAIN);
    assert_non_null(strstr(c.request.why, "it is committed"));
    replicas_run(all, 3 * SECOND_US);
    assert_int_equal(restores_count_keys(all, 0, "old"), OLD_KEYS);
    all->nodes[0].has_no_room = false;
    replicas_run(all, 2 * SECOND_US);
    assert_content(all, 0, NEW_KEYS);
}

static int free_file(void **state)
{
    (void)state;
    buf_fini(&file);
    return 0;
}

static void test_a_late_chunk_is_sent_again_only_if_it_was_lost(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = prepare(all, NULL);
    struct client_backup c;

    all->drops[FRAME_RESTORE_CHUNK] = true;
    restores_begin(all, leader, &c, &file, BACKUP_TOKENS_DEFAULT);
    replicas_run(all, T_US);
    assert_true(all->longest[FRAME_RESTORE_CHUNK] > CHUNK);
    all->longest[FRAME_RESTORE_CHUNK] = 0;
    replicas_run(all, 5 * SECOND_US);
    assert_int_equal(all->longest[FRAME_RESTORE_CHUNK], 3 * sizeof(uint64_t));
    all->drops[FRAME_RESTORE_CHUNK] = false;
    assert_int_equal(restores_await(all, &c), DKV_OK);
    assert_content(all, 0, NEW_KEYS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_a_late_chunk_is_sent_again_only_if_it_was_lost),
        BOTH(test_a_restore_replaces_the_content_and_raises_the_revision),
        ONE_BOTH(test_a_restore_replaces_the_content_and_raises_the_revision),
        DURABLE(test_every_acknowledged_write_is_in_the_saved_file),
        DURABLE(test_a_cluster_keeps_its_tokens_unless_it_has_none_or_is_told),
        DURABLE(test_a_lease_has_the_time_that_it_had_left),
        DURABLE(test_a_bad_file_changes_nothing),
        ONE_DURABLE(test_records_that_contradict_each_other_change_nothing),
        ONE_DURABLE(test_unreadable_tokens_change_nothing),
        ONE_DURABLE(test_a_revision_or_clock_near_its_end_changes_nothing),
        cmocka_unit_test(test_a_repeated_key_is_found_among_many),
        DURABLE(test_a_leader_that_loses_the_file_does_not_deny_its_entry),
        DURABLE(test_the_limits_of_every_member_count),
        DURABLE(test_the_storage_of_every_member_must_hold_the_backup),
        DURABLE(test_a_minority_with_the_file_is_not_enough),
        DURABLE(test_nothing_is_replaced_that_cannot_be_saved),
        DURABLE(test_an_old_member_prevents_it),
        BOTH(test_a_node_without_the_file_fetches_a_snapshot),
        DURABLE(test_a_coordinator_that_gets_a_snapshot_does_not_know_the_outcome),
        ONE_BOTH(test_the_entry_is_replayed_if_its_snapshot_is_lost),
        ONE_DURABLE(test_a_vanished_client_blocks_others_only_for_a_while),
        DURABLE(test_a_file_whose_entry_never_comes_expires),
        ONE_DURABLE(test_a_full_storage_delays_a_committed_restore),
    };

    return cmocka_run_group_tests(tests, NULL, free_file);
}
