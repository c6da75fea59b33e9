/* Classifies everything that can go wrong with the server, at the start and while running. */
#ifndef REDIS_FAULT_H
#define REDIS_FAULT_H

#include <stdbool.h>

#include "dkv/types.h"

enum fault_kind {
    FAULT_NONE,
    /* These pass: the node waits and retries. */
    FAULT_TRANSIENT,
    FAULT_READ_ONLY, /* a primary that refuses writes for now, and serves reads */
    FAULT_REPLICA,   /* reconnect, and resolve the name again */
    FAULT_NO_MEMORY,
    /* Another client has overwritten one of the node's keys. */
    FAULT_WRONG_TYPE,
    /* These need a change of the configuration, of dkv or of the server. */
    FAULT_COMMAND_DENIED, /* by an ACL or by rename-command; some commands are optional */
    FAULT_ACCESS_DENIED,
    FAULT_CONFIG
};

/* The text names the cause and the setting.  It never holds a password, a key or a value. */
struct fault {
    enum fault_kind kind;
    char text[200];
};

struct fault fault_make(enum fault_kind kind, const char *fmt, ...) DKV_PRINTF(2, 3);
/* Classifies an error reply.  One that is not known is transient, because waiting loses nothing. */
struct fault fault_of_reply(const char *reply);

bool fault_is_permanent(const struct fault *fault);
/* What open() returns for it. */
int fault_status(const struct fault *fault);
/* Fills err and returns that status. */
int fault_report(const struct fault *fault, struct dkv_error *err);

#endif
