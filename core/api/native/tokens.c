/* /access/tokens: an admin makes, changes, looks at and takes back tokens (core/access).
 *
 * All tokens are one document under one key.  A change is made of what this node has once it is as far as the
 * cluster, and written only if nobody else has written meanwhile; else it is made again.  The answer waits until
 * this node knows the change, so that a token is valid where it was made as soon as it is shown. */
#include "api/rest/routes.h"

#include <stdlib.h>
#include <string.h>

#include "access/change.h"
#include "access/guard.h"
#include "api/rest/body.h"
#include "api/rest/reply.h"
#include "base/clock.h"
#include "base/mem.h"
#include "base/name.h"
#include "service/keys.h"

enum { TRIES_MAX = 20 };

struct change {
    char name[ACCESS_NAME_MAX + 1];
    struct access_wish wish; /* without a token: it is taken back */
    char secret[ACCESS_SECRET_LEN + 1];
    unsigned tries;
    bool is_new;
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

static json_t *time_text(int64_t time_s)
{
    char text[ACCESS_TIME_SIZE];

    access_time_format(time_s, text);
    return json_string(text);
}

static void add_warnings(json_t *object, const struct access_token *token)
{
    json_t *warnings = json_array();

    for (size_t i = 0; i < token->rules_count; i++) {
        const char *why = access_token_typo(token, i).why;

        if (why != NULL)
            json_array_append_new(warnings, json_sprintf("rules[%zu] %s", i, why));
    }
    if (json_array_size(warnings) > 0)
        json_object_set(object, "warnings", warnings);
    json_decref(warnings);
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
    json_object_set_new(object, "created", time_text(token->created_s));
    json_object_set_new(object, "expires",
                        token->expires_s == 0 ? json_null() : time_text(token->expires_s));
    if (token->certificate != NULL)
        json_object_set_new(object, "certificate", json_string(token->certificate));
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
                     op->caller_expires_s == 0 ? json_null() : time_text(op->caller_expires_s));
    if (caller->user != NULL)
        add_roles(self, caller->user);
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

static const struct access_token *find(const struct call *call)
{
    const struct change *c = call->state;

    return access_table_named(service_tokens(call->op.service), c->name);
}

static void refuse_name(struct call *call)
{
    const struct change *c = call->state;

    reply_problem(call, &problem_not_found, "there is no token %s", c->name);
}

static bool may_manage_stored(struct call *call, const struct access_token *token)
{
    return call_succeeded(call, service_authorize_stored_token(&call->op, token));
}

static void show_one(struct call *call)
{
    const struct access_token *token = find(call);

    if (token == NULL)
        refuse_name(call);
    else if (may_manage_stored(call, token))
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

static void answer_change(struct call *call)
{
    const struct change *c = call->state;
    const struct access_token *token = find(call);
    json_t *body;

    /* Gone again already, or this node is behind: what was asked for has happened all the same. */
    body = token == NULL ? json_pack("{s:s}", "name", c->name) : token_json(token);
    if (c->secret[0] == '\0') {
        (c->is_new ? reply_created : reply_json)(call, body);
        return;
    }
    json_object_set_new(body, "token", json_string(c->secret));
    reply_created(call, body);
}

static void known_here(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct change *c = call->state;

    (void)status; /* The change is done, even if this node does not have it yet. */
    service_refresh_tokens(op->service);
    if (c->wish.token == NULL)
        reply_empty(call, 204, 0);
    else
        answer_change(call);
}

static void try_change(struct service_op *op, int status);

static void written(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct change *c = call->state;

    if (status != DKV_OK)
        reply_status(call, status);
    else if (service_write_result(op)->outcome == KV_OUTCOME_NONE)
        reply_status(call, DKV_EUNCERTAIN);
    else if (service_write_result(op)->outcome != KV_OUTCOME_CONDITION)
        service_barrier(op, known_here);
    else if (++c->tries < TRIES_MAX)
        service_await_readable(&call->op, SERVICE_LINEARIZABLE, try_change);
    else
        reply_problem(call, &problem_overload, "others change the tokens all the time; try again");
}

static void write_document(struct call *call, const struct buf *text)
{
    service_write_tokens(&call->op, (struct dkv_slice){text->data, text->len},
                         call->request->method == HTTP_DELETE, written);
}

/* Else it would depend on their order what a client may do. */
static bool is_certificate_free(struct call *call, const struct access_token *token)
{
    const struct access_table *table = service_tokens(call->op.service);
    const struct access_token *other =
        token->certificate == NULL ? NULL
                                   : access_table_with_certificate(table, token->certificate);

    if (other == NULL || strcmp(other->name, token->name) == 0)
        return true;
    if (service_may_manage(&call->op, other))
        reply_problem(call, &problem_bad_body,
                      "certificate: token %s is for this name already; change that one",
                      other->name);
    else
        reply_problem(
            call, &problem_bad_body,
            "certificate: another token, which you may not change, is for this name already");
    return false;
}

/* False, and answered, if the caller may not give such rules. */
static bool may_give(struct call *call, const struct access_wish *wish,
                     const struct access_token *old)
{
    struct access_rule *rules = xcalloc(ACCESS_RULES_MAX, sizeof(rules[0]));
    struct access_token token;
    struct dkv_error err = {0};
    bool may = false;

    if (access_token_read(wish->token, rules, &token, &err) != DKV_OK ||
        access_check_typos(&token, old, &err) != DKV_OK)
        reply_problem(call, &problem_bad_body, "%s", err.text);
    else
        may = call_succeeded(call, service_authorize_new_token(&call->op, &token)) &&
              is_certificate_free(call, &token);
    free(rules);
    return may;
}

static bool make_secret(struct call *call)
{
    struct change *c = call->state;
    struct access_hash hash;

    if (!access_secret_make(c->secret)) {
        reply_problem(call, &problem_storage, "the system gives no random numbers");
        return false;
    }
    access_hash_of((struct dkv_slice){c->secret, ACCESS_SECRET_LEN}, &hash);
    access_wish_set_hash(&c->wish, &hash);
    return true;
}

/* The secret of the token that is there, or a new one. */
static bool settle_secret(struct call *call, const struct access_token *old)
{
    struct change *c = call->state;
    bool has_secret = old != NULL && old->certificate == NULL;

    /* An earlier attempt may have made one. */
    explicit_bzero(c->secret, sizeof(c->secret));
    if (json_object_get(c->wish.token, "certificate") != NULL)
        return true;
    if (!c->wish.keeps_secret && !(c->wish.is_sent_back && has_secret))
        return make_secret(call);
    if (!has_secret) {
        reply_problem(call, &problem_not_found,
                      "there is no secret of a token %s to keep; leave keep_secret out", c->name);
        return false;
    }
    access_wish_set_hash(&c->wish, &old->hash);
    return true;
}

/* This node has all that was committed. */
static void try_change(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct change *c = call->state;
    const struct access_token *old;
    struct buf text = {0};

    if (!call_succeeded(call, status))
        return;
    old = find(call);
    c->is_new = old == NULL;
    if (old == NULL && c->wish.token == NULL) {
        refuse_name(call);
        return;
    }
    if ((old != NULL && !may_manage_stored(call, old)) ||
        (c->wish.token != NULL && (!may_give(call, &c->wish, old) || !settle_secret(call, old))))
        return;
    if (c->wish.token == NULL)
        access_write_without(service_tokens(call->op.service), c->name, clock_wall_s(), &text);
    else
        access_write_with(service_tokens(call->op.service), &c->wish, clock_wall_s(), &text);
    if (c->tries == 0)
        service_audit(&call->op,
                      c->wish.token == NULL ? "token.delete"
                      : old == NULL         ? "token.make"
                                            : "token.replace",
                      c->name);
    write_document(call, &text);
    buf_fini(&text);
}

/* --- what is asked --- */

static void free_change(struct call *call)
{
    struct change *c = call->state;

    if (c->wish.token != NULL)
        access_wish_fini(&c->wish);
    explicit_bzero(c->secret, sizeof(c->secret));
    free(c);
}

static bool read_put(struct call *call, struct change *c)
{
    struct dkv_error err = {0};
    json_t *body =
        body_read_shown(call->request->body, access_wish_members, access_shown_members, &err);
    bool is_good =
        body != NULL && access_wish_read(c->name, body, clock_wall_s(), &c->wish, &err) == DKV_OK;

    json_decref(body);
    if (!is_good)
        reply_problem(call, &problem_bad_body, "%s", err.text);
    return is_good;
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

void route_tokens(struct call *call, struct dkv_slice rest)
{
    static const char *const of_read[] = {"consistency", NULL}, *const of_write[] = {NULL};
    enum http_method method = call->request->method;
    bool is_read = method == HTTP_GET || method == HTTP_HEAD;
    struct change *c = xcalloc(1, sizeof(*c));

    call->state = c;
    call->cleanup = free_change;
    if (!take_name(call, rest))
        return;
    if (!is_read && (c->name[0] == '\0' || (method != HTTP_PUT && method != HTTP_DELETE)))
        reply_method_not_allowed(call, c->name[0] == '\0' ? "GET, HEAD" : "GET, HEAD, PUT, DELETE");
    else if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "tokens have no ETag; If-Match and If-None-Match are for /kv/KEY");
    else if (!call_check_query(call, is_read ? of_read : of_write))
        return;
    else if (is_read)
        show_when_readable(call);
    else if (method == HTTP_DELETE || read_put(call, c))
        service_await_readable(&call->op, SERVICE_LINEARIZABLE, try_change);
}

void route_self(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {NULL};

    (void)rest;
    if (call->request->method != HTTP_GET && call->request->method != HTTP_HEAD)
        reply_method_not_allowed(call, "GET, HEAD");
    else if (call_check_query(call, parameters))
        reply_json(call, self_json(&call->op));
}
