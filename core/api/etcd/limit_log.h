/* Logs which limit a request has met.  etcd's clients compare the texts of errors, so the answer
 * cannot say it.  Each limit has its own rate limit in the log.  Any serving thread; nothing fails. */
#ifndef API_ETCD_LIMIT_LOG_H
#define API_ETCD_LIMIT_LOG_H

#include "base/log.h"

struct service;

/* `limit` is a setting, or a row of docs/reference/limits.md.  Further fields follow, and then
 * LOG_END.  The log limits the rate of each call site, so with a macro one limit cannot hide
 * another. */
#define ETCD_LOG_LIMIT(limit, ...)                                                                 \
    log_warn("http", "etcd.limit", "a request to etcd's API exceeds a limit, and is refused",      \
             LOG_STR("limit", limit), __VA_ARGS__)

/* Logs nothing if the status stands for no limit, or if its cause has logged it, as for DKV_ENOMEM. */
void etcd_log_limit(const struct service *service, int status);

#endif
