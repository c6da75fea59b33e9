/* A redis-server of the test's own, behind a Unix socket in a new folder, and a store of the redis
 * plugin on it, with calls that wait for their answer.  The server ends with the test, however the test
 * ends.  Without a redis-server the tests are skipped. */
#ifndef REDIS_FIXTURE_H
#define REDIS_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "plugins/storage/redis/store.h"

extern const struct dkv_plugin dkv_plugin;

#define CLUSTER "0123456789abcdef0123456789abcdef"

struct fixture {
    char folder[64], socket[96];
    int server; /* process; 0: none */
    struct redis_options options;
    struct dkv_host host;
    const char *cluster, *node;
    pthread_mutex_t lock;
    unsigned warnings, errors; /* lines in the log */
    char line[512];            /* the last warning or error */
    atomic_bool is_stopping;
    atomic_ullong clock_skew_ms; /* added to the clock that the store sees */
    bool may_be_loading;         /* server_start() does not wait until the data is loaded */
    struct event_base *home;
    struct dkv_store *store;
    struct dkv_reader *reader;
};

/* The tests, if there is a redis-server. */
int fixture_run(int (*run)(void));
int fixture_setup(void **state); /* the server runs, nothing is open */
int fixture_teardown(void **state);

/* With more arguments for redis-server; ends with NULL. */
void server_start(struct fixture *f, ...) __attribute__((sentinel));
void server_kill(struct fixture *f);
void server_signal(struct fixture *f, int number);
/* A command for the server, as hiredis formats it; its answer must not be an error. */
long long server_say(struct fixture *f, const char *fmt, ...);

/* Gives a connection of the test's own, or NULL; ended by redisFree(). */
struct redisContext *server_connect(struct fixture *f);
/* A TCP port of the loopback interface that nothing listens on. */
unsigned free_port(void);

uint64_t now_ms(void);
/* A busy machine can exceed any limit, so it counts only if TEST_FULL is set. */
bool is_in_time(uint64_t since_ms, uint64_t limit_ms);

int store_try_open(struct fixture *f, uint32_t flags, struct dkv_error *err);
/* Opens, after closing if it was open. */
void store_open(struct fixture *f);
void store_shut(struct fixture *f);
/* open() fails with this status, and the text has these words. */
void expect_refusal(struct fixture *f, int status, const char *words);

int put(struct fixture *f, uint64_t index, const char *key, const char *value);
int del(struct fixture *f, uint64_t index, const char *key);
int apply_many(struct fixture *f, uint64_t index, const struct dkv_mutation *mutations,
               size_t count);
/* The status; with DKV_OK the value is that. */
int get(struct fixture *f, const char *key, const char *value);
int get_until(struct fixture *f, const char *key, uint64_t deadline_ms);
/* The status; with DKV_OK there are so many keys. */
int list(struct fixture *f, unsigned count);
int list_reverse(struct fixture *f, unsigned count);
uint64_t applied(struct fixture *f);
/* Whether explain() has these words; NULL: whether it has nothing to say. */
bool explains(struct fixture *f, const char *words);

/* Runs the home loop until the condition holds, or fails after a minute. */
#define WAIT_FOR(f, condition)                                                                     \
    do {                                                                                           \
        uint64_t wait_end = now_ms() + 60000;                                                      \
        while (!(condition)) {                                                                     \
            if (now_ms() > wait_end)                                                               \
                fail_msg("waited in vain for %s", #condition);                                     \
            turn(f);                                                                               \
        }                                                                                          \
    } while (0)
void turn(struct fixture *f);

#endif
