#include "redis_fixture.h"

#include <event2/event.h>
#include <hiredis/hiredis.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 32, TRIES = 1200, TRY_US = 50000 };

/* --- what the daemon would lend --- */

static void host_log(void *ctx, int level, const char *fmt, ...) DKV_PRINTF(3, 4);

static void host_log(void *ctx, int level, const char *fmt, ...)
{
    struct fixture *f = ctx;
    char line[sizeof(f->line)];
    va_list args;

    va_start(args, fmt);
    (void)vsnprintf(line, sizeof(line), fmt, args);
    va_end(args);
    (void)pthread_mutex_lock(&f->lock);
    f->warnings += level == DKV_LOG_WARNING;
    f->errors += level == DKV_LOG_ERROR;
    if (level >= DKV_LOG_WARNING)
        memcpy(f->line, line, sizeof(line));
    (void)pthread_mutex_unlock(&f->lock);
    print_message("# log: %s\n", line);
}

uint64_t now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

bool is_in_time(uint64_t since_ms, uint64_t limit_ms)
{
    return getenv("TEST_FULL") == NULL || now_ms() - since_ms < limit_ms;
}

static uint64_t host_clock(void *ctx)
{
    return now_ms() + ((struct fixture *)ctx)->clock_skew_ms;
}

static bool host_is_stopping(void *ctx)
{
    return ((struct fixture *)ctx)->is_stopping;
}

/* --- the server --- */

/* Somebody else could take it before the server does, but the system gives others first. */
unsigned free_port(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(at);
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof(at)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
    (void)close(fd);
    return ntohs(at.sin_port);
}

redisContext *server_connect(struct fixture *f)
{
    redisContext *c = redisConnectUnix(f->socket);

    if (c != NULL && c->err != 0) {
        redisFree(c);
        c = NULL;
    }
    return c;
}

static bool answers(struct fixture *f)
{
    redisContext *c = server_connect(f);
    redisReply *reply = c == NULL ? NULL : redisCommand(c, "PING");
    bool is_up = reply != NULL && (f->may_be_loading || strncmp(reply->str, "LOADING", 7) != 0);

    if (reply != NULL)
        freeReplyObject(reply);
    if (c != NULL)
        redisFree(c);
    return is_up;
}

void server_start(struct fixture *f, ...)
{
    const char *argv[ARGUMENTS_MAX] = {"redis-server", "--port", "0",       "--unixsocket",
                                       f->socket,      "--dir",  f->folder, "--appendonly",
                                       "no",           "--save", "",        "--logfile",
                                       "log"};
    size_t count = 13;
    va_list args;

    va_start(args, f);
    while ((argv[count] = va_arg(args, const char *)) != NULL)
        assert_true(++count < ARGUMENTS_MAX);
    va_end(args);
    if (argv[13] != NULL && argv[13][0] == '/') { /* a file must come first */
        const char *file = argv[13];

        memmove(argv + 2, argv + 1, 12 * sizeof(argv[0]));
        argv[1] = file;
    }
    f->server = fork();
    assert_true(f->server >= 0);
    if (f->server == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)execvp(argv[0], (char *const *)(uintptr_t)argv);
        _exit(127);
    }
    for (unsigned tries = 0; !answers(f); tries++) {
        if (tries == TRIES || waitpid(f->server, NULL, WNOHANG) != 0)
            fail_msg("redis-server does not start; see its log in %s", f->folder);
        (void)usleep(TRY_US);
    }
}

void server_kill(struct fixture *f)
{
    if (f->server == 0)
        return;
    (void)kill(f->server, SIGKILL);
    (void)waitpid(f->server, NULL, 0);
    (void)unlink(f->socket);
    f->server = 0;
}

void server_signal(struct fixture *f, int number)
{
    int status;

    assert_int_equal(kill(f->server, number), 0);
    if (number == SIGSTOP)
        assert_int_equal(waitpid(f->server, &status, WUNTRACED), f->server);
}

long long server_say(struct fixture *f, const char *fmt, ...)
{
    redisContext *c = server_connect(f);
    redisReply *reply;
    long long number;
    va_list args;

    assert_non_null(c);
    va_start(args, fmt);
    reply = redisvCommand(c, fmt, args);
    va_end(args);
    assert_non_null(reply);
    if (reply->type == REDIS_REPLY_ERROR &&
        !(f->may_be_loading && strncmp(reply->str, "LOADING", 7) == 0))
        fail_msg("%s: %s", fmt, reply->str);
    number = reply->integer;
    freeReplyObject(reply);
    redisFree(c);
    return number;
}

/* --- beginning and end --- */

int fixture_run(int (*run)(void))
{
    (void)signal(SIGPIPE, SIG_IGN); /* as in the daemon */
    if (system("command -v redis-server >/dev/null") == 0)
        return run();
    puts("1..0 # SKIP missing: redis-server is not installed");
    return 0;
}

int fixture_setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));
    const char *tmp = getenv("TEST_TMP");

    assert_non_null(f);
    /* The path of a socket has at most 107 bytes, so it is not put below the build folder. */
    (void)snprintf(f->folder, sizeof(f->folder), "%s/dkv-redis.XXXXXX",
                   tmp == NULL || strlen(tmp) > 40 ? "/var/tmp" : tmp);
    assert_non_null(mkdtemp(f->folder));
    (void)snprintf(f->socket, sizeof(f->socket), "%s/redis.sock", f->folder);
    f->options = (struct redis_options){.server = f->socket, .timeout_ms = 2000};
    f->host = (struct dkv_host){.size = sizeof(f->host),
                                .ctx = f,
                                .log = host_log,
                                .now_ms = host_clock,
                                .is_stopping = host_is_stopping};
    f->cluster = CLUSTER;
    f->node = "n1";
    (void)pthread_mutex_init(&f->lock, NULL);
    f->home = event_base_new();
    *state = f;
    server_start(f, NULL);
    return 0;
}

int fixture_teardown(void **state)
{
    struct fixture *f = *state;
    char command[128];

    if (f->store != NULL)
        store_shut(f);
    server_kill(f);
    event_base_free(f->home);
    (void)snprintf(command, sizeof(command), "rm -rf '%s'", f->folder);
    assert_int_equal(system(command), 0);
    (void)pthread_mutex_destroy(&f->lock);
    free(f);
    return 0;
}

int store_try_open(struct fixture *f, uint32_t flags, struct dkv_error *err)
{
    struct dkv_store_args args = {.size = sizeof(args),
                                  .flags = flags,
                                  .host = &f->host,
                                  .options = &f->options,
                                  .home = f->home,
                                  .cluster = f->cluster,
                                  .node = f->node};
    int status = dkv_plugin.ops.storage->open(&args, &f->store, err);

    if (status != DKV_OK) {
        assert_int_equal(err->status, status);
        assert_true(err->text[0] != '\0');
        print_message("# open: %s\n", err->text);
        return status;
    }
    f->store->ops = dkv_plugin.ops.storage;
    assert_int_equal(f->store->ops->reader_open(f->store, f->home, &f->reader, err), DKV_OK);
    return DKV_OK;
}

void store_open(struct fixture *f)
{
    struct dkv_error err = {0};

    if (f->store != NULL)
        store_shut(f);
    if (store_try_open(f, 0, &err) != DKV_OK)
        fail_msg("open: %s", err.text);
}

void store_shut(struct fixture *f)
{
    f->store->ops->reader_close(f->reader);
    f->store->ops->close(f->store);
    f->store = NULL;
}

void expect_refusal(struct fixture *f, int status, const char *words)
{
    struct dkv_error err = {0};

    assert_null(f->store);
    assert_int_equal(store_try_open(f, 0, &err), status);
    if (strstr(err.text, words) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", err.text, words);
}

/* --- calls --- */

void turn(struct fixture *f)
{
    static const struct timeval step = {.tv_usec = 20000};

    (void)event_base_loopexit(f->home, &step);
    (void)event_base_dispatch(f->home);
}

struct call {
    union {
        struct dkv_op op;
        struct dkv_get get;
        struct dkv_scan scan;
        struct dkv_apply apply;
    } as;
    const char *value;
    unsigned emitted;
    int status;
};

static void on_done(struct dkv_op *op, int status)
{
    struct call *call = (struct call *)op;

    assert_int_equal(call->status, DKV_PENDING);
    call->status = status;
}

static int on_emit(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct call *call = (struct call *)read;

    (void)key;
    call->emitted++;
    if (call->value != NULL) {
        assert_int_equal(value.len, strlen(call->value));
        assert_memory_equal(value.data, call->value, value.len);
    }
    return 0;
}

static int finish(struct fixture *f, struct call *call)
{
    while (call->status == DKV_PENDING)
        assert_int_equal(event_base_loop(f->home, EVLOOP_ONCE), 0);
    return call->status;
}

int apply_many(struct fixture *f, uint64_t index, const struct dkv_mutation *mutations,
               size_t count)
{
    struct call call = {.status = DKV_PENDING};

    call.as.apply = (struct dkv_apply){
        .op = {.done = on_done}, .index = index, .mutations = mutations, .count = count};
    call.status = f->store->ops->apply(f->store, &call.as.apply);
    return finish(f, &call);
}

int put(struct fixture *f, uint64_t index, const char *key, const char *value)
{
    struct dkv_mutation mutation = {
        .kind = DKV_PUT, .key = {key, strlen(key)}, .value = {value, strlen(value)}};

    return apply_many(f, index, &mutation, 1);
}

int del(struct fixture *f, uint64_t index, const char *key)
{
    struct dkv_mutation mutation = {.kind = DKV_DELETE, .key = {key, strlen(key)}};

    return apply_many(f, index, &mutation, 1);
}

static int get_value(struct fixture *f, const char *key, const char *value, uint64_t deadline_ms)
{
    struct call call = {.value = value, .status = DKV_PENDING};

    call.as.get = (struct dkv_get){
        .read = {.op = {.done = on_done, .deadline_ms = deadline_ms}, .emit = on_emit},
        .key = {key, strlen(key)}};
    call.status = f->store->ops->get(f->reader, &call.as.get);
    (void)finish(f, &call);
    assert_int_equal(call.emitted, call.status == DKV_OK);
    return call.status;
}

int get(struct fixture *f, const char *key, const char *value)
{
    return get_value(f, key, value, 0);
}

int get_until(struct fixture *f, const char *key, uint64_t deadline_ms)
{
    return get_value(f, key, NULL, deadline_ms);
}

static int list_with(struct fixture *f, int (*scan)(struct dkv_reader *, struct dkv_scan *),
                     unsigned count)
{
    struct call call = {.status = DKV_PENDING};

    call.as.scan = (struct dkv_scan){.read = {.op = {.done = on_done}, .emit = on_emit}};
    call.status = scan(f->reader, &call.as.scan);
    if (finish(f, &call) == DKV_OK)
        assert_int_equal(call.emitted, count);
    return call.status;
}

int list(struct fixture *f, unsigned count)
{
    return list_with(f, f->store->ops->scan, count);
}

int list_reverse(struct fixture *f, unsigned count)
{
    return list_with(f, f->store->ops->scan_reverse, count);
}

uint64_t applied(struct fixture *f)
{
    struct dkv_index index = {.index = 0};

    assert_int_equal(f->store->ops->applied(f->store, &index), DKV_OK);
    return index.index;
}

bool explains(struct fixture *f, const char *words)
{
    struct dkv_error why = {0};

    f->store->ops->explain(f->store, &why);
    return words == NULL ? why.text[0] == '\0' : strstr(why.text, words) != NULL;
}
