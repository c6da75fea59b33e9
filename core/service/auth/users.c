/* A change edits this node's table after a barrier, and writes it on the condition that the table is
 * still the same.  The changes of one thread take turns, because all but one would lose that race. */
#include "service/auth/users.h"

#include <stdio.h>
#include <string.h>

#include "access/bounds.h"
#include "base/error.h"
#include "base/refusals.h"
#include "service/keys.h"
#include "service/auth/passwords.h"
#include "service/private.h"
#include "service/auth/rights.h"

/* A node that lacks a change for this long refuses tokens, and the leader refuses its writes. */
enum { SPREAD_MAX_US = 500 * 1000, QUICK_QUESTIONS_MAX = 32 };

/* --- reading --- */

const struct access_users *service_users(const struct service *service)
{
    return access_table_users(service_tokens(service));
}

int service_find_user(struct service_op *op, const char *name, const struct access_user **user_out)
{
    int status = service_admit(op, NEEDS_TOKEN);
    const struct access_user *self = status == DKV_OK ? service_caller_user(op) : NULL;

    if (status == DKV_OK && (self == NULL || strcmp(self->name, name) != 0))
        status = service_admit(op, NEEDS_ADMIN_OF_ALL);
    *user_out = access_users_find(service_users(op->service), name);
    return status == DKV_OK && *user_out == NULL ? ACCESS_ENO_USER : status;
}

int service_find_role(struct service_op *op, const char *name, const struct access_role **role_out)
{
    int status = service_admit(op, NEEDS_TOKEN);
    const struct access_user *self = status == DKV_OK ? service_caller_user(op) : NULL;

    if (status == DKV_OK && (self == NULL || !access_user_has_role(self, name)))
        status = service_admit(op, NEEDS_ADMIN_OF_ALL);
    *role_out = access_users_find_role(service_users(op->service), name);
    return status == DKV_OK && *role_out == NULL ? ACCESS_ENO_ROLE : status;
}

/* --- waiting for the other nodes --- */

static bool have_all_applied(const struct cluster_view *view, uint64_t index)
{
    for (uint32_t i = 0; i < view->members_count; i++) {
        const struct member_view *member = &view->members[i];

        if (member->is_reachable && !member->is_joining && member->applied_index < index)
            return false;
    }
    return true;
}

static void on_applied(struct service_op *op, int status);

/* The change is done, so from here on a failure only ends the wait.  Barriers pace the questions,
 * but take no time on a leader with lease reads, whose loop would spin. */
static void on_described(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;

    if (status != DKV_OK || have_all_applied(&e->cluster.request.view, e->index) ||
        service__now_us(op->service) >= e->deadline_us || op->service->is_draining)
        e->done(op, DKV_OK);
    else if (++e->questions < QUICK_QUESTIONS_MAX)
        service_barrier(op, on_applied);
    else
        service__pause(op, on_applied);
}

static void on_applied(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;

    if (status != DKV_OK || op->service->is_draining) {
        e->done(op, DKV_OK);
        return;
    }
    if (e->index == 0) {
        struct node_view view;

        service_node_view(op->service, &view);
        e->index = service_write_result(op)->revision - (view.revision - view.applied_index);
        e->deadline_us = service__now_us(op->service) + SPREAD_MAX_US;
    }
    memset(&e->cluster, 0, sizeof(e->cluster));
    service_describe_cluster(op, &e->cluster, on_described);
}

/* --- taking turns --- */

static void attempt(struct service_op *op, int status);

static void on_turn(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;

    if (status != DKV_OK) {
        e->done(op, status);
        return;
    }
    op->service->is_editing = true;
    service_barrier(op, attempt);
}

/* Logs why a change ends without effect, and returns its status. */
static int give_up(void)
{
    LOG_OVERLOADED("changes of users and roles (one at a time)",
                   "other changes have kept it waiting for http.request_timeout", LOG_END);
    return DKV_ENOMEM;
}

void users__run_edits(struct service *service)
{
    while (!list_is_empty(&service->edits) && (!service->is_editing || service->is_draining)) {
        struct service_edit *e = container_of(list_pop(&service->edits), struct service_edit, link);

        if (service->is_draining)
            service__finish(e->op, DKV_ECANCELED);
        else
            service__finish(e->op, service__now_us(service) < e->deadline_us ? DKV_OK : give_up());
    }
}

static void await_turn(struct service_op *op, struct service_edit *e)
{
    e->deadline_us = service__now_us(op->service) + op->service->backend->request_timeout_us;
    service__begin(op, on_turn);
    list_push(&op->service->edits, &e->link);
    users__run_edits(op->service);
}

/* The answer comes first, because a denial refers to the present table. */
static void end_turn(struct service_op *op, service_done_fn *next, int status)
{
    struct service *service = op->service;

    service->is_editing = false;
    next(op, status);
    users__run_edits(service);
}

/* --- the checks --- */

/* A user that anybody could add would outlast the step to access.mode = token, for which
 * access.token_file prepares. */
static int authorize(struct service_op *op, const struct access_edit *edit)
{
    int status = service_admit(op, edit->token != NULL ? NEEDS_ADMIN : NEEDS_ADMIN_OF_ALL);

    if (status != DKV_OK || !op->is_free || !access_guard_has_first(op->service->backend->guard))
        return status;
    status = service_admit(op, NEEDS_ADMIN);
    if (status != DKV_OK)
        return status == SERVICE_EUNAUTHENTICATED ? SERVICE_EUSERS_GUARDED : status;
    return service_authorize_prefix(op, ACCESS_ADMIN, (struct dkv_slice){"", 0});
}

/* With two tokens for one certificate, their order would decide what its client may do. */
static int check_certificate(const struct service_op *op, const struct access_token *token,
                             struct dkv_error *why)
{
    const struct access_token *other =
        access_table_with_certificate(service_tokens(op->service), token->certificate);

    if (other == NULL || strcmp(other->name, token->name) == 0)
        return DKV_OK;
    if (service_may_manage(op, other))
        return dkv_error_set(why, DKV_EINVAL,
                             "certificate: token %s is for this name already; change that one",
                             other->name);
    return dkv_error_set(
        why, DKV_EINVAL,
        "certificate: another token, which you may not change, is for this name already");
}

static int check_token(struct service_op *op, struct service_edit *e)
{
    const struct access_token *old = access_table_named(service_tokens(op->service), e->edit.token);
    struct access_wish *wish = e->edit.wish;
    int status = old != NULL ? service_authorize_stored_token(op, old) : DKV_OK;

    if (e->edit.kind != ACCESS_TOKEN_PUT)
        return old != NULL
                   ? status
                   : dkv_error_set(&e->why, DKV_ENOENT, "there is no token %s", e->edit.token);
    if (status == DKV_OK)
        status = access_wish_resolve(wish, old, &e->edit.maker, &e->why);
    if (status == DKV_OK)
        status = service_authorize_new_token(op, &wish->token);
    if (status == DKV_OK && wish->token.certificate != NULL)
        status = check_certificate(op, &wish->token, &e->why);
    return status;
}

/* --- the write --- */

static void spread(struct service_op *op, int status)
{
    if (op->service->is_draining)
        on_applied(op, status);
    else
        service_barrier(op, on_applied);
}

static void on_written(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;
    unsigned outcome = status == DKV_OK ? service_write_result(op)->outcome : KV_OUTCOME_NONE;
    bool has_lost = outcome == KV_OUTCOME_CONDITION || status == REQUEST_EOUTDATED;

    if (has_lost && service__now_us(op->service) < e->deadline_us && !op->service->is_draining)
        service_barrier(op, attempt);
    else if (has_lost)
        end_turn(op, e->done, give_up());
    else if (outcome == KV_OUTCOME_NONE)
        end_turn(op, e->done, status == DKV_OK ? DKV_EUNCERTAIN : status);
    else
        end_turn(op, spread, DKV_OK);
}

static void audit(const struct service_op *op, const struct access_edit *edit)
{
    bool replaces = edit->kind == ACCESS_TOKEN_PUT && !edit->wish->is_new;
    char names[2 * ACCESS_USER_NAME_MAX];

    (void)snprintf(names, sizeof(names), "%s%s%s", edit->user != NULL ? edit->user : "",
                   edit->user != NULL && edit->role != NULL ? " " : "",
                   edit->role != NULL ? edit->role : "");
    service_audit(op, replaces ? "token.replace" : access_edit_text(edit->kind),
                  edit->token != NULL ? edit->token : names);
}

static int write_draft(struct service *service, const struct access_edit *edit,
                       struct buf *text_out)
{
    struct access_draft *draft = access_draft_new(service_tokens(service));
    int status = access_draft_edit(draft, edit);

    access_draft_write(draft, text_out);
    access_draft_free(&draft);
    return status;
}

/* A JWT bounds only tokens, because etcd's tools manage lasting users with JWTs of minutes. */
static void describe_maker(const struct service_op *op, struct access_edit *edit)
{
    access_guard_describe_maker(op->service->backend->guard, op->caller, &edit->maker);
    if (edit->token != NULL)
        edit->maker.expires_s = op->caller_expires_s;
}

static int check_bounds(const struct service_op *op, struct service_edit *e)
{
    struct access_token admin = *op->caller;

    admin.expires_s = e->edit.maker.expires_s;
    return access_bounds_check(&admin, service_tokens(op->service), &e->edit, &e->why);
}

static void attempt(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;
    struct buf text = {0};

    if (status == DKV_OK)
        status = authorize(op, &e->edit);
    if (status == DKV_OK && !op->is_free)
        describe_maker(op, &e->edit);
    if (status == DKV_OK && e->edit.token != NULL)
        status = check_token(op, e);
    if (status == DKV_OK)
        status = write_draft(op->service, &e->edit, &text);
    if (text.len > 0 && !op->is_free)
        status = check_bounds(op, e);
    if (status != DKV_OK || text.len == 0) {
        buf_fini(&text);
        end_turn(op, e->done, status);
        return;
    }
    if (!e->is_audited)
        audit(op, &e->edit);
    e->is_audited = true;
    service__write_tokens(op, (struct dkv_slice){text.data, text.len},
                          !access_edit_grows(e->edit.kind), access_edit_sets_user_expiry(&e->edit),
                          on_written);
    buf_fini(&text);
}

static void on_hashed(struct service_op *op, int status)
{
    struct service_edit *e = op->compound;

    if (status != DKV_OK) {
        e->done(op, status);
        return;
    }
    memcpy(e->verifier.salt, e->hashing.salt, sizeof(e->verifier.salt));
    access_hash_of((struct dkv_slice){e->hashing.secret, ACCESS_SECRET_LEN}, &e->verifier.hash);
    explicit_bzero(e->hashing.secret, sizeof(e->hashing.secret));
    e->edit.verifier = &e->verifier;
    await_turn(op, e);
}

void service_edit_users(struct service_op *op, struct service_edit *edit, service_done_fn *done)
{
    int status = authorize(op, &edit->edit);

    op->is_write = true;
    op->compound = edit;
    edit->op = op;
    edit->done = done;
    edit->edit.now_s = service__wall_s(op->service);
    if (status != DKV_OK) {
        done(op, status);
    } else if (edit->password == NULL) {
        await_turn(op, edit);
    } else if (strlen(edit->password) > ACCESS_PASSWORD_MAX) {
        done(op, ACCESS_EPASSWORD_TOO_LONG);
    } else {
        edit->hashing.password = edit->password;
        passwords__make_salt(op->service, edit->hashing.salt);
        passwords__derive(op, &edit->hashing, on_hashed);
    }
}
