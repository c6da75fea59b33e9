/* Adapts a transport plugin to the HTTP server, and notes the certificates of its clients. */
#ifndef NODE_SERVE_CLIENT_PORT_H
#define NODE_SERVE_CLIENT_PORT_H

#include "http/http.h"
#include "plugin/transport.h"

struct client_port {
    struct dkv_transport *transport;
    struct trust *trust; /* NULL if no transport has certificates */
    bool speaks_grpc;
};

/* The result borrows the port. */
struct http_transport client_port_transport(struct client_port *port);

#endif
