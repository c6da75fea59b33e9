#include "overload/decision.h"

#include "base/minmax.h"

enum {
    /* The part of a limit that those who hold little always share. */
    GUARANTEED_PART = 8,
    /* The part of a limit by which short responses may exceed it. */
    SHORT_PART = 8,
    /* A value of 2 MiB in base64. */
    BESIDE_ONE_BYTES_MAX = 3 << 20,
    /* Requests may always have this part of the free memory, because data can leave none spare. */
    FREE_PART = 6,
    /* Small requests keep less than this in flight, and a wait for their end might never end. */
    BUSY_BYTES = 2 << 20
};

/* --- the guarantee --- */

/* This share does not depend on how much the others hold, so that they cannot use it up. */
static bool holds_little(uint64_t limit, uint64_t held, uint64_t amount, uint64_t holders)
{
    uint64_t others = held > 0 && holders > 0 ? holders - 1 : holders;

    return others > 0 && (held + amount) * others <= limit / GUARANTEED_PART;
}

/* Programs behind one proxy are one client, so each connection has a guarantee too. */
static bool is_within_guarantee(const struct overload_usage *usage, uint64_t amount)
{
    uint64_t counted = usage->connection_held - min_u64(usage->connection_held, usage->allowance);

    return holds_little(usage->limit, usage->client_held, amount, usage->clients) ||
           holds_little(usage->limit, counted, amount, usage->connections);
}

/* --- memory --- */

static bool may_wait_for_memory(const struct overload_request *request)
{
    return request->begun + request->amount > OVERLOAD_LONG_BYTES && !request->is_short;
}

/* What is in flight is in the sample of memory too.  Counting it again allows for its copies. */
static bool lacks_memory(const struct overload_memory *memory, uint64_t amount)
{
    uint64_t budget = max_u64(memory->spare_bytes, memory->free_bytes / FREE_PART);

    return memory->all_bytes + amount > budget && memory->kind_bytes >= BUSY_BYTES;
}

/* The one other client may never release what it holds. */
static bool is_beside_one_client(const struct overload_memory *memory, uint64_t amount)
{
    return memory->client_bytes == 0 && memory->clients == 1 && amount <= BESIDE_ONE_BYTES_MAX;
}

/* --- the share --- */

static bool fits(const struct overload_request *request, const struct overload_usage *usage,
                 uint64_t limit)
{
    return !request->is_behind_others && usage->used + request->amount + request->headroom <= limit;
}

static bool is_within_equal_share(const struct overload_usage *usage, uint64_t amount)
{
    if (usage->client_held == 0)
        return true;
    return usage->clients > 1 && (usage->client_held + amount) * usage->clients <= usage->limit;
}

/* The amount is left out, or small requests would keep a large one out for ever. */
static bool has_overdraft_left(const struct overload_usage *usage)
{
    return usage->used <= usage->limit + usage->limit / OVERLOAD_OVERDRAFT_PART;
}

enum overload_verdict overload_decide(const struct overload_request *request,
                                      const struct overload_usage *usage,
                                      const struct overload_memory *memory)
{
    uint64_t amount = request->amount, size = request->begun + amount;

    if (usage->connection_held + amount <= usage->allowance)
        return ADMIT_ALLOWANCE;
    if (is_within_guarantee(usage, amount))
        return ADMIT_GUARANTEED;
    if (is_beside_one_client(memory, size))
        return ADMIT_BESIDE_ONE;
    if (may_wait_for_memory(request) && lacks_memory(memory, size))
        return WAIT_FOR_MEMORY;
    if (may_wait_for_memory(request) && memory->is_claimed)
        return WAIT_FOR_THREAD;
    if (usage->used == 0 || request->is_alone)
        return ADMIT_ALONE;
    if (fits(request, usage, usage->limit))
        return ADMIT_FITS;
    if (request->is_short && fits(request, usage, usage->limit + usage->limit / SHORT_PART))
        return ADMIT_SHORT;
    if (!is_within_equal_share(usage, amount))
        return WAIT_FOR_SHARE;
    return has_overdraft_left(usage) ? ADMIT_OVERDRAFT : WAIT_FOR_OVERDRAFT;
}

/* --- verdicts --- */

static const struct {
    bool admits;
    const char *reason;
} VERDICTS[OVERLOAD_VERDICTS] = {
    [ADMIT_ALLOWANCE] = {true, "the connection is within its allowance"},
    [ADMIT_GUARANTEED] = {true, "the client or its connection holds little"},
    [ADMIT_BESIDE_ONE] = {true, "only one other client has such work in flight"},
    [WAIT_FOR_MEMORY] = {false, "the node is near its memory limit"},
    [WAIT_FOR_THREAD] = {false, "the node is near its memory limit, and another thread goes first"},
    [ADMIT_ALONE] = {true, "nothing else uses the pool"},
    [ADMIT_FITS] = {true, "it fits within the limit"},
    [ADMIT_SHORT] = {true, "the response is short"},
    [ADMIT_OVERDRAFT] = {true, "the client is within an equal share"},
    [WAIT_FOR_SHARE] = {false, "the limit is reached, and the client has more than an equal share"},
    [WAIT_FOR_OVERDRAFT] = {false, "the limit is exceeded by a quarter"},
};

bool overload_admits(enum overload_verdict verdict)
{
    return VERDICTS[verdict].admits;
}

const char *overload_reason(enum overload_verdict verdict)
{
    return VERDICTS[verdict].reason;
}
