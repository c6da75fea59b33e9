/* The commands of args/table.c.  Each returns its exit code, and has said why it failed. */
#ifndef CLI_COMMANDS_COMMANDS_H
#define CLI_COMMANDS_COMMANDS_H

#include "base/human.h"
#include "cli/client/client.h"
#include "cli/fields.h"
#include "cli/term/grid.h"

/* In the order of the choices of --output. */
enum output { OUTPUT_TABLE, OUTPUT_JSON, OUTPUT_RAW };

struct ctl {
    struct args args;
    struct client client;
    enum output output;
};

int run_get(struct ctl *ctl), run_put(struct ctl *ctl), run_del(struct ctl *ctl);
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

/* What the commands share. */

/* Empty if it was not given. */
struct dkv_slice ctl_operand(const struct ctl *ctl, size_t index);
/* Refuses an empty first operand, which would address the whole collection. */
int ctl_check_name(const struct ctl *ctl, const char *what);
/* Refuses two flags that exclude each other. */
int ctl_check_exclusive(const struct ctl *ctl, int one, int other);
/* Adds --stale and --revision to the query. */
void ctl_add_consistency(const struct ctl *ctl, struct call *call);
/* Turns --time into --revision, and leaves a failure in the call, unreported. */
void ctl_try_time(struct ctl *ctl, struct call *call);
/* Turns --time, if it is given, into --revision. */
int ctl_resolve_time(struct ctl *ctl);
/* The same, and one of the two must be given. */
int ctl_require_moment(struct ctl *ctl);
/* As client_try, but it goes on to the next endpoint while a node lacks that part of the past. */
int ctl_read_past(struct ctl *ctl, struct call *call);
/* Adds the saved backups of a node of a survey to the array, and says why that has failed. */
int ctl_list_backups(struct ctl *ctl, const json_t *node, json_t *backups);
int ctl_count_keys(struct ctl *ctl, struct dkv_slice prefix, uint64_t *count_out);
/* As client_do, with a JSON body, which it takes.  NULL stands for text that was not UTF-8. */
int ctl_send_json(struct ctl *ctl, struct call *call, json_t *body);
/* Gives the number of --max-writes, or NULL. */
json_t *ctl_max_writes(const struct ctl *ctl);
/* Prints the object and frees it. */
void ctl_print_new(json_t *json);

#endif
