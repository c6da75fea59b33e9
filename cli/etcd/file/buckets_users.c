#include <stdlib.h>

#include "base/minmax.h"
#include "base/slice.h"
#include "cli/etcd/auth.h"
#include "cli/etcd/file/buckets.h"
#include "cli/etcd/file/protobuf.h"
#include "cli/exit.h"

struct reading {
    const struct bolt *bolt;
    struct etcd_auth auth;
    bool is_enabled;
    int64_t revision;
};

static bool decode_permission(struct dkv_slice message, struct access_permission *permission_out)
{
    enum { TYPE = 1, KEY, RANGE_END, FIELDS };
    struct protobuf_field fields[FIELDS];
    bool is_valid = protobuf_read(message, FIELDS, fields);

    permission_out->type = (enum access_type)min_u64(fields[TYPE].number, ACCESS_TYPES);
    permission_out->key = fields[KEY].bytes;
    permission_out->end = fields[RANGE_END].bytes;
    return is_valid;
}

static int take_role(void *context, const struct bolt_item *item)
{
    enum { PERMISSION = 2 };
    struct reading *r = context;
    struct decoder role = decoder_of(item->value.data, item->value.len);
    ARRAY(struct access_permission) permissions = {0};
    struct protobuf_field field;
    int exit;

    while (protobuf_next(&role, &field)) {
        struct access_permission permission;

        if (field.id != PERMISSION)
            continue;
        role.failed = !decode_permission(field.bytes, &permission);
        ARRAY_PUSH(&permissions, permission);
    }
    exit = role.failed ? bolt_refuse(r->bolt, "a malformed role", item->offset)
                       : etcd_auth_add_role(&r->auth, item->key, permissions.at, permissions.count);
    free(permissions.at);
    return exit;
}

static int take_user(void *context, const struct bolt_item *item)
{
    enum { NAME = 1, PASSWORD, ROLE, OPTIONS, USER_FIELDS };
    enum { NO_PASSWORD = 1, OPTION_FIELDS };
    struct reading *r = context;
    struct protobuf_field user[USER_FIELDS], options[OPTION_FIELDS], field;
    struct decoder fields = decoder_of(item->value.data, item->value.len);
    struct access_verifier verifier;
    bool has_password;
    int exit;

    if (!protobuf_read(item->value, USER_FIELDS, user) ||
        !protobuf_read(user[OPTIONS].bytes, OPTION_FIELDS, options) ||
        kv_key_compare(user[NAME].bytes, item->key) != 0)
        return bolt_refuse(r->bolt, "a malformed user", item->offset);
    has_password = access_verifier_from_bcrypt(user[PASSWORD].bytes, &verifier);
    exit = etcd_auth_add_user(&r->auth, item->key, has_password ? &verifier : NULL,
                              options[NO_PASSWORD].number != 0);
    while (exit == CTL_OK && protobuf_next(&fields, &field)) {
        if (field.id == ROLE)
            etcd_auth_grant_role(&r->auth, field.bytes);
    }
    return exit;
}

/* An unknown name is refused, because a corrupted "authEnabled" must not turn authentication off. */
static int take_setting(void *context, const struct bolt_item *item)
{
    struct reading *r = context;

    if (slice_is(item->key, "authEnabled") && item->value.len == 1)
        r->is_enabled = *(const uint8_t *)item->value.data != 0;
    else if (slice_is(item->key, "authRevision") && item->value.len == sizeof(uint64_t) &&
             buckets_number(item->value) <= INT64_MAX / 2)
        r->revision = (int64_t)buckets_number(item->value);
    else
        return bolt_refuse(r->bolt, "a malformed setting of authentication", item->offset);
    return CTL_OK;
}

int buckets_read_users(const struct bolt *bolt, struct buf *document_out)
{
    struct reading r = {.bolt = bolt};
    int exit = bolt_scan(bolt, "auth", take_setting, &r);

    etcd_auth_init(&r.auth);
    if (exit == CTL_OK)
        exit = bolt_scan(bolt, "authRoles", take_role, &r);
    if (exit == CTL_OK)
        exit = bolt_scan(bolt, "authUsers", take_user, &r);
    if (exit == CTL_OK)
        exit = etcd_auth_finish(&r.auth, r.is_enabled, r.revision,
                                "dkv takes only hashes of bcrypt with a cost of 4 to 14",
                                document_out);
    etcd_auth_fini(&r.auth);
    return exit;
}
