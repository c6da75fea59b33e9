#include "access/bounds.h"

#include <string.h>

#include "access/timestamp.h"
#include "base/error.h"

/* A rule "deny admin" needs no check here: no rule of a new token may overlap it. */
static bool denies_keys(const struct access_rule *rule)
{
    return !rule->allows && rule->right != ACCESS_ADMIN;
}

bool access_is_bounded(const struct access_token *admin)
{
    for (size_t i = 0; i < admin->rules_count; i++) {
        if (denies_keys(&admin->rules[i]))
            return true;
    }
    return admin->expires_s != 0;
}

/* Releases before 0.12 recorded no maker, and their tokens keep their meaning. */
bool access_is_denied_backup(const struct access_token *admin, bool restores)
{
    if (admin->maker == NULL || (!restores && (admin->rights & ACCESS_BACKUP) != 0))
        return false;
    for (size_t i = 0; i < admin->rules_count; i++) {
        if (denies_keys(&admin->rules[i]) && (admin->rules[i].right == ACCESS_WRITE) == restores)
            return true;
    }
    return false;
}

/* --- time --- */

static bool outlives(const struct access_token *token, const struct access_token *admin)
{
    return admin->expires_s != 0 && (token->expires_s == 0 || token->expires_s > admin->expires_s);
}

static int refuse_time(const struct access_token *admin, const char *what, const char *name,
                       const char *advice, struct dkv_error *err)
{
    char end[ACCESS_TIME_SIZE];

    access_time_format(admin->expires_s, end);
    return dkv_error_set(err, DKV_EPERM,
                         "%s %.64s would outlive your token, which expires at %s; %s", what, name,
                         end, advice);
}

/* --- tokens --- */

/* An admin can grant any permission, and a backup shows all keys and values. */
static bool leads_to(const struct access_rule *rule, enum access_right right)
{
    return rule->allows && (rule->right == right || rule->right == ACCESS_ADMIN ||
                            (rule->right == ACCESS_BACKUP && right != ACCESS_WRITE));
}

static bool is_denied(const struct access_token *token, const struct access_rule *deny)
{
    for (size_t i = 0; i < token->rules_count; i++) {
        const struct access_rule *rule = &token->rules[i];

        if (!rule->allows && rule->right == deny->right &&
            access_prefix_covers(rule->prefix, deny->prefix))
            return true;
    }
    return false;
}

static int check_rule(const struct access_token *token, size_t i, const struct access_rule *deny,
                      struct dkv_error *err)
{
    const struct access_rule *rule = &token->rules[i];
    bool is_within = access_prefix_covers(deny->prefix, rule->prefix);
    const struct access_rule needed = {false, deny->right, is_within ? rule->prefix : deny->prefix};

    if (!leads_to(rule, deny->right) || !access_prefixes_overlap(rule->prefix, deny->prefix))
        return DKV_OK;
    if (rule->right != ACCESS_BACKUP && is_denied(token, &needed))
        return DKV_OK;
    if (rule->right == ACCESS_BACKUP || (is_within && rule->right == deny->right))
        return dkv_error_set(err, DKV_EPERM,
                             "rules[%zu] reaches keys that your token is denied by \"%s\"; leave "
                             "that rule out",
                             i, access_rule_show(deny).text);
    return dkv_error_set(err, DKV_EPERM,
                         "rules[%zu] reaches keys that your token is denied; add the rule \"%s\"",
                         i, access_rule_show(&needed).text);
}

static int check_token(const struct access_token *admin, const struct access_token *token,
                       const char *advice, struct dkv_error *err)
{
    if (outlives(token, admin))
        return refuse_time(admin, "the token", token->name, advice, err);
    for (size_t k = 0; k < admin->rules_count; k++) {
        for (size_t i = 0; denies_keys(&admin->rules[k]) && i < token->rules_count; i++) {
            if (check_rule(token, i, &admin->rules[k], err) != DKV_OK)
                return DKV_EPERM;
        }
    }
    return DKV_OK;
}

/* --- users and roles --- */

#define ASK_ANOTHER "ask an admin whose token lasts longer"

static bool role_reaches(const struct access_role *role, const struct access_rule *deny)
{
    for (size_t i = 0; i < role->permissions_count; i++) {
        if (access_permission_reaches(&role->permissions[i], deny->right, deny->prefix))
            return true;
    }
    return strcmp(role->name, ACCESS_ROOT) == 0;
}

static int check_role(const struct access_token *admin, const struct access_role *role,
                      struct dkv_error *err)
{
    for (size_t i = 0; i < admin->rules_count; i++) {
        if (denies_keys(&admin->rules[i]) && role_reaches(role, &admin->rules[i]))
            return dkv_error_set(err, DKV_EPERM,
                                 "the role %.64s would reach keys that your token is denied by "
                                 "\"%s\"",
                                 role->name, access_rule_show(&admin->rules[i]).text);
    }
    return DKV_OK;
}

static int check_user(const struct access_token *admin, const struct access_user *user,
                      struct dkv_error *err)
{
    if (outlives(&user->token, admin))
        return refuse_time(admin, "the user", user->name, ASK_ANOTHER, err);
    for (size_t i = 0; i < user->roles_count; i++) {
        if (check_role(admin, user->roles[i], err) != DKV_OK)
            return DKV_EPERM;
    }
    return DKV_OK;
}

static int check_user_grant(const struct access_token *admin, const struct access_users *all,
                            const struct access_edit *edit, struct dkv_error *err)
{
    static const struct access_role root = {.name = ACCESS_ROOT};
    const struct access_role *role = access_users_find_role(all, edit->role);

    if (check_user(admin, access_users_find(all, edit->user), err) != DKV_OK)
        return DKV_EPERM;
    return check_role(admin, role != NULL ? role : &root, err);
}

/* A role has no time of its own, but lasts as long as the users who have it. */
static int check_role_grant(const struct access_token *admin, const struct access_users *all,
                            const struct access_edit *edit, struct dkv_error *err)
{
    struct access_permission permission = edit->permission;
    const struct access_role added = {
        .name = edit->role, .permissions = &permission, .permissions_count = 1};

    for (size_t i = 0; i < all->users_count; i++) {
        const struct access_user *user = &all->users[i];

        if (access_user_has_role(user, edit->role) && outlives(&user->token, admin))
            return refuse_time(admin, "this role's user", user->name, ASK_ANOTHER, err);
    }
    if (check_role(admin, &added, err) != DKV_OK)
        return DKV_EPERM;
    return check_role(admin, access_users_find_role(all, edit->role), err);
}

/* --- edits --- */

static bool lowers_limit(const struct access_token *token, uint32_t max_writes)
{
    return max_writes != 0 && (token->max_writes == 0 || max_writes <= token->max_writes);
}

static int check_limit(const struct access_token *admin, const struct access_token *token,
                       uint32_t max_writes, struct dkv_error *err)
{
    if (lowers_limit(token, max_writes))
        return DKV_OK;
    return token->user != NULL ? check_user(admin, token->user, err)
                               : check_token(admin, token, ASK_ANOTHER, err);
}

int access_bounds_check(const struct access_token *admin, const struct access_table *table,
                        const struct access_edit *edit, struct dkv_error *err)
{
    const struct access_users *all = access_table_users(table);

    if (!access_is_bounded(admin))
        return DKV_OK;
    switch (edit->kind) {
    case ACCESS_TOKEN_PUT:
        return check_token(admin, &edit->wish->token, "give it that expiry, or an earlier one",
                           err);
    case ACCESS_TOKEN_LIMIT:
        return check_limit(admin, access_table_named(table, edit->token), edit->max_writes, err);
    case ACCESS_USER_LIMIT:
        return check_limit(admin, &access_users_find(all, edit->user)->token, edit->max_writes,
                           err);
    case ACCESS_USER_PASSWORD:
        return check_user(admin, access_users_find(all, edit->user), err);
    case ACCESS_USER_GRANT:
        return check_user_grant(admin, all, edit, err);
    case ACCESS_ROLE_GRANT:
        return check_role_grant(admin, all, edit, err);
    case ACCESS_DISABLE:
        return dkv_error_set(err, DKV_EPERM,
                             "this would open all keys to everybody, but your token expires or is "
                             "denied some; use the root token");
    case ACCESS_USER_ADD: /* The user has no role yet, and gets the admin's expiry. */
    case ACCESS_ROLE_ADD:
    case ACCESS_ENABLE:
    case ACCESS_TOKEN_DELETE:
    case ACCESS_USER_DELETE:
    case ACCESS_USER_REVOKE:
    case ACCESS_ROLE_DELETE:
    case ACCESS_ROLE_REVOKE:
        break;
    }
    return DKV_OK;
}
