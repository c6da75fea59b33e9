#include "base/refusals.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"

enum { REPORTED_MAX = 32, TEXT_SIZE = 400 };
#define TELL_AGAIN_US UINT64_C(60000000)

const char *const refusal_names[REFUSALS] = {
    [REFUSED_PEER] = "peers",   [REFUSED_CLIENT] = "clients", [REFUSED_REQUEST] = "requests",
    [REFUSED_TOKEN] = "tokens", [REFUSED_RIGHT] = "rights",   [REFUSED_FILE] = "files",
};

static const struct {
    const char *comp, *event, *msg;
} lines[REFUSED_FILE] = {
    [REFUSED_PEER] = {"net", "net.peer_refused", "a connection to the port for nodes is refused"},
    [REFUSED_CLIENT] = {"http", "http.client_refused", "a client cannot connect"},
    [REFUSED_REQUEST] = {"http", "http.request_refused", "a request is not as HTTP wants it"},
    [REFUSED_TOKEN] = {"access", "access.refused", "a request without a valid token is refused"},
    [REFUSED_RIGHT] = {"access", "access.forbidden", "a request is beyond the rules of its token"},
};
static struct log_site
    sites[REFUSED_FILE]; /* so that who floods one leaves the others their lines */

static _Atomic uint64_t sums[REFUSALS];

/* What was logged last; a new one takes the place of the oldest. */
static struct {
    pthread_mutex_t lock;
    unsigned next;
    struct {
        char text[TEXT_SIZE];
        uint64_t at_us;
    } items[REPORTED_MAX];
} reported = {.lock = PTHREAD_MUTEX_INITIALIZER};

void refusals_add(enum refusal what)
{
    atomic_fetch_add_explicit(&sums[what], 1, memory_order_relaxed);
}

uint64_t refusals_sum(enum refusal what)
{
    return atomic_load_explicit(&sums[what], memory_order_relaxed);
}

static bool is_news(const char *text)
{
    uint64_t now_us = clock_now_us();
    unsigned i = 0;
    bool is_old;

    pthread_mutex_lock(&reported.lock);
    while (i < REPORTED_MAX && strcmp(reported.items[i].text, text) != 0)
        i++;
    is_old = i < REPORTED_MAX && now_us - reported.items[i].at_us < TELL_AGAIN_US;
    if (i == REPORTED_MAX) {
        i = reported.next++ % REPORTED_MAX;
        memcpy(reported.items[i].text, text, strlen(text) + 1);
    }
    if (!is_old)
        reported.items[i].at_us = now_us;
    pthread_mutex_unlock(&reported.lock);
    return !is_old;
}

void refusals_tell(enum refusal what, const char *who, const char *why)
{
    const struct log_field fields[] = {LOG_STR("from", who), LOG_STR("err", why)};
    char text[TEXT_SIZE];

    refusals_add(what);
    (void)snprintf(text, sizeof(text), "%d %s %s", (int)what, who, why);
    if (log_is_on(LOG_WARN) && is_news(text))
        log__event(&sites[what], LOG_WARN, lines[what].comp, lines[what].event, lines[what].msg,
                   fields, sizeof(fields) / sizeof(fields[0]));
}
