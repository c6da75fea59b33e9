/* Private to core/api: one request on its way through the API.
 *
 * Calls are pooled, because a GET may not cost an allocation.  Who answers a call frees it, also when
 * its client has left meanwhile. */
#ifndef API_REST_CALL_H
#define API_REST_CALL_H

#include "api/rest/api.h"
#include "api/rest/moment.h"
#include "base/buf.h"
#include "base/small_buf.h"
#include "http/http.h"
#include "service/barrier.h"

struct api {
    struct service *service;
    const struct api_access *origins;
    const struct route *routes; /* the router's table */
    size_t routes_count;
    struct meter *meter;
    struct trust *trust;           /* NULL if no transport has certificates */
    struct embedded_file *openapi; /* made at the first request for it */
    bool has_etcd_metrics;         /* on metrics.listen */
    const char *peer_transport, *http_transport, *etcd_transport;
    struct list free_calls;
    size_t free_count, live_count;
};

struct call {
    struct list link; /* in free_calls */
    struct api *api;
    struct http_request *request;
    struct service_op op;
    struct moment moment;
    struct small_buf key;
    size_t key_len;
    char stale_lines[96]; /* header lines about a stale read */
    uint64_t lease;       /* for Dkv-Lease; 0: none */
    uint64_t revision;    /* for Dkv-Revision; 0: none.  In a stream, that of the last line. */
    bool is_replayed;     /* for Dkv-Replayed */
    bool has_expiry;
    uint64_t expires_in_ms; /* for Dkv-Expires-In */
    const char *place;      /* in the body, with which the detail of a problem begins; or NULL */
    /* Set once a streamed answer has begun: a problem document then goes here, and ends the stream. */
    void (*end_stream)(struct call *call, const void *document, size_t len);
    service_done_fn *dispatch_again; /* from the router; NULL if the call cannot begin again */
    void *state;                     /* from call_new_state */
    void (*state_fini)(void *state);
    struct service_key_txn *key_txn; /* These two are for write_one_key. */
    service_done_fn *key_written;
    bool wants_etcd_metrics;
};

static inline struct call *call_of(struct service_op *op)
{
    return container_of(op, struct call, op);
}

struct call *call_new(struct api *api, struct http_request *request);
/* The storage may still have a read of the call: then its state is freed when that has ended. */
void call_free(struct call *call);
/* Replaces the call's state by `size` zeros.  fini frees what the state holds, and may be NULL. */
void *call_new_state(struct call *call, size_t size, void (*fini)(void *state));
/* Whether a write that has failed for old tokens, and has changed nothing, will begin again. */
bool call_retries(struct call *call, int status);
struct dkv_slice call_key(const struct call *call);
void call_set_key(struct call *call, struct dkv_slice key); /* copies */

/* Decodes the rest of the path after a literal prefix into call->key, exactly once.  On a bad key
 * answers 400 and returns false. */
bool call_take_key(struct call *call, struct dkv_slice rest);

/* From ?consistency.  On a bad one answers 400 and returns false. */
bool call_take_consistency(struct call *call, enum service_consistency *consistency_out);

/* Header lines about the state that a stale answer comes from; NULL for any other. */
const char *call_stale_lines(struct call *call);

enum { CALL_LINES_SIZE = 240 };

/* All header lines of the call, after `first` or else those of a stale read; NULL if none. */
const char *call_header_lines(struct call *call, const char *first, char lines[CALL_LINES_SIZE]);

/* Whether the method is in `allowed`, such as "GET, HEAD".  Else answers 405 and returns false. */
bool call_check_method(struct call *call, const char *allowed);

/* Whether there is If-Match or If-None-Match. */
bool call_has_condition(const struct call *call);
/* What has no ETag answers them with 400: ignored, they would pass for a proof. */
bool call_check_no_condition(struct call *call, const char *detail);

/* Whether all of the query is known to the route: each parameter is one of the names, once.  Else
 * answers 400 and returns false. */
bool call_check_query(struct call *call, const char *const *names);
extern const char *const call_no_parameters[];

/* Value of a query parameter, undecoded; data NULL if absent. */
struct dkv_slice call_query(const struct call *call, const char *name);
/* Appends it decoded, if it is there.  False: it does not decode, or `to` gets more than len_max bytes. */
bool call_query_decode(const struct call *call, const char *name, size_t len_max, struct buf *to);

enum { CALL_NAMES_SIZE = 160 };

/* "a, b and c" for a refusal, with `last` before the last name.  Returns `text`. */
const char *call_join_names(const char *const *names, const char *last, char text[CALL_NAMES_SIZE]);

#endif
