/* What the routes of tokens and users share about max_writes. */
#ifndef API_NATIVE_WRITERS_H
#define API_NATIVE_WRITERS_H

#include "api/rest/fields.h"

/* Both give 0 for no limit, and have answered if they return false. */

/* From the optional field of a body. */
bool writers_take_limit(const struct fields *body, uint32_t *max_writes_out);
/* From a PUT or DELETE of .../limit. */
bool writers_read_limit(struct call *call, uint32_t *max_writes_out);

#endif
