/* Quotes the words of commands that are printed for people to run.  Pure. */
#ifndef BASE_SHELL_H
#define BASE_SHELL_H

#include <stdlib.h>

#include "base/buf.h"

/* Appends the bytes as one word for any POSIX shell.  They have no zero byte.  The word has nothing
 * that could steer a terminal, and has line feeds only where the bytes end with them. */
void shell_add_word(struct buf *to, struct dkv_slice bytes);
/* The same for a text.  The caller frees the result. */
char *shell_word(const char *text);

#endif
