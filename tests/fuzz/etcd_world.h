/* etcd's API on the node of api_world.h: the real module behind an HTTP server of its own. */
#ifndef TESTS_FUZZ_ETCD_WORLD_H
#define TESTS_FUZZ_ETCD_WORLD_H

#include "api/etcd/methods.h"
#include "api_world.h"
#include "http/http.h"

/* The first byte of an input.  The other bits are the target's. */
enum etcd_world_option {
    ETCD_WORLD_ONLY_TOKENS = 1, /* access.mode = token */
    ETCD_WORLD_LOW_LIMITS = 2,
    ETCD_WORLD_LATE_STORAGE = 4,
    ETCD_WORLD_LOW_REQUEST_BYTES = 128 /* only this limit is low */
};

enum { ETCD_WORLD_SOCKETS_MAX = 16, ETCD_WORLD_VALUE_MAX = 128 << 10 };

/* A client's end of a connection.  The turns of the world move its bytes. */
struct etcd_socket {
    int fd; /* -1 once either side has closed it */
    struct buf output, input;
    size_t sent;    /* of the output */
    bool is_paused; /* The client does not read. */
};

struct etcd_world {
    struct api_world *node;
    struct node_header header; /* after the loss of the leader */
    struct etcd_server *server;
    struct http_server *http;
    struct etcd_socket sockets[ETCD_WORLD_SOCKETS_MAX];
    size_t socket_count;
    bool is_draining, has_drained;
};

struct etcd_world *etcd_world_new(unsigned options);
/* Stops the node as the daemon does, whatever is under way.  Asserts that no call is left. */
void etcd_world_free(struct etcd_world **world);

/* The socket belongs to the world. */
struct etcd_socket *etcd_world_connect(struct etcd_world *world);
void etcd_socket_close(struct etcd_socket *socket);

/* One pass of the loop.  False: nothing has happened, and nothing is due. */
bool etcd_world_turn(struct etcd_world *world);
/* Turns until nothing happens, and asserts that this comes. */
void etcd_world_settle(struct etcd_world *world);
/* Moves the clock on, and makes the sweeps due. */
void etcd_world_pass_time(struct etcd_world *world, uint64_t us);
/* The requests that are held fail, and headers name no leader from now on. */
void etcd_world_lose_leader(struct etcd_world *world);
void etcd_world_drain(struct etcd_world *world);
/* All clients leave.  Asserts that no call, connection or counted byte is left. */
void etcd_world_check_idle(struct etcd_world *world);

/* Whether the module may end a call with this status. */
bool etcd_world_knows_code(long long code);

#endif
