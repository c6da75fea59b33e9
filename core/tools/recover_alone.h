/* `dkvd --recover-alone DIR`: a majority is lost for good, and the node of this data directory goes on without
 * it.  A process of its own, and no dkvd may run on the directory meanwhile. */
#ifndef TOOLS_RECOVER_ALONE_H
#define TOOLS_RECOVER_ALONE_H

#include <stdio.h>

/* Says what that means, and asks; only the line "yes" from `in` changes anything.  Gives the exit code. */
int recover_alone(const char *data_dir, FILE *in, FILE *to);

#endif
