#include "cli/etcd/load_users.h"

#include <string.h>

#include "cli/etcd/auth.h"
#include "cli/fields.h"
#include "cli/term/term.h"

/* Takes the request. */
static int add_unless_present(struct gateway *gateway, const char *path, json_t *request)
{
    if (gateway_try(gateway, path, request) != CTL_OK &&
        strstr(field_text(gateway->call.json, "message"), "name already exists") == NULL)
        return call_report(&gateway->call);
    return CTL_OK;
}

static int write_role(struct gateway *gateway, const struct access_role *role)
{
    int exit =
        add_unless_present(gateway, "/v3/auth/role/add", json_pack("{ss}", "name", role->name));

    for (size_t i = 0; i < role->permissions_count && exit == CTL_OK; i++) {
        const struct access_permission *permission = &role->permissions[i];
        enum access_type type =
            etcd_auth_merged_type(role->permissions, role->permissions_count, permission);

        exit = gateway_do(gateway, "/v3/auth/role/grant",
                          json_pack("{ss s{si so so}}", "name", role->name, "perm", "permType",
                                    (int)type, "key", gateway_bytes(permission->key), "range_end",
                                    gateway_bytes(permission->end)));
    }
    return exit;
}

/* etcd never lets a user with the option no_password get a password later. */
static int add_user(struct gateway *gateway, const struct access_user *user)
{
    char random[ACCESS_SALT_LEN + 1] = "";
    int exit;

    if (!user->is_certificate_only)
        access_salt_make(random);
    gateway->call.has_secret_body = true;
    exit = add_unless_present(gateway, "/v3/auth/user/add",
                              json_pack("{ss ss s{sb}}", "name", user->name, "password", random,
                                        "options", "no_password", user->is_certificate_only));
    gateway->call.has_secret_body = false;
    return exit;
}

static int write_user(struct gateway *gateway, const struct access_user *user,
                      json_t *need_password)
{
    int exit = gateway_try(gateway, "/v3/auth/user/get", json_pack("{ss}", "name", user->name));

    if (exit != CTL_OK) {
        exit = add_user(gateway, user);
        if (!user->is_certificate_only)
            json_array_append_new(need_password, json_string(user->name));
    }
    for (size_t i = 0; i < user->roles_count && exit == CTL_OK; i++)
        exit = gateway_do(gateway, "/v3/auth/user/grant",
                          json_pack("{ss ss}", "user", user->name, "role", user->roles[i]->name));
    return exit;
}

/* etcd gives a token only while authentication is enabled. */
static bool must_enable(const struct gateway *gateway, const struct access_users *all)
{
    return all->is_enabled && gateway->client.authorization == NULL;
}

int load_users_check(struct gateway *gateway, const struct access_table *table)
{
    const struct access_users *all = access_table_users(table);

    if (all->users_count + all->roles_count > 0 &&
        gateway_try(gateway, "/v3/auth/role/list", json_object()) == CTL_DENIED)
        return say_error(CTL_DENIED, "permission denied; the backup has users or roles, and only a "
                                     "user with the role root can write those");
    if (!must_enable(gateway, all))
        return CTL_OK;
    return gateway_confirm(gateway,
                           "dkv required a login for these keys, and this etcd lets everyone in. "
                           "To close it first, run \"etcdctl user add root\" and \"etcdctl auth "
                           "enable\", and add --user root.");
}

int load_users(struct gateway *gateway, const struct access_table *table,
               struct loaded_users *result_out)
{
    const struct access_users *all = access_table_users(table);
    struct progress progress;
    int exit = CTL_OK;

    *result_out = (struct loaded_users){.need_password = json_array(),
                                        .tokens = json_array(),
                                        .must_enable = must_enable(gateway, all)};
    for (size_t i = 0; access_table_at(table, i) != NULL; i++)
        json_array_append_new(result_out->tokens, json_string(access_table_at(table, i)->name));
    while (result_out->roles < all->roles_count && exit == CTL_OK)
        exit = write_role(gateway, &all->roles[result_out->roles++]);
    progress_start(&progress, "Writing", "users", all->users_count);
    while (result_out->users < all->users_count && exit == CTL_OK) {
        exit = write_user(gateway, &all->users[result_out->users++], result_out->need_password);
        progress_update(&progress, result_out->users);
    }
    (void)progress_finish(&progress);
    return exit;
}
