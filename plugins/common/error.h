/* How plugins report errors.  Any thread. */
#ifndef COMMON_ERROR_H
#define COMMON_ERROR_H

#include <stdarg.h>
#include <stdio.h>

#include "dkv/types.h"

/* Fills err, which may be NULL, and returns the status. */
DKV_PRINTF(3, 4)
static inline int error_set(struct dkv_error *err, int status, const char *fmt, ...)
{
    va_list args;

    if (err != NULL) {
        err->status = status;
        va_start(args, fmt);
        (void)vsnprintf(err->text, sizeof(err->text), fmt, args);
        va_end(args);
    }
    return status;
}

#endif
