/* The JSON gateway: etcd's methods as POST requests of HTTP/1.1, and /health and /version.
 *
 * These are the members of a struct http_handler, whose ctx is the struct etcd_server. */
#ifndef API_ETCD_WIRE_GATEWAY_H
#define API_ETCD_WIRE_GATEWAY_H

#include "api/etcd/wire/rpc.h"
#include "http/http.h"

void gateway_request(void *server, struct http_request *request);
uint64_t gateway_body_limit(void *server, struct http_request *request);
bool gateway_is_urgent(void *server, const struct http_request *request);
const char *gateway_error_body(void *server, const struct http_error *error, struct buf *body);
int gateway_error_status(void *server, const struct http_error *error);
/* Writes the line in the access log of a request that has had no call. */
void gateway_log_request(void *ctx, struct http_request *request, int status);

#endif
