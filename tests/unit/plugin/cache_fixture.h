/* The cache plugin, loaded as the daemon loads it, over a store that the test holds. */
#ifndef TESTS_CACHE_FIXTURE_H
#define TESTS_CACHE_FIXTURE_H

#include "held_store.h"
#include "plugin/loader.h"

struct cache_setup {
    uint64_t size, expire_after_write_ms, expire_after_access_ms;
};

struct cache {
    struct plugin plugin;
    struct dkv_host host;
    struct held_store *inner;
    struct dkv_store *store;
    struct dkv_reader *reader;
    void *options;
    uint64_t now_ms, index;
    bool is_inner_closed;
};

/* A get and what became of it. */
struct asked {
    struct dkv_get get;
    int status; /* DKV_PENDING until there is an answer */
    unsigned answers;
    char value[64]; /* the beginning */
    size_t value_len;
};

void cache_open(struct cache *c, const struct cache_setup *setup);
void cache_close(struct cache *c);

void cache_ask(struct dkv_reader *reader, struct asked *asked, const char *key);
/* The value as text, "-" if the key is absent, else the name of the status. */
const char *cache_read(struct cache *c, const char *key);
/* Whether the key is answered without the inner store. */
bool cache_has(struct cache *c, const char *key);

/* The next batch, of one key; value NULL deletes. */
int cache_put(struct cache *c, const char *key, const char *value);
int cache_apply(struct cache *c, uint64_t index, const struct dkv_mutation *mutations,
                size_t count);
struct dkv_mutation cache_change(const char *key, const char *value);
uint64_t cache_stat(struct cache *c, const char *name);

#endif
