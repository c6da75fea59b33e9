#include "cli/ctl/key_set.h"

#include <stdlib.h>
#include <string.h>

#include "cli/fields.h"
#include "kv/txn.h"

bool key_begins_with(struct dkv_slice key, struct dkv_slice prefix)
{
    return prefix.len == 0 ||
           (key.len >= prefix.len && memcmp(key.data, prefix.data, prefix.len) == 0);
}

void key_set_add(struct key_set *set, struct dkv_slice prefix, struct dkv_slice name)
{
    struct key_name added = {0};

    dkv_assert(name.len > 0);
    buf_add(&added.text, prefix.data, prefix.len);
    buf_add(&added.text, name.data, name.len);
    ARRAY_PUSH(&set->names, added);
}

static int compare_with_name(const void *key, const void *name)
{
    return kv_key_compare(*(const struct dkv_slice *)key,
                          slice_of_buf(&((const struct key_name *)name)->text));
}

static int compare_names(const void *one, const void *other)
{
    struct dkv_slice text = slice_of_buf(&((const struct key_name *)one)->text);

    return compare_with_name(&text, other);
}

void key_set_sort(struct key_set *set)
{
    struct key_name *names = set->names.at;
    uint32_t kept = 1;

    if (set->names.count == 0)
        return;
    qsort(names, set->names.count, sizeof(*names), compare_names);
    for (uint32_t i = 1; i < set->names.count; i++) {
        if (compare_names(&names[kept - 1], &names[i]) != 0)
            names[kept++] = names[i];
        else
            buf_fini(&names[i].text);
    }
    set->names.count = kept;
}

void key_set_add_all(struct key_set *set, struct dkv_slice prefix, const char *const *names)
{
    for (; *names != NULL; names++)
        key_set_add(set, prefix, slice_of(*names));
    key_set_sort(set);
}

/* The shortest name that stands for the key and is longer than `above_len`, or NULL. */
static struct key_name *find(const struct key_set *set, struct dkv_slice key, size_t above_len)
{
    struct key_name *name = NULL;

    for (size_t len = above_len + 1; name == NULL && set->names.count > 0 && len <= key.len;
         len++) {
        const struct dkv_slice part = {key.data, len};

        if (len == key.len || key_is_folder(part))
            name =
                bsearch(&part, set->names.at, set->names.count, sizeof(*name), compare_with_name);
    }
    return name;
}

bool key_set_has(const struct key_set *set, struct dkv_slice key)
{
    return find(set, key, 0) != NULL;
}

bool key_set_match(struct key_set *set, struct dkv_slice key)
{
    size_t len = 0;

    for (struct key_name *name; (name = find(set, key, len)) != NULL; len = name->text.len)
        name->has_matched = true;
    return len > 0;
}

bool key_set_has_matched(const struct key_set *set, struct dkv_slice name)
{
    const struct key_name *found = find(set, name, name.len - 1);

    dkv_assert(found != NULL);
    return found->has_matched;
}

bool key_set_has_below(const struct key_set *set, struct dkv_slice prefix)
{
    for (uint32_t i = 0; i < set->names.count; i++) {
        if (key_begins_with(slice_of_buf(&set->names.at[i].text), prefix))
            return true;
    }
    return false;
}

void key_set_fini(struct key_set *set)
{
    for (uint32_t i = 0; i < set->names.count; i++)
        buf_fini(&set->names.at[i].text);
    free(set->names.at);
    *set = (struct key_set){0};
}
