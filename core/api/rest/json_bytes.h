/* Keys and values as JSON text, for answers that are too large or too frequent to be built as a
 * tree.  Pure functions. */
#ifndef API_REST_JSON_BYTES_H
#define API_REST_JSON_BYTES_H

#include "base/buf.h"

/* Appends "NAME":"…", or "NAME_b64":"…" if the bytes are not UTF-8. */
void json_bytes_add(struct buf *to, const char *name, struct dkv_slice bytes);
/* Appends a member of a list of keys: "…", or {"key_b64":"…"}. */
void json_bytes_add_key(struct buf *to, struct dkv_slice key);
/* Appends a comma, unless `to` ends with the bracket that opens a list. */
void json_bytes_separate(struct buf *to);

#endif
