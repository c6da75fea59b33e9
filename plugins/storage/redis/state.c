/* What is known about the content, and what is the matter with the server. */
#include <string.h>

#include "common/error.h"
#include "store.h"

struct address store_address(struct redis_store *store)
{
    struct address address;

    (void)pthread_mutex_lock(&store->lock);
    address = store->address;
    (void)pthread_mutex_unlock(&store->lock);
    return address;
}

void store_set_address(struct redis_store *store, const struct address *address)
{
    (void)pthread_mutex_lock(&store->lock);
    store->address = *address;
    (void)pthread_mutex_unlock(&store->lock);
    store->generation++;
}

bool store_write_auth(const struct redis_store *store, struct wire *wire)
{
    const struct endpoint *e = &store->endpoint;

    if (e->password != NULL && e->user != NULL)
        wire_command(wire, "AUTH", e->user, e->password, NULL);
    else if (e->password != NULL)
        wire_command(wire, "AUTH", e->password, NULL);
    return e->password != NULL;
}

bool store_write_select(const struct redis_store *store, struct wire *wire)
{
    if (store->endpoint.database[0] == '\0')
        return false;
    wire_command(wire, "SELECT", store->endpoint.database, NULL);
    return true;
}

void store_write_no_evict(struct wire *wire)
{
    wire_command(wire, "CLIENT", "NO-EVICT", "ON", NULL);
}

void store_write_probe(const struct redis_store *store, struct wire *wire)
{
    wire_command(wire, "ZADD", store->probe_key, "XX", "0", "", NULL);
}

struct moment store_moment(struct redis_store *store)
{
    struct moment now;

    (void)pthread_mutex_lock(&store->lock);
    now = store->now;
    (void)pthread_mutex_unlock(&store->lock);
    return now;
}

void store_set_moment(struct redis_store *store, struct moment moment)
{
    (void)pthread_mutex_lock(&store->lock);
    store->now = moment;
    (void)pthread_mutex_unlock(&store->lock);
}

int store_fail(struct redis_store *store, int status, const char *why)
{
    int none = DKV_OK;

    if (!atomic_compare_exchange_strong(&store->failure, &none, status))
        return none;
    (void)pthread_mutex_lock(&store->lock);
    store->failed = why;
    (void)pthread_mutex_unlock(&store->lock);
    store->host->log(store->host->ctx, DKV_LOG_ERROR, "%s", why);
    return status;
}

/* An epoch that this process has made after it had asked.  Each restore takes the next number, and there
 * may have been several. */
static bool is_own(struct redis_store *store, uint64_t epoch)
{
    bool is_own;

    (void)pthread_mutex_lock(&store->lock);
    is_own = epoch <= store->now.epoch || epoch == store->epoch_next;
    (void)pthread_mutex_unlock(&store->lock);
    return is_own;
}

int store_judge(struct redis_store *store, struct moment asked, struct dkv_slice meta)
{
    struct moment found;

    if (meta.len == 0)
        return store_fail(store, DKV_ELOST,
                          "the data is gone from Redis: it was flushed, removed, or Redis was "
                          "started without its data");
    switch (meta_read(meta, store->owner, &found)) {
    case META_OURS:
        break;
    case META_OTHER_OWNER:
        return store_fail(store, DKV_ELOST, "the data in Redis belongs to another node now");
    default:
        return store_fail(store, DKV_ELOST, "somebody else has written over the data in Redis");
    }
    /* The first read is spared, because the daemon learns from it whose data this is. */
    if (!store_had_written(store, found) && found.index > asked.index && store->stats.reads > 1)
        return store_fail(store, DKV_ELOST, SHARED_TEXT);
    if (found.epoch == asked.epoch && found.index >= asked.index)
        return DKV_OK;
    if (found.epoch > asked.epoch && is_own(store, found.epoch))
        return DKV_OK;
    /* Only a process that began after this one fences it. */
    if (found.epoch > asked.epoch)
        return store_fail(store, found.epoch >= store->epoch_first ? DKV_EPERM : DKV_ELOST,
                          SHARED_TEXT);
    return store_fail(store, DKV_ELOST, "Redis came back with older data than had been applied");
}

/* The caller holds the lock. */
static void note_fault(struct redis_store *store, const struct fault *fault)
{
    if (fault_is_permanent(fault) && store->misconfigured_ms == 0)
        store->misconfigured_ms = store_now_ms(store);
}

void store_note_away(struct redis_store *store, const struct fault *why)
{
    (void)pthread_mutex_lock(&store->lock);
    store->is_away = true;
    store->away = *why;
    note_fault(store, why);
    (void)pthread_mutex_unlock(&store->lock);
    /* Otherwise a connection that authenticated earlier would hide the fault. */
    if (fault_is_permanent(why))
        store->generation++;
}

void store_note_back(struct redis_store *store)
{
    (void)pthread_mutex_lock(&store->lock);
    store->is_away = false;
    (void)pthread_mutex_unlock(&store->lock);
}

bool store_is_away(struct redis_store *store)
{
    bool is_away;

    (void)pthread_mutex_lock(&store->lock);
    is_away = store->is_away;
    (void)pthread_mutex_unlock(&store->lock);
    return is_away;
}

bool store_needs_lookup(struct redis_store *store)
{
    bool needs_lookup;

    (void)pthread_mutex_lock(&store->lock);
    needs_lookup = store->is_away || store->refusal.kind == FAULT_REPLICA;
    (void)pthread_mutex_unlock(&store->lock);
    return needs_lookup && !location_is_path(&store->endpoint.location);
}

static int refuse(struct redis_store *store, const char *text, bool is_batch)
{
    struct fault fault = fault_of_reply(text);

    if (fault.kind == FAULT_WRONG_TYPE)
        return store_fail(store, DKV_ELOST, "somebody else has written over the data in Redis");
    store->stats.refusals++;
    if (fault.kind == FAULT_NO_MEMORY)
        return DKV_ENOSPC; /* redis_full() says it */
    /* A new connection can lead to the new primary, and it authenticates again. */
    if (fault.kind == FAULT_REPLICA || fault.kind == FAULT_ACCESS_DENIED)
        store->generation++;
    (void)pthread_mutex_lock(&store->lock);
    store->refusal = fault;
    store->is_batch_refused |= is_batch;
    note_fault(store, &fault);
    (void)pthread_mutex_unlock(&store->lock);
    return DKV_EUNAVAIL;
}

void store_note_cut(struct redis_store *store)
{
    enum { LIMITED_MS = 60 * 1000 };

    store->limited_until_ms = store_now_ms(store) + LIMITED_MS;
}

bool store_may_be_limited(struct redis_store *store)
{
    uint64_t until_ms = store->limited_until_ms;

    return until_ms != 0 && store_now_ms(store) < until_ms;
}

int store_refused(struct redis_store *store, const char *text)
{
    return refuse(store, text, false);
}

int store_refused_batch(struct redis_store *store, const char *text)
{
    return refuse(store, text, true);
}

void store_accepted(struct redis_store *store, bool is_writable)
{
    (void)pthread_mutex_lock(&store->lock);
    store->is_batch_refused = store->is_batch_refused && !is_writable;
    if (!store->is_batch_refused) {
        store->refusal.kind = FAULT_NONE;
        store->misconfigured_ms = 0;
    }
    (void)pthread_mutex_unlock(&store->lock);
}

/* The caller holds the lock. */
static void explain_fault(struct redis_store *store, const struct fault *fault,
                          struct dkv_error *why_out)
{
    bool is_final = fault_is_permanent(fault) && store->misconfigured_ms != 0 &&
                    store_now_ms(store) >= store->misconfigured_ms + MISCONFIGURED_MS;

    (void)error_set(why_out, is_final ? fault_status(fault) : DKV_EUNAVAIL,
                    "Redis at %.80s cannot be used: %s", store->endpoint.label, fault->text);
}

void redis_explain(struct dkv_store *base, struct dkv_error *why_out)
{
    struct redis_store *store = store_of(base);
    int failure = store->failure;

    (void)pthread_mutex_lock(&store->lock);
    if (failure != DKV_OK)
        (void)error_set(why_out, failure, "%s", store->failed == NULL ? "" : store->failed);
    else if (store->is_away)
        explain_fault(store, &store->away, why_out);
    else if (store->refusal.kind != FAULT_NONE)
        explain_fault(store, &store->refusal, why_out);
    (void)pthread_mutex_unlock(&store->lock);
}
