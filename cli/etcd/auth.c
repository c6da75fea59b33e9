#include "cli/etcd/auth.h"

#include <string.h>

#include "cli/etcd/gateway.h"
#include "cli/fields.h"
#include "cli/term/escape.h"
#include "cli/term/term.h"

enum access_type etcd_auth_merged_type(const struct access_permission *all, size_t count,
                                       const struct access_permission *one)
{
    for (size_t i = 0; i < count && one->type != ACCESS_TYPES; i++) {
        if (all[i].type != one->type && all[i].type != ACCESS_TYPES &&
            kv_key_compare(all[i].key, one->key) == 0 && kv_key_compare(all[i].end, one->end) == 0)
            return ACCESS_TYPE_READWRITE;
    }
    return one->type;
}

void etcd_auth_init(struct etcd_auth *auth)
{
    *auth = (struct etcd_auth){.draft = access_draft_new(NULL)};
}

void etcd_auth_fini(struct etcd_auth *auth)
{
    access_draft_free(&auth->draft);
    buf_fini(&auth->name);
    buf_fini(&auth->lacking);
}

/* A name with a zero byte becomes the empty one, which nothing has. */
static const char *text_of_name(struct dkv_slice name, struct buf *text)
{
    buf_set(text, name);
    return strlen(buf_to_text(text)) == name.len ? buf_to_text(text) : "";
}

static int add(struct etcd_auth *auth, const struct access_edit *edit)
{
    struct buf shown = {0};

    if (access_draft_edit(auth->draft, edit) == DKV_OK)
        return CTL_OK;
    gateway_show_key(&shown, slice_of_buf(&auth->name));
    say_error(CTL_LIMIT,
              "dkv cannot hold the %s %s: a name has 1 to %d bytes of UTF-8, and no zero byte; "
              "change it in etcd",
              edit->user != NULL ? "user" : "role", buf_to_text(&shown), ACCESS_USER_NAME_MAX);
    buf_fini(&shown);
    return CTL_LIMIT;
}

int etcd_auth_add_role(struct etcd_auth *auth, struct dkv_slice name,
                       const struct access_permission *permissions, size_t count)
{
    struct access_edit edit = {.kind = ACCESS_ROLE_ADD, .role = text_of_name(name, &auth->name)};
    int exit = add(auth, &edit);

    edit.kind = ACCESS_ROLE_GRANT;
    for (size_t i = 0; i < count && exit == CTL_OK; i++) {
        edit.permission = permissions[i];
        edit.permission.type = etcd_auth_merged_type(permissions, count, &permissions[i]);
        /* Older releases of etcd stored ranges without checking them. */
        if (access_draft_edit(auth->draft, &edit) != DKV_OK && strcmp(edit.role, ACCESS_ROOT) != 0)
            say_warning("the role %s has an invalid permission, which is not copied", edit.role);
    }
    return exit;
}

int etcd_auth_add_user(struct etcd_auth *auth, struct dkv_slice name,
                       const struct access_verifier *verifier, bool is_certificate_only)
{
    if (verifier == NULL && !is_certificate_only) {
        buf_add_text(&auth->lacking, "\n  ");
        escape_line(&auth->lacking, name);
    }
    return add(auth, &(struct access_edit){.kind = ACCESS_USER_ADD,
                                           .user = text_of_name(name, &auth->name),
                                           .verifier = verifier,
                                           .is_certificate_only = is_certificate_only});
}

void etcd_auth_grant_role(struct etcd_auth *auth, struct dkv_slice role)
{
    struct buf text = {0};
    const struct access_edit edit = {.kind = ACCESS_USER_GRANT,
                                     .user = buf_to_text(&auth->name),
                                     .role = text_of_name(role, &text)};

    if (access_draft_edit(auth->draft, &edit) != DKV_OK)
        say_warning("the user %s loses the role \"%s\", which does not exist", edit.user,
                    edit.role);
    buf_fini(&text);
}

int etcd_auth_finish(struct etcd_auth *auth, bool is_enabled, int64_t revision, const char *why,
                     struct buf *document_out)
{
    if (is_enabled &&
        access_draft_edit(auth->draft, &(struct access_edit){.kind = ACCESS_ENABLE}) != DKV_OK)
        return say_error(CTL_FAILED,
                         "etcd has authentication enabled, but no user root with the role root");
    if (revision > 0)
        access_draft_set_revision(auth->draft, revision);
    access_draft_write(auth->draft, document_out);
    if (document_out->len > ACCESS_DOCUMENT_MAX)
        return say_error(CTL_LIMIT, "etcd's users and roles take %zu bytes, and dkv holds %u",
                         document_out->len, ACCESS_DOCUMENT_MAX);
    if (auth->lacking.len > 0)
        say_warning("%s. After the restore, these users need a new password (dkvctl user passwd "
                    "NAME), unless they have certificates:%s",
                    why, buf_to_text(&auth->lacking));
    return CTL_OK;
}
