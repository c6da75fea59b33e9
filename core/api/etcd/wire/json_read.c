/* From JSON to a packed message, by the JSON mapping of proto3.  Unknown names are ignored.
 *
 * It is one pass without a tree.  jansson cannot hold an unsigned number of 64 bits, and its tree of
 * a large transaction would hold up the thread.  A read that returns false has set the status. */
#include <stdio.h>

#include "api/etcd/wire/json.h"
#include "base/assert.h"
#include "base/json_scan.h"
#include "base/text.h"
#include "service/txn/txn.h"

enum { LENGTH_BYTES = 5, END_OF_TEXT = -1 };

struct reader {
    const char *text;
    size_t len, at;
    size_t depth, values;
    struct buf string; /* the last one, decoded */
    struct buf *to;
    int status;
    char *why;
};

/* An object that is being read. */
struct object {
    const ProtobufCMessageDescriptor *type; /* NULL: it is skipped */
    uint64_t named, set;                    /* a bit for each field; null does not set one */
};

/* --- errors --- */

static bool fail(struct reader *r, int status)
{
    r->status = status;
    return false;
}

static bool refuse_field(struct reader *r, const ProtobufCFieldDescriptor *field, const char *fault)
{
    (void)snprintf(r->why, JSON_WHY_MAX, "the field \"%s\" %s", field->name, fault);
    return fail(r, DKV_EINVAL);
}

static bool refuse_syntax(struct reader *r)
{
    (void)snprintf(r->why, JSON_WHY_MAX, "the body is not valid JSON at byte %zu", r->at + 1);
    return fail(r, DKV_EINVAL);
}

/* --- tokens --- */

static struct dkv_slice rest(const struct reader *r)
{
    return (struct dkv_slice){r->text + r->at, r->len - r->at};
}

/* Skips blanks, and returns the byte after them. */
static int next_byte(struct reader *r)
{
    for (; r->at < r->len; r->at++) {
        uint8_t byte = (uint8_t)r->text[r->at];

        if (byte != ' ' && byte != '\t' && byte != '\r' && byte != '\n')
            return byte;
    }
    return END_OF_TEXT;
}

/* Takes the token if it is next.  Its absence is no error. */
static bool take(struct reader *r, const char *token)
{
    if (next_byte(r) != token[0] || (token[1] != '\0' && !slice_begins_with(rest(r), token)))
        return false;
    r->at += strlen(token);
    return true;
}

static bool expect(struct reader *r, const char *token)
{
    return take(r, token) || refuse_syntax(r);
}

/* The result is valid until the next string. */
static bool read_string(struct reader *r, struct dkv_slice *string_out)
{
    if (!expect(r, "\""))
        return false;
    buf_reset(&r->string);
    r->at = json_scan_decode_string(&r->string, (struct dkv_slice){r->text, r->len}, r->at);
    if (r->at == r->len || r->text[r->at] != '"')
        return refuse_syntax(r);
    r->at++;
    *string_out = message_slice((ProtobufCBinaryData){r->string.len, r->string.data});
    return true;
}

/* Empty if no number is next. */
static struct dkv_slice take_number(struct reader *r)
{
    struct dkv_slice number = {r->text + r->at, json_number_len(rest(r))};

    r->at += number.len;
    return number;
}

/* --- numbers, strings and bytes --- */

static bool parse_enum(const ProtobufCEnumDescriptor *type, struct dkv_slice text, bool is_name,
                       uint64_t *value_out)
{
    if (!is_name)
        return json_number_to_integer(text, true, value_out) &&
               (int64_t)*value_out == (int32_t)*value_out;
    for (unsigned i = 0; i < type->n_values; i++) {
        *value_out = (uint64_t)type->values[i].value;
        if (slice_is(text, type->values[i].name))
            return true;
    }
    return false;
}

static bool read_number(struct reader *r, const ProtobufCFieldDescriptor *field,
                        uint64_t *value_out)
{
    bool is_string = next_byte(r) == '"';
    struct dkv_slice text;

    if (field->type == PROTOBUF_C_TYPE_BOOL) {
        *value_out = take(r, "true");
        return *value_out != 0 || take(r, "false") || refuse_field(r, field, "takes true or false");
    }
    text = take_number(r);
    if (is_string && !read_string(r, &text))
        return false;
    if (field->type == PROTOBUF_C_TYPE_ENUM)
        return parse_enum(field->descriptor, text, is_string, value_out) ||
               refuse_field(r, field,
                            "takes the name of one of its values, in capitals, or its number");
    return json_number_to_integer(text, field->type == PROTOBUF_C_TYPE_INT64, value_out) ||
           refuse_field(r, field, "takes an integer of 64 bits");
}

/* The padding is complete or absent. */
static bool decode_base64(struct buf *to, const char *text, size_t len)
{
    if (len > 0 && text[len - 1] == '=' && (len % 4 != 0 || text[len - 3] == '='))
        return false;
    return text_decode_base64(to, text, len);
}

/* Most strings have no escape, and are decoded where they are. */
static bool take_plain_base64(struct reader *r)
{
    const char *first = r->text + r->at + 1, *quote = memchr(first, '"', r->len - r->at - 1);

    if (quote == NULL || memchr(first, '\\', (size_t)(quote - first)) != NULL ||
        !decode_base64(r->to, first, (size_t)(quote - first)))
        return false;
    r->at = (size_t)(quote + 1 - r->text);
    return true;
}

/* base64(1) breaks its lines, and etcd skips the breaks. */
static void remove_line_breaks(struct buf *text)
{
    uint8_t *bytes = text->data;
    size_t kept = 0;

    for (size_t i = 0, len = text->len; i < len; i++) {
        if (bytes[i] != '\r' && bytes[i] != '\n')
            bytes[kept++] = bytes[i];
    }
    text->len = kept;
}

static bool read_text(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    bool is_bytes = field->type == PROTOBUF_C_TYPE_BYTES;
    const char *fault = is_bytes ? "takes a string in base64" : "takes a string";
    struct dkv_slice string;

    if (next_byte(r) != '"')
        return refuse_field(r, field, fault);
    if (is_bytes && take_plain_base64(r))
        return true;
    if (!read_string(r, &string))
        return false;
    if (!is_bytes) {
        buf_add(r->to, string.data, string.len);
        return true;
    }
    remove_line_breaks(&r->string);
    return decode_base64(r->to, string.data, r->string.len) || refuse_field(r, field, fault);
}

/* --- values; those without a field are skipped --- */

static bool read_object(struct reader *r, const ProtobufCMessageDescriptor *type);
static bool read_list(struct reader *r, const ProtobufCFieldDescriptor *field);

static bool skip_value(struct reader *r)
{
    struct dkv_slice string;

    if (take(r, "{"))
        return read_object(r, NULL);
    if (take(r, "["))
        return read_list(r, NULL);
    if (next_byte(r) == '"')
        return read_string(r, &string);
    return take_number(r).len > 0 || take(r, "true") || take(r, "false") || expect(r, "null");
}

/* The length is padded to a fixed size, so that it can be filled in afterwards. */
static bool read_delimited(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    bool is_message = field->type == PROTOBUF_C_TYPE_MESSAGE;
    size_t at, len;

    if (is_message && !take(r, "{"))
        return refuse_field(r, field, "takes an object");
    buf_add_varint(r->to, (uint64_t)field->id << WIRE_TYPE_BITS | WIRE_BYTES);
    at = r->to->len;
    buf_add(r->to, "\0\0\0\0", LENGTH_BYTES);
    if (!(is_message ? read_object(r, field->descriptor) : read_text(r, field)))
        return false;
    len = r->to->len - at - LENGTH_BYTES;
    for (size_t i = 0; i < LENGTH_BYTES; i++)
        r->to->data[at + i] =
            (uint8_t)((len >> (7 * i) & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    return true;
}

static bool read_value(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    uint64_t number = 0;

    if (field == NULL)
        return skip_value(r);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE || field->type == PROTOBUF_C_TYPE_BYTES ||
        field->type == PROTOBUF_C_TYPE_STRING)
        return read_delimited(r, field);
    if (!read_number(r, field, &number))
        return false;
    buf_add_varint(r->to, (uint64_t)field->id << WIRE_TYPE_BITS | WIRE_VARINT);
    buf_add_varint(r->to, number);
    return true;
}

/* --- lists and objects, after their opening bracket --- */

static bool count_value(struct reader *r)
{
    if (r->depth > JSON_DEPTH_MAX)
        return fail(r, SERVICE_ETOO_DEEP);
    return ++r->values <= JSON_VALUES_MAX || fail(r, DKV_ETOOBIG);
}

static bool read_list(struct reader *r, const ProtobufCFieldDescriptor *field)
{
    if (take(r, "]"))
        return true;
    r->depth++;
    do {
        if (!count_value(r) || !read_value(r, field))
            return false;
    } while (take(r, ","));
    r->depth--;
    return expect(r, "]");
}

static bool is_camel_case_of(struct dkv_slice text, const char *name)
{
    const char *at = text.data, *end = at + text.len;

    for (; at < end && *name != '\0'; at++, name++) {
        bool begins_word = *name == '_';

        name += begins_word;
        if (*at != (begins_word ? *name - 'a' + 'A' : *name))
            return false;
    }
    return at == end && *name == '\0';
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *type,
                                                  struct dkv_slice name)
{
    for (unsigned i = 0; type != NULL && i < type->n_fields; i++) {
        if (is_camel_case_of(name, type->fields[i].name) || slice_is(name, type->fields[i].name))
            return &type->fields[i];
    }
    return NULL;
}

/* The members of a oneof share the place that says which of them is set. */
static bool is_oneof_set(const struct object *object, const ProtobufCFieldDescriptor *field)
{
    if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0)
        return false;
    for (unsigned i = 0; i < object->type->n_fields; i++) {
        if ((object->set >> i & 1) != 0 &&
            object->type->fields[i].quantifier_offset == field->quantifier_offset)
            return true;
    }
    return false;
}

static bool read_member(struct reader *r, struct object *object)
{
    const ProtobufCFieldDescriptor *field;
    struct dkv_slice name;
    uint64_t bit;

    if (!read_string(r, &name) || !expect(r, ":"))
        return false;
    field = find_field(object->type, name);
    if (field == NULL)
        return skip_value(r);
    bit = UINT64_C(1) << (field - object->type->fields);
    if ((object->named & bit) != 0)
        return refuse_field(r, field, "is given twice");
    object->named |= bit;
    if (take(r, "null"))
        return true;
    if (is_oneof_set(object, field))
        return refuse_field(r, field, "is given beside another member of its oneof");
    object->set |= bit;
    if (field->label != PROTOBUF_C_LABEL_REPEATED)
        return read_value(r, field);
    return take(r, "[") ? read_list(r, field) : refuse_field(r, field, "takes a list");
}

static bool read_object(struct reader *r, const ProtobufCMessageDescriptor *type)
{
    struct object object = {.type = type};

    dkv_assert(type == NULL || type->n_fields <= 8 * sizeof(object.set));
    if (take(r, "}"))
        return true;
    r->depth++;
    do {
        if (!count_value(r) || !read_member(r, &object))
            return false;
    } while (take(r, ","));
    r->depth--;
    return expect(r, "}");
}

int json_read_message(struct dkv_slice *text, const ProtobufCMessageDescriptor *type,
                      struct buf *to, char why[JSON_WHY_MAX])
{
    struct reader r = {.text = text->data, .len = text->len, .to = to, .why = why};

    if (next_byte(&r) == END_OF_TEXT)
        return DKV_ENOENT;
    if (!take(&r, "{")) {
        (void)snprintf(why, JSON_WHY_MAX, "the body is not a JSON object");
        return DKV_EINVAL;
    }
    if (read_object(&r, type))
        *text = rest(&r);
    buf_fini(&r.string);
    return r.status;
}
