#include "http.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define DATE_HEADER    "date:"
#define ETAG_HEADER    "etag:"
#define REGION_HEADER  "x-amz-bucket-region:"
#define ID_HEADER      "x-amz-request-id:"
#define VERSION_HEADER "x-amz-version-id:"
#define MARKER_HEADER  "x-amz-delete-marker:"
#define PROXY_TRACE    "Uses proxy env variable "

enum {
    BODY_BYTES_MAX = 17 << 20, /* more than any object or page */
    SPEED_MIN_BYTES = 1024,    /* in a second; less counts as silence */
    STOP_POLL_MS = 50
};

/* The pause doubles each time.  The daemon covers longer outages with its own back-off. */
enum { ATTEMPTS = 4, FIRST_PAUSE_MS = 200 };

/* The library is never unloaded, and curl_global_init is not thread-safe before libcurl 7.84. */
__attribute__((constructor)) static void initialize_curl(void)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT);
}

bool http_open(struct http *http, const struct dkv_host *host, const char *ca_file, long timeout_s)
{
    *http = (struct http){.host = host,
                          .multi = curl_multi_init(),
                          .ca_file = strdup(ca_file),
                          .timeout_s = timeout_s};
    return http->multi != NULL && http->ca_file != NULL;
}

void http_close(struct http *http)
{
    if (http->multi != NULL)
        curl_multi_cleanup(http->multi);
    free(http->ca_file);
}

bool http_add_header(struct curl_slist **headers, const char *name, const char *value)
{
    struct curl_slist *longer;
    char *line;

    if (asprintf(&line, "%s: %s", name, value) < 0)
        return false;
    longer = curl_slist_append(*headers, line);
    free(line);
    if (longer != NULL)
        *headers = longer;
    return longer != NULL;
}

static size_t take_body(char *data, size_t size, size_t count, void *ctx)
{
    struct http_response *r = ctx;
    size_t len = size * count;

    if (len == 0 || len > BODY_BYTES_MAX - r->len)
        return 0;
    if (r->len + len > r->capacity) {
        char *body = realloc(r->body, 2 * (r->len + len));

        if (body == NULL)
            return 0;
        r->body = body;
        r->capacity = 2 * (r->len + len);
    }
    memcpy(r->body + r->len, data, len);
    r->len += len;
    return len;
}

static size_t take_header(char *data, size_t size, size_t count, void *ctx)
{
    struct http_response *r = ctx;
    size_t len = size * count;
    char line[160] = "";

    memcpy(line, data, len < sizeof(line) ? len : sizeof(line) - 1);
    if (strncasecmp(line, DATE_HEADER, strlen(DATE_HEADER)) == 0)
        r->date = curl_getdate(line + strlen(DATE_HEADER), NULL);
    else if (strncasecmp(line, ETAG_HEADER, strlen(ETAG_HEADER)) == 0)
        r->has_etag = true;
    else if (strncasecmp(line, REGION_HEADER, strlen(REGION_HEADER)) == 0)
        (void)sscanf(line + strlen(REGION_HEADER), "%63s", r->region);
    else if (strncasecmp(line, ID_HEADER, strlen(ID_HEADER)) == 0)
        (void)sscanf(line + strlen(ID_HEADER), "%127s", r->request_id);
    else if (strncasecmp(line, VERSION_HEADER, strlen(VERSION_HEADER)) == 0 ||
             strncasecmp(line, MARKER_HEADER, strlen(MARKER_HEADER)) == 0)
        r->has_version = true;
    return len;
}

/* Before 8.7, only its trace tells whether libcurl uses a proxy.  The line ends with NAME == 'URL',
 * and the URL may have a password. */
static int take_trace(CURL *easy, curl_infotype type, char *data, size_t len, void *ctx)
{
    struct http_response *r = ctx;
    const char *end = data + len, *host;

    (void)easy;
    if (type != CURLINFO_TEXT || memmem(data, len, PROXY_TRACE, strlen(PROXY_TRACE)) == NULL ||
        memmem(data, len, "no_proxy ==", strlen("no_proxy ==")) != NULL ||
        memmem(data, len, "NO_PROXY ==", strlen("NO_PROXY ==")) != NULL)
        return 0;
    while (end > data && strchr("\n'/", end[-1]) != NULL)
        end--;
    host = end;
    while (host > data && strchr("@/'", host[-1]) == NULL)
        host--;
    snprintf(r->proxy, sizeof(r->proxy), "%.*s", (int)(end - host), host);
    return 0;
}

static void configure(const struct http *http, CURL *easy, const struct http_request *request,
                      struct http_response *response)
{
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, request->headers);
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "dkv/" PACKAGE_VERSION);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, http->timeout_s);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, http->timeout_s);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, (long)SPEED_MIN_BYTES);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, response->detail);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, response);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, take_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, response);
    curl_easy_setopt(easy, CURLOPT_DEBUGFUNCTION, take_trace);
    curl_easy_setopt(easy, CURLOPT_DEBUGDATA, response);
    curl_easy_setopt(easy, CURLOPT_VERBOSE, 1L);
    if (http->ca_file[0] != '\0') {
        curl_easy_setopt(easy, CURLOPT_CAINFO, http->ca_file);
        curl_easy_setopt(easy, CURLOPT_CAPATH, (char *)NULL);
    }
    curl_easy_setopt(easy, CURLOPT_TIMEOUT, request->timeout_s);
    if (request->is_direct)
        curl_easy_setopt(easy, CURLOPT_PROXY, "");
    if (response->is_put || request->body.len > 0) {
        const void *body = request->body.len == 0 ? "" : request->body.data;

        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body);
    }
}

/* curl_easy_perform would notice a stop only once a second. */
static CURLcode perform(const struct http *http)
{
    while (!http->host->is_stopping(http->host->ctx)) {
        const CURLMsg *done;
        int count;

        if (curl_multi_perform(http->multi, &count) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
        done = curl_multi_info_read(http->multi, &count);
        if (done != NULL)
            return done->data.result;
        if (curl_multi_poll(http->multi, NULL, 0, STOP_POLL_MS, NULL) != CURLM_OK)
            return CURLE_OUT_OF_MEMORY;
    }
    return CURLE_ABORTED_BY_CALLBACK;
}

void http_send(struct http *http, const struct http_request *request,
               struct http_response *response_out)
{
    CURL *easy = curl_easy_init();

    *response_out = (struct http_response){.result = CURLE_OUT_OF_MEMORY,
                                           .is_put = strcmp(request->method, "PUT") == 0};
    if (easy == NULL)
        return;
    configure(http, easy, request, response_out);
    if (curl_multi_add_handle(http->multi, easy) == CURLM_OK) {
        response_out->result = perform(http);
        curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &response_out->status);
        curl_easy_getinfo(easy, CURLINFO_HTTP_CONNECTCODE, &response_out->tunnel_status);
        curl_multi_remove_handle(http->multi, easy);
    }
    curl_easy_cleanup(easy);
}

void http_response_fini(struct http_response *response)
{
    free(response->body);
    response->body = NULL;
}

bool http_back_off(const struct http *http, unsigned attempt)
{
    uint64_t ms = (uint64_t)FIRST_PAUSE_MS << attempt;

    if (attempt + 1 >= ATTEMPTS)
        return false;
    for (uint64_t slept = 0; slept < ms && !http->host->is_stopping(http->host->ctx);
         slept += STOP_POLL_MS)
        (void)poll(NULL, 0, STOP_POLL_MS);
    return true;
}
