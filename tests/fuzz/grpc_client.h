/* A gRPC client that writes its own frames, so that it can break the rules of HTTP/2.  It asserts
 * that the server keeps them: a call ends once, with a known status, after whole messages of its
 * method's type, and a unary call that succeeds has exactly one. */
#ifndef TESTS_FUZZ_GRPC_CLIENT_H
#define TESTS_FUZZ_GRPC_CLIENT_H

#include <nghttp2/nghttp2.h>

#include "etcd_world.h"

enum { GRPC_CLIENT_CALLS_MAX = 64, GRPC_CLIENT_WINDOW_LARGE = 1 << 29, GRPC_NO_STATUS = -1 };

/* Inputs name a method by its number, so a new one goes to the end. */
enum grpc_client_method {
    CALL_RANGE,
    CALL_PUT,
    CALL_WATCH,
    CALL_KEEP_ALIVE,
    CALL_GRANT,
    CALL_METHODS = 23
};

struct grpc_call {
    uint32_t stream_id;
    const struct rpc_method *method; /* NULL: the server has none, or the headers are the input's */
    struct buf data;                 /* of a message that is not whole yet */
    unsigned messages;
    int status;
    bool has_sent_end, is_canceled; /* by the client */
    bool has_headers, is_reset;
    /* Gets each response, or is NULL. */
    void (*on_message)(void *ctx, const ProtobufCMessage *message);
    void *ctx;
};

struct grpc_client {
    struct etcd_socket *socket;
    nghttp2_hd_inflater *inflater;
    struct grpc_call calls[GRPC_CLIENT_CALLS_MAX];
    size_t call_count;
    size_t checked; /* bytes of the socket's input */
    bool has_goaway;
};

/* `window` is how much each stream may receive before a WINDOW_UPDATE. */
void grpc_client_init(struct grpc_client *client, struct etcd_world *world, uint32_t window);
void grpc_client_fini(struct grpc_client *client);

/* Takes the next stream id, and sends nothing.  NULL if there are too many calls. */
struct grpc_call *grpc_client_add_call(struct grpc_client *client);
/* The same with headers.  Any number is a method; `token` may be NULL. */
struct grpc_call *grpc_client_call(struct grpc_client *client, unsigned method, const char *token);
void grpc_client_send_frame(struct grpc_client *client, uint8_t type, uint8_t flags,
                            uint32_t stream_id, struct dkv_slice payload);
/* RST_STREAM and WINDOW_UPDATE have one number as their payload. */
void grpc_client_send_number(struct grpc_client *client, uint8_t type, uint32_t stream_id,
                             uint32_t number);
void grpc_client_set_window(struct grpc_client *client, uint32_t window);
/* In DATA frames of at most `piece` bytes; 0 stands for the largest. */
void grpc_client_send_message(struct grpc_client *client, const struct grpc_call *call,
                              struct dkv_slice message, size_t piece);
void grpc_client_send_end(struct grpc_client *client, struct grpc_call *call);

/* Checks the frames that have arrived, and brings the calls up to date. */
void grpc_client_check(struct grpc_client *client);

#endif
