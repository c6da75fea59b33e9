/* Private to core/api: one request on its way through the API.
 *
 * Calls are pooled, because a GET may not cost an allocation.  Who answers a call frees it, also when
 * its client has left meanwhile. */
#ifndef API_CALL_H
#define API_CALL_H

#include "api/api.h"
#include "base/buf.h"
#include "http/http.h"

/* Calls that the storage answers later, the oldest first. */
struct api_reads {
    struct list calls;
    size_t count;
};

struct api {
    struct api_backend *backend;
    struct list free_calls;
    struct list waiting; /* calls whose `proceed` is due in a later turn */
    size_t free_count, live_count;
    size_t turn_bytes; /* of values read since the last api_turn */
    struct api_reads gets, lists;
    size_t probes_waiting; /* for a barrier; see health.c */
    int probe_status;      /* of the newest barrier of a probe, which has ended at: */
    uint64_t probe_us;
};

/* A status beside those of the ABI: this node's storage does not answer. */
enum { API_EAWAY = -2301 };

struct call;

typedef void call_found_fn(struct call *call, const struct kv_record *record);
typedef void call_not_found_fn(struct call *call, int status);

struct call {
    struct list link;
    struct api *api;
    struct http_request *request;
    bool is_held;                       /* answering does not free it: who holds it does */
    void (*proceed)(struct call *call); /* after the barrier */
    void (*not_readable)(struct call *call, int status); /* or this: reply_status, if not changed */
    uint8_t key[KV_KEY_BYTES_MAX];
    size_t key_len;
    struct request_write write;
    struct request_barrier barrier;
    struct kv_get get;
    bool is_list; /* of keys */
    /* rights.h: who asks, as of a version of the rules, and the rights that were checked. */
    const struct access_token *caller;
    uint64_t caller_version;
    uint64_t tokens_revision; /* of the table in which the caller was found; 0: in none */
    unsigned rights;
    struct dkv_slice seen_keys; /* on which it has read or list: a key, or a prefix; borrowed */
    bool is_free;               /* nobody is asked who they are */
    uint64_t read_since_us;     /* if the storage answers later */
    call_found_fn *found;
    call_not_found_fn *not_found;
    bool is_stale;         /* answered from what this node has; then: */
    uint64_t stale_index;  /* all up to it is in the answer */
    uint64_t stale_age_us; /* since it heard the leader; UINT64_MAX: it never did */
    char stale_lines[96];  /* header lines about both */
    void *state;           /* of a route that needs more; freed by cleanup */
    void (*cleanup)(struct call *call);
};

struct call *call_new(struct api *api, struct http_request *request);
void call_free(struct call *call);
struct dkv_slice call_key(const struct call *call);

/* Decodes the rest of the path after a literal prefix into call->key, exactly once.  On a bad key
 * answers 400 and returns false. */
bool call_take_key(struct call *call, struct dkv_slice rest);
bool call_has_control_bytes(struct dkv_slice key); /* which no key may have */

/* Runs proceed() when the local state is new enough: at once for ?consistency=stale, else after a
 * barrier, whose failure it answers itself.  A bad ?consistency gets 400. */
void call_when_readable(struct call *call, void (*proceed)(struct call *call));

/* What the replica is asked for on behalf of a call; done() comes later, on this thread. */
void call_ask_barrier(struct call *call, void (*done)(struct request *request),
                      uint64_t wait_max_us);
/* False, and no done(), if there is no memory for the command. */
bool call_ask_write(struct call *call, void (*done)(struct request *request),
                    const struct kv_command *command);

/* Reads call->key from the storage of this node, in a later turn if much was read in this one.  One of the
 * two runs, and answers: found() with a record that is borrowed until it returns, or not_found() with
 * DKV_ENOENT or why it cannot be read.  Neither runs, and the call is freed, if its client has left. */
void call_read_key(struct call *call, call_found_fn *found, call_not_found_fn *not_found);

/* The answer shows a change that this entry made: the storage may be ahead of what was known of it when
 * the read began. */
void call_shows(struct call *call, uint64_t revision);

/* Header lines about the state that a stale answer comes from; NULL for any other. */
const char *call_stale_lines(struct call *call);

/* Runs proceed() in a later turn of the loop. */
void call_later(struct call *call, void (*proceed)(struct call *call));
/* What the call does takes long: others wait for the next turn. */
void call_fills_turn(struct call *call);

/* Whether there is If-Match or If-None-Match.  What has no ETag refuses them: they could only be ignored, and the
 * client would take the answer for its proof. */
bool call_has_condition(const struct call *call);

/* Whether all of the query is known to the route: each parameter is one of the names, once.  Else
 * answers 400 and returns false. */
bool call_check_query(struct call *call, const char *const *names);

/* Value of a query parameter, undecoded; data NULL if absent. */
struct dkv_slice call_query(const struct call *call, const char *name);
/* The same, decoded once into `to`; false (and *is_bad_out) if it does not decode or fit. */
bool call_query_decoded(const struct call *call, const char *name, struct buf *to,
                        bool *is_bad_out);

#endif
