#include "access/users.h"

#include <stdlib.h>
#include <string.h>

#include "access/table_json.h"
#include "base/buf_text.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/text.h"

_Static_assert(offsetof(struct access_user, name) == 0 && offsetof(struct access_role, name) == 0,
               "by_name compares both");

static const struct access_role root_role = {.name = ACCESS_ROOT};

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int by_name_of_role(const void *a, const void *b)
{
    return by_name(*(const struct access_role *const *)a, *(const struct access_role *const *)b);
}

const struct access_user *access_users_find(const struct access_users *all, const char *name)
{
    if (all->users_count == 0)
        return NULL;
    return bsearch(&name, all->users, all->users_count, sizeof(all->users[0]), by_name);
}

const struct access_role *access_users_find_role(const struct access_users *all, const char *name)
{
    if (all->roles_count == 0)
        return NULL;
    return bsearch(&name, all->roles, all->roles_count, sizeof(all->roles[0]), by_name);
}

bool access_user_has_role(const struct access_user *user, const char *name)
{
    for (size_t i = 0; i < user->roles_count; i++) {
        if (strcmp(user->roles[i]->name, name) == 0)
            return true;
    }
    return false;
}

bool access_user_name_is_valid(const char *name)
{
    size_t len = strlen(name);

    return len > 0 && len <= ACCESS_USER_NAME_MAX && text_is_utf8(name, len);
}

/* --- reading the document --- */

/* Takes the bytes, and puts a zero byte behind them. */
static struct dkv_slice keep(struct access_users *all, struct buf *bytes)
{
    size_t len = bytes->len;
    char *text = xrealloc(buf_to_text(bytes), len + 1);

    all->strings[all->strings_count++] = text;
    return (struct dkv_slice){text, len};
}

static bool read_bytes(struct access_users *all, const json_t *text, struct dkv_slice *bytes_out)
{
    struct buf bytes = {0};
    bool is_good = json_is_string(text) &&
                   text_decode_base64(&bytes, json_string_value(text), json_string_length(text));

    *bytes_out = keep(all, &bytes);
    return is_good;
}

static bool read_role(struct access_users *all, const char *name, const json_t *list)
{
    struct access_role *role = &all->roles[all->roles_count++];

    role->name = name;
    role->permissions_count = json_array_size(list);
    role->permissions = xcalloc(role->permissions_count + 1, sizeof(role->permissions[0]));
    for (size_t i = 0; i < role->permissions_count; i++) {
        struct access_permission *permission = &role->permissions[i];
        const json_t *item = json_array_get(list, i);

        permission->type = access_type_parse(json_string_value(json_object_get(item, "type")));
        if (!read_bytes(all, json_object_get(item, "key"), &permission->key) ||
            !read_bytes(all, json_object_get(item, "end"), &permission->end) ||
            !access_permission_is_valid(permission))
            return false;
    }
    access_role_index(role);
    return json_is_array(list) && access_user_name_is_valid(name);
}

static bool give_role(const struct access_users *all, struct access_user *user, const char *name)
{
    const struct access_role *role =
        strcmp(name, ACCESS_ROOT) == 0 ? &root_role : access_users_find_role(all, name);

    if (role == NULL)
        return false;
    user->roles[user->roles_count++] = role;
    if (role->readable.count > 0)
        user->token.rights |= ACCESS_READ | ACCESS_LIST;
    if (role->writable.count > 0)
        user->token.rights |= ACCESS_WRITE;
    if (role == &root_role) {
        user->token.rights = ACCESS_ALL;
        user->token.rules = access_root_rules;
        user->token.rules_count = ACCESS_ROOT_RULES;
    }
    return true;
}

static bool read_user(struct access_users *all, const char *name, const json_t *json)
{
    struct access_user *user = &all->users[all->users_count++];
    const json_t *roles = json_object_get(json, "roles");
    struct buf owner = {0};
    struct dkv_error err = {0};

    buf_addf(&owner, ACCESS_USER_PREFIX "%s", name);
    user->name = name;
    user->token.name = keep(all, &owner).data;
    user->salt = json_string_value(json_object_get(json, "salt"));
    user->is_certificate_only = json_is_true(json_object_get(json, "no_password"));
    user->roles = xcalloc(json_array_size(roles) + 1, sizeof(const struct access_role *));
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role = json_string_value(json_array_get(roles, i));

        if (role == NULL || !give_role(all, user, role))
            return false;
    }
    qsort(user->roles, user->roles_count, sizeof(const struct access_role *), by_name_of_role);
    if (user->salt != NULL &&
        (!access_salt_is_valid(user->salt) ||
         !access_hash_read(json_string_value(json_object_get(json, "hash")), &user->token.hash)))
        return false;
    return json_is_array(roles) && access_user_name_is_valid(name) &&
           access_limit_read(json, &user->token.max_writes, &err) == DKV_OK;
}

static void allocate(struct access_users *all, const json_t *users, json_t *roles)
{
    size_t strings = json_object_size(users);

    for (void *at = json_object_iter(roles); at != NULL; at = json_object_iter_next(roles, at))
        strings += 2 * json_array_size(json_object_iter_value(at));
    all->strings = xcalloc(strings + 1, sizeof(all->strings[0]));
    all->users = xcalloc(json_object_size(users) + 1, sizeof(all->users[0]));
    all->roles = xcalloc(json_object_size(roles) + 1, sizeof(all->roles[0]));
}

int access_users_read(const json_t *auth, struct access_users *all, struct dkv_error *err)
{
    json_t *users = json_object_get(auth, "users"), *roles = json_object_get(auth, "roles");

    if (auth == NULL)
        return DKV_OK;
    if (!json_is_object(users) || !json_is_object(roles))
        return dkv_error_set(err, DKV_EINVAL, "its users or roles are missing");
    all->is_enabled = json_is_true(json_object_get(auth, "enabled"));
    all->changes = (uint64_t)json_integer_value(json_object_get(auth, "changes"));
    allocate(all, users, roles);
    for (void *at = json_object_iter(roles); at != NULL; at = json_object_iter_next(roles, at)) {
        if (!read_role(all, json_object_iter_key(at), json_object_iter_value(at)))
            return dkv_error_set(err, DKV_EINVAL, "role %zu is malformed", all->roles_count);
    }
    qsort(all->roles, all->roles_count, sizeof(all->roles[0]), by_name);
    for (void *at = json_object_iter(users); at != NULL; at = json_object_iter_next(users, at)) {
        if (!read_user(all, json_object_iter_key(at), json_object_iter_value(at)))
            return dkv_error_set(err, DKV_EINVAL, "user %zu is malformed", all->users_count);
    }
    qsort(all->users, all->users_count, sizeof(all->users[0]), by_name);
    for (size_t i = 0; i < all->users_count; i++)
        all->users[i].token.user = &all->users[i];
    return DKV_OK;
}

void access_users_fini(struct access_users *all)
{
    for (size_t i = 0; i < all->users_count; i++)
        free((void *)all->users[i].roles);
    for (size_t i = 0; i < all->roles_count; i++)
        access_role_fini(&all->roles[i]);
    for (size_t i = 0; i < all->strings_count; i++)
        free(all->strings[i]);
    free(all->users);
    free(all->roles);
    free((void *)all->strings);
}
