/* Keeps the other members' URLs of etcd's API across restarts. */
#include "base/clock.h"
#include "node/node_private.h"

enum { LOOK_INTERVAL_US = 250 * 1000 };

static void recall(void *node, const struct client_url *url)
{
    struct node *n = node;

    if (url->member != n->identity.self)
        replica_peer_etcd(n->replica, url->member, url->url);
}

void node__open_urls(struct node *n)
{
    client_urls_open(&n->urls, daemon_env_base(n->env), recall, n);
}

static void store(struct node *n)
{
    struct client_url items[MEMBERS_MAX];
    struct cluster_view view;
    size_t count = 0;

    replica_members(n->replica, &view);
    for (uint32_t i = 0; i < view.members_count; i++) {
        const struct member_view *member = &view.members[i];

        if (!member->is_joining && member->id != n->identity.self)
            items[count++] = (struct client_url){member->id, member->etcd};
    }
    client_urls_store(&n->urls, items, count);
}

void node__store_urls(struct node *n)
{
    uint64_t now_us = clock_now_us();

    if (now_us < n->urls_due_us)
        return;
    n->urls_due_us = now_us + LOOK_INTERVAL_US;
    store(n);
}
