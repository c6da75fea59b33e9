/* Authentication and authorization: who asks, and whether they may.
 *
 * A front end calls service_admit first, before it reads a body.  Then it asks about the keys of the
 * request, as they are stored; the operations assert that it did.  With access.mode = off everybody
 * may do everything but change the tokens.
 *
 * The checks run on the thread of the service and do not wait.  They return DKV_OK,
 * SERVICE_EUNAUTHENTICATED, SERVICE_ETOKENS_BEHIND or SERVICE_EFORBIDDEN, and log a refusal. */
#ifndef SERVICE_AUTH_RIGHTS_H
#define SERVICE_AUTH_RIGHTS_H

#include "access/table.h"
#include "kv/txn.h"
#include "service/op.h"

enum needs {
    NEEDS_UNSAID, /* nobody gets in */
    NEEDS_NOTHING,
    NEEDS_TOKEN, /* any that is valid */
    NEEDS_READ,  /* and so on: a token that has this right on some keys */
    NEEDS_WRITE,
    NEEDS_LIST,
    NEEDS_LEASES,      /* write on some keys, admin on all, or any user */
    NEEDS_BACKUP,      /* that right, or admin on all keys */
    NEEDS_ADMIN,       /* also with access.mode = off */
    NEEDS_ADMIN_OF_ALL /* admin on all keys: it is about the whole cluster */
};

/* Authenticates the caller, and checks that they may make this kind of request at all. */
int service_admit(struct service_op *op, enum needs needs);

/* Whether the newest tokens know the caller, and give it each of these rights on the range.  It
 * needs no admission, and logs and counts no refusal. */
bool service_would_allow_range(const struct service_op *op, unsigned rights,
                               const struct kv_range *range);

/* On one key, a prefix or any range.  For read and list the bytes are borrowed as long
 * as the op lives, because the check is repeated after a barrier. */
int service_authorize(struct service_op *op, enum access_right right, struct dkv_slice key);
int service_authorize_prefix(struct service_op *op, enum access_right right,
                             struct dkv_slice prefix);
int service_authorize_range(struct service_op *op, enum access_right right,
                            const struct kv_range *keys);

/* Finds the caller again in the newest tokens, which a later proposal then names to the leader.
 * The functions of this group judge by its result, so no wait may come between.  Unlike the checks
 * above they leave no trace in the op but the denial: whoever waits repeats them. */
int service_refresh_caller(struct service_op *op);
/* Whether the caller has the right on every key that the range could hold. */
bool service_allows_range(const struct service_op *op, enum access_right right,
                          const struct kv_range *range);
/* The same for each of a set of rights, with a refusal. */
int service_check_range(struct service_op *op, unsigned rights, const struct kv_range *range);
/* The right write on some key, which a user does not need. */
int service_check_writer(struct service_op *op);
/* That, or admin on all keys: what it takes to use a lease, besides owning it. */
int service_check_lease_user(struct service_op *op);
/* NULL for a token, and if no authentication is needed. */
const struct access_user *service_caller_user(const struct service_op *op);
/* True with access.mode = off too. */
bool service_is_admin_of_all(const struct service_op *op);

/* Valid until the next refresh.  Empty with access.mode = off, or if the token has gone. */
struct dkv_slice service_caller_name(struct service_op *op);

/* Whether a token is about nothing but keys on which the caller has the right admin.  To tokens without rules every
 * admin may attend. */
bool service_may_manage(const struct service_op *op, const struct access_token *token);
/* The same for a token that the caller has sent: the denial says which rule is too much. */
int service_authorize_new_token(struct service_op *op, const struct access_token *token);
/* The same for a token that is there, whose rules are nobody else's business. */
int service_authorize_stored_token(struct service_op *op, const struct access_token *token);

/* These follow the admission, and apply the caller's deny rules and expiry (access/bounds.h). */
int service_authorize_backup(struct service_op *op);
int service_authorize_restore(struct service_op *op, bool takes_tokens);

/* A line in the log for a change that only an admin may ask for, when it is sent on.  `name` is that of the token
 * or member. */
void service_audit(const struct service_op *op, const char *action, const char *name);

/* The tokens as of the last check or refresh on this thread, and valid until the next one. */
const struct access_table *service_tokens(const struct service *service);
/* The one of them that the credentials prove, or NULL. */
const struct access_token *service_find_token(const struct service *service,
                                              struct service_credentials shown, int64_t now_s);
void service_refresh_tokens(struct service *service);
bool service_requires_tokens(const struct service *service);         /* see access_guard_is_on */
bool service_requires_tokens_by_mode(const struct service *service); /* access.mode = token */

#endif
