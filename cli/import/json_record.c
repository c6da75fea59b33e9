#include "cli/import/json_record.h"

#include <ctype.h>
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
    SESSION,
    TTL,
    MEMBERS
};

static const char *const member_names[MEMBERS] = {
    "key",          "value",   "key_b64", "value_b64", "revision", "flags", "create_revision",
    "mod_revision", "version", "lease",   "session",   "ttl"};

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
                        "only key, value and ttl are imported, not \"%s\"", name);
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

/* The gateway of etcd writes "0" for no lease, and a lock of Consul has a session. */
static bool has_lease(const json_t *const members[MEMBERS])
{
    return json_number_value(members[LEASE]) != 0 || json_string_length(members[LEASE]) > 1 ||
           json_string_length(members[SESSION]) > 0;
}

static bool take_ttl(struct import_reader *reader, const json_t *ttl, uint64_t line)
{
    if (ttl != NULL && !json_is_string(ttl) && !json_is_null(ttl))
        return source_fail(&reader->source, line,
                           "\"ttl\" is not a string; write it with a unit, such as \"30s\"");
    return import_set_ttl(
        reader, (struct dkv_slice){json_string_value(ttl), json_string_length(ttl)}, line);
}

bool json_record_deliver(struct json_records *records, json_t *object, uint64_t line)
{
    const json_t *members[MEMBERS] = {0};
    enum import_format format;
    bool is_empty;

    if (field_is_true(object, "more"))
        return source_fail(&records->reader->source, line,
                           "this ends one page of a longer list; use \"dkvctl export\", or list "
                           "without --limit");
    if (!find_members(records, object, line, members))
        return false;
    format = format_of(records, members);
    if (format == IMPORT_AUTO && members[KEY] != NULL)
        return source_fail_advising(
            &records->reader->source, line,
            "the value may be text or base64; add --format dkv for text, or "
            "--format consul or --format etcd");
    records->reader->format = format;
    if (json_number_value(members[FLAGS]) != 0)
        import_warn(records->reader, IMPORT_LOSS_FLAGS, line, "Consul's flags are not imported");
    if (!get_bytes(records, members, KEY, format == IMPORT_ETCD, line, &records->key))
        return false;
    if (!take_ttl(records->reader, members[TTL], line))
        return import_blame_key(records->reader, slice_of_buf(&records->key));
    if (has_lease(members) && records->reader->ttl_ms == 0 && !records->reader->takes_leased) {
        records->reader->leased++;
        import_mention(records->reader, slice_of_buf(&records->key));
        return true;
    }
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

static bool is_one_of(const char *name, const char *const *names)
{
    while (*names != NULL && strcasecmp(name, *names) != 0)
        names++;
    return *names != NULL;
}

static bool is_of_result(const char *name)
{
    static const char *const names[] = {"count",    "exact",  "header",   "items",    "keys",
                                        "kvs",      "more",   "next",     "next_b64", "prefixes",
                                        "revision", "newest", "undoable", "leased",   NULL};

    return is_one_of(name, names);
}

/* Whether a result could have this member with a value that begins with `first`. */
static bool suits_result(const char *name, int first)
{
    static const char *const arrays[] = {"items", "keys", "kvs", "prefixes", NULL};
    static const char *const booleans[] = {"exact", "more", NULL};

    if (is_one_of(name, arrays))
        return first == '[';
    if (is_one_of(name, booleans))
        return first == 't' || first == 'f';
    return strcasecmp(name, "header") != 0 || first == '{';
}

enum json_sign json_record_sign(const char *name, unsigned depth, int first)
{
    static const char *const of_key[] = {"key", "key_b64", NULL};
    static const char *const of_value[] = {"value", "value_b64", NULL};
    static const char *const of_header[] = {"cluster_id", "member_id", "revision", NULL};
    /* jq gives null for a member that a failed download lacks. */
    bool is_null = first == 'n';

    if (depth == 2 && text_is(name, "raft_term"))
        return SIGN_RECORD;
    if (depth == 2)
        return is_one_of(name, of_header) ? SIGN_RESULT : SIGN_SETTINGS;
    if (depth > 2)
        return is_one_of(name, of_key) ? SIGN_RESULT : SIGN_NONE;
    if (is_one_of(name, of_key) || is_one_of(name, of_value))
        return SIGN_RECORD;
    if (!is_of_result(name) || (!is_null && !suits_result(name, first)))
        return SIGN_SETTINGS;
    if (is_null || (text_is(name, "revision") && isdigit(first)) ||
        (text_is(name, "keys") && first == '['))
        return SIGN_RESULT;
    return SIGN_NONE;
}

bool json_record_is_empty_result(json_t *object)
{
    return json_is_object(json_object_get(object, "header")) && !field_exists(object, "kvs") &&
           !field_exists(object, "key");
}

bool json_record_check_result(struct json_records *records, json_t *object, uint64_t line)
{
    struct source *source = &records->reader->source;
    const char *name;
    json_t *value;

    json_object_foreach(object, name, value)
    {
        if (records->wanted == IMPORT_AUTO && !is_of_result(name))
            return source_fail_advising(
                source, line,
                "the object has \"%.100s\" beside a list of keys; add --format json "
                "for settings, or the list's format, such as --format dkv",
                name);
    }
    if (json_array_size(json_object_get(object, "prefixes")) > 0)
        return source_fail(source, line,
                           "the list lacks the keys of its \"prefixes\"; use \"dkvctl export\"");
    if (field_is_true(object, "more") || field_exists(object, "next") ||
        field_exists(object, "next_b64"))
        return source_fail(source, line,
                           "this is one page of a longer list; use \"dkvctl export\", or etcdctl "
                           "without --limit, or if you have all pages, pipe them through "
                           "jq 'del(.next, .next_b64, .more)'");
    return true;
}
