/* Reads the content of a JSON string, a word at a time where that is possible.  Both functions begin
 * at the offset `at`, which lies behind the opening quote and not within an escape.
 *
 * Pure functions; any thread. */
#ifndef BASE_JSON_SCAN_H
#define BASE_JSON_SCAN_H

#include "base/buf.h"

/* Returns the offset of the closing quote, and checks nothing.  Without such a quote it returns the
 * length of the text, or one more if the text ends with the backslash of an escape. */
size_t json_scan_skip_string(struct dkv_slice text, size_t at);

/* Appends the decoded content, and reserves no more than the rest of the text.  Returns where it
 * stopped: at the closing quote, at what is not valid, or at the end. */
size_t json_scan_decode_string(struct buf *to, struct dkv_slice text, size_t at);

#endif
