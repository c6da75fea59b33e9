/* Whether the kernel may write down this process's memory.  It holds tokens, passwords, the key of TLS
 * and everybody's data, in buffers of libraries that nobody can keep clean. */
#ifndef OS_CORE_DUMPS_H
#define OS_CORE_DUMPS_H

#include <stdbool.h>

/* On: also where the soft limit (ulimit -c) says no, unless the hard one does too.  Off: a debugger needs
 * root as well. */
void core_dumps_allow(bool are_allowed);

#endif
