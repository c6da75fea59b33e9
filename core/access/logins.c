/* Each source has a leaky bucket, which is stored as the time at which it will be empty. */
#include "access/logins.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/siphash.h"

enum { SLOTS = 2048, IPV6_NETWORK_BYTES = 8 };

struct pace {
    uint64_t burst, interval_us;
};

/* One name cannot use up the share of its address, which a proxy's other clients need. */
static const struct pace pair_pace = {5, 500000}, address_pace = {20, 250000};

/* A collision replaces the older source, so none is slowed for the failures of another. */
struct slot {
    uint64_t source, empty_us;
};

struct access_logins {
    pthread_mutex_t lock;
    uint64_t key[2];
    struct slot addresses[SLOTS], pairs[SLOTS];
    uint64_t known[SLOTS];
};

struct access_logins *access_logins_new(const uint64_t hash_key[2])
{
    struct access_logins *logins = xcalloc(1, sizeof(*logins));

    (void)pthread_mutex_init(&logins->lock, NULL);
    memcpy(logins->key, hash_key, sizeof(logins->key));
    return logins;
}

void access_logins_free(struct access_logins **logins)
{
    if (*logins == NULL)
        return;
    (void)pthread_mutex_destroy(&(*logins)->lock);
    free(*logins);
    *logins = NULL;
}

struct access_login access_logins_identify(struct access_logins *logins, const char *address,
                                           const char *name)
{
    uint64_t of_address[2], of_pair[2];
    struct in6_addr ipv6;
    struct access_login login;

    siphash13_wide(address, strlen(address), logins->key, of_address);
    siphash13_wide(name, strlen(name), of_address, of_pair);
    /* One host can use a whole /64.  The pair keeps the full address, because a LAN shares one too. */
    if (inet_pton(AF_INET6, address, &ipv6) == 1)
        siphash13_wide(&ipv6, IPV6_NETWORK_BYTES, logins->key, of_address);
    login = (struct access_login){.address = of_address[0], .pair = of_pair[0]};
    (void)pthread_mutex_lock(&logins->lock);
    login.is_known = logins->known[login.pair % SLOTS] == login.pair;
    (void)pthread_mutex_unlock(&logins->lock);
    return login;
}

static uint64_t level_us(const struct slot *slots, uint64_t source, uint64_t now_us)
{
    const struct slot *slot = &slots[source % SLOTS];

    return slot->source == source && slot->empty_us > now_us ? slot->empty_us - now_us : 0;
}

static uint64_t delay_us(const struct slot *slots, uint64_t source, struct pace pace,
                         uint64_t now_us)
{
    uint64_t level = level_us(slots, source, now_us);

    return level - min_u64(level, (pace.burst - 1) * pace.interval_us);
}

static void fill(struct slot *slots, uint64_t source, struct pace pace, uint64_t now_us)
{
    slots[source % SLOTS] =
        (struct slot){source, now_us + level_us(slots, source, now_us) + pace.interval_us};
}

static void refund(struct slot *slots, uint64_t source, struct pace pace, uint64_t now_us)
{
    slots[source % SLOTS].empty_us -= min_u64(level_us(slots, source, now_us), pace.interval_us);
}

static void charge(struct access_logins *logins, const struct access_login *login, uint64_t now_us)
{
    fill(logins->pairs, login->pair, pair_pace, now_us);
    if (!login->is_known)
        fill(logins->addresses, login->address, address_pace, now_us);
}

bool access_logins_reserve(struct access_logins *logins, struct access_login *login,
                           uint64_t now_us, uint64_t wait_max_us)
{
    uint64_t wait_us;

    dkv_assert(login->due_us == 0);
    (void)pthread_mutex_lock(&logins->lock);
    wait_us = delay_us(logins->pairs, login->pair, pair_pace, now_us);
    if (!login->is_known)
        wait_us =
            max_u64(wait_us, delay_us(logins->addresses, login->address, address_pace, now_us));
    /* It pays in advance, so that parallel logins get one turn each. */
    if (wait_us > 0 && wait_us <= wait_max_us) {
        login->due_us = now_us + wait_us;
        charge(logins, login, now_us);
    }
    (void)pthread_mutex_unlock(&logins->lock);
    return wait_us <= wait_max_us;
}

void access_logins_record(struct access_logins *logins, const struct access_login *login,
                          bool is_right, uint64_t now_us)
{
    bool has_paid = login->due_us != 0;

    (void)pthread_mutex_lock(&logins->lock);
    if (is_right)
        logins->known[login->pair % SLOTS] = login->pair;
    if (is_right && has_paid)
        refund(logins->pairs, login->pair, pair_pace, now_us);
    else if (!is_right && !has_paid)
        charge(logins, login, now_us);
    (void)pthread_mutex_unlock(&logins->lock);
}
