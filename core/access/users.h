/* The users and roles of a table (docs/internals/formats.md).  A user is a token whose rights come from roles,
 * and whose secret comes from a password.
 *
 * All is borrowed from the table, and never changes.  Any thread. */
#ifndef ACCESS_USERS_H
#define ACCESS_USERS_H

#include "access/password.h"
#include "access/role.h"
#include "access/table.h"

/* The user that `auth enable` needs, and the role that has all rights even if it was never added. */
#define ACCESS_ROOT "root"
/* Begins the name of a user's token, under which it owns leases.  No other token has a colon. */
#define ACCESS_USER_PREFIX "user:"

enum { ACCESS_USER_NAME_MAX = 250 /* of users and roles, in bytes */ };

struct access_user {
    const char *name;
    const char *salt; /* NULL: no password is set */
    bool is_certificate_only;
    const struct access_role **roles; /* by name */
    size_t roles_count;
    struct access_token token;
};

struct access_users {
    bool is_enabled;
    uint64_t changes;
    struct access_user *users; /* by name */
    size_t users_count;
    struct access_role *roles; /* by name */
    size_t roles_count;
    const struct access_role **grants; /* the roles of all users */
};

/* Never NULL, also for a table that is. */
const struct access_users *access_table_users(const struct access_table *table);

const struct access_user *access_users_find(const struct access_users *all, const char *name);
const struct access_role *access_users_find_role(const struct access_users *all, const char *name);
bool access_user_has_role(const struct access_user *user, const char *name);
bool access_user_name_is_valid(const char *name);
/* For qsort and bsearch, on anything that begins with a pointer to its name. */
int access_compare_names(const void *a, const void *b);

#endif
