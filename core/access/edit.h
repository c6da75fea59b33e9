/* Changes of tokens, and of users and roles with the rules of etcd's Auth service.  They are made on
 * a draft, which is a copy of a table's document.  Pure functions. */
#ifndef ACCESS_EDIT_H
#define ACCESS_EDIT_H

#include "access/change.h"
#include "access/users.h"
#include "base/buf.h"

enum access_edit_kind {
    ACCESS_ENABLE,
    ACCESS_DISABLE,
    ACCESS_USER_ADD,
    ACCESS_USER_DELETE,
    ACCESS_USER_PASSWORD,
    ACCESS_USER_GRANT,
    ACCESS_USER_REVOKE,
    ACCESS_ROLE_ADD,
    ACCESS_ROLE_DELETE,
    ACCESS_ROLE_GRANT,
    ACCESS_ROLE_REVOKE,
    ACCESS_TOKEN_PUT,
    ACCESS_TOKEN_DELETE,
    ACCESS_TOKEN_LIMIT,
    ACCESS_USER_LIMIT
};

/* All is borrowed.  A name that the kind does not need is NULL. */
struct access_edit {
    enum access_edit_kind kind;
    const char *user, *role, *token;
    const struct access_verifier *verifier; /* USER_ADD, USER_PASSWORD; NULL: no password */
    /* USER_ADD: etcd's no_password.  USER_PASSWORD: such a user stays so, as in etcd. */
    bool is_certificate_only;
    struct access_permission permission; /* ROLE_GRANT; ROLE_REVOKE ignores its type */
    /* ROLE_GRANT: as in etcd, it replaces only the first permission with this key, and adds to any
     * later one with the same range. */
    bool replaces_only_first;
    uint32_t max_writes;       /* USER_ADD and *_LIMIT; 0: no limit */
    struct access_wish *wish;  /* TOKEN_PUT */
    struct access_maker maker; /* USER_ADD: the user gets its expiry */
    int64_t now_s;             /* TOKEN_*: tokens that expired long before this are removed */
};

struct access_draft;

struct access_draft *access_draft_new(const struct access_table *table);
void access_draft_free(struct access_draft **draft);
/* DKV_OK, or one of the statuses ACCESS_E*, which leaves the draft as it was. */
int access_draft_edit(struct access_draft *draft, const struct access_edit *edit);
/* Continues at etcd's authRevision, so that the JWTs that were too old there stay invalid. */
void access_draft_set_revision(struct access_draft *draft, int64_t revision);
/* Appends the document, unless no edit has changed it. */
void access_draft_write(const struct access_draft *draft, struct buf *text_out);

/* Whether the edit gives a user an expiry, which the previous release cannot read. */
bool access_edit_sets_user_expiry(const struct access_edit *edit);
/* For the log, such as "user.add". */
const char *access_edit_text(enum access_edit_kind kind);
/* Whether it adds a token, a user, a role or a grant, so that it must fit into the table's limit. */
bool access_edit_grows(enum access_edit_kind kind);

#endif
