#include "api/etcd/limit_log.h"

#include "base/log.h"
#include "service/service.h"
#include "service/txn/txn.h"

/* The log limits the rate of each call site, so with a macro one limit cannot hide another. */
#define LOG_LIMIT(limit, ...)                                                                      \
    log_warn("http", "etcd.limit", "a request to etcd's API exceeds a limit, and is refused",      \
             LOG_STR("limit", limit), __VA_ARGS__)

void etcd_log_limit(const struct service *service, int status)
{
    switch (status) {
    case SERVICE_EKEY_TOO_LONG:
        LOG_LIMIT("cluster.key_max", LOG_U64("bytes", service_key_max(service)), LOG_END);
        break;
    case SERVICE_EVALUE_TOO_LONG:
        LOG_LIMIT("cluster.value_max", LOG_U64("bytes", service_value_max(service)), LOG_END);
        break;
    case DKV_ETOOBIG:
        LOG_LIMIT("request size", LOG_END);
        break;
    case SERVICE_ETXN_TOO_LARGE:
        LOG_LIMIT("transaction size", LOG_U64("bytes", KV_TXN_BYTES_MAX), LOG_END);
        break;
    case SERVICE_ETOO_MANY_OPS:
        LOG_LIMIT("cluster.max_txn_ops", LOG_U64("in_list", service_txn_list_max(service)),
                  LOG_U64("in_all", service_txn_members_max(service)), LOG_END);
        break;
    case SERVICE_ETOO_DEEP:
        LOG_LIMIT("transaction depth", LOG_U64("levels", KV_TXN_DEPTH_MAX), LOG_END);
        break;
    case SERVICE_ETOO_MANY_CHANGES:
        LOG_LIMIT("revision size", LOG_U64("keys", KV_CHANGE_KEYS_MAX),
                  LOG_U64("bytes", KV_CHANGE_BYTES_MAX), LOG_END);
        break;
    case SERVICE_ELEASE_FULL:
        LOG_LIMIT("lease size", LOG_U64("keys", KV_CHANGE_KEYS_MAX),
                  LOG_U64("bytes", KV_CHANGE_BYTES_MAX), LOG_END);
        break;
    case REQUEST_EDEADLINES:
        LOG_LIMIT("cluster.max_deadlines", LOG_END);
        break;
    default:
        break;
    }
}

void etcd_log_body_limit(void)
{
    LOG_LIMIT("JSON body size", LOG_STR("setting", "cluster.value_max"), LOG_END);
}
