#include "api/rights.h"

#include <stdio.h>
#include <strings.h>

#include "api/reply.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/mutant.h"
#include "base/refusals.h"

static const unsigned rights_of[] = {[NEEDS_READ] = ACCESS_READ,
                                     [NEEDS_WRITE] = ACCESS_WRITE,
                                     [NEEDS_LIST] = ACCESS_LIST,
                                     [NEEDS_ADMIN] = ACCESS_ADMIN};

/* --- who --- */

/* What follows "Bearer"; empty where the header has another form.  That is looked up too, and never found. */
static struct dkv_slice secret_of(struct dkv_slice field)
{
    static const char scheme[] = "bearer ";
    const char *at = field.data;
    size_t len = sizeof(scheme) - 1;

    if (field.len < len || strncasecmp(at, scheme, len) != 0)
        return (struct dkv_slice){at, 0};
    while (len < field.len && at[len] == ' ')
        len++;
    return (struct dkv_slice){at + len, field.len - len};
}

static const struct access_token *find_caller_at(const struct api *api,
                                                 const struct http_request *request, int64_t now_s)
{
    struct dkv_slice field = http_request_field(request, HTTP_AUTHORIZATION);
    struct access_guard *guard = api->backend->guard;

    return field.data != NULL
               ? access_guard_by_secret(guard, secret_of(field), now_s)
               : access_guard_by_certificate(guard, http_request_identity(request), now_s);
}

static void find_caller(struct call *call)
{
    call->caller = find_caller_at(call->api, call->request, clock_wall_s());
    call->tokens_revision = access_guard_revision_of(call->api->backend->guard, call->caller);
}

static bool is_open(const struct api *api, enum needs needs)
{
    const struct access_guard *guard = api->backend->guard;

    return needs == NEEDS_NOTHING || ((needs != NEEDS_ADMIN || MUTANT(410)) &&
                                      needs != NEEDS_UNSAID && !access_guard_is_on(guard));
}

static bool suffices(const struct access_token *caller, enum needs needs)
{
    return caller != NULL && needs != NEEDS_UNSAID &&
           (needs == NEEDS_TOKEN || (caller->rights & rights_of[needs]) != 0);
}

/* --- refusals --- */

/* What a client has shown of itself, which it can see too. */
enum shown { SHOWN_NOTHING, SHOWN_OTHER_HEADER, SHOWN_TOKEN, SHOWN_CERTIFICATE };

static enum shown what_is_shown(const struct http_request *request)
{
    struct dkv_slice field = http_request_field(request, HTTP_AUTHORIZATION);

    if (field.data != NULL)
        return secret_of(field).len > 0 ? SHOWN_TOKEN : SHOWN_OTHER_HEADER;
    return http_request_identity(request)[0] != '\0' ? SHOWN_CERTIFICATE : SHOWN_NOTHING;
}

/* The log tells an admin more than the client gets to know. */
static void tell_unknown(const struct call *call, enum shown shown)
{
    const struct http_request *request = call->request;
    const struct access_token *expired = find_caller_at(call->api, request, 0);
    const char *identity = http_request_identity(request);
    char why[200];

    if (expired != NULL)
        snprintf(why, sizeof(why), "its token %s has expired", expired->name);
    else if (shown == SHOWN_TOKEN)
        snprintf(why, sizeof(why), "there is no such token: it is mistyped, or was taken back");
    else if (shown == SHOWN_OTHER_HEADER)
        snprintf(why, sizeof(why), "its header Authorization is not of the form: Bearer TOKEN");
    else if (shown == SHOWN_CERTIFICATE)
        snprintf(why, sizeof(why), "no token is for its certificate, which names %.100s", identity);
    else
        snprintf(why, sizeof(why), "it came without a token");
    refusals_tell(REFUSED_TOKEN, http_request_peer(request), why);
}

/* The same words for every way in which a token can be wrong. */
static void refuse_caller(struct call *call)
{
    static const char *const details[] = {
        [SHOWN_NOTHING] = "send the header Authorization: Bearer TOKEN; docs/security.md says how "
                          "to make a token",
        [SHOWN_OTHER_HEADER] = "the header Authorization is not of the form: Bearer TOKEN",
        [SHOWN_TOKEN] = "this token is not valid: it is mistyped, has expired or was taken back, "
                        "or it is the access.token_file of another node; an admin can make another "
                        "(docs/security.md)",
        [SHOWN_CERTIFICATE] = "no valid token is for the name in this certificate; an admin can "
                              "make one, or send the header Authorization: Bearer TOKEN",
    };
    enum shown shown = what_is_shown(call->request);

    if ((shown == SHOWN_TOKEN || shown == SHOWN_CERTIFICATE) &&
        access_guard_may_lack(call->api->backend->guard)) {
        reply_problem(call, &problem_no_tokens,
                      "this node has just started or is behind, and does not know all tokens; try "
                      "again, or ask another node");
        return;
    }
    tell_unknown(call, shown);
    reply_unauthorized(call, details[shown]);
}

/* Without the key, which is nobody's business. */
static void tell_forbidden(const struct call *call, enum access_right right)
{
    char why[200];

    snprintf(why, sizeof(why), "its token %s lacks the right %s", call->caller->name,
             access_right_text(right));
    refusals_tell(REFUSED_RIGHT, http_request_peer(call->request), why);
}

static void refuse_route(struct call *call, enum needs needs)
{
    if (needs == NEEDS_UNSAID) {
        reply_problem(call, &problem_right, "nobody may use this path");
        return;
    }
    tell_forbidden(call, rights_of[needs]);
    reply_problem(call, &problem_right,
                  "this token has the right %s on no key; an admin can give it a rule such as "
                  "\"allow %s PREFIX\"",
                  access_right_text(rights_of[needs]), access_right_text(rights_of[needs]));
}

static void refuse_keys(struct call *call, enum access_right right, struct dkv_slice keys,
                        const char *which)
{
    const char *text = keys.len == 0 ? "*" : keys.data;
    int len = keys.len == 0 ? 1 : (int)(keys.len < 100 ? keys.len : 100);

    tell_forbidden(call, right);
    reply_problem(call, &problem_right,
                  "this token lacks the right %s on %s%.*s; it needs a rule such as \"allow %s "
                  "%.*s\", and none that denies it",
                  access_right_text(right), which, len, text, access_right_text(right), len, text);
}

/* --- the checks --- */

bool rights_admit(struct call *call, enum needs needs)
{
    call->rights = 0;
    call->caller = NULL;
    call->tokens_revision = 0;
    call->caller_version = access_guard_refresh(call->api->backend->guard);
    call->is_free = is_open(call->api, needs);
    if (call->is_free) {
        call->rights = needs == NEEDS_NOTHING ? 0 : ACCESS_ALL & ~(unsigned)ACCESS_ADMIN;
        return true;
    }
    find_caller(call);
    if (needs == NEEDS_ADMIN_OF_ALL && call->caller != NULL)
        return MUTANT(411) || rights_on_all(call, ACCESS_ADMIN, (struct dkv_slice){"", 0});
    if (suffices(call->caller, needs)) {
        call->rights = needs == NEEDS_ADMIN ? ACCESS_ADMIN : 0;
        return true;
    }
    if (call->caller == NULL)
        refuse_caller(call);
    else
        refuse_route(call, needs);
    return false;
}

/* What the guard gave is gone once it has looked at the board again, which another request may have asked for. */
static bool has_caller(struct call *call)
{
    uint64_t version = access_guard_version(call->api->backend->guard);

    if (version != call->caller_version) {
        find_caller(call);
        call->caller_version = version;
    }
    if (call->caller == NULL)
        refuse_caller(call);
    return call->caller != NULL;
}

static bool grant(struct call *call, enum access_right right, struct dkv_slice keys)
{
    call->rights |= right;
    if (right == ACCESS_READ || right == ACCESS_LIST)
        call->seen_keys = keys;
    return true;
}

bool rights_on(struct call *call, enum access_right right, struct dkv_slice key)
{
    if (call->is_free)
        return true;
    if (!has_caller(call))
        return false;
    if (!access_rules_allow(call->caller->rules, call->caller->rules_count, right, key)) {
        refuse_keys(call, right, key, "");
        return false;
    }
    return grant(call, right, key);
}

bool rights_on_all(struct call *call, enum access_right right, struct dkv_slice prefix)
{
    if (call->is_free)
        return true;
    if (!has_caller(call))
        return false;
    if (!access_rules_allow_all(call->caller->rules, call->caller->rules_count, right, prefix)) {
        refuse_keys(call, right, prefix,
                    prefix.len == 0 ? "all keys, " : "all keys that begin with ");
        return false;
    }
    return grant(call, right, prefix);
}

bool rights_are_left(struct call *call)
{
    bool is_list = (call->rights & ACCESS_LIST) != 0;

    if (call->is_free || MUTANT(412) ||
        access_guard_refresh(call->api->backend->guard) == call->caller_version)
        return true;
    if (!has_caller(call))
        return false;
    if (is_list && !MUTANT(413) && !rights_on_all(call, ACCESS_LIST, call->seen_keys))
        return false;
    if ((call->rights & ACCESS_READ) != 0)
        return is_list && !MUTANT(414) ? rights_on_all(call, ACCESS_READ, call->seen_keys)
                                       : rights_on(call, ACCESS_READ, call->seen_keys);
    if ((call->rights & ~call->caller->rights) == 0 || MUTANT(415))
        return true;
    reply_problem(call, &problem_right,
                  "the rules of this token have changed meanwhile; try again");
    return false;
}

bool rights_may_write_now(struct call *call, struct dkv_slice key)
{
    if (call->is_free)
        return true;
    call->caller_version = access_guard_refresh(call->api->backend->guard);
    find_caller(call);
    return call->caller != NULL &&
           access_rules_allow(call->caller->rules, call->caller->rules_count, ACCESS_WRITE, key);
}

bool rights_may_manage(const struct call *call, const struct access_token *token)
{
    const struct access_token *caller = call->caller;

    for (size_t i = 0; i < token->rules_count; i++) {
        if (!access_rules_allow_all(caller->rules, caller->rules_count, ACCESS_ADMIN,
                                    token->rules[i].prefix))
            return false;
    }
    return true;
}

bool rights_manage(struct call *call, const struct access_token *token)
{
    for (size_t i = 0; i < token->rules_count; i++) {
        if (!(i > 0 && MUTANT(416)) && !rights_on_all(call, ACCESS_ADMIN, token->rules[i].prefix))
            return false;
    }
    return true;
}

bool rights_manage_other(struct call *call, const struct access_token *token)
{
    if (!has_caller(call))
        return false;
    if (rights_may_manage(call, token) || MUTANT(417))
        return true;
    tell_forbidden(call, ACCESS_ADMIN);
    reply_problem(call, &problem_right,
                  "token %s has a rule about keys on which this token lacks the right admin",
                  token->name);
    return false;
}

void rights_audit(const struct call *call, const char *action, const char *name)
{
    char shown[MEMBER_NAME_MAX + ACCESS_NAME_MAX], by[sizeof(shown)];

    snprintf(shown, sizeof(shown), "%s", name);
    snprintf(by, sizeof(by), "%s", call->is_free ? "" : call->caller->name);
    access_secret_hide(shown); /* somebody may have taken the secret for the name */
    access_secret_hide(by);
    log_info("access", "access.audit", "an admin asks for a change", LOG_STR("action", action),
             LOG_STR("name", shown), LOG_STR("by", call->is_free ? NULL : by),
             LOG_STR("from", http_request_peer(call->request)), LOG_END);
}
