/* Parses JSON that is large because of its strings.  Pure functions.
 *
 * jansson reads byte by byte, and with the largest transaction it would hold the Raft thread for about
 * an election timeout.  Here the string values are decoded separately, and jansson gets the rest. */
#ifndef API_JSON_LARGE_H
#define API_JSON_LARGE_H

#include <jansson.h>

#include "base/buf.h"

/* What the text may have besides the content of its string values. */
enum { JSON_LARGE_REST_BYTES_MAX = 512 << 10 };

/* Gives what json_loadb gives with JSON_REJECT_DUPLICATES, JSON_DECODE_ANY and JSON_ALLOW_NUL.
 * DKV_EINVAL: the error has a line, a column and a code.  DKV_ETOOBIG: beyond the limit above.
 * DKV_ENOMEM.  The caller has limited the depth of the text. */
int json_large_load(struct dkv_slice text, json_t **json_out, json_error_t *error_out);

/* Appends the decoded content of a string, from `at` on.  Returns where it stopped: at the closing
 * quote, at what is not valid, or at the end. */
size_t json_large_add_string(struct buf *to, struct dkv_slice text, size_t at);

#endif
