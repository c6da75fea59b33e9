#include "service/auth/client.h"

#include "service/auth/rights.h"
#include "service/auth/writer.h"
#include "service/private.h"

static struct service_client client_of(const struct access_token *token,
                                       struct service_credentials shown)
{
    const char *name = token != NULL ? access_guard_name_of(token) : "";
    enum writer_kind kind = WRITER_ANONYMOUS;

    if (name[0] == '\0' && shown.kind == CREDENTIALS_CERTIFICATE)
        return (struct service_client){
            "certificate", shown.certificate[0] != '\0' ? shown.certificate : shown.common_name};
    if (name[0] != '\0' && token->user != NULL)
        kind = WRITER_USER;
    else if (name[0] != '\0')
        kind = access_guard_is_first(token) ? WRITER_TOKEN_FILE : WRITER_TOKEN;
    return (struct service_client){service_writer_kind_text(kind), name};
}

struct service_client service_client_of(const struct service_op *op)
{
    struct service_credentials shown = op->front_end->credentials(op);

    return op->is_free ? service_client_by_credentials(op->service, shown)
                       : client_of(op->caller, shown);
}

/* An open node checks no token, so one that is sent along proves nothing. */
struct service_client service_client_by_credentials(struct service *service,
                                                    struct service_credentials shown)
{
    bool is_checked = shown.kind != CREDENTIALS_NONE && service_requires_tokens(service);

    return client_of(
        is_checked ? service_find_token(service, shown, service__wall_s(service)) : NULL, shown);
}
