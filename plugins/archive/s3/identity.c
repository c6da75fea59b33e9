#include "identity.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/archive.h"
#include "diagnose.h"
#include "session.h"
#include "sign.h"

enum {
    TOKEN_SIZE = 20001, /* STS takes no longer one. */
    ROLE_SIZE = 2049,
    SESSION_NAME_SIZE = 65,
    LIFETIME_UNKNOWN_S = 900, /* the shortest that STS issues */
    LIFETIME_MAX_S = 12 * 3600,
    RENEWAL_TIMEOUT_S = 5, /* An upload with valid credentials waits no longer for new ones. */
    RENEWAL_PAUSE_MS = 30000,
    REPLACEMENT_PAUSE_MS = 5000
};

/* What a request to the provider carries. */
struct parameters {
    char token[TOKEN_SIZE], role[ROLE_SIZE], session_name[SESSION_NAME_SIZE];
};

static uint64_t now_ms(const struct http *http)
{
    return http->host->now_ms(http->host->ctx);
}

/* The host name tells the nodes apart in the provider's audit log. */
static void default_session_name(char name_out[SESSION_NAME_SIZE])
{
    char host[256] = "";

    (void)gethostname(host, sizeof(host) - 1);
    host[strspn(host, ARCHIVE_NAME_CHARACTERS)] = '\0';
    snprintf(name_out, SESSION_NAME_SIZE, "dkv@%.60s", host);
}

/* The file is read each time, because the kubelet rotates the token. */
static int read_parameters(const struct provider *p, struct parameters *out, struct dkv_error *err)
{
    int status = credentials_copy("AWS_ROLE_ARN", p->role, out->role, ROLE_SIZE, err);

    if (status == DKV_OK)
        status = credentials_copy("AWS_ROLE_SESSION_NAME", p->session_name, out->session_name,
                                  SESSION_NAME_SIZE, err);
    if (status != DKV_OK)
        return status;
    if (out->session_name[0] == '\0')
        default_session_name(out->session_name);
    if (p->token_file[0] != '\0')
        return credentials_read_token(p->token_file, out->token, TOKEN_SIZE, err);
    return credentials_copy("AWS_CONTAINER_AUTHORIZATION_TOKEN", p->token, out->token, TOKEN_SIZE,
                            err);
}

int identity_check(const struct provider *provider, struct dkv_error *err)
{
    struct parameters parameters;
    int status = read_parameters(provider, &parameters, err);

    explicit_bzero(&parameters, sizeof(parameters));
    return status;
}

/* The token goes in the body, because proxies log URLs. */
static void ask_sts(struct http *http, struct http_request *request, const struct parameters *p,
                    struct http_response *response_out)
{
    const struct sign_field fields[] = {
        {"Action", "AssumeRoleWithWebIdentity"}, {"RoleArn", p->role},
        {"RoleSessionName", p->session_name},    {"Version", "2011-06-15"},
        {"WebIdentityToken", p->token},          {NULL, NULL}};
    char *form = sign_query(fields);

    if (form == NULL)
        return;
    request->method = "POST";
    request->body = (struct dkv_slice){form, strlen(form)};
    http_send(http, request, response_out);
    explicit_bzero(form, request->body.len);
    free(form);
}

static void ask_container(struct http *http, struct http_request *request, const char *token,
                          struct http_response *response_out)
{
    request->method = "GET";
    if (http_add_header(&request->headers, "Accept", "application/json") &&
        (token[0] == '\0' || http_add_header(&request->headers, "Authorization", token)))
        http_send(http, request, response_out);
    curl_slist_free_all(request->headers);
}

/* Both times are the provider's if it sends a Date, so this machine's clock may be wrong. */
static uint64_t lifetime_ms(const struct session *session, time_t date)
{
    time_t seconds = session->expiration - (date > 0 ? date : time(NULL));

    /* An expiration in the past says that a clock is wrong, and S3 has the last word. */
    if (!session->has_expiration || seconds <= 0)
        seconds = LIFETIME_UNKNOWN_S;
    return 1000 * (uint64_t)(seconds < LIFETIME_MAX_S ? seconds : LIFETIME_MAX_S);
}

static int take_session(struct identity *id, const struct http_response *response,
                        struct dkv_error *err)
{
    const struct dkv_slice body = {response->body, response->len};
    struct session session;
    bool ok = id->provider.kind == PROVIDER_STS ? session_parse_xml(body, &session)
                                                : session_parse_json(body, &session);

    if (ok) {
        uint64_t lifetime = lifetime_ms(&session, response->date);

        id->credentials = session.credentials;
        id->renew_ms = id->asked_ms + lifetime / 2;
        /* The margin lets a request that has begun arrive in time. */
        id->expiry_ms = id->asked_ms + lifetime - lifetime / 32;
    }
    explicit_bzero(&session, sizeof(session));
    if (!ok)
        return error_set(err, DKV_EUNAVAIL,
                         "credentials: the answer of %s has no valid credentials",
                         id->provider.host);
    return DKV_OK;
}

static int fetch(struct identity *id, struct http *http, long timeout_s, bool *is_transient_out,
                 struct dkv_error *err)
{
    const struct provider *p = &id->provider;
    struct http_request request = {.url = p->url, .timeout_s = timeout_s, .is_direct = p->is_local};
    struct http_response response = {.result = CURLE_OUT_OF_MEMORY};
    struct parameters parameters;
    int status = read_parameters(p, &parameters, err);

    *is_transient_out = false;
    id->asked_ms = now_ms(http);
    if (status != DKV_OK)
        return status;
    if (p->kind == PROVIDER_STS)
        ask_sts(http, &request, &parameters, &response);
    else
        ask_container(http, &request, parameters.token, &response);
    explicit_bzero(&parameters, sizeof(parameters));
    status = diagnose_provider(&response, p, is_transient_out, err);
    if (status == DKV_OK)
        status = take_session(id, &response, err);
    if (response.body != NULL)
        explicit_bzero(response.body, response.len);
    http_response_fini(&response);
    return status;
}

static bool renew_early(struct identity *id, struct http *http)
{
    struct dkv_error err = {0};
    bool is_transient;
    int status = fetch(id, http, RENEWAL_TIMEOUT_S, &is_transient, &err);

    if (status != DKV_OK && status != DKV_ECANCELED) {
        id->renew_ms = now_ms(http) + RENEWAL_PAUSE_MS;
        http->host->log(http->host->ctx, DKV_LOG_WARNING,
                        "%s; the renewal has failed, and the old credentials stay in use",
                        err.text);
    }
    return status == DKV_OK;
}

int identity_refresh(struct identity *identity, struct http *http, struct dkv_error *err)
{
    uint64_t now = now_ms(http);

    if (now >= identity->renew_ms && now < identity->expiry_ms)
        (void)renew_early(identity, http);
    if (now_ms(http) < identity->expiry_ms)
        return DKV_OK;
    for (unsigned attempt = 0;; attempt++) {
        bool is_transient;
        int status = fetch(identity, http, http->timeout_s, &is_transient, err);

        if (!is_transient || !http_back_off(http, attempt))
            return status;
        *err = (struct dkv_error){0};
    }
}

bool identity_replace(struct identity *identity, struct http *http)
{
    /* A missing permission looks the same, and must not flood the provider. */
    return now_ms(http) >= identity->asked_ms + REPLACEMENT_PAUSE_MS && renew_early(identity, http);
}
