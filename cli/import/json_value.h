/* Which stored values stand for JSON other than a string.  Import and export share this.  Pure. */
#ifndef CLI_IMPORT_JSON_VALUE_H
#define CLI_IMPORT_JSON_VALUE_H

#include <stdbool.h>

#include "dkv/types.h"

/* Whether it is a number of any size, true, false or null. */
bool json_value_is_literal(const char *word);
/* Whether it is such a literal, an array or an object, in strict JSON. */
bool json_value_is_typed(struct dkv_slice value);

#endif
