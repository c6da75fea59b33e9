/* The home connection, and a look at the server once a second: whether it is there, how much memory it
 * has left, and whether somebody has changed what open() had checked or removed the content. */
#include <event2/event.h>
#include <stdlib.h>
#include <string.h>

#include "aof.h"
#include "claim.h"
#include "link.h"
#include "lookup.h"
#include "server.h"

/* With less than a 10th of its memory free Redis is called full.  The rest is for what the log has
 * already, and for deletions. */
enum { RESERVE = 10 };

struct watch {
    struct request request; /* first */
    struct redis_store *store;
    struct event *timer;
    struct lookup *lookup; /* of the server's name, while the server is away or a replica */
    struct moment asked;
    bool is_waiting;  /* for an answer */
    bool is_healthy;  /* by the replies of this round so far */
    bool may_evict;   /* as logged */
    uint64_t written; /* bytes since the memory was asked for */
};

/* The commands of a round, by the number of replies that follow theirs. */
enum { REPLY_META, REPLY_PROBE, REPLY_CLAIM, REPLY_INFO };

static void judge_policy(struct watch *watch, const char *info)
{
    struct redis_store *store = watch->store;
    bool may_evict = info_evicts_content(info);

    if (may_evict && !watch->may_evict)
        store->host->log(store->host->ctx, DKV_LOG_WARNING,
                         "Redis may throw the data away now (maxmemory-policy is %s): set "
                         "maxmemory-policy to noeviction or to a volatile-* policy",
                         info_get(info, "maxmemory_policy").text);
    watch->may_evict = may_evict;
}

static void judge_memory(struct redis_store *store, const char *info)
{
    uint64_t limit = info_number(info, "maxmemory"), used = info_number(info, "used_memory");
    /* The buffers of clients and replicas are no content, and the reserve has room for them. */
    uint64_t buffers =
        info_number(info, "mem_clients_normal") + info_number(info, "mem_not_counted_for_evict");

    store->stats.limit_bytes = limit;
    store->stats.used_bytes = used;
    store->is_full =
        limit != 0 && used > limit - limit / RESERVE + buffers && !info_can_make_room(info);
}

static void refuse(struct watch *watch, const char *error)
{
    watch->is_healthy = false;
    (void)store_refused(watch->store, error);
}

static void take_info(struct watch *watch, const char *info)
{
    judge_memory(watch->store, info);
    judge_policy(watch, info);
    aof_observe(watch->store, info);
    /* The probe does not find a replica that allows writes. */
    if (strcmp(info_get(info, "role").text, "slave") == 0)
        refuse(watch, "READONLY");
}

static void take_error(struct watch *watch, const char *error)
{
    enum fault_kind kind = fault_of_reply(error).kind;

    if (watch->request.replies == REPLY_INFO && kind == FAULT_COMMAND_DENIED)
        watch->store->has_info = false;
    else if (kind == FAULT_NO_MEMORY)
        watch->store->is_full = true;
    else
        refuse(watch, error);
}

static void on_answer(struct request *request, const redisReply *reply)
{
    struct watch *watch = (struct watch *)request;
    struct redis_store *store = watch->store;

    watch->is_waiting = reply != NULL && request->replies > 0;
    if (reply == NULL)
        return;
    store_note_back(store); /* perhaps only the connection of a reader had trouble */
    if (request->replies == REPLY_CLAIM)
        return; /* The probe meets the same errors. */
    if (reply->type == REDIS_REPLY_ERROR)
        take_error(watch, reply->str);
    else if (request->replies == REPLY_INFO)
        take_info(watch, reply_text(reply).data);
    else if (request->replies == REPLY_PROBE)
        store->is_full = store->is_full && store->has_info;
    else if (reply->type != REDIS_REPLY_STRING && reply->type != REDIS_REPLY_NIL)
        link_distrust(request->link);
    /* What a replica has may be behind, which is no loss on the primary. */
    else if (watch->is_healthy && store_judge(store, watch->asked, reply_text(reply)) == DKV_OK)
        store_accepted(store, false);
}

/* Asks for the state of the content too, which can be gone long before a client reads a key. */
static void ask(struct watch *watch)
{
    struct redis_store *store = watch->store;
    struct wire *wire = watch->is_waiting ? NULL : link_begin(store->home);

    if (wire == NULL)
        return;
    if (store->has_info)
        wire_command(wire, "INFO", NULL);
    claim_write_answer(store, wire);
    store_write_probe(store, wire);
    wire_command(wire, "HGET", store->keys[KEY_DATA], "", NULL);
    watch->asked = store_moment(store);
    watch->is_healthy = true;
    watch->is_waiting = link_end(store->home, &watch->request, store->has_info ? 4 : 3);
    watch->written = 0;
}

/* After a failover, or when a server is replaced, the name leads to another address. */
static void follow_name(struct watch *watch)
{
    struct redis_store *store = watch->store;
    struct address address = store_address(store);

    if (watch->lookup == NULL) {
        if (store_needs_lookup(store))
            watch->lookup = lookup_begin(&store->endpoint.location);
        return;
    }
    if (!lookup_is_over(watch->lookup))
        return;
    if (store_needs_lookup(store) && lookup_follow(watch->lookup, &address))
        store_set_address(store, &address);
    lookup_end(watch->lookup);
    watch->lookup = NULL;
}

static void on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct watch *watch = arg;

    (void)fd;
    (void)what;
    follow_name(watch);
    snapshot_clean(watch->store);
    ask(watch);
}

/* Much can be written in a second. */
void watch_written(struct redis_store *store, size_t bytes)
{
    uint64_t limit = store->stats.limit_bytes;

    store->watch->written += bytes;
    if (limit != 0 && (store->is_full || store->watch->written > limit / (4 * RESERVE)))
        ask(store->watch);
}

int watch_start(struct redis_store *store, struct event_base *home)
{
    static const struct timeval second = {.tv_sec = 1};
    struct watch *watch = calloc(1, sizeof(*watch));

    store->watch = watch;
    store->home = link_open(store, home);
    if (watch != NULL) {
        watch->store = store;
        watch->request.answer = on_answer;
        watch->timer = event_new(home, -1, EV_PERSIST, on_timer, watch);
    }
    if (store->home == NULL || watch == NULL || watch->timer == NULL) {
        watch_stop(store);
        return DKV_ENOMEM;
    }
    (void)event_add(watch->timer, &second);
    event_active(watch->timer, EV_TIMEOUT, 0); /* the first look is at once */
    return DKV_OK;
}

void watch_stop(struct redis_store *store)
{
    if (store->home != NULL)
        link_close(store->home);
    if (store->watch == NULL)
        return;
    if (store->watch->timer != NULL)
        event_free(store->watch->timer);
    lookup_end(store->watch->lookup);
    free(store->watch);
}

const char *redis_full(struct dkv_store *base)
{
    return store_of(base)->is_full
               ? "Redis has used up its memory: raise its setting maxmemory, or "
                 "delete keys"
               : NULL;
}
