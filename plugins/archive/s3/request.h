/* Signs and sends a request to S3, and repeats it after a transient failure. */
#ifndef S3_REQUEST_H
#define S3_REQUEST_H

#include "http.h"
#include "identity.h"
#include "location.h"

struct s3_client {
    struct location location;
    struct location fallback; /* the same bucket in the default region */
    bool has_fallback;
    struct identity identity; /* With PROVIDER_NONE, keys are reread for each request. */
    struct http http;
    char *credentials_file, *profile;
    const char *encryption; /* the value of x-amz-server-side-encryption, or "" */
    char *kms_key_id;
};

struct s3_request {
    const char *method;
    const char *name;  /* below the prefix; NULL: the bucket itself */
    const char *query; /* from sign_query, or "" */
    struct dkv_slice body;
};

/* The caller calls http_response_fini, also after an error. */
int request_run(struct s3_client *client, const struct s3_request *request,
                struct http_response *response_out, struct dkv_error *err);

#endif
