/* Writes statements NAME=VALUE from which an import and a POSIX shell get the same bytes.  Pure. */
#ifndef CLI_EXPORT_ENV_H
#define CLI_EXPORT_ENV_H

#include <stdbool.h>

#include "base/buf.h"

/* Appends the statement and returns NULL, or returns why the format cannot hold it. */
const char *export_env_add(struct buf *to, struct dkv_slice name, struct dkv_slice value);
bool export_env_needs_quotes(struct dkv_slice value);
/* Whether Compose and the dotenv libraries read the value's statement as a shell does. */
bool export_env_is_portable(struct dkv_slice value);

#endif
