/* What LMDB and the system say, as the daemon's status codes and texts. */
#include "env.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

int lmdb_status(int code)
{
    switch (code) {
    case MDB_SUCCESS:
        return DKV_OK;
    case MDB_NOTFOUND:
    case ENOENT:
        return DKV_ENOENT;
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
        return DKV_ENOSPC;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INCOMPATIBLE:
    case MDB_CURSOR_FULL:
    case MDB_MAP_RESIZED: /* No other process writes, so the meta page is wrong. */
        return DKV_ECORRUPT;
    case MDB_INVALID: /* The audit has accepted the file before LMDB sees it. */
    case MDB_VERSION_MISMATCH:
        return DKV_ENOTSUP;
    case MDB_READERS_FULL:
        return DKV_EUNAVAIL;
    case MDB_BAD_VALSIZE:
        return DKV_ETOOBIG;
    case ENOMEM:
        return DKV_ENOMEM;
    case EACCES:
    case EPERM:
        return DKV_EPERM;
    default:
        return DKV_EIO;
    }
}

void host_log(const struct dkv_host *host, int level, const char *fmt, ...)
{
    char text[512];
    va_list args;

    if (host == NULL || host->log == NULL)
        return;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    host->log(host->ctx, level, "%s", text);
}
