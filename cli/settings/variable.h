/* The environment variables that `run` and `export` make of keys.  Pure. */
#ifndef CLI_SETTINGS_VARIABLE_H
#define CLI_SETTINGS_VARIABLE_H

#include <stdbool.h>

#include "base/buf.h"

/* Whether a shell takes it as the name of a variable. */
bool variable_is_valid(struct dkv_slice name);
/* Replaces the content of `to` with the variable for a name, which is not empty. */
void variable_of_name(struct buf *to, struct dkv_slice name);
/* Whether it makes the loader or a shell run code.  Other programs have such variables too. */
bool variable_runs_code(const char *variable, const char *value);

#endif
