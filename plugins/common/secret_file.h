/* The rule for the mode of a file that holds a secret. Any thread, for the daemon and for plugins. */
#ifndef COMMON_SECRET_FILE_H
#define COMMON_SECRET_FILE_H

#include <sys/stat.h>

#include "common/error.h"

/* DKV_EPERM if every user may read or write the file. One that is absent, or is no regular file, is
 * left to the caller that reads it. `err` may be NULL. */
static inline int secret_file_check(const char *path, struct dkv_error *err)
{
    struct stat st;

    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || (st.st_mode & (S_IROTH | S_IWOTH)) == 0)
        return DKV_OK;
    return error_set(
        err, DKV_EPERM,
        "everybody on this machine may read or write %s; chown it to dkvd's user and chmod 600 it "
        "(Kubernetes: defaultMode 0440 and fsGroup), and replace an exposed secret",
        path);
}

#endif
