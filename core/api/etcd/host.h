/* The functions of the daemon that the module calls.  The daemon exports no symbols, so it hands
 * them over in this table, which never changes afterwards. */
#ifndef API_ETCD_HOST_H
#define API_ETCD_HOST_H

#include "api/api.h"
#include "api/json_large.h"
#include "api/meter.h"
#include "base/text.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/slowlog.h"
#include "http/http.h"
#include "base/table.h"
#include "service/backup.h"
#include "service/health.h"
#include "service/keys.h"
#include "service/leases.h"
#include "service/members.h"
#include "service/rights.h"
#include "service/watch.h"

#define ETCD_HOST_FUNCTIONS(X)                                                                     \
    X(api_allows_request)                                                                          \
    X(api_count_etcd_call)                                                                         \
    X(clock_now_us)                                                                                \
    X(dkv_panic)                                                                                   \
    X(http_reply)                                                                                  \
    X(http_reply_abort)                                                                            \
    X(http_reply_chunk)                                                                            \
    X(http_reply_end)                                                                              \
    X(http_reply_start)                                                                            \
    X(http_request_field)                                                                          \
    X(http_request_header)                                                                         \
    X(http_request_identity)                                                                       \
    X(http_request_park)                                                                           \
    X(http_request_peer)                                                                           \
    X(http_request_set_lengthy)                                                                    \
    X(http_tunnel_bind)                                                                            \
    X(http_tunnel_close)                                                                           \
    X(http_tunnel_flush)                                                                           \
    X(http_tunnel_identity)                                                                        \
    X(http_tunnel_pace)                                                                            \
    X(http_tunnel_peer)                                                                            \
    X(json_large_load)                                                                             \
    X(kv_key_compare)                                                                              \
    X(kv_table_add)                                                                                \
    X(kv_table_clear)                                                                              \
    X(kv_table_find)                                                                               \
    X(kv_table_fini)                                                                               \
    X(kv_table_hash)                                                                               \
    X(kv_table_init)                                                                               \
    X(kv_table_remove)                                                                             \
    X(meter_name_etcd_methods)                                                                     \
    X(service_admit)                                                                               \
    X(service_authenticate)                                                                        \
    X(service_authorize)                                                                           \
    X(service_await_applied)                                                                       \
    X(service_await_readable)                                                                      \
    X(service_await_revision)                                                                      \
    X(service_backup_abort)                                                                        \
    X(service_backup_begin)                                                                        \
    X(service_backup_next)                                                                         \
    X(service_barrier)                                                                             \
    X(service_change_members)                                                                      \
    X(service_changes_next)                                                                        \
    X(service_check_range)                                                                         \
    X(service_check_ready)                                                                         \
    X(service_compact)                                                                             \
    X(service_compacted_revision)                                                                  \
    X(service_defer)                                                                               \
    X(service_delete_range)                                                                        \
    X(service_fill_turn)                                                                           \
    X(service_get)                                                                                 \
    X(service_header)                                                                              \
    X(service_key_max)                                                                             \
    X(service_known_members)                                                                       \
    X(service_lease_fini)                                                                          \
    X(service_lease_grant)                                                                         \
    X(service_lease_list)                                                                          \
    X(service_lease_read)                                                                          \
    X(service_lease_renew)                                                                         \
    X(service_lease_revoke)                                                                        \
    X(service_newest_revision)                                                                     \
    X(service_node_view)                                                                           \
    X(service_oldest_revision)                                                                     \
    X(service_op_close)                                                                            \
    X(service_op_init)                                                                             \
    X(service_range_fini)                                                                          \
    X(service_read_key)                                                                            \
    X(service_read_range)                                                                          \
    X(service_refresh_caller)                                                                      \
    X(service_refresh_tokens)                                                                      \
    X(service_requires_tokens)                                                                     \
    X(service_storage_size)                                                                        \
    X(service_txn)                                                                                 \
    X(service_txn_fini)                                                                            \
    X(service_value_max)                                                                           \
    X(service_watch_authorize)                                                                     \
    X(service_watch_cancel)                                                                        \
    X(service_watch_position)                                                                      \
    X(service_watch_resume)                                                                        \
    X(service_watch_start)                                                                         \
    X(service_write)                                                                               \
    X(slowlog_add)                                                                                 \
    X(slowlog_set_path)                                                                            \
    X(text_add_base64)                                                                             \
    X(text_add_go_string)                                                                          \
    X(text_decode_base64)

struct etcd_host {
#define ETCD_HOST_MEMBER(name) __typeof__(name) *(name);
    ETCD_HOST_FUNCTIONS(ETCD_HOST_MEMBER)
#undef ETCD_HOST_MEMBER
};

/* The module's copy. */
extern struct etcd_host host;

#endif
