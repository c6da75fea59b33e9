#include "endpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admission/private.h"
#include "base/assert.h"
#include "base/mem.h"
#include "clusters.h"
#include "datadir/state_file.h"

enum { DIAL_US = 20000 };

/* --- connections --- */

static uint32_t place_of_name(const char *name)
{
    uint32_t place = (uint32_t)strtoul(name + 1, NULL, 10) - 1;

    dkv_assert(place < NODES_MAX);
    return place;
}

static void dial(struct node *n, uint32_t place)
{
    if (place != n->number && place < n->world->count)
        net_look_later(n->world, n->number, place, world_chance(n->world, DIAL_US));
}

static void connect_peer(void *ctx, const struct replica_member *peer)
{
    struct node *n = ctx;

    if (n->endpoint->identity.is_joining)
        n->endpoint->join_links[place_of_name(peer->name)] = peer->id;
    else
        dial(n, place_of(peer->id));
}

/* A peer's id says where it runs. */
static void set_address(void *ctx, raft_id id, const char *address)
{
    (void)ctx;
    (void)id;
    (void)address;
}

static void disconnect_peer(void *ctx, raft_id id, bool sends_queued)
{
    struct node *n = ctx;
    uint32_t place = place_of(id);
    struct link *link = &n->world->links[n->number][place];

    (void)sends_queued;
    if (link->is_up && link->peer == id) {
        link->is_up = false;
        link->epoch++;
    }
    if (place < n->world->count && n->world->nodes[place]->id == id)
        net_reset(n->world, place, n->number);
}

static void call(void *ctx, const char *name, const char *address)
{
    struct node *n = ctx;

    (void)address;
    /* Probes are not simulated. */
    if (!replica_was_ever_member(n->host->replica, name))
        return;
    n->endpoint->calls_former[place_of_name(name)] = true;
    dial(n, place_of_name(name));
}

static void end_calls(void *ctx)
{
    struct node *n = ctx;

    memset(n->endpoint->calls_former, 0, sizeof(n->endpoint->calls_former));
}

static void set_limits(void *ctx, uint32_t key_max, uint32_t value_max)
{
    struct node *n = ctx;

    if (key_max != n->endpoint->cluster.key_max || value_max != n->endpoint->cluster.value_max)
        world_fail(n->world, n->number, "A-2: the size limits change to %u and %u", key_max,
                   value_max);
}

static const struct admission_ops ops = {.connect = connect_peer,
                                         .set_address = set_address,
                                         .disconnect = disconnect_peer,
                                         .call = call,
                                         .end_calls = end_calls,
                                         .set_limits = set_limits};

raft_id endpoint_peer_at(const struct node *n, uint32_t place)
{
    raft_id found = 0, id;

    for (uint32_t i = 0; i < admission_of(n)->peers_count; i++) {
        id = admission_of(n)->peers[i].id;
        if (place_of(id) == place && found != n->world->nodes[place]->id)
            found = id;
    }
    return found;
}

void endpoint_turn(struct node *n)
{
    n->endpoint->env.now_us = n->world->now_us;
    admission_turn(admission_of(n));
    env_test_run(&n->endpoint->env);
}

/* --- starts and stops --- */

static struct endpoint *endpoint_new(void)
{
    struct endpoint *e = xcalloc(1, sizeof(*e));

    env_test_init(&e->env, NULL, 1);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        e->places[i] = host_member(i);
        e->peers[i] = (struct conf_peer){e->places[i].name, {.text = e->places[i].address}};
    }
    return e;
}

void endpoint_configure(struct node *n, const struct replica_config *config)
{
    struct endpoint *e = n->endpoint == NULL ? endpoint_new() : n->endpoint;
    struct datadir_identity *dir = &e->identity.dir;

    dkv_assert(e->admission == NULL);
    n->endpoint = e;
    e->cluster = (struct settings_cluster){.name = "sim",
                                           .peers = {e->peers, n->world->plan->settings.nodes},
                                           .self = n->number,
                                           .bootstrap = SETTINGS_BOOTSTRAP_YES,
                                           .key_max = config->limits.key_max,
                                           .value_max = config->limits.value_max};
    e->identity.self = n->id;
    e->identity.is_joining = false;
    e->identity.members_count = config->members_count;
    memcpy(e->identity.members, config->members, config->members_count * sizeof(*config->members));
    *dir = (struct datadir_identity){
        .cluster_name = "sim", .incarnation = config->incarnation, .joined_index = n->joined_index};
    memcpy(dir->cluster_id, config->cluster_id, sizeof(dir->cluster_id));
    snprintf(dir->node_name, sizeof(dir->node_name), "n%u", n->number + 1);
    memset(e->join_links, 0, sizeof(e->join_links));
    end_calls(n);
}

/* A second flip could keep the node from starting, which only an operator can repair. */
static void rot_peers(struct fs *fs, uint64_t chance)
{
    struct buf text = {0};
    enum checksum_result result;
    size_t len;

    if (state_file_read(fs, &STATE_PEERS, &text, &result) == DKV_OK && result == CHECKSUM_INTACT &&
        fs_mem_bytes(fs, "PEERS", &len) != NULL && len > 0)
        fs_mem_rot(fs, "PEERS", chance / 8 % len, (uint8_t)(1U << chance % 8));
    buf_fini(&text);
}

void endpoint_open(struct node *n)
{
    struct endpoint *e = n->endpoint;
    const struct admission_config config = {
        .env = &e->env.env,
        .replica = e->joiner != NULL ? e->joiner->replica : n->host->replica,
        .identity = &e->identity,
        .cluster = &e->cluster,
        .key_max = (uint32_t)e->cluster.key_max,
        .value_max = (uint32_t)e->cluster.value_max,
        .address = e->places[n->number].address,
        .has_network = true,
        .authenticates_names = n->world->plan->settings.tls != 0,
        .ops = &ops,
        .ctx = n};
    struct dkv_error err = {0};

    e->env.env.fs = n->host->fs;
    if (n->has_rot)
        rot_peers(n->host->fs, n->clock_us);
    if (admission_open(&config, &e->admission, &err) != DKV_OK)
        world_fail(n->world, n->number, "the file PEERS cannot be read: %s", err.text);
}

void endpoint_open_joiner(struct node *n, uint32_t places)
{
    const struct replica_member members[] = {{.id = UINT64_MAX}, {.id = n->id, .is_learner = true}};
    struct replica_config config = node_config(n, n->world->plan->settings.log_bytes);
    struct host *joiner = xcalloc(1, sizeof(*joiner));
    struct dkv_error err = {0};

    config.self = n->id;
    config.members = members;
    config.members_count = 2;
    config.is_joining = config.is_volatile = true;
    endpoint_configure(n, &config);
    n->endpoint->identity.is_joining = true;
    n->endpoint->cluster.peers.count = places;
    n->endpoint->joiner = joiner;
    host_create(joiner, true);
    joiner->owner = n;
    if (host_start(joiner, &config, n->world->now_us, 1, &err) != DKV_OK)
        world_fail(n->world, n->number, "the joining node does not start: %s", err.text);
    endpoint_open(n);
}

void endpoint_close(struct node *n)
{
    struct endpoint *e = n->endpoint;

    if (e == NULL)
        return;
    admission_close(&e->admission);
    if (e->joiner == NULL)
        return;
    host_stop(e->joiner, host_work);
    host_fini(e->joiner);
    free(e->joiner);
    e->joiner = NULL;
}

void endpoint_free(struct node *n)
{
    if (n->endpoint == NULL)
        return;
    endpoint_close(n);
    free(n->endpoint);
    n->endpoint = NULL;
}
