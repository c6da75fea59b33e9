#include "session.h"

#include <string.h>

#include <jansson.h>

#include "xml.h"

#define XML_PARENT "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/"

struct parser {
    struct session *session;
    const char *token_name;
    bool is_invalid;
};

/* The format is RFC 3339.  musl's strptime lacks %z. */
static bool parse_time(const char *text, time_t *time_out)
{
    struct tm tm = {0}, zone = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm), *end;

    if (rest == NULL)
        return false;
    if (*rest == '.')
        rest += 1 + strspn(rest + 1, "0123456789");
    *time_out = timegm(&tm);
    if (*rest != '+' && *rest != '-')
        return strcmp(rest, "Z") == 0;
    end = strptime(rest + 1, "%H:%M", &zone);
    *time_out += (time_t)(*rest == '+' ? -60 : 60) * (zone.tm_hour * 60 + zone.tm_min);
    return end != NULL && *end == '\0';
}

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
        p->session->has_expiration = parse_time(text, &p->session->expiration);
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
