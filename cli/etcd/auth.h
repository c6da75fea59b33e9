/* Collects etcd's roles and users, whichever way they were read, as the document of access/table.h.
 *
 * Functions that return an exit code have said why they failed. */
#ifndef CLI_ETCD_AUTH_H
#define CLI_ETCD_AUTH_H

#include "access/edit.h"

struct etcd_auth {
    struct access_draft *draft;
    struct buf name;    /* of the last role or user */
    struct buf lacking; /* the names of users without a password */
};

/* A role of etcd may hold a range several times, and then gives the rights of all of them. */
enum access_type etcd_auth_merged_type(const struct access_permission *all, size_t count,
                                       const struct access_permission *one);

void etcd_auth_init(struct etcd_auth *auth);
void etcd_auth_fini(struct etcd_auth *auth);
/* Roles come before users. */
int etcd_auth_add_role(struct etcd_auth *auth, struct dkv_slice name,
                       const struct access_permission *permissions, size_t count);
/* `verifier` is NULL if the password is not known. */
int etcd_auth_add_user(struct etcd_auth *auth, struct dkv_slice name,
                       const struct access_verifier *verifier, bool is_certificate_only);
/* To the last user. */
void etcd_auth_grant_role(struct etcd_auth *auth, struct dkv_slice role);
/* Appends the document unless it is empty, and names the users that need a password, after the
 * sentence `why`.  `revision` is etcd's authRevision, or 0. */
int etcd_auth_finish(struct etcd_auth *auth, bool is_enabled, int64_t revision, const char *why,
                     struct buf *document_out);

#endif
