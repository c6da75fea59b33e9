#include "status.h"

#include <errno.h>
#include <rocksdb/c.h>
#include <stdbool.h>
#include <string.h>

#include "common/denied.h"

static const struct {
    int code, status;
} causes[] = {{ENOSPC, DKV_ENOSPC},
              {EDQUOT, DKV_ENOSPC},
              {EACCES, DKV_EPERM},
              {EPERM, DKV_EPERM},
              {ENOMEM, DKV_ENOMEM}};

/* The node gives up a corrupted database, so an unknown text is only an I/O error. */
static const struct {
    const char *start;
    int status;
} classes[] = {
    {"Corruption", DKV_ECORRUPT},
    {"IO error: While pread", DKV_ECORRUPT}, /* Another node can repair an unreadable sector. */
    {"Invalid argument", DKV_EINVAL},
    {"Operation", DKV_EUNAVAIL},
    {"Result incomplete", DKV_PENDING},
    {"Shutdown in progress", DKV_ECANCELED},
};

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text), end_len = strlen(end);

    return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

/* The C API has no codes. A text begins with its class and ends with strerror(). Only these ends
 * are compared, because the path between them may contain anything. */
static int classify(const char *text)
{
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        if (ends_with(text, strerror(causes[i].code)))
            return causes[i].status;
    }
    /* A file is missing. For CURRENT, RocksDB calls that an invalid argument. */
    if (ends_with(text, strerror(ENOENT)) || ends_with(text, "(create_if_missing is false)"))
        return DKV_ECORRUPT;
    for (size_t i = 0; i < sizeof(classes) / sizeof(classes[0]); i++) {
        if (strncmp(text, classes[i].start, strlen(classes[i].start)) == 0)
            return classes[i].status;
    }
    return DKV_EIO;
}

int status_take(char *text, struct dkv_error *err)
{
    int status;

    if (text == NULL)
        return DKV_OK;
    status = classify(text);
    if (err != NULL && status != DKV_PENDING)
        (void)error_set(err, status, "%s", text);
    rocksdb_free(text);
    return status;
}

int status_of_errno(const char *verb, const char *path, struct dkv_error *err)
{
    int code = errno, status = DKV_EIO;

    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        if (causes[i].code == code)
            status = causes[i].status;
    }
    return error_set(err, status, "%s %s: %s", verb, path,
                     denied_explain(path, R_OK | W_OK | X_OK, code).text);
}
