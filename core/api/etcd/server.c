#include "api/etcd/server.h"

#include <event2/event.h>

enum {
    SWEEP_US = 250 * 1000,
    /* etcd's clients drop their caches after `no leader`, which etcd says after this time. */
    LEADERLESS_MIN_US = 3 * 1000 * 1000
};

void etcd_server_want_turn(struct etcd_server *server)
{
    const struct timeval at_once = {0, 0};

    if (!evtimer_pending(server->turn, NULL))
        (void)evtimer_add(server->turn, &at_once);
}

void etcd_server_want_sweep(struct etcd_server *server)
{
    const struct timeval pause = {0, SWEEP_US};

    server->now_us = server->clock_us();
    if (!evtimer_pending(server->sweep, NULL))
        (void)evtimer_add(server->sweep, &pause);
}

bool etcd_server_is_leaderless(const struct etcd_server *server)
{
    uint64_t max_us = server->limits.leaderless_max_us;
    uint64_t since_us;
    struct service_header header = service_header(server->service);

    since_us = header.leader_lost_us != 0 ? header.leader_lost_us : server->opened_us;
    return header.leader_id == 0 &&
           server->now_us >= since_us + (max_us > LEADERLESS_MIN_US ? max_us : LEADERLESS_MIN_US);
}
