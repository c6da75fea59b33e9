/* What open() takes and what it refuses, with the text that says what to change. */
#include <netdb.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "redis_proxy.h"

#define DATA  "dkv:" CLUSTER ":n1:data"
#define ORDER "dkv:" CLUSTER ":n1:order"

static void restart(struct fixture *f, const char *name, const char *value)
{
    server_kill(f);
    server_start(f, name, value, NULL);
}

static void each_node_and_cluster_has_its_own_content(void **state)
{
    struct fixture *f = *state;

    store_open(f);
    assert_int_equal(put(f, 5, "k", "of n1"), DKV_OK);
    store_shut(f);
    f->node = "n2";
    store_open(f);
    assert_int_equal(applied(f), 0);
    assert_int_equal(get(f, "k", NULL), DKV_ENOENT);
    assert_int_equal(put(f, 9, "k", "of n2"), DKV_OK);
    store_shut(f);
    f->node = "n1";
    f->cluster = "fedcba9876543210fedcba9876543210";
    store_open(f);
    assert_int_equal(applied(f), 0);
    store_shut(f);
    f->cluster = CLUSTER;
    store_open(f);
    assert_int_equal(applied(f), 5);
    assert_int_equal(get(f, "k", "of n1"), DKV_OK);
    assert_int_equal(server_say(f, "EXISTS %s", DATA), 1);
}

static void content_comes_back_or_is_begun_anew(void **state)
{
    struct fixture *f = *state;
    struct dkv_error err = {0};

    store_open(f);
    assert_int_equal(put(f, 7, "k", "v"), DKV_OK);
    store_open(f);
    assert_int_equal(applied(f), 7);
    assert_int_equal(get(f, "k", "v"), DKV_OK);
    store_shut(f);
    assert_int_equal(store_try_open(f, DKV_OPEN_ANEW, &err), DKV_OK);
    assert_int_equal(applied(f), 0);
    assert_int_equal(get(f, "k", NULL), DKV_ENOENT);
    assert_int_equal(list(f, 0), DKV_OK);
}

static void an_older_process_is_fenced(void **state)
{
    struct fixture *f = *state;
    struct dkv_reader *old_reader;
    struct dkv_store *old;

    store_open(f);
    assert_int_equal(put(f, 7, "k", "v"), DKV_OK);
    old = f->store;
    old_reader = f->reader;
    f->store = NULL;
    store_open(f);
    assert_int_equal(put(f, 8, "k", "w"), DKV_OK);
    {
        struct fixture stale = *f; /* the process that wakes up */

        stale.store = old;
        stale.reader = old_reader;
        assert_int_equal(put(&stale, 8, "k", "stale"), DKV_EPERM);
        assert_int_equal(get(&stale, "k", NULL), DKV_EPERM);
        store_shut(&stale);
    }
    assert_non_null(strstr(f->line, "another process"));
    assert_int_equal(get(f, "k", "w"), DKV_OK);
    assert_int_equal(put(f, 9, "k", "x"), DKV_OK);
}

static void a_process_that_only_reads_fences_nobody(void **state)
{
    struct fixture *f = *state, second;

    store_open(f);
    assert_int_equal(put(f, 7, "k", "v"), DKV_OK);
    assert_int_equal(server_say(f, "HSET dkv:%s:n1:new k v", CLUSTER), 1);
    second = *f;
    second.store = NULL;
    store_open(&second);
    assert_int_equal(get(&second, "k", "v"), DKV_OK);
    assert_int_equal(put(f, 8, "k", "w"), DKV_OK);
    assert_int_equal(server_say(f, "EXISTS dkv:%s:n1:new", CLUSTER), 1);

    /* Its batch does not follow what is stored now, so it must open the store again. */
    assert_int_equal(put(&second, 8, "k", "stale"), DKV_ELOST);
    store_open(&second);
    assert_int_equal(get(&second, "k", "w"), DKV_OK);
    assert_int_equal(put(&second, 9, "k", "x"), DKV_OK);
    assert_int_equal(server_say(f, "EXISTS dkv:%s:n1:new", CLUSTER), 0);
    assert_int_equal(get(f, "k", NULL), DKV_EPERM);
    store_shut(&second);
}

static void a_process_that_only_reads_gets_no_later_data(void **state)
{
    struct fixture *f = *state, second;

    store_open(f);
    assert_int_equal(put(f, 7, "k", "v"), DKV_OK);
    second = *f;
    second.store = NULL;
    store_open(&second);
    assert_int_equal(put(f, 8, "k", "w"), DKV_OK);
    assert_int_equal(get(&second, "k", "w"), DKV_OK); /* It tells whose data that is. */
    assert_int_equal(get(&second, "k", NULL), DKV_ELOST);
    assert_int_equal(put(f, 9, "k", "x"), DKV_OK);
    store_shut(&second);
}

/* Redis fails over to an older copy before the start, and back after it. */
static void a_later_epoch_of_an_earlier_process_is_no_fence(void **state)
{
    struct fixture *f = *state;
    struct moment later;
    struct meta meta;

    store_open(f);
    assert_int_equal(put(f, 7, "k", "v"), DKV_OK);
    store_open(f);
    later = store_moment(store_of(f->store));
    later.epoch++;
    meta_write(&meta, later, store_of(f->store)->owner);
    server_say(f, "HSET " DATA " %s %b", "", meta.text, meta.len);
    assert_int_equal(get(f, "k", NULL), DKV_ELOST);
    store_open(f);
    assert_int_equal(put(f, 8, "k", "w"), DKV_OK);
}

static void address_database_prefix_and_user(void **state)
{
    struct fixture *f = *state;
    char address[32];
    unsigned port = free_port();

    server_kill(f);
    (void)snprintf(address, sizeof(address), "%u", port);
    server_start(f, "--port", address, "--bind", "127.0.0.1", "--user", "somebody", "on", ">secret",
                 "~mine:*", "+@all", "-@dangerous", "+info", NULL);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", port);
    f->options.server = address;
    f->options.user = "somebody";
    f->options.password = "secret";
    f->options.database = 3;
    f->options.prefix = "mine:";
    store_open(f);
    assert_int_equal(put(f, 1, "k", "v"), DKV_OK);
    assert_int_equal(get(f, "k", "v"), DKV_OK);
    assert_int_equal(server_say(f, "EXISTS mine:data"), 0);
    store_shut(f);
    f->options.password = "wrong";
    expect_refusal(f, DKV_EPERM, "refuses \"user\" or \"password\"");
    f->options.password = "secret";
    f->options.prefix = "yours:";
    expect_refusal(f, DKV_EPERM, "NOPERM");
    f->options.prefix = "mine:";
    f->options.database = 99;
    expect_refusal(f, DKV_EINVAL, "set \"database\"");
    f->options.server = "127.0.0.1:nowhere";
    expect_refusal(f, DKV_EINVAL, "\"server\": the port");
    f->options.server = "[::1";
    expect_refusal(f, DKV_EINVAL, "HOST:PORT");
}

/* The name service, for this program: --wrap of the linker. */
static const char *_Atomic address_of_the_name; /* lookups have a thread */
int __real_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **found_out);
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **found_out);

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **found_out)
{
    const char *address = strcmp(host, "redis.example") == 0 ? address_of_the_name : host;

    return address == NULL ? EAI_NONAME : __real_getaddrinfo(address, port, hints, found_out);
}

static void a_server_that_gets_another_address(void **state)
{
    struct fixture *f = *state;
    char port[16], server[32];

    (void)snprintf(port, sizeof(port), "%u", free_port());
    (void)snprintf(server, sizeof(server), "redis.example:%s", port);
    server_kill(f);
    server_start(f, "--port", port, "--bind", "127.0.0.1", NULL);
    f->options.server = server;
    address_of_the_name = NULL;
    expect_refusal(f, DKV_EUNAVAIL, "does not resolve");
    address_of_the_name = "127.0.0.1";
    store_open(f);
    assert_int_equal(put(f, 1, "k", "v"), DKV_OK);
    assert_int_equal(server_say(f, "SAVE"), 0);
    server_kill(f);
    WAIT_FOR(f, explains(f, "cannot be used"));
    address_of_the_name = "127.0.0.2";
    server_start(f, "--port", port, "--bind", "127.0.0.2", NULL);
    WAIT_FOR(f, get(f, "k", "v") == DKV_OK);
    assert_int_equal(put(f, 2, "k", "w"), DKV_OK);
}

/* The old primary keeps its connections, and must not serve reads once it is behind. */
static void a_planned_failover(void **state)
{
    struct fixture *f = *state, *next;
    char port[16], server[32];
    void *other;

    (void)snprintf(port, sizeof(port), "%u", free_port());
    (void)snprintf(server, sizeof(server), "redis.example:%s", port);
    (void)fixture_setup(&other);
    next = other;
    server_kill(f);
    server_kill(next);
    server_start(f, "--port", port, "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0", NULL);
    server_start(next, "--port", port, "--bind", "127.0.0.2", "--replicaof", "127.0.0.1", port,
                 NULL);
    address_of_the_name = "127.0.0.1";
    f->options.server = server;
    store_open(f);
    assert_int_equal(put(f, 1, "k", "v"), DKV_OK);
    assert_int_equal(get(f, "k", "v"), DKV_OK);
    next->may_be_loading = true;
    WAIT_FOR(f, server_say(next, "HLEN " DATA) == 2);
    server_say(next, "REPLICAOF NO ONE");
    server_say(f, "REPLICAOF 127.0.0.1 1");
    address_of_the_name = "127.0.0.2";
    WAIT_FOR(f, put(f, 2, "k", "w") == DKV_OK);
    WAIT_FOR(f, get(f, "k", "w") == DKV_OK);
    assert_int_equal(f->errors, 0);
    (void)fixture_teardown(&other);
}

/* Redis takes only 127.0.0.1 and ::1 for local, so clients of this program call from 127.0.0.2. */
static atomic_bool calls_from_afar;
int __real_connect(int fd, const struct sockaddr *to, socklen_t len);
int __wrap_connect(int fd, const struct sockaddr *to, socklen_t len);

int __wrap_connect(int fd, const struct sockaddr *to, socklen_t len)
{
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK + 1)}};

    if (calls_from_afar && to->sa_family == AF_INET)
        assert_int_equal(bind(fd, (struct sockaddr *)&from, sizeof(from)), 0);
    return __real_connect(fd, to, len);
}

static void protected_mode(void **state)
{
    struct fixture *f = *state;
    struct dkv_error err = {0};
    char port[16], server[32];
    int status;

    (void)snprintf(port, sizeof(port), "%u", free_port());
    (void)snprintf(server, sizeof(server), "127.0.0.1:%s", port);
    server_kill(f);
    server_start(f, "--port", port, "--bind", "127.0.0.1", "--protected-mode", "yes", NULL);
    f->options.server = server;
    calls_from_afar = true;
    status = store_try_open(f, 0, &err);
    calls_from_afar = false;
    if (status == DKV_OK)
        skip(); /* Valkey takes every loopback address for local */
    assert_int_equal(status, DKV_EPERM);
    assert_non_null(strstr(err.text, "protected mode"));
}

static void servers_of_the_wrong_kind(void **state)
{
    struct fixture *f = *state;
    char path[100];
    FILE *conf;

    restart(f, "--cluster-enabled", "yes");
    expect_refusal(f, DKV_EINVAL, "cluster-enabled no");
    restart(f, "--requirepass", "secret");
    expect_refusal(f, DKV_EPERM, "set \"password\"");
    server_kill(f);
    (void)snprintf(path, sizeof(path), "%s/sentinel.conf", f->folder);
    conf = fopen(path, "w");
    assert_non_null(conf);
    (void)fclose(conf);
    server_start(f, path, "--sentinel", NULL);
    expect_refusal(f, DKV_EINVAL, "Sentinel");
}

static void settings_that_lose_content(void **state)
{
    struct fixture *f = *state;

    server_say(f, "CONFIG SET maxmemory-policy allkeys-lru");
    expect_refusal(f, DKV_EINVAL, "set maxmemory-policy to noeviction");
    server_say(f, "CONFIG SET maxmemory-policy noeviction");
    server_say(f, "CONFIG SET proto-max-bulk-len 1048576");
    expect_refusal(f, DKV_EINVAL, "CONFIG SET proto-max-bulk-len");
    server_say(f, "CONFIG SET proto-max-bulk-len 536870912");
    server_say(f, "CONFIG SET client-query-buffer-limit 1048576");
    expect_refusal(f, DKV_EINVAL, "CONFIG SET client-query-buffer-limit");
    expect_refusal(f, DKV_EINVAL, "or more, and set it in redis.conf");
    server_say(f, "CONFIG SET client-query-buffer-limit 1073741824");
    server_say(f, "CONFIG SET client-output-buffer-limit %s", "normal 1mb 0 0");
    expect_refusal(f, DKV_EINVAL, "CONFIG SET client-output-buffer-limit");
    server_say(f, "CONFIG SET client-output-buffer-limit %s", "normal 0 0 0");
    server_say(f, "REPLICAOF 127.0.0.1 1");
    expect_refusal(f, DKV_EUNAVAIL, "REPLICAOF NO ONE");
    server_say(f, "REPLICAOF NO ONE");
    store_open(f);
    assert_int_equal(f->store->value_max, VALUE_MAX);
}

static void keys_of_somebody_else(void **state)
{
    struct fixture *f = *state;

    server_say(f, "SET %s x", DATA);
    expect_refusal(f, DKV_EINVAL, "set another \"prefix\"");
    server_say(f, "DEL %s", DATA);
    server_say(f, "HSET %s field value", DATA);
    expect_refusal(f, DKV_EINVAL, "set another \"prefix\"");
    assert_int_equal(server_say(f, "DEL %s", DATA), 1);
    server_say(f, "SET %s x", ORDER);
    expect_refusal(f, DKV_EINVAL, ORDER);
    assert_int_equal(server_say(f, "DEL %s", ORDER), 1);
    f->options.prefix = "shared:";
    store_open(f);
    assert_int_equal(put(f, 1, "k", "v"), DKV_OK);
    store_shut(f);
    f->node = "n2";
    expect_refusal(f, DKV_EINVAL, CLUSTER " n1");
    f->node = "n1";
    store_open(f);
    assert_int_equal(get(f, "k", "v"), DKV_OK);
    store_shut(f);
    server_say(f,
               "HSET shared:data %b dkv2-of-the-future-with-a-long-text-that-we-do-not-know-yet-",
               "", (size_t)0);
    expect_refusal(f, DKV_EINVAL, "set another \"prefix\"");
    server_say(f, "HSET shared:data %b %s", "", (size_t)0,
               "dkv2 00000000000000000001 00000000000000000001 " CLUSTER " n1");
    expect_refusal(f, DKV_ENOTSUP, "newer version");
}

static void servers_that_are_not_redis(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = proxy_start(f);

    proxy_do(proxy, PROXY_SAY, "INFO", "HTTP/1.1 400 Bad Request\r\n\r\n", 1);
    expect_refusal(f, DKV_EINVAL, "not Redis");
    proxy_do(proxy, PROXY_SAY, "INFO", "+OK\r\n", 1);
    expect_refusal(f, DKV_EINVAL, "not Redis");
    proxy_do(proxy, PROXY_REPLACE, "redis_version:", "valve_version:", 1);
    expect_refusal(f, DKV_EINVAL, "not Redis");
    proxy_do(proxy, PROXY_REPLACE, "# Server\r\nredis_version:", "#\r\nredis_version:5.0.0\r\n", 1);
    expect_refusal(f, DKV_EINVAL, "too old");
    proxy_do(proxy, PROXY_PASS, NULL, NULL, 0);
    store_open(f);
    store_shut(f);
    proxy_stop(proxy);
}

static void a_server_that_is_away_or_hangs(void **state)
{
    struct fixture *f = *state;
    uint64_t before;

    server_signal(f, SIGSTOP);
    before = now_ms();
    expect_refusal(f, DKV_EUNAVAIL, "no answer");
    assert_true(is_in_time(before, 20000));
    f->is_stopping = true;
    f->options.timeout_ms = 600000;
    expect_refusal(f, DKV_ECANCELED, "stops");
    f->is_stopping = false;
    server_signal(f, SIGCONT);
    server_kill(f);
    expect_refusal(f, DKV_EUNAVAIL, "No such file");
    f->options.server = "127.0.0.1:1";
    expect_refusal(f, DKV_EUNAVAIL, "refused");
}

static int run(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(each_node_and_cluster_has_its_own_content),
        TEST(content_comes_back_or_is_begun_anew),
        TEST(an_older_process_is_fenced),
        TEST(a_process_that_only_reads_fences_nobody),
        TEST(a_process_that_only_reads_gets_no_later_data),
        TEST(a_later_epoch_of_an_earlier_process_is_no_fence),
        TEST(address_database_prefix_and_user),
        TEST(a_server_that_gets_another_address),
        TEST(a_planned_failover),
        TEST(protected_mode),
        TEST(servers_of_the_wrong_kind),
        TEST(settings_that_lose_content),
        TEST(keys_of_somebody_else),
        TEST(servers_that_are_not_redis),
        TEST(a_server_that_is_away_or_hangs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
