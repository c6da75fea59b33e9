#include "base/pool.h"

#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/pressure.h"
#include "base/slice.h"

enum { SWEEP_US = 450 * 1000, FULL_SWEEPS = 3, WARNING_US = 10 * 1000 * 1000, SMALL_PART = 8 };
enum { LARGE_VALUE_BYTES = 3 << 20 /* 2 MiB in base64 */, FEW_CLIENTS = 3, LONG_BYTES = 64 << 10 };
enum { CONTESTED_US = 3 * SWEEP_US };

static const char *const NAMES[POOL_KINDS] = {
    [POOL_CONNECTIONS] = "connections (http.max_connections)",
    [POOL_ADDRESS] = "connections from one address (http.max_connections_per_ip)",
    [POOL_WAITING] = "waiting requests (http.max_waiting)",
    [POOL_WAITING_BODIES] = "bytes of waiting requests (http.max_bytes_in_flight)",
    [POOL_STREAMS] = "open streams (etcd.max_response_bytes)",
    [POOL_STREAM_INPUT] = "bytes of streams' input (etcd.max_response_bytes)",
    [POOL_WATCHES] = "watches (etcd.max_watches)",
    [POOL_REQUESTS] = "HTTP requests (http.max_requests_in_flight)",
    [POOL_BODIES] = "bytes of HTTP requests (http.max_bytes_in_flight)",
    [POOL_ANSWERS] = "bytes of REST responses (http.max_bytes_in_flight)",
    [POOL_CALLS] = "etcd calls (http.max_requests_in_flight)",
    [POOL_MESSAGES] = "bytes of gRPC requests (http.max_bytes_in_flight)",
    [POOL_QUEUED] = "bytes of queued etcd calls",
    [POOL_RESPONSES] = "bytes of etcd responses (etcd.max_response_bytes)"};

/* What one client holds of one pool.  It may outlive the pool once that is nothing. */
struct pool_account {
    struct pool *pool; /* With the name, it is the key of `tree`. */
    char name[ADDRESS_TEXT_SIZE + POOL_IDENTITY_SIZE + 4];
    uint64_t held, holders, references, refused_until_us;
    _Atomic uint64_t excess; /* that it has to give up, as of the last sweep */
    struct list link;
};

/* The first lock guards the counts of shared pools.  The second, taken after it, guards the rest. */
static pthread_mutex_t counts_lock = PTHREAD_MUTEX_INITIALIZER, lock = PTHREAD_MUTEX_INITIALIZER;
static void *tree;
static struct list accounts = {&accounts, &accounts};
static char warnings[POOL_KINDS][POOL_TEXT_SIZE];
static uint64_t warn_until_us[POOL_KINDS];
_Atomic uint64_t pool_totals[POOL_KINDS];
/* The sweep_due_us of the pool whose turn is next, which names it and ends its claim; or 0. */
static _Atomic uint64_t turns[POOL_KINDS];

static void set_locked(const struct pool *pool, bool is_locked)
{
    if (pool->is_shared)
        (void)(is_locked ? pthread_mutex_lock : pthread_mutex_unlock)(&counts_lock);
}

static int compare_accounts(const void *a, const void *b)
{
    return memcmp(a, b, offsetof(struct pool_account, held));
}

static struct pool_account *account_of(struct pool *pool, struct pool_holder *holder)
{
    struct pool_account *account = holder->accounts[pool->kind], **found;

    if (account != NULL)
        return account;
    account = xcalloc(1, sizeof(*account));
    account->pool = pool;
    (void)snprintf(account->name, sizeof(account->name), "%s%s%s", holder->address,
                   holder->identity[0] != '\0' ? " as " : "", holder->identity);
    pthread_mutex_lock(&lock);
    found = (struct pool_account **)tsearch(account, &tree, compare_accounts);
    dkv_assert(found != NULL); /* It fails only when memory is out. */
    if ((*found)->references++ == 0)
        list_push(&accounts, &account->link);
    else
        free(account);
    holder->accounts[pool->kind] = *found;
    pthread_mutex_unlock(&lock);
    return holder->accounts[pool->kind];
}

static void leave_account(struct pool_holder *holder, enum pool_kind kind)
{
    struct pool_account *account = holder->accounts[kind];

    if (account == NULL)
        return;
    holder->accounts[kind] = NULL;
    pthread_mutex_lock(&lock);
    if (--account->references == 0) {
        dkv_assert(account->held == 0);
        (void)tdelete(account, &tree, compare_accounts);
        list_remove(&account->link);
        free(account);
    }
    pthread_mutex_unlock(&lock);
}

static uint64_t counted(const struct pool *pool, uint64_t held)
{
    return held - min_u64(held, pool->allowance);
}

void pool_add(struct pool *pool, struct pool_holder *holder, int64_t amount)
{
    uint64_t before = counted(pool, holder->held[pool->kind]);
    uint64_t after = counted(pool, holder->held[pool->kind] += (uint64_t)amount);
    uint64_t joined = (uint64_t)(before == 0) - (after == 0);
    struct pool_account *account;

    dkv_assert(after <= INT64_MAX);
    if (after == before)
        return;
    account = account_of(pool, holder);
    set_locked(pool, true);
    pool->clients -= account->held > 0;
    account->held += after - before;
    pool->clients += account->held > 0;
    account->holders += joined;
    pool->holders += joined;
    atomic_store_explicit(&pool->used, pool->used + after - before, memory_order_relaxed);
    set_locked(pool, false);
    if (pool->kind >= POOL_BODIES && pool->kind != POOL_CALLS && pool->kind != POOL_QUEUED)
        pool_totals[pool->kind] += after - before;
    if (amount > LONG_BYTES)
        atomic_compare_exchange_strong(&turns[pool->kind], &(uint64_t){pool->sweep_due_us}, 0);
}

/* A single value waits only for its own kind, so that a stalled reader stops no writer. */
bool pool_lacks_memory(const struct pool *pool, uint64_t amount)
{
    uint64_t in_flight = 0;

    for (enum pool_kind kind = POOL_BODIES; kind < POOL_KINDS && amount > mem_spare_bytes; kind++)
        in_flight += kind == pool->kind || amount / 2 > LARGE_VALUE_BYTES ? pool_totals[kind] : 0;
    return amount > LONG_BYTES && in_flight > LARGE_VALUE_BYTES;
}

/* While memory is short, a long amount waits until other pools of its kind have had their turn.  If
 * many clients compete, it also waits for its own pool.  One client at a time passes a leak. */
static bool must_yield(const struct pool *pool, uint64_t held, uint64_t amount)
{
    uint64_t turn = turns[pool->kind], total = max_u64(pool_totals[pool->kind], pool->used);
    bool passes_leak = pool->clients <= 1 && amount < pool->limit / POOL_OVERDRAFT_PART;
    bool is_contested;

    if (total > pool->limit / 2 && max_u64(pool->clients, pool->refused) > FEW_CLIENTS)
        mem_contested_until_us = pool->sweep_due_us + CONTESTED_US;
    is_contested = pool->sweep_due_us < mem_contested_until_us;
    if (held == 0 && (is_contested ? passes_leak : amount < LARGE_VALUE_BYTES))
        return false;
    if (total - (is_contested ? 0 : pool->used) <= pool->limit / 2)
        return pool_lacks_memory(pool, amount) || (turn != 0 && turn != pool->sweep_due_us);
    if (pool->used == 0 && turn == 0)
        turns[pool->kind] = pool->sweep_due_us;
    return true;
}

/* This share does not depend on how much the others hold, so that they cannot use it up. */
static bool is_small(const struct pool *pool, uint64_t held, uint64_t amount, uint64_t holders)
{
    uint64_t others = holders - (held > 0);

    return others > 0 && (held + amount) * others <= pool->limit / SMALL_PART;
}

/* Beside a leak one large amount may exceed the overdraft.  Many clients would always do so. */
static bool is_below_fair_share(const struct pool *pool, uint64_t held, uint64_t amount)
{
    bool may_exceed = max_u64(pool->refused, pool->refused_before) <= FEW_CLIENTS &&
                      amount < max_u64(pool->limit / 2, LARGE_VALUE_BYTES);

    return (held == 0 || (pool->clients > 1 && (held + amount) * pool->clients <= pool->limit)) &&
           pool->used + (may_exceed ? 0 : amount) <=
               pool->limit + pool->limit / POOL_OVERDRAFT_PART;
}

bool pool_admits(struct pool *pool, struct pool_holder *holder, uint64_t amount, int64_t headroom)
{
    uint64_t held = holder->held[pool->kind];
    struct pool_account *client;
    bool may_yield = amount > LONG_BYTES && headroom >= 0 && mem_is_short;
    bool is_admitted =
        pool->used == 0 || (int64_t)(pool->used + amount) + headroom <= (int64_t)pool->limit;

    if (held + amount <= pool->allowance || (is_admitted && !may_yield))
        return true;
    client = account_of(pool, holder);
    set_locked(pool, true);
    is_admitted = (!(may_yield && must_yield(pool, client->held, amount)) &&
                   (is_admitted || is_below_fair_share(pool, client->held, amount))) ||
                  is_small(pool, client->held, amount, pool->clients) ||
                  is_small(pool, counted(pool, held), amount, pool->holders);
    if (!is_admitted && client->refused_until_us <= pool->sweep_due_us) {
        client->refused_until_us = pool->sweep_due_us + 1;
        pool->refused++;
    }
    set_locked(pool, false);
    mem_is_awaited |= may_yield && !is_admitted;
    return is_admitted;
}

uint64_t pool_client_held(const struct pool *pool, const struct pool_holder *holder)
{
    const struct pool_account *client = holder->accounts[pool->kind];

    return client != NULL && client->pool == pool ? client->held : 0;
}

uint64_t pool_fair_share(const struct pool *pool)
{
    return max_u64(pool->limit / max_u64(pool->clients, 1), 1);
}

/* --- holders --- */

struct pool_holder *pool_holder_new(const struct sockaddr *from)
{
    struct pool_holder *holder = xcalloc(1, sizeof(*holder));

    address_format_host(from, holder->address);
    holder->references = 1;
    return holder;
}

void pool_holder_unref(struct pool_holder *holder)
{
    if (--holder->references > 0)
        return;
    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++)
        leave_account(holder, kind);
    free(holder);
}

bool pool_holder_identify(struct pool_holder *holder, struct dkv_slice identity)
{
    identity.len = min_u64(identity.len, POOL_IDENTITY_SIZE - 1);
    if (identity.len > 0 && !slice_is(identity, holder->identity)) {
        *(char *)mempcpy(holder->identity, identity.data, identity.len) = '\0';
        for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
            struct pool *pool = holder->accounts[kind] ? holder->accounts[kind]->pool : NULL;
            int64_t held = (int64_t)holder->held[kind];

            if (pool == NULL)
                continue;
            pool_add(pool, holder, -held);
            leave_account(holder, kind);
            pool_add(pool, holder, held);
        }
    }
    if (holder->overdrawn == NULL || holder->identity[0] == '\0')
        return true;
    if (pool_admits(holder->overdrawn, holder, 0, 0))
        holder->overdrawn = NULL;
    return holder->overdrawn == NULL;
}

bool pool_holder_is_busy(const struct pool_holder *holder)
{
    bool is_busy = holder->lease_streams > 0;

    for (enum pool_kind kind = POOL_REQUESTS; kind < POOL_KINDS; kind++)
        is_busy |= holder->held[kind] > 0;
    return is_busy;
}

bool pool_holder_must_close(const struct pool_holder *holder)
{
    bool must_close = false;

    for (enum pool_kind kind = 0; kind < POOL_REQUESTS && !must_close; kind++) {
        struct pool_account *client = holder->accounts[kind];

        if (client == NULL || client->excess == 0 || pool_holder_is_busy(holder))
            continue;
        set_locked(client->pool, true);
        /* Its smaller connections may be other programs on that host. */
        must_close = client->held > 0 && holder->held[kind] * client->holders >= client->held;
        if (must_close)
            client->excess -= min_u64(client->excess, holder->held[kind]);
        set_locked(client->pool, false);
    }
    return must_close;
}

/* --- the largest client --- */

static void blame_largest(const struct pool *pool, uint64_t now_us)
{
    uint64_t fair = pool_fair_share(pool), limit = pool->limit;
    struct pool_account *largest = NULL;

    FOR_EACH (pool_account, account, &accounts, link) {
        if (account->pool != pool)
            continue;
        account->excess = 0;
        if (account->held > (largest != NULL ? largest->held : 0))
            largest = account;
    }
    if (largest == NULL || pool->full_sweeps < FULL_SWEEPS)
        return;
    /* Clients of similar size would only take each other's place. */
    if (pool->clients > 1 && pool->used > limit + limit / SMALL_PART &&
        largest->held > fair * 3 / 2)
        largest->excess = min_u64(pool->used - limit, largest->held - fair);
    (void)snprintf(warnings[pool->kind], POOL_TEXT_SIZE, " Of %llu %s, %s holds the most: %llu.",
                   (unsigned long long)limit, NAMES[pool->kind], largest->name,
                   (unsigned long long)largest->held);
    if (now_us >= warn_until_us[pool->kind])
        log_warn("http", "http.pool_full", "clients have reached a limit that they share",
                 LOG_STR("pool", NAMES[pool->kind]), LOG_U64("limit", limit),
                 LOG_STR("client", largest->name), LOG_U64("held", largest->held), LOG_END);
    warn_until_us[pool->kind] = now_us + WARNING_US;
}

void pool_sweep(struct pool *pool, uint64_t now_us)
{
    bool was_full, is_full;

    if (now_us < pool->sweep_due_us)
        return;
    if (now_us >= turns[pool->kind])
        turns[pool->kind] = 0;
    pool->sweep_due_us = now_us + SWEEP_US;
    set_locked(pool, true);
    was_full = pool->full_sweeps > 0;
    is_full =
        pool->refused > 0 || pool->used + (was_full ? pool->limit / SMALL_PART : 0) >= pool->limit;
    pool->full_sweeps = is_full ? pool->full_sweeps + 1 : 0;
    pool->refused_before = pool->refused;
    pool->refused = 0;
    pthread_mutex_lock(&lock);
    if (was_full)
        blame_largest(pool, now_us);
    pthread_mutex_unlock(&lock);
    set_locked(pool, false);
}

void pool_describe_full(uint64_t now_us, size_t size, char *text_out)
{
    pthread_mutex_lock(&lock);
    for (size_t kind = 0, len = 0; kind < POOL_KINDS && len < size; kind++)
        len += (size_t)snprintf(text_out + len, size - len, "%s",
                                now_us < warn_until_us[kind] ? warnings[kind] : "");
    pthread_mutex_unlock(&lock);
}
