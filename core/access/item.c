#include "access/item.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "access/table_json.h"
#include "base/buf_text.h"
#include "base/error.h"
#include "base/text.h"

struct access_item *access_item_new(enum access_kind kind, const char *name, json_t *json,
                                    struct dkv_slice text)
{
    size_t name_size = strlen(name) + 1;
    struct access_item *item = xcalloc(1, sizeof(*item) + name_size + text.len);
    char *bytes = (char *)(item + 1);

    atomic_init(&item->refs, 1);
    item->kind = kind;
    item->json = json;
    item->name = memcpy(bytes, name, name_size);
    if (text.len > 0)
        item->text = (struct dkv_slice){memcpy(bytes + name_size, text.data, text.len), text.len};
    return item;
}

struct access_item *access_item_ref(struct access_item *item)
{
    atomic_fetch_add_explicit(&item->refs, 1, memory_order_relaxed);
    return item;
}

void access_item_unref(struct access_item *item)
{
    if (atomic_fetch_sub_explicit(&item->refs, 1, memory_order_acq_rel) != 1)
        return;
    if (item->kind == ACCESS_ROLES)
        access_role_fini(&item->role);
    for (size_t i = 0; i < item->owned.count; i++)
        free(item->owned.at[i]);
    free((void *)item->owned.at);
    json_decref(item->json);
    free(item);
}

/* --- reading --- */

static void *own(struct access_item *item, void *memory)
{
    ARRAY_PUSH(&item->owned, memory);
    return memory;
}

/* Takes the bytes, and puts a zero byte behind them. */
static struct dkv_slice keep(struct access_item *item, struct buf *bytes)
{
    size_t len = bytes->len;

    return (struct dkv_slice){own(item, xrealloc(buf_to_text(bytes), len + 1)), len};
}

static bool read_bytes(struct access_item *item, const json_t *text, struct dkv_slice *bytes_out)
{
    struct buf bytes = {0};
    bool is_good = json_is_string(text) &&
                   text_decode_base64(&bytes, json_string_value(text), json_string_length(text));

    *bytes_out = keep(item, &bytes);
    return is_good;
}

static bool read_role(struct access_item *item)
{
    struct access_role *role = &item->role;

    role->name = item->name;
    role->permissions_count = json_array_size(item->json);
    role->permissions = xcalloc(role->permissions_count + 1, sizeof(role->permissions[0]));
    for (size_t i = 0; i < role->permissions_count; i++) {
        struct access_permission *permission = &role->permissions[i];
        const json_t *json = json_array_get(item->json, i);

        permission->type = access_type_parse(json_string_value(json_object_get(json, "type")));
        if (!read_bytes(item, json_object_get(json, "key"), &permission->key) ||
            !read_bytes(item, json_object_get(json, "end"), &permission->end) ||
            !access_permission_is_valid(permission))
            return false;
    }
    access_role_index(role);
    return json_is_array(item->json) && access_user_name_is_valid(item->name);
}

static bool read_role_names(struct access_item *item, const json_t *names)
{
    size_t count = json_array_size(names);

    item->role_names = own(item, xcalloc(count + 1, sizeof(item->role_names[0])));
    for (size_t i = 0; i < count; i++) {
        item->role_names[i] = json_string_value(json_array_get(names, i));
        if (item->role_names[i] == NULL)
            return false;
    }
    qsort((void *)item->role_names, count, sizeof(item->role_names[0]), access_compare_names);
    item->user.roles_count = count;
    return json_is_array(names);
}

static bool read_user(struct access_item *item)
{
    struct access_user *user = &item->user;
    const json_t *json = item->json;
    struct buf owner = {0};
    struct dkv_error err = {0};

    buf_addf(&owner, ACCESS_USER_PREFIX "%s", item->name);
    user->name = item->name;
    user->token.name = keep(item, &owner).data;
    access_maker_read(json, &user->token);
    user->salt = json_string_value(json_object_get(json, "salt"));
    user->is_certificate_only = json_is_true(json_object_get(json, "no_password"));
    if (user->salt != NULL &&
        (!access_salt_is_valid(user->salt) ||
         !access_hash_read(json_string_value(json_object_get(json, "hash")), &user->token.hash)))
        return false;
    return read_role_names(item, json_object_get(json, "roles")) &&
           access_user_name_is_valid(item->name) &&
           access_limit_read(json, &user->token.max_writes, &err) == DKV_OK;
}

static int read_token(struct access_item *item, struct dkv_error *err)
{
    size_t count = json_array_size(json_object_get(item->json, "rules"));
    struct access_rule *rules = own(item, xcalloc(count + 1, sizeof(*rules)));

    return access_token_read(item->json, rules, &item->token, err);
}

int access_item_read(struct access_item *item, size_t number, struct dkv_error *err)
{
    if (item->kind == ACCESS_TOKENS)
        return read_token(item, err);
    if (item->kind == ACCESS_USERS ? read_user(item) : read_role(item))
        return DKV_OK;
    return dkv_error_set(err, DKV_EINVAL, "%s %zu is malformed",
                         item->kind == ACCESS_USERS ? "user" : "role", number);
}
