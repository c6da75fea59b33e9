#include "api/etcd/methods.h"

#include <string.h>

#include "api/meter.h"

#define METHOD(service, name)    #name, "/etcdserverpb." #service "/" #name
#define LOCK(name)               #name, "/v3lockpb.Lock/" #name
#define ELECTION(name)           #name, "/v3electionpb.Election/" #name
#define TYPES(request, response) &pb__##request##__descriptor, &pb__##response##__descriptor

/* The rights on keys follow from each request.  A watch is refused by a message, not by a status. */
static const struct rpc_method methods[] = {
    {METHOD(KV, Range), "/kv/range", TYPES(range_request, range_response), etcd_range, NEEDS_TOKEN,
     .is_data = true},
    {METHOD(KV, Txn), "/kv/txn", TYPES(txn_request, txn_response), etcd_txn, NEEDS_TOKEN,
     .has_values = true, .is_data = true},
    {METHOD(KV, Put), "/kv/put", TYPES(put_request, put_response), etcd_put, NEEDS_WRITE,
     .has_values = true, .is_data = true},
    {METHOD(KV, DeleteRange), "/kv/deleterange", TYPES(delete_request, delete_response),
     etcd_delete_range, NEEDS_WRITE, .is_data = true},
    {METHOD(KV, RangeStream), NULL, TYPES(range_request, range_stream_response), etcd_range_stream,
     NEEDS_TOKEN, .kind = RPC_SERVER_STREAM, .is_data = true},
    {METHOD(KV, Compact), "/kv/compaction", TYPES(compact_request, header_response), etcd_compact,
     .needs = NEEDS_WRITE},
    {METHOD(Watch, Watch), "/watch", TYPES(watch_request, watch_response), etcd_watch,
     NEEDS_NOTHING, .kind = RPC_BIDIRECTIONAL, .outlives_input = true},
    {METHOD(Lease, LeaseGrant), "/lease/grant", TYPES(grant_request, lease_response),
     etcd_lease_grant, .needs = NEEDS_LEASES},
    {METHOD(Lease, LeaseRevoke), "/lease/revoke", TYPES(lease, header_response), etcd_lease_revoke,
     .needs = NEEDS_LEASES},
    {METHOD(Lease, LeaseKeepAlive), "/lease/keepalive", TYPES(lease, lease_response),
     etcd_lease_keep_alive, NEEDS_LEASES, .kind = RPC_BIDIRECTIONAL},
    {METHOD(Lease, LeaseTimeToLive), "/lease/timetolive",
     TYPES(time_to_live_request, lease_response), etcd_lease_time_to_live, .needs = NEEDS_TOKEN},
    {METHOD(Lease, LeaseLeases), "/lease/leases", TYPES(empty, leases_response), etcd_lease_list,
     .needs = NEEDS_LEASES},
    {LOCK(Lock), "/lock/lock", TYPES(lock_request, lock_response), etcd_lock, NEEDS_WRITE,
     .is_data = true, .is_recipe = true, .may_park = true},
    {LOCK(Unlock), "/lock/unlock", TYPES(unlock_request, header_response), etcd_unlock, NEEDS_WRITE,
     .is_data = true, .is_recipe = true},
    {ELECTION(Campaign), "/election/campaign", TYPES(campaign_request, campaign_response),
     etcd_campaign, NEEDS_WRITE, .has_values = true, .is_data = true, .is_recipe = true,
     .may_park = true},
    {ELECTION(Proclaim), "/election/proclaim", TYPES(proclaim_request, header_response),
     etcd_proclaim, NEEDS_WRITE, .has_values = true, .is_data = true, .is_recipe = true},
    {ELECTION(Resign), "/election/resign", TYPES(resign_request, header_response), etcd_resign,
     NEEDS_WRITE, .is_data = true, .is_recipe = true},
    {ELECTION(Leader), "/election/leader", TYPES(leader_request, leader_response), etcd_observe,
     NEEDS_TOKEN, .is_data = true, .is_recipe = true},
    {ELECTION(Observe), "/election/observe", TYPES(leader_request, leader_response), etcd_observe,
     NEEDS_TOKEN, .kind = RPC_SERVER_STREAM, .is_data = true, .may_park = true},
    {METHOD(Cluster, MemberList), "/cluster/member/list",
     TYPES(member_list_request, member_list_response), etcd_member_list, .needs = NEEDS_TOKEN},
    {METHOD(Maintenance, Status), "/maintenance/status", TYPES(empty, status_response), etcd_status,
     .needs = NEEDS_TOKEN},
    {METHOD(Maintenance, Alarm), "/maintenance/alarm", TYPES(alarm_request, alarm_response),
     etcd_alarm, .needs = NEEDS_TOKEN},
    {METHOD(Maintenance, Hash), "/maintenance/hash", TYPES(empty, hash_response), etcd_hash,
     NEEDS_ADMIN_OF_ALL, .is_data = true},
    {METHOD(Maintenance, HashKV), "/maintenance/hashkv", TYPES(hash_request, hash_response),
     etcd_hash_kv, NEEDS_ADMIN_OF_ALL, .is_data = true},
    {METHOD(Maintenance, Snapshot), "/maintenance/snapshot", TYPES(empty, snapshot_response),
     etcd_snapshot, NEEDS_BACKUP, .kind = RPC_SERVER_STREAM},
    {METHOD(Maintenance, MoveLeader), "/maintenance/transfer-leadership",
     TYPES(move_leader_request, header_response), etcd_move_leader, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Maintenance, Defragment), "/maintenance/defragment", TYPES(empty, header_response),
     etcd_defragment, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, Authenticate), "/auth/authenticate",
     TYPES(authenticate_request, authenticate_response), etcd_authenticate, .needs = NEEDS_NOTHING},
    {METHOD(Auth, AuthEnable), "/auth/enable", TYPES(empty, header_response), etcd_auth_enable,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, AuthDisable), "/auth/disable", TYPES(empty, header_response), etcd_auth_disable,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserAdd), "/auth/user/add", TYPES(user_add_request, header_response),
     etcd_user_add, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserGet), "/auth/user/get", TYPES(name_request, roles_response), etcd_user_get,
     .needs = NEEDS_TOKEN},
    {METHOD(Auth, UserList), "/auth/user/list", TYPES(empty, users_response), etcd_user_list,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserDelete), "/auth/user/delete", TYPES(name_request, header_response),
     etcd_user_delete, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserChangePassword), "/auth/user/changepw",
     TYPES(password_request, header_response), etcd_user_change_password,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserGrantRole), "/auth/user/grant", TYPES(grant_role_request, header_response),
     etcd_user_grant_role, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, UserRevokeRole), "/auth/user/revoke", TYPES(revoke_role_request, header_response),
     etcd_user_revoke_role, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, RoleAdd), "/auth/role/add", TYPES(name_request, header_response), etcd_role_add,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, RoleGet), "/auth/role/get", TYPES(role_request, permissions_response),
     etcd_role_get, .needs = NEEDS_TOKEN},
    {METHOD(Auth, RoleList), "/auth/role/list", TYPES(empty, roles_response), etcd_role_list,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, RoleDelete), "/auth/role/delete", TYPES(role_request, header_response),
     etcd_role_delete, .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, RoleGrantPermission), "/auth/role/grant",
     TYPES(grant_permission_request, header_response), etcd_role_grant_permission,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, RoleRevokePermission), "/auth/role/revoke",
     TYPES(revoke_permission_request, header_response), etcd_role_revoke_permission,
     .needs = NEEDS_ADMIN_OF_ALL},
    {METHOD(Auth, AuthStatus), "/auth/status", TYPES(empty, auth_status_response), etcd_auth_status,
     .needs = NEEDS_NOTHING},
    {"Check", "/grpc.health.v1.Health/Check", NULL, TYPES(health_request, health_response),
     etcd_health_check, NEEDS_NOTHING, .is_probe = true},
    {"health", NULL, "/health", TYPES(page_request, health_page), etcd_health_page, NEEDS_NOTHING,
     .is_probe = true},
    {"livez", NULL, "/livez", TYPES(page_request, empty), etcd_livez_page, NEEDS_NOTHING,
     .is_probe = true, .is_text = true},
    {"readyz", NULL, "/readyz", TYPES(page_request, empty), etcd_readyz_page, NEEDS_NOTHING,
     .is_probe = true, .is_text = true},
    {"version", NULL, "/version", TYPES(page_request, version_page), etcd_version_page,
     .needs = NEEDS_NOTHING},
};
enum { METHODS = sizeof(methods) / sizeof(methods[0]) };

static const struct rpc_advice advice[] = {
    {"/etcdserverpb.Cluster/Member", "/cluster/member/",
     "members are changed with `dkvctl members`, or under /cluster/members of dkv's own API"},
    {"/etcdserverpb.Maintenance/Downgrade", "/maintenance/downgrade",
     "there is no downgrade; restore a backup instead (docs/backup.md)"},
    {"/grpc.health.v1.Health/", "/health/", "only Health/Check and GET /health are served"},
};

const struct rpc_routes etcd_routes = {methods, METHODS, advice, sizeof(advice) / sizeof(advice[0]),
                                       etcd_log_keys};

void etcd_name_methods(void)
{
    static const char *const types[] = {[RPC_UNARY] = "unary",
                                        [RPC_SERVER_STREAM] = "server_stream",
                                        [RPC_BIDIRECTIONAL] = "bidi_stream"};
    static struct meter_etcd_name names[METHODS];

    for (size_t i = 0; i < METHODS; i++) {
        const char *service = methods[i].path != NULL ? methods[i].path + 1 : "";
        size_t len = strcspn(service, "/");

        dkv_assert(len < sizeof(names[i].service));
        memcpy(names[i].service, service, len);
        names[i].method = methods[i].name;
        names[i].type = types[methods[i].kind];
    }
    meter_name_etcd_methods(names, METHODS);
}
