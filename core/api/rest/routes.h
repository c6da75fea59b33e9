/* Private to core/api: the handlers that the router calls.  Each answers and frees its call, now
 * or later.  `rest` is the path after the literal prefix, not decoded. */
#ifndef API_REST_ROUTES_H
#define API_REST_ROUTES_H

#include "api/rest/call.h"
#include "service/auth/rights.h"

enum route_kind {
    ROUTE_EXACT,
    ROUTE_PREFIX, /* the rest is the handler's */
    ROUTE_PARTS   /* the path itself, or the path and "/…" */
};

/* For the access log: where the head of a request names its keys. */
enum route_keys {
    KEYS_UNNAMED,
    KEYS_IN_PATH,
    KEYS_IN_LAST_PART, /* of the path, unless the method is POST */
    KEYS_IN_QUERY,     /* key, or else prefix */
    KEYS_ALL,
    KEYS_ALL_IN_FILE /* if the path goes on */
};

struct route {
    const char *path;
    enum route_kind kind;
    void (*handle)(struct call *call, struct dkv_slice rest);
    enum needs reading, writing;
    unsigned writes;      /* a bit for each enum http_method whose request is a write here */
    unsigned repeatable;  /* likewise for those that take an Idempotency-Key */
    uint32_t body_max;    /* A body may have so many bytes, */
    uint32_t body_values; /* and so many times cluster.value_max more. */
    enum route_keys keys;
    bool is_unlogged;     /* Monitoring asks for it all the time. */
    bool takes_anonymous; /* A request without any credentials is admitted too. */
    bool streams_put;     /* The handler reads the body of a PUT, which has no limit. */
};

/* NULL if there is none for this path. */
const struct route *route_find(struct dkv_slice path);
/* How many bytes a body of the route may have, unless the server's own limit is lower. */
uint64_t route_body_max(const struct api *api, const struct route *route);

/* Answers a GET of one key.  The record counts only with DKV_OK. */
void route_key_reply(struct call *call, int status, const struct kv_record *record);
/* Whether that answer is 304 for a key with this revision. */
bool route_key_is_unmodified(const struct call *call, uint64_t revision);
/* Whether the body may become a value.  If not, it has answered. */
bool route_key_takes_body(struct call *call);

struct service_key_write;

/* Adds the conditions of the call's headers to the write, runs it, and answers. */
void route_key_write(struct call *call, struct service_key_write *write);
/* POST /kv/{key}?add=, once the key is taken. */
void route_append(struct call *call); /* POST /kv/PREFIX?append=1 */
void route_add(struct call *call);
/* Answers an add that has its sum, or was out of bounds. */
void route_add_reply(struct call *call);

void route_key(struct call *call, struct dkv_slice rest);  /* /kv/{key} */
void route_list(struct call *call, struct dkv_slice rest); /* /kv/ */
void route_count(struct call *call);                       /* /kv/?count=1 */

void route_delete_prefix(struct call *call);                  /* DELETE /kv/ */
void route_txn(struct call *call, struct dkv_slice rest);     /* /txn */
void route_leases(struct call *call, struct dkv_slice rest);  /* /leases… */
void route_node(struct call *call, struct dkv_slice rest);    /* /node */
void route_cluster(struct call *call, struct dkv_slice rest); /* /cluster */
void route_metrics(struct call *call, struct dkv_slice rest); /* /metrics */
void route_slowlog(struct call *call, struct dkv_slice rest); /* /slowlog */
void route_writers(struct call *call, struct dkv_slice rest); /* /writers */
void route_config(struct call *call, struct dkv_slice rest);  /* /config */
void route_members(struct call *call, struct dkv_slice rest); /* /cluster/members… */
void route_replace(struct call *call, struct dkv_slice rest); /* /cluster/replace */
void route_conflict(struct call *call, struct dkv_slice rest);
void route_leader(struct call *call, struct dkv_slice rest); /* /cluster/leader */
void route_snapshot(struct call *call, struct dkv_slice rest);
void route_livez(struct call *call, struct dkv_slice rest);  /* /livez and /livez/NAME */
void route_readyz(struct call *call, struct dkv_slice rest); /* /readyz and /readyz/NAME */
void route_readyz_as_voter(struct call *call, struct dkv_slice rest);
void route_health(struct call *call, struct dkv_slice rest);     /* /health */
void route_tokens(struct call *call, struct dkv_slice rest);     /* /access/tokens… */
void route_self(struct call *call, struct dkv_slice rest);       /* /access/self */
void route_hraftd_key(struct call *call, struct dkv_slice rest); /* /key… */
void route_hraftd_join(struct call *call, struct dkv_slice rest);
void route_hraftd_status(struct call *call, struct dkv_slice rest);

void route_certificates(struct call *call, struct dkv_slice rest);
void route_revocations(struct call *call, struct dkv_slice rest);
void route_backups(struct call *call, struct dkv_slice rest);
void route_archive_flush(struct call *call, struct dkv_slice rest);
void route_archive_takeover(struct call *call, struct dkv_slice rest);
void route_users(struct call *call, struct dkv_slice rest); /* /access/users… */
void route_roles(struct call *call, struct dkv_slice rest); /* /access/roles… */
void route_auth(struct call *call, struct dkv_slice rest);  /* /access/auth */
void route_login(struct call *call, struct dkv_slice rest); /* /access/login */

void route_history(struct call *call, struct dkv_slice rest);  /* /history/{key} */
void route_revision(struct call *call, struct dkv_slice rest); /* /revision */
void route_purge(struct call *call, struct dkv_slice rest);    /* /purge */
void route_purge_archive(struct call *call, struct dkv_slice rest);
void route_compact(struct call *call, struct dkv_slice rest); /* /compact */

void route_openapi(struct call *call, struct dkv_slice rest); /* /openapi.json */
void route_page(struct call *call, struct dkv_slice rest);    /* /ui… */
/* Whether a request for / comes from a browser's address bar. */
bool route_page_is_wanted(const struct http_request *request);
void route_page_redirect(struct call *call);

enum { ROUTE_WAIT_MAX_MS = 10 * 60 * 1000 };

void route_watch(struct call *call, struct dkv_slice rest); /* /watch */
void route_lock(struct call *call, struct dkv_slice rest);  /* /lock/{key} */
void route_locks(struct call *call, struct dkv_slice rest); /* /locks */
/* GET /kv/{key}?wait=, once the key is taken and authorized. */
void route_long_poll(struct call *call, enum service_consistency consistency);

#endif
