#include "session.h"

#include <string.h>

#include <jansson.h>

#include "common/rfc3339.h"
#include "xml.h"

#define XML_PARENT "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/"

struct parser {
    struct session *session;
    const char *token_name;
    bool is_invalid;
};

static bool copy_value(char *to, size_t size, const char *text)
{
    struct dkv_error ignored;

    return credentials_copy("", text, to, size, &ignored) == DKV_OK;
}

static void read_field(struct parser *p, const char *name, const char *text)
{
    struct credentials *c = &p->session->credentials;

    if (strcmp(name, "AccessKeyId") == 0) {
        p->is_invalid |= !copy_value(c->key_id, sizeof(c->key_id), text);
    } else if (strcmp(name, "SecretAccessKey") == 0) {
        p->is_invalid |= !copy_value(c->secret, sizeof(c->secret), text);
    } else if (strcmp(name, p->token_name) == 0) {
        p->is_invalid |= !copy_value(c->token, sizeof(c->token), text);
    } else if (strcmp(name, "Expiration") == 0) {
        int64_t time_s = 0;
        int fraction_ms;

        p->session->has_expiration = rfc3339_parse(text, &time_s, &fraction_ms) == NULL;
        p->session->expiration = (time_t)time_s;
    }
}

static bool is_complete(const struct parser *p)
{
    const struct credentials *c = &p->session->credentials;

    return !p->is_invalid && c->key_id[0] != '\0' && c->secret[0] != '\0';
}

static void read_element(void *ctx, const char *path, const char *text)
{
    if (strncmp(path, XML_PARENT, strlen(XML_PARENT)) == 0)
        read_field(ctx, path + strlen(XML_PARENT), text);
}

bool session_parse_xml(struct dkv_slice body, struct session *session_out)
{
    struct parser p = {.session = session_out, .token_name = "SessionToken"};

    memset(session_out, 0, sizeof(*session_out));
    return xml_read(body, read_element, &p) && is_complete(&p);
}

bool session_parse_json(struct dkv_slice body, struct session *session_out)
{
    struct parser p = {.session = session_out, .token_name = "Token"};
    json_t *object = json_loadb(body.data, body.len, 0, NULL), *value;
    const char *name;

    memset(session_out, 0, sizeof(*session_out));
    json_object_foreach(object, name, value)
    {
        if (json_is_string(value))
            read_field(&p, name, json_string_value(value));
    }
    json_decref(object);
    return is_complete(&p);
}
