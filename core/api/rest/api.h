/* The REST API: which handler answers which path, on top of core/http and core/service.
 *
 * One instance for each thread that serves REST.  It borrows the service and the origins.  A request whose client
 * has left is finished all the same: what was proposed still takes effect. */
#ifndef API_REST_API_H
#define API_REST_API_H

#include "api/origins.h"
#include "service/service.h"

struct api;
struct buf;
struct http_error;
struct http_request;
struct meter;
struct trust;

struct api *api_new(struct service *service, const struct api_access *origins);
/* For the configuration of each HTTP server, which then borrows the origins. */
struct http_cors api_cors(const struct api_access *origins);
void api_free(struct api **api); /* nothing may be pending in the service */
/* Borrows the trust, and the names for GET /node; etcd is NULL without that API. */
void api_set_transports(struct api *api, struct trust *trust, const char *peer, const char *http,
                        const char *etcd);
/* Whether metrics.listen has etcd's series too. */
void api_set_etcd_metrics(struct api *api, bool is_on);
/* Answers /metrics on etcd.listen. */
void api_handle_etcd_metrics(struct api *api, struct http_request *request);

/* Borrows this thread's meter, which counts the requests of all protocols. */
struct meter *api_meter(const struct api *api);

/* Whether Host and Origin permit an answer: the defence against web pages of other sites. */
bool api_allows_request(const struct api *api, const struct http_request *request);

/* For struct http_handler: ctx is the struct api. */
void api_handle(void *ctx, struct http_request *request);
/* How many bytes of body this request may have, by its head alone; refused with 413 above. */
uint64_t api_body_limit(void *ctx, struct http_request *request);
/* Probes are answered also when the node is full. */
bool api_is_probe(void *ctx, const struct http_request *request);
void api_count(void *ctx, const struct http_request *request, int status, uint64_t elapsed_us);
/* Writes its line of the access log, unless it has had one. */
void api_log_request(void *ctx, struct http_request *request, int status);
void api_count_connections(struct api *api, uint64_t connections);
/* The handler of metrics.listen: /metrics without a token, and the probes. */
void api_handle_metrics(void *ctx, struct http_request *request);
/* The body of an error that the server answers by itself. */
const char *api_error_body(void *ctx, const struct http_error *error, struct buf *body);

#endif
