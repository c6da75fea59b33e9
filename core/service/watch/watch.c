/* The life of a watch, and its rights. */
#include <stdlib.h>

#include "base/mem.h"
#include "service/auth/rights.h"
#include "service/watch/watch_private.h"

/* --- rights --- */

static unsigned rights_of(const struct service_watch *watch, const struct kv_range *keys)
{
    if (watch->kind == SERVICE_WATCH_LOCK)
        return ACCESS_WRITE;
    if (keys->kind == KV_RANGE_KEY)
        return ACCESS_READ;
    return watch->kind == SERVICE_WATCH_KEYS ? ACCESS_LIST : ACCESS_LIST | ACCESS_READ;
}

/* A waiter may watch the keys that begin with the name of its lock, and shows none of them. */
static struct kv_range keys_to_check(const struct service_watch *watch, const struct kv_range *keys)
{
    return watch->kind == SERVICE_WATCH_LOCK ? (struct kv_range){.key = keys->key} : *keys;
}

/* A new admission also notices that the token has expired, or that access.mode has changed. */
int service_watch_authorize(struct service_watch *watch, const struct kv_range *keys)
{
    const struct kv_range checked = keys_to_check(watch, keys);
    struct service_op *op = watch->op;
    int status = service_admit(op, NEEDS_TOKEN);
    int64_t expires_s;

    if (status == DKV_OK)
        status = service_check_range(op, rights_of(watch, keys), &checked);
    if (status != DKV_OK)
        return status;
    watch->checked_version = (uint32_t)op->caller_version;
    expires_s = op->is_free ? 0 : op->caller_expires_s;
    watch->expires_s = expires_s < UINT32_MAX ? (uint32_t)expires_s : UINT32_MAX;
    return DKV_OK;
}

bool service_watch_is_allowed(const struct service_watch *watch, const struct kv_range *keys)
{
    const struct kv_range checked = keys_to_check(watch, keys);

    return service_would_allow_range(watch->op, rights_of(watch, keys), &checked);
}

void watch__refresh_rights(struct watchers *w)
{
    service_refresh_tokens(w->service);
    w->now_s = service__wall_s(w->service);
}

bool watch__keeps_rights(struct watchers *w, struct service_watch *watch)
{
    struct kv_range keys;
    int status;

    if (watch->checked_version == (uint32_t)access_guard_version(w->service->backend->guard) &&
        (watch->expires_s == 0 || w->now_s < watch->expires_s))
        return true;
    w->spent += WATCH_CALLBACK_COST;
    keys = watch__keys(watch->group);
    /* A client that has left has no certificate any more, which must not be logged as a refusal. */
    status = watch->op->front_end->is_connected(watch->op) ? service_watch_authorize(watch, &keys)
                                                           : SERVICE_EGONE;
    if (status != DKV_OK)
        watch__end(w, watch, status);
    return status == DKV_OK;
}

uint64_t service_refresh_watch_rights(struct service *service)
{
    watch__refresh_rights(service->watchers);
    return access_guard_version(service->backend->guard);
}

bool service_watch_keeps_rights(struct service_watch *watch)
{
    return watch__keeps_rights(watch->op->service->watchers, watch);
}

/* --- the watches of a thread --- */

static void on_moved(struct service_listener *listener)
{
    struct watchers *w = container_of(listener, struct watchers, listener);

    w->spent = 0;
    watch__follow(w);
}

static struct watchers *watchers_new(struct service *service)
{
    struct watchers *w = xcalloc(1, sizeof(*w));

    w->service = service;
    w->listener.moved = on_moved;
    list_init(&w->listener.link);
    list_init(&w->all);
    list_init(&w->pending);
    list_init(&w->catching_up);
    list_init(&w->stalled);
    list_init(&w->replaying);
    list_init(&w->timed);
    list_init(&w->timers_due);
    return w;
}

void watch__free(struct service *service)
{
    struct watchers *w = service->watchers;

    if (w == NULL)
        return;
    dkv_assert(w->count == 0);
    watch__close_replay(w);
    watch__release_changes(w);
    dkv_assert(w->index.root == NULL);
    free(w);
    service->watchers = NULL;
}

/* Each part has a budget of its own, so that none starves the others. */
void watch__turn(struct service *service)
{
    struct watchers *w = service->watchers;

    if (w == NULL)
        return;
    w->spent = 0;
    watch__follow(w);
    w->spent = SERVICE_TURN_BYTES_MAX / 2;
    watch__catch_up(w);
    w->spent = SERVICE_TURN_BYTES_MAX / 2;
    watch__replay(w);
    w->spent = SERVICE_TURN_BYTES_MAX / 2;
    watch__visit(w);
}

size_t service_watch_count(const struct service *service)
{
    return service->watchers == NULL ? 0 : service->watchers->count;
}

/* --- one watch --- */

void watch__place(struct watchers *w, struct service_watch *watch)
{
    dkv_assert(list_is_empty(&watch->link));
    if (watch->position >= w->position) {
        watch->state = WATCH_SYNCED;
        list_push(&watch->group->synced, &watch->link);
    } else {
        watch->state = WATCH_CATCHING_UP;
        list_push(&w->catching_up, &watch->link);
        watch__want_turn(w);
    }
}

static void begin_to_listen(struct watchers *w)
{
    struct service *service = w->service;

    service_listen(service, &w->listener);
    /* A pass can outlast the watches for which it began. */
    if (w->delivered < w->position)
        watch__want_turn(w);
    else
        w->delivered = w->position = service_newest_revision(service);
    w->intact_us = w->healthy_us = w->probed_us = service__now_us(w->service);
    service->backend->sweep_wanted(service->backend);
}

static void start_timer(struct watchers *w, struct service_watch *watch, uint64_t deadline_us)
{
    watch->timer = xmalloc(sizeof(*watch->timer));
    *watch->timer = (struct watch_timer){.watch = watch, .deadline_us = deadline_us};
    list_push(&w->timed, &watch->timer->link);
}

int service_watch_start(struct service_watch *watch, const struct service_watch_scope *scope,
                        uint64_t after)
{
    struct service *service = watch->op->service;
    int status = service_watch_authorize(watch, &scope->keys);
    struct watchers *w;

    dkv_assert(watch->state == WATCH_INACTIVE);
    if (status != DKV_OK)
        return status;
    if (service->is_draining)
        return DKV_ECANCELED;
    if (!scope->was_synced && after < service_oldest_revision(service))
        return SERVICE_ECOMPACTED;
    if (service->watchers == NULL)
        service->watchers = watchers_new(service);
    w = service->watchers;
    if (w->count++ == 0)
        begin_to_listen(w);
    watch->group = watch__group_join(&w->index, &scope->keys);
    watch->position = after;
    watch->is_far = after < w->position && w->position - after > WATCH_NEAR_REVISIONS;
    watch->failed_probes = w->failed_probes;
    watch->progress_ms = (uint32_t)(service__now_us(w->service) / 1000);
    list_init(&watch->link);
    list_push(&w->all, &watch->in_all);
    if (scope->deadline_us != 0)
        start_timer(w, watch, scope->deadline_us);
    watch__place(w, watch);
    return DKV_OK;
}

void watch__pause(struct service_watch *watch)
{
    dkv_assert(watch->state == WATCH_SYNCED || watch->state == WATCH_CATCHING_UP);
    list_remove(&watch->link);
    watch->state = WATCH_PAUSED;
}

void service_watch_resume(struct service_watch *watch)
{
    if (watch->state == WATCH_PAUSED)
        watch__place(watch->op->service->watchers, watch);
}

void service_watch_cancel(struct service_watch *watch)
{
    struct watchers *w;

    if (watch->state == WATCH_INACTIVE)
        return;
    w = watch->op->service->watchers;
    watch->position = service_watch_position(watch);
    watch->state = WATCH_INACTIVE;
    list_remove(&watch->link);
    list_remove(&watch->in_all);
    if (watch->timer != NULL)
        list_remove(&watch->timer->link);
    free(watch->timer);
    watch->timer = NULL;
    if (w->current == watch)
        w->current = NULL;
    w->service->turn_bytes += (size_t)2 * WATCH_CALLBACK_COST;
    watch__group_leave(&w->index, watch->group);
    watch->group = NULL;
    if (--w->count == 0)
        service_unlisten(w->service, &w->listener);
}

void watch__end(struct watchers *w, struct service_watch *watch, int status)
{
    dkv_assert(watch->state != WATCH_INACTIVE && status != DKV_OK);
    /* An answer with a problem document is several times the work of an event. */
    w->spent += (size_t)4 * WATCH_CALLBACK_COST;
    service_watch_cancel(watch);
    watch->ops->ended(watch, status);
}

bool service_watch_is_active(const struct service_watch *watch)
{
    return watch->state != WATCH_INACTIVE;
}

bool service_watch_is_synced(const struct service_watch *watch)
{
    const struct service *service = watch->op->service;

    return watch->state == WATCH_SYNCED && watch->position <= service_synced_revision(service);
}

uint64_t service_synced_revision(const struct service *service)
{
    dkv_assert(service->watchers != NULL);
    return service->watchers->delivered;
}

uint64_t service_watch_position(const struct service_watch *watch)
{
    uint64_t shared;

    if (watch->state != WATCH_SYNCED)
        return watch->position;
    shared = service_synced_revision(watch->op->service);
    return watch->position > shared ? watch->position : shared;
}
