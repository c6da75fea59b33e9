/* The access log: one line for each request of any API, while log.requests is on.
 *
 * A front end collects what it learns about a request in an entry, and writes that when the result is
 * known.  Of all that a client has sent, an entry takes only keys, so that no secret finds a way in.
 * An entry belongs to the thread of its request. */
#ifndef API_ACCESS_LOG_H
#define API_ACCESS_LOG_H

#include <stdatomic.h>

#include "kv/txn.h"
#include "service/auth/client.h"

/* What a request asks to do with a key.  A line names the keys in this order. */
enum access_use {
    ACCESS_USE_READ, /* to see or compare its value */
    ACCESS_USE_WRITE,
    ACCESS_USE_LIST, /* to see or compare anything else about it */
    ACCESS_USES
};

struct access_entry;

/* No string may come from the client. */
struct access_result {
    const char *api;
    const char *op; /* NULL if it is unknown */
    const char *address;
    int status;       /* of HTTP; 0: the client had left */
    const char *code; /* NULL if there is none */
    uint64_t duration_us;
    uint64_t id; /* 0: it has none yet */
};

extern atomic_bool access_log__is_on;

/* Any thread.  Front ends make and write entries only while it is on. */
static inline bool access_log_is_on(void)
{
    return atomic_load_explicit(&access_log__is_on, memory_order_relaxed);
}

void access_log_enable(bool is_on);

/* *entry is NULL at first.  These make it if need be, and copy what they are given. */
void access_log_set_client(struct access_entry **entry, struct service_client client);
void access_log_add_keys(struct access_entry **entry, enum access_use use, struct kv_range keys);
/* The keys of both branches replace those that it has. */
void access_log_set_txn(struct access_entry **entry, const struct kv_txn *txn);
/* For a request that begins again. */
void access_log_clear_keys(struct access_entry *entry);

bool access_log_has_client(const struct access_entry *entry);
/* Frees *entry, which may be NULL.  Without a client the line says that it is unknown. */
void access_log_write(struct access_entry **entry, const struct access_result *result);
/* *entry may be NULL. */
void access_log_discard(struct access_entry **entry);

#endif
