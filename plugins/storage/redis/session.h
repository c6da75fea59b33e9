/* A connection for calls that may block: open(), snapshots and restores.  No call waits for longer than
 * the option "timeout" without any byte moving, nor after the daemon was asked to stop. */
#ifndef REDIS_SESSION_H
#define REDIS_SESSION_H

#include "reply.h"
#include "store.h"
#include "stream.h"
#include "wire.h"

struct session {
    const struct redis_store *store;
    struct stream stream;
    redisReader *reader;
    redisReplyObjectFunctions replies;
    struct wire output; /* what session_ask() sends */
    int status;         /* why there is no reply */
    struct fault fault;
};

/* Connects to the address and authenticates.  On failure status and fault are set, and nothing
 * needs to be closed. */
int session_open(struct session *session, const struct redis_store *store,
                 const struct address *address);
/* Selects the database of the options.  On failure status and fault are set. */
int session_select(struct session *session);
/* Asks for an exemption from maxmemory-clients.  It fails only if the connection does. */
int session_forbid_eviction(struct session *session, bool *is_exempt_out);
/* Both, with the present address of the store. */
int session_open_store(struct session *session, struct redis_store *store);
void session_close(struct session *session);

/* Sends the output and waits for the next reply; the caller frees it with freeReplyObject().  NULL: there
 * is none, and the session is of no more use.  With an empty output it only waits. */
redisReply *session_ask(struct session *session);
/* The same for one command of texts. */
#define session_command(session, ...)                                                              \
    (wire_command(&(session)->output, __VA_ARGS__, NULL), session_ask(session))

/* Whether the reply is missing or an error.  Sets status and fault in any case. */
bool session_failed(struct session *session, const redisReply *reply);
/* Fills err with status and fault, and returns the status. */
int session_report(const struct session *session, struct dkv_error *err);

#endif
