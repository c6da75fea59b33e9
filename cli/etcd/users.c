#include "cli/etcd/users.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "cli/etcd/auth.h"
#include "cli/fields.h"
#include "cli/term/term.h"

struct reading {
    struct gateway *gateway;
    struct etcd_auth auth;
    json_t *login; /* NULL unless etcd has accepted it */
};

static struct dkv_slice slice_of_string(const json_t *string)
{
    return (struct dkv_slice){json_string_value(string), json_string_length(string)};
}

static enum access_type type_of(const json_t *permission)
{
    if (field_is(permission, "permType", "WRITE"))
        return ACCESS_TYPE_WRITE;
    if (field_is(permission, "permType", "READWRITE"))
        return ACCESS_TYPE_READWRITE;
    return !field_exists(permission, "permType") || field_is(permission, "permType", "READ")
               ? ACCESS_TYPE_READ
               : ACCESS_TYPES;
}

static int copy_role(struct reading *r, json_t *name)
{
    int exit = gateway_do(r->gateway, "/v3/auth/role/get", json_pack("{sO}", "role", name));
    const json_t *list = json_object_get(r->gateway->call.json, "perm");
    size_t count = json_array_size(list);
    struct access_permission *permissions = xcalloc(count + 1, sizeof(*permissions));
    struct buf *bounds = xcalloc(2 * count + 1, sizeof(*bounds));

    for (size_t i = 0; i < count && exit == CTL_OK; i++) {
        const json_t *json = json_array_get(list, i);
        struct buf *key = &bounds[2 * i], *end = key + 1;

        if (!gateway_get_bytes(json, "key", key) || !gateway_get_bytes(json, "range_end", end))
            exit = gateway_refuse_answer(r->gateway);
        permissions[i] =
            (struct access_permission){type_of(json), slice_of_buf(key), slice_of_buf(end)};
    }
    if (exit == CTL_OK)
        exit = etcd_auth_add_role(&r->auth, slice_of_string(name), permissions, count);
    for (size_t i = 0; i < 2 * count; i++)
        buf_fini(&bounds[i]);
    free(bounds);
    free(permissions);
    return exit;
}

static bool make_verifier(const char *password, struct access_verifier *verifier_out)
{
    char cut[ACCESS_PASSWORD_MAX + 1] = "", secret[ACCESS_SECRET_LEN + 1] = "";
    bool is_made;

    memcpy(cut, password, strnlen(password, ACCESS_PASSWORD_MAX));
    access_salt_make(verifier_out->salt);
    is_made = access_password_derive(cut, verifier_out->salt, secret);
    access_hash_of(slice_of(secret), &verifier_out->hash);
    explicit_bzero(cut, sizeof(cut));
    explicit_bzero(secret, sizeof(secret));
    return is_made;
}

static int copy_user(struct reading *r, json_t *name)
{
    int exit = gateway_do(r->gateway, "/v3/auth/user/get", json_pack("{sO}", "name", name));
    const json_t *roles = json_object_get(r->gateway->call.json, "roles");
    struct access_verifier verifier;
    bool is_known = json_equal(json_object_get(r->login, "name"), name) &&
                    make_verifier(field_text(r->login, "password"), &verifier);

    if (exit == CTL_OK)
        exit =
            etcd_auth_add_user(&r->auth, slice_of_string(name), is_known ? &verifier : NULL, false);
    for (size_t i = 0; i < json_array_size(roles) && exit == CTL_OK; i++) {
        if (json_is_string(json_array_get(roles, i)))
            etcd_auth_grant_role(&r->auth, slice_of_string(json_array_get(roles, i)));
        else
            exit = gateway_refuse_answer(r->gateway);
    }
    return exit;
}

/* For each name in this field of the last answer. */
static int copy_each(struct reading *r, const char *field,
                     int (*copy)(struct reading *r, json_t *name))
{
    json_t *names = json_incref(json_object_get(r->gateway->call.json, field));
    int exit = call_report(&r->gateway->call);

    for (size_t i = 0; i < json_array_size(names) && exit == CTL_OK; i++) {
        json_t *name = json_array_get(names, i);

        exit = json_is_string(name) ? copy(r, name) : gateway_refuse_answer(r->gateway);
    }
    json_decref(names);
    return exit;
}

/* etcd 3.4 has no AuthStatus. */
static int read_revision(struct gateway *gateway, int64_t *revision_out)
{
    if (gateway_try(gateway, "/v3/auth/status", json_object()) != CTL_OK ||
        !gateway_get_number(gateway->call.json, "authRevision", revision_out))
        *revision_out = 0;
    return gateway->call.status == 404 ? CTL_OK : call_report(&gateway->call);
}

static int copy_all(struct reading *r, struct buf *document_out)
{
    int64_t revision = 0;
    int exit;

    if (gateway_try(r->gateway, "/v3/auth/role/list", json_object()) == CTL_DENIED) {
        if (!r->gateway->client.args->has[FLAG_SKIP_UNSUPPORTED])
            return say_error(CTL_DENIED,
                             "this user may not read etcd's users and roles, so the backup would "
                             "not enable authentication; name a user with the role root, or add "
                             "--skip-unsupported");
        say_warning("etcd's users and roles are not copied, and the backup does not enable "
                    "authentication, because this user lacks the role root");
        return CTL_OK;
    }
    exit = copy_each(r, "roles", copy_role);
    if (exit != CTL_OK)
        return exit;
    (void)gateway_try(r->gateway, "/v3/auth/user/list", json_object());
    exit = copy_each(r, "users", copy_user);
    if (exit == CTL_OK)
        exit = read_revision(r->gateway, &revision);
    if (exit != CTL_OK)
        return exit;
    return etcd_auth_finish(&r->auth, r->login != NULL, revision,
                            "etcd's API reveals no passwords, unlike its snapshot file",
                            document_out);
}

int users_read_from_etcd(struct gateway *gateway, struct buf *document_out)
{
    struct reading r = {.gateway = gateway};
    int exit;

    etcd_auth_init(&r.auth);
    /* etcd gives a token only while authentication is enabled; 3.4 has no AuthStatus. */
    if (gateway->client.authorization != NULL)
        r.login = json_loads(gateway->login, 0, NULL);
    exit = copy_all(&r, document_out);
    etcd_auth_fini(&r.auth);
    json_decref(r.login);
    return exit;
}
