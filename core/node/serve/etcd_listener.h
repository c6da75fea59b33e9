/* etcd.listen on one serving thread: an HTTP server whose handler is the module.  rest.c owns it,
 * and shares its service with it. */
#ifndef NODE_SERVE_ETCD_LISTENER_H
#define NODE_SERVE_ETCD_LISTENER_H

#include "http/http.h"
#include "node/serve/rest.h"

struct api;
struct service;

/* All NULL if etcd.listen is not set. */
struct etcd_listener {
    const struct etcd_module *module;
    struct etcd_server *server;
    struct http_server *http;
};

/* Opens the module's side, and fills in the handler.  The caller makes listener->http with it. */
void etcd_listener_open(struct etcd_listener *listener, const struct rest_config *config,
                        struct service *service, struct api *api, struct http_handler *handler_out);
void etcd_listener_set_limits(struct etcd_listener *listener, const struct rest_limits *limits);
/* At the end of the loop's turn.  Returns the number of open connections. */
uint32_t etcd_listener_flush(struct etcd_listener *listener);
/* After http_server_drain and service_drain. */
void etcd_listener_drain(struct etcd_listener *listener);
/* After service_cancel and kv_reader_close, and before service_free. */
void etcd_listener_close(struct etcd_listener *listener);

#endif
