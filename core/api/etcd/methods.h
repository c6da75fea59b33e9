/* The table of methods, and their handlers (struct rpc_method). */
#ifndef API_ETCD_METHODS_H
#define API_ETCD_METHODS_H

#include "api/etcd/wire/routes.h"

extern const struct rpc_routes etcd_routes;

/* Gives the names to the metrics. */
void etcd_name_methods(void);

/* logged_keys.c */
void etcd_log_keys(struct access_entry **entry, const struct rpc *rpc);

/* range.c */
void etcd_range(struct rpc *rpc);
void etcd_range_stream(struct rpc *rpc);
/* write.c */
void etcd_put(struct rpc *rpc);
void etcd_delete_range(struct rpc *rpc);
void etcd_compact(struct rpc *rpc);
/* txn.c */
void etcd_txn(struct rpc *rpc);
/* watch.c */
void etcd_watch(struct rpc *rpc);
/* watch_stream.c */
/* Sends the batches and progress notices of watches that have caught up; before each flush. */
void etcd_watch_answer_progress(struct etcd_server *server);
/* lease.c */
void etcd_lease_grant(struct rpc *rpc);
void etcd_lease_revoke(struct rpc *rpc);
void etcd_lease_keep_alive(struct rpc *rpc);
void etcd_lease_time_to_live(struct rpc *rpc);
/* lease_list.c */
void etcd_lease_list(struct rpc *rpc);
/* election.c */
void etcd_lock(struct rpc *rpc);
void etcd_unlock(struct rpc *rpc);
void etcd_campaign(struct rpc *rpc);
void etcd_proclaim(struct rpc *rpc);
void etcd_resign(struct rpc *rpc);
void etcd_observe(struct rpc *rpc); /* also Leader */
/* hash.c */
void etcd_hash(struct rpc *rpc);
void etcd_hash_kv(struct rpc *rpc);
/* probes.c */
void etcd_livez_page(struct rpc *rpc);
void etcd_readyz_page(struct rpc *rpc);
/* cluster.c */
void etcd_member_list(struct rpc *rpc);
void etcd_status(struct rpc *rpc);
void etcd_alarm(struct rpc *rpc);
void etcd_move_leader(struct rpc *rpc);
void etcd_defragment(struct rpc *rpc);
void etcd_health_check(struct rpc *rpc);
void etcd_health_page(struct rpc *rpc);
void etcd_version_page(struct rpc *rpc);
/* snapshot.c */
void etcd_snapshot(struct rpc *rpc);
/* auth.c */
void etcd_authenticate(struct rpc *rpc);
void etcd_auth_status(struct rpc *rpc);
void etcd_auth_enable(struct rpc *rpc);
void etcd_auth_disable(struct rpc *rpc);
void etcd_user_add(struct rpc *rpc);
void etcd_user_get(struct rpc *rpc);
void etcd_user_list(struct rpc *rpc);
void etcd_user_delete(struct rpc *rpc);
void etcd_user_change_password(struct rpc *rpc);
void etcd_user_grant_role(struct rpc *rpc);
void etcd_user_revoke_role(struct rpc *rpc);
void etcd_role_add(struct rpc *rpc);
void etcd_role_get(struct rpc *rpc);
void etcd_role_list(struct rpc *rpc);
void etcd_role_delete(struct rpc *rpc);
void etcd_role_grant_permission(struct rpc *rpc);
void etcd_role_revoke_permission(struct rpc *rpc);

#endif
