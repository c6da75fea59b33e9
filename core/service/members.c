#include "service/members.h"

#include <string.h>

#include "base/address.h"
#include "base/name.h"
#include "service/private.h"
#include "service/auth/rights.h"

static void on_changed(struct request *request)
{
    service__finish(container_of(request, struct service_change, request.head)->op,
                    request->status);
}

void service_change_members(struct service_op *op, struct service_change *change,
                            service_done_fn *done)
{
    static const char *const actions[] = {[MEMBER_ADD] = "member.add",
                                          [MEMBER_PROMOTE] = "member.promote",
                                          [MEMBER_DEMOTE] = "member.demote",
                                          [MEMBER_REMOVE] = "member.remove",
                                          [MEMBER_REPLACE] = "member.replace",
                                          [MEMBER_LEAD] = "member.lead",
                                          [MEMBER_LIFT_FENCE] = "cluster.lift_fence"};
    struct request_members *request = &change->request;

    dkv_assert(op->is_write);
    dkv_assert(op->is_free || (op->rights & ACCESS_ADMIN) != 0);
    dkv_assert(request->action >= MEMBER_ADD &&
               request->action < sizeof(actions) / sizeof(actions[0]));
    service__begin(op, done);
    service_audit(op, actions[request->action],
                  request->action == MEMBER_REPLACE ? request->old : request->name);
    change->op = op;
    request->head = (struct request){
        .kind = REQUEST_MEMBERS, .tokens_revision = op->tokens_revision, .done = on_changed};
    service__ask(op->service, &request->head);
}

static void on_described(struct request *request)
{
    service__finish(container_of(request, struct service_cluster, request.head)->op,
                    request->status);
}

void service_describe_cluster(struct service_op *op, struct service_cluster *cluster,
                              service_done_fn *done)
{
    service__begin(op, done);
    cluster->op = op;
    cluster->request.head = (struct request){.kind = REQUEST_CLUSTER, .done = on_described};
    service__ask(op->service, &cluster->request.head);
}

bool service_set_member_name(char to[MEMBER_NAME_MAX], struct dkv_slice name)
{
    if (!name_is_valid(name, MEMBER_NAME_MAX - 1))
        return false;
    memcpy(to, name.data, name.len);
    to[name.len] = '\0';
    return true;
}

const char *service_set_member_peer(char to[MEMBER_ADDRESS_MAX], struct dkv_slice address)
{
    struct address parts;
    const char *wrong;

    if (address.len >= MEMBER_ADDRESS_MAX || memchr(address.data, '\0', address.len) != NULL)
        return "is not an address; write HOST:PORT";
    memcpy(to, address.data, address.len);
    to[address.len] = '\0';
    if (strstr(to, "://") != NULL)
        return "is a URL; write HOST:PORT, with the port for nodes";
    wrong = address_parse(to, &parts);
    if (wrong == NULL && address_is_any(parts.host))
        wrong = "is no address that other nodes can connect to; write HOST:PORT";
    if (wrong == NULL && parts.port == 0)
        wrong = "has port 0, where nobody can be reached";
    return wrong;
}
