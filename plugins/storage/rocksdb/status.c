#include "status.h"

#include <errno.h>
#include <rocksdb/c.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

static const struct {
    int code, status;
} causes[] = {{ENOSPC, DKV_ENOSPC}, {EDQUOT, DKV_ENOSPC}, {EACCES, DKV_EPERM}, {EPERM, DKV_EPERM}};

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool is_caused_by(const char *text, int code)
{
    const char *cause = strerror(code);
    size_t len = strlen(text), cause_len = strlen(cause);

    return len >= cause_len && strcmp(text + len - cause_len, cause) == 0;
}

/* The C API has no codes. A text begins with its class and ends with strerror(). Only these ends
 * are compared, because the path between them may contain anything. */
static int classify(const char *text)
{
    for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++) {
        if (is_caused_by(text, causes[i].code))
            return causes[i].status;
    }
    if (begins_with(text, "Result incomplete"))
        return DKV_PENDING;
    if (begins_with(text, "Shutdown in progress"))
        return DKV_ECANCELED;
    if (!begins_with(text, "IO error"))
        return begins_with(text, "Operation") ? DKV_EUNAVAIL : DKV_ECORRUPT;
    /* A missing file and an unreadable sector are damage too, which another node can repair. */
    if (is_caused_by(text, ENOENT) || begins_with(text, "IO error: While pread"))
        return DKV_ECORRUPT;
    return DKV_EIO;
}

int status_take(char *text, struct dkv_error *err)
{
    int status;

    if (text == NULL)
        return DKV_OK;
    status = classify(text);
    if (err != NULL && status != DKV_PENDING)
        (void)status_set(err, status, "%s", text);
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
    return status_set(err, status, "%s %s: %s", verb, path, strerror(code));
}

int status_set(struct dkv_error *err, int status, const char *format, ...)
{
    va_list args;

    err->status = status;
    va_start(args, format);
    (void)vsnprintf(err->text, sizeof(err->text), format, args);
    va_end(args);
    return status;
}
