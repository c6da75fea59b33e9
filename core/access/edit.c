#include "access/edit.h"

#include <stdlib.h>
#include <string.h>

#include "access/document.h"
#include "access/table_json.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/status.h"
#include "base/text.h"

/* After this time a token has expired by every node's clock. */
enum { GONE_AFTER_S = 24 * 3600 };

struct access_draft {
    struct access_document document;
    json_t *auth; /* a part of its frame; NULL until a user or role is edited */
    bool has_changed;
};

/* --- items --- */

/* NULL if there is none.  An import edits the item that it has just added, so it begins at the end. */
static struct access_item **find(const struct access_draft *d, enum access_kind kind,
                                 const char *name)
{
    const struct access_list *list = &d->document.lists[kind];

    for (size_t i = list->items.count; i-- > 0;) {
        if (strcmp(list->items.at[i]->name, name) == 0)
            return &list->items.at[i];
    }
    return NULL;
}

/* The table keeps its item, and the draft gets a copy whose JSON it may change. */
static json_t *own_json(struct access_item **slot)
{
    struct access_item *shared = *slot;

    if (shared->text.len > 0) {
        *slot = access_item_new(shared->kind, shared->name, json_deep_copy(shared->json),
                                (struct dkv_slice){0});
        access_item_unref(shared);
    }
    return (*slot)->json;
}

/* NULL if there is none. */
static json_t *open_item(struct access_draft *d, enum access_kind kind, const char *name)
{
    struct access_item **slot = find(d, kind, name);

    return slot != NULL ? own_json(slot) : NULL;
}

/* Takes the JSON. */
static void add_item(struct access_draft *d, enum access_kind kind, const char *name, json_t *json)
{
    ARRAY_PUSH(&d->document.lists[kind].items,
               access_item_new(kind, name, json, (struct dkv_slice){0}));
}

static bool is_gone(const struct access_item *item, int64_t now_s)
{
    return item->kind == ACCESS_TOKENS && item->token.expires_s != 0 &&
           item->token.expires_s <= now_s - GONE_AFTER_S;
}

/* It also removes the tokens that expired long before now_s.  False: it has removed nothing. */
static bool remove_items(struct access_draft *d, enum access_kind kind, const char *name,
                         int64_t now_s)
{
    struct access_list *list = &d->document.lists[kind];
    size_t count = list->items.count;

    list->items.count = 0;
    for (size_t i = 0; i < count; i++) {
        struct access_item *item = list->items.at[i];

        if (strcmp(item->name, name) == 0 || is_gone(item, now_s))
            access_item_unref(item);
        else
            list->items.at[list->items.count++] = item;
    }
    return list->items.count < count;
}

/* --- helpers for users and roles --- */

static int changed(struct access_draft *d)
{
    uint64_t changes = (uint64_t)json_integer_value(json_object_get(d->auth, "changes")) + 1;

    json_object_set_new(d->auth, "changes", json_integer((json_int_t)changes));
    d->has_changed = true;
    return DKV_OK;
}

static bool is_enabled(const struct access_draft *d)
{
    return json_is_true(json_object_get(d->auth, "enabled"));
}

static bool is_root(const char *name)
{
    return strcmp(name, ACCESS_ROOT) == 0;
}

/* NULL if there is no such user. */
static json_t *roles_of(struct access_draft *d, const char *user)
{
    return json_object_get(open_item(d, ACCESS_USERS, user), "roles");
}

/* SIZE_MAX if the list lacks the name. */
static size_t index_of(const json_t *names, const char *name)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
            return i;
    }
    return SIZE_MAX;
}

/* A restored document may list a name twice. */
static bool remove_name(json_t *names, const char *name)
{
    bool was_there = false;

    while (json_array_remove(names, index_of(names, name)) == 0)
        was_there = true;
    return was_there;
}

/* --- limits --- */

/* It leaves etcd's authRevision alone, so that JWTs stay valid. */
static int set_limit(struct access_draft *d, json_t *holder, uint32_t max_writes)
{
    if (json_integer_value(json_object_get(holder, "max_writes")) == max_writes)
        return DKV_OK;
    if (max_writes == 0)
        json_object_del(holder, "max_writes");
    else
        json_object_set_new(holder, "max_writes", json_integer(max_writes));
    access_document_upgrade(&d->document, ACCESS_VERSION_LIMITS);
    d->has_changed = true;
    return DKV_OK;
}

static int limit_user(struct access_draft *d, const struct access_edit *edit)
{
    json_t *user = open_item(d, ACCESS_USERS, edit->user);

    return user != NULL ? set_limit(d, user, edit->max_writes) : ACCESS_ENO_USER;
}

static int limit_token(struct access_draft *d, const struct access_edit *edit)
{
    json_t *token = open_item(d, ACCESS_TOKENS, edit->token);

    return token != NULL ? set_limit(d, token, edit->max_writes) : DKV_ENOENT;
}

/* --- the switch --- */

static int enable(struct access_draft *d, const struct access_edit *edit)
{
    (void)edit;
    if (is_enabled(d))
        return DKV_OK;
    if (roles_of(d, ACCESS_ROOT) == NULL)
        return ACCESS_ENO_ROOT_USER;
    if (index_of(roles_of(d, ACCESS_ROOT), ACCESS_ROOT) == SIZE_MAX)
        return ACCESS_ENO_ROOT_ROLE;
    json_object_set_new(d->auth, "enabled", json_true());
    /* etcd's authRevision does not count this change. */
    d->has_changed = true;
    return DKV_OK;
}

static int disable(struct access_draft *d, const struct access_edit *edit)
{
    (void)edit;
    if (!is_enabled(d))
        return DKV_OK;
    json_object_set_new(d->auth, "enabled", json_false());
    return changed(d);
}

/* --- users --- */

static void set_verifier(json_t *user, const struct access_verifier *verifier)
{
    json_object_del(user, "salt");
    json_object_del(user, "hash");
    if (verifier == NULL)
        return;
    json_object_del(user, "no_password");
    json_object_set_new(user, "salt", json_string(verifier->salt));
    json_object_set_new(user, "hash", access_hash_json(&verifier->hash));
}

static int add_user(struct access_draft *d, const struct access_edit *edit)
{
    json_t *user;

    if (!access_user_name_is_valid(edit->user))
        return edit->user[0] == '\0' ? ACCESS_EUSER_EMPTY : ACCESS_ENAME;
    if (find(d, ACCESS_USERS, edit->user) != NULL)
        return ACCESS_EUSER_EXISTS;
    user = json_pack("{s:[]}", "roles");
    if (edit->is_certificate_only)
        json_object_set_new(user, "no_password", json_true());
    else
        set_verifier(user, edit->verifier);
    (void)set_limit(d, user, edit->max_writes);
    /* A user has no origin, since any admin of all keys can set its password, also on 0.11. */
    if (edit->maker.name[0] != '\0')
        json_object_set_new(user, "maker", json_string(edit->maker.name));
    if (access_edit_sets_user_expiry(edit)) {
        json_object_set_new(user, "expires", json_integer(edit->maker.expires_s));
        access_document_upgrade(&d->document, ACCESS_VERSION_USER_EXPIRY);
    }
    add_item(d, ACCESS_USERS, edit->user, user);
    return changed(d);
}

static int delete_user(struct access_draft *d, const struct access_edit *edit)
{
    if (is_enabled(d) && is_root(edit->user))
        return ACCESS_EROOT_NEEDED;
    return remove_items(d, ACCESS_USERS, edit->user, edit->now_s) ? changed(d) : ACCESS_ENO_USER;
}

static int set_password(struct access_draft *d, const struct access_edit *edit)
{
    json_t *user = open_item(d, ACCESS_USERS, edit->user);

    if (user == NULL)
        return ACCESS_ENO_USER;
    if (!edit->is_certificate_only || !json_is_true(json_object_get(user, "no_password")))
        set_verifier(user, edit->verifier);
    return changed(d);
}

static int grant_role(struct access_draft *d, const struct access_edit *edit)
{
    json_t *roles = roles_of(d, edit->user);

    if (roles == NULL)
        return ACCESS_ENO_USER;
    if (!is_root(edit->role) && find(d, ACCESS_ROLES, edit->role) == NULL)
        return ACCESS_ENO_ROLE;
    if (index_of(roles, edit->role) != SIZE_MAX)
        return DKV_OK;
    json_array_append_new(roles, json_string(edit->role));
    return changed(d);
}

static int revoke_role(struct access_draft *d, const struct access_edit *edit)
{
    json_t *roles = roles_of(d, edit->user);

    if (is_enabled(d) && is_root(edit->user) && is_root(edit->role))
        return ACCESS_EROOT_NEEDED;
    if (roles == NULL)
        return ACCESS_ENO_USER;
    return remove_name(roles, edit->role) ? changed(d) : ACCESS_EROLE_NOT_GRANTED;
}

/* --- roles --- */

static int add_role(struct access_draft *d, const struct access_edit *edit)
{
    if (!access_user_name_is_valid(edit->role))
        return edit->role[0] == '\0' ? ACCESS_EROLE_EMPTY : ACCESS_ENAME;
    if (find(d, ACCESS_ROLES, edit->role) != NULL)
        return ACCESS_EROLE_EXISTS;
    add_item(d, ACCESS_ROLES, edit->role, json_array());
    return changed(d);
}

static int delete_role(struct access_draft *d, const struct access_edit *edit)
{
    const struct access_list *users = &d->document.lists[ACCESS_USERS];

    if (is_enabled(d) && is_root(edit->role))
        return ACCESS_EROOT_NEEDED;
    if (!remove_items(d, ACCESS_ROLES, edit->role, edit->now_s))
        return ACCESS_ENO_ROLE;
    for (size_t i = 0; i < users->items.count; i++) {
        struct access_item **user = &users->items.at[i];

        if (index_of(json_object_get((*user)->json, "roles"), edit->role) != SIZE_MAX)
            (void)remove_name(json_object_get(own_json(user), "roles"), edit->role);
    }
    return changed(d);
}

static json_t *base64_json(struct dkv_slice bytes)
{
    struct buf text = {0};
    json_t *json;

    text_add_base64(&text, bytes.data, bytes.len);
    json = json_stringn(text.len == 0 ? "" : (const char *)text.data, text.len);
    buf_fini(&text);
    return json;
}

static json_t *permission_json(const struct access_permission *p)
{
    return json_pack("{s:s,s:o,s:o}", "type", access_type_text(p->type), "key", base64_json(p->key),
                     "end", base64_json(p->end));
}

static bool has_same(const json_t *one, const json_t *other, const char *field)
{
    return json_equal(json_object_get(one, field), json_object_get(other, field));
}

static bool remove_permission(json_t *list, const struct access_permission *permission)
{
    json_t *range = permission_json(
        &(struct access_permission){.key = permission->key, .end = permission->end});
    size_t count = json_array_size(list);

    for (size_t i = count; i-- > 0;) {
        const json_t *item = json_array_get(list, i);

        if (has_same(item, range, "key") && has_same(item, range, "end"))
            json_array_remove(list, i);
    }
    json_decref(range);
    return json_array_size(list) < count;
}

/* Takes `added`.  Unlike etcd it stores no exact duplicate, so that a script may repeat a grant. */
static void add_permission(json_t *list, json_t *added)
{
    bool is_first = true;

    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);

        if (!has_same(item, added, "key"))
            continue;
        if (has_same(item, added, "end") && (is_first || has_same(item, added, "type"))) {
            json_array_set_new(list, i, added);
            return;
        }
        is_first = false;
    }
    json_array_append_new(list, added);
}

static int grant_permission(struct access_draft *d, const struct access_edit *edit)
{
    const struct access_permission *p = &edit->permission;
    json_t *list = open_item(d, ACCESS_ROLES, edit->role);

    if (!access_permission_is_valid(p))
        return ACCESS_ERANGE;
    if (list == NULL)
        return ACCESS_ENO_ROLE;
    if (!edit->replaces_only_first)
        (void)remove_permission(list, p);
    add_permission(list, permission_json(p));
    return changed(d);
}

static int revoke_permission(struct access_draft *d, const struct access_edit *edit)
{
    json_t *list = open_item(d, ACCESS_ROLES, edit->role);

    if (list == NULL)
        return ACCESS_ENO_ROLE;
    return remove_permission(list, &edit->permission) ? changed(d) : ACCESS_ENO_PERMISSION;
}

/* --- tokens --- */

static bool needs_version_2(const json_t *token)
{
    enum { OLD_PREFIX_MAX = 1024 };
    const json_t *rules = json_object_get(token, "rules");

    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *item = json_array_get(rules, i);
        struct dkv_slice text = {json_string_value(item), json_string_length(item)};
        struct access_rule rule = {0};

        if (access_rule_parse(text, &rule) == NULL &&
            (rule.right == ACCESS_BACKUP || rule.prefix.len > OLD_PREFIX_MAX))
            return true;
    }
    return false;
}

/* It leaves etcd's authRevision alone, because a new one invalidates all JWTs. */
static int delete_token(struct access_draft *d, const struct access_edit *edit)
{
    (void)remove_items(d, ACCESS_TOKENS, edit->token, edit->now_s);
    d->has_changed = true;
    return DKV_OK;
}

static int put_token(struct access_draft *d, const struct access_edit *edit)
{
    dkv_assert(strcmp(edit->token, edit->wish->token.name) == 0);
    (void)delete_token(d, edit);
    add_item(d, ACCESS_TOKENS, edit->token, json_deep_copy(edit->wish->json));
    if (needs_version_2(edit->wish->json))
        access_document_upgrade(&d->document, ACCESS_VERSION_USERS);
    if (edit->wish->token.max_writes != 0)
        access_document_upgrade(&d->document, ACCESS_VERSION_LIMITS);
    return DKV_OK;
}

/* --- drafts --- */

static const struct {
    const char *text;
    int (*apply)(struct access_draft *d, const struct access_edit *edit);
    bool grows;
} kinds[] = {
    [ACCESS_ENABLE] = {"auth.enable", enable, false},
    [ACCESS_DISABLE] = {"auth.disable", disable, false},
    [ACCESS_USER_ADD] = {"user.add", add_user, true},
    [ACCESS_USER_DELETE] = {"user.delete", delete_user, false},
    [ACCESS_USER_PASSWORD] = {"user.password", set_password, false},
    [ACCESS_USER_GRANT] = {"user.grant", grant_role, true},
    [ACCESS_USER_REVOKE] = {"user.revoke", revoke_role, false},
    [ACCESS_ROLE_ADD] = {"role.add", add_role, true},
    [ACCESS_ROLE_DELETE] = {"role.delete", delete_role, false},
    [ACCESS_ROLE_GRANT] = {"role.grant", grant_permission, true},
    [ACCESS_ROLE_REVOKE] = {"role.revoke", revoke_permission, false},
    [ACCESS_TOKEN_PUT] = {"token.make", put_token, true},
    [ACCESS_TOKEN_DELETE] = {"token.delete", delete_token, false},
    [ACCESS_TOKEN_LIMIT] = {"token.limit", limit_token, false},
    [ACCESS_USER_LIMIT] = {"user.limit", limit_user, false},
};

const char *access_edit_text(enum access_edit_kind kind)
{
    return kinds[kind].text;
}

bool access_edit_sets_user_expiry(const struct access_edit *edit)
{
    return edit->kind == ACCESS_USER_ADD && edit->maker.expires_s != 0;
}

bool access_edit_grows(enum access_edit_kind kind)
{
    return kinds[kind].grows;
}

struct access_draft *access_draft_new(const struct access_table *table)
{
    struct access_draft *d = xcalloc(1, sizeof(*d));

    access_document_copy(access_table_document(table), &d->document);
    return d;
}

/* Older releases cannot read version 2, so a change of tokens must not need it. */
static void open_users(struct access_draft *d)
{
    access_document_upgrade(&d->document, ACCESS_VERSION_USERS);
    if (json_object_get(d->document.frame, "auth") == NULL)
        json_object_set_new(d->document.frame, "auth", json_pack("{s:{},s:{}}", "users", "roles"));
    d->auth = json_object_get(d->document.frame, "auth");
}

void access_draft_free(struct access_draft **draft)
{
    access_document_fini(&(*draft)->document);
    free(*draft);
    *draft = NULL;
}

int access_draft_edit(struct access_draft *draft, const struct access_edit *edit)
{
    if (edit->token == NULL)
        open_users(draft);
    return kinds[edit->kind].apply(draft, edit);
}

void access_draft_set_revision(struct access_draft *draft, int64_t revision)
{
    dkv_assert(revision > 0);
    open_users(draft);
    json_object_set_new(draft->auth, "changes", json_integer(revision - 1));
}

void access_draft_write(const struct access_draft *draft, struct buf *text_out)
{
    if (draft->has_changed)
        access_document_write(&draft->document, text_out);
}
