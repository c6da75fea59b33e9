/* An older copy of a data directory is put back, while the storage lies outside it and keeps what it had. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replicas.h"

static raft_term alone_term; /* as `dkvd --recover-alone` has recorded it */
static bool is_like_redis;

static void adapt(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    config->alone_term = n == 0 ? alone_term : 0;
}

/* Redis promises no durability at the start, and yet keeps its content when the node ends. */
static void start(struct replicas *all, uint32_t n)
{
    all->nodes[n].is_in_memory = is_like_redis;
    replicas_start(all, n);
    all->nodes[n].is_in_memory = false;
}

static void put(struct replicas *all, const char *key)
{
    struct client_write w;

    replicas_write(all, replicas_leader(all), &w, key, "value");
    replicas_run(all, T_US);
    assert_answer(&w, DKV_OK);
}

static bool has(const struct replicas *all, const char *stored_key)
{
    return fake_store_find(all->nodes[0].store, stored_key, strlen(stored_key)) != NULL;
}

static void restart_all(struct replicas *all)
{
    for (uint32_t n = 0; n < all->count; n++)
        replicas_kill(all, n);
    for (uint32_t n = 0; n < all->count; n++)
        start(all, n);
}

/* Node 0 is down afterwards.  Its storage has "late", from a later term than the one that is returned, which is
 * that of its directory. */
static raft_term put_back_directory(struct replicas *all, uint64_t fill_bytes)
{
    struct host_copy copy;
    raft_term term;

    alone_term = 0;
    all->adapt = adapt;
    restart_all(all);
    put(all, "early");
    replicas_fill(all, replicas_leader(all), "fill", fill_bytes);
    replicas_run(all, T_US);
    term = replicas_view(all, 0).term;
    replicas_save(all, 0, &copy);
    restart_all(all);
    put(all, "late");
    assert_true(replicas_view(all, 0).term > term && has(all, "klate"));
    replicas_kill(all, 0);
    fake_store_free(copy.store);
    copy.store = fake_store_copy(all->nodes[0].store);
    replicas_put_back(all, 0, &copy);
    return term;
}

static void assert_recovers(struct replicas *all)
{
    for (int starts = 0; starts < 2; starts++) {
        start(all, 0);
        replicas_run(all, 20 * T_US);
        put(all, starts == 0 ? "first" : "second");
        assert_equal_states(all);
        assert_false(replicas_view(all, 0).is_recovering);
        assert_true(has(all, "kearly") && has(all, "klate") && has(all, "kfirst"));
        replicas_kill(all, 0);
    }
}

static void test_recovers_beside_redis(void **state)
{
    struct replicas *all = *state;

    is_like_redis = true;
    (void)put_back_directory(all, 0);
    assert_recovers(all);
}

static void test_recovers_beside_redis_with_a_compacted_log(void **state)
{
    struct replicas *all = *state;

    is_like_redis = true;
    (void)put_back_directory(all, 3 * LOG_SIZE);
    assert_recovers(all);
}

static void test_recovers_beside_a_durable_storage(void **state)
{
    struct replicas *all = *state;

    is_like_redis = false;
    (void)put_back_directory(all, 3 * LOG_SIZE);
    assert_recovers(all);
}

static void test_recover_alone_keeps_what_only_redis_has(void **state)
{
    struct replicas *all = *state;

    is_like_redis = true;
    alone_term = put_back_directory(all, 0) + 1;
    replicas_kill(all, 1);
    replicas_kill(all, 2);
    replicas_skip_checks(all, CHECK_HISTORY); /* The operator gives up the majority's promises. */
    for (int starts = 0; starts < 2; starts++) {
        start(all, 0);
        put(all, starts == 0 ? "first" : "second");
        assert_true(has(all, "kearly") && has(all, "klate") && has(all, "kfirst"));
        replicas_kill(all, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_recovers_beside_redis),
        ONE_DURABLE(test_recovers_beside_redis),
        DURABLE(test_recovers_beside_redis_with_a_compacted_log),
        ONE_DURABLE(test_recovers_beside_redis_with_a_compacted_log),
        DURABLE(test_recovers_beside_a_durable_storage),
        DURABLE(test_recover_alone_keeps_what_only_redis_has),
    };

    return cmocka_run_group_tests_name("replica/old_copy", tests, NULL, NULL);
}
