/* Shell completion.  The scripts only pass the words to `dkvctl __complete`, so all shells behave
 * alike, and follow the installed version.  Pure. */
#ifndef CLI_ARGS_COMPLETE_H
#define CLI_ARGS_COMPLETE_H

#include "base/buf.h"

/* NULL for an unknown shell. */
const char *complete_script(const char *shell);

/* The words lack the program's name, and the last is being typed.  Appends a line for each
 * candidate, with a tab before its description, or the line ":files". */
void complete_words(struct buf *to, const char *const *words, size_t count);

#endif
