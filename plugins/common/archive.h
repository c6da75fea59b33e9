/* What the archive plugins share with each other and with the daemon. */
#ifndef COMMON_ARCHIVE_H
#define COMMON_ARCHIVE_H

#include <string.h>

#include "common/error.h"
#include "dkv/archive.h"

#define ARCHIVE_NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"

/* Whether the name follows the rules of dkv/archive.h. */
static inline bool archive_is_object_name(const char *name)
{
    if (strlen(name) > DKV_ARCHIVE_NAME_MAX)
        return false;
    for (;;) {
        size_t len = strspn(name, ARCHIVE_NAME_CHARACTERS);

        if (len == 0 || name[0] == '.')
            return false;
        if (name[len] != '/')
            return name[len] == '\0';
        name += len + 1;
    }
}

#endif
