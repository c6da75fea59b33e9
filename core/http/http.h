/* The HTTP/1.1 server: strict, pipelining, one per event loop; it knows nothing of keys.
 *
 * Thread: a server, its connections and its requests belong to the thread of the event base they
 * were made with (a base without locks).  Several servers may listen on one address (reuse_port).
 *
 * A request is handed over when its head and its body, unless that is streamed, are there.  It is then
 * the handler's until it is answered: exactly once, now or later, also after on_abort.  Everything reachable from the
 * request is borrowed until the answer is complete.  Answers leave in the order of the requests,
 * whatever the order in which they are given.  Of one connection only GET and HEAD are the handler's
 * side by side; anything else waits for the answers before it, and what follows waits for its own.
 *
 * Malformed requests, limits and time-outs are answered here and never reach the handler; an
 * answer given here has outcome "none": nothing was done.  docs/reference/http.md lists the limits. */
#ifndef HTTP_HTTP_H
#define HTTP_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <event2/util.h>

#include "dkv/certificate.h"
#include "dkv/types.h"

struct access_entry;
struct buf;
struct bufferevent;
struct evbuffer;
struct event_base;
struct http_server;
struct pool;
struct pool_holder;

enum http_method {
    HTTP_GET,
    HTTP_HEAD,
    HTTP_PUT,
    HTTP_POST,
    HTTP_DELETE,
    HTTP_OPTIONS,
};

/* Header fields that are found without a search. */
enum http_field {
    HTTP_FIELD_OTHER,
    HTTP_HOST,
    HTTP_CONTENT_LENGTH,
    HTTP_TRANSFER_ENCODING,
    HTTP_CONNECTION,
    HTTP_EXPECT,
    HTTP_TRAILER,
    HTTP_CONTENT_ENCODING,
    HTTP_CONTENT_RANGE,
    HTTP_AUTHORIZATION,
    HTTP_ORIGIN,
    HTTP_IF_MATCH,
    HTTP_IF_NONE_MATCH,
    HTTP_IDEMPOTENCY_KEY,
    HTTP_FIELD_COUNT,
};

enum http_abort {
    HTTP_ABORT_HALF_CLOSED, /* the client sends no more; an answer reaches it, if it is still there */
    HTTP_ABORT_GONE,        /* nobody will read the answer; may follow the other */
};

struct http_request {
    enum http_method method;
    struct dkv_slice path;  /* not decoded */
    struct dkv_slice query; /* without '?'; data is NULL when there is no '?' */
    struct dkv_slice body;
    uint64_t id; /* unique in this process */
    struct pool_holder *holder;
    const char *error_code; /* of its answer, static; NULL unless that is an error with a code */

    /* The handler's own, zero at first. */
    void *user;
    struct access_entry *log_entry; /* until http_handler.ended */
    bool is_logged;                 /* It needs no line in the access log any more. */
    uint8_t label;                  /* under which the handler counts the request */
    /* While there is memory for answers, idle_timeout_ms takes the place of write_timeout_ms. */
    bool allows_slow_reader;
    /* The client left while the answer is outstanding: a long poll stops waiting.  The request
     * must still be answered, from here or later. */
    void (*on_abort)(struct http_request *req, enum http_abort why);
    /* After http_reply_chunk said DKV_PENDING: there is room again. */
    void (*on_drain)(struct http_request *req);
    /* After http_request_read_body said HTTP_BODY_WAIT: call it again.  If the connection is lost
     * meanwhile, on_abort comes instead. */
    void (*on_body)(struct http_request *req);
};

/* An error that the server has found, to be put in words by error_body. */
struct http_error {
    int status;
    const char *code;   /* a stable word, like "value_too_long" */
    const char *detail; /* what and why, for people */
    uint64_t request_id;
    struct dkv_slice path; /* empty if the head could not be read */
};

/* ---- Reading a request ---- */

/* data is NULL when the field is absent.  A field of the list above is there once at most, except
 * Connection, of which this is the first. */
struct dkv_slice http_request_field(const struct http_request *req, enum http_field field);
/* Any field by its name, whatever the case; the first if there are several. */
struct dkv_slice http_request_header(const struct http_request *req, const char *name);
/* Its body counts as empty, but the client may have meant one that ends with the connection. */
bool http_request_lacks_length(const struct http_request *req);
uint64_t http_request_age_us(const struct http_request *req); /* since it was handed over */
/* From the end of its head until it was handed over. */
uint64_t http_request_delay_us(const struct http_request *req);
/* Since the end of its head; 0 if that could not be read. */
uint64_t http_request_duration_us(const struct http_request *req);
/* False when nobody will read the answer.  It has to be given all the same. */
bool http_request_has_client(const struct http_request *req);
/* The client sends no more, or is gone: on_abort has been called, or would have been. */
bool http_request_is_half_closed(const struct http_request *req);
/* It has had to wait, and its client has closed the connection, which may not have been read yet. */
bool http_request_is_abandoned(const struct http_request *req);
/* Who is at the other end of a connection. */
struct http_client {
    const char *address;     /* as text, without the port */
    const char *identity;    /* the name in its certificate, which it has proved; "" without one */
    const char *common_name; /* the CN of that certificate; NULL if the transport has given none */
    uint64_t stall_us;       /* So long its newest request may have waited for a frozen thread. */
};

/* A client that is gone has the address "", and no certificate. */
struct http_client http_request_client(const struct http_request *req);
const char *http_method_text(enum http_method method);

/* Percent-decodes a part of a path once, bytes as they come.  out has room for part.len bytes and
 * may be part.data.  DKV_EINVAL when a '%' is not followed by two hex digits. */
int http_decode(struct dkv_slice part, void *out, size_t *len_out);
/* The same for a name or value of a query, where '+' is a blank: every HTTP library writes it so. */
int http_query_decode(struct dkv_slice part, void *out, size_t *len_out);
/* The next name=value of a query, neither decoded; value.data is NULL when there is no '='.
 * *rest starts as the query and is moved on; false at the end. */
bool http_query_next(struct dkv_slice *rest, struct dkv_slice *name_out,
                     struct dkv_slice *value_out);
/* Whether a name or value as it stands in a query, decoded, is this text. */
bool http_query_is(struct dkv_slice part, const char *text);
/* The raw value of the first parameter whose decoded name is this one; false when absent. */
bool http_query_find(struct dkv_slice query, const char *name, struct dkv_slice *value_out);

/* ---- Requests that last ---- */

/* The request waits for an event, as a watch does.  Until it is answered it counts against
 * waiting_max and not in_flight_max, and it is never slow.  The handler ends it when the server
 * drains; its connection is then closed after half a second, whether the client has read or not.
 * Each call restarts its age.  False: too many requests or bytes are parked, and nothing has changed. */
bool http_request_park(struct http_request *req);
/* The request is expected to take long, as a backup does.  It stays in flight, but is never slow. */
void http_request_set_lengthy(struct http_request *req);

/* Only from body_limit, whose result is then ignored.  The request is handed over without its body,
 * which may have any length.  An answer before the end of the body closes the connection. */
void http_request_stream_body(struct http_request *req);
bool http_request_is_streamed(struct http_request *req); /* until the end of the body is read */

enum http_body {
    HTTP_BODY_FULL,  /* The buffer is filled.  The client waits until the next call. */
    HTTP_BODY_WAIT,  /* All that has arrived is appended, and on_body follows. */
    HTTP_BODY_END,   /* The body is complete; so is that of a request without one. */
    HTTP_BODY_FAILED /* It is malformed, cut short or too slow: answer with *error_out. */
};

/* Appends to `to` until that has fill_to bytes.  on_body must be set.  The first call sends
 * 100 Continue, if the client waits for it.  Time-outs run only after HTTP_BODY_WAIT. */
enum http_body http_request_read_body(struct http_request *req, struct buf *to, size_t fill_to,
                                      struct http_error *error_out);

/* ---- Answering it ---- */

/* What an answer's head says besides status, length and what every answer says. */
struct http_reply_fields {
    const char *content_type; /* NULL: none */
    const char *extra;        /* further whole lines, each with its CRLF; or NULL */
    uint64_t etag;            /* the N of ETag: "N" */
    uint32_t retry_after_s;   /* 0: none */
    bool has_etag;
    bool is_cacheable; /* Cache-Control: no-cache instead of no-store, so that clients revalidate */
    bool close;        /* close the connection after this answer */
    /* For http_reply to a POST: the start of a long body, which is moved and not copied; or NULL. */
    struct evbuffer *body_start;
    /* For http_reply: the buffer that holds just the body, if the server may take its memory; or NULL. */
    struct buf *body_owner;
};

/* The whole answer at once.  fields may be NULL; body is borrowed for the call.  A GET whose answer
 * has to wait for memory is handed over again. */
void http_reply(struct http_request *req, int status, const struct http_reply_fields *fields,
                const void *body, size_t len);
/* In place of an answer to a read: the request is handed over again when `len` bytes are reserved for
 * it.  False: it cannot wait, and still needs an answer. */
bool http_reply_postpone(struct http_request *req, size_t len);
/* An error in the style of the server's error body (below). */
void http_reply_error(struct http_request *req, int status, const char *code, const char *detail);

/* In parts: start, then any number of chunks, then end. */
void http_reply_start(struct http_request *req, int status, const struct http_reply_fields *fields);
/* DKV_OK; DKV_PENDING when taken, but the client is slow: go on after on_drain; DKV_ECANCELED when
 * nobody wants the body: go to http_reply_end. */
int http_reply_chunk(struct http_request *req, const void *data, size_t len);
/* The same for a chunk that begins with the content of `first`, which is moved.  That may be NULL. */
int http_reply_chunk_after(struct http_request *req, struct evbuffer *first, const void *data,
                           size_t len);
/* For streams that can wait, and so leave memory to other answers.  No on_drain follows. */
bool http_reply_has_room(const struct http_request *req, size_t len);
enum { HTTP_REFUSAL_SIZE = 192 };
/* For a handler that refuses a request for lack of that room: logs the limit, and describes it. */
void http_report_no_room(const struct http_request *req, char detail_out[HTTP_REFUSAL_SIZE]);
/* The request is gone after this. */
void http_reply_end(struct http_request *req);
/* Gives up an answer that has started: the connection is closed, because there is no other way
 * to tell the client that the rest will not come. */
void http_reply_abort(struct http_request *req);

/* ---- Connections that speak HTTP/2 ---- */

/* A connection that the handler has taken over.  It still counts against connections_max and
 * connections_per_ip_max, and may be closed for another, but has none of the server's time-outs.
 * A drain waits until the handler closes it. */
struct http_tunnel;

/* From take_over, unless that closes the tunnel.  lost() is called if the server ends the
 * connection: the client's certificate is no longer valid, its place is needed, or the server is
 * freed.  The tunnel and its bufferevent are gone after that call. */
void http_tunnel_bind(struct http_tunnel *tunnel, void (*lost)(void *ctx), void *ctx);
struct http_client http_tunnel_client(const struct http_tunnel *tunnel);
struct pool_holder *http_tunnel_holder(const struct http_tunnel *tunnel);
/* From the read callback: ends the turn of the loop after it, if turn_max_us has passed. */
void http_tunnel_pace(struct http_tunnel *tunnel);
/* Writes the output as far as the socket takes it, and never calls back.  If some is left, the loop
 * writes it, and the bufferevent's write callback reports progress. */
void http_tunnel_flush(struct http_tunnel *tunnel);
/* Gives the tunnel and its bufferevent back; no callback follows.  The client has two seconds to
 * take what the output holds.  May be called from the bufferevent's callbacks. */
void http_tunnel_close(struct http_tunnel *tunnel);

/* ---- The server ---- */

#define HTTP_IDENTITY_MAX 256 /* bytes with the NUL */

/* How bytes travel: filled in from a transport plugin, or http_transport_plain. */
struct http_transport {
    void *ctx;
    /* As dkv_transport_ops.wrap for the server's side of fd. */
    int (*wrap)(void *ctx, struct event_base *base, evutil_socket_t fd,
                struct bufferevent **bev_out, struct dkv_error *err);
    /* Writes now what the output holds, as far as the socket takes it, without a round of the
     * event loop; NULL leaves it to the loop.  Never calls back. */
    void (*flush)(void *ctx, struct bufferevent *bev);
    /* Tells the client that the answer was the last; the output is empty.  NULL, or an error: a FIN does. */
    int (*end)(void *ctx, struct bufferevent *bev);
    /* Whom the client's certificate names, as it is judged now; "" if there is none, or it has no name.  False
     * if it is not good any more.  NULL: there never is one. */
    bool (*identify)(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out);
    /* When this number changes, all clients are identified again.  May be NULL. */
    const _Atomic unsigned *epoch;
    /* A cheap check for the requests that come before that.  It must be set if `epoch` is. */
    bool (*is_revoked)(void *ctx, const struct dkv_certificate_id *id);
    /* Why a connection has failed, for the log; first thing after that.  NULL: nobody can say. */
    void (*explain)(void *ctx, struct bufferevent *bev, struct dkv_error *why_out);
    bool is_encrypted; /* only who speaks plain HTTP gets an answer in the clear: a refusal */
};

extern const struct http_transport http_transport_plain;

#define HTTP_NOT_TIMED UINT64_MAX

struct http_handler {
    void *ctx;
    void (*request)(void *ctx, struct http_request *req);
    /* Asked after the head of a request that has a body: how many bytes may it have?  It may also
     * answer the request at once (wrong method, no permission); the body is then not read and the
     * connection closed after the answer.  NULL: config->body_max for all. */
    uint64_t (*body_limit)(void *ctx, struct http_request *req);
    /* Whether a request is handed over although in_flight_max are: for probes, which ask just then.
     * Some are even then too many (HTTP_URGENT_MAX).  NULL: none is. */
    bool (*is_urgent)(void *ctx, const struct http_request *req);
    /* Requests beyond in_flight_max or in_flight_bytes_max wait without queue_timeout_ms. */
    bool queues;
    /* Appends the body of an error to body and returns its content type.  NULL: it has none. */
    const char *(*error_body)(void *ctx, const struct http_error *error, struct buf *body);
    /* The status to send in place of error->status, which error_body still sees.  NULL: that one. */
    int (*error_status)(void *ctx, const struct http_error *error);
    /* The answer to a request was complete config->slow_us or more after it was handed over.
     * status 0: it was not given, for the client had left.  NULL: nobody wants to know. */
    void (*slow)(void *ctx, const struct http_request *req, int status, uint64_t elapsed_us);
    /* Once for every answer, also for the server's own; status as for slow.  elapsed_us is
     * HTTP_NOT_TIMED if the request was parked, lengthy or never handed over.  May be NULL. */
    void (*answered)(void *ctx, const struct http_request *req, int status, uint64_t elapsed_us);
    /* The last call about a request, also one that was never handed over or answered, for which the
     * status is 0.  The path is empty if the head could not be read.  May be NULL. */
    void (*ended)(void *ctx, struct http_request *req, int status);
    struct pool *answers; /* for unsent answers; NULL: the server's own */
    /* A connection begins with "PRI * HTTP/2.0".  These bytes are still in the input, and no read
     * callback follows for them.  The callee sets the bufferevent's callbacks and calls
     * http_tunnel_bind; it never frees the bufferevent.  NULL: such a request is malformed. */
    void (*take_over)(void *ctx, struct http_tunnel *tunnel, struct bufferevent *bev);
};

/* The server answers the preflights of allowed origins, and adds CORS headers to their answers. */
struct http_cors {
    bool (*shares)(const void *ctx, struct dkv_slice origin); /* NULL: no CORS */
    const void *ctx;
    const char *exposed; /* the names of the headers that a page may read, with commas */
};

struct overload_thread;

/* Defaults are those of http_config_init; a size, count or time of 0 means "no limit" only where
 * said so. */
struct http_config {
    uint64_t body_max;               /* 8 MiB: whatever body_limit says */
    uint32_t connections_max;        /* 4096 */
    uint32_t spare_descriptors;      /* for small clients beyond that */
    uint32_t queue_timeout_ms;       /* of a wait for a limit; 0: 429 at once */
    uint32_t connections_per_ip_max; /* 128; 0 no limit; loopback is exempt */
    uint32_t pipeline_max;           /* 16 requests outstanding on a connection */
    uint32_t in_flight_max;          /* 1024 requests in the handler's hands */
    uint32_t waiting_max;            /* 3072 parked requests */
    uint64_t in_flight_bytes_max;    /* 64 MiB of bodies and large heads, as much of answers */
    uint64_t output_max;             /* 1 MiB unread by a client: take nothing more from it */
    uint64_t socket_bytes;           /* the kernel's buffers: see limit_socket; 0 no limit */
    uint32_t header_timeout_ms;      /* 5 s from the first byte to the end of the head */
    uint32_t body_timeout_ms;        /* 10 s without a byte of the body */
    uint32_t body_rate_min;          /* 1024 bytes a second, in each 5 s; 0 no limit */
    uint32_t idle_timeout_ms;        /* 620 s */
    uint32_t write_timeout_ms;       /* 10 s below body_rate_min of the answer */
    uint64_t slow_us;                /* 0: no request is slow */
    uint64_t turn_max_us;   /* then the loop breaks, for others on its thread; 0: it never does */
    bool reuse_port;        /* several servers on one address */
    bool get_may_have_body; /* false: such a request is malformed */

    struct overload_thread *overload; /* of this thread; borrowed, and has no default */
    struct http_transport transport;  /* http_transport_plain */
    struct http_cors cors;
    /* Monotonic; NULL: the system's. */
    uint64_t (*now_us)(void *clock_ctx);
    void *clock_ctx;
    /* Rare events worth a line in the log, rate-limited; NULL: none. */
    void (*warn)(void *warn_ctx, const char *text);
    void *warn_ctx;
};

struct http_stats {
    uint64_t accepted, refused; /* connections */
    uint64_t requests;          /* handed to the handler */
    uint64_t shed;              /* answered with 429 or 503 by the server */
    uint64_t timeouts;
    uint32_t connections;
};

void http_config_init(struct http_config *config);

/* Copies config and handler. */
struct http_server *http_server_new(const struct http_config *config, struct event_base *base,
                                    const struct http_handler *handler);
/* Takes from config, for what comes from now on and for time that runs already: pipeline_max, output_max,
 * in_flight_max, in_flight_bytes_max, all time-outs, body_rate_min and slow_us.  The rest stays. */
void http_server_set_limits(struct http_server *server, const struct http_config *config);
/* As address_listen (base/address.h), on all that the text stands for; port 0 lets the system choose.
 * May be called for several addresses. */
int http_server_listen(struct http_server *server, const char *address, struct dkv_error *err);

/* Writes what the answers of this turn of the loop have queued, one write per connection.  The
 * owner of the loop calls it at the end of its turn; what it does not, an event of the server
 * does before the loop waits again. */
void http_server_flush(struct http_server *server);

/* Stops listening, closes connections that have been idle for half a second, lets requests in flight,
 * and those on their way, finish with Connection: close, then calls done (perhaps at once, from here). */
void http_server_drain(struct http_server *server, void (*done)(void *ctx), void *ctx);
const struct http_stats *http_server_stats(const struct http_server *server);
/* Closes everything.  Requests not answered yet get on_abort, if they have one, and are gone after
 * this call whether answered or not.  Not from inside a callback of the server. */
void http_server_free(struct http_server **server);

#endif
