#include "diagnose.h"

#include <stdlib.h>

#include "common/archive.h"
#include "xml.h"

/* AWS tolerates 15 minutes, and other servers less. */
enum { SKEW_MAX_S = 300, WORD_SIZE = 64 };

/* The message and the other elements of an error may repeat credentials, and are never shown. */
struct s3_error {
    char code[WORD_SIZE], region[WORD_SIZE];
};

struct cause {
    const char *code; /* NULL: any */
    long http_status; /* 0: any */
    int status;
    bool is_transient;
    const char *text;
};

#define EXPIRED "credentials: the session token has expired"
#define FULL    "bucket: it is full, or over its quota"
#define BUSY    "server: it asks for fewer requests"

/* The first match counts. */
static const struct cause CAUSES[] = {
    {"NoSuchKey", 404, DKV_ENOENT, false, "the object is missing"},
    {"NoSuchBucket", 0, DKV_EUNAVAIL, false, "bucket: it does not exist"},
    {"InvalidBucketName", 0, DKV_EINVAL, false, "bucket: the server refuses its name"},
    {"InvalidObjectState", 0, DKV_EPERM, false, "bucket: the object is in a cold storage class"},
    {"QuotaExceeded", 0, DKV_ENOSPC, false, FULL},
    {"XMinioAdminBucketQuotaExceeded", 0, DKV_ENOSPC, false, FULL},
    {"EntityTooLarge", 0, DKV_ENOSPC, false, FULL},
    {"InvalidAccessKeyId", 0, DKV_EPERM, false, "credentials: the access key id is unknown"},
    {"XAdminUserNotFound", 0, DKV_EPERM, false, "credentials: the access key id is unknown"},
    {"SignatureDoesNotMatch", 0, DKV_EPERM, false, "credentials: the secret or its id is wrong"},
    {"InvalidToken", 0, DKV_EPERM, false, "credentials: the session token is wrong"},
    {"ExpiredToken", 0, DKV_EPERM, false, EXPIRED},
    {"TokenRefreshRequired", 0, DKV_EPERM, false, EXPIRED},
    {"RequestTimeTooSkewed", 0, DKV_EPERM, false, "clock: it differs from the server's"},
    {"AuthorizationHeaderMalformed", 0, DKV_EINVAL, false,
     "region: the server refuses archive.region, or the form of the access key id"},
    {"IllegalLocationConstraintException", 0, DKV_EINVAL, false,
     "region: the bucket is in another"},
    {"PermanentRedirect", 0, DKV_EINVAL, false, "region: the bucket is in another"},
    {"TemporaryRedirect", 0, DKV_EUNAVAIL, true, "region: the bucket is new, or in another"},
    {"RequestTimeout", 0, DKV_EUNAVAIL, true, "server: the upload was too slow for it"},
    {"SlowDown", 0, DKV_EUNAVAIL, true, BUSY},
    {NULL, 401, DKV_EPERM, false, "credentials: the server refuses them"},
    {NULL, 403, DKV_EPERM, false, "credentials: they do not allow this request"},
    {NULL, 413, DKV_EIO, false, "server: it, or a proxy, must accept bodies of 16 MiB"},
    {NULL, 429, DKV_EUNAVAIL, true, BUSY},
    {NULL, 500, DKV_EUNAVAIL, true, "server: it has failed"},
    {NULL, 502, DKV_EUNAVAIL, true, "server: a proxy cannot reach it"},
    {NULL, 503, DKV_EUNAVAIL, true, "server: it is unavailable"},
    {NULL, 504, DKV_EUNAVAIL, true, "server: a proxy got no answer from it"},
    {NULL, 507, DKV_ENOSPC, false, FULL},
    {"", 0, DKV_EINVAL, false, "address: the answer is not S3's; check archive.endpoint"},
    {NULL, 0, DKV_EIO, false, "server: it refuses the request"},
};

static const struct cause *find_cause(const char *code, long http_status)
{
    const struct cause *c = CAUSES;

    while ((c->code != NULL && strcmp(c->code, code) != 0) ||
           (c->http_status != 0 && c->http_status != http_status))
        c++;
    return c;
}

static void copy_word(char to[WORD_SIZE], const char *text)
{
    size_t len = strspn(text, ARCHIVE_NAME_CHARACTERS);

    if (len > 0 && len < WORD_SIZE && text[len] == '\0')
        memcpy(to, text, len + 1);
}

static void read_error(void *ctx, const char *path, const char *text)
{
    struct s3_error *e = ctx;

    if (strcmp(path, "/Error/Code") == 0)
        copy_word(e->code, text);
    else if (strcmp(path, "/Error/Region") == 0)
        copy_word(e->region, text);
}

static int diagnose_refusal(const struct http_response *r, const struct location *l,
                            bool *is_transient_out, struct dkv_error *err)
{
    long skew_s = r->date > 0 ? time(NULL) - r->date : 0;
    struct s3_error e = {.code = ""};
    const struct cause *cause;
    char answer[WORD_SIZE + 32];

    (void)xml_read((struct dkv_slice){r->body, r->len}, read_error, &e);
    copy_word(e.region, r->region);
    snprintf(answer, sizeof(answer), "HTTP %ld%s%s", r->status, e.code[0] == '\0' ? "" : " ",
             e.code);
    if (r->status <= 400 && e.region[0] != '\0' && strcmp(e.region, l->region) != 0)
        return archive_error(err, DKV_EINVAL, "region: set archive.region = %s (%s)", e.region,
                             answer);
    if (r->status == 403 && labs(skew_s) > SKEW_MAX_S)
        return archive_error(err, DKV_EPERM, "clock: it is %ld s %s the server's (%s)",
                             labs(skew_s), skew_s > 0 ? "ahead of" : "behind", answer);
    cause = find_cause(e.code, r->status);
    *is_transient_out = cause->is_transient;
    return archive_error(err, cause->status, "%s (%s)", cause->text, answer);
}

static int diagnose_transfer(const struct http_response *r, const struct location *l,
                             bool *is_transient_out, struct dkv_error *err)
{
    const char *detail = r->detail[0] != '\0' ? r->detail : curl_easy_strerror(r->result);
    CURLcode code = r->result;

    if (code == CURLE_ABORTED_BY_CALLBACK)
        return archive_error(err, DKV_ECANCELED, "canceled");
    if (code == CURLE_OUT_OF_MEMORY)
        return archive_error(err, DKV_ENOMEM, "the request cannot be built: out of memory");
    if (code == CURLE_WRITE_ERROR)
        return archive_error(err, DKV_EIO, "server: the answer is too long");
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
        return archive_error(err, DKV_EINVAL, "certificate: %s; see archive.ca_file", detail);
    if (code == CURLE_OPERATION_TIMEDOUT)
        return archive_error(err, DKV_EUNAVAIL, "address: %s does not answer in time", l->host);
    *is_transient_out = code == CURLE_SEND_ERROR || code == CURLE_RECV_ERROR ||
                        code == CURLE_GOT_NOTHING || code == CURLE_PARTIAL_FILE;
    return archive_error(err, DKV_EUNAVAIL, "address: %s://%s: %s", l->scheme, l->host,
                         curl_easy_strerror(code));
}

int diagnose_response(const struct http_response *response, const struct location *location,
                      bool *is_transient_out, struct dkv_error *err)
{
    *is_transient_out = false;
    /* A server may refuse an upload and close the connection before it has read the body. */
    if (response->result != CURLE_OK && response->status < 300)
        return diagnose_transfer(response, location, is_transient_out, err);
    if (response->status == 200 || response->status == 204)
        return DKV_OK;
    return diagnose_refusal(response, location, is_transient_out, err);
}
