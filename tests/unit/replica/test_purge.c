/* A purge under writes, with a power cut at a random step. A node that says "done" has no old value
 * in its files, also after the next power cut. The world checks that no write is lost. */
/* stages: main gcc full:asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/file.h"
#include "replica/request_purge.h"
#include "replicas.h"

#define SECRET "not-to-be-seen-again"

enum { SEEDS = 48, ROUNDS_MAX = 600, ROUND_US = 50 * 1000 };

struct search {
    struct fs *fs;
    const char *dir;
};

static int search_file(void *ctx, const char *name)
{
    const struct search *s = ctx;
    struct buf bytes = {0};
    char path[128];
    bool is_found;

    (void)snprintf(path, sizeof(path), "%s/%s", s->dir, name);
    assert_int_equal(file_read_path(s->fs, path, 0, 1 << 20, &bytes, NULL), DKV_OK);
    is_found = memmem(bytes.data, bytes.len, SECRET, strlen(SECRET)) != NULL;
    buf_fini(&bytes);
    return is_found;
}

static bool has_secret(const struct replicas *all, uint32_t n)
{
    struct fs *fs = all->nodes[n].fs;

    return fs->ops->list(fs, "wal", search_file, &(struct search){fs, "wal"}) != 0 ||
           fs->ops->list(fs, "snap", search_file, &(struct search){fs, "snap"}) != 0;
}

static void ignore(struct request *request)
{
    (void)request;
}

static unsigned count_done(struct replicas *all)
{
    struct request_purge request = {
        .head = {.kind = REQUEST_PURGE, .status = DKV_PENDING, .done = ignore}};
    const struct purge_member *members;
    unsigned count = 0;

    replica_ask(all->nodes[0].replica, &request.head);
    replicas_settle(all);
    assert_int_not_equal(request.head.status, DKV_PENDING);
    members = (const void *)request.data.data;
    for (size_t i = 0; i < request.data.len / sizeof(*members); i++)
        count += members[i].report.progress == PURGE_DONE;
    buf_fini(&request.data);
    return count;
}

/* The log is compacted meanwhile, so recycled segments and snapshots have the value too. */
static void leak_and_purge(struct replicas *all)
{
    struct request_write purge = {.head = {.kind = REQUEST_WRITE, .done = ignore},
                                  .command = kv_command_encode_purge()};
    uint32_t leader = replicas_leader(all);
    struct client_write w;
    char value[1000] = SECRET;

    memset(value + strlen(SECRET), '.', sizeof(value) - sizeof(SECRET));
    for (int i = 0; i < 200; i++) {
        replicas_write(all, leader, &w, "secret", value);
        replicas_run(all, ROUND_US);
        assert_answer(&w, DKV_OK);
    }
    replicas_delete(all, leader, &w, "secret");
    replicas_run(all, ROUND_US);
    assert_true(has_secret(all, 0));
    replica_ask(all->nodes[leader].replica, &purge.head);
    replicas_settle(all);
    assert_int_not_equal(purge.result.revision, 0);
}

static void cut_power(struct replicas *all, enum fs_mem_crash_mode mode, uint64_t seed)
{
    for (uint32_t n = 0; n < all->count; n++)
        replicas_power_cut(all, n, mode, seed);
    for (uint32_t n = 0; n < all->count; n++)
        replicas_start(all, n);
}

static void run_seed(uint64_t seed)
{
    static struct client_write writes[ROUNDS_MAX];
    uint32_t count = seed % 4 < 2 ? 1 : 3;
    struct replicas *all = seed % 2 == 0 ? replicas_new(count) : replicas_new_in_memory(count);
    uint64_t steps = 1 + seed * 7919 % (count == 1 ? 30 : 200);

    leak_and_purge(all);
    for (unsigned round = 0; count_done(all) < count; round++) {
        assert_true(round < ROUNDS_MAX);
        if (seed % 3 != 0)
            replicas_write(all, round % count, &writes[round], "other", "value");
        replicas_set_clock(all, all->now_us + 2 * (uint64_t)ROUND_US);
        while (replicas_step(all)) {
            if (--steps == 0)
                cut_power(all, (enum fs_mem_crash_mode)(seed % FS_MEM_CRASH_MODES), seed);
        }
    }
    for (uint32_t n = 0; n < count; n++)
        assert_false(has_secret(all, n));
    cut_power(all, FS_MEM_LOSE_ALL, seed);
    for (uint32_t n = 0; n < count; n++)
        assert_false(has_secret(all, n));
    replicas_run(all, 10 * (uint64_t)T_US);
    assert_equal_states(all);
    replicas_free(all);
}

static void a_purge_outlasts_power_cuts(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++)
        run_seed(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_purge_outlasts_power_cuts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
