/* From JSON to a packed message.  Unknown names and nulls are ignored. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/etcd/wire/json.h"
#include "api/json_large.h"
#include "base/text.h"
#include "base/assert.h"
#include "service/txn.h"

enum { LENGTH_BYTES = 5, NAME_MAX_BYTES = 48 };

struct reader {
    struct buf *to;
    char *why;
};

static bool refuse(struct reader *r, const ProtobufCFieldDescriptor *field, const char *wanted)
{
    (void)snprintf(r->why, JSON_WHY_MAX, "the field \"%s\" takes %s", field->name, wanted);
    return false;
}

static void add_varint(struct buf *to, uint64_t value)
{
    to->len += message_put_varint(buf_reserve(to, VARINT_BYTES_MAX), value);
}

/* --- numbers --- */

static bool parse_integer(const json_t *json, bool is_signed, uint64_t *value_out)
{
    const char *text = json_string_value(json);
    double real = json_real_value(json);
    char *end;

    if (json_is_integer(json)) {
        *value_out = (uint64_t)json_integer_value(json);
        return is_signed || json_integer_value(json) >= 0;
    }
    /* Some libraries write every number with a fraction. */
    if (json_is_real(json) && real > -0x1p53 && real < 0x1p53) {
        int64_t whole = (int64_t)real;

        *value_out = (uint64_t)whole;
        return !(real < (double)whole || real > (double)whole) && (is_signed || whole >= 0);
    }
    if (text == NULL || !((text[0] >= '0' && text[0] <= '9') || (is_signed && text[0] == '-')))
        return false;
    errno = 0;
    *value_out = is_signed ? (uint64_t)strtoll(text, &end, 10) : strtoull(text, &end, 10);
    return errno == 0 && end == text + json_string_length(json);
}

static bool parse_enum(const json_t *json, const ProtobufCEnumDescriptor *type, uint64_t *value_out)
{
    const ProtobufCEnumValue *named;

    if (!json_is_string(json))
        return parse_integer(json, true, value_out) && (int64_t)*value_out == (int32_t)*value_out;
    named = protobuf_c_enum_descriptor_get_value_by_name(type, json_string_value(json));
    *value_out = named != NULL ? (uint64_t)named->value : 0;
    return named != NULL;
}

static bool add_number(struct reader *r, const ProtobufCFieldDescriptor *field, const json_t *json)
{
    uint64_t value = json_is_true(json);

    if (field->type == PROTOBUF_C_TYPE_BOOL) {
        if (!json_is_boolean(json))
            return refuse(r, field, "true or false");
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        if (!parse_enum(json, field->descriptor, &value))
            return refuse(r, field, "the name of one of its values, in capitals, or its number");
    } else if (!parse_integer(json, field->type == PROTOBUF_C_TYPE_INT64, &value)) {
        return refuse(r, field, "an integer of 64 bits");
    }
    add_varint(r->to, (uint64_t)field->id << WIRE_TYPE_BITS | WIRE_VARINT);
    add_varint(r->to, value);
    return true;
}

/* --- fields with a length --- */

static bool add_fields(struct reader *r, const ProtobufCMessageDescriptor *type,
                       const json_t *object);

/* NULL if the field has no message. */
static const ProtobufCMessageDescriptor *message_type_of(const ProtobufCFieldDescriptor *field)
{
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return field->descriptor;
    return strcmp(field->name, "request_txn") == 0 ? &pb__txn_request__descriptor : NULL;
}

static bool add_content(struct reader *r, const ProtobufCFieldDescriptor *field, const json_t *json)
{
    const ProtobufCMessageDescriptor *type = message_type_of(field);
    const char *text = json_string_value(json);

    if (type != NULL)
        return json_is_object(json) ? add_fields(r, type, json) : refuse(r, field, "an object");
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return (text != NULL && text_decode_base64(r->to, text, json_string_length(json))) ||
               refuse(r, field, "a string in base64");
    if (text == NULL)
        return refuse(r, field, "a string");
    buf_add(r->to, text, json_string_length(json));
    return true;
}

/* The length is padded to a fixed size, so that it can be filled in afterwards. */
static bool add_value(struct reader *r, const ProtobufCFieldDescriptor *field, const json_t *json)
{
    size_t at, len;

    if (field->type != PROTOBUF_C_TYPE_MESSAGE && field->type != PROTOBUF_C_TYPE_BYTES &&
        field->type != PROTOBUF_C_TYPE_STRING)
        return add_number(r, field, json);
    add_varint(r->to, (uint64_t)field->id << WIRE_TYPE_BITS | WIRE_BYTES);
    at = r->to->len;
    buf_add(r->to, "\0\0\0\0", LENGTH_BYTES);
    if (!add_content(r, field, json))
        return false;
    len = r->to->len - at - LENGTH_BYTES;
    for (size_t i = 0; i < LENGTH_BYTES; i++)
        r->to->data[at + i] =
            (uint8_t)((len >> (7 * i) & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    return true;
}

/* --- messages --- */

/* By the name of the .proto, or in lowerCamelCase. */
static const json_t *member_for(const json_t *object, const ProtobufCFieldDescriptor *field)
{
    const json_t *member = json_object_get(object, field->name);
    char camel[NAME_MAX_BYTES], *to = camel;

    if (member != NULL)
        return member;
    dkv_assert(strlen(field->name) < sizeof(camel));
    for (const char *at = field->name; *at != '\0'; at++) {
        if (*at != '_')
            *to++ = (char)(at > field->name && at[-1] == '_' ? *at - 'a' + 'A' : *at);
    }
    *to = '\0';
    return json_object_get(object, camel);
}

static bool add_field(struct reader *r, const ProtobufCFieldDescriptor *field, const json_t *json)
{
    if (field->label != PROTOBUF_C_LABEL_REPEATED)
        return add_value(r, field, json);
    if (!json_is_array(json))
        return refuse(r, field, "a list");
    for (size_t i = 0; i < json_array_size(json); i++) {
        if (!add_value(r, field, json_array_get(json, i)))
            return false;
    }
    return true;
}

static bool add_fields(struct reader *r, const ProtobufCMessageDescriptor *type,
                       const json_t *object)
{
    for (unsigned i = 0; i < type->n_fields; i++) {
        const json_t *member = member_for(object, &type->fields[i]);

        if (member != NULL && !json_is_null(member) && !add_field(r, &type->fields[i], member))
            return false;
    }
    return true;
}

/* Returns the place of the quote that ends the string, or `end`. */
static const char *skip_string(const char *at, const char *end)
{
    while ((at = memchr(at + 1, '"', (size_t)(end - at - 1))) != NULL) {
        const char *before = at;

        while (before[-1] == '\\')
            before--;
        if ((at - before) % 2 == 0)
            return at;
    }
    return end;
}

/* A stream's requests follow each other in one body.  What is malformed is left to the parser. */
static int measure_object(struct dkv_slice text, size_t *len_out)
{
    const char *begin = text.data, *end = begin + text.len;
    size_t depth = 0;

    *len_out = text.len;
    for (const char *at = begin; at < end; at++) {
        if (*at == '"' && (at = skip_string(at, end)) == end)
            break;
        if ((*at == '{' || *at == '[') && ++depth > JSON_DEPTH_MAX)
            return SERVICE_ETOO_DEEP;
        if ((*at == '}' || *at == ']') && --depth == 0) {
            *len_out = (size_t)(at + 1 - begin);
            break;
        }
    }
    return DKV_OK;
}

static void skip(struct dkv_slice *text, size_t len)
{
    *text = (struct dkv_slice){(const char *)text->data + len, text->len - len};
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

int json_read_message(struct dkv_slice *text, const ProtobufCMessageDescriptor *type,
                      struct buf *to, char why[JSON_WHY_MAX])
{
    json_error_t error;
    json_t *json;
    size_t len;
    int status;

    while (text->len > 0 && is_blank(*(const char *)text->data))
        skip(text, 1);
    if (text->len == 0)
        return DKV_ENOENT;
    (void)snprintf(why, JSON_WHY_MAX, "the body is not a JSON object");
    status = slice_begins_with(*text, "{") ? measure_object(*text, &len) : DKV_EINVAL;
    if (status != DKV_OK)
        return status;
    status = json_large_load((struct dkv_slice){text->data, len}, &json, &error);
    if (status == DKV_EINVAL)
        (void)snprintf(why, JSON_WHY_MAX, "the body is not valid JSON at line %d, column %d",
                       error.line, error.column);
    if (status != DKV_OK)
        return status;
    skip(text, len);
    status = add_fields(&(struct reader){to, why}, type, json) ? DKV_OK : DKV_EINVAL;
    json_decref(json);
    return status;
}
