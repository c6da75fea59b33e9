#include "access/users.h"

#include <stdlib.h>
#include <string.h>

#include "access/document.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/text.h"

_Static_assert(offsetof(struct access_user, name) == 0 && offsetof(struct access_role, name) == 0,
               "access_compare_names takes both");

static const struct access_role root_role = {.name = ACCESS_ROOT};

int access_compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const struct access_user *access_users_find(const struct access_users *all, const char *name)
{
    if (all->users_count == 0)
        return NULL;
    return bsearch(&name, all->users, all->users_count, sizeof(all->users[0]),
                   access_compare_names);
}

const struct access_role *access_users_find_role(const struct access_users *all, const char *name)
{
    if (all->roles_count == 0)
        return NULL;
    return bsearch(&name, all->roles, all->roles_count, sizeof(all->roles[0]),
                   access_compare_names);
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

/* --- linking users to their roles --- */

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

static size_t count_grants(const struct access_list *users)
{
    size_t count = 0;

    for (size_t i = 0; i < users->items.count; i++)
        count += users->items.at[i]->user.roles_count;
    return count;
}

static bool link_user(struct access_users *all, const struct access_item *item,
                      const struct access_role **roles)
{
    struct access_user *user = &all->users[all->users_count++];

    *user = item->user;
    user->token.user = user;
    user->roles = roles;
    user->roles_count = 0;
    for (size_t i = 0; i < item->user.roles_count; i++) {
        if (!give_role(all, user, item->role_names[i]))
            return false;
    }
    return true;
}

int access_users_link(const struct access_document *document, struct access_users *all,
                      struct dkv_error *err)
{
    const struct access_list *users = &document->lists[ACCESS_USERS];
    const struct access_list *roles = &document->lists[ACCESS_ROLES];
    const json_t *auth = json_object_get(document->frame, "auth");
    size_t granted = 0;

    all->is_enabled = json_is_true(json_object_get(auth, "enabled"));
    all->changes = (uint64_t)json_integer_value(json_object_get(auth, "changes"));
    all->users = xreallocarray(NULL, users->items.count + 1, sizeof(all->users[0]));
    all->roles = xreallocarray(NULL, roles->items.count + 1, sizeof(all->roles[0]));
    all->grants = xreallocarray(NULL, count_grants(users) + 1, sizeof(const struct access_role *));
    for (size_t i = 0; i < roles->items.count; i++)
        all->roles[all->roles_count++] = roles->by_name[i].item->role;
    for (size_t i = 0; i < users->items.count; i++) {
        const struct access_place *place = &users->by_name[i];

        if (!link_user(all, place->item, all->grants + granted))
            return dkv_error_set(err, DKV_EINVAL, "user %u is malformed", place->position + 1);
        granted += place->item->user.roles_count;
    }
    return DKV_OK;
}

void access_users_fini(struct access_users *all)
{
    free(all->users);
    free(all->roles);
    free((void *)all->grants);
}
