/* Each error of a real server either passes or names a setting, at the start and while running. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "redis_fixture.h"

static void fill(struct fixture *f)
{
    store_open(f);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
}

static void expect_working(struct fixture *f)
{
    uint64_t index = applied(f) + 1;

    WAIT_FOR(f, put(f, index, "a", "2") == DKV_OK);
    WAIT_FOR(f, get(f, "a", "2") == DKV_OK);
    WAIT_FOR(f, list(f, 1) == DKV_OK);
    WAIT_FOR(f, explains(f, NULL));
    assert_int_equal(f->errors, 0);
}

/* Returns what explain() says about the fault once it has lasted for the grace period. */
static int status_after_grace(struct fixture *f, const char *words)
{
    struct dkv_error before = {0}, after = {0};

    WAIT_FOR(f, put(f, 2, "a", "2") != DKV_OK && explains(f, words));
    f->store->ops->explain(f->store, &before);
    assert_int_equal(before.status, DKV_EUNAVAIL);
    f->clock_skew_ms += MISCONFIGURED_MS;
    f->store->ops->explain(f->store, &after);
    return after.status;
}

/* The open store waits, and so does a start with content or without. */
static void expect_waiting(struct fixture *f, const char *words)
{
    struct dkv_store *running = f->store;

    assert_int_equal(status_after_grace(f, words), DKV_EUNAVAIL);
    f->store = NULL;
    f->node = "n1";
    expect_refusal(f, DKV_EUNAVAIL, words);
    f->node = "n2";
    expect_refusal(f, DKV_EUNAVAIL, words);
    f->store = running;
}

/* The open store gives up, and so does the next start. */
static void expect_misconfigured(struct fixture *f, int status, const char *words)
{
    assert_int_equal(status_after_grace(f, words), status);
    store_shut(f);
    expect_refusal(f, status, words);
}

static void say(redisContext *c, const char *command)
{
    redisReply *reply = redisCommand(c, command);

    assert_non_null(reply);
    assert_int_not_equal(reply->type, REDIS_REPLY_ERROR);
    freeReplyObject(reply);
}

/* --- errors that pass --- */

static void loading(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "EVAL %s 0", "for i = 1, 20000 do redis.call('SET', i, 'some value') end");
    server_say(f, "SAVE");
    server_kill(f);
    f->may_be_loading = true;
    server_start(f, "--key-load-delay", "10000", "--loading-process-events-interval-bytes", "1024",
                 NULL);
    expect_waiting(f, "LOADING");
    server_say(f, "CONFIG SET key-load-delay 0");
    expect_working(f);
}

static void a_long_script(void **state)
{
    static const char script[] = "EVAL \"while true do end\" 0\r\n";
    struct fixture *f = *state;
    redisContext *c = server_connect(f);

    fill(f);
    say(c, "CONFIG SET lua-time-limit 1");
    assert_int_equal(write(c->fd, script, strlen(script)), strlen(script));
    WAIT_FOR(f, get(f, "a", "1") == DKV_EUNAVAIL);
    expect_waiting(f, "BUSY");
    server_say(f, "SCRIPT KILL");
    redisFree(c);
    expect_working(f);
}

static void no_free_connection(void **state)
{
    struct fixture *f = *state;
    redisContext *c = server_connect(f);

    /* The refusal comes as the reply to AUTH, and must not look like a wrong password. */
    say(c, "CONFIG SET requirepass secret");
    f->options.password = "secret";
    fill(f);
    say(c, "AUTH secret");
    say(c, "CONFIG SET maxclients 1");
    say(c, "CLIENT KILL TYPE normal");
    expect_waiting(f, "maxclients");
    say(c, "CONFIG SET maxclients 100");
    redisFree(c);
    expect_working(f);
}

static void a_failed_save(void **state)
{
    struct fixture *f = *state;
    char path[100];

    fill(f);
    (void)snprintf(path, sizeof(path), "%s/dump.rdb", f->folder);
    assert_int_equal(mkdir(path, 0700), 0);
    server_say(f, "CONFIG SET save %s", "3600 1");
    server_say(f, "BGSAVE");
    WAIT_FOR(f, explains(f, "MISCONF"));
    expect_waiting(f, "MISCONF");
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    server_say(f, "CONFIG SET stop-writes-on-bgsave-error no");
    expect_working(f);
}

static void too_few_replicas(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "CONFIG SET min-replicas-to-write 1");
    expect_waiting(f, "NOREPLICAS");
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    server_say(f, "CONFIG SET min-replicas-to-write 0");
    expect_working(f);
}

static void a_replica_without_its_primary(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "CONFIG SET replica-serve-stale-data no");
    server_say(f, "REPLICAOF 127.0.0.1 1");
    expect_waiting(f, "it is a replica");
    server_say(f, "REPLICAOF NO ONE");
    expect_working(f);
}

/* --- errors of the configuration --- */

static void a_password_that_changes(void **state)
{
    struct fixture *f = *state;

    server_say(f, "ACL SETUSER dkv on >first ~* +@all");
    f->options.user = "dkv";
    f->options.password = "first";
    fill(f);
    /* A mistake that is corrected in time is forgotten. */
    server_say(f, "ACL SETUSER dkv resetpass >second");
    server_say(f, "CLIENT KILL USER dkv");
    WAIT_FOR(f, explains(f, "WRONGPASS"));
    server_say(f, "ACL SETUSER dkv >first");
    WAIT_FOR(f, put(f, 1, "a", "1") == DKV_OK && explains(f, NULL) &&
                    store_of(f->store)->misconfigured_ms == 0);
    f->clock_skew_ms += MISCONFIGURED_MS;
    server_say(f, "ACL SETUSER dkv <first");
    server_say(f, "CLIENT KILL USER dkv");
    expect_misconfigured(f, DKV_EPERM, "\"user\" or \"password\"");
}

/* Redis keeps the connections that have authenticated with the old password. */
static void a_password_that_only_a_new_connection_misses(void **state)
{
    struct fixture *f = *state;

    server_say(f, "ACL SETUSER dkv on >first ~* +@all");
    f->options.user = "dkv";
    f->options.password = "first";
    fill(f);
    server_say(f, "ACL SETUSER dkv resetpass >second");
    assert_int_equal(get(f, "a", NULL), DKV_EUNAVAIL);
    expect_misconfigured(f, DKV_EPERM, "WRONGPASS");
}

static void a_server_that_returns_with_a_password(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_kill(f);
    server_start(f, "--requirepass", "secret", NULL);
    expect_misconfigured(f, DKV_EPERM, "set \"password\"");
}

static void a_server_that_returns_as_a_cluster(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_kill(f);
    server_start(f, "--cluster-enabled", "yes", "--bind", "127.0.0.1", NULL);
    expect_misconfigured(f, DKV_EINVAL, "cluster-enabled no");
}

static void a_permission_that_is_revoked(void **state)
{
    struct dkv_mutation both[2] = {{.kind = DKV_PUT, .key = {"b", 1}, .value = {"1", 1}},
                                   {.kind = DKV_DELETE, .key = {"a", 1}}};
    struct fixture *f = *state;

    fill(f);
    server_say(f, "ACL SETUSER default -hdel");
    /* No part of the batch is written. */
    assert_int_equal(apply_many(f, 2, both, 2), DKV_EUNAVAIL);
    assert_int_equal(get(f, "b", NULL), DKV_ENOENT);
    expect_misconfigured(f, DKV_EPERM, "HDEL");
}

static void a_password_is_not_repeated(void **state)
{
    struct fixture *f = *state;
    struct dkv_error err = {0};

    f->options.password = "made-up-word";
    expect_refusal(f, DKV_EPERM, "unset \"password\"");
    server_kill(f);
    server_start(f, "--rename-command", "AUTH", "", NULL);
    assert_int_equal(store_try_open(f, 0, &err), DKV_EPERM);
    assert_non_null(strstr(err.text, "AUTH"));
    assert_null(strstr(err.text, "made-up"));
}

/* --- managed servers --- */

static void needed_commands_are_named(void **state)
{
    static const char *const needed[] = {"EVAL",   "HGET", "HLEN",   "HSTRLEN", "HEXISTS",
                                         "HSET",   "HDEL", "ZADD",   "ZREM",    "ZCARD",
                                         "EXISTS", "TYPE", "UNLINK", "RENAME",  "ZRANGEBYLEX"};
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        server_say(f, "ACL SETUSER default +@all -%s", needed[i]);
        expect_refusal(f, DKV_EPERM, needed[i]);
    }
    assert_int_equal(server_say(f, "DBSIZE"), 0);
    /* These are enough. */
    server_say(f, "ACL SETUSER dkv on >secret ~dkv:*");
    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++)
        server_say(f, "ACL SETUSER dkv +%s", needed[i]);
    f->options.user = "dkv";
    f->options.password = "secret";
    fill(f);
    expect_working(f);
    assert_non_null(strstr(f->line, "denies INFO"));
    store_shut(f);
    server_kill(f);
    server_start(f, "--rename-command", "ZREM", "", NULL);
    f->options.user = f->options.password = NULL;
    expect_refusal(f, DKV_EPERM, "ZREM is denied");
}

static void optional_commands_may_be_renamed(void **state)
{
    static const char *const optional[] = {"CONFIG", "SELECT", "EVALSHA",
                                           "SCRIPT", "INFO",   "CLIENT"};
    struct fixture *f = *state;

    for (size_t i = 0; i < sizeof(optional) / sizeof(optional[0]); i++) {
        server_kill(f);
        server_start(f, "--rename-command", optional[i], "", NULL);
        fill(f);
        expect_working(f);
        store_shut(f);
    }
}

static void optional_commands_may_be_revoked(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "ACL SETUSER default -evalsha -info");
    WAIT_FOR(f, !store_of(f->store)->has_info);
    expect_working(f);
    /* The write probe still finds out when the memory is used up, and when it no longer is. */
    server_say(f, "CONFIG SET maxmemory 1");
    WAIT_FOR(f, f->store->ops->full(f->store) != NULL);
    server_say(f, "CONFIG SET maxmemory 0");
    WAIT_FOR(f, f->store->ops->full(f->store) == NULL);
}

static int put_large_values(struct fixture *f, uint64_t index)
{
    enum { COUNT = 12 };
    static const char keys[COUNT] = {'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j', 'k', 'l', 'm'};
    static char value[1 << 20];
    struct dkv_mutation puts[COUNT];

    for (size_t i = 0; i < COUNT; i++)
        puts[i] = (struct dkv_mutation){
            .kind = DKV_PUT, .key = {&keys[i], 1}, .value = {value, sizeof(value)}};
    return apply_many(f, index, puts, COUNT);
}

static void a_limit_on_the_memory_of_clients(void **state)
{
    struct fixture *f = *state;

    if (server_say(f, "EVAL %s 0", "return redis.REDIS_VERSION and 7 or 6") < 7)
        skip();
    server_say(f, "CONFIG SET maxmemory 100mb maxmemory-clients %s", "5%");
    fill(f);
    assert_int_equal(put_large_values(f, 2), DKV_OK);
    store_shut(f);
    server_say(f, "ACL SETUSER default -client|no-evict");
    expect_refusal(f, DKV_EINVAL, "CONFIG SET maxmemory-clients");
    /* Now only a lost connection can show the limit. */
    server_say(f, "CONFIG SET maxmemory-clients 2500kb");
    server_say(f, "ACL SETUSER default -config");
    store_open(f);
    WAIT_FOR(f, list(f, 13) == DKV_OK);
    store_shut(f);
    store_open(f);
    WAIT_FOR(f, put_large_values(f, 3) == DKV_OK);
    WAIT_FOR(f, server_say(f, "EVAL %s 0", "return #redis.call('KEYS', '*:new')") == 0);
    assert_true(explains(f, NULL));
}

static void a_limit_on_requests_is_lowered(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "CONFIG SET client-query-buffer-limit 1mb");
    WAIT_FOR(f, put_large_values(f, 2) == DKV_OK);
    assert_int_equal(list(f, 13), DKV_OK);
    server_say(f, "CONFIG SET client-query-buffer-limit 1gb");
    store_shut(f);
    store_open(f);
    server_say(f, "CONFIG SET proto-max-bulk-len 1mb");
    WAIT_FOR(f, put_large_values(f, 3) == DKV_OK);
}

/* The ACLs of 0.10 did not name this command. */
static void only_reverse_scans_need_their_command(void **state)
{
    struct fixture *f = *state;

    server_say(f, "ACL SETUSER default -zrevrangebylex");
    fill(f);
    assert_non_null(strstr(f->line, "denies ZREVRANGEBYLEX"));
    assert_int_equal(list_reverse(f, 1), DKV_ENOTSUP);
    assert_true(explains(f, NULL));
    expect_working(f);
    server_say(f, "ACL SETUSER default +zrevrangebylex");
    assert_int_equal(list_reverse(f, 1), DKV_OK);
}

/* A server that is shared with a cache is always near maxmemory, and has room all the same. */
static void a_volatile_policy(void **state)
{
    struct fixture *f = *state;

    server_say(f, "CONFIG SET maxmemory-policy volatile-lru");
    server_say(f, "CONFIG SET maxmemory %d", 8 << 20);
    fill(f);
    server_say(f, "EVAL %s 0",
               "for i = 1, 10000 do redis.call('SETEX', i, 3600, string.rep('v', 1000)) end");
    WAIT_FOR(f, store_of(f->store)->stats.used_bytes > (8 << 20) - (8 << 20) / 20);
    assert_null(f->store->ops->full(f->store));
    expect_working(f);
    assert_int_equal(f->warnings, 0);
}

static int run(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(loading),
        TEST(a_long_script),
        TEST(no_free_connection),
        TEST(a_failed_save),
        TEST(too_few_replicas),
        TEST(a_replica_without_its_primary),
        TEST(a_password_that_changes),
        TEST(a_password_that_only_a_new_connection_misses),
        TEST(a_server_that_returns_with_a_password),
        TEST(a_server_that_returns_as_a_cluster),
        TEST(a_permission_that_is_revoked),
        TEST(a_password_is_not_repeated),
        TEST(needed_commands_are_named),
        TEST(optional_commands_may_be_renamed),
        TEST(optional_commands_may_be_revoked),
        TEST(a_limit_on_the_memory_of_clients),
        TEST(a_limit_on_requests_is_lowered),
        TEST(only_reverse_scans_need_their_command),
        TEST(a_volatile_policy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
