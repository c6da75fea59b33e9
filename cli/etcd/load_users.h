/* Writes the users and roles of a backup into a running etcd.
 *
 * dkv keeps no hash that etcd could check (access/password.h).  So a new user gets a random password
 * that nobody learns, and one that etcd has already keeps its own. */
#ifndef CLI_ETCD_LOAD_USERS_H
#define CLI_ETCD_LOAD_USERS_H

#include "access/users.h"
#include "cli/etcd/gateway.h"

struct loaded_users {
    uint64_t users, roles;
    json_t *need_password, *tokens; /* arrays of names; tokens are not copied */
    bool must_enable;               /* dkv had authentication enabled, and etcd has not */
};

/* Refuses, or asks, if the users cannot be written or would not protect the keys. */
int load_users_check(struct gateway *gateway, const struct access_table *table);
/* `table` may be NULL.  The caller takes the arrays in any case.  Returns the exit code, and has said
 * why it failed. */
int load_users(struct gateway *gateway, const struct access_table *table,
               struct loaded_users *result_out);

#endif
