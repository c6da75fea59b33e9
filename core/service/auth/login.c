#include <stdio.h>
#include <string.h>

#include "base/refusals.h"
#include "service/auth/passwords.h"
#include "service/barrier.h"
#include "service/private.h"
#include "service/auth/rights.h"

/* An unknown name stays out of the log, because it may be a password in the wrong field. */
static int refuse(const struct service_op *op, const struct service_password *login)
{
    struct dkv_slice secret = {login->password, strlen(login->password)};
    const struct access_token *token =
        access_guard_by_secret(op->service->backend->guard, secret, 0);
    char why[200] = "there is no such token or user";

    if (access_users_find(service_users(op->service), login->user) != NULL)
        (void)snprintf(why, sizeof(why), "its password for the user %.100s is wrong", login->user);
    else if (token != NULL && strcmp(access_guard_name_of(token), login->user) == 0)
        (void)snprintf(why, sizeof(why), "its token %.100s has expired", token->name);
    else if (token != NULL)
        (void)snprintf(why, sizeof(why), "its user name is not that of its token %.100s",
                       token->name);
    refusals_tell(REFUSED_TOKEN, op->front_end->peer(op), why);
    return SERVICE_ELOGIN;
}

static int verify(struct service_op *op, const struct service_password *login)
{
    const struct access_user *user = access_users_find(service_users(op->service), login->user);
    struct access_hash hash;
    char why[200];
    bool is_right;

    access_hash_of((struct dkv_slice){login->secret, ACCESS_SECRET_LEN}, &hash);
    is_right = user != NULL && user->salt != NULL && access_hash_equal(&hash, &user->token.hash);
    passwords__record(op->service, login, is_right);
    if (!is_right)
        return refuse(op, login);
    if (!access_token_has_expired(&user->token, service__wall_s(op->service)))
        return DKV_OK;
    (void)snprintf(why, sizeof(why), "its user %.100s has expired", login->user);
    refusals_tell(REFUSED_TOKEN, op->front_end->peer(op), why);
    return SERVICE_ELOGIN;
}

static bool has_new_salt(struct service *service, const struct service_password *login)
{
    const struct access_user *user = access_users_find(service_users(service), login->user);

    return user != NULL && user->salt != NULL && strcmp(user->salt, login->salt) != 0;
}

static void on_derived(struct service_op *op, int status)
{
    struct service_password *login = op->compound;

    service_refresh_tokens(op->service);
    /* A script may have set the same password again meanwhile. */
    if (status == DKV_OK && has_new_salt(op->service, login))
        service_login(op, login, login->done);
    else
        login->done(op, status == DKV_OK ? verify(op, login) : status);
}

static bool is_secret_of_token(const struct service *service, const struct service_password *login)
{
    struct dkv_slice secret = {login->password, strlen(login->password)};
    const struct access_token *token =
        access_guard_by_secret(service->backend->guard, secret, service__wall_s(service));

    return token != NULL && token->user == NULL && secret.len <= ACCESS_SECRET_LEN &&
           strcmp(access_guard_name_of(token), login->user) == 0;
}

/* DKV_PENDING: the password has to be hashed, with login->salt. */
static int prepare(struct service_op *op, struct service_password *login)
{
    struct access_guard *guard = op->service->backend->guard;
    const struct access_users *all = service_users(op->service);
    const struct access_user *user = access_users_find(all, login->user);

    if (!access_guard_is_on(guard))
        return SERVICE_EAUTH_OFF;
    if (is_secret_of_token(op->service, login)) {
        (void)snprintf(login->secret, sizeof(login->secret), "%s", login->password);
        return DKV_OK;
    }
    if (access_guard_may_lack(guard))
        return SERVICE_ETOKENS_BEHIND;
    if (all->users_count == 0)
        return refuse(op, login);
    if (user != NULL && user->is_certificate_only)
        return SERVICE_ECERTIFICATE_ONLY;
    /* An unknown name takes as long as a known one. */
    if (user == NULL || user->salt == NULL)
        passwords__make_salt(op->service, login->salt);
    else
        memcpy(login->salt, user->salt, sizeof(login->salt));
    return DKV_PENDING;
}

static void on_barrier(struct service_op *op, int status)
{
    struct service_password *login = op->compound;

    service_refresh_tokens(op->service);
    if (status != DKV_ECANCELED)
        status = prepare(op, login);
    if (status == DKV_PENDING)
        passwords__derive(op, login, on_derived);
    else
        login->done(op, status);
}

/* Another node may just have ended the client's watches for `auth enable` or a new password.  With
 * the answer of a node that lags, the client would give them up. */
void service_login(struct service_op *op, struct service_password *login, service_done_fn *done)
{
    dkv_assert(login->user != NULL && login->password != NULL);
    op->compound = login;
    login->done = done;
    service_try_barrier(op, on_barrier);
}
