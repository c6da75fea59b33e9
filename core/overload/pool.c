#include "overload/pool.h"

#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/slice.h"
#include "overload/private.h"

enum {
    SWEEP_US = 450 * 1000,
    /* A shorter burst causes no warning, and closes no connection. */
    FULL_SWEEPS = 3,
    /* A pool stops being full this part below its limit, and closes connections so far above it. */
    TOLERANCE_PART = 8
};

void pool_init(struct pool *pool, enum pool_kind kind, uint64_t limit)
{
    *pool = (struct pool){.kind = kind, .limit = limit};
    list_init(&pool->accounts);
}

static void lock_pool(struct pool *pool)
{
    if (pool->is_shared)
        pthread_mutex_lock(&pool->lock);
}

static void unlock_pool(struct pool *pool)
{
    if (pool->is_shared)
        pthread_mutex_unlock(&pool->lock);
}

/* --- clients and their accounts --- */

static int compare_clients(const void *a, const void *b)
{
    return strcmp(((const struct pool_client *)a)->name, ((const struct pool_client *)b)->name);
}

static void join_client(struct pool_holder *holder)
{
    struct overload *overload = holder->thread->node;
    struct pool_client *client = xcalloc(1, sizeof(*client)), **found;

    client->node = overload;
    list_init(&client->accounts);
    (void)snprintf(client->name, sizeof(client->name), "%s%s%s", holder->address,
                   holder->identity[0] != '\0' ? " as " : "", holder->identity);
    pthread_mutex_lock(&overload->lock);
    found = (struct pool_client **)tsearch(client, &overload->clients, compare_clients);
    dkv_assert(found != NULL); /* It fails only when memory is out. */
    holder->client = *found;
    holder->client->references++;
    pthread_mutex_unlock(&overload->lock);
    if (holder->client != client)
        free(client);
}

static void leave_client(struct pool_holder *holder)
{
    struct overload *overload = holder->thread->node;
    struct pool_client *client = holder->client;

    pthread_mutex_lock(&overload->lock);
    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
        struct pool_account *account = holder->accounts[kind];

        holder->accounts[kind] = NULL;
        if (account == NULL || --account->references > 0)
            continue;
        dkv_assert(account->held == 0);
        list_remove(&account->in_client);
        free(account);
    }
    if (--client->references == 0) {
        (void)tdelete(client, &overload->clients, compare_clients);
        free(client);
    }
    pthread_mutex_unlock(&overload->lock);
    holder->client = NULL;
}

static struct pool_account *find_or_open_account(struct pool_client *client, struct pool *pool)
{
    struct pool_account *opened;

    FOR_EACH (pool_account, account, &client->accounts, in_client) {
        if (account->pool == pool)
            return account;
    }
    opened = xcalloc(1, sizeof(*opened));
    opened->pool = pool;
    opened->client = client;
    list_init(&opened->in_pool);
    list_push(&client->accounts, &opened->in_client);
    return opened;
}

static struct pool_account *account_of(struct pool *pool, struct pool_holder *holder)
{
    struct overload *overload = holder->thread->node;
    struct pool_account *account = holder->accounts[pool->kind];

    if (account == NULL) {
        pthread_mutex_lock(&overload->lock);
        account = find_or_open_account(holder->client, pool);
        account->references++;
        pthread_mutex_unlock(&overload->lock);
        holder->accounts[pool->kind] = account;
    }
    dkv_assert(account->pool == pool); /* A holder uses one pool of each kind. */
    return account;
}

/* --- counting --- */

static uint64_t beyond_allowance(const struct pool *pool, uint64_t held)
{
    return held - min_u64(held, pool->allowance);
}

/* A count has one writer at a time, so it needs no atomic addition. */
static void add_to(_Atomic uint64_t *count, uint64_t amount)
{
    uint64_t before = atomic_load_explicit(count, memory_order_relaxed);

    atomic_store_explicit(count, before + amount, memory_order_relaxed);
}

/* Gives 1 for what begins to count, and -1 for what ends. */
static uint64_t presence_change(uint64_t before, uint64_t after)
{
    return (uint64_t)(after > 0) - (uint64_t)(before > 0);
}

/* Replaces what one holder counts in a pool. */
static void recount(struct pool_account *account, uint64_t before, uint64_t after)
{
    struct pool *pool = account->pool;
    uint64_t client_before;

    lock_pool(pool);
    client_before = account->held;
    add_to(&account->held, after - before);
    account->holders += presence_change(before, after);
    add_to(&pool->used, after - before);
    add_to(&pool->holders, presence_change(before, after));
    add_to(&pool->clients, presence_change(client_before, account->held));
    if (client_before == 0)
        list_push(&pool->accounts, &account->in_pool);
    if (account->held == 0) {
        list_remove(&account->in_pool);
        atomic_store_explicit(&account->excess, 0, memory_order_relaxed);
    }
    unlock_pool(pool);
}

static void add_to_client_work(struct pool_holder *holder, enum pressure_work work, int64_t bytes)
{
    uint64_t before = atomic_fetch_add(&holder->client->in_flight[work], (uint64_t)bytes);

    holder->thread->node->clients_at_work[work] +=
        presence_change(before, before + (uint64_t)bytes);
}

void pool_holder_add_work(struct pool_holder *holder, enum pressure_work work, int64_t bytes)
{
    dkv_assert(work < WORK_KINDS_IN_BYTES);
    /* Without a limit nothing waits for memory, and the threads need not share these counts. */
    if (bytes == 0 || holder->thread->pressure.node->limit_bytes == 0)
        return;
    holder->in_flight[work] += (uint64_t)bytes;
    add_to_client_work(holder, work, bytes);
    pressure_add(&holder->thread->pressure, work, bytes);
    if (bytes > OVERLOAD_LONG_BYTES)
        pressure_release_claim(&holder->thread->pressure, work);
}

void pool_add(struct pool *pool, struct pool_holder *holder, int64_t amount)
{
    const struct pool_properties *properties = &POOL_PROPERTIES[pool->kind];
    uint64_t before = beyond_allowance(pool, holder->held[pool->kind]), after;

    holder->held[pool->kind] += (uint64_t)amount;
    dkv_assert(holder->held[pool->kind] <= INT64_MAX);
    after = beyond_allowance(pool, holder->held[pool->kind]);
    if (after == before)
        return;
    recount(account_of(pool, holder), before, after);
    if (properties->counts_as_memory)
        pool_holder_add_work(holder, properties->work, (int64_t)(after - before));
}

uint64_t pool_client_held(const struct pool *pool, const struct pool_holder *holder)
{
    const struct pool_account *account = holder->accounts[pool->kind];

    return account != NULL && account->pool == pool ? account->held : 0;
}

uint64_t pool_fair_share(const struct pool *pool)
{
    return max_u64(pool->limit / max_u64(pool->clients, 1), 1);
}

/* --- asking for more --- */

static struct overload_usage usage_of(struct pool *pool, struct pool_holder *holder)
{
    return (struct overload_usage){.limit = pool->limit,
                                   .used = pool->used,
                                   .allowance = pool->allowance,
                                   .connection_held = holder->held[pool->kind],
                                   .client_held = account_of(pool, holder)->held,
                                   .connections = pool->holders,
                                   .clients = pool->clients};
}

static struct overload_memory memory_of(const struct pool *pool, const struct pool_holder *holder)
{
    const struct pool_properties *properties = &POOL_PROPERTIES[pool->kind];
    const struct pressure_thread *thread = &holder->thread->pressure;
    const struct pressure *pressure = thread->node;
    enum pressure_work work = properties->work;
    struct overload_memory memory = {0};

    if (!properties->counts_as_memory || pressure->limit_bytes == 0)
        return memory;
    memory.free_bytes =
        pressure->limit_bytes - min_u64(pressure->used_bytes, pressure->limit_bytes);
    memory.spare_bytes = pressure_spare_bytes(pressure);
    for (enum pressure_work each = 0; each < WORK_KINDS_IN_BYTES; each++)
        memory.all_bytes += pressure->in_flight[each];
    memory.kind_bytes = pressure->in_flight[work];
    memory.client_bytes = holder->client->in_flight[work];
    memory.clients = holder->thread->node->clients_at_work[work];
    memory.is_claimed = pressure_is_claimed(thread, work);
    return memory;
}

/* A request that grows must not wait for itself. */
static void leave_out(struct overload_memory *memory, uint64_t begun)
{
    uint64_t own = min_u64(begun, memory->client_bytes);

    if (own == 0)
        return;
    memory->all_bytes -= min_u64(own, memory->all_bytes);
    memory->kind_bytes -= min_u64(own, memory->kind_bytes);
    memory->client_bytes -= own;
    if (memory->client_bytes == 0 && memory->clients > 0)
        memory->clients--;
}

static void note_wait(struct pool *pool, struct pool_holder *holder, enum overload_verdict verdict)
{
    holder->last_waits[pool->kind] = verdict;
    atomic_store_explicit(&pool->last_wait, verdict, memory_order_relaxed);
    atomic_store_explicit(&pool->had_wait, true, memory_order_relaxed);
    if (verdict == WAIT_FOR_MEMORY)
        pressure_contest(holder->thread->pressure.node);
    if (verdict == WAIT_FOR_MEMORY || verdict == WAIT_FOR_THREAD)
        pressure_wait(&holder->thread->pressure, POOL_PROPERTIES[pool->kind].work);
}

bool pool_admits_request(struct pool *pool, struct pool_holder *holder,
                         const struct overload_request *request)
{
    struct overload_usage usage = usage_of(pool, holder);
    struct overload_memory memory = memory_of(pool, holder);
    enum overload_verdict verdict;

    leave_out(&memory, request->begun);
    verdict = overload_decide(request, &usage, &memory);
    if (!overload_admits(verdict))
        note_wait(pool, holder, verdict);
    return overload_admits(verdict);
}

/* --- holders --- */

struct pool_holder *pool_holder_new(struct overload_thread *thread, const struct sockaddr *from)
{
    struct pool_holder *holder = xcalloc(1, sizeof(*holder));

    holder->thread = thread;
    address_format_host(from, holder->address);
    holder->references = 1;
    join_client(holder);
    return holder;
}

void pool_holder_unref(struct pool_holder *holder)
{
    if (--holder->references > 0)
        return;
    leave_client(holder);
    free(holder);
}

/* Moves all that the holder has to the client of its present identity. */
static void change_client(struct pool_holder *holder)
{
    struct pool *pools[POOL_KINDS];
    uint64_t counted[POOL_KINDS] = {0};

    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
        if (holder->held[kind] == 0 || holder->accounts[kind] == NULL)
            continue;
        pools[kind] = holder->accounts[kind]->pool;
        counted[kind] = beyond_allowance(pools[kind], holder->held[kind]);
        if (counted[kind] > 0)
            recount(holder->accounts[kind], counted[kind], 0);
    }
    for (enum pressure_work work = 0; work < WORK_KINDS_IN_BYTES; work++)
        add_to_client_work(holder, work, -(int64_t)holder->in_flight[work]);
    leave_client(holder);
    join_client(holder);
    for (enum pressure_work work = 0; work < WORK_KINDS_IN_BYTES; work++)
        add_to_client_work(holder, work, (int64_t)holder->in_flight[work]);
    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
        if (counted[kind] > 0)
            recount(account_of(pools[kind], holder), 0, counted[kind]);
    }
}

bool pool_holder_identify(struct pool_holder *holder, struct dkv_slice identity)
{
    identity.len = min_u64(identity.len, POOL_IDENTITY_SIZE - 1);
    if (identity.len > 0 && !slice_is(identity, holder->identity)) {
        memcpy(holder->identity, identity.data, identity.len);
        holder->identity[identity.len] = '\0';
        change_client(holder);
    }
    if (holder->overdrawn == NULL || holder->identity[0] == '\0')
        return true;
    if (!pool_admits(holder->overdrawn, holder, 0))
        return false;
    holder->overdrawn = NULL;
    return true;
}

bool pool_holder_is_busy(const struct pool_holder *holder)
{
    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
        if (POOL_PROPERTIES[kind].is_in_progress && holder->held[kind] > 0)
            return true;
    }
    return holder->lease_streams > 0;
}

/* --- the largest client --- */

/* The client's smaller connections may be other programs on its host, so they stay. */
static bool pays_excess(struct pool_account *account, uint64_t held)
{
    bool is_above_average;

    lock_pool(account->pool);
    is_above_average = account->excess > 0 && held * account->holders >= account->held;
    if (is_above_average)
        account->excess -= min_u64(account->excess, held);
    unlock_pool(account->pool);
    return is_above_average;
}

bool pool_holder_must_close(const struct pool_holder *holder)
{
    for (enum pool_kind kind = 0; kind < POOL_KINDS; kind++) {
        struct pool_account *account = holder->accounts[kind];

        if (account == NULL || account->excess == 0 || pool_holder_is_busy(holder))
            continue;
        if (pays_excess(account, holder->held[kind])) {
            overload_log_close(account->pool, holder,
                               "the limit stays exceeded, and the client holds the most");
            return true;
        }
    }
    return false;
}

/* What the largest client has to give up, so that the others get the overdraft back. */
static uint64_t excess_of(const struct pool *pool, const struct pool_account *largest)
{
    uint64_t fair = pool_fair_share(pool), limit = pool->limit;

    if (POOL_PROPERTIES[pool->kind].is_in_progress || pool->clients <= 1 ||
        pool->used <= limit + limit / TOLERANCE_PART)
        return 0;
    /* Clients of similar size would only take each other's place. */
    if (largest->held <= fair + fair / 2)
        return 0;
    return min_u64(pool->used - limit, largest->held - fair);
}

static void blame_largest(struct pool *pool, uint64_t now_us)
{
    struct pool_account *largest = NULL;

    FOR_EACH (pool_account, account, &pool->accounts, in_pool) {
        account->excess = 0;
        if (largest == NULL || account->held > largest->held)
            largest = account;
    }
    if (largest == NULL || pool->full_sweeps < FULL_SWEEPS)
        return;
    largest->excess = excess_of(pool, largest);
    overload__warn(largest, now_us);
}

static void sweep(struct pool *pool, uint64_t now_us)
{
    bool was_full, is_full;

    pool->sweep_due_us = now_us + SWEEP_US;
    was_full = pool->full_sweeps > 0;
    is_full = atomic_exchange(&pool->had_wait, false) ||
              pool->used + (was_full ? pool->limit / TOLERANCE_PART : 0) >= pool->limit;
    pool->full_sweeps = is_full ? pool->full_sweeps + 1 : 0;
    if (was_full)
        blame_largest(pool, now_us);
}

void pool_sweep(struct pool *pool, uint64_t now_us)
{
    if (now_us < pool->sweep_due_us)
        return;
    lock_pool(pool);
    /* Another thread may have swept it meanwhile. */
    if (now_us >= pool->sweep_due_us)
        sweep(pool, now_us);
    unlock_pool(pool);
}
