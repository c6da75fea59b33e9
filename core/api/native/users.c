/* /access/users, /access/roles, /access/auth and /access/login. */
#include <stdlib.h>
#include <string.h>

#include "access/timestamp.h"
#include "api/native/writers.h"
#include "api/rest/body.h"
#include "api/rest/fields.h"
#include "api/rest/json_bytes.h"
#include "api/rest/log.h"
#include "api/rest/routes.h"
#include "base/mem.h"
#include "base/slice.h"
#include "base/text.h"
#include "service/auth/users.h"

enum { PARTS_MAX = 3, BODY_VALUES_MAX = 32 };

struct asked {
    char *parts[PARTS_MAX]; /* of the path, decoded */
    size_t count;
    struct fields body;
    struct buf range_end;
    int (*show)(struct call *call, struct buf *text);
    struct service_password login;
    struct service_edit change;
};

/* --- the request; each function that returns false has answered --- */

static void state_fini(void *state)
{
    struct asked *a = state;

    for (size_t i = 0; i < a->count; i++)
        free(a->parts[i]);
    json_decref(a->body.object);
    buf_fini(&a->range_end);
    explicit_bzero(a, sizeof(*a));
}

static bool is_read(const struct call *call)
{
    return call->request->method == HTTP_GET || call->request->method == HTTP_HEAD;
}

static bool split_path(struct asked *a, struct dkv_slice rest)
{
    while (rest.len > 0 && a->count < PARTS_MAX) {
        const char *at = (const char *)rest.data + 1, *slash = memchr(at, '/', rest.len - 1);
        size_t len = slash == NULL ? rest.len - 1 : (size_t)(slash - at), decoded = 0;
        char *part = xcalloc(len + 1, 1);

        a->parts[a->count++] = part;
        if (len == 0 || http_decode((struct dkv_slice){at, len}, part, &decoded) != DKV_OK ||
            strlen(part) != decoded)
            return false;
        rest = (struct dkv_slice){at + len, rest.len - 1 - len};
    }
    return rest.len == 0;
}

static void refuse_path(struct call *call)
{
    reply_problem(call, &problem_no_route,
                  "there is nothing at this path; percent-encode names, also their slashes "
                  "(docs/reference/routes.md)");
}

static struct asked *begin(struct call *call, struct dkv_slice rest)
{
    static const char *const of_read[] = {"consistency", NULL};
    struct asked *a = call_new_state(call, sizeof(*a), state_fini);

    a->body.call = call;
    if (!split_path(a, rest))
        refuse_path(call);
    else if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "users and roles have no ETag; If-Match and If-None-Match are for /kv/KEY");
    else if (call_check_query(call, is_read(call) ? of_read : call_no_parameters))
        return a;
    return NULL;
}

static bool load_body(struct asked *a, const char *const *names, const char *example)
{
    json_t *object = fields_load(a->body.call, BODY_VALUES_MAX, example);

    if (object == NULL)
        return false;
    a->body.object = object;
    return fields_check(&a->body, names);
}

static bool take_text(struct asked *a, const char *name, const char **text_out)
{
    struct dkv_slice text = {0};

    if (!fields_take_text(&a->body, name, &text))
        return false;
    if (text.data == NULL)
        return fields_refuse(&a->body, name, &problem_bad_body, "it is missing");
    if (strlen(text.data) != text.len)
        return fields_refuse(&a->body, name, &problem_bad_body, "it has a zero byte");
    *text_out = text.data;
    return true;
}

static bool take_new_password(struct asked *a)
{
    if (json_is_string(json_object_get(a->body.object, "password")) &&
        json_string_length(json_object_get(a->body.object, "password")) == 0)
        return fields_refuse(&a->body, "password", &problem_bad_body, "it is empty");
    return take_text(a, "password", &a->change.password);
}

/* --- showing --- */

static void add_optional(struct buf *to, const char *name, const char *text)
{
    if (text == NULL)
        return;
    buf_addf(to, ",\"%s\":", name);
    text_add_json_string(to, text, strlen(text));
}

static void add_user(struct buf *to, const struct access_user *user)
{
    char expires[ACCESS_TIME_SIZE];

    buf_add_text(to, "{\"name\":");
    json_bytes_add_key(to, slice_of(user->name));
    if (user->token.max_writes != 0)
        buf_addf(to, ",\"max_writes\":%u", user->token.max_writes);
    if (user->token.expires_s != 0) {
        access_time_format(user->token.expires_s, expires);
        add_optional(to, "expires", expires);
    }
    add_optional(to, "maker", user->token.maker);
    buf_addf(to, ",\"has_password\":%s,\"roles\":[", user->salt != NULL ? "true" : "false");
    for (size_t i = 0; i < user->roles_count; i++) {
        json_bytes_separate(to);
        json_bytes_add_key(to, slice_of(user->roles[i]->name));
    }
    buf_add_text(to, "]}");
}

static void add_permission(struct buf *to, const struct access_permission *permission)
{
    struct dkv_slice prefix;

    buf_addf(to, "{\"type\":\"%s\",", access_type_text(permission->type));
    if (access_permission_get_prefix(permission, &prefix)) {
        json_bytes_add(to, "prefix", prefix);
    } else {
        json_bytes_add(to, "key", permission->key);
        if (permission->end.len > 0) {
            buf_add_text(to, ",");
            json_bytes_add(to, "range_end", permission->end);
        }
    }
    buf_add_text(to, "}");
}

static void add_role(struct buf *to, const struct access_role *role)
{
    buf_add_text(to, "{\"name\":");
    json_bytes_add_key(to, slice_of(role->name));
    buf_add_text(to, ",\"permissions\":[");
    for (size_t i = 0; i < role->permissions_count; i++) {
        json_bytes_separate(to);
        add_permission(to, &role->permissions[i]);
    }
    buf_add_text(to, "]}");
}

static int show_users(struct call *call, struct buf *text)
{
    int status = service_admit(&call->op, NEEDS_ADMIN_OF_ALL);
    const struct access_users *all = service_users(call->op.service);

    buf_add_text(text, "{\"users\":[");
    for (size_t i = 0; status == DKV_OK && i < all->users_count; i++) {
        json_bytes_separate(text);
        add_user(text, &all->users[i]);
    }
    buf_add_text(text, "]}");
    return status;
}

static int show_roles(struct call *call, struct buf *text)
{
    int status = service_admit(&call->op, NEEDS_ADMIN_OF_ALL);
    const struct access_users *all = service_users(call->op.service);

    buf_add_text(text, "{\"roles\":[");
    for (size_t i = 0; status == DKV_OK && i < all->roles_count; i++) {
        json_bytes_separate(text);
        add_role(text, &all->roles[i]);
    }
    buf_add_text(text, "]}");
    return status;
}

static int show_user(struct call *call, struct buf *text)
{
    const struct asked *a = call->state;
    const struct access_user *user;
    int status = service_find_user(&call->op, a->parts[0], &user);

    if (status == DKV_OK)
        add_user(text, user);
    return status;
}

static int show_role(struct call *call, struct buf *text)
{
    const struct asked *a = call->state;
    const struct access_role *role;
    int status = service_find_role(&call->op, a->parts[0], &role);

    if (status == DKV_OK)
        add_role(text, role);
    return status;
}

static int show_auth(struct call *call, struct buf *text)
{
    buf_addf(text, "{\"enabled\":%s,\"required\":%s}",
             service_users(call->op.service)->is_enabled ? "true" : "false",
             service_requires_tokens(call->op.service) ? "true" : "false");
    return DKV_OK;
}

static void on_readable(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct asked *a = call->state;
    struct buf text = {0};

    if (call_succeeded(call, status == DKV_OK ? a->show(call, &text) : status)) {
        buf_add_text(&text, "\n");
        reply_text(call, 200, "application/json", text.data, text.len);
    }
    buf_fini(&text);
}

static void show(struct call *call, int (*what)(struct call *call, struct buf *text))
{
    struct asked *a = call->state;
    enum service_consistency consistency;

    a->show = what;
    if (call_take_consistency(call, &consistency))
        service_await_readable(&call->op, consistency, on_readable);
}

/* --- changing --- */

static void on_edited(struct service_op *op, int status)
{
    const struct asked *a = call_of(op)->state;

    if (a->change.why.status == DKV_EPERM)
        reply_problem(call_of(op), &problem_right, "%s", a->change.why.text);
    else if (call_succeeded(call_of(op), status))
        reply_empty(call_of(op), 204, 0);
}

static void edit(struct asked *a, enum access_edit_kind kind)
{
    a->change.edit.kind = kind;
    service_edit_users(&a->body.call->op, &a->change, on_edited);
}

static void post_user(struct call *call, struct asked *a)
{
    static const char *const names[] = {"name", "password", "max_writes", NULL};

    if (!call_check_method(call, "GET, HEAD, POST") ||
        !load_body(a, names, "{\"name\":\"app\",\"password\":\"PASSWORD\"}") ||
        !take_text(a, "name", &a->change.edit.user) ||
        !writers_take_limit(&a->body, &a->change.edit.max_writes))
        return;
    if (body_get(a->body.object, "password") == NULL || take_new_password(a))
        edit(a, ACCESS_USER_ADD);
}

static void put_password(struct call *call, struct asked *a)
{
    static const char *const names[] = {"password", NULL};

    if (call_check_method(call, "PUT") && load_body(a, names, "{\"password\":\"PASSWORD\"}") &&
        take_new_password(a))
        edit(a, ACCESS_USER_PASSWORD);
}

static void change_limit(struct call *call, struct asked *a)
{
    if (writers_read_limit(call, &a->change.edit.max_writes))
        edit(a, ACCESS_USER_LIMIT);
}

static void change_roles(struct call *call, struct asked *a)
{
    a->change.edit.role = a->parts[2];
    if (call->request->method == HTTP_PUT)
        edit(a, ACCESS_USER_GRANT);
    else if (call_check_method(call, "PUT, DELETE"))
        edit(a, ACCESS_USER_REVOKE);
}

void route_users(struct call *call, struct dkv_slice rest)
{
    struct asked *a = begin(call, rest);

    if (a == NULL)
        return;
    a->change.edit.user = a->parts[0];
    if (a->count <= 1 && is_read(call))
        show(call, a->count == 0 ? show_users : show_user);
    else if (a->count == 0)
        post_user(call, a);
    else if (a->count == 2 && strcmp(a->parts[1], "password") == 0)
        put_password(call, a);
    else if (a->count == 2 && strcmp(a->parts[1], "limit") == 0)
        change_limit(call, a);
    else if (a->count == 3 && strcmp(a->parts[1], "roles") == 0)
        change_roles(call, a);
    else if (a->count > 1)
        refuse_path(call);
    else if (call_check_method(call, "GET, HEAD, DELETE"))
        edit(a, ACCESS_USER_DELETE);
}

static void post_role(struct call *call, struct asked *a)
{
    static const char *const names[] = {"name", NULL};

    if (call_check_method(call, "GET, HEAD, POST") && load_body(a, names, "{\"name\":\"app\"}") &&
        take_text(a, "name", &a->change.edit.role))
        edit(a, ACCESS_ROLE_ADD);
}

/* An empty prefix is more often an unset variable than a wish. */
static bool check_all(struct asked *a, enum access_edit_kind kind, struct dkv_slice prefix)
{
    bool is_empty = prefix.data != NULL && prefix.len == 0, is_all = false;

    if (!fields_take_bool(&a->body, "all", &is_all))
        return false;
    if (is_empty && !is_all && kind == ACCESS_ROLE_GRANT)
        return fields_refuse(&a->body, "prefix", &problem_bad_body,
                             "it is empty; to grant every key, add \"all\":true");
    return is_empty || !is_all ||
           fields_refuse(&a->body, "all", &problem_bad_body, "it goes only with an empty prefix");
}

static bool take_keys(struct asked *a, enum access_edit_kind kind,
                      struct access_permission *permission)
{
    struct dkv_slice prefix = {0};

    if (!fields_take_bytes(&a->body, "key", "key_b64", &permission->key) ||
        !fields_take_bytes(&a->body, "range_end", "range_end_b64", &permission->end) ||
        !fields_take_bytes(&a->body, "prefix", "prefix_b64", &prefix))
        return false;
    if ((prefix.data == NULL) == (permission->key.data == NULL) ||
        (prefix.data != NULL && permission->end.data != NULL))
        return fields_refuse(&a->body, "key", &problem_bad_body,
                             "give a prefix, a key, or a key and a range_end");
    if (prefix.data != NULL)
        access_permission_set_prefix(permission, prefix, &a->range_end);
    return check_all(a, kind, prefix);
}

static void post_permission(struct call *call, struct asked *a, enum access_edit_kind kind)
{
    static const char *const names[] = {"type",       "key",           "key_b64",
                                        "range_end",  "range_end_b64", "prefix",
                                        "prefix_b64", "all",           NULL};
    struct access_permission *permission = &a->change.edit.permission;

    if (!call_check_method(call, "POST") ||
        !load_body(a, names, "{\"type\":\"read\",\"prefix\":\"app/\"}") ||
        !take_keys(a, kind, permission))
        return;
    permission->type = access_type_parse(json_string_value(body_get(a->body.object, "type")));
    if (kind == ACCESS_ROLE_GRANT && permission->type == ACCESS_TYPES)
        (void)fields_refuse(&a->body, "type", &problem_bad_body, "write read, write or readwrite");
    else
        edit(a, kind);
}

void route_roles(struct call *call, struct dkv_slice rest)
{
    struct asked *a = begin(call, rest);

    if (a == NULL)
        return;
    a->change.edit.role = a->parts[0];
    if (a->count <= 1 && is_read(call))
        show(call, a->count == 0 ? show_roles : show_role);
    else if (a->count == 0)
        post_role(call, a);
    else if (a->count == 2 && strcmp(a->parts[1], "grant") == 0)
        post_permission(call, a, ACCESS_ROLE_GRANT);
    else if (a->count == 2 && strcmp(a->parts[1], "revoke") == 0)
        post_permission(call, a, ACCESS_ROLE_REVOKE);
    else if (a->count > 1)
        refuse_path(call);
    else if (call_check_method(call, "GET, HEAD, DELETE"))
        edit(a, ACCESS_ROLE_DELETE);
}

static void put_auth(struct call *call, struct asked *a)
{
    static const char *const names[] = {"enabled", NULL};
    const json_t *enabled;

    if (!call_check_method(call, "GET, HEAD, PUT") || !load_body(a, names, "{\"enabled\":true}"))
        return;
    enabled = body_get(a->body.object, "enabled");
    if (json_is_boolean(enabled))
        edit(a, json_is_true(enabled) ? ACCESS_ENABLE : ACCESS_DISABLE);
    else
        (void)fields_refuse(&a->body, "enabled", &problem_bad_body, "write true or false");
}

void route_auth(struct call *call, struct dkv_slice rest)
{
    struct asked *a = begin(call, rest);

    if (a != NULL && is_read(call))
        show(call, show_auth);
    else if (a != NULL)
        put_auth(call, a);
}

/* --- logging in --- */

static void on_logged_in(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct asked *a = call->state;

    if (!call_succeeded(call, status))
        return;
    call_log_login(call, a->login.secret);
    reply_json(call, json_pack("{s:s}", "token", a->login.secret));
}

void route_login(struct call *call, struct dkv_slice rest)
{
    static const char *const names[] = {"name", "password", NULL};
    struct asked *a = begin(call, rest);

    if (a != NULL && call_check_method(call, "POST") &&
        load_body(a, names, "{\"name\":\"app\",\"password\":\"PASSWORD\"}") &&
        take_text(a, "name", &a->login.user) && take_text(a, "password", &a->login.password))
        service_login(&call->op, &a->login, on_logged_in);
}
