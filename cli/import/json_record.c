#include "cli/import/json_record.h"

#include <strings.h>

#include "cli/fields.h"

enum member {
    KEY,
    VALUE,
    KEY_B64,
    VALUE_B64,
    REVISION,
    FLAGS,
    CREATE_REVISION,
    MOD_REVISION,
    KEY_VERSION,
    LEASE,
    MEMBERS
};

static const char *const member_names[MEMBERS] = {
    "key",   "value",           "key_b64",      "value_b64", "revision",
    "flags", "create_revision", "mod_revision", "version",   "lease"};

/* Names match in any case, because Consul's HTTP API writes Key, Flags and Value. */
static bool find_members(struct json_records *records, json_t *object, uint64_t line,
                         const json_t *members[MEMBERS])
{
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        int i = 0;

        while (i < MEMBERS && strcasecmp(name, member_names[i]) != 0)
            i++;
        if (i == MEMBERS)
            import_warn(records->reader, IMPORT_LOSS_COLUMN, line,
                        "only key and value are imported, not \"%s\"", name);
        else if (members[i] != NULL)
            return source_fail(&records->reader->source, line, "the object has \"%s\" twice",
                               member_names[i]);
        else
            members[i] = value;
    }
    return true;
}

/* IMPORT_AUTO if the object could be Consul's, with base64, as well as plain text. */
static enum import_format format_of(const struct json_records *records,
                                    const json_t *const members[MEMBERS])
{
    if (records->wanted != IMPORT_AUTO)
        return records->wanted;
    if (members[KEY_B64] != NULL || members[VALUE_B64] != NULL || members[REVISION] != NULL)
        return IMPORT_DKV;
    if (members[CREATE_REVISION] != NULL || members[MOD_REVISION] != NULL)
        return IMPORT_ETCD;
    if (members[FLAGS] != NULL)
        return IMPORT_CONSUL;
    /* An object without marks may be one of an export that has lost them. */
    if (records->is_in_bare_array || records->reader->format == IMPORT_CONSUL ||
        records->reader->format == IMPORT_ETCD)
        return IMPORT_AUTO;
    return IMPORT_DKV;
}

static bool get_bytes(struct json_records *records, const json_t *const members[MEMBERS],
                      enum member plain, bool is_base64, uint64_t line, struct buf *to)
{
    enum member encoded = plain == KEY ? KEY_B64 : VALUE_B64;
    enum member given = members[encoded] != NULL ? encoded : plain;
    struct source *source = &records->reader->source;
    struct dkv_slice text = {json_string_value(members[given]), json_string_length(members[given])};

    if (members[plain] != NULL && members[encoded] != NULL)
        return source_fail(source, line, "the object has both \"%s\" and \"%s\"",
                           member_names[plain], member_names[encoded]);
    if (members[given] == NULL)
        return source_fail(
            source, line,
            "the object has no \"%s\"; each should be like {\"key\":\"a\",\"value\":\"b\"}",
            member_names[plain]);
    if (text.data == NULL)
        return source_fail(source, line, "\"%s\" is not a string; put it in quotes",
                           member_names[given]);
    if (is_base64 || given == encoded)
        return import_decode_base64(records->reader, text, member_names[given], line, to);
    buf_set(to, text);
    return true;
}

static void warn_of_losses(struct import_reader *reader, const json_t *const members[MEMBERS],
                           uint64_t line)
{
    if (json_number_value(members[FLAGS]) != 0)
        import_warn(reader, IMPORT_LOSS_FLAGS, line, "Consul's flags are not imported");
    if (json_number_value(members[LEASE]) != 0 || json_string_length(members[LEASE]) > 1)
        import_warn(reader, IMPORT_LOSS_LEASE, line,
                    "leases are not imported, so their keys and locks will not expire");
}

bool json_record_deliver(struct json_records *records, json_t *object, uint64_t line)
{
    const json_t *members[MEMBERS] = {0};
    enum import_format format;
    bool is_empty;

    if (!find_members(records, object, line, members))
        return false;
    format = format_of(records, members);
    if (format == IMPORT_AUTO && members[KEY] != NULL)
        return source_fail(&records->reader->source, line,
                           "the value may be text or base64; add --format dkv for text, or "
                           "--format consul or --format etcd");
    records->reader->format = format;
    warn_of_losses(records->reader, members, line);
    if (!get_bytes(records, members, KEY, format == IMPORT_ETCD, line, &records->key))
        return false;
    /* For an empty value, etcd omits the field and Consul may write null. */
    is_empty = (format == IMPORT_ETCD && members[VALUE] == NULL) ||
               (format != IMPORT_DKV && json_is_null(members[VALUE]));
    buf_reset(&records->value);
    if (!is_empty &&
        !get_bytes(records, members, VALUE, format != IMPORT_DKV, line, &records->value))
        return false;
    return import_deliver(records->reader, slice_of_buf(&records->key),
                          format == IMPORT_ETCD || members[KEY_B64] != NULL,
                          slice_of_buf(&records->value), line);
}

bool json_record_is_mark(const char *name, int first)
{
    /* jq gives null for a member that a failed download lacks. */
    bool is_null = first == 'n';

    for (int i = KEY; i <= VALUE_B64; i++) {
        if (strcasecmp(name, member_names[i]) == 0)
            return true;
    }
    if (strcasecmp(name, "kvs") == 0 || strcasecmp(name, "items") == 0 || text_is(name, "keys"))
        return is_null || first == '[';
    if (text_is(name, "revision"))
        return is_null || (first >= '0' && first <= '9');
    return text_is(name, "header") && (is_null || first == '{');
}

bool json_record_is_empty_result(json_t *object)
{
    return json_is_object(json_object_get(object, "header")) && !field_exists(object, "kvs") &&
           !field_exists(object, "key");
}

void json_record_check_result(struct json_records *records, json_t *object, uint64_t line)
{
    if (field_is_true(object, "more") || field_exists(object, "next") ||
        field_exists(object, "next_b64"))
        import_warn(records->reader, IMPORT_LOSS_PARTIAL, line,
                    "the export is one page of a longer list, so keys are missing");
}
