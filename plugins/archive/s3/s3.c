/* An archive in an S3 bucket.  It needs only PutObject, GetObject, ListObjectsV2 and DeleteObject,
 * and uses GetBucketVersioning if it may. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/archive.h"
#include "common/aws.h"
#include "credentials.h"
#include "diagnose.h"
#include "listing.h"
#include "request.h"
#include "sign.h"
#include "xml.h"

struct s3_options {
    const char *profile, *kms_key_id;
    int64_t addressing, page_size, encryption;
    uint64_t timeout_ms;
};

enum encryption { ENCRYPTION_NO, ENCRYPTION_AES256, ENCRYPTION_KMS, ENCRYPTION_KMS_DSSE };
static const char *const ENCRYPTIONS[] = {"no", "AES256", "aws:kms", "aws:kms:dsse", NULL};

struct s3_archive {
    struct dkv_archive base;
    struct s3_client client;
    char page_size[16];
    bool has_seen_version; /* Versioning can be suspended, but its versions stay. */
};

static struct s3_client *client_of(struct dkv_archive *archive)
{
    return &((struct s3_archive *)archive)->client;
}

static int run_on_object(struct dkv_archive *archive, const struct s3_request *request,
                         struct http_response *response_out, struct dkv_error *err)
{
    struct s3_archive *a = (struct s3_archive *)archive;
    int status = request_run(&a->client, request, response_out, err);

    if (response_out->has_version)
        a->has_seen_version = true;
    return status;
}

static int s3_put(struct dkv_archive *archive, const char *name, struct dkv_slice content,
                  struct dkv_error *err)
{
    const struct s3_request request = {.method = "PUT", .name = name, .query = "", .body = content};
    struct http_response response;
    int status = run_on_object(archive, &request, &response, err);

    http_response_fini(&response);
    /* A web console or a portal may answer 200 to anything. */
    if (status != DKV_OK || response.has_etag)
        return status;
    (void)error_set(err, DKV_EINVAL,
                    "address: the answer to a put has no ETag; check archive.endpoint");
    return diagnose_add_request_id(&response, err);
}

static int s3_get(struct dkv_archive *archive, const char *name, dkv_archive_data_fn *data,
                  void *ctx, struct dkv_error *err)
{
    const struct s3_request request = {.method = "GET", .name = name, .query = ""};
    struct http_response response;
    int status = run_on_object(archive, &request, &response, err);

    if (status == DKV_OK)
        (void)data(ctx, (struct dkv_slice){response.body, response.len});
    /* The daemon would give the object up, although other credentials may come in a moment. */
    if (status == DKV_EPERM && !diagnose_may_be_about_object(&response))
        status = err->status = DKV_EUNAVAIL;
    http_response_fini(&response);
    return status;
}

static int s3_remove(struct dkv_archive *archive, const char *name, struct dkv_error *err)
{
    const struct s3_request request = {.method = "DELETE", .name = name, .query = ""};
    struct http_response response;
    int status = run_on_object(archive, &request, &response, err);

    http_response_fini(&response);
    return status == DKV_ENOENT ? DKV_OK : status;
}

static int list_page(struct s3_archive *a, const char *prefix, const char *after,
                     struct listing *listing, struct dkv_error *err)
{
    /* Without the encoding, a foreign name with a control character would break the XML. */
    const struct sign_field parameters[] = {{"continuation-token", listing->token},
                                            {"encoding-type", "url"},
                                            {"list-type", "2"},
                                            {"max-keys", a->page_size},
                                            {"prefix", prefix},
                                            {"start-after", listing->token[0] == '\0' ? after : ""},
                                            {NULL, NULL}};
    char *query = sign_query(parameters);
    const struct s3_request request = {.method = "GET", .query = query};
    struct http_response response;
    int status;

    if (query == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    status = request_run(&a->client, &request, &response, err);
    if (status == DKV_OK &&
        listing_read_page(listing, (struct dkv_slice){response.body, response.len}, err) != DKV_OK)
        status = diagnose_add_request_id(&response, err);
    else if (status == DKV_ENOENT)
        status = error_set(err, DKV_EINVAL,
                           "address: the server takes the bucket for an object; leave the "
                           "bucket out of archive.endpoint");
    http_response_fini(&response);
    free(query);
    return status;
}

static int s3_list(struct dkv_archive *archive, const char *prefix, const char *after,
                   dkv_archive_name_fn *each, void *ctx, struct dkv_error *err)
{
    struct s3_archive *a = (struct s3_archive *)archive;
    struct listing listing = {.prefix = a->client.location.prefix, .each = each, .ctx = ctx};
    char whole_prefix[1024], whole_after[1024] = "";
    int status;

    snprintf(whole_prefix, sizeof(whole_prefix), "%s%s", listing.prefix, prefix);
    if (after[0] != '\0')
        snprintf(whole_after, sizeof(whole_after), "%s%s", listing.prefix, after);
    do {
        status = list_page(a, whole_prefix, whole_after, &listing, err);
    } while (status == DKV_OK && listing.token[0] != '\0');
    return status;
}

struct versioning {
    bool is_answer, has_status;
};

/* The status is Enabled or Suspended, and a bucket that never had versioning has none. */
static void read_versioning(void *ctx, const char *path, const char *text)
{
    struct versioning *v = ctx;

    if (strcmp(path, "/VersioningConfiguration") == 0)
        v->is_answer = true;
    else if (strcmp(path, "/VersioningConfiguration/Status") == 0)
        v->has_status = strcmp(text, "Enabled") == 0 || strcmp(text, "Suspended") == 0;
}

static int ask_for_versioning(struct s3_client *client, bool *keeps_out, struct dkv_error *err)
{
    const struct s3_request request = {.method = "GET", .query = "versioning="};
    struct versioning v = {0};
    struct http_response response;
    int status = request_run(client, &request, &response, err);
    struct dkv_slice body = {response.body, response.len};

    if (status == DKV_OK && (!xml_read(body, read_versioning, &v) || !v.is_answer))
        status = error_set(err, DKV_EIO, "server: it does not say whether the bucket is versioned");
    http_response_fini(&response);
    *keeps_out = v.has_status;
    return status;
}

/* The headers of objects need no permission, but are the weaker sign: a server may name the version
 * "null" on a bucket that never had versioning. */
static int s3_keeps_versions(struct dkv_archive *archive, bool *keeps_out, struct dkv_error *err)
{
    struct s3_archive *a = (struct s3_archive *)archive;
    int status = ask_for_versioning(&a->client, keeps_out, err);

    if (status == DKV_OK || !a->has_seen_version)
        return status;
    *err = (struct dkv_error){0};
    *keeps_out = true;
    return DKV_OK;
}

static void s3_close(struct dkv_archive *archive)
{
    struct s3_client *client = client_of(archive);

    http_close(&client->http);
    free(client->credentials_file);
    free(client->profile);
    free(client->kms_key_id);
    explicit_bzero(&client->identity, sizeof(client->identity));
    free(archive);
}

static int check_encryption(const struct s3_options *o, struct dkv_error *err)
{
    if (o->kms_key_id[0] != '\0' && o->encryption < ENCRYPTION_KMS)
        return error_set(err, DKV_EINVAL,
                         "encryption: kms_key_id needs server_side_encryption = aws:kms");
    for (const char *c = o->kms_key_id; *c != '\0'; c++) {
        if ((unsigned char)*c <= ' ' || (unsigned char)*c > '~')
            return error_set(err, DKV_EINVAL,
                             "encryption: kms_key_id must be the id, alias or ARN of a key");
    }
    return DKV_OK;
}

/* Another program may write the files later, but the environment stays as it is. */
static int check_keys(const struct dkv_archive_args *args, const char *profile,
                      struct dkv_error *err)
{
    struct credentials credentials;
    int status = credentials_read(args->credentials_file, profile, &credentials, err);

    explicit_bzero(&credentials, sizeof(credentials));
    if (status != DKV_OK && args->credentials_file[0] != '\0')
        status = err->status = DKV_EUNAVAIL;
    return status;
}

/* Keys come before a provider, as in AWS's clients. */
static int choose_credentials(const struct dkv_archive_args *args, const struct location *location,
                              struct provider *provider_out, struct dkv_error *err)
{
    const struct s3_options *o = args->options;
    int status;

    if (args->credentials_file[0] != '\0' ||
        aws_first_set(AWS_ENVIRON, "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY") != NULL)
        return check_keys(args, o->profile, err);
    status = provider_from_environment(location, provider_out, err);
    return status == DKV_OK ? identity_check(provider_out, err) : status;
}

/* ECS and EKS set AWS_REGION by themselves.  Release 0.4 ignored it, so a configuration without a
 * region may mean a bucket in the default one. */
static bool find_fallback(const struct dkv_archive_args *args, struct location *fallback_out)
{
    const struct s3_options *o = args->options;
    const char *variable = aws_region_variable(AWS_ENVIRON);
    struct dkv_archive_args other = {
        .location = args->location, .endpoint = args->endpoint, .region = AWS_DEFAULT_REGION};
    struct dkv_error ignored;

    /* Another partition must not get these credentials, or this data. */
    return variable != NULL && strcmp(args->region, other.region) != 0 &&
           (args->endpoint[0] != '\0' ||
            strcmp(location_aws_domain(args->region), location_aws_domain(other.region)) == 0) &&
           strncmp(aws_getenv(AWS_ENVIRON, variable), args->region, strlen(args->region)) == 0 &&
           location_parse(&other, (enum addressing)o->addressing, fallback_out, &ignored) == DKV_OK;
}

static int s3_open(const struct dkv_archive_args *args, struct dkv_archive **archive_out,
                   struct dkv_error *err)
{
    const struct s3_options *o = args->options;
    struct provider provider = {.kind = PROVIDER_NONE};
    struct location location;
    struct s3_archive *a;
    int status = location_parse(args, (enum addressing)o->addressing, &location, err);

    if (status == DKV_OK)
        status = check_encryption(o, err);
    if (status == DKV_OK)
        status = choose_credentials(args, &location, &provider, err);
    if (status != DKV_OK)
        return status;
    if (args->ca_file[0] != '\0' && access(args->ca_file, R_OK) != 0)
        return error_set(err, DKV_EUNAVAIL, "certificate: %s: %s", args->ca_file, strerror(errno));
    a = calloc(1, sizeof(*a));
    if (a == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    snprintf(a->page_size, sizeof(a->page_size), "%d", (int)o->page_size);
    a->client = (struct s3_client){
        .location = location,
        .identity.provider = provider,
        .credentials_file = strdup(args->credentials_file),
        .profile = strdup(o->profile),
        .encryption = o->encryption == ENCRYPTION_NO ? "" : ENCRYPTIONS[o->encryption],
        .kms_key_id = strdup(o->kms_key_id)};
    a->client.has_fallback = find_fallback(args, &a->client.fallback);
    if (!http_open(&a->client.http, args->host, args->ca_file, (long)(o->timeout_ms / 1000)) ||
        a->client.credentials_file == NULL || a->client.profile == NULL ||
        a->client.kms_key_id == NULL) {
        s3_close(&a->base);
        return error_set(err, DKV_ENOMEM, "out of memory");
    }
    *archive_out = &a->base;
    return DKV_OK;
}

/* In the order of enum addressing. */
static const char *const ADDRESSINGS[] = {"auto", "path", "virtual", NULL};

static const struct dkv_option OPTIONS[] = {
    {.name = "profile",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct s3_options, profile),
     .fallback = "default",
     .help = "The section of archive.credentials_file."},
    {.name = "addressing",
     .type = DKV_OPTION_CHOICE,
     .offset = offsetof(struct s3_options, addressing),
     .fallback = "auto",
     .choices = ADDRESSINGS,
     .help = "Whether the path or the host names the bucket; auto = the host on AWS only."},
    {.name = "server_side_encryption",
     .type = DKV_OPTION_CHOICE,
     .offset = offsetof(struct s3_options, encryption),
     .fallback = "no",
     .choices = ENCRYPTIONS,
     .help = "The encryption that each put asks of the server, for a bucket that demands it."},
    {.name = "kms_key_id",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct s3_options, kms_key_id),
     .fallback = "",
     .help = "The id, alias or ARN of the key for aws:kms; empty = the server's default."},
    {.name = "timeout",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct s3_options, timeout_ms),
     .fallback = "30s",
     .min = 1000,
     .max = 300000,
     .help = "A request fails when it has moved less than 1 KiB a second for so long."},
    {.name = "page_size",
     .type = DKV_OPTION_INT,
     .offset = offsetof(struct s3_options, page_size),
     .fallback = "1000",
     .min = 1,
     .max = 1000,
     .help = "Names in one page of a listing."},
    {.name = NULL}};

static const struct dkv_archive_ops s3_ops = {.size = sizeof(struct dkv_archive_ops),
                                              .open = s3_open,
                                              .close = s3_close,
                                              .put = s3_put,
                                              .get = s3_get,
                                              .list = s3_list,
                                              .remove = s3_remove,
                                              .keeps_versions = s3_keeps_versions};

DKV_PLUGIN_DECLARE(.name = "s3", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_ARCHIVE,
                   .abi_minor = 2, .summary = "a bucket of Amazon S3 or a compatible server",
                   .options = OPTIONS, .options_size = sizeof(struct s3_options),
                   .ops.archive = &s3_ops);
