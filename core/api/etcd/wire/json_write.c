/* From a packed message to JSON.  The module packs each field once and the items of a list in a row,
 * and leaves zero values out, so the fields are written as they come. */
#include <event2/buffer.h>
#include <stdio.h>

#include "api/etcd/wire/json.h"
#include "base/text.h"
#include "base/assert.h"

static void drop(struct json_writer *w, struct evbuffer *from, size_t len)
{
    (void)evbuffer_drain(from, len);
    w->position += len;
}

static uint64_t take_varint(struct json_writer *w, struct evbuffer *from)
{
    uint8_t bytes[VARINT_BYTES_MAX] = {0};
    struct decoder copy = decoder_of(bytes, sizeof(bytes));
    uint64_t value;

    (void)evbuffer_copyout(from, bytes, sizeof(bytes));
    value = decoder_varint(&copy);
    dkv_assert(!copy.failed);
    drop(w, from, (size_t)(copy.at - bytes));
    return value;
}

static void open_object(struct json_writer *w, const ProtobufCMessageDescriptor *type, uint64_t len,
                        struct buf *to)
{
    dkv_assert(w->depth < JSON_DEPTH_MAX);
    w->levels[w->depth++] = (struct json_level){.type = type, .end = w->position + len};
    buf_add_u8(to, '{');
}

static void end_list(const struct json_level *level, struct buf *to)
{
    if (level->last != NULL && level->last->label == PROTOBUF_C_LABEL_REPEATED)
        buf_add_u8(to, ']');
}

static void add_name(struct json_level *level, const ProtobufCFieldDescriptor *field,
                     struct buf *to)
{
    if (field == level->last) {
        dkv_assert(field->label == PROTOBUF_C_LABEL_REPEATED);
        buf_add_u8(to, ',');
        return;
    }
    end_list(level, to);
    buf_add_text(to, level->last != NULL ? ",\"" : "\"");
    buf_add_text(to, field->name);
    buf_add_text(to, field->label == PROTOBUF_C_LABEL_REPEATED ? "\":[" : "\":");
    level->last = field;
}

/* JavaScript would round a number of 64 bits, so it is a string. */
static void add_number(const ProtobufCFieldDescriptor *field, uint64_t value, struct buf *to)
{
    char text[sizeof("\"-9223372036854775808\"")];

    if (field->type == PROTOBUF_C_TYPE_ENUM) {
        buf_addf(to, "\"%s\"",
                 protobuf_c_enum_descriptor_get_value(field->descriptor, (int)value)->name);
        return;
    }
    if (field->type == PROTOBUF_C_TYPE_BOOL)
        (void)snprintf(text, sizeof(text), "true");
    else if (field->type == PROTOBUF_C_TYPE_UINT32)
        (void)snprintf(text, sizeof(text), "%u", (unsigned)value);
    else if (field->type == PROTOBUF_C_TYPE_INT64)
        (void)snprintf(text, sizeof(text), "\"%lld\"", (long long)value);
    else
        (void)snprintf(text, sizeof(text), "\"%llu\"", (unsigned long long)value);
    buf_add_text(to, text);
}

static const void *peek(struct evbuffer *from, size_t len)
{
    const void *data = len > 0 ? (const void *)evbuffer_pullup(from, (ev_ssize_t)len) : "";

    dkv_assert(data != NULL);
    return data;
}

static void continue_bytes(struct json_writer *w, struct evbuffer *from, struct buf *to)
{
    /* A multiple of three needs no padding. */
    enum { PART_BYTES = 48 << 10 };
    size_t len = w->bytes_left < PART_BYTES ? w->bytes_left : PART_BYTES;

    text_add_base64(to, peek(from, len), len);
    drop(w, from, len);
    w->bytes_left -= len;
    if (w->bytes_left == 0)
        buf_add_u8(to, '"');
}

static void add_bytes(struct json_writer *w, const ProtobufCFieldDescriptor *field, size_t len,
                      struct evbuffer *from, struct buf *to)
{
    if (field->type == PROTOBUF_C_TYPE_STRING) {
        text_add_go_string(to, peek(from, len), len);
        drop(w, from, len);
        return;
    }
    buf_add_u8(to, '"');
    w->bytes_left = len;
    continue_bytes(w, from, to);
}

static void add_field(struct json_writer *w, struct evbuffer *from, struct buf *to)
{
    struct json_level *level = &w->levels[w->depth - 1];
    uint64_t tag = take_varint(w, from), value = take_varint(w, from);
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field(level->type, (unsigned)(tag >> WIRE_TYPE_BITS));

    dkv_assert(field != NULL);
    add_name(level, field, to);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        open_object(w, field->descriptor, value, to);
    else if (field->type == PROTOBUF_C_TYPE_BYTES || field->type == PROTOBUF_C_TYPE_STRING)
        add_bytes(w, field, value, from, to);
    else
        add_number(field, value, to);
}

void json_writer_begin(struct json_writer *writer, const ProtobufCMessageDescriptor *type,
                       size_t len, struct buf *to)
{
    dkv_assert(writer->depth == 0);
    open_object(writer, type, len, to);
}

void json_writer_run(struct json_writer *writer, struct evbuffer *from, struct buf *to,
                     size_t until)
{
    while (writer->depth > 0) {
        const struct json_level *level = &writer->levels[writer->depth - 1];

        dkv_assert(writer->position <= level->end);
        if (writer->position == level->end) {
            end_list(level, to);
            buf_add_u8(to, '}');
            writer->depth--;
        } else if (to->len >= until) {
            return;
        } else if (writer->bytes_left > 0) {
            continue_bytes(writer, from, to);
        } else {
            add_field(writer, from, to);
        }
    }
}
