/* The commands of args/table.c.  Each returns its exit code, and has said why it failed. */
#ifndef CLI_COMMANDS_COMMANDS_H
#define CLI_COMMANDS_COMMANDS_H

#include "cli/ctl/ctl.h"

int run_get(struct ctl *ctl), run_put(struct ctl *ctl), run_del(struct ctl *ctl);
int run_append(struct ctl *ctl), run_add(struct ctl *ctl), run_touch(struct ctl *ctl);
int run_list(struct ctl *ctl), run_count(struct ctl *ctl), run_export(struct ctl *ctl);
int run_history(struct ctl *ctl), run_revert(struct ctl *ctl), run_compact(struct ctl *ctl);
int run_purge(struct ctl *ctl), run_purge_status(struct ctl *ctl);
int run_watch(struct ctl *ctl), run_txn(struct ctl *ctl), run_lock(struct ctl *ctl);
int run_lease_grant(struct ctl *ctl), run_lease_renew(struct ctl *ctl);
int run_lease_revoke(struct ctl *ctl), run_lease_list(struct ctl *ctl);
int run_lease_show(struct ctl *ctl);
int run_import(struct ctl *ctl);
int run_diff(struct ctl *ctl), run_apply(struct ctl *ctl), run_run(struct ctl *ctl);
int run_status(struct ctl *ctl), run_health(struct ctl *ctl), run_slowlog(struct ctl *ctl);
int run_certificates(struct ctl *ctl);
int run_members_list(struct ctl *ctl), run_members_add(struct ctl *ctl);
int run_members_remove(struct ctl *ctl), run_members_replace(struct ctl *ctl);
int run_members_promote(struct ctl *ctl), run_members_demote(struct ctl *ctl);
int run_leader(struct ctl *ctl), run_leader_transfer(struct ctl *ctl);
int run_snapshot_save(struct ctl *ctl), run_snapshot_verify(struct ctl *ctl);
int run_snapshot_restore(struct ctl *ctl), run_snapshot_from_etcd(struct ctl *ctl);
int run_snapshot_export(struct ctl *ctl);
int run_snapshot_to_etcd(struct ctl *ctl), run_snapshot_list(struct ctl *ctl);
int run_archive_flush(struct ctl *ctl), run_archive_takeover(struct ctl *ctl);
int run_token_create(struct ctl *ctl), run_token_list(struct ctl *ctl);
int run_token_revoke(struct ctl *ctl);
int run_token_limit(struct ctl *ctl), run_user_limit(struct ctl *ctl), run_writers(struct ctl *ctl);
int run_user_add(struct ctl *ctl), run_user_passwd(struct ctl *ctl);
int run_user_list(struct ctl *ctl), run_user_grant(struct ctl *ctl);
int run_user_revoke(struct ctl *ctl), run_user_delete(struct ctl *ctl);
int run_role_add(struct ctl *ctl), run_role_list(struct ctl *ctl);
int run_role_grant(struct ctl *ctl), run_role_revoke(struct ctl *ctl);
int run_role_delete(struct ctl *ctl), run_auth_enable(struct ctl *ctl);
int run_auth_disable(struct ctl *ctl), run_auth_status(struct ctl *ctl);
int run_auth_login(struct ctl *ctl);
int run_bench(struct ctl *ctl), run_debug_bundle(struct ctl *ctl);
int run_completion(struct ctl *ctl), run_version(struct ctl *ctl);

#endif
