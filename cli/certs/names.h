/* The names and hosts that certificates are issued for, as they are typed.  Pure; the error is
 * DKV_EINVAL. */
#ifndef CLI_CERTS_NAMES_H
#define CLI_CERTS_NAMES_H

#include "dkv/types.h"

/* A name becomes part of a URI and of a file name. */
int names_check(const char *name, struct dkv_error *err);
/* Checks NAME[=HOST[,HOST...]]. */
int names_check_node(const char *operand, struct dkv_error *err);

#endif
