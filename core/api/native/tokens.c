/* /access/tokens and /access/self: an admin creates, changes, reads and revokes tokens. */
#include "api/native/snapshot.h"
#include "api/native/stats.h"
#include "api/native/writers.h"
#include "api/rest/routes.h"

#include <string.h>

#include "access/guard.h"
#include "api/rest/body.h"
#include "api/rest/reply.h"
#include "base/clock.h"
#include "base/name.h"
#include "base/slice.h"
#include "service/auth/users.h"

struct change {
    char name[ACCESS_NAME_MAX + 1];
    struct access_wish wish;
    uint32_t max_writes;
    char secret[ACCESS_SECRET_LEN + 1];
    struct service_edit edit;
};

/* --- showing --- */

static json_t *rule_text(const struct access_rule *rule)
{
    struct buf text = {0};
    json_t *json;

    buf_addf(&text, "%s %s ", rule->allows ? "allow" : "deny", access_right_text(rule->right));
    buf_add(&text, rule->prefix.len == 0 ? "*" : rule->prefix.data,
            rule->prefix.len == 0 ? 1 : rule->prefix.len);
    json = json_stringn((const char *)text.data, text.len);
    buf_fini(&text);
    return json;
}

static void add_warnings(json_t *object, const struct access_token *token)
{
    json_t *warnings = json_array();

    for (size_t i = 0; i < token->rules_count; i++) {
        const char *why = access_rules_deny_in_vain(token->rules, token->rules_count, i)
                              ? "is outside every allow, so it protects nothing"
                              : access_token_typo(token, i).why;

        if (why != NULL)
            json_array_append_new(warnings, json_sprintf("rules[%zu] %s", i, why));
    }
    if (json_array_size(warnings) > 0)
        json_object_set(object, "warnings", warnings);
    json_decref(warnings);
}

static void add_limit(json_t *object, const struct access_token *token)
{
    if (token->max_writes != 0)
        json_object_set_new(object, "max_writes", json_integer(token->max_writes));
}

static json_t *token_json(const struct access_token *token)
{
    json_t *object = json_object(), *rules = json_array();

    for (size_t i = 0; i < token->rules_count; i++) {
        json_t *text = rule_text(&token->rules[i]);
        bool is_literal = (token->literal >> i & 1) != 0;

        json_array_append_new(rules, is_literal ? json_pack("{s:o}", "literal", text) : text);
    }
    json_object_set_new(object, "name", json_string(token->name));
    json_object_set_new(object, "rules", rules);
    json_object_set_new(object, "created", snapshot_time((uint64_t)token->created_s));
    json_object_set_new(object, "expires",
                        token->expires_s == 0 ? json_null()
                                              : snapshot_time((uint64_t)token->expires_s));
    if (token->certificate != NULL)
        json_object_set_new(object, "certificate", json_string(token->certificate));
    if (token->maker != NULL)
        json_object_set_new(object, "maker", json_string(token->maker));
    if (token->origin != NULL)
        json_object_set_new(object, "origin", json_string(token->origin));
    add_limit(object, token);
    add_warnings(object, token);
    return object;
}

static void add_rule(json_t *rules, enum access_right right, struct dkv_slice prefix)
{
    json_array_append_new(rules, rule_text(&(struct access_rule){true, right, prefix}));
}

/* Only the permissions on prefixes can be written as rules. */
static void add_roles(json_t *self, const struct access_user *user)
{
    json_t *names = json_array(), *rules = json_object_get(self, "rules");

    for (size_t i = 0; i < user->roles_count; i++) {
        json_array_append_new(names, json_string(user->roles[i]->name));
        for (size_t k = 0; k < user->roles[i]->permissions_count; k++) {
            const struct access_permission *permission = &user->roles[i]->permissions[k];
            struct dkv_slice prefix;

            if (!access_permission_get_prefix(permission, &prefix))
                continue;
            if (permission->type != ACCESS_TYPE_WRITE) {
                add_rule(rules, ACCESS_READ, prefix);
                add_rule(rules, ACCESS_LIST, prefix);
            }
            if (permission->type != ACCESS_TYPE_READ)
                add_rule(rules, ACCESS_WRITE, prefix);
        }
    }
    json_object_set_new(self, "roles", names);
}

static json_t *self_json(const struct service_op *op)
{
    const struct access_token *caller = op->caller;
    json_t *rules, *self;

    if (!service_requires_tokens(op->service))
        return json_pack("{s:s,s:n,s:[ssss],s:n}", "access", "off", "name", "rules", "allow read *",
                         "allow write *", "allow list *", "allow admin *", "expires");
    if (caller == NULL)
        return json_pack("{s:s,s:n,s:[],s:n}", "access", "token", "name", "rules", "expires");
    rules = json_array();
    for (size_t i = 0; i < caller->rules_count; i++)
        json_array_append_new(rules, rule_text(&caller->rules[i]));
    self = json_pack("{s:s,s:s,s:o,s:o}", "access", "token", "name", access_guard_name_of(caller),
                     "rules", rules, "expires",
                     op->caller_expires_s == 0 ? json_null()
                                               : snapshot_time((uint64_t)op->caller_expires_s));
    if (caller->user != NULL)
        add_roles(self, caller->user);
    add_limit(self, caller);
    return self;
}

static void show_all(struct call *call)
{
    const struct access_table *table = service_tokens(call->op.service);
    json_t *body = json_object(), *tokens = json_array();
    const struct access_token *token;

    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        if (service_may_manage(&call->op, token))
            json_array_append_new(tokens, token_json(token));
    }
    json_object_set_new(body, "tokens", tokens);
    reply_json(call, body);
}

static void show_one(struct call *call)
{
    const struct change *c = call->state;
    const struct access_token *token =
        access_table_named(service_tokens(call->op.service), c->name);

    if (token == NULL)
        reply_problem(call, &problem_not_found, "there is no token %s", c->name);
    else if (call_succeeded(call, service_authorize_stored_token(&call->op, token)))
        reply_json(call, token_json(token));
}

static void show(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct change *c = call->state;

    if (call_succeeded(call, status))
        (c->name[0] == '\0' ? show_all : show_one)(call);
}

static void show_when_readable(struct call *call)
{
    enum service_consistency consistency;

    if (call_take_consistency(call, &consistency))
        service_await_readable(&call->op, consistency, show);
}

/* --- changing --- */

static void reply_stored(struct call *call, const struct change *c)
{
    json_t *body = token_json(&c->wish.token);

    if (c->wish.has_new_secret)
        json_object_set_new(body, "token", json_string(c->secret));
    reply_json_with(call, c->wish.is_new || c->wish.has_new_secret ? 201 : 200, body);
}

static void on_edited(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct change *c = call->state;

    if (c->edit.why.status == DKV_EPERM)
        reply_problem(call, &problem_right, "%s", c->edit.why.text);
    else if (c->edit.why.status != DKV_OK)
        reply_problem(call, status == DKV_ENOENT ? &problem_not_found : &problem_bad_body, "%s",
                      c->edit.why.text);
    else if (status != DKV_OK)
        reply_status(call, status);
    else if (c->edit.edit.kind != ACCESS_TOKEN_PUT)
        reply_empty(call, 204, 0);
    else
        reply_stored(call, c);
}

static void edit(struct call *call, enum access_edit_kind kind)
{
    struct change *c = call->state;

    c->edit.edit = (struct access_edit){
        .kind = kind, .token = c->name, .wish = &c->wish, .max_writes = c->max_writes};
    service_edit_users(&call->op, &c->edit, on_edited);
}

static void put(struct call *call, struct change *c)
{
    struct dkv_error err = {0};
    struct access_hash hash;
    json_t *body;

    if (!access_secret_make(c->secret)) {
        reply_problem(call, &problem_storage, "the system gives no random numbers");
        return;
    }
    access_hash_of((struct dkv_slice){c->secret, ACCESS_SECRET_LEN}, &hash);
    body = body_read_shown(call->request->body, access_wish_members, access_shown_members, &err);
    if (body != NULL &&
        access_wish_read(c->name, body, &hash, clock_wall_s(), &c->wish, &err) == DKV_OK)
        edit(call, ACCESS_TOKEN_PUT);
    else
        reply_problem(call, &problem_bad_body, "%s", err.text);
    json_decref(body);
}

/* --- what is asked --- */

static void state_fini(void *state)
{
    struct change *c = state;

    access_wish_fini(&c->wish);
    explicit_bzero(c, sizeof(*c));
}

static bool take_name(struct call *call, struct dkv_slice rest)
{
    struct change *c = call->state;
    struct dkv_slice name;

    if (rest.len == 0)
        return true;
    name = (struct dkv_slice){(const char *)rest.data + 1, rest.len - 1};
    if (name_is_valid(name, ACCESS_NAME_MAX)) {
        memcpy(c->name, name.data, name.len);
        return true;
    }
    reply_problem(call, &problem_bad_key,
                  "a token's name has 1 to %u letters, digits, dots, dashes or underscores",
                  ACCESS_NAME_MAX);
    return false;
}

static void change_limit(struct call *call, struct change *c)
{
    if (writers_read_limit(call, &c->max_writes))
        edit(call, ACCESS_TOKEN_LIMIT);
}

void route_tokens(struct call *call, struct dkv_slice rest)
{
    static const char *const of_read[] = {"consistency", NULL}, *const of_write[] = {NULL};
    enum http_method method = call->request->method;
    bool is_read = method == HTTP_GET || method == HTTP_HEAD;
    bool is_limit = slice_strip_suffix(&rest, "/limit");
    struct change *c = call_new_state(call, sizeof(*c), state_fini);

    if (!take_name(call, rest))
        return;
    if (!is_read && !is_limit &&
        (c->name[0] == '\0' || (method != HTTP_PUT && method != HTTP_DELETE)))
        reply_method_not_allowed(call, c->name[0] == '\0' ? "GET, HEAD" : "GET, HEAD, PUT, DELETE");
    else if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "tokens have no ETag; If-Match and If-None-Match are for /kv/KEY");
    else if (!call_check_query(call, is_read ? of_read : of_write))
        return;
    else if (is_limit)
        change_limit(call, c);
    else if (is_read)
        show_when_readable(call);
    else if (method == HTTP_DELETE)
        edit(call, ACCESS_TOKEN_DELETE);
    else
        put(call, c);
}

void route_self(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (cluster_is_plain_read(call))
        reply_json(call, self_json(&call->op));
}
