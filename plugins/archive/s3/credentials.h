/* Credentials from a file in AWS's ini format, or from the environment, and from nowhere else. */
#ifndef S3_CREDENTIALS_H
#define S3_CREDENTIALS_H

#include "dkv/types.h"

struct credentials {
    char key_id[257], secret[257];
    char token[8193]; /* "" unless they are temporary */
};

/* An empty path selects the environment.  The caller wipes the result, also after an error. */
int credentials_read(const char *path, const char *profile, struct credentials *credentials_out,
                     struct dkv_error *err);

#endif
