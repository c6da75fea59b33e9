/* Assertions of the module end in the daemon's dkv_panic, which prints the node's state.  Tests
 * that link the module and the daemon together leave this file out. */
#include <stdlib.h>

#include "api/etcd/host.h"

void dkv_panic(const char *file, int line, const char *condition)
{
    host.dkv_panic(file, line, condition);
    abort();
}
