#include "sign.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

/* A string that is printed piece by piece. */
struct text {
    FILE *stream;
    char *data;
    size_t len;
};

static bool text_begin(struct text *t)
{
    t->stream = open_memstream(&t->data, &t->len);
    return t->stream != NULL;
}

static char *text_end(struct text *t)
{
    bool has_failed = ferror(t->stream) != 0;

    if (fclose(t->stream) == 0 && !has_failed)
        return t->data;
    free(t->data);
    return NULL;
}

bool sign_hash(struct dkv_slice data, char hash_out[SIGN_HASH_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    if (EVP_Digest(data.data, data.len, digest, NULL, EVP_sha256(), NULL) != 1)
        return false;
    (void)hex_format(digest, sizeof(digest), hash_out);
    return true;
}

char *sign_query(const struct sign_field *parameters)
{
    const char *separator = "";
    struct text t;

    if (!text_begin(&t))
        return NULL;
    for (const struct sign_field *p = parameters; p->name != NULL; p++) {
        char *value;

        if (p->value[0] == '\0')
            continue;
        value = curl_easy_escape(NULL, p->value, 0);
        if (value == NULL) {
            free(text_end(&t));
            return NULL;
        }
        fprintf(t.stream, "%s%s=%s", separator, p->name, value);
        curl_free(value);
        separator = "&";
    }
    return text_end(&t);
}

static void print_header_names(FILE *to, const struct sign_field *headers)
{
    const char *separator = "";

    for (const struct sign_field *h = headers; h->name != NULL; h++) {
        if (h->value[0] == '\0')
            continue;
        fprintf(to, "%s%s", separator, h->name);
        separator = ";";
    }
}

static bool hash_canonical_request(const struct sign_request *r, char hash_out[SIGN_HASH_SIZE])
{
    char *canonical;
    struct text t;
    bool ok;

    if (!text_begin(&t))
        return false;
    fprintf(t.stream, "%s\n%s\n%s\n", r->method, r->path, r->query);
    for (const struct sign_field *h = r->headers; h->name != NULL; h++) {
        if (h->value[0] != '\0')
            fprintf(t.stream, "%s:%s\n", h->name, h->value);
    }
    fputc('\n', t.stream);
    print_header_names(t.stream, r->headers);
    fprintf(t.stream, "\n%s", r->body_hash);
    canonical = text_end(&t);
    ok = canonical != NULL && sign_hash((struct dkv_slice){canonical, t.len}, hash_out);
    free(canonical);
    return ok;
}

/* Each HMAC is the key of the next, and the last is the signature. */
static bool chain_hmacs(const char *secret, const char *const *messages,
                        char signature_out[SIGN_HASH_SIZE])
{
    uint8_t digest[SHA256_DIGEST_LENGTH] = {0};
    char key[512];
    int key_len = snprintf(key, sizeof(key), "AWS4%s", secret);
    bool ok = key_len < (int)sizeof(key);

    for (; ok && *messages != NULL; messages++) {
        ok = HMAC(EVP_sha256(), key, key_len, (const uint8_t *)*messages, strlen(*messages), digest,
                  NULL) != NULL;
        memcpy(key, digest, sizeof(digest));
        key_len = sizeof(digest);
    }
    OPENSSL_cleanse(key, sizeof(key));
    (void)hex_format(digest, sizeof(digest), signature_out);
    return ok;
}

char *sign_authorization(const struct sign_request *request)
{
    char day[9], scope[128], hash[SIGN_HASH_SIZE], to_sign[256], signature[SIGN_HASH_SIZE];
    const char *const messages[] = {day, request->region, "s3", "aws4_request", to_sign, NULL};
    struct text t;

    if (!hash_canonical_request(request, hash))
        return NULL;
    snprintf(day, sizeof(day), "%.8s", request->time);
    snprintf(scope, sizeof(scope), "%s/%s/s3/aws4_request", day, request->region);
    snprintf(to_sign, sizeof(to_sign), ALGORITHM "\n%s\n%s\n%s", request->time, scope, hash);
    if (!chain_hmacs(request->secret, messages, signature) || !text_begin(&t))
        return NULL;
    fprintf(t.stream, ALGORITHM " Credential=%s/%s, SignedHeaders=", request->key_id, scope);
    print_header_names(t.stream, request->headers);
    fprintf(t.stream, ", Signature=%s", signature);
    return text_end(&t);
}
