/* gRPC over HTTP/2, on the connections that the HTTP server hands over.  nghttp2 does frames, HPACK
 * and flow control.  Frames are written only in grpc_flush, on the thread of the server. */
#ifndef API_ETCD_WIRE_GRPC_H
#define API_ETCD_WIRE_GRPC_H

#include <nghttp2/nghttp2.h>

#include "api/etcd/wire/rpc.h"
#include "http/http.h"

void grpc_open(struct etcd_server *server);
/* For struct http_handler. */
void grpc_take_over(void *server, struct http_tunnel *tunnel, struct bufferevent *bev);
/* In each turn: parses input that did not fit into the last. */
void grpc_continue_parsing(struct etcd_server *server);
void grpc_flush(struct etcd_server *server);
/* Closes connections that are idle or do not read. */
void grpc_sweep(struct etcd_server *server);
/* Sends GOAWAY.  Each connection closes when its calls have ended. */
void grpc_drain(struct etcd_server *server);
/* The HTTP server has ended all connections. */
void grpc_close(struct etcd_server *server);

/* --- between grpc.c, which has the connections, and grpc_stream.c --- */

/* What waits for the socket is ahead of every watch on the connection, so it is kept short. */
enum { GRPC_OUTPUT_HIGH = 256 << 10 };

/* Clients are told, because nghttp2 ends the connection at a single field that is longer. */
enum { GRPC_METADATA_MAX = 64 << 10 };

/* The headers of the stream that is being opened.  HTTP/2 sends those of one stream at a time. */
struct grpc_headers {
    const struct rpc_method *method;
    const char *advice; /* for a path that is no method */
    size_t bytes;
    bool is_post, is_grpc, has_bad_timeout;
};

struct grpc_connection {
    struct etcd_server *server;
    struct http_tunnel *tunnel;
    struct bufferevent *bev;
    nghttp2_session *session;
    struct list link, in_dirty, in_unparsed;
    struct list rpcs;
    size_t rpc_count;
    struct rpc_share share;
    struct grpc_headers headers;
    bool has_settings;        /* The client has sent its preface. */
    bool is_paused;           /* Input waits, or the client does not read. */
    bool wants_large_windows; /* A stream has outgrown its first window since the last sweep. */
    bool has_large_windows;
    bool owes_bdp_ping;
    unsigned unacked_settings;
    uint64_t active_us;       /* when it last had a call */
    uint64_t queued, written; /* bytes: given to the socket's buffer, and gone from it at a sweep */
    uint64_t written_us;
    uint64_t queued_at_bdp_ping; /* when the last one was answered */
    size_t held_bytes;           /* of the socket's buffer, as last counted */
};

/* A call is among the connection's from the opening of its stream until it detaches. */
void grpc__attach(struct grpc_connection *c, struct rpc *rpc);
void grpc__detach(struct grpc_connection *c, struct rpc *rpc);
void grpc__mark(struct grpc_connection *connection);
/* Returns an error of nghttp2 if too many answers wait for the client to read them. */
int grpc__on_ping(struct grpc_connection *c, const nghttp2_ping *ping);
void grpc__set_callbacks(nghttp2_session_callbacks *callbacks);

#endif
