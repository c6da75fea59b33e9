#include "tests/unit/raft/vectors.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>

#define SIBLING "shared" /* where the vectors lie if DKV_SHARED_DATA does not say */

FILE *vectors_open(const char *folder, const char *name)
{
    const char *data = getenv("DKV_SHARED_DATA"), *srcdir = getenv("DKV_SRCDIR");
    char path[4096];
    FILE *f;

    if (data != NULL)
        snprintf(path, sizeof(path), "%s/%s/%s.txt", data, folder, name);
    else
        snprintf(path, sizeof(path), "%s/../%s/data/%s/%s.txt", srcdir == NULL ? "." : srcdir,
                 SIBLING, folder, name);
    f = fopen(path, "r");
    if (f == NULL) {
        print_message("# outside vectors %s: set DKV_SHARED_DATA\n", folder);
        skip();
    }
    return f;
}
