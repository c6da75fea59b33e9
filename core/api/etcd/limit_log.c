#include "api/etcd/limit_log.h"

#include "service/service.h"
#include "service/txn/txn.h"

void etcd_log_limit(const struct service *service, int status)
{
    switch (status) {
    case SERVICE_EKEY_TOO_LONG:
        ETCD_LOG_LIMIT("cluster.key_max", LOG_U64("bytes", service_key_max(service)), LOG_END);
        break;
    case SERVICE_EVALUE_TOO_LONG:
        ETCD_LOG_LIMIT("cluster.value_max", LOG_U64("bytes", service_value_max(service)), LOG_END);
        break;
    case DKV_ETOOBIG:
        ETCD_LOG_LIMIT("request size", LOG_END);
        break;
    case SERVICE_ETXN_TOO_LARGE:
        ETCD_LOG_LIMIT("transaction size", LOG_U64("bytes", KV_TXN_BYTES_MAX), LOG_END);
        break;
    case SERVICE_ETOO_MANY_OPS:
        ETCD_LOG_LIMIT("cluster.max_txn_ops", LOG_U64("in_list", service_txn_list_max(service)),
                       LOG_U64("in_all", service_txn_members_max(service)), LOG_END);
        break;
    case SERVICE_ETOO_DEEP:
        ETCD_LOG_LIMIT("transaction depth", LOG_U64("levels", KV_TXN_DEPTH_MAX), LOG_END);
        break;
    case SERVICE_ETOO_MANY_CHANGES:
        ETCD_LOG_LIMIT("revision size, or reads by a transaction",
                       LOG_U64("keys", KV_CHANGE_KEYS_MAX), LOG_U64("bytes", KV_CHANGE_BYTES_MAX),
                       LOG_U64("read_keys", KV_READ_KEYS_MAX),
                       LOG_U64("read_bytes", KV_READ_BYTES_MAX), LOG_END);
        break;
    case SERVICE_ELEASE_FULL:
        ETCD_LOG_LIMIT("lease size", LOG_U64("keys", KV_CHANGE_KEYS_MAX),
                       LOG_U64("bytes", KV_CHANGE_BYTES_MAX), LOG_END);
        break;
    case REQUEST_EDEADLINES:
        ETCD_LOG_LIMIT("cluster.max_deadlines", LOG_END);
        break;
    case SERVICE_ETTL:
        ETCD_LOG_LIMIT("lease TTL", LOG_U64("ms", KV_TTL_MS_MAX), LOG_END);
        break;
    case SERVICE_ETOKENS_TOO_LARGE:
        ETCD_LOG_LIMIT("all tokens, users and roles", LOG_STR("setting", "cluster.value_max"),
                       LOG_END);
        break;
    case ETCD_ERESULTS_COMPACTED:
        ETCD_LOG_LIMIT("history.max_size", LOG_END);
        break;
    case ETCD_ESLOW_REQUEST:
        ETCD_LOG_LIMIT("http.body_timeout", LOG_END);
        break;
    default:
        break;
    }
}
