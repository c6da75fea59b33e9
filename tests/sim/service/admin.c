/* The admin gives each client a token or a role, and takes it away again. */
#include <jansson.h>

#include "actors.h"
#include "base/assert.h"
#include "raft/core.h"
#include "service/auth/users.h"
#include "service/keys.h"

enum { LOOK_US = 300 * 1000, GRACE_US = 1000 * 1000 };

static const char role_name[] = "all";

struct admin {
    struct actor actor;
    bool is_editing;
};

struct edit_call {
    struct call call;
    struct service_edit edit;
    struct access_wish wish;
};

static void fini(struct call *call)
{
    access_wish_fini(&container_of(call, struct edit_call, call)->wish);
}

static uint64_t newest_in_logs(const struct world *w)
{
    raft_index last = ledger_applied(w);

    for (uint32_t i = 0; i < w->count; i++) {
        const struct node *n = w->nodes[i];
        raft_index own = node_is_up(n) ? core_of(n)->tail.last : n->seen.last;

        last = own > last ? own : last;
    }
    return changes_revision(w) + (last - ledger_applied(w));
}

static void end_grace(struct world *w)
{
    struct answered_edit *edit = (void *)w->actors->edits.data;

    for (size_t i = 0; i < w->actors->edits.len / sizeof(*edit); i++) {
        if (edit[i].newest_in_logs == NEVER && w->now_us >= edit[i].answered_us + GRACE_US)
            edit[i].newest_in_logs = newest_in_logs(w);
    }
}

static void on_edited(struct service_op *op, int status)
{
    struct call *call = container_of(op, struct call, op);
    struct world *w = call->actor->world;
    const struct answered_edit edit = {service_write_result(op)->revision, w->now_us, NEVER};

    if (call_answer(call, "edit answered", status) == DKV_OK && edit.revision != 0)
        buf_add(&w->actors->edits, &edit, sizeof(edit));
    container_of(call->actor, struct admin, actor)->is_editing = false;
    actor_wake(call->actor, 1 + world_chance(w, LOOK_US / 10));
    service_op_close(op);
}

static void put_token(struct edit_call *c, const struct actor *of, bool has_rights)
{
    json_t *body =
        has_rights ? json_pack("{s[sss]}", "rules", "allow read *", "allow write *", "allow list *")
                   : json_pack("{s[s]}", "rules", "allow read other/");
    struct dkv_error err = {0};
    struct access_hash hash;
    char secret[SECRET_SIZE];
    int status;

    actor_secret(of, of->generation, secret);
    access_hash_of(slice_of(secret), &hash);
    status = access_wish_read(of->name, body, &hash, 1, &c->wish, &err);
    dkv_assert(status == DKV_OK);
    json_decref(body);
    c->edit.edit =
        (struct access_edit){.kind = ACCESS_TOKEN_PUT, .token = of->name, .wish = &c->wish};
}

/* The next step towards a user with the role. */
static struct access_edit grant_role(const struct actor *to, const struct access_users *users)
{
    const struct access_role *role = access_users_find_role(users, role_name);

    if (role == NULL)
        return (struct access_edit){.kind = ACCESS_ROLE_ADD, .role = role_name};
    if (role->permissions_count == 0)
        return (struct access_edit){.kind = ACCESS_ROLE_GRANT,
                                    .role = role_name,
                                    .permission = {ACCESS_TYPE_READWRITE, {"a", 1}, {"", 1}}};
    if (access_users_find(users, to->name) == NULL)
        return (struct access_edit){
            .kind = ACCESS_USER_ADD, .user = to->name, .is_certificate_only = true};
    return (struct access_edit){.kind = ACCESS_USER_GRANT, .user = to->name, .role = role_name};
}

/* A new secret revokes the old one. */
static void grant(struct edit_call *c, struct actor *to)
{
    if (to->is_user) {
        c->edit.edit = grant_role(to, access_table_users(changes_table(to->world, 0)));
        return;
    }
    to->generation++;
    put_token(c, to, true);
}

static void revoke(struct edit_call *c, struct actor *from)
{
    uint64_t dice = world_chance(from->world, 3);

    if (from->is_user && dice == 0)
        c->edit.edit = (struct access_edit){.kind = ACCESS_USER_DELETE, .user = from->name};
    else if (from->is_user)
        c->edit.edit =
            (struct access_edit){.kind = ACCESS_USER_REVOKE, .user = from->name, .role = role_name};
    else if (dice == 0)
        c->edit.edit = (struct access_edit){.kind = ACCESS_TOKEN_DELETE, .token = from->name};
    else if (dice == 1)
        put_token(c, from, false);
    else
        grant(c, from);
}

static struct actor *find_without_rights(const struct world *w)
{
    for (uint32_t i = 1; i < w->actors->count; i++) {
        struct actor *a = w->actors->all[i];

        if (!actor_has_rights(a, a->generation, changes_table(w, 0)))
            return a;
    }
    return NULL;
}

static void act(struct actor *a)
{
    struct admin *admin = container_of(a, struct admin, actor);
    struct world *w = a->world;
    struct actor *lacking = find_without_rights(w), *aimed = w->actors->to_revoke;
    struct edit_call *c;
    struct node *n;

    end_grace(w);
    actor_wake(a, LOOK_US);
    if (admin->is_editing)
        return;
    a->is_done = lacking == NULL && aimed == NULL && actor_may_leave(a);
    /* A revocation lasts a while, but the first grants do not wait. */
    if (aimed == NULL &&
        (lacking != NULL ? lacking->generation > 0 && actor_dares(a, 2) : !actor_dares(a, 6)))
        return;
    c = call_open(a, sizeof(*c), NEEDS_ADMIN, fini);
    if (c == NULL)
        return;
    w->actors->to_revoke = NULL;
    if (aimed != NULL)
        revoke(c, aimed);
    else if (lacking != NULL)
        grant(c, lacking);
    else
        revoke(c, w->actors->all[1 + world_chance(w, w->actors->count - 1)]);
    admin->is_editing = true;
    n = c->call.node;
    service_edit_users(&c->call.op, &c->edit, on_edited);
    node_touched(n);
}

const struct role admin_role = {"admin", sizeof(struct admin), act, true};
