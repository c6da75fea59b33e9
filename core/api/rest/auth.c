#include "api/rest/auth.h"

#include <strings.h>

#include "api/rest/reply.h"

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
        shown.certificate = http_request_identity(request);
        shown.kind = shown.certificate[0] != '\0' ? CREDENTIALS_CERTIFICATE : CREDENTIALS_NONE;
    }
    return shown;
}

/* The answer depends only on what the client sent, so it reveals nothing about the tokens. */
void auth_reply_unauthenticated(struct call *call)
{
    static const char *const details[] = {
        [CREDENTIALS_NONE] = "send the header Authorization: Bearer TOKEN; docs/security.md says "
                             "how to make a token",
        [CREDENTIALS_MALFORMED] = "the header Authorization is not of the form: Bearer TOKEN",
        [CREDENTIALS_TOKEN] = "this token is not valid: it is mistyped, has expired or was taken "
                              "back, or it is the access.token_file of another node; an admin can "
                              "make another (docs/security.md)",
        [CREDENTIALS_CERTIFICATE] = "no valid token is for the name in this certificate; an admin "
                                    "can make one, or send the header Authorization: Bearer TOKEN",
    };

    reply_unauthorized(call, details[auth_credentials(call->request).kind]);
}

static void refuse_keys(struct call *call, const char *which)
{
    const char *right = access_right_text(call->op.denial.right);
    struct dkv_slice keys = call->op.denial.subject;
    const char *text = keys.len == 0 ? "*" : keys.data;
    int len = keys.len == 0 ? 1 : (int)(keys.len < 100 ? keys.len : 100);

    reply_problem(call, &problem_right,
                  "this token lacks the right %s on %s%.*s; it needs a rule such as \"allow %s "
                  "%.*s\", and none that denies it",
                  right, which, len, text, right, len, text);
}

void auth_reply_forbidden(struct call *call)
{
    const struct service_denial *denial = &call->op.denial;

    switch (denial->reason) {
    case DENIED_TO_ALL:
        reply_problem(call, &problem_right, "nobody may use this path");
        break;
    case DENIED_ANY_KEY:
        reply_problem(call, &problem_right,
                      "this token has the right %s on no key; an admin can give it a rule such as "
                      "\"allow %s PREFIX\"",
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
        reply_problem(call, &problem_right,
                      "token %.*s has a rule about keys on which this token lacks the right admin",
                      (int)denial->subject.len, (const char *)denial->subject.data);
        break;
    }
}
