/* The service Auth. */
#include <event2/buffer.h>

#include "api/etcd/methods.h"
#include "base/text.h"
#include "service/barrier.h"
#include "service/auth/users.h"

/* --- logging in --- */

static void on_logged_in(struct service_op *op, int status)
{
    Pb__AuthenticateResponse response = PB__AUTHENTICATE_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    Pb__AuthenticateRequest *request = rpc->request;
    struct service_password *login = rpc->state;

    if (rpc_retry_with_tokens(rpc, status))
        return;
    explicit_bzero(request->password, strlen(request->password));
    if (rpc_goes_on(rpc, status)) {
        if (rpc->share != NULL)
            rpc->share->is_authenticated = true;
        rpc_log_login(rpc, login->secret);
        response.token = login->secret;
        rpc_respond(rpc, 0, &response, NULL);
    }
    explicit_bzero(login->secret, sizeof(login->secret));
}

void etcd_authenticate(struct rpc *rpc)
{
    const Pb__AuthenticateRequest *request = rpc->request;
    struct service_password *login = rpc_add_state(rpc, sizeof(*login), NULL);

    login->user = request->name;
    login->password = request->password;
    login->may_linger = rpc->share != NULL;
    service_login(&rpc->op, login, on_logged_in);
}

void etcd_auth_status(struct rpc *rpc)
{
    Pb__AuthStatusResponse response = PB__AUTH_STATUS_RESPONSE__INIT;

    service_refresh_tokens(rpc->op.service);
    response.enabled = service_requires_tokens(rpc->op.service);
    response.authrevision = 1 + service_users(rpc->op.service)->changes;
    rpc_respond(rpc, 0, &response, NULL);
}

/* --- changes --- */

struct change {
    struct service_edit base;
    struct access_verifier verifier;
};

static void on_edited(struct service_op *op, int status)
{
    const struct change *change = rpc_of(op)->state;

    if (change->base.why.status == DKV_EPERM)
        rpc_fail(rpc_of(op), GRPC_PERMISSION_DENIED, "dkv: %s", change->base.why.text);
    else if (rpc_goes_on(rpc_of(op), status))
        rpc_send_header(rpc_of(op), 0);
}

static bool read_hashed_password(const char *base64, struct access_verifier *verifier_out)
{
    struct buf text = {0};
    bool is_good =
        text_decode_base64(&text, base64, strlen(base64)) &&
        access_verifier_from_bcrypt((struct dkv_slice){text.data, text.len}, verifier_out);

    buf_fini(&text);
    return is_good;
}

/* The hash counts only in place of a password. */
static void edit_with_password(struct rpc *rpc, struct access_edit wanted, const char *password,
                               const char *hashed)
{
    struct change *change = rpc_add_state(rpc, sizeof(*change), NULL);

    change->base.edit = wanted;
    if (hashed[0] == '\0' || (password != NULL && password[0] != '\0')) {
        change->base.password = password;
    } else if (read_hashed_password(hashed, &change->verifier)) {
        change->base.edit.verifier = &change->verifier;
    } else {
        rpc_fail(rpc, GRPC_INVALID_ARGUMENT,
                 "dkv: hashedPassword is not the base64 of a bcrypt hash with a cost of 4 to 14");
        return;
    }
    service_edit_users(&rpc->op, &change->base, on_edited);
}

static void edit(struct rpc *rpc, struct access_edit wanted)
{
    edit_with_password(rpc, wanted, NULL, "");
}

void etcd_auth_enable(struct rpc *rpc)
{
    edit(rpc, (struct access_edit){.kind = ACCESS_ENABLE});
}

void etcd_auth_disable(struct rpc *rpc)
{
    edit(rpc, (struct access_edit){.kind = ACCESS_DISABLE});
}

void etcd_user_add(struct rpc *rpc)
{
    const Pb__UserAddRequest *request = rpc->request;
    struct access_edit wanted = {.kind = ACCESS_USER_ADD, .user = request->name};

    wanted.is_certificate_only = request->options != NULL && request->options->no_password;
    if (wanted.is_certificate_only)
        edit(rpc, wanted);
    else
        edit_with_password(rpc, wanted, request->password, request->hashedpassword);
}

/* Unlike in UserAdd, an empty password leaves the user without one. */
void etcd_user_change_password(struct rpc *rpc)
{
    const Pb__PasswordRequest *request = rpc->request;
    const struct access_edit wanted = {
        .kind = ACCESS_USER_PASSWORD, .user = request->name, .is_certificate_only = true};

    edit_with_password(rpc, wanted, request->password[0] != '\0' ? request->password : NULL,
                       request->hashedpassword);
}

void etcd_user_delete(struct rpc *rpc)
{
    const Pb__NameRequest *request = rpc->request;

    edit(rpc, (struct access_edit){.kind = ACCESS_USER_DELETE, .user = request->name});
}

void etcd_user_grant_role(struct rpc *rpc)
{
    const Pb__GrantRoleRequest *r = rpc->request;

    edit(rpc, (struct access_edit){.kind = ACCESS_USER_GRANT, .user = r->user, .role = r->role});
}

void etcd_user_revoke_role(struct rpc *rpc)
{
    const Pb__RevokeRoleRequest *r = rpc->request;

    edit(rpc, (struct access_edit){.kind = ACCESS_USER_REVOKE, .user = r->name, .role = r->role});
}

void etcd_role_add(struct rpc *rpc)
{
    const Pb__NameRequest *request = rpc->request;

    edit(rpc, (struct access_edit){.kind = ACCESS_ROLE_ADD, .role = request->name});
}

void etcd_role_delete(struct rpc *rpc)
{
    const Pb__RoleRequest *request = rpc->request;

    edit(rpc, (struct access_edit){.kind = ACCESS_ROLE_DELETE, .role = request->role});
}

void etcd_role_grant_permission(struct rpc *rpc)
{
    const Pb__GrantPermissionRequest *request = rpc->request;
    struct access_edit wanted = {
        .kind = ACCESS_ROLE_GRANT, .role = request->name, .replaces_only_first = true};

    if (request->perm == NULL) {
        rpc_end(rpc, ETCD_ENO_PERMISSION);
        return;
    }
    wanted.permission.type = (enum access_type)request->perm->permtype;
    wanted.permission.key = message_slice(request->perm->key);
    wanted.permission.end = message_slice(request->perm->range_end);
    edit(rpc, wanted);
}

void etcd_role_revoke_permission(struct rpc *rpc)
{
    const Pb__RevokePermissionRequest *request = rpc->request;
    struct access_edit wanted = {.kind = ACCESS_ROLE_REVOKE, .role = request->role};

    wanted.permission.key = message_slice(request->key);
    wanted.permission.end = message_slice(request->range_end);
    edit(rpc, wanted);
}

/* --- reads --- */

/* Users and roles have the same field number in their responses. */
static void add_name(struct evbuffer *items, const char *name)
{
    Pb__RolesResponse response = PB__ROLES_RESPONSE__INIT;
    char *text = message_borrow(name);

    response.n_roles = 1;
    response.roles = &text;
    message_add(items, &response);
}

static void add_permission(struct evbuffer *items, const struct access_permission *from)
{
    Pb__PermissionsResponse response = PB__PERMISSIONS_RESPONSE__INIT;
    Pb__Permission permission = PB__PERMISSION__INIT, *one = &permission;

    permission.permtype = (Pb__Permission__Type)from->type;
    permission.key = message_bytes(from->key);
    permission.range_end = message_bytes(from->end);
    response.n_perm = 1;
    response.perm = &one;
    message_add(items, &response);
}

static int list_users(struct rpc *rpc, struct evbuffer *items)
{
    int status = service_admit(&rpc->op, NEEDS_ADMIN_OF_ALL);
    const struct access_users *all = service_users(rpc->op.service);

    for (size_t i = 0; status == DKV_OK && i < all->users_count; i++)
        add_name(items, all->users[i].name);
    return status;
}

static int list_roles(struct rpc *rpc, struct evbuffer *items)
{
    int status = service_admit(&rpc->op, NEEDS_ADMIN_OF_ALL);
    const struct access_users *all = service_users(rpc->op.service);

    for (size_t i = 0; status == DKV_OK && i < all->roles_count; i++)
        add_name(items, all->roles[i].name);
    return status;
}

static int list_roles_of_user(struct rpc *rpc, struct evbuffer *items)
{
    const Pb__NameRequest *request = rpc->request;
    const struct access_user *user;
    int status = service_find_user(&rpc->op, request->name, &user);

    for (size_t i = 0; status == DKV_OK && i < user->roles_count; i++)
        add_name(items, user->roles[i]->name);
    return status;
}

static int list_permissions(struct rpc *rpc, struct evbuffer *items)
{
    static const struct access_permission all = {ACCESS_TYPE_READWRITE, {"", 0}, {"", 1}};
    const Pb__RoleRequest *request = rpc->request;
    const struct access_role *role;
    int status = service_find_role(&rpc->op, request->role, &role);

    if (status == DKV_OK && strcmp(role->name, ACCESS_ROOT) == 0) {
        add_permission(items, &all);
        return DKV_OK;
    }
    for (size_t i = 0; status == DKV_OK && i < role->permissions_count; i++)
        add_permission(items, &role->permissions[i]);
    return status;
}

struct listing {
    int (*list)(struct rpc *rpc, struct evbuffer *items);
};

static void on_readable(struct service_op *op, int status)
{
    Pb__HeaderResponse response = PB__HEADER_RESPONSE__INIT;
    struct rpc *rpc = rpc_of(op);
    const struct listing *listing = rpc->state;
    struct evbuffer *items;

    if (!rpc_goes_on(rpc, status))
        return;
    items = message_buffer_new();
    if (rpc_goes_on(rpc, rpc_may_hold(rpc, 0) ? listing->list(rpc, items) : DKV_ENOMEM))
        rpc_respond(rpc, 0, &response, items);
    evbuffer_free(items);
}

static void show(struct rpc *rpc, int (*list)(struct rpc *rpc, struct evbuffer *items))
{
    struct listing *listing = rpc_add_state(rpc, sizeof(*listing), NULL);

    listing->list = list;
    service_barrier(&rpc->op, on_readable);
}

void etcd_user_list(struct rpc *rpc)
{
    show(rpc, list_users);
}

void etcd_user_get(struct rpc *rpc)
{
    show(rpc, list_roles_of_user);
}

void etcd_role_list(struct rpc *rpc)
{
    show(rpc, list_roles);
}

void etcd_role_get(struct rpc *rpc)
{
    show(rpc, list_permissions);
}
