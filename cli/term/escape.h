/* Makes bytes harmless for a terminal.  Control characters, the characters that reorder text, and
 * bytes that are not UTF-8 are escaped.  Pure; each function appends to `to`. */
#ifndef CLI_TERM_ESCAPE_H
#define CLI_TERM_ESCAPE_H

#include "base/buf.h"

/* As \n, \t, \r, \xNN or \uNNNN. */
void escape_line(struct buf *to, struct dkv_slice bytes);
/* The same, but line feeds and tabs stay. */
void escape_text(struct buf *to, struct dkv_slice bytes);
/* For JSON text, whose meaning does not change. */
void escape_json(struct buf *to, struct dkv_slice json);

#endif
