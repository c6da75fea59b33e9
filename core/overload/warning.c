#include "overload/warning.h"

#include <stdio.h>

#include "overload/private.h"

/* A warning outlasts its cause for so long, and is logged again only after it has ended. */
enum { WARNING_US = 10 * 1000 * 1000 };

/* A caller may refuse a request for a full pool without having asked. */
static const char *reason_of(enum overload_verdict last_wait)
{
    return overload_admits(last_wait) ? "the limit is reached" : overload_reason(last_wait);
}

void overload__warn(const struct pool_account *largest, uint64_t now_us)
{
    struct overload *overload = largest->client->node;
    const struct pool *pool = largest->pool;
    const char *name = POOL_PROPERTIES[pool->kind].name;
    uint64_t limit = pool->limit, held = largest->held;
    bool is_new;

    pthread_mutex_lock(&overload->lock);
    is_new = now_us >= overload->warnings[pool->kind].until_us;
    overload->warnings[pool->kind].until_us = now_us + WARNING_US;
    (void)snprintf(overload->warnings[pool->kind].text, OVERLOAD_WARNING_SIZE,
                   " Of %llu %s, %s holds the most: %llu.", (unsigned long long)limit, name,
                   largest->client->name, (unsigned long long)held);
    pthread_mutex_unlock(&overload->lock);
    if (is_new)
        log_warn("http", "http.pool_full", "clients have reached a limit that they share",
                 LOG_STR("pool", name), LOG_U64("limit", limit),
                 LOG_STR("client", largest->client->name), LOG_U64("held", held),
                 LOG_STR("reason", reason_of(pool->last_wait)), LOG_END);
}

void overload_describe_full(struct overload *overload, uint64_t now_us, size_t size, char *text_out)
{
    size_t len = 0;

    text_out[0] = '\0';
    pthread_mutex_lock(&overload->lock);
    for (enum pool_kind kind = 0; kind < POOL_KINDS && len < size; kind++) {
        if (now_us < overload->warnings[kind].until_us)
            len +=
                (size_t)snprintf(text_out + len, size - len, "%s", overload->warnings[kind].text);
    }
    pthread_mutex_unlock(&overload->lock);
}

static void log_overloaded_at(struct log_site *site, const char *message, const struct pool *pool,
                              const struct pool_holder *holder, const char *reason)
{
    const struct log_field fields[] = {
        LOG_STR("pool", POOL_PROPERTIES[pool->kind].name), LOG_U64("limit", pool->limit),
        LOG_STR("client", holder->client->name), LOG_STR("reason", reason)};

    if (log_is_on(LOG_WARN))
        log__event(site, LOG_WARN, "http", "http.overloaded", message, fields,
                   sizeof(fields) / sizeof(fields[0]));
}

void overload_log_refusal(const struct pool *pool, const struct pool_holder *holder)
{
    log_overloaded_at(&holder->thread->node->refusal_sites[pool->kind],
                      "a request is refused at a limit that clients share", pool, holder,
                      reason_of(holder->last_waits[pool->kind]));
}

bool overload_admit_or_log(struct pool *pool, struct pool_holder *holder, uint64_t amount)
{
    if (pool_admits(pool, holder, amount))
        return true;
    overload_log_refusal(pool, holder);
    return false;
}

void overload_describe_refusal(const struct pool *pool, const struct pool_holder *holder,
                               size_t size, char *text_out)
{
    (void)snprintf(text_out, size, "no room for more %s: %s", POOL_PROPERTIES[pool->kind].name,
                   reason_of(holder->last_waits[pool->kind]));
}

void overload_log_close(const struct pool *pool, const struct pool_holder *holder,
                        const char *reason)
{
    log_overloaded_at(&holder->thread->node->close_sites[pool->kind],
                      "a connection is closed at a limit that clients share", pool, holder, reason);
}
