#include "service/auth/rights.h"

#include <stdio.h>
#include <string.h>

#include "access/bounds.h"
#include "access/users.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/refusals.h"
#include "service/private.h"

static const unsigned rights_of[] = {[NEEDS_READ] = ACCESS_READ,
                                     [NEEDS_WRITE] = ACCESS_WRITE,
                                     [NEEDS_LIST] = ACCESS_LIST,
                                     [NEEDS_ADMIN] = ACCESS_ADMIN};

/* --- who --- */

static struct access_guard *guard_of(const struct service_op *op)
{
    return op->service->backend->guard;
}

/* Malformed credentials are looked up too, and never found. */
const struct access_token *service_find_token(const struct service *service,
                                              struct service_credentials shown, int64_t now_s)
{
    struct access_guard *guard = service->backend->guard;
    const struct access_token *token;

    if (shown.kind == CREDENTIALS_TOKEN || shown.kind == CREDENTIALS_MALFORMED)
        return access_guard_by_bearer(guard, shown.secret, now_s);
    token = access_guard_by_certificate(guard, shown.certificate, now_s);
    if (token != NULL)
        return token;
    return access_guard_by_user(
        guard, shown.common_name != NULL ? shown.common_name : shown.certificate, now_s);
}

static const struct access_token *find_caller_at(const struct service_op *op, int64_t now_s)
{
    return service_find_token(op->service, op->front_end->credentials(op), now_s);
}

static int64_t expiry_of_caller(const struct service_op *op)
{
    int64_t own_s = op->caller->expires_s, bearer_s;
    struct service_credentials shown;

    if (op->caller->user == NULL)
        return own_s;
    shown = op->front_end->credentials(op);
    bearer_s = shown.kind == CREDENTIALS_TOKEN ? access_guard_bearer_expiry(shown.secret) : 0;
    return own_s == 0 || (bearer_s != 0 && bearer_s < own_s) ? bearer_s : own_s;
}

static void find_caller(struct service_op *op)
{
    op->caller = find_caller_at(op, service__wall_s(op->service));
    if (op->caller == NULL && op->front_end->credentials(op).is_always_user)
        op->caller = access_guard_unknown_user(guard_of(op));
    op->caller_expires_s = op->caller == NULL ? 0 : expiry_of_caller(op);
    op->tokens_revision = access_guard_revision_of(guard_of(op), op->caller);
}

static bool is_open(const struct access_guard *guard, enum needs needs)
{
    return needs == NEEDS_NOTHING ||
           (needs != NEEDS_ADMIN && needs != NEEDS_UNSAID && !access_guard_is_on(guard));
}

static bool is_closed_by_table(const struct access_guard *guard)
{
    return access_guard_is_on(guard) && !access_guard_is_on_by_mode(guard);
}

static bool suffices(const struct access_token *caller, enum needs needs)
{
    return caller != NULL && needs != NEEDS_UNSAID &&
           (needs == NEEDS_TOKEN || (caller->rights & rights_of[needs]) != 0);
}

/* --- what --- */

/* One rule allows what all keys of the range begin with, and no rule denies any of them.  A rule
 * that denies the first key is either about that beginning or a longer part of the key. */
static bool allows_between(const struct access_token *token, enum access_right right,
                           const struct kv_range *range)
{
    for (size_t i = 0; i < token->rules_count; i++) {
        const struct access_rule *rule = &token->rules[i];

        if (rule->right == right && !rule->allows && kv_range_contains(range, rule->prefix))
            return false;
    }
    return access_rules_allow(token->rules, token->rules_count, right, range->key) &&
           access_rules_allow(token->rules, token->rules_count, right, kv_range_prefix(range));
}

static bool allows(const struct access_token *token, enum access_right right,
                   const struct kv_range *range)
{
    /* Of the users, only those with the role root have rules. */
    if (token->user != NULL && token->rules_count == 0)
        return access_roles_allow(token->user->roles, token->user->roles_count, right, range);
    if (range->kind == KV_RANGE_KEY)
        return access_rules_allow(token->rules, token->rules_count, right, range->key);
    if (range->kind == KV_RANGE_PREFIX)
        return access_rules_allow_all(token->rules, token->rules_count, right, range->key);
    return allows_between(token, right, range);
}

/* --- refusals --- */

/* The log tells an admin more than the client gets to know. */
static void tell_unknown(const struct service_op *op, const struct service_credentials *shown)
{
    const struct access_token *expired = find_caller_at(op, 0);
    char why[200];

    if (expired != NULL)
        snprintf(why, sizeof(why), "its token %s has expired", expired->name);
    else if (shown->kind == CREDENTIALS_TOKEN)
        snprintf(why, sizeof(why), "there is no such token: it is mistyped, or was revoked");
    else if (shown->kind == CREDENTIALS_MALFORMED)
        snprintf(why, sizeof(why), "its header Authorization is not of the form: Bearer TOKEN");
    else if (shown->kind == CREDENTIALS_CERTIFICATE)
        snprintf(why, sizeof(why), "no token is for its certificate, which names %.100s",
                 shown->certificate);
    else
        snprintf(why, sizeof(why), "it came without a token");
    refusals_tell(REFUSED_TOKEN, op->front_end->peer(op), why);
}

/* The same status for every way in which a token can be wrong. */
static int refuse_caller(const struct service_op *op)
{
    struct service_credentials shown = op->front_end->credentials(op);

    if ((shown.kind == CREDENTIALS_TOKEN || shown.kind == CREDENTIALS_CERTIFICATE) &&
        access_guard_may_lack(guard_of(op)))
        return SERVICE_ETOKENS_BEHIND;
    if (shown.kind == CREDENTIALS_TOKEN && access_guard_was_busy(guard_of(op)))
        return SERVICE_ETOKENS_BEHIND;
    /* It may also have missed `auth disable`. */
    if (access_guard_may_lack(guard_of(op)) && is_closed_by_table(guard_of(op)))
        return SERVICE_ETOKENS_BEHIND;
    tell_unknown(op, &shown);
    return SERVICE_EUNAUTHENTICATED;
}

/* The log is without the key, which is nobody's business. */
static int refuse_right(struct service_op *op, enum service_denial_reason reason,
                        enum access_right right, struct dkv_slice subject)
{
    size_t len = subject.len < sizeof(op->denial.bytes) ? subject.len : sizeof(op->denial.bytes);
    char why[200];

    if (op->caller == access_guard_unknown_user(guard_of(op)))
        (void)snprintf(why, sizeof(why),
                       "no token or user is for its certificate, which names %.100s",
                       op->front_end->credentials(op).certificate);
    else
        (void)snprintf(why, sizeof(why), "its token %s lacks the permission %s", op->caller->name,
                       access_right_text(right));
    refusals_tell(REFUSED_RIGHT, op->front_end->peer(op), why);
    op->denial = (struct service_denial){
        reason, right, {op->denial.bytes, len}, op->caller->user != NULL, ""};
    if (len > 0)
        memcpy(op->denial.bytes, subject.data, len);
    return SERVICE_EFORBIDDEN;
}

static int refuse_unlogged(struct service_op *op, enum service_denial_reason reason)
{
    op->denial = (struct service_denial){.reason = reason};
    return SERVICE_EFORBIDDEN;
}

/* --- the checks --- */

int service_admit(struct service_op *op, enum needs needs)
{
    const struct dkv_slice all_keys = {"", 0};

    op->rights = 0;
    op->caller = NULL;
    op->tokens_revision = 0;
    op->tokens_changed = false;
    op->caller_version = access_guard_refresh(guard_of(op));
    op->is_free = is_open(guard_of(op), needs);
    if (op->is_free) {
        op->rights = needs == NEEDS_NOTHING ? 0 : ACCESS_ALL & ~(unsigned)ACCESS_ADMIN;
        op->tokens_revision = REQUEST_ANONYMOUS;
        return DKV_OK;
    }
    find_caller(op);
    /* On an open node anybody may have added the user. */
    if (op->caller == NULL || (op->caller->user != NULL && !access_guard_is_on(guard_of(op))))
        return refuse_caller(op);
    if (needs == NEEDS_BACKUP)
        return service_authorize_prefix(
            op, (op->caller->rights & ACCESS_BACKUP) != 0 ? ACCESS_BACKUP : ACCESS_ADMIN, all_keys);
    if (needs == NEEDS_ADMIN_OF_ALL)
        return service_authorize_prefix(op, ACCESS_ADMIN, all_keys);
    if (needs == NEEDS_LEASES)
        return service_check_lease_user(op);
    if (suffices(op->caller, needs)) {
        op->rights = needs == NEEDS_ADMIN ? ACCESS_ADMIN : 0;
        return DKV_OK;
    }
    if (needs == NEEDS_UNSAID)
        return refuse_unlogged(op, DENIED_TO_ALL);
    return refuse_right(op, DENIED_ANY_KEY, rights_of[needs], all_keys);
}

bool service_would_allow_range(const struct service_op *op, unsigned rights,
                               const struct kv_range *range)
{
    const struct access_token *caller;

    (void)access_guard_refresh(guard_of(op));
    if (is_open(guard_of(op), NEEDS_TOKEN))
        return true;
    caller = find_caller_at(op, service__wall_s(op->service));
    if (caller == NULL)
        return false;
    for (unsigned right = 1; right <= rights; right <<= 1) {
        if ((rights & right) != 0 && !allows(caller, (enum access_right)right, range))
            return false;
    }
    return true;
}

/* What the guard gave is gone once it has looked at the board again, which another request may have asked for. */
static bool has_caller(struct service_op *op)
{
    uint64_t version = access_guard_version(guard_of(op));

    if (version != op->caller_version) {
        find_caller(op);
        op->caller_version = version;
        op->tokens_changed = true;
    }
    return op->caller != NULL;
}

/* A node may hear of `auth enable` long after the others, so a request whose keys it has not checked
 * must be sent again. */
static int check_late_caller(const struct service_op *op)
{
    const struct access_token *caller = find_caller_at(op, service__wall_s(op->service));

    if (caller == NULL)
        return refuse_caller(op);
    return is_closed_by_table(guard_of(op)) && caller->rules != access_root_rules
               ? SERVICE_ETOKENS_BEHIND
               : DKV_OK;
}

/* For a request that has waited: its token may have expired or changed, or access.mode may have
 * been turned on.  The last case lets the holder of any valid token finish this one request. */
int service_refresh_caller(struct service_op *op)
{
    (void)access_guard_refresh(guard_of(op));
    if (op->is_free) {
        bool needs_token = op->rights != 0 && access_guard_is_on(guard_of(op));

        return needs_token ? check_late_caller(op) : DKV_OK;
    }
    if (has_caller(op) && op->caller_expires_s != 0 &&
        op->caller_expires_s <= service__wall_s(op->service)) {
        op->caller = NULL;
        op->tokens_changed = true;
    }
    return op->caller != NULL ? DKV_OK : refuse_caller(op);
}

int service_authorize_range(struct service_op *op, enum access_right right,
                            const struct kv_range *keys)
{
    if (op->is_free)
        return DKV_OK;
    if (!has_caller(op))
        return refuse_caller(op);
    if (!allows(op->caller, right, keys))
        return refuse_right(op, keys->kind == KV_RANGE_KEY ? DENIED_KEY : DENIED_PREFIX, right,
                            kv_range_prefix(keys));
    op->rights |= right;
    if (right == ACCESS_READ || right == ACCESS_LIST)
        op->seen_keys = *keys;
    return DKV_OK;
}

int service_authorize(struct service_op *op, enum access_right right, struct dkv_slice key)
{
    return service_authorize_range(op, right, &(struct kv_range){.kind = KV_RANGE_KEY, .key = key});
}

int service_authorize_prefix(struct service_op *op, enum access_right right,
                             struct dkv_slice prefix)
{
    return service_authorize_range(op, right,
                                   &(struct kv_range){.kind = KV_RANGE_PREFIX, .key = prefix});
}

int service__reauthorize(struct service_op *op)
{
    bool is_list = (op->rights & ACCESS_LIST) != 0;
    int status = service_refresh_caller(op);

    if (status != DKV_OK || !op->tokens_changed)
        return status;
    if (is_list) {
        status = service_authorize_range(op, ACCESS_LIST, &op->seen_keys);
        if (status != DKV_OK)
            return status;
    }
    if ((op->rights & ACCESS_READ) != 0)
        return is_list ? service_authorize_range(op, ACCESS_READ, &op->seen_keys)
                       : service_authorize(op, ACCESS_READ, op->seen_keys.key);
    if ((op->rights & ~op->caller->rights) == 0)
        return DKV_OK;
    return refuse_unlogged(op, DENIED_MEANWHILE);
}

/* --- transactions and leases --- */

static const struct access_token *current_caller(const struct service_op *op)
{
    dkv_assert(op->caller != NULL && op->caller_version == access_guard_version(guard_of(op)));
    return op->caller;
}

bool service_allows_range(const struct service_op *op, enum access_right right,
                          const struct kv_range *range)
{
    return op->is_free || allows(current_caller(op), right, range);
}

const struct access_user *service_caller_user(const struct service_op *op)
{
    return op->is_free ? NULL : current_caller(op)->user;
}

int service_check_range(struct service_op *op, unsigned rights, const struct kv_range *range)
{
    static const enum access_right each[] = {ACCESS_WRITE, ACCESS_READ, ACCESS_LIST};

    dkv_assert((rights & ACCESS_ADMIN) == 0);
    /* As in etcd, a permission to write a range is enough to delete it. */
    if ((rights & ACCESS_WRITE) != 0 && service_caller_user(op) != NULL)
        rights &= ~(unsigned)ACCESS_LIST;
    for (size_t i = 0; i < sizeof(each) / sizeof(each[0]); i++) {
        if ((rights & each[i]) != 0 && !service_allows_range(op, each[i], range))
            return refuse_right(op, range->kind == KV_RANGE_KEY ? DENIED_KEY : DENIED_PREFIX,
                                each[i], kv_range_prefix(range));
    }
    return DKV_OK;
}

int service_check_writer(struct service_op *op)
{
    if (op->is_free || service_caller_user(op) != NULL || suffices(current_caller(op), NEEDS_WRITE))
        return DKV_OK;
    return refuse_right(op, DENIED_ANY_KEY, ACCESS_WRITE, (struct dkv_slice){"", 0});
}

int service_check_lease_user(struct service_op *op)
{
    return service_is_admin_of_all(op) ? DKV_OK : service_check_writer(op);
}

bool service_is_admin_of_all(const struct service_op *op)
{
    const struct kv_range all_keys = {.kind = KV_RANGE_PREFIX, .key = {"", 0}};

    return service_allows_range(op, ACCESS_ADMIN, &all_keys);
}

struct dkv_slice service_caller_name(struct service_op *op)
{
    const char *name;

    if (op->is_free || !has_caller(op))
        return (struct dkv_slice){"", 0};
    name = op->caller->name;
    /* Any admin may give a token the name under which root's leases and receipts are stored. */
    if (!access_guard_is_first(op->caller) && strcmp(name, "access.token_file") == 0)
        name = "token:access.token_file";
    return (struct dkv_slice){name, strlen(name)};
}

/* --- managing tokens --- */

bool service_may_manage(const struct service_op *op, const struct access_token *token)
{
    const struct access_token *caller = op->caller;

    for (size_t i = 0; i < token->rules_count; i++) {
        if (!access_rules_allow_all(caller->rules, caller->rules_count, ACCESS_ADMIN,
                                    token->rules[i].prefix))
            return false;
    }
    return true;
}

int service_authorize_new_token(struct service_op *op, const struct access_token *token)
{
    int status = DKV_OK;

    for (size_t i = 0; i < token->rules_count && status == DKV_OK; i++) {
        status = service_authorize_prefix(op, ACCESS_ADMIN, token->rules[i].prefix);
    }
    return status;
}

int service_authorize_stored_token(struct service_op *op, const struct access_token *token)
{
    if (!has_caller(op))
        return refuse_caller(op);
    if (service_may_manage(op, token))
        return DKV_OK;
    return refuse_right(op, DENIED_TOKEN, ACCESS_ADMIN,
                        (struct dkv_slice){token->name, strlen(token->name)});
}

int service_authorize_backup(struct service_op *op)
{
    if (op->is_free || !access_is_denied_backup(current_caller(op), false))
        return DKV_OK;
    return refuse_unlogged(op, DENIED_BACKUP);
}

int service_authorize_restore(struct service_op *op, bool takes_tokens)
{
    if (op->is_free)
        return DKV_OK;
    if (access_is_denied_backup(current_caller(op), true))
        return refuse_unlogged(op, DENIED_RESTORE);
    if (takes_tokens && access_is_bounded(current_caller(op)))
        return refuse_unlogged(op, DENIED_ALL_TOKENS);
    return DKV_OK;
}

void service_audit(const struct service_op *op, const char *action, const char *name)
{
    char shown[MEMBER_NAME_MAX + ACCESS_NAME_MAX], by[sizeof(shown)];

    snprintf(shown, sizeof(shown), "%s", name);
    snprintf(by, sizeof(by), "%s", op->is_free ? "" : op->caller->name);
    redact_tokens(shown); /* somebody may have taken the secret for the name */
    redact_tokens(by);
    log_info("access", "access.audit", "received admin request", LOG_STR("action", action),
             LOG_STR("name", shown), LOG_STR("by", op->is_free ? NULL : by),
             LOG_STR("from", op->front_end->peer(op)), LOG_END);
}

/* --- the tokens --- */

const struct access_table *service_tokens(const struct service *service)
{
    return access_guard_table(service->backend->guard);
}

void service_refresh_tokens(struct service *service)
{
    (void)access_guard_refresh(service->backend->guard);
}

bool service_requires_tokens(const struct service *service)
{
    return access_guard_is_on(service->backend->guard);
}

bool service_requires_tokens_by_mode(const struct service *service)
{
    return access_guard_is_on_by_mode(service->backend->guard);
}
