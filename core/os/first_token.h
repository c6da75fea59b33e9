/* The token in a file that has all rights on this node: with it the others are made.
 *
 * At start, and beside the loop: it reads a file. */
#ifndef OS_FIRST_TOKEN_H
#define OS_FIRST_TOKEN_H

#include "access/secret.h"
#include "conf/conf.h"

/* True if access.token_file is set and has a token.  What is wrong with it is added to the conf's errors, of which
 * there may be some already. */
bool first_token_read(struct conf *conf, struct access_hash *hash_out);
/* The error names the file and the cause. */
int first_token_read_file(const char *path, struct access_hash *hash_out, struct dkv_error *err);

/* Makes a token: in a new file that only its owner may read, or, if path is NULL, on standard output.  DKV_OK, or err
 * says why not. */
int first_token_make(const char *path, struct dkv_error *err);

#endif
