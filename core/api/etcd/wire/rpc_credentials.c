/* Who makes a call: its token, or else the certificate of its connection. */
#include <strings.h>

#include "api/etcd/wire/rpc.h"
#include "base/mem.h"
#include "http/http.h"

const void *rpc__connection(const struct service_op *op)
{
    return container_of(op, const struct rpc, op)->share;
}

struct service_credentials rpc__credentials(const struct service_op *op)
{
    const struct rpc *rpc = container_of(op, const struct rpc, op);
    struct http_client client = {"", rpc->certificate, rpc->common_name, 0};

    if (rpc->secret_kind != CREDENTIALS_NONE)
        return (struct service_credentials){
            .kind = rpc->secret_kind,
            .secret = {rpc->long_secret != NULL ? rpc->long_secret : rpc->secret, rpc->secret_len},
            .certificate = ""};
    if (rpc->transport != NULL)
        client = rpc->transport->client(rpc);
    if (client.identity == NULL || (client.identity[0] == '\0' && client.common_name == NULL))
        return (struct service_credentials){.kind = CREDENTIALS_NONE, .certificate = ""};
    return (struct service_credentials){.kind = CREDENTIALS_CERTIFICATE,
                                        .certificate = client.identity,
                                        .common_name = client.common_name,
                                        .is_always_user = true};
}

void rpc_wipe_secret(struct rpc *rpc)
{
    if (rpc->long_secret != NULL)
        mem_free_secret(rpc->long_secret, rpc->secret_len);
    else
        explicit_bzero(rpc->secret, rpc->secret_len);
    rpc->long_secret = NULL;
    rpc->secret_len = 0;
}

struct dkv_slice rpc_secret_of(struct dkv_slice field)
{
    static const char scheme[] = "bearer ";
    const size_t len = sizeof(scheme) - 1;

    if (field.len < len || ((const char *)field.data)[len - 1] != ' ' ||
        strncasecmp(field.data, scheme, len) != 0)
        return field;
    return (struct dkv_slice){(const char *)field.data + len, field.len - len};
}

void rpc_set_secret(struct rpc *rpc, struct dkv_slice field)
{
    struct dkv_slice secret = rpc_secret_of(field);

    /* clientv3 sends an empty token where authentication is off. */
    if (field.len == 0)
        return;
    if (rpc->secret_len > 0)
        rpc_wipe_secret(rpc);
    rpc->secret_len = secret.len <= RPC_SECRET_MAX ? secret.len : 0;
    rpc->secret_kind = rpc->secret_len > 0 ? CREDENTIALS_TOKEN : CREDENTIALS_MALFORMED;
    if (rpc->secret_len > RPC_SECRET_INLINE)
        rpc->long_secret = xmalloc(rpc->secret_len);
    memcpy(rpc->long_secret != NULL ? rpc->long_secret : rpc->secret, secret.data, rpc->secret_len);
}

/* A waiter deletes its key after its connection has closed, and needs its rights for that. */
void rpc__keep_certificate(struct rpc *rpc)
{
    struct service_credentials shown = rpc__credentials(&rpc->op);

    if (shown.kind != CREDENTIALS_CERTIFICATE)
        return;
    rpc->certificate = xstrdup(shown.certificate);
    rpc->common_name = shown.common_name != NULL ? xstrdup(shown.common_name) : NULL;
}
