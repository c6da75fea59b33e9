/* Judges an attempt: its exit code, whether it may be repeated, and whether the endpoint, a
 * certificate or the token is at fault.  Pure. */
#ifndef CLI_CLIENT_VERDICT_H
#define CLI_CLIENT_VERDICT_H

#include "cli/client/client.h"

struct evidence {
    CURLcode result;
    const char *error; /* libcurl's text */
    int os_error;
    const char *proxy; /* the variable that names the proxy in use, or NULL */
    bool is_resolving; /* it has not got beyond the lookup of a name */
    bool was_sent;     /* a byte of the request has left */
    bool is_secure, has_ca, has_certificate, has_token;
    bool needs_json;
    bool is_etcd;
    double seconds;
    long status;
    struct dkv_slice body;
    const json_t *json; /* the body, if it is JSON */
};

void verdict_judge(const struct evidence *evidence, struct verdict *verdict_out);

#endif
