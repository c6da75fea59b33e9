/* Any line of mountinfo is split within its own bytes, or refused. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mountinfo.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *line = strndup((const char *)data, size);
    struct mountinfo mount;

    dkv_assert(line != NULL);
    if (mountinfo_parse(line, &mount))
        dkv_assert(strlen(mount.root) + strlen(mount.point) + strlen(mount.type) +
                       strlen(mount.options) <
                   size);
    free(line);
    return 0;
}
