#include "kv/trailer.h"

#include <stdatomic.h>
#include <string.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "kv/command.h"

enum { VERSION_MASK = 0x3f, HAS_WRITER = 0x40, HAS_TIME = 0x80, TIME_BYTES = 6 };

static bool has_trailer(const uint8_t *bytes, size_t len)
{
    return len >= KV_PAYLOAD_OFFSET && kv_version_has_trailers(bytes[0]) &&
           (bytes[1] & KV_HAS_TRAILER) != 0;
}

static bool take_last(size_t *len, size_t count)
{
    if (*len < KV_PAYLOAD_OFFSET + count)
        return false;
    *len -= count;
    return true;
}

bool kv_trailer_split(const void *data, size_t len, struct kv_trailer *trailer_out, size_t *len_out,
                      unsigned *version_out)
{
    const uint8_t *bytes = data;
    uint8_t flags;

    *trailer_out = (struct kv_trailer){0};
    *len_out = len;
    *version_out = kv_command_version(data, len);
    if (!has_trailer(bytes, len))
        return true;
    flags = bytes[len - 1];
    trailer_out->has_time = (flags & HAS_TIME) != 0;
    if (!take_last(&len, trailer_out->has_time ? 1 + TIME_BYTES : 1))
        return false;
    if (trailer_out->has_time)
        trailer_out->time_ms = get_u32(bytes + len) | (uint64_t)get_u16(bytes + len + 4) << 32;
    if (flags & HAS_WRITER) {
        size_t name_len = bytes[len - 1];

        if (name_len == 0 || !take_last(&len, 1 + name_len))
            return false;
        trailer_out->writer = (struct dkv_slice){bytes + len, name_len};
    }
    *len_out = len;
    *version_out = flags & VERSION_MASK;
    return flags != *version_out && *version_out >= 1 &&
           max_u64(*version_out, KV_COMMAND_VERSION_5) == bytes[0];
}

/* A command whose trailer is being replaced. */
struct edit {
    struct kv_trailer trailer;
    size_t len;
    unsigned version;
};

static struct edit begin_edit(const struct blob *command)
{
    struct edit edit;
    bool is_valid =
        kv_trailer_split(command->bytes, command->len, &edit.trailer, &edit.len, &edit.version);

    dkv_assert(is_valid && edit.len >= KV_PAYLOAD_OFFSET);
    return edit;
}

static size_t encode(const struct edit *edit, uint8_t to[KV_TRAILER_BYTES_MAX])
{
    const struct kv_trailer *trailer = &edit->trailer;
    size_t len = trailer->writer.len;
    unsigned flags = edit->version;

    dkv_assert(len <= KV_WRITER_BYTES_MAX && trailer->time_ms <= KV_TIME_MS_MAX);
    if (len > 0) {
        memcpy(to, trailer->writer.data, len);
        to[len++] = (uint8_t)trailer->writer.len;
        flags |= HAS_WRITER;
    }
    if (trailer->has_time) {
        put_u32(to + len, (uint32_t)trailer->time_ms);
        put_u16(to + len + 4, (uint16_t)(trailer->time_ms >> 32));
        len += TIME_BYTES;
        flags |= HAS_TIME;
    }
    if (len > 0)
        to[len++] = (uint8_t)flags;
    return len;
}

static struct blob *resize(struct blob *blob, size_t kept, size_t len)
{
    struct blob *resized;

    if (atomic_load_explicit(&blob->refs, memory_order_acquire) == 1) {
        resized = xrealloc(blob, sizeof(*blob) + len);
    } else {
        resized = xmalloc(sizeof(*blob) + len);
        atomic_init(&resized->refs, 1);
        memcpy(resized->bytes, blob->bytes, kept);
        blob_unref(blob);
    }
    resized->len = (uint32_t)len;
    return resized;
}

static struct blob *end_edit(struct blob *command, const struct edit *edit)
{
    uint8_t trailer[KV_TRAILER_BYTES_MAX];
    size_t len = encode(edit, trailer);

    if (len == 0 && edit->len == command->len)
        return command;
    command = resize(command, edit->len, edit->len + len);
    memcpy(command->bytes + edit->len, trailer, len);
    command->bytes[0] = (uint8_t)max_u64(len > 0 ? KV_COMMAND_VERSION_5 : 0, edit->version);
    command->bytes[1] =
        (uint8_t)((command->bytes[1] & ~KV_HAS_TRAILER) | (len > 0 ? KV_HAS_TRAILER : 0));
    return command;
}

void kv_command_set_writer(struct blob **command, struct dkv_slice name)
{
    struct edit edit = begin_edit(*command);

    edit.trailer.writer = name;
    *command = end_edit(*command, &edit);
}

void kv_command_set_time(struct blob **command, uint64_t time_ms)
{
    struct edit edit = begin_edit(*command);

    edit.trailer.has_time = true;
    edit.trailer.time_ms = time_ms;
    *command = end_edit(*command, &edit);
}

void kv_command_clear_time(struct blob **command)
{
    struct edit edit = begin_edit(*command);

    edit.trailer.has_time = false;
    *command = end_edit(*command, &edit);
}

void kv_command_require_version(struct blob *command, unsigned version)
{
    uint8_t *at = &command->bytes[has_trailer(command->bytes, command->len) ? command->len - 1 : 0];

    dkv_assert(command->len >= KV_PAYLOAD_OFFSET && version <= KV_COMMAND_VERSION);
    if ((*at & VERSION_MASK) < version)
        *at = (uint8_t)((*at & (HAS_WRITER | HAS_TIME)) | version);
    command->bytes[0] = (uint8_t)max_u64(command->bytes[0], version);
}
