/* Opening and closing: which server, whether it can be trusted with the content, and whose content it has. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "aof.h"
#include "apply.h"
#include "claim.h"
#include "common/error.h"
#include "server.h"
#include "session.h"
#include "tls.h"

/* Between two processes; a process counts its restores in between. */
enum { EPOCH_STEP = 1 << 16, OPEN_TRIES = 5 };

/* --- the store itself --- */

static void store_free(struct redis_store *store)
{
    for (int i = 0; i < KEY_COUNT; i++)
        free(store->keys[i]);
    free(store->probe_key);
    free(store->claim_key);
    free(store->aof_key);
    tls_close(store->tls);
    endpoint_free(&store->endpoint);
    if (store->apply != NULL)
        free(store->apply->runs);
    free(store->apply);
    (void)pthread_mutex_destroy(&store->lock);
    free(store);
}

static char *join(const char *prefix, const char *name)
{
    size_t len = strlen(prefix) + strlen(name) + 1;
    char *text = malloc(len);

    if (text != NULL)
        (void)snprintf(text, len, "%s%s", prefix, name);
    return text;
}

static bool name_keys(struct redis_store *store, const char *cluster, const char *node)
{
    static const char *const names[KEY_COUNT] = {"data",      "order", "old",
                                                 "old-order", "new",   "new-order"};
    char fallback[META_MAX];
    const char *prefix = store->options.prefix;
    bool is_whole = true;

    (void)snprintf(fallback, sizeof(fallback), "dkv:%s:%s:", cluster, node);
    for (int i = 0; i < KEY_COUNT; i++) {
        store->keys[i] = join(prefix == NULL ? fallback : prefix, names[i]);
        is_whole = is_whole && store->keys[i] != NULL;
    }
    store->probe_key = join(prefix == NULL ? fallback : prefix, "dkv-probe");
    store->claim_key = join(prefix == NULL ? fallback : prefix, "process");
    store->aof_key = join(prefix == NULL ? fallback : prefix, "append-only");
    return is_whole && store->probe_key != NULL && store->claim_key != NULL &&
           store->aof_key != NULL;
}

static struct redis_store *store_new(const struct dkv_store_args *args)
{
    struct redis_store *store = calloc(1, sizeof(*store));
    const char *cluster = args->cluster == NULL ? "-" : args->cluster;
    const char *node = args->node == NULL ? "-" : args->node;

    if (store == NULL)
        return NULL;
    (void)pthread_mutex_init(&store->lock, NULL);
    store->host = args->host;
    store->options = *(const struct redis_options *)args->options;
    store->base.caps = DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_SNAPSHOT | DKV_CAP_ASYNC;
    store->base.key_max = KEY_BYTES_MAX;
    store->base.value_max = VALUE_MAX;
    (void)snprintf(store->owner, sizeof(store->owner), "%s %s", cluster, node);
    store->apply = calloc(1, sizeof(*store->apply));
    if (store->apply == NULL || !name_keys(store, cluster, node)) {
        store_free(store);
        return NULL;
    }
    return store;
}

/* --- the content --- */

static int somebody_else(const char *key, struct dkv_error *err)
{
    return error_set(err, DKV_EINVAL,
                     "the key %.100s belongs to somebody else: set another \"prefix\" or "
                     "\"database\"",
                     key);
}

/* Whose content is there?  found: what its field says; empty if there is no content. */
static int look_at_content(struct redis_store *store, struct session *session, struct meta *found,
                           struct moment *moment_out, struct dkv_error *err)
{
    redisReply *reply = session_command(session, "HGET", store->keys[KEY_DATA], "");
    enum meta_kind kind = META_FOREIGN;
    int status = DKV_OK;

    if (reply == NULL)
        return session_report(session, err);
    found->len = 0;
    if (reply->type == REDIS_REPLY_STRING && reply->len <= sizeof(found->text)) {
        kind = meta_read(reply_text(reply), store->owner, moment_out);
        memcpy(found->text, reply->str, reply->len);
        found->len = reply->len;
    }
    if (session_failed(session, reply) && session->fault.kind != FAULT_WRONG_TYPE)
        status = session_report(session, err);
    else if (reply->type != REDIS_REPLY_NIL && kind == META_FOREIGN)
        status = somebody_else(store->keys[KEY_DATA], err);
    else if (kind == META_NEWER)
        status = error_set(err, DKV_ENOTSUP, "the data was stored by a newer version of dkv");
    else if (kind == META_OTHER_OWNER && found->len > 0)
        status = error_set(err, DKV_EINVAL,
                           "the data under this prefix in Redis belongs to another node (cluster "
                           "and name: %.*s): set another \"prefix\"",
                           (int)meta_owner(reply_text(reply)).len,
                           (const char *)meta_owner(reply_text(reply)).data);
    freeReplyObject(reply);
    return status;
}

/* No content, but keys with the names that we would use. */
static int expect_nothing(struct redis_store *store, struct session *session, struct dkv_error *err)
{
    static const char *const types[KEY_COUNT] = {"none", "zset", "hash", "zset", "hash", "zset"};
    int status = DKV_OK;

    for (int i = 0; i < KEY_COUNT && status == DKV_OK; i++) {
        redisReply *reply = session_command(session, "TYPE", store->keys[i]);

        if (session_failed(session, reply))
            status = session_report(session, err);
        else if (reply->type != REDIS_REPLY_STATUS ||
                 (strcmp(reply->str, "none") != 0 && strcmp(reply->str, types[i]) != 0))
            status = somebody_else(store->keys[i], err);
        freeReplyObject(reply);
    }
    return status;
}

static uint64_t next_epoch(uint64_t before)
{
    struct timespec now;
    uint64_t epoch;

    /* Also when Redis has come back with an older epoch, no two processes have the same. */
    (void)clock_gettime(CLOCK_REALTIME, &now);
    epoch = ((uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000) << 12;
    return epoch > before + EPOCH_STEP ? epoch : before + EPOCH_STEP;
}

/* Whole content stays as it is, because the daemon may yet find that it is another cluster's. */
static int open_content(struct redis_store *store, struct session *session,
                        const struct meta *found, struct moment moment, bool is_anew,
                        struct dkv_error *err)
{
    struct moment empty = {next_epoch(moment.epoch), 0};
    struct meta own, anew;
    redisReply *reply;
    int status = DKV_OK;

    store->epoch_first = store->epoch_next = empty.epoch;
    meta_write(&own, moment, store->owner);
    meta_write(&anew, empty, store->owner);
    /* Content that is missing, or empty and from before this node joined, needs its owner. */
    is_anew = is_anew || own.len != found->len || memcmp(own.text, found->text, own.len) != 0;
    script_begin(&session->output, NULL, SCRIPT_OPEN, (struct script_keys){store->keys, KEY_COUNT},
                 3);
    wire_add(&session->output, found->text, found->len);
    wire_add(&session->output, anew.text, anew.len);
    wire_add_text(&session->output, is_anew ? "1" : "0");
    reply = session_ask(session);
    if (session_failed(session, reply))
        status = session_report(session, err);
    else if (reply->type != REDIS_REPLY_INTEGER)
        status = error_set(err, DKV_EUNAVAIL, "a script got an unexpected reply");
    else if (reply->integer == SCRIPT_CHANGED)
        status = DKV_PENDING; /* look again */
    else
        store->now = reply->integer == SCRIPT_ANEW ? empty : moment;
    if (status == DKV_OK && reply->integer == SCRIPT_ANEW && !is_anew)
        store->host->log(store->host->ctx, DKV_LOG_WARNING,
                         "keys had been removed from Redis or added to it by somebody else: the "
                         "data is rebuilt");
    freeReplyObject(reply);
    return status;
}

static int find_content(struct redis_store *store, struct session *session, bool is_anew,
                        struct dkv_error *err)
{
    int status = DKV_PENDING;

    for (int tries = 0; tries < OPEN_TRIES && status == DKV_PENDING; tries++) {
        struct moment moment = {0, 0};
        struct meta found;

        status = look_at_content(store, session, &found, &moment, err);
        if (status == DKV_OK && found.len == 0)
            status = expect_nothing(store, session, err);
        if (status == DKV_OK)
            status = claim_take(store, session, err);
        if (status == DKV_OK)
            status = open_content(store, session, &found, moment, is_anew, err);
    }
    return status != DKV_PENDING ? status : error_set(err, DKV_EUNAVAIL, SHARED_TEXT);
}

/* --- opening --- */

static int open_at(struct redis_store *store, struct session *session, bool is_anew,
                   struct dkv_error *err)
{
    int status = session_open(session, store, &store->address);

    if (status != DKV_OK)
        return session_report(session, err);
    /* The mode comes before SELECT, which a Sentinel would refuse with a misleading text. */
    status = server_check(store, session, err);
    if (status == DKV_OK && session_select(session) != DKV_OK)
        status = session_report(session, err);
    if (status == DKV_OK)
        status = server_check_commands(store, session, err);
    if (status == DKV_OK)
        status = aof_recall(store, session, err);
    if (status == DKV_OK)
        status = find_content(store, session, is_anew, err);
    session_close(session);
    return status;
}

/* A name may have several addresses; the first that leads to a working primary is kept. */
static int open_any(struct redis_store *store, bool is_anew, struct dkv_error *err)
{
    struct address addresses[ADDRESSES_MAX];
    size_t count;
    int status = address_find(&store->endpoint.location, addresses, &count, err);

    if (status != DKV_OK)
        return status;
    status = DKV_EUNAVAIL;
    for (size_t i = 0; i < count && status == DKV_EUNAVAIL; i++) {
        struct dkv_error found = {0};
        struct session session;

        store->address = addresses[i];
        status = open_at(store, &session, is_anew, &found);
        /* What a server has answered says more than an address that refuses connections. */
        if (i == 0 || status != DKV_EUNAVAIL || session.stream.has_received)
            *err = found;
    }
    return status;
}

static void warn_about_settings(const struct redis_store *store)
{
    if (store->denies_reverse)
        store->host->log(store->host->ctx, DKV_LOG_WARNING,
                         "Redis denies ZREVRANGEBYLEX, so keys cannot be listed in reverse: allow "
                         "+zrevrangebylex");
    /* The daemon refuses a larger cluster.value_max, but cannot tell why. */
    if (store->base.value_max < VALUE_MAX)
        store->host->log(store->host->ctx, DKV_LOG_INFO,
                         "the client-output-buffer-limit of Redis limits the size of values: it "
                         "must be twice cluster.value_max plus 4 MiB");
    if (!store->has_info)
        store->host->log(store->host->ctx, DKV_LOG_WARNING,
                         "Redis denies INFO, so its memory cannot be watched: make sure that "
                         "maxmemory-policy is noeviction or volatile-*, or allow +info");
    if (store->endpoint.user != NULL && store->endpoint.password == NULL)
        store->host->log(store->host->ctx, DKV_LOG_WARNING,
                         "\"user\" has no effect without \"password\": the default user is used");
}

static int open_store(struct redis_store *store, const struct dkv_store_args *args,
                      struct dkv_error *err)
{
    struct dkv_error why = {0};
    int status = open_any(store, (args->flags & DKV_OPEN_ANEW) != 0, &why);

    if (status != DKV_OK)
        return error_set(err, status, "%.80s: %s", store->endpoint.label, why.text);
    warn_about_settings(store);
    return watch_start(store, args->home) == DKV_OK
               ? DKV_OK
               : error_set(err, DKV_ENOMEM, "no memory for a connection");
}

int redis_check(const void *options, struct dkv_error *err)
{
    struct endpoint endpoint;
    struct tls *tls = NULL;
    int status = endpoint_parse(options, &endpoint, err);

    if (status == DKV_OK)
        status = tls_open(options, &endpoint, &tls, err);
    tls_close(tls);
    endpoint_free(&endpoint);
    return status;
}

int redis_open(const struct dkv_store_args *args, struct dkv_store **store_out,
               struct dkv_error *err)
{
    struct redis_store *store = store_new(args);
    int status;

    if (store == NULL)
        return error_set(err, DKV_ENOMEM, "no memory for a store");
    status = endpoint_parse(&store->options, &store->endpoint, err);
    if (status == DKV_OK)
        status = tls_open(&store->options, &store->endpoint, &store->tls, err);
    if (status == DKV_OK)
        status = open_store(store, args, err);
    if (status == DKV_OK)
        *store_out = &store->base;
    else
        store_free(store);
    return status;
}

void redis_close(struct dkv_store *base)
{
    struct redis_store *store = store_of(base);
    struct session session;

    watch_stop(store);
    if (!store_is_away(store) && session_open_store(&session, store) == DKV_OK) {
        aof_record(store, &session);
        claim_release(store, &session);
        session_close(&session);
    }
    store_free(store);
}
