/* Operations on the cluster: membership changes, and the leader's view of all members.
 *
 * They follow the contract of op.h, on the thread of the service.  The front end owns their
 * structs, and may free one in done(). */
#ifndef SERVICE_MEMBERS_H
#define SERVICE_MEMBERS_H

#include "service/op.h"

struct service_change {
    struct request_members request; /* all but its head is the front end's to fill in */
    struct service_op *op;
};

/* Writes the audit log, and ends as struct request_members says.  The op was admitted with
 * NEEDS_ADMIN_OF_ALL.  If the tokens change meanwhile it is admitted again, which may fail. */
void service_change_members(struct service_op *op, struct service_change *change,
                            service_done_fn *done);

struct service_cluster {
    struct request_cluster request; /* starts zeroed; with DKV_OK its view is the result */
    struct service_op *op;
};

void service_describe_cluster(struct service_op *op, struct service_cluster *cluster,
                              service_done_fn *done);

/* Copies a valid name; false if no node can have it. */
bool service_set_member_name(char to[MEMBER_NAME_MAX], struct dkv_slice name);
/* Copies an address.  Returns NULL, or why other nodes cannot reach a node there, worded to follow
 * the quoted address. */
const char *service_set_member_peer(char to[MEMBER_ADDRESS_MAX], struct dkv_slice address);

#endif
