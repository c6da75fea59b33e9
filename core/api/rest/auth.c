#include "api/rest/auth.h"

#include <strings.h>

#include "api/rest/reply.h"
#include "service/auth/rights.h"
#include "service/keys.h"

/* Returns what follows "Bearer", which is empty if the header has another form. */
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

struct service_credentials auth_credentials(const struct http_request *request)
{
    struct dkv_slice field = http_request_field(request, HTTP_AUTHORIZATION);
    struct service_credentials shown = {0};

    if (field.data != NULL) {
        shown.secret = secret_of(field);
        shown.kind = shown.secret.len > 0 ? CREDENTIALS_TOKEN : CREDENTIALS_MALFORMED;
    } else {
        struct http_client client = http_request_client(request);

        shown.certificate = client.identity;
        shown.common_name = client.common_name;
        shown.kind = shown.certificate[0] != '\0' ? CREDENTIALS_CERTIFICATE : CREDENTIALS_NONE;
    }
    return shown;
}

bool auth_may_list(struct call *call, struct dkv_slice prefix, bool keys_only)
{
    return call_succeeded(call, service_authorize_prefix(&call->op, ACCESS_LIST, prefix)) &&
           (keys_only ||
            call_succeeded(call, service_authorize_prefix(&call->op, ACCESS_READ, prefix)));
}

/* The answer depends only on what the client sent, so it reveals nothing about the tokens. */
static void reply_unauthenticated(struct call *call)
{
    static const char *const details[] = {
        [CREDENTIALS_NONE] = "send the header Authorization: Bearer TOKEN; docs/security.md says "
                             "how to make a token",
        [CREDENTIALS_MALFORMED] = "the header Authorization is not of the form: Bearer TOKEN",
        [CREDENTIALS_TOKEN] =
            "this token is not valid: it is mistyped, has expired or was revoked, or it is the "
            "access.token_file of another node; an admin can make another (docs/security.md)",
        [CREDENTIALS_CERTIFICATE] = "no valid token is for the name in this certificate; an admin "
                                    "can make one, or send the header Authorization: Bearer TOKEN",
    };

    reply_unauthorized(call, details[auth_credentials(call->request).kind]);
}

static void reply_login_failed(struct call *call)
{
    reply_unauthorized(call, "the name or the password is wrong");
}

static void refuse_user(struct call *call)
{
    const struct service_denial *denial = &call->op.denial;
    size_t len = denial->subject.len;

    if (denial->right == ACCESS_ADMIN)
        reply_problem(call, &problem_right, "this user lacks the role root");
    else
        reply_problem(call, &problem_right, "no role of this user permits it to %s %s%.*s",
                      denial->right == ACCESS_WRITE ? "write" : "read",
                      len == 0                          ? "these keys"
                      : denial->reason == DENIED_PREFIX ? "all keys that begin with "
                                                        : "",
                      (int)len, len == 0 ? "" : (const char *)denial->subject.data);
}

static void refuse_keys(struct call *call, const char *which)
{
    const char *right = access_right_text(call->op.denial.right);
    struct dkv_slice keys = call->op.denial.subject;
    const char *text = keys.len == 0 ? "*" : keys.data;
    int len = keys.len == 0 ? 1 : (int)keys.len;

    reply_problem(call, &problem_right,
                  "this token lacks the permission %s on %s%.*s; it needs a rule such as \"allow "
                  "%s %.*s\", and none that denies it",
                  right, which, len, text, right, len, text);
}

static void reply_forbidden(struct call *call)
{
    const struct service_denial *denial = &call->op.denial;

    if (denial->is_for_user) {
        refuse_user(call);
        return;
    }
    switch (denial->reason) {
    case DENIED_TO_ALL:
        reply_problem(call, &problem_right, "nobody may use this path");
        break;
    case DENIED_ANY_KEY:
        reply_problem(call, &problem_right,
                      "this token has the permission %s on no key; an admin can give it a rule "
                      "such as \"allow %s PREFIX\"",
                      access_right_text(denial->right), access_right_text(denial->right));
        break;
    case DENIED_KEY:
        refuse_keys(call, "");
        break;
    case DENIED_PREFIX:
        refuse_keys(call, denial->subject.len == 0 ? "all keys, " : "all keys that begin with ");
        break;
    case DENIED_MEANWHILE:
        reply_problem(call, &problem_right,
                      "the rules of this token have changed meanwhile; try again");
        break;
    case DENIED_TOKEN:
        reply_problem(
            call, &problem_right,
            "token %.*s has a rule about keys on which this token lacks the permission admin",
            (int)denial->subject.len, (const char *)denial->subject.data);
        break;
    case DENIED_BACKUP:
        reply_problem(call, &problem_right,
                      "a backup has keys that this token is denied; use a token with the rule "
                      "\"allow backup *\"");
        break;
    case DENIED_RESTORE:
        reply_problem(call, &problem_right,
                      "a restore replaces keys that this token is denied; use the root token");
        break;
    case DENIED_ALL_TOKENS:
        reply_problem(call, &problem_right,
                      "the backup's tokens could have more than yours, which expires or is denied "
                      "some keys; use the root token, or restore without --with-tokens (in REST, "
                      "tokens=keep)");
        break;
    }
}

static void reply_tokens_too_large(struct call *call)
{
    reply_problem(call, &problem_too_long,
                  "all tokens, users and roles together have space for %zu bytes "
                  "(cluster.value_max, at most 512 KiB): revoke some that nobody uses",
                  service_tokens_max(call->op.service));
}

const struct reply_row auth_rows[] = {
    {SERVICE_EUNAUTHENTICATED, .reply = reply_unauthenticated},
    {SERVICE_EFORBIDDEN, .reply = reply_forbidden},
    {ACCESS_EUSER_EMPTY, &problem_bad_body, .detail = "the user's name is empty"},
    {ACCESS_EROLE_EMPTY, &problem_bad_body, .detail = "the role's name is empty"},
    {ACCESS_ENAME, &problem_bad_body, .detail = "a name has at most 250 bytes of UTF-8"},
    {ACCESS_EPASSWORD_TOO_LONG, &problem_bad_body, .detail = "a password has at most 72 bytes"},
    {ACCESS_ERANGE, &problem_bad_body,
     .detail = "the key is empty, or range_end does not come after it"},
    {ACCESS_EUSER_EXISTS, &problem_not_possible, .detail = "this user exists already"},
    {ACCESS_EROLE_EXISTS, &problem_not_possible, .detail = "this role exists already"},
    {ACCESS_ENO_USER, &problem_not_found, .detail = "there is no such user"},
    {ACCESS_ENO_ROLE, &problem_not_found, .detail = "there is no such role"},
    {ACCESS_EROLE_NOT_GRANTED, &problem_not_found, .detail = "the user does not have this role"},
    {ACCESS_ENO_PERMISSION, &problem_not_found,
     .detail = "the role has no permission for exactly this key, prefix or range"},
    {ACCESS_ENO_ROOT_USER, &problem_not_possible,
     .detail = "add the user root first, and grant it the role root"},
    {ACCESS_ENO_ROOT_ROLE, &problem_not_possible,
     .detail = "grant the role root to the user root first"},
    {ACCESS_EROOT_NEEDED, &problem_not_possible,
     .detail = "the user root and its role root must stay while authentication is enabled"},
    {SERVICE_EUSERS_GUARDED, &problem_right,
     .detail = "this node has access.token_file, so send an admin's token to change users"},
    {SERVICE_EAUTH_OFF, &problem_not_possible,
     .detail = "authentication is not enabled, so no login is needed"},
    {SERVICE_ELOGIN, .reply = reply_login_failed},
    {SERVICE_ECERTIFICATE_ONLY, .reply = reply_login_failed},
    {SERVICE_EPASSWORDS_BUSY, &problem_overload,
     .detail = "too many requests wait for a password check; try again"},
    {SERVICE_ENO_BCRYPT, &problem_not_supported, .detail = "this node's libcrypt has no bcrypt"},
    {SERVICE_ETOKENS_TOO_LARGE, .reply = reply_tokens_too_large},
    {.status = DKV_OK},
};
