#include "access/role.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

static const char *const type_texts[ACCESS_TYPES] = {"read", "write", "readwrite"};

const char *access_type_text(enum access_type type)
{
    dkv_assert(type < ACCESS_TYPES);
    return type_texts[type];
}

enum access_type access_type_parse(const char *text)
{
    for (unsigned i = 0; text != NULL && i < ACCESS_TYPES; i++) {
        if (strcmp(text, type_texts[i]) == 0)
            return (enum access_type)i;
    }
    return ACCESS_TYPES;
}

static bool is_unbounded(struct dkv_slice end)
{
    return end.len == 1 && *(const uint8_t *)end.data == 0;
}

bool access_permission_is_valid(const struct access_permission *permission)
{
    return permission->type < ACCESS_TYPES && permission->key.len > 0 &&
           (permission->end.len == 0 || is_unbounded(permission->end) ||
            kv_key_compare(permission->key, permission->end) < 0);
}

void access_permission_set_prefix(struct access_permission *permission, struct dkv_slice prefix,
                                  struct buf *room)
{
    const struct dkv_slice zero = {"", 1};
    size_t len = prefix.len;

    permission->key = prefix.len > 0 ? prefix : zero;
    permission->end = zero;
    while (len > 0 && ((const uint8_t *)prefix.data)[len - 1] == UINT8_MAX)
        len--;
    if (len == 0)
        return;
    buf_add(room, prefix.data, len);
    room->data[len - 1]++;
    permission->end = (struct dkv_slice){room->data, len};
}

bool access_permission_get_prefix(const struct access_permission *permission,
                                  struct dkv_slice *prefix_out)
{
    struct access_permission same;
    struct buf room = {0};
    bool is_prefix;

    *prefix_out = permission->key;
    if (is_unbounded(permission->key))
        prefix_out->len = 0;
    access_permission_set_prefix(&same, *prefix_out, &room);
    is_prefix = kv_key_compare(same.end, permission->end) == 0;
    buf_fini(&room);
    return is_prefix;
}

bool access_permission_reaches(const struct access_permission *permission, enum access_right right,
                               struct dkv_slice prefix)
{
    if (permission->type == (right == ACCESS_WRITE ? ACCESS_TYPE_READ : ACCESS_TYPE_WRITE))
        return false;
    if (access_prefix_covers(prefix, permission->key))
        return true;
    return permission->end.len > 0 && kv_key_compare(permission->key, prefix) < 0 &&
           (is_unbounded(permission->end) || kv_key_compare(prefix, permission->end) < 0);
}

/* --- the index --- */

static int by_key(const void *a, const void *b)
{
    const struct access_permission *one = a, *other = b;
    int order = kv_key_compare(one->key, other->key);

    return order != 0 ? order : kv_key_compare(one->end, other->end);
}

static struct kv_range range_of(const struct access_permission *permission)
{
    struct kv_range range = {KV_RANGE_BETWEEN, permission->key, permission->end};

    if (is_unbounded(permission->end))
        range.end.len = 0;
    else if (permission->end.len == 0)
        range.end = (struct dkv_slice){permission->key.data, permission->key.len + 1};
    return range;
}

static void add_range(struct access_ranges *ranges, struct kv_range range)
{
    struct kv_range *last = &ranges->items[ranges->count == 0 ? 0 : ranges->count - 1];

    if (ranges->count > 0 && last->end.len == 0)
        return;
    if (ranges->count == 0 || kv_key_compare(last->end, range.key) < 0)
        ranges->items[ranges->count++] = range;
    else if (range.end.len == 0 || kv_key_compare(last->end, range.end) < 0)
        last->end = range.end;
}

void access_role_index(struct access_role *role)
{
    size_t count = role->permissions_count;

    if (count == 0)
        return;
    qsort(role->permissions, count, sizeof(role->permissions[0]), by_key);
    role->readable.items = xcalloc(count, sizeof(struct kv_range));
    role->writable.items = xcalloc(count, sizeof(struct kv_range));
    for (size_t i = 0; i < count; i++) {
        const struct access_permission *permission = &role->permissions[i];

        if (permission->type != ACCESS_TYPE_WRITE)
            add_range(&role->readable, range_of(permission));
        if (permission->type != ACCESS_TYPE_READ)
            add_range(&role->writable, range_of(permission));
    }
}

void access_role_fini(struct access_role *role)
{
    free(role->permissions);
    free(role->readable.items);
    free(role->writable.items);
}

/* --- the check --- */

/* The order of kv_key_compare.  Each request of a user searches with it, and calls of memcmp would
 * be most of the cost. */
static inline bool is_before(struct dkv_slice a, struct dkv_slice b)
{
    const uint8_t *one = a.data, *other = b.data;
    size_t len = a.len < b.len ? a.len : b.len, i = 0;

    while (len - i >= sizeof(uint64_t) && memcmp(one + i, other + i, sizeof(uint64_t)) == 0)
        i += sizeof(uint64_t);
    for (; i < len; i++) {
        if (one[i] != other[i])
            return one[i] < other[i];
    }
    return a.len < b.len;
}

static const struct kv_range *search(const struct access_ranges *ranges, struct dkv_slice key)
{
    const struct kv_range *at = ranges->items;

    for (size_t count = ranges->count; count > 1; count -= count / 2) {
        if (!is_before(key, at[count / 2].key))
            at += count / 2;
    }
    if (ranges->count == 0 || is_before(key, at->key))
        return NULL;
    return at->end.len == 0 || is_before(key, at->end) ? at : NULL;
}

bool access_roles_allow(const struct access_role *const *roles, size_t count,
                        enum access_right right, const struct kv_range *range)
{
    /* No user's key begins with a zero byte, so this is the least one. */
    const struct dkv_slice least = {"\1", 1};
    struct dkv_slice at = is_before(range->key, least) ? least : range->key;

    if (right != ACCESS_READ && right != ACCESS_WRITE && right != ACCESS_LIST)
        return false;
    /* One role may go on where another ends. */
    do {
        const struct kv_range *allowed = NULL;

        for (size_t i = 0; i < count && allowed == NULL; i++)
            allowed = search(right == ACCESS_WRITE ? &roles[i]->writable : &roles[i]->readable, at);
        if (allowed == NULL)
            return false;
        at = allowed->end;
    } while (range->kind != KV_RANGE_KEY && at.len != 0 && kv_range_contains(range, at));
    return true;
}
