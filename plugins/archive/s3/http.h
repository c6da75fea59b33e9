/* One HTTP exchange at a time through libcurl, on a connection that is kept. */
#ifndef S3_HTTP_H
#define S3_HTTP_H

#include <curl/curl.h>

#include "dkv/plugin.h"

struct http {
    const struct dkv_host *host;
    CURLM *multi;
    char *ca_file; /* "": the system's */
    long timeout_s;
};

struct http_request {
    const char *method, *url;
    struct curl_slist *headers;
    struct dkv_slice body; /* of a PUT or POST */
    long timeout_s;        /* for the whole exchange; 0: only silence ends it */
    bool is_direct;        /* It bypasses any proxy. */
};

struct http_response {
    CURLcode result;
    char detail[CURL_ERROR_SIZE]; /* of a failed result */
    long status;
    bool is_put;
    char proxy[64];     /* host and port of the proxy that libcurl has chosen, or "" */
    long tunnel_status; /* of the proxy's answer to CONNECT, or 0 */
    char request_id[128];
    bool has_etag;
    bool has_version; /* It names a version of the object, or a delete marker. */
    time_t date;      /* of the server; not positive if it is unknown */
    char region[64];  /* from x-amz-bucket-region, or "" */
    char *body;
    size_t len, capacity;
};

/* http_close follows also after a failure. */
bool http_open(struct http *http, const struct dkv_host *host, const char *ca_file, long timeout_s);
void http_close(struct http *http);

bool http_add_header(struct curl_slist **headers, const char *name, const char *value);

/* Follows no redirect.  A stop of the host ends it with CURLE_ABORTED_BY_CALLBACK, and a body that
 * is too long with CURLE_WRITE_ERROR. */
void http_send(struct http *http, const struct http_request *request,
               struct http_response *response_out);
void http_response_fini(struct http_response *response);
/* Pauses after a failed attempt, counted from 0, or returns false if that was the last. */
bool http_back_off(const struct http *http, unsigned attempt);

#endif
