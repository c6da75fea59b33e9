/* Private to core/api: who asks, and whether they may.
 *
 * The table of routes says what each needs (routes.h), and that is checked first, before a body is read.  Then the
 * route asks here about the keys that the request is about, as they are stored: what reads, writes or lists keys
 * asserts that it did.  With access.mode = off everybody may do everything but change the tokens. */
#ifndef API_RIGHTS_H
#define API_RIGHTS_H

#include "access/guard.h"
#include "api/call.h"

enum needs {
    NEEDS_UNSAID, /* nobody gets in */
    NEEDS_NOTHING,
    NEEDS_TOKEN, /* any that is valid */
    NEEDS_READ,  /* and so on: a token that has this right on some keys */
    NEEDS_WRITE,
    NEEDS_LIST,
    NEEDS_ADMIN,       /* also with access.mode = off */
    NEEDS_ADMIN_OF_ALL /* admin on all keys: it is about the whole cluster */
};

/* Whether the caller may use the route at all.  If not, it answers. */
bool rights_admit(struct call *call, enum needs needs);

/* On one key, or on all that begin with a prefix.  If not, it answers with 403 and says what is missing.  For
 * read and list the bytes are borrowed as long as the call lives. */
bool rights_on(struct call *call, enum access_right right, struct dkv_slice key);
bool rights_on_all(struct call *call, enum access_right right, struct dkv_slice prefix);

/* After a wait: a token that was taken back meanwhile is refused, also if this node did not know it when the
 * request came; and so is one whose rules do not allow the read any more.  If so, it answers. */
bool rights_are_left(struct call *call);

/* For each write of a request that has several: by the newest tokens, which the write then names to the leader.
 * It does not answer, because a refusal would say that nothing was done. */
bool rights_may_write_now(struct call *call, struct dkv_slice key);

/* Whether a token is about nothing but keys on which the caller has the right admin.  To tokens without rules every
 * admin may attend. */
bool rights_may_manage(const struct call *call, const struct access_token *token);
/* The same; if not, it answers, and says which rule is too much: for a token that the caller has sent. */
bool rights_manage(struct call *call, const struct access_token *token);
/* The same for a token that is there, whose rules are nobody else's business. */
bool rights_manage_other(struct call *call, const struct access_token *token);

/* A line in the log for a change that only an admin may ask for, when it is sent on.  `name` is that of the token
 * or member. */
void rights_audit(const struct call *call, const char *action, const char *name);

#endif
