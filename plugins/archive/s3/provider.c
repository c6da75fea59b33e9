#include "provider.h"

#include <arpa/inet.h>

#include <curl/curl.h>

#include "common/archive.h"
#include "common/aws.h"

#define RELATIVE_URI "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
#define FULL_URI     "AWS_CONTAINER_CREDENTIALS_FULL_URI"
#define ECS_AGENT    "169.254.170.2"

static bool is_local(const char *host)
{
    static const char *const HOSTS[] = {"localhost", "[::1]", ECS_AGENT, "169.254.170.23",
                                        "[fd00:ec2::23]"};
    uint8_t address[4];

    for (size_t i = 0; i < sizeof(HOSTS) / sizeof(HOSTS[0]); i++) {
        if (strcasecmp(host, HOSTS[i]) == 0)
            return true;
    }
    return inet_pton(AF_INET, host, address) == 1 && address[0] == IN_LOOPBACKNET;
}

/* libcurl parses the URL, so the host that is checked is the one that it connects to. */
static bool parse_url(struct provider *p)
{
    CURLU *url = curl_url();
    char *host = NULL, *port = NULL, *user = NULL;
    bool is_plain = strncmp(p->url, "http://", strlen("http://")) == 0;
    bool ok = (is_plain || strncmp(p->url, "https://", strlen("https://")) == 0) &&
              curl_url_set(url, CURLUPART_URL, p->url, 0) == CURLUE_OK &&
              curl_url_get(url, CURLUPART_USER, &user, 0) == CURLUE_NO_USER &&
              curl_url_get(url, CURLUPART_HOST, &host, 0) == CURLUE_OK;

    if (ok) {
        bool has_port = curl_url_get(url, CURLUPART_PORT, &port, 0) == CURLUE_OK;

        snprintf(p->host, sizeof(p->host), "%s%s%s", host, has_port ? ":" : "",
                 has_port ? port : "");
        p->scheme = is_plain ? "http" : "https";
        p->is_local = is_local(host);
    }
    curl_free(host);
    curl_free(port);
    curl_free(user);
    curl_url_cleanup(url);
    return ok;
}

static int read_url(struct provider *p, const char *base, const char *variable,
                    struct dkv_error *err)
{
    const char *value = aws_getenv(AWS_ENVIRON, variable);
    int len = snprintf(p->url, sizeof(p->url), "%s%.*s", base, aws_trimmed_length(value), value);

    if (len >= (int)sizeof(p->url) || !parse_url(p))
        return error_set(err, DKV_EINVAL,
                         "credentials: %s must be an https:// or http:// URL without a user",
                         variable);
    return DKV_OK;
}

static int find_sts(const struct location *bucket, struct provider *p, struct dkv_error *err)
{
    const char *endpoint = aws_endpoint_variable(AWS_ENVIRON, "AWS_ENDPOINT_URL_STS");
    const char *variable = aws_region_variable(AWS_ENVIRON);
    /* A private network often reaches only the STS of its own region. */
    const char *region = variable != NULL ? aws_getenv(AWS_ENVIRON, variable) : bucket->region;
    int len = aws_trimmed_length(region);

    if (endpoint != NULL)
        return read_url(p, "", endpoint, err);
    if (!location_is_at_aws(bucket))
        return error_set(err, DKV_EINVAL,
                         "credentials: the bucket is not at AWS, so a web identity needs "
                         "AWS_ENDPOINT_URL_STS");
    snprintf(p->url, sizeof(p->url), "https://sts.%.*s.%s/", len, region,
             location_aws_domain(region));
    if (len >= (int)sizeof(bucket->region) || (int)strspn(region, ARCHIVE_NAME_CHARACTERS) != len ||
        !parse_url(p))
        return error_set(err, DKV_EINVAL, "region: %s is not the name of a region",
                         variable != NULL ? variable : "archive.region");
    return DKV_OK;
}

static int find_container(struct provider *p, struct dkv_error *err)
{
    const char *path = aws_getenv(AWS_ENVIRON, RELATIVE_URI);
    int status;

    if (path[0] == '/')
        return read_url(p, "http://" ECS_AGENT, RELATIVE_URI, err);
    if (path[0] != '\0')
        return error_set(err, DKV_EINVAL, "credentials: " RELATIVE_URI " must begin with /");
    status = read_url(p, "", FULL_URI, err);
    if (status == DKV_OK && !p->is_local && strcmp(p->scheme, "https") != 0)
        return error_set(err, DKV_EINVAL,
                         "credentials: " FULL_URI " needs https://, unless it names loopback "
                         "or the agent of ECS or EKS");
    return status;
}

int provider_from_environment(const struct location *bucket, struct provider *provider_out,
                              struct dkv_error *err)
{
    struct provider *p = provider_out;

    *p = (struct provider){.token_file = aws_getenv(AWS_ENVIRON, "AWS_WEB_IDENTITY_TOKEN_FILE"),
                           .token = "",
                           .role = aws_getenv(AWS_ENVIRON, "AWS_ROLE_ARN"),
                           .session_name = aws_getenv(AWS_ENVIRON, "AWS_ROLE_SESSION_NAME")};
    if (p->token_file[0] != '\0') {
        p->kind = PROVIDER_STS;
        if (p->role[0] == '\0')
            return error_set(err, DKV_EINVAL,
                             "credentials: AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
        return find_sts(bucket, p, err);
    }
    if (!aws_is_set(AWS_ENVIRON, RELATIVE_URI) && !aws_is_set(AWS_ENVIRON, FULL_URI))
        return error_set(err, DKV_EINVAL,
                         "credentials: set archive.credentials_file, AWS_ACCESS_KEY_ID and "
                         "AWS_SECRET_ACCESS_KEY, AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, "
                         "or " FULL_URI);
    p->kind = PROVIDER_CONTAINER;
    p->token_file = aws_getenv(AWS_ENVIRON, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    p->token = aws_getenv(AWS_ENVIRON, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    return find_container(p, err);
}
