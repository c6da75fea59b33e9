/* What tests see of the replicas, and their clients: what these ask, and how often they are
 * answered. */
#include "replicas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "kv/command.h"
#include "world.h"

struct node_view replicas_view(const struct replicas *all, uint32_t n)
{
    struct node_view view;

    replica_node_view(all->nodes[n].replica, &view);
    return view;
}

void assert_equal_states(const struct replicas *all)
{
    struct node_view one = replicas_view(all, 0);

    for (uint32_t n = 1; n < all->count; n++) {
        struct node_view other = replicas_view(all, n);

        assert_true(other.applied_index == one.applied_index && other.keys == one.keys);
        assert_memory_equal(&other.digest, &one.digest, sizeof(one.digest));
    }
}

static bool is_cut_off(const struct replicas *all, uint32_t n)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (i != n && !all->cut[n][i] && !all->cut[i][n])
            return false;
    }
    return all->count > 1;
}

uint32_t replicas_leader(struct replicas *all)
{
    for (int i = 0; i < 100; i++) {
        for (uint32_t n = 0; n < all->count; n++) {
            if (all->nodes[n].replica != NULL && !is_cut_off(all, n) &&
                replicas_view(all, n).role == VIEW_ROLE_LEADER) {
                replicas_run(all, T_US / 2); /* its no-op is committed, all know it */
                return n;
            }
        }
        replicas_run(all, T_US / 10);
    }
    fail_msg("nobody leads");
    return 0;
}

/* --- clients --- */

static void write_done(struct request *request)
{
    container_of(request, struct client_write, write.head)->done++;
}

void replicas_command(struct replicas *all, uint32_t n, struct client_write *w,
                      const struct kv_command *command)
{
    *w = (struct client_write){.write.head = {.kind = REQUEST_WRITE, .done = write_done}};
    list_init(&w->write.head.link);
    w->write.command = kv_command_encode(command);
    replica_ask(all->nodes[n].replica, &w->write.head);
}

static void put(struct replicas *all, uint32_t n, struct client_write *w, const char *key,
                const char *value, uint32_t flags)
{
    struct kv_command command = {.op = KV_OP_PUT,
                                 .flags = flags,
                                 .key = {key, strlen(key)},
                                 .value = {value, strlen(value)}};

    replicas_command(all, n, w, &command);
}

void assert_answer(const struct client_write *w, int status)
{
    assert_int_equal(w->done, 1);
    assert_int_equal(w->write.head.status, status);
}

void replicas_write(struct replicas *all, uint32_t n, struct client_write *w, const char *key,
                    const char *value)
{
    put(all, n, w, key, value, 0);
}

void replicas_create(struct replicas *all, uint32_t n, struct client_write *w, const char *key,
                     const char *value)
{
    put(all, n, w, key, value, KV_IF_ABSENT);
}

void replicas_delete(struct replicas *all, uint32_t n, struct client_write *w, const char *key)
{
    struct kv_command command = {.op = KV_OP_DELETE, .key = {key, strlen(key)}};

    replicas_command(all, n, w, &command);
}

static void read_done(struct request *request)
{
    struct client_read *r = container_of(request, struct client_read, barrier.head);

    r->done++;
    if (request->status == DKV_OK)
        check_read(r->node, r->since);
}

void replicas_read_within(struct replicas *all, uint32_t n, struct client_read *r,
                          uint64_t wait_max_us)
{
    *r = (struct client_read){.barrier = {.head = {.kind = REQUEST_BARRIER, .done = read_done},
                                          .wait_max_us = wait_max_us},
                              .node = all->world->nodes[n],
                              .since = ledger_applied(all->world)};
    list_init(&r->barrier.head.link);
    replica_ask(all->nodes[n].replica, &r->barrier.head);
}

void replicas_read(struct replicas *all, uint32_t n, struct client_read *r)
{
    replicas_read_within(all, n, r, 0);
}

void replicas_fill(struct replicas *all, uint32_t n, const char *prefix, uint64_t bytes)
{
    static char value[FILL_VALUE + 1];

    memset(value, 'v', FILL_VALUE);
    for (unsigned i = 0; i < bytes / FILL_VALUE; i++) {
        struct client_write w;
        char key[16];

        (void)snprintf(key, sizeof(key), "%s%u", prefix, i);
        replicas_write(all, n, &w, key, value);
        replicas_run(all, T_US / 20);
        assert_answer(&w, DKV_OK);
    }
}

uint32_t replicas_leave_one_behind(struct replicas *all, uint32_t *follower_out)
{
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    replicas_kill(all, follower);
    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    memset(all->sent, 0, sizeof(all->sent));
    *follower_out = follower;
    return leader;
}

/* --- for cmocka --- */

int replicas_setup(void **state)
{
    *state = replicas_new(3);
    return 0;
}

int replicas_setup_in_memory(void **state)
{
    *state = replicas_new_in_memory(3);
    return 0;
}

int replicas_setup_one(void **state)
{
    *state = replicas_new(1);
    return 0;
}

int replicas_setup_one_in_memory(void **state)
{
    *state = replicas_new_in_memory(1);
    return 0;
}

int replicas_teardown(void **state)
{
    replicas_free(*state);
    return 0;
}
