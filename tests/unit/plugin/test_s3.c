/* The parts of the S3 plugin that need no server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "archive/s3/listing.h"
#include "archive/s3/location.h"
#include "archive/s3/provider.h"
#include "archive/s3/session.h"
#include "archive/s3/sign.h"
#include "base/buf.h"

/* These are the inputs and signatures of the four examples for the Authorization header in Amazon's
 * S3 API reference. */
static const struct example {
    const char *method, *path, *query, *body, *date, *range, *storage_class, *signature;
} EXAMPLES[] = {{"GET", "/test.txt", "", "", "", "bytes=0-9", "",
                 "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"},
                {"PUT", "/test%24file.text", "", "Welcome to Amazon S3.",
                 "Fri, 24 May 2013 00:00:00 GMT", "", "REDUCED_REDUNDANCY",
                 "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd"},
                {"GET", "/", "lifecycle=", "", "", "", "",
                 "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
                {"GET", "/", "max-keys=2&prefix=J", "", "", "", "",
                 "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"}};

static void check_example(const struct example *e)
{
    char hash[SIGN_HASH_SIZE], *authorization;
    const struct sign_field headers[] = {{"date", e->date},
                                         {"host", "examplebucket.s3.amazonaws.com"},
                                         {"range", e->range},
                                         {"x-amz-content-sha256", hash},
                                         {"x-amz-date", "20130524T000000Z"},
                                         {"x-amz-storage-class", e->storage_class},
                                         {NULL, NULL}};
    const struct sign_request request = {.method = e->method,
                                         .path = e->path,
                                         .query = e->query,
                                         .headers = headers,
                                         .body_hash = hash,
                                         .time = "20130524T000000Z",
                                         .region = "us-east-1",
                                         .key_id = "ID",
                                         .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};

    assert_true(sign_hash((struct dkv_slice){e->body, strlen(e->body)}, hash));
    authorization = sign_authorization(&request);
    assert_non_null(strstr(authorization, "Credential=ID/20130524/us-east-1/s3/aws4_request,"));
    assert_string_equal(strrchr(authorization, '=') + 1, e->signature);
    free(authorization);
}

static void test_signatures_equal_those_of_aws(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(EXAMPLES) / sizeof(EXAMPLES[0]); i++)
        check_example(&EXAMPLES[i]);
}

static void test_queries_are_canonical(void **state)
{
    char *query = sign_query((const struct sign_field[]){
        {"a", ""}, {"b", "1+/= &\xc3\xa9"}, {"c", "-._~"}, {NULL, NULL}});

    (void)state;
    assert_string_equal(query, "b=1%2B%2F%3D%20%26%C3%A9&c=-._~");
    free(query);
}

/* NULL stands for a refusal. */
static void check_url(const char *location, const char *endpoint, const char *region,
                      const char *wanted)
{
    const struct dkv_archive_args args = {
        .location = location, .endpoint = endpoint, .region = region};
    struct dkv_error err = {0};
    struct buf url = {0};
    struct location l;

    assert_int_equal(location_parse(&args, ADDRESSING_AUTO, &l, &err),
                     wanted == NULL ? DKV_EINVAL : DKV_OK);
    if (wanted == NULL)
        return;
    buf_addf(&url, "%s://%s%s/%s", l.scheme, l.host, l.bucket_path, l.prefix);
    assert_string_equal((char *)url.data, wanted);
    buf_fini(&url);
}

static void test_locations(void **state)
{
    static const char *const refused[] = {"", "/p", "host:9000/b", "bkt//p", "bkt/a b", "bkt/../p"};

    (void)state;
    check_url("bkt/a/b", "", "eu-west-1", "https://bkt.s3.eu-west-1.amazonaws.com/a/b/");
    check_url("b.kt/", "", "cn-north-1", "https://s3.cn-north-1.amazonaws.com.cn/b.kt/");
    check_url("bkt", "", "eusc-de-east-1", "https://bkt.s3.eusc-de-east-1.amazonaws.eu/");
    check_url("bkt", "", "us-isob-east-1", "https://bkt.s3.us-isob-east-1.sc2s.sgov.gov/");
    check_url("bkt", "", "us-gov-west-1", "https://bkt.s3.us-gov-west-1.amazonaws.com/");
    check_url("bkt/p/", "http://[::1]:9000/", "r", "http://[::1]:9000/bkt/p/");
    check_url("bkt", "https://s3.example:443", "r", "https://s3.example/bkt/");
    check_url("bkt", "https://s3.example/bkt", "r", NULL);
    check_url("bkt", "ftp://s3.example", "r", NULL);
    for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
        check_url(refused[i], "", "r", NULL);
}

#define PAGE(content) "<ListBucketResult xmlns='x'>" content "</ListBucketResult>"
#define ENTRY(key)    "<Contents><Size>7</Size><Key>" key "</Key></Contents>"
#define LAST          "<IsTruncated>false</IsTruncated>"
#define MORE(token)                                                                                \
    "<IsTruncated>true</IsTruncated><NextContinuationToken>" token "</NextContinuationToken>"

static bool note_name(void *names, const char *name, uint64_t size)
{
    buf_addf(names, "%s:%d ", name, (int)size);
    return true;
}

/* `wanted` has the names and the next token, or is NULL for a failure. */
static void check_page(const char *xml, const char *wanted)
{
    struct buf got = {0};
    struct listing listing = {.prefix = "p/", .each = note_name, .ctx = &got, .token = "old"};
    struct dkv_error err = {0};

    assert_int_equal(listing_read_page(&listing, (struct dkv_slice){xml, strlen(xml)}, &err),
                     wanted == NULL ? DKV_EIO : DKV_OK);
    buf_addf(&got, "%s", listing.token);
    if (wanted != NULL)
        assert_string_equal((char *)got.data, wanted);
    buf_fini(&got);
}

static void test_pages_and_escaped_names(void **state)
{
    (void)state;
    check_page(PAGE(LAST), "");
    check_page(PAGE(MORE("a+b&amp;%2F=")), "a+b&%2F=");
    check_page(PAGE(ENTRY("p/") ENTRY("p&#47;a") ENTRY("p/%41") ENTRY("p/b&lt;") LAST), "a:7 ");
    check_page(PAGE(ENTRY("p%2Fa%2fb") ENTRY("p/c%00") ENTRY("p/d+e") ENTRY("p/%") LAST
                    "<EncodingType>url</EncodingType>"),
               "a/b:7 ");
}

static void test_no_doubtful_page_is_an_empty_listing(void **state)
{
    char xml[] = PAGE(LAST ENTRY("p/a"));

    (void)state;
    for (size_t len = strlen(xml); len-- > 0;) {
        xml[len] = '\0';
        check_page(xml, NULL);
    }
    check_page("<Error><Code>InternalError</Code></Error>", NULL);
    check_page("<!DOCTYPE x []>" PAGE(LAST), NULL);
    check_page(PAGE(""), NULL);
    check_page(PAGE(MORE("")), NULL);
    check_page(PAGE(MORE("old")), NULL);
    check_page(PAGE(LAST ENTRY("p%2Fa")), NULL);
    check_page(PAGE(LAST "<Contents/>"), NULL);
}

#define WEB      "AWS_WEB_IDENTITY_TOKEN_FILE=/t AWS_ROLE_ARN=r "
#define FULL     "AWS_CONTAINER_CREDENTIALS_FULL_URI="
#define RELATIVE "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI="

/* This only parses: the test links no code that sends.  `wanted` is NULL for a refusal. */
static void check_provider(const char *endpoint, const char *variables, const char *wanted)
{
    const struct dkv_archive_args args = {.location = "bkt", .endpoint = endpoint, .region = "r-1"};
    char *text = strdup(variables), *rest = text, *list[8] = {NULL}, **saved = environ;
    struct dkv_error err = {0};
    struct provider provider;
    struct location bucket;
    int status;

    assert_int_equal(location_parse(&args, ADDRESSING_AUTO, &bucket, &err), DKV_OK);
    for (size_t i = 0; rest != NULL; i++)
        list[i] = strsep(&rest, " ");
    environ = list;
    status = provider_from_environment(&bucket, &provider, &err);
    environ = saved;
    assert_int_equal(status, wanted == NULL ? DKV_EINVAL : DKV_OK);
    if (wanted != NULL)
        assert_string_equal(provider.url, wanted);
    free(text);
}

static void test_the_url_of_sts(void **state)
{
    static const char REGIONAL[] = "https://sts.r-1.amazonaws.com/";

    (void)state;
    check_provider("", "", NULL);
    check_provider("", WEB FULL "http://localhost", REGIONAL);
    check_provider("", WEB "AWS_DEFAULT_REGION=d AWS_REGION=cn-1\n",
                   "https://sts.cn-1.amazonaws.com.cn/");
    check_provider("https://s3.us-iso-east-1.c2s.ic.gov", WEB "AWS_REGION=us-iso-east-1",
                   "https://sts.us-iso-east-1.c2s.ic.gov/");
    check_provider("", WEB "AWS_REGION=a.example/", NULL);
    check_provider("", WEB "AWS_ENDPOINT_URL=http://a AWS_ENDPOINT_URL_STS=http://b/c",
                   "http://b/c");
    check_provider("", WEB "AWS_ENDPOINT_URL=http://a AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=True",
                   REGIONAL);
    check_provider("https://s3.dualstack.r-1.amazonaws.com", WEB, REGIONAL);
    check_provider("https://s3.amazonaws.com.example", WEB, NULL);
}

static void test_the_url_of_a_container_endpoint(void **state)
{
    (void)state;
    check_provider("", RELATIVE "/v2/x " FULL "http://localhost", "http://169.254.170.2/v2/x");
    check_provider("", FULL "http://169.254.170.23/v1", "http://169.254.170.23/v1");
    check_provider("", FULL "http://[fd00:ec2::23]/v1", "http://[fd00:ec2::23]/v1");
    check_provider("", FULL "http://127.1.2.3:81/?a", "http://127.1.2.3:81/?a");
    check_provider("", FULL "https://a.example", "https://a.example");
    check_provider("", RELATIVE ".example/", NULL);
    check_provider("", FULL "http://192.0.2.1/", NULL);
    check_provider("", FULL "http://127.0.0.1.example/", NULL);
    check_provider("", FULL "http://user@localhost/", NULL);
    check_provider("", FULL "ftp://localhost/", NULL);
}

/* Returns -1 if the time is not understood. */
static time_t expiration_of(const char *text)
{
    struct session session;
    struct buf json = {0};

    buf_addf(&json, "{\"AccessKeyId\":\"i\",\"SecretAccessKey\":\"s\",\"Expiration\":\"%s\"}",
             text);
    assert_true(session_parse_json((struct dkv_slice){json.data, json.len}, &session));
    buf_fini(&json);
    return session.has_expiration ? session.expiration : -1;
}

static void test_expirations(void **state)
{
    (void)state;
    assert_int_equal(expiration_of("2001-09-09T01:46:40Z"), 1000000000);
    assert_int_equal(expiration_of("2001-09-09T07:16:40.123456789+05:30"), 1000000000);
    assert_int_equal(expiration_of("2001-09-08T17:46:40-08:00"), 1000000000);
    assert_int_equal(expiration_of("2001-09-09T01:46:40+"), -1);
    assert_int_equal(expiration_of("soon"), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_signatures_equal_those_of_aws),
                                       cmocka_unit_test(test_queries_are_canonical),
                                       cmocka_unit_test(test_locations),
                                       cmocka_unit_test(test_the_url_of_sts),
                                       cmocka_unit_test(test_the_url_of_a_container_endpoint),
                                       cmocka_unit_test(test_expirations),
                                       cmocka_unit_test(test_pages_and_escaped_names),
                                       cmocka_unit_test(test_no_doubtful_page_is_an_empty_listing)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
