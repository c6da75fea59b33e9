#include "base/refusals.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/recent.h"

enum { TEXT_SIZE = 400 };

const char *const refusal_names[REFUSALS] = {
    [REFUSED_PEER] = "peers",   [REFUSED_CLIENT] = "clients", [REFUSED_REQUEST] = "requests",
    [REFUSED_TOKEN] = "tokens", [REFUSED_RIGHT] = "rights",   [REFUSED_FILE] = "files",
    [REFUSED_WRITE] = "writes",
};

static const struct {
    const char *comp, *event, *msg;
} lines[REFUSED_FILE] = {
    [REFUSED_PEER] = {"net", "net.peer_refused", "a connection to the port for nodes is refused"},
    [REFUSED_CLIENT] = {"http", "http.client_refused", "a client cannot connect"},
    [REFUSED_REQUEST] = {"http", "http.request_refused", "a request is not as HTTP wants it"},
    [REFUSED_TOKEN] = {"access", "access.refused", "a request without a valid token is refused"},
    [REFUSED_RIGHT] = {"access", "access.forbidden", "a request is beyond the rules of its token"},
    [REFUSED_WRITE] = {"access", "access.rate_limited", "a client exceeds its limit of writes"},
};
static struct log_site
    sites[REFUSED_FILE]; /* so that who floods one leaves the others their lines */

static _Atomic uint64_t sums[REFUSALS];

static pthread_mutex_t logged_lock = PTHREAD_MUTEX_INITIALIZER;
static struct recent logged;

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
    bool is_new;

    pthread_mutex_lock(&logged_lock);
    is_new = recent_is_news(&logged, text, clock_now_us());
    pthread_mutex_unlock(&logged_lock);
    return is_new;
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
