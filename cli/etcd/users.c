#include "cli/etcd/users.h"

#include <string.h>

#include "access/edit.h"
#include "base/status.h"
#include "cli/fields.h"
#include "cli/term/escape.h"
#include "cli/term/term.h"

struct reading {
    struct gateway *gateway;
    struct access_draft *draft;
    json_t *login;      /* NULL unless etcd has accepted it */
    struct buf lacking; /* the names of users without a password */
};

static int apply(struct reading *r, const struct access_edit *edit)
{
    int status = access_draft_edit(r->draft, edit);

    if (status == ACCESS_ENAME)
        return say_error(CTL_LIMIT,
                         "the name \"%.60s...\" has more than %d bytes; change it in etcd",
                         edit->user != NULL ? edit->user : edit->role, ACCESS_USER_NAME_MAX);
    if (status != DKV_OK)
        return say_error(CTL_CONDITION, "etcd's users or roles have changed meanwhile; try again");
    return CTL_OK;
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

/* etcd may hold a range several times in one role, and then gives the rights of all of them. */
static enum access_type merged_type_of(const json_t *permissions, const json_t *permission)
{
    enum access_type type = type_of(permission);

    for (size_t i = 0; i < json_array_size(permissions) && type != ACCESS_TYPES; i++) {
        const json_t *other = json_array_get(permissions, i);

        if (strcmp(field_text(other, "key"), field_text(permission, "key")) == 0 &&
            strcmp(field_text(other, "range_end"), field_text(permission, "range_end")) == 0 &&
            type_of(other) != type && type_of(other) != ACCESS_TYPES)
            return ACCESS_TYPE_READWRITE;
    }
    return type;
}

static int copy_permission(struct reading *r, const char *role, const json_t *permissions,
                           const json_t *json)
{
    struct access_edit edit = {.kind = ACCESS_ROLE_GRANT, .role = role};
    struct buf key = {0}, end = {0};
    int exit = CTL_OK;

    edit.permission.type = merged_type_of(permissions, json);
    if (!gateway_get_bytes(json, "key", &key) || !gateway_get_bytes(json, "range_end", &end))
        exit = gateway_refuse_answer(r->gateway);
    edit.permission.key = slice_of_buf(&key);
    edit.permission.end = slice_of_buf(&end);
    /* Older releases of etcd stored ranges without checking them. */
    if (exit == CTL_OK && access_permission_is_valid(&edit.permission))
        exit = apply(r, &edit);
    else if (exit == CTL_OK && strcmp(role, ACCESS_ROOT) != 0)
        say_warning("the role %s has an invalid permission, which is not copied", role);
    buf_fini(&key);
    buf_fini(&end);
    return exit;
}

static int copy_role(struct reading *r, const char *name)
{
    int exit = gateway_do(r->gateway, "/v3/auth/role/get", json_pack("{ss}", "role", name));
    const json_t *permissions = json_object_get(r->gateway->call.json, "perm");

    if (exit == CTL_OK)
        exit = apply(r, &(struct access_edit){.kind = ACCESS_ROLE_ADD, .role = name});
    for (size_t i = 0; i < json_array_size(permissions) && exit == CTL_OK; i++)
        exit = copy_permission(r, name, permissions, json_array_get(permissions, i));
    return exit;
}

static bool make_verifier(const char *password, struct access_verifier *verifier_out)
{
    char cut[ACCESS_PASSWORD_MAX + 1] = "", secret[ACCESS_SECRET_LEN + 1] = "";
    bool is_made;

    memcpy(cut, password, strnlen(password, ACCESS_PASSWORD_MAX));
    access_salt_make(verifier_out->salt);
    is_made = access_password_derive(cut, verifier_out->salt, secret);
    access_hash_of(slice_of_text(secret), &verifier_out->hash);
    explicit_bzero(cut, sizeof(cut));
    explicit_bzero(secret, sizeof(secret));
    return is_made;
}

static int copy_user(struct reading *r, const char *name)
{
    int exit = gateway_do(r->gateway, "/v3/auth/user/get", json_pack("{ss}", "name", name));
    const json_t *roles = json_object_get(r->gateway->call.json, "roles");
    struct access_edit edit = {.kind = ACCESS_USER_ADD, .user = name};
    struct access_verifier verifier;

    if (field_is(r->login, "name", name) &&
        make_verifier(field_text(r->login, "password"), &verifier)) {
        edit.verifier = &verifier;
    } else {
        buf_add_text(&r->lacking, "\n  ");
        escape_line(&r->lacking, slice_of_text(name));
    }
    if (exit == CTL_OK)
        exit = apply(r, &edit);
    edit.kind = ACCESS_USER_GRANT;
    for (size_t i = 0; i < json_array_size(roles) && exit == CTL_OK; i++) {
        edit.role = json_string_value(json_array_get(roles, i));
        exit = edit.role != NULL ? apply(r, &edit) : gateway_refuse_answer(r->gateway);
    }
    return exit;
}

/* For each name in this field of the last answer. */
static int copy_each(struct reading *r, const char *field,
                     int (*copy)(struct reading *r, const char *name))
{
    json_t *names = json_incref(json_object_get(r->gateway->call.json, field));
    int exit = call_report(&r->gateway->call);

    for (size_t i = 0; i < json_array_size(names) && exit == CTL_OK; i++) {
        const char *name = json_string_value(json_array_get(names, i));

        if (name == NULL)
            exit = gateway_refuse_answer(r->gateway);
        else if (strlen(name) != json_string_length(json_array_get(names, i)))
            exit = say_error(
                CTL_LIMIT,
                "the name of one of etcd's %s has a zero byte after \"%.60s\"; change it in etcd",
                field, name);
        else
            exit = copy(r, name);
    }
    json_decref(names);
    return exit;
}

/* etcd 3.4 has no AuthStatus. */
static int copy_revision(struct reading *r)
{
    int exit = gateway_try(r->gateway, "/v3/auth/status", json_object());
    int64_t revision;

    if (exit == CTL_OK && gateway_get_number(r->gateway->call.json, "authRevision", &revision) &&
        revision > 0)
        access_draft_set_revision(r->draft, revision);
    return r->gateway->call.status == 404 ? CTL_OK : call_report(&r->gateway->call);
}

static int copy_all(struct reading *r)
{
    int exit;

    if (gateway_try(r->gateway, "/v3/auth/role/list", json_object()) == CTL_DENIED) {
        say_warning("etcd's users and roles are not copied, and the backup does not enable "
                    "authentication, because this user lacks the role root");
        return CTL_OK;
    }
    exit = copy_each(r, "roles", copy_role);
    if (exit != CTL_OK)
        return exit;
    (void)gateway_try(r->gateway, "/v3/auth/user/list", json_object());
    exit = copy_each(r, "users", copy_user);
    if (exit == CTL_OK && r->login != NULL)
        exit = apply(r, &(struct access_edit){.kind = ACCESS_ENABLE});
    return exit == CTL_OK ? copy_revision(r) : exit;
}

int users_read_from_etcd(struct gateway *gateway, struct buf *document_out)
{
    struct reading r = {.gateway = gateway, .draft = access_draft_new(NULL)};
    int exit;

    /* etcd gives a token only while authentication is enabled; 3.4 has no AuthStatus. */
    if (gateway->client.authorization != NULL)
        r.login = json_loads(gateway->login, 0, NULL);
    exit = copy_all(&r);
    if (exit == CTL_OK)
        access_draft_write(r.draft, document_out);
    if (document_out->len > ACCESS_DOCUMENT_MAX)
        exit = say_error(CTL_LIMIT, "etcd's users and roles take %zu bytes, and dkv holds %u",
                         document_out->len, ACCESS_DOCUMENT_MAX);
    if (exit == CTL_OK && r.lacking.len > 0)
        say_warning("etcd reveals no passwords. After the restore, these users need a new password "
                    "(dkvctl user passwd NAME), unless they have certificates:%s",
                    text_of_buf(&r.lacking));
    access_draft_free(&r.draft);
    json_decref(r.login);
    buf_fini(&r.lacking);
    return exit;
}
