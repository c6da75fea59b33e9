/* The environment variables that `dkvctl run` makes of keys.  Pure. */
#ifndef CLI_SETTINGS_VARIABLE_H
#define CLI_SETTINGS_VARIABLE_H

#include <stdbool.h>

#include "base/buf.h"

/* Replaces the content of `to` with the variable for a name, which is not empty. */
void variable_of_name(struct buf *to, struct dkv_slice name);
/* Whether it makes the loader or a shell run code.  Other programs have such variables too. */
bool variable_runs_code(const char *variable, const char *value);

#endif
