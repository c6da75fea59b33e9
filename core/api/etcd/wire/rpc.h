/* One call of a method, between a transport (gRPC or the gateway) and the method's handler.
 *
 * Both directions are gRPC messages, each behind five bytes with its length.  A call is over when
 * the transport has detached and the service has released the op.  Its memory stays until the next
 * flush, so no function here frees it under its caller.  All runs on the thread of the server. */
#ifndef API_ETCD_WIRE_RPC_H
#define API_ETCD_WIRE_RPC_H

#include "api/etcd/errors.h"
#include "api/etcd/wire/message.h"
#include "api/etcd/server.h"
#include "api/meter.h"
#include "service/auth/rights.h"

enum {
    RPC_PREFIX_BYTES = 5,
    RPC_SMALL_REQUEST_MAX = 64 << 10,
    /* Input of this size is counted with the call. */
    RPC_SHORT_REQUEST_BYTES = 4 << 10,
    /* What a client may send of a call unasked, and so what a waiting call holds at most. */
    RPC_FIRST_WINDOW_BYTES = 16 << 10,
    RPC_OUTPUT_HIGH = 256 << 10, /* A stream pauses while so much of it is unsent. */
    RPC_SHORT_RESPONSE_BYTES = 4 << 10,
    RPC_SECRET_INLINE = 256,
    RPC_SECRET_MAX = 4096,
    RPC_TEXT_MAX = 256
};

struct access_entry;
struct http_client;
struct rpc;

/* What the calls of one connection share. */
struct rpc_share {
    struct rpc_lane lanes[RPC_WAITS];
    uint64_t cancellations;
    bool is_authenticated; /* One of its calls had a valid token. */
};

enum rpc_kind { RPC_UNARY, RPC_SERVER_STREAM, RPC_BIDIRECTIONAL };

enum rpc_encoding { RPC_IDENTITY, RPC_GZIP, RPC_UNKNOWN_ENCODING };

struct rpc_method {
    const char *name;
    const char *path; /* of gRPC, or NULL */
    const char *url;  /* of the gateway, or NULL */
    const ProtobufCMessageDescriptor *request, *response;
    /* Gets rpc->request.  It ends the call, or on a bidirectional stream calls rpc_next. */
    void (*handle)(struct rpc *rpc);
    enum needs needs;
    enum rpc_kind kind;
    bool has_values;     /* Its request may be as large as an entry of the log. */
    bool is_data;        /* It counts as a read or a write of keys. */
    bool outlives_input; /* The stream goes on when the client has nothing more to send. */
    bool may_park;       /* It can wait without end, so it must notice that its client has left. */
    bool is_recipe; /* etcd runs it through a client of its own, which turns statuses into 2. */
    bool is_probe;  /* It gets no line in the access log. */
    bool is_text;   /* The response is plain text in place of a message. */
};

struct rpc_transport {
    /* The output has grown, or the call has ended. */
    void (*wake)(struct rpc *rpc);
    /* The client may send so many more bytes.  NULL: all input comes at once. */
    void (*open_window)(struct rpc *rpc, size_t len);
    /* After rpc_schedule, in a later turn.  May be NULL. */
    void (*turn)(struct rpc *rpc);
    /* For rpc_park.  False: too many requests wait.  May be NULL. */
    bool (*park)(struct rpc *rpc);
    /* Drops the output, tells the client that it is incomplete, and detaches. */
    void (*reset)(struct rpc *rpc);
    struct http_client (*client)(const struct rpc *rpc);
};

/* What a handler that has state does on events.  Each may be NULL. */
struct rpc_hooks {
    /* After rpc_await_room. */
    void (*has_room)(struct rpc *rpc);
    /* The call has ended, however that came.  It runs again after each operation that was under way
     * or that it starts. */
    void (*stop)(struct rpc *rpc);
    /* The service has released the op; `state` is freed afterwards. */
    void (*fini)(struct rpc *rpc);
};

struct rpc {
    /* All up to `op` starts zeroed. */
    struct etcd_server *server;
    const struct rpc_method *method;
    struct list link, in_due;

    /* The transport's. */
    const struct rpc_transport *transport; /* NULL once it has detached */
    void *channel;                         /* its connection or request */
    struct rpc_share *share;               /* NULL if the connection has one call at a time */
    struct pool_holder *holder;
    struct list in_channel;
    int32_t stream_id;
    bool has_begun_response;
    bool requires_leader; /* the metadata `hasleader` */
    bool is_clientv3;     /* the metadata `client-api-version` */
    enum rpc_encoding encoding;
    const struct rpc_method *asked; /* for the access log, if it is refused before rpc_begin */

    /* The handler's. */
    void *request; /* valid until the call ends, or until rpc_next */
    void *state;
    const struct rpc_hooks *hooks;
    size_t state_bytes;                   /* of a response that is being built */
    int http_status;                      /* for a page of the gateway; 0: that of `code` */
    uint64_t input_received, input_taken; /* bytes, since the call began */
    uint64_t read_leader_id;              /* whose loss fails the read; 0: none */

    enum grpc_code code; /* once has_ended */
    bool has_ended, has_input_ended, is_busy, is_in_flight, awaits_room, is_closed, is_released;
    bool must_restart;
    bool is_parked;     /* It is never in flight again. */
    bool awaits_tokens; /* It is not admitted yet: see rpc__admit. */
    bool is_doubted;    /* Its input waits until the refusal of its caller is confirmed. */
    bool lacks_body;    /* The gateway has left it unread for that. */
    bool is_handled;    /* The handler has got the request, which may have had an effect. */
    bool is_logged;     /* Its newest request needs no line in the access log any more. */
    struct access_entry *log_entry;
    enum service_credentials_kind secret_kind;
    size_t secret_len;
    char *long_secret;               /* holds what does not fit into `secret`, such as a JWT */
    char *certificate, *common_name; /* copies, if the call may park; else NULL */
    struct buf input;                /* that waits, from input_offset on */
    size_t input_offset;
    uint64_t window_end;      /* The client may send until input_received is this. */
    struct rpc_lane *lane;    /* in which it waits, or NULL */
    struct rpc_lane own_lane; /* for a call without a share */
    struct list in_lane;
    enum rpc_wait awaited;              /* while it is in a lane */
    size_t wanted_bytes, granted_bytes; /* for a response that has found no memory */
    size_t reserved_bytes;              /* for its request, until that is in flight */
    size_t held_bytes, request_bytes, queued_bytes, input_bytes, streams,
        lease_streams; /* as last counted */
    uint64_t began_us;
    uint64_t deadline_us; /* 0: none */
    uint64_t since_us;    /* of the present request, or of its last progress */
    uint64_t input_us;    /* of the last bytes from the client */
    uint64_t output_us;   /* since when the output has not moved */

    struct service_op op;
    struct evbuffer *output;
    struct message_arena arena;
    char secret[RPC_SECRET_INLINE];
    char text[RPC_TEXT_MAX]; /* of the error */
};

static inline struct rpc *rpc_of(struct service_op *op)
{
    return container_of(op, struct rpc, op);
}

/* --- for transports --- */

static inline size_t rpc_message_len(const uint8_t prefix[RPC_PREFIX_BYTES])
{
    return (size_t)prefix[1] << 24 | (size_t)prefix[2] << 16 | (size_t)prefix[3] << 8 | prefix[4];
}

static inline void rpc_put_prefix(uint8_t prefix[RPC_PREFIX_BYTES], size_t len)
{
    prefix[0] = 0;
    for (size_t i = RPC_PREFIX_BYTES - 1; i > 0; i--, len >>= 8)
        prefix[i] = (uint8_t)len;
}

/* NULL if this connection may have no more streams. */
struct rpc *rpc_new(struct etcd_server *server, const struct rpc_transport *transport,
                    void *channel, struct rpc_share *share, struct pool_holder *holder);
/* The token in a header, with or without "Bearer ". */
struct dkv_slice rpc_secret_of(struct dkv_slice field);
/* Takes such a header. */
void rpc_set_secret(struct rpc *rpc, struct dkv_slice field);
void rpc_wipe_secret(struct rpc *rpc);
/* Takes a value of grpc-timeout, of which passed_us have passed.  False: it is malformed. */
bool rpc_set_timeout(struct rpc *rpc, struct dkv_slice timeout, uint64_t passed_us);
#define RPC_BAD_TIMEOUT "grpc-timeout takes up to 8 digits and one of the units H, M, S, m, u and n"
/* After the metadata.  False: the caller is refused, and the call has ended. */
bool rpc_begin(struct rpc *rpc, const struct rpc_method *method);
/* Adds to a metric of the call's method.  The transport counts the start, after rpc_begin. */
void rpc_meter(const struct rpc *rpc, enum meter_etcd_count count, uint64_t n);
void rpc_receive(struct rpc *rpc, const uint8_t *data, size_t len);
void rpc_end_input(struct rpc *rpc);
/* After bytes were removed from rpc->output. */
void rpc_output_taken(struct rpc *rpc);
void rpc_schedule(struct rpc *rpc);
/* The transport forgets the call.  If it has not ended, it is canceled in the next turn. */
void rpc_detach(struct rpc *rpc);

/* --- for handlers; after the end of a call these do nothing --- */

/* Gives the call zeroed memory, which is freed with it. */
void *rpc_add_state(struct rpc *rpc, size_t size, const struct rpc_hooks *hooks);
/* First in each done() of the service.  False: the call has ended, now or before. */
bool rpc_goes_on(struct rpc *rpc, int status);
/* After that, for a read that has its revision.  False: a snapshot or a restore has overtaken it, so
 * no watch could begin there.  Its state is then freed, and the handler gets the request again. */
bool rpc_read_goes_on(struct rpc *rpc, uint64_t revision);
/* rpc_goes_on calls this too.  True: a call had no effect, for lack of memory or of the newest tokens,
 * or is refused by tokens that may be old.  It ends or restarts after a wait. */
bool rpc_retry_with_tokens(struct rpc *rpc, int status);
/* The error that a status means for this call. */
struct etcd_error rpc_error_of(const struct rpc *rpc, int status);
/* DKV_OK ends a stream. */
void rpc_end(struct rpc *rpc, int status);
void rpc_fail(struct rpc *rpc, enum grpc_code code, const char *format, ...) DKV_PRINTF(3, 4);

/* The header for an applied revision; 0 is the newest, or none until service_is_settled. */
Pb__Header *rpc_header(const struct rpc *rpc, uint64_t revision, Pb__Header *header_out);
/* One message, made of a generated struct and packed fields, which it takes.  Either may be NULL.
 * That ends a unary call. */
void rpc_send(struct rpc *rpc, const void *message, struct evbuffer *fields);
void rpc_send_with_bytes(struct rpc *rpc, const void *message, struct dkv_slice fields);
/* The same for a struct whose first field is the header, which rpc_header fills in. */
void rpc_respond(struct rpc *rpc, uint64_t revision, void *message, struct evbuffer *fields);
void rpc_send_header(struct rpc *rpc, uint64_t revision);

/* Whether the call may hold so many more bytes (etcd.max_response_bytes).  If not, a read that gives
 * DKV_ENOMEM to rpc_goes_on waits for them, and begins again.  Where no wait helps, the limit is logged. */
bool rpc_may_hold(struct rpc *rpc, size_t len);
void rpc_set_state_bytes(struct rpc *rpc, size_t len);
bool rpc_is_output_full(const struct rpc *rpc);
/* has_room() follows in a later turn, when the output is not full. */
void rpc_await_room(struct rpc *rpc);
/* The call waits for other clients: it gives up its slot, is never slow, and its time-out starts
 * again.  False: there is no room for another waiter. */
bool rpc_park(struct rpc *rpc);
/* A long read moves on, so its time-out starts again. */
void rpc_note_progress(struct rpc *rpc);
/* The same, and it goes on in the next turn. */
void rpc_yield(struct rpc *rpc, service_done_fn *then);
/* Notes the progress of a scan, without reading the clock for each small record. */
void rpc_note_record(struct rpc *rpc, uint64_t number, size_t value_len);
/* The handler of a bidirectional stream is ready for the next request. */
void rpc_next(struct rpc *rpc);
/* Before that: ends rpc->request, and sets it to the next one.  False: none has arrived. */
bool rpc_take_another(struct rpc *rpc);

/* --- the access log; a call's end writes its line, unless a handler has done so --- */

/* The line of a stream's present request, such as a watch that begins or is refused. */
void rpc_log_request(struct rpc *rpc, enum grpc_code code);
/* The client is the one to whom this secret belongs. */
void rpc_log_login(struct rpc *rpc, const char *secret);
/* For a stream of HTTP/2 that is refused before its metadata is read. */
void rpc_log_refused_stream(struct etcd_server *server, const char *address);

/* --- for module.c --- */

void rpc_set_limits(struct etcd_server *server, const struct etcd_limits *limits);
void rpc_run_due(struct etcd_server *server);
/* Whether rpc_run_queued has a call whose wait is over. */
bool rpc_may_dequeue(struct etcd_server *server);
void rpc_run_queued(struct etcd_server *server);
/* Ends the calls whose time is over, and those that a stopping node does not wait for. */
void rpc_sweep(struct etcd_server *server);
/* In each turn: does what did not fit into the last. */
void rpc_continue_sweep(struct etcd_server *server);
void rpc_recycle(struct etcd_server *server);
void rpc_close_all(struct etcd_server *server);

/* --- between the files rpc*.c --- */

struct service_credentials rpc__credentials(const struct service_op *op);
const void *rpc__connection(const struct service_op *op);
void rpc__keep_certificate(struct rpc *rpc);

/* Directly after service_admit. */
void rpc__log_client(struct rpc *rpc);
void rpc__log_end(struct rpc *rpc);

/* Brings the sums of memory up to date. */
void rpc__count_bytes(struct rpc *rpc);
/* These log the limit that refuses or ends the call. */
bool rpc__may_open(const struct etcd_server *server, const struct rpc_share *share,
                   struct pool_holder *holder);
bool rpc__may_keep_input(const struct rpc *rpc);
bool rpc__may_send(const struct rpc *rpc, size_t len);
bool rpc__must_drop_output(const struct rpc *rpc);

/* False: the call has joined a queue.  When rpc__dequeue gives it, the same function says true. */
bool rpc__acquire(struct rpc *rpc, enum rpc_wait what);
struct rpc *rpc__dequeue(struct etcd_server *server);
/* The call ends.  If it has waited in vain, this logs for what. */
void rpc__leave_queue(struct rpc *rpc);
void rpc__set_in_flight(struct rpc *rpc, bool is_in_flight);

void rpc__take_input(struct rpc *rpc);
/* Also DKV_OK if the call waits until the node has the newest tokens, and is admitted then. */
int rpc__admit(struct rpc *rpc);
void rpc__handle_when_settled(struct rpc *rpc);
void rpc__restart(struct rpc *rpc);
bool rpc__is_input_late(const struct rpc *rpc);
bool rpc__is_past_deadline(const struct rpc *rpc);
void rpc__end_for_deadline(struct rpc *rpc);

#endif
