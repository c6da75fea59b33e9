/* AWS Signature Version 4 for S3.  docs/internals/decisions/0044-libraries.md says why libcurl does not sign. */
#ifndef S3_SIGN_H
#define S3_SIGN_H

#include <stdbool.h>

#include "dkv/types.h"

enum { SIGN_HASH_SIZE = 65 };

/* A header or a query parameter.  A list is sorted by name and ends with a NULL name.  A field whose
 * value is "" is left out. */
struct sign_field {
    const char *name, *value;
};

struct sign_request {
    const char *method;
    const char *path, *query;         /* encoded, as they are sent */
    const struct sign_field *headers; /* with names in lower case */
    const char *body_hash;
    const char *time; /* as in x-amz-date */
    const char *region, *key_id, *secret;
};

/* Writes SHA-256 in hexadecimal. */
bool sign_hash(struct dkv_slice data, char hash_out[SIGN_HASH_SIZE]);

/* These give a string that the caller frees, or NULL. */
char *sign_query(const struct sign_field *parameters);
char *sign_authorization(const struct sign_request *request);

#endif
