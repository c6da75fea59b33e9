/* The service Auth.  A user is the name of a token, and the password is its secret. */
#include "api/etcd/methods.h"
#include "service/rights.h"

static bool requires_tokens(struct service *service)
{
    service_refresh_tokens(service);
    return service_requires_tokens(service);
}

/* The secret is its own token, so that it is valid on all nodes and nothing is stored. */
void etcd_authenticate(struct rpc *rpc)
{
    const Pb__AuthenticateRequest *request = rpc->request;
    Pb__AuthenticateResponse response = PB__AUTHENTICATE_RESPONSE__INIT;
    int status = ETCD_EAUTH_OFF;
    Pb__Header header;

    if (requires_tokens(rpc->op.service)) {
        /* Neither a token in the metadata nor a certificate may stand in for an empty password. */
        rpc_set_secret(rpc, (struct dkv_slice){"Bearer ", strlen("Bearer ")});
        rpc_set_secret(rpc, (struct dkv_slice){request->password, strlen(request->password)});
        status = service_authenticate(&rpc->op,
                                      (struct dkv_slice){request->name, strlen(request->name)});
    }
    if (!rpc_goes_on(rpc, status == SERVICE_EUNAUTHENTICATED ? ETCD_EAUTH_FAILED : status))
        return;
    response.header = rpc_header(rpc, 0, &header);
    response.token = request->password;
    rpc_send(rpc, &response, NULL);
}

void etcd_auth_status(struct rpc *rpc)
{
    Pb__AuthStatusResponse response = PB__AUTH_STATUS_RESPONSE__INIT;
    Pb__Header header;

    response.header = rpc_header(rpc, 0, &header);
    response.enabled = requires_tokens(rpc->op.service);
    rpc_send(rpc, &response, NULL);
}
