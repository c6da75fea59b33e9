#include "kv/machine/overlay.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "kv/command.h"

static struct dkv_slice key_of(const struct kv_table_link *link)
{
    return ((const struct overlay_item *)link)->key;
}

void overlay_init(struct overlay *o, const uint64_t hash_key[2])
{
    *o = (struct overlay){0};
    kv_table_init(&o->table, hash_key, key_of);
}

void overlay_fini(struct overlay *o)
{
    kv_table_fini(&o->table);
    free(o->created.at);
    kv_arena_fini(&o->arena);
    kv_draft_close(&o->draft);
    *o = (struct overlay){0};
}

void overlay_reset(struct overlay *o)
{
    kv_table_clear(&o->table, NULL);
    o->created.count = 0;
    kv_arena_reset(&o->arena);
    kv_draft_close(&o->draft);
    o->first = o->last = NULL;
}

struct dkv_slice overlay_stored_key(struct overlay *o, struct dkv_slice key)
{
    uint8_t *at = kv_arena_alloc(&o->arena, 1 + key.len);

    at[0] = kv_key_is_own(key) ? KV_SPACE_OWN : KV_SPACE_USER;
    if (key.len > 0)
        memcpy(at + 1, key.data, key.len);
    return (struct dkv_slice){at, 1 + key.len};
}

struct overlay_item *overlay_touch(struct overlay *o, struct dkv_slice key)
{
    uint64_t hash = kv_table_hash(&o->table, key);
    struct overlay_item *item = (struct overlay_item *)kv_table_find(&o->table, hash, key);

    dkv_assert(key.len > 0);
    if (item != NULL)
        return item;
    item = kv_arena_alloc(&o->arena, sizeof(*item));
    *item = (struct overlay_item){.get = {.key = overlay_stored_key(o, key)}};
    item->key = (struct dkv_slice){(const uint8_t *)item->get.key.data + 1, key.len};
    kv_table_add(&o->table, hash, &item->link);
    *(o->last != NULL ? &o->last->next : &o->first) = item;
    o->last = item;
    return item;
}

int overlay_fill(struct overlay *o, struct overlay_item *item, struct dkv_slice stored,
                 bool is_deleted_next)
{
    int status;

    dkv_assert(item->state != OVERLAY_KNOWN);
    if (!is_deleted_next || !kv_draft_add(&o->draft, item->key, &stored))
        stored = kv_arena_copy(&o->arena, stored);
    item->stored = stored;
    status = kv_record_decode(stored, &item->record);
    item->exists = item->existed = status == DKV_OK;
    return status;
}
