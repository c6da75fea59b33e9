/* The service that issues temporary credentials, as AWS's environment variables name it: STS for a
 * web identity, or a container's credentials endpoint.  Nothing here uses the network. */
#ifndef S3_PROVIDER_H
#define S3_PROVIDER_H

#include "location.h"

enum provider_kind { PROVIDER_NONE, PROVIDER_STS, PROVIDER_CONTAINER };

/* The pointers borrow from the environment, and are "" for a variable that is not set. */
struct provider {
    enum provider_kind kind;
    char url[2048]; /* Its path may be a secret. */
    const char *scheme;
    char host[LOCATION_SERVER_MAX + 1]; /* with the port, for messages */
    bool is_local;                      /* The host is loopback or an agent of ECS or EKS. */
    const char *token_file, *token;
    const char *role, *session_name;
};

/* DKV_EINVAL if the variables are wrong or name no provider. */
int provider_from_environment(const struct location *bucket, struct provider *provider_out,
                              struct dkv_error *err);

#endif
