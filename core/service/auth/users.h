/* Logins, and changes of tokens, users and roles.
 *
 * They follow the contract of op.h, on the thread of the service.  The front end owns the structs,
 * which start zeroed.  They and their strings are borrowed until done(). */
#ifndef SERVICE_AUTH_USERS_H
#define SERVICE_AUTH_USERS_H

#include "access/edit.h"
#include "access/logins.h"
#include "service/members.h"

struct service_password {
    const char *user, *password;
    bool may_linger; /* It is not among the requests in flight, so its refusal may be delayed. */
    char secret[ACCESS_SECRET_LEN + 1]; /* the result, which the front end wipes */

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    char salt[ACCESS_SALT_LEN + 1];
    uint64_t tag[2];
    struct access_login source;
};

/* Exchanges a name and a password for a bearer secret.  A token's secret is its password, and "root"
 * also names the token of access.token_file.  It needs no leader, and grants the op nothing. */
void service_login(struct service_op *op, struct service_password *login, service_done_fn *done);

struct service_edit {
    struct access_edit edit;
    const char *password; /* If it is not NULL, the service makes edit.verifier from it. */
    struct dkv_error why; /* Set with DKV_EPERM, and for a token with DKV_EINVAL or DKV_ENOENT. */

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    struct list link;
    struct service_password hashing;
    struct access_verifier verifier;
    struct service_cluster cluster;
    bool is_audited;
    unsigned questions; /* about what the other nodes have applied */
    uint64_t index, deadline_us;
};

/* Needs admin on all keys, or for a token on those of its old and new rules, and keeps within the
 * caller's bounds (access/bounds.h).  Sets op->is_write, edit.now_s and edit.maker.
 * With DKV_OK the change is in force on every node that follows the leader, and the
 * leader refuses the writes of the others within a second. */
void service_edit_users(struct service_op *op, struct service_edit *edit, service_done_fn *done);

/* As of the last check or refresh on this thread, and valid until the next one. */
const struct access_users *service_users(const struct service *service);
/* Each checks that the caller is an admin of all keys, is this user, or has this role. */
int service_find_user(struct service_op *op, const char *name, const struct access_user **user_out);
int service_find_role(struct service_op *op, const char *name, const struct access_role **role_out);

#endif
