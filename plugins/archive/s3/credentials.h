/* Reads secrets: keys from a file in AWS's ini format or from the environment, and token files. */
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

/* DKV_EUNAVAIL if the file is missing, empty or no token. */
int credentials_read_token(const char *path, char *token_out, size_t size, struct dkv_error *err);

/* Trims a value, and refuses one that is unfit for a header.  The error shows only the name. */
int credentials_copy(const char *name, const char *value, char *value_out, size_t size,
                     struct dkv_error *err);

#endif
