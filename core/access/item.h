/* One token, user or role of the document.  Successive tables share the items that they have in
 * common, so an item never changes once it is read, and any thread may use it. */
#ifndef ACCESS_ITEM_H
#define ACCESS_ITEM_H

#include <jansson.h>

#include "access/users.h"
#include "base/array.h"

enum access_kind { ACCESS_TOKENS, ACCESS_USERS, ACCESS_ROLES, ACCESS_KINDS };

struct access_item {
    _Atomic uint32_t refs;
    enum access_kind kind;
    const char *name;
    /* As in the document, with the name of a user or role.  It is empty for an item of a draft,
     * whose JSON may still change and has not been read into the union. */
    struct dkv_slice text;
    json_t *json;
    union {
        struct access_token token;
        struct access_user user; /* Each table links its own copy to the roles. */
        struct access_role role;
    };
    const char **role_names; /* of a user, in order */
    ARRAY(void *) owned;     /* what the fields above point to */
};

/* Takes the JSON, copies name and text, and gives one reference. */
struct access_item *access_item_new(enum access_kind kind, const char *name, json_t *json,
                                    struct dkv_slice text);
/* Fills the union.  DKV_EINVAL, whose text counts users and roles by `number`. */
int access_item_read(struct access_item *item, size_t number, struct dkv_error *err);
struct access_item *access_item_ref(struct access_item *item);
void access_item_unref(struct access_item *item);

#endif
