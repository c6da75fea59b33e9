#include "cache_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/mem.h"

static uint64_t now_ms(void *ctx)
{
    return ((struct cache *)ctx)->now_ms;
}

static void set_option(struct cache *c, const char *name, uint64_t value)
{
    const struct dkv_option *option = c->plugin.descriptor->options;

    while (strcmp(option->name, name) != 0)
        option++;
    memcpy((char *)c->options + option->offset, &value, sizeof(value));
}

void cache_open(struct cache *c, const struct cache_setup *setup)
{
    struct dkv_error err = {0};
    struct dkv_store_args args = {.size = sizeof(args), .host = &c->host};

    *c = (struct cache){.host = {.size = sizeof(c->host), .ctx = c, .now_ms = now_ms}};
    if (plugin_load(plugin_folder(), "cache", DKV_PLUGIN_STORAGE, &c->plugin, &err) != DKV_OK)
        fail_msg("%s", err.text);
    c->options = xcalloc(1, c->plugin.descriptor->options_size);
    set_option(c, "size", setup->size);
    set_option(c, "expire_after_write", setup->expire_after_write_ms);
    set_option(c, "expire_after_access", setup->expire_after_access_ms);
    c->inner = held_store_new(&c->is_inner_closed);
    args.options = c->options;
    args.inner = &c->inner->wrap.base;
    assert_int_equal(c->plugin.storage.open(&args, &c->store, &err), DKV_OK);
    c->store->ops = &c->plugin.storage;
    c->store->host = &c->host;
    assert_int_equal(c->store->ops->reader_open(c->store, NULL, &c->reader, &err), DKV_OK);
}

void cache_close(struct cache *c)
{
    if (c->reader != NULL)
        c->store->ops->reader_close(c->reader);
    c->store->ops->close(c->store);
    assert_true(c->is_inner_closed);
    free(c->options);
}

static int take_value(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct asked *asked = (struct asked *)read;

    assert_int_equal(asked->answers, 0);
    assert_int_equal(key.len, asked->get.key.len);
    assert_memory_equal(key.data, asked->get.key.data, key.len);
    asked->value_len = value.len;
    if (value.len > 0)
        memcpy(asked->value, value.data,
               value.len < sizeof(asked->value) ? value.len : sizeof(asked->value) - 1);
    return 0;
}

static void take_answer(struct dkv_op *op, int status)
{
    struct asked *asked = (struct asked *)op;

    assert_int_equal(asked->status, DKV_PENDING);
    assert_int_equal(asked->answers++, 0);
    asked->status = status;
}

void cache_ask(struct dkv_reader *reader, struct asked *asked, const char *key)
{
    *asked = (struct asked){.get = {.read = {.op = {.done = take_answer}, .emit = take_value},
                                    .key = {key, strlen(key)}},
                            .status = DKV_PENDING};
    asked->status = reader->store->ops->get(reader, &asked->get);
}

const char *cache_read(struct cache *c, const char *key)
{
    static struct asked asked;

    cache_ask(c->reader, &asked, key);
    return asked.status == DKV_OK       ? asked.value
           : asked.status == DKV_ENOENT ? "-"
                                        : status_text(asked.status);
}

bool cache_has(struct cache *c, const char *key)
{
    unsigned gets = c->inner->gets;

    (void)cache_read(c, key);
    return c->inner->gets == gets;
}

struct dkv_mutation cache_change(const char *key, const char *value)
{
    return (struct dkv_mutation){.kind = value == NULL ? DKV_DELETE : DKV_PUT,
                                 .key = {key, strlen(key)},
                                 .value = {value, value == NULL ? 0 : strlen(value)}};
}

int cache_apply(struct cache *c, uint64_t index, const struct dkv_mutation *mutations, size_t count)
{
    struct dkv_apply apply = {.index = index, .mutations = mutations, .count = count};

    return c->store->ops->apply(c->store, &apply);
}

int cache_put(struct cache *c, const char *key, const char *value)
{
    struct dkv_mutation change = cache_change(key, value);

    return cache_apply(c, ++c->index, &change, 1);
}

struct wanted {
    const char *name;
    uint64_t value;
    unsigned count;
};

static void take_stat(void *ctx, const char *name, uint64_t value)
{
    struct wanted *wanted = ctx;

    if (strcmp(name, wanted->name) == 0) {
        wanted->value = value;
        wanted->count++;
    }
}

uint64_t cache_stat(struct cache *c, const char *name)
{
    struct wanted wanted = {.name = name};

    c->store->ops->stats(c->store, take_stat, &wanted);
    assert_int_equal(wanted.count, 1);
    return wanted.value;
}
