#include "request.h"

#include <stdlib.h>

#include <openssl/err.h>
#include <openssl/evp.h>

#include "common/archive.h"
#include "credentials.h"
#include "diagnose.h"
#include "sign.h"

/* What all attempts of a request share. */
struct prepared {
    const struct s3_request *request;
    const struct location *location;
    struct credentials credentials;
    char path[1024], *url;
    char body_hash[SIGN_HASH_SIZE];
    char body_md5[25], body_sha256[45]; /* in base64, or "" */
};

static bool encode_digest(struct dkv_slice data, const EVP_MD *type, char *base64_out)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned len;

    if (EVP_Digest(data.data, data.len, digest, &len, type, NULL) == 1)
        return EVP_EncodeBlock((uint8_t *)base64_out, digest, (int)len) > 0;
    ERR_clear_error();
    return false;
}

static bool prepare(struct prepared *p)
{
    const struct location *l = p->location;
    const struct s3_request *r = p->request;

    if (r->name != NULL)
        snprintf(p->path, sizeof(p->path), "%s/%s%s", l->bucket_path, l->prefix, r->name);
    else
        snprintf(p->path, sizeof(p->path), "%s", l->bucket_path[0] == '\0' ? "/" : l->bucket_path);
    /* A bucket with Object Lock demands a checksum.  All servers know MD5, but FIPS mode lacks it. */
    if (r->body.len > 0 && !encode_digest(r->body, EVP_md5(), p->body_md5) &&
        !encode_digest(r->body, EVP_sha256(), p->body_sha256))
        return false;
    return sign_hash(r->body, p->body_hash) &&
           asprintf(&p->url, "%s://%s%s%s%s", l->scheme, l->host, p->path,
                    r->query[0] == '\0' ? "" : "?", r->query) >= 0;
}

static bool add_signed_headers(const struct s3_client *c, const struct prepared *p, const char *now,
                               struct curl_slist **headers)
{
    const struct location *l = p->location;
    bool is_put = strcmp(p->request->method, "PUT") == 0;
    const struct sign_field fields[] = {
        {"content-md5", p->body_md5},
        {"content-type", is_put ? "application/octet-stream" : ""},
        {"host", l->host},
        {"x-amz-checksum-sha256", p->body_sha256},
        {"x-amz-content-sha256", p->body_hash},
        {"x-amz-date", now},
        {"x-amz-sdk-checksum-algorithm", p->body_sha256[0] != '\0' ? "SHA256" : ""},
        {"x-amz-security-token", p->credentials.token},
        {"x-amz-server-side-encryption", is_put ? c->encryption : ""},
        {"x-amz-server-side-encryption-aws-kms-key-id", is_put ? c->kms_key_id : ""},
        {NULL, NULL}};
    const struct sign_request to_sign = {.method = p->request->method,
                                         .path = p->path,
                                         .query = p->request->query,
                                         .headers = fields,
                                         .body_hash = p->body_hash,
                                         .time = now,
                                         .region = l->region,
                                         .key_id = p->credentials.key_id,
                                         .secret = p->credentials.secret};
    char *authorization = sign_authorization(&to_sign);
    bool ok = authorization != NULL && http_add_header(headers, "authorization", authorization);

    free(authorization);
    for (const struct sign_field *f = fields; ok && f->name != NULL; f++) {
        if (f->value[0] != '\0')
            ok = http_add_header(headers, f->name, f->value);
    }
    return ok;
}

static void send_once(struct s3_client *c, const struct prepared *p,
                      struct http_response *response_out)
{
    struct http_request r = {.method = p->request->method, .url = p->url, .body = p->request->body};
    time_t seconds = time(NULL);
    char now[32];
    struct tm tm;

    (void)strftime(now, sizeof(now), "%Y%m%dT%H%M%SZ", gmtime_r(&seconds, &tm));
    if (add_signed_headers(c, p, now, &r.headers))
        http_send(&c->http, &r, response_out);
    else
        *response_out = (struct http_response){.result = CURLE_OUT_OF_MEMORY};
    curl_slist_free_all(r.headers);
}

static int send_with_retries(struct s3_client *c, const struct prepared *p,
                             struct http_response *response_out, struct dkv_error *err)
{
    for (unsigned attempt = 0;; attempt++) {
        bool is_transient;
        int status;

        send_once(c, p, response_out);
        status = diagnose_response(response_out, p->location, &is_transient, err);
        if (!is_transient || !http_back_off(&c->http, attempt))
            return status;
        *err = (struct dkv_error){0};
        http_response_fini(response_out);
    }
}

static int send_with_identity(struct s3_client *c, struct prepared *p,
                              struct http_response *response_out, struct dkv_error *err)
{
    int status = identity_refresh(&c->identity, &c->http, err);

    if (status != DKV_OK)
        return status;
    p->credentials = c->identity.credentials;
    status = send_with_retries(c, p, response_out, err);
    /* A session may be revoked, or expire while a paused machine's clock stands still. */
    if (status != DKV_EPERM || !identity_replace(&c->identity, &c->http))
        return status;
    *err = (struct dkv_error){0};
    http_response_fini(response_out);
    p->credentials = c->identity.credentials;
    return send_with_retries(c, p, response_out, err);
}

static int send_with_keys(struct s3_client *c, struct prepared *p,
                          struct http_response *response_out, struct dkv_error *err)
{
    int status = credentials_read(c->credentials_file, c->profile, &p->credentials, err);

    return status == DKV_OK ? send_with_retries(c, p, response_out, err) : status;
}

static int run_at(struct s3_client *c, const struct location *location,
                  const struct s3_request *request, struct http_response *response_out,
                  struct dkv_error *err)
{
    struct prepared p = {.request = request, .location = location};
    int status;

    *response_out = (struct http_response){0};
    if (!prepare(&p))
        return error_set(err, DKV_ENOMEM, "out of memory");
    if (c->identity.provider.kind == PROVIDER_NONE)
        status = send_with_keys(c, &p, response_out, err);
    else
        status = send_with_identity(c, &p, response_out, err);
    free(p.url);
    explicit_bzero(&p.credentials, sizeof(p.credentials));
    return status;
}

int request_run(struct s3_client *client, const struct s3_request *request,
                struct http_response *response_out, struct dkv_error *err)
{
    int status = run_at(client, &client->location, request, response_out, err);

    if (status != DKV_EINVAL || !client->has_fallback ||
        !diagnose_may_be_in_region(response_out, client->fallback.region))
        return status;
    *err = (struct dkv_error){0};
    http_response_fini(response_out);
    status = run_at(client, &client->fallback, request, response_out, err);
    if (status == DKV_OK) {
        client->location = client->fallback;
        client->has_fallback = false;
    }
    return status;
}
