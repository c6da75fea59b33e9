/* The writer of a change, as the log stores it and as clients name it.
 *
 * Every entry carries the stored form, so it is short: a token's name, a colon and a user's name, or
 * only a colon for the token of access.token_file.  No token has a colon in its name. */
#ifndef SERVICE_AUTH_WRITER_H
#define SERVICE_AUTH_WRITER_H

#include "kv/changes.h"
#include "service/op.h"

enum writer_kind {
    WRITER_UNKNOWN,
    WRITER_ANONYMOUS,
    WRITER_EXPIRY,
    WRITER_TOKEN,
    WRITER_USER,
    WRITER_TOKEN_FILE
};

struct service_writer {
    enum writer_kind kind;
    struct dkv_slice name; /* borrowed; a change has none for the kinds before WRITER_TOKEN */
};

/* Names the caller in the command, which may move.  The caller's rights have just been checked. */
void service_writer_attach(struct service_op *op, struct blob **command);
struct service_writer service_writer_of(const struct kv_change *change);
const char *service_writer_kind_text(enum writer_kind kind);

/* Reads NAME, KIND:NAME, (anonymous) or (expiry).  The first has WRITER_UNKNOWN, and matches that
 * name of any kind. */
struct service_writer service_writer_parse(struct dkv_slice text);
bool service_writer_matches(const struct service_writer *wanted, const struct kv_change *change);

#endif
