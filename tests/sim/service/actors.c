/* What all clients of the service share: their turns, their connections and their rights. */
#include "actors.h"

#include <stdio.h>
#include <stdlib.h>

#include "../model.h"
#include "access/users.h"
#include "base/assert.h"
#include "base/mem.h"

enum {
    RETRY_US = 100 * 1000,
    RECEIPT_TTL_MS = 40 * 1000,
    PROGRESS_US = 1000 * 1000,
    RACE_US = 1000 * 1000
};

/* --- turns --- */

void actor_wake(struct actor *a, uint64_t in_us)
{
    struct world *w = a->world;

    if (w->now_us + in_us >= a->acts_us)
        return;
    a->acts_us = w->now_us + in_us;
    world_push(
        w, (struct event){.at_us = a->acts_us, .kind = EVENT_ACTOR, .from = (uint16_t)a->number});
}

void actor_think(struct actor *a)
{
    actor_wake(a, 1 + world_chance(a->world, 4 * a->world->plan->settings.think_us));
}

bool actor_dares(struct actor *a, uint64_t one_in)
{
    return !a->world->is_healed && world_chance(a->world, one_in) == 0;
}

bool actor_may_leave(const struct actor *a)
{
    const struct actors *actors = a->world->actors;

    for (uint32_t i = 0; i < actors->count && a->role->leaves_last; i++) {
        if (!actors->all[i]->role->leaves_last && !actors->all[i]->is_done)
            return false;
    }
    return actors->are_stopped;
}

void actors_act(struct world *w, uint32_t number)
{
    struct actor *a = w->actors->all[number];

    if (a->acts_us != w->now_us)
        return;
    a->acts_us = NEVER;
    if (!a->is_done)
        a->role->act(a);
}

void actors_configure(struct node *n)
{
    n->host->serving.backend.idempotency_ttl_ms = RECEIPT_TTL_MS;
    n->host->serving.backend.progress_us = PROGRESS_US;
}

/* Mostly until the next turn, and now and then for as long as a revocation or a handover takes. */
static bool is_held(struct node *n, enum delay delay)
{
    struct world *w = n->world;
    uint64_t *until_us = &w->actors->held_until_us[n->number][delay];

    if (!w->is_healed && world_chance(w, 1024) == 0)
        *until_us = w->now_us + world_chance(w, world_chance(w, 8) == 0 ? 5000000 : 1000000);
    return w->now_us < *until_us || (delay != DELAY_TURNS && world_chance(w, 8) == 0);
}

/* With threads, requests and answers wait in mailboxes, and some storages answer later. */
void actors_delay(struct node *n)
{
    struct host_hooks *hooks = &n->host->serving.hooks;
    struct world *w = n->world;

    if (w->plan->settings.service_delays == 0)
        return;
    hooks->holds_turns = is_held(n, DELAY_TURNS);
    hooks->holds_reads = is_held(n, DELAY_READS) || w->now_us < n->store_until_us;
    hooks->holds_jobs = is_held(n, DELAY_JOBS) || w->now_us < n->rest_until_us;
    hooks->holds_requests = is_held(n, DELAY_REQUESTS);
    hooks->holds_answers = is_held(n, DELAY_ANSWERS) || hooks->holds_turns;
    if (world_chance(w, 64) == 0) {
        service_fill_turn(n->host->serving.service);
        n->host->serving.wants_turn = true;
    }
}

/* --- rights --- */

void actor_secret(const struct actor *a, uint32_t generation, char secret_out[SECRET_SIZE])
{
    if (a->role == &admin_role)
        (void)snprintf(secret_out, SECRET_SIZE, HOST_FIRST_TOKEN);
    else
        (void)snprintf(secret_out, SECRET_SIZE, "%s-%u", a->name, generation);
}

/* The admin gives a client all rights that it needs, or none. */
bool actor_has_rights(const struct actor *a, uint32_t generation, const struct access_table *table)
{
    const struct access_user *user = access_users_find(access_table_users(table), a->name);
    const struct access_token *token = access_table_named(table, a->name);
    struct access_hash hash;
    char secret[SECRET_SIZE];

    if (a->is_user)
        return user != NULL && user->roles_count > 0;
    if (token == NULL || token->rules_count == 1)
        return false;
    actor_secret(a, generation, secret);
    access_hash_of(slice_of(secret), &hash);
    return access_hash_equal(&hash, &token->hash);
}

void call_check_rights(const struct call *call, uint64_t revision, const char *what)
{
    struct world *w = call->actor->world;
    const struct access_table *table;

    for (size_t age = 0; (table = changes_table(w, age)) != NULL; age++) {
        if (actor_has_rights(call->actor, call->generation, table)) {
            w->judged[JUDGED_RIGHTS]++;
            w->judged[JUDGED_RIGHTS_LOST_SINCE] += age > 0;
            return;
        }
        if (access_table_revision(table) <= revision)
            break;
    }
    world_fail(w, call->node->number, "S-6: %s gets %s, and has no rights since revision %llu",
               call->actor->name, what, U(revision));
}

void call_check_write_rights(const struct call *call, uint64_t revision, const char *what)
{
    const struct buf *edits = &call->actor->world->actors->edits;
    const struct answered_edit *edit = (const void *)edits->data;
    size_t count = edits->len / sizeof(*edit);

    while (count > 0 && edit[count - 1].newest_in_logs >= revision)
        count--;
    call_check_rights(call, count == 0 ? 0 : edit[count - 1].revision, what);
}

/* --- the front end --- */

static struct call *call_of(const struct service_op *op)
{
    return container_of(op, struct call, op);
}

static struct service_credentials credentials(const struct service_op *op)
{
    const struct call *call = call_of(op);

    if (call->actor->is_user)
        return (struct service_credentials){.kind = CREDENTIALS_CERTIFICATE,
                                            .certificate = call->actor->name};
    return (struct service_credentials){.kind = CREDENTIALS_TOKEN,
                                        .secret = slice_of(call->secret)};
}

static const char *peer(const struct service_op *op)
{
    return call_of(op)->actor->name;
}

static bool is_connected(const struct service_op *op)
{
    return !call_of(op)->has_left;
}

static uint64_t age_us(const struct service_op *op)
{
    return call_of(op)->node->host->e.now_us - call_of(op)->age_from_us;
}

static void release(struct service_op *op)
{
    struct call *call = call_of(op);

    call->actor->world->actors->open_calls--;
    if (call->fini != NULL)
        call->fini(call);
    free(call);
}

static bool park(struct service_op *op)
{
    call_of(op)->age_from_us = call_of(op)->node->host->e.now_us;
    return true;
}

/* Clients prefer the first nodes, so that they meet in one service. */
static struct node *choose_node(struct world *w)
{
    for (uint32_t tries = 0; tries < 2 * w->count; tries++) {
        struct node *n = w->nodes[world_chance(w, tries == 0 ? 1 + w->count / 2 : w->count)];

        if (node_is_up(n) && w->now_us >= n->paused_until_us)
            return n;
    }
    return NULL;
}

void *call_open(struct actor *a, size_t size, enum needs needs, void (*fini)(struct call *call))
{
    static const struct service_front_end front_end = {.credentials = credentials,
                                                       .peer = peer,
                                                       .is_connected = is_connected,
                                                       .age_us = age_us,
                                                       .release = release,
                                                       .park = park};
    struct world *w = a->world;
    struct node *n = choose_node(w);
    struct call *call;

    if (n == NULL) {
        actor_wake(a, RETRY_US);
        return NULL;
    }
    node_touch(n);
    call = xcalloc(1, size);
    *call = (struct call){.actor = a,
                          .node = n,
                          .since = changes_revision(w),
                          .asked_us = model_now_us(w),
                          .age_from_us = n->host->e.now_us,
                          .generation = a->generation - actor_dares(a, 32)};
    actor_secret(a, call->generation, call->secret);
    w->actors->open_calls++;
    service_op_init(&call->op, n->host->serving.service, &front_end);
    if (service_admit(&call->op, needs) != DKV_OK) {
        service_op_close(&call->op);
        actor_wake(a, RETRY_US);
        return NULL;
    }
    call->fini = fini;
    return call;
}

bool call_reach(struct call *call)
{
    struct world *w = call->actor->world;

    if (w->now_us < call->node->paused_until_us) {
        actor_wake(call->actor, RETRY_US);
        return false;
    }
    node_touch(call->node);
    return true;
}

void call_race_revocation(struct call *call, enum delay delay, uint64_t one_in)
{
    struct world *w = call->actor->world;

    if (w->plan->settings.service_delays == 0 || !actor_dares(call->actor, one_in))
        return;
    w->actors->held_until_us[call->node->number][delay] = w->now_us + RACE_US;
    call->node->host->serving.hooks.holds_reads |= delay == DELAY_READS;
    call->node->host->serving.hooks.holds_requests |= delay == DELAY_REQUESTS;
    w->actors->to_revoke = call->actor;
    actor_wake(w->actors->all[0], 1 + world_chance(w, RACE_US / 8));
}

int call_answer(struct call *call, const char *what, int status)
{
    struct world *w = call->actor->world;

    world_note(w, call->node->number, what, call->actor->number, (uint64_t)-status);
    if (status == DKV_EINVAL || status == DKV_PENDING)
        world_fail(w, call->node->number, "S-3: %s with status %d", what, status);
    if (status == SERVICE_EUNAUTHENTICATED || status == SERVICE_EFORBIDDEN)
        w->judged[JUDGED_REVOKED_CALLS]++;
    return call->node->is_dying ? DKV_EUNCERTAIN : status;
}

/* --- all of them --- */

void actors_new(struct world *w)
{
    static const struct role *const roles[] = {
        &observer_role,  &watcher_role, &locker_role,   &candidate_role, &reader_role,
        &candidate_role, &watcher_role, &locker_role,   &locker_role,    &reader_role,
        &watcher_role,   &locker_role,  &appender_role, &appender_role};
    struct actors *actors;

    if (w->plan->settings.service_clients == 0)
        return;
    actors = w->actors = xcalloc(1, sizeof(*actors));
    actors->count = (uint32_t)w->plan->settings.service_clients + 1;
    dkv_assert(actors->count <= ACTORS_MAX);
    for (uint32_t i = 0; i < actors->count; i++) {
        const struct role *role =
            i == 0 ? &admin_role : roles[(i - 1) % (sizeof(roles) / sizeof(roles[0]))];
        struct actor *a;

        if (i + w->plan->settings.session_clients >= actors->count)
            role = &session_role;
        a = actors->all[i] = xcalloc(1, role->size);
        *a = (struct actor){.role = role, .world = w, .number = i, .acts_us = NEVER};
        a->is_user = i != 0 && (i + w->plan->settings.seed) % 3 == 0;
        (void)snprintf(a->name, sizeof(a->name), "c%u", i);
        actor_wake(a, world_chance(w, 1000000));
    }
}

void actors_stop(struct world *w)
{
    if (w->actors != NULL)
        w->actors->are_stopped = true;
}

static const struct actor *find_busy(const struct actors *actors, bool leaves_last)
{
    for (uint32_t i = 0; i < actors->count; i++) {
        if (!actors->all[i]->is_done && actors->all[i]->role->leaves_last == leaves_last)
            return actors->all[i];
    }
    return NULL;
}

bool actors_are_done(const struct world *w)
{
    return w->actors == NULL || (find_busy(w->actors, false) == NULL &&
                                 find_busy(w->actors, true) == NULL && w->actors->open_calls == 0);
}

void actors_check_done(struct world *w)
{
    const struct actor *busy;

    if (actors_are_done(w))
        return;
    busy = find_busy(w->actors, false);
    if (busy == NULL)
        busy = find_busy(w->actors, true);
    check_tell(w);
    if (busy != NULL)
        world_fail(w, 0, "S-7: 30 s after the faults, the %s %s still waits", busy->role->name,
                   busy->name);
    world_fail(w, 0, "S-7: 30 s after the faults, a request of a client that has left is open");
}

void actors_check_end(struct world *w)
{
    if (w->actors != NULL && changes_leases(w) != 0)
        world_fail(w, 0, "S-7: %llu leases of clients, tickets or gates never end",
                   U(changes_leases(w)));
}

void actors_free(struct world *w)
{
    if (w->actors == NULL)
        return;
    dkv_assert(w->actors->open_calls == 0);
    for (uint32_t i = 0; i < w->actors->count; i++)
        free(w->actors->all[i]);
    buf_fini(&w->actors->edits);
    free(w->actors);
}
