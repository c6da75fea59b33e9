#include "lookup.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

struct lookup {
    atomic_int users; /* the thread, and who has begun it */
    atomic_bool is_over;
    size_t count;
    struct address found[ADDRESSES_MAX];
    struct location location;
};

void lookup_end(struct lookup *lookup)
{
    if (lookup != NULL && atomic_fetch_sub(&lookup->users, 1) == 1)
        free(lookup);
}

static void *run(void *arg)
{
    struct lookup *lookup = arg;
    struct dkv_error err = {0};
    size_t count = 0;

    if (address_find(&lookup->location, lookup->found, &count, &err) == DKV_OK)
        lookup->count = count;
    atomic_store(&lookup->is_over, true);
    lookup_end(lookup);
    return NULL;
}

/* Nothing ends a call of the name service.  So that nobody has to wait for it, the thread has nothing but the
 * lookup, and is left alone. */
struct lookup *lookup_begin(const struct location *location)
{
    struct lookup *lookup = calloc(1, sizeof(*lookup));
    sigset_t all, before;
    pthread_t thread;

    if (lookup == NULL)
        return NULL;
    lookup->location = *location;
    lookup->users = 2;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pthread_create(&thread, NULL, run, lookup) == 0) {
        (void)pthread_detach(thread);
    } else {
        free(lookup);
        lookup = NULL;
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return lookup;
}

bool lookup_is_over(const struct lookup *lookup)
{
    return atomic_load(&lookup->is_over);
}

static int compare(const struct address *a, const struct address *b)
{
    return a->len != b->len ? (a->len > b->len) - (a->len < b->len)
                            : memcmp(&a->at, &b->at, a->len);
}

/* The order is that of the bytes, because name servers shuffle their answers. */
bool lookup_follow(const struct lookup *lookup, struct address *address)
{
    const struct address *lowest = NULL, *next = NULL;

    for (size_t i = 0; i < lookup->count; i++) {
        const struct address *found = &lookup->found[i];

        if (lowest == NULL || compare(found, lowest) < 0)
            lowest = found;
        if (compare(found, address) > 0 && (next == NULL || compare(found, next) < 0))
            next = found;
    }
    if (next == NULL)
        next = lowest;
    if (next == NULL || compare(next, address) == 0)
        return false;
    *address = *next;
    return true;
}
