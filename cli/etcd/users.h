/* The users and roles of a running etcd. */
#ifndef CLI_ETCD_USERS_H
#define CLI_ETCD_USERS_H

#include "cli/etcd/gateway.h"

/* Appends them as the document of access/table.h, unless there are none.  A user who may not list
 * them needs --skip-unsupported.  etcd's API reveals no password hashes, so only the user of --user
 * keeps its password, and a warning names the others.  Returns the exit code, and has said why it failed. */
int users_read_from_etcd(struct gateway *gateway, struct buf *document_out);

#endif
