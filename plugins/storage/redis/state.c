/* What is known about the content, and what is the matter with the server. */
#include <string.h>

#include "error.h"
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
                          "the content is gone from Redis: it was flushed, removed, or Redis was "
                          "started without its data");
    switch (meta_read(meta, store->owner, &found)) {
    case META_OURS:
        break;
    case META_OTHER_OWNER:
        return store_fail(store, DKV_ELOST, "the content in Redis belongs to another node now");
    default:
        return store_fail(store, DKV_ELOST, "somebody else has written over the content in Redis");
    }
    if (found.epoch == asked.epoch && found.index >= asked.index)
        return DKV_OK;
    if (found.epoch > asked.epoch && is_own(store, found.epoch))
        return DKV_OK;
    if (found.epoch > asked.epoch)
        return store_fail(store, DKV_EPERM,
                          "another process of this node has opened the store and works on it; this "
                          "one must stop");
    return store_fail(store, DKV_ELOST, "Redis came back with older content than had been applied");
}

void store_note_away(struct redis_store *store, const char *why)
{
    (void)pthread_mutex_lock(&store->lock);
    store->is_away = true;
    (void)snprintf(store->away, sizeof(store->away), "%s", why);
    (void)pthread_mutex_unlock(&store->lock);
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

/* Before Redis 7 the code of an error in a script stands somewhere in the text. */
static const struct refusal {
    const char *code;
    int status;
    const char *advice; /* NULL: what Redis says is clear enough */
} refusals[] = {
    {"WRONGTYPE", DKV_ELOST, NULL},
    {"OOM ", DKV_ENOSPC, NULL},
    {"READONLY", DKV_EUNAVAIL,
     "it has become a replica of another one: set \"server\" to its master, or say "
     "REPLICAOF NO ONE to it, and remove replicaof from redis.conf"},
    {"BUSY", DKV_EUNAVAIL, "a script of somebody else runs for long: say SCRIPT KILL"},
    {NULL, DKV_EUNAVAIL, NULL},
};

static int refuse(struct redis_store *store, const char *text, bool is_batch)
{
    const struct refusal *refusal = refusals;

    while (refusal->code != NULL && strstr(text, refusal->code) == NULL)
        refusal++;
    if (refusal->status == DKV_ELOST)
        return store_fail(store, DKV_ELOST, "somebody else has written over the content in Redis");
    store->stats.refusals++;
    if (refusal->status == DKV_ENOSPC)
        return refusal->status; /* redis_full() says it */
    (void)pthread_mutex_lock(&store->lock);
    (void)snprintf(store->refusal, sizeof(store->refusal), "%s",
                   refusal->advice == NULL ? text : refusal->advice);
    store->is_batch_refused |= is_batch;
    (void)pthread_mutex_unlock(&store->lock);
    return refusal->status;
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
    if (!store->is_batch_refused)
        store->refusal[0] = '\0';
    (void)pthread_mutex_unlock(&store->lock);
}

void redis_explain(struct dkv_store *base, struct dkv_error *why_out)
{
    struct redis_store *store = store_of(base);
    int failure = store->failure;

    (void)pthread_mutex_lock(&store->lock);
    if (failure != DKV_OK)
        (void)redis_error(why_out, failure, "%s", store->failed == NULL ? "" : store->failed);
    else if (store->is_away)
        (void)redis_error(why_out, DKV_EUNAVAIL, "Redis at %.80s cannot be used: %s",
                          store->options.server, store->away);
    else if (store->refusal[0] != '\0')
        (void)redis_error(why_out, DKV_EUNAVAIL, "Redis at %.80s refuses: %s",
                          store->options.server, store->refusal);
    (void)pthread_mutex_unlock(&store->lock);
}
