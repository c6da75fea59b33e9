#include "cli/import/variables.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/mem.h"

struct env_variable {
    struct kv_table_link link;
    uint32_t name_len, value_len;
    bool is_used;
    char text[]; /* the name, and then the value */
};

static struct dkv_slice name_of(const struct kv_table_link *link)
{
    const struct env_variable *variable = container_of(link, const struct env_variable, link);

    return (struct dkv_slice){variable->text, variable->name_len};
}

static void release(struct kv_table_link *link)
{
    free(container_of(link, struct env_variable, link));
}

void env_variables_init(struct env_variables *variables)
{
    const uint64_t hash_key[2] = {clock_now_us(), (uintptr_t)variables};

    variables->unindexed = (struct buf){0};
    kv_table_init(&variables->table, hash_key, name_of);
}

void env_variables_fini(struct env_variables *variables)
{
    kv_table_clear(&variables->table, release);
    kv_table_fini(&variables->table);
    buf_fini(&variables->unindexed);
}

void env_variables_set(struct env_variables *variables, struct dkv_slice name,
                       struct dkv_slice value)
{
    const uint32_t lens[2] = {(uint32_t)name.len, (uint32_t)value.len};

    buf_add(&variables->unindexed, lens, sizeof(lens));
    buf_add(&variables->unindexed, name.data, name.len);
    buf_add(&variables->unindexed, value.data, value.len);
}

static void add_to_table(struct env_variables *variables, struct dkv_slice name,
                         struct dkv_slice value)
{
    struct env_variable *variable = xcalloc(1, sizeof(*variable) + name.len + value.len);
    uint64_t hash = kv_table_hash(&variables->table, name);
    struct kv_table_link *old = kv_table_find(&variables->table, hash, name);

    if (old != NULL) {
        kv_table_remove(&variables->table, old);
        release(old);
    }
    variable->name_len = (uint32_t)name.len;
    variable->value_len = (uint32_t)value.len;
    memcpy(variable->text, name.data, name.len);
    memcpy(variable->text + name.len, value.data, value.len);
    kv_table_add(&variables->table, hash, &variable->link);
}

static void update_table(struct env_variables *variables)
{
    const struct buf *rows = &variables->unindexed;
    uint32_t lens[2];

    for (size_t at = 0; at < rows->len; at += (size_t)lens[0] + lens[1]) {
        memcpy(lens, rows->data + at, sizeof(lens));
        at += sizeof(lens);
        add_to_table(variables, (struct dkv_slice){rows->data + at, lens[0]},
                     (struct dkv_slice){rows->data + at + lens[0], lens[1]});
    }
    buf_reset(&variables->unindexed);
}

bool env_variables_use(struct env_variables *variables, struct dkv_slice name,
                       struct dkv_slice *value_out, bool *is_first_use_out)
{
    struct kv_table_link *link;
    struct env_variable *variable;

    update_table(variables);
    link = kv_table_find(&variables->table, kv_table_hash(&variables->table, name), name);
    if (link == NULL)
        return false;
    variable = container_of(link, struct env_variable, link);
    *value_out = (struct dkv_slice){variable->text + variable->name_len, variable->value_len};
    *is_first_use_out = !variable->is_used;
    variable->is_used = true;
    return true;
}
