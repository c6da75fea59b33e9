#include "service/auth/writer.h"

#include <string.h>

#include "access/users.h"
#include "base/assert.h"
#include "base/slice.h"
#include "kv/trailer.h"
#include "service/auth/rights.h"
#include "service/private.h"

static struct dkv_slice stored_form(const struct service_op *op)
{
    const char *name = op->caller->name;

    _Static_assert(1 + ACCESS_USER_NAME_MAX <= KV_WRITER_BYTES_MAX, "no name is cut");
    if (service_caller_user(op) != NULL)
        name = op->caller->user->name[0] != '\0' ? strchr(name, ':') : "";
    else if (access_guard_is_first(op->caller))
        name = ":";
    dkv_assert(name != NULL);
    return (struct dkv_slice){name, strlen(name)};
}

void service_writer_attach(struct service_op *op, struct blob **command)
{
    /* This also finds the caller again, if the tokens have changed. */
    if (service_caller_name(op).len > 0)
        kv_command_set_writer(command, stored_form(op));
}

struct service_writer service_writer_of(const struct kv_change *change)
{
    const char *name = change->writer.name.data;
    size_t len = change->writer.name.len;

    if (change->writer.kind == KV_WRITER_EXPIRY)
        return (struct service_writer){.kind = WRITER_EXPIRY};
    if (change->writer.kind == KV_WRITER_ANONYMOUS)
        return (struct service_writer){.kind = WRITER_ANONYMOUS};
    if (len == 0)
        return (struct service_writer){.kind = WRITER_UNKNOWN};
    if (name[0] != ':')
        return (struct service_writer){WRITER_TOKEN, {name, len}};
    if (len > 1)
        return (struct service_writer){WRITER_USER, {name + 1, len - 1}};
    return (struct service_writer){WRITER_TOKEN_FILE, {ACCESS_ROOT, strlen(ACCESS_ROOT)}};
}

const char *service_writer_kind_text(enum writer_kind kind)
{
    static const char *const texts[] = {[WRITER_ANONYMOUS] = "anonymous",
                                        [WRITER_EXPIRY] = "expiry",
                                        [WRITER_TOKEN] = "token",
                                        [WRITER_USER] = "user",
                                        [WRITER_TOKEN_FILE] = "token_file"};

    dkv_assert(kind > WRITER_UNKNOWN && kind <= WRITER_TOKEN_FILE);
    return texts[kind];
}

struct service_writer service_writer_parse(struct dkv_slice text)
{
    const char *bytes = text.data;

    if (slice_is(text, "(anonymous)"))
        return (struct service_writer){WRITER_ANONYMOUS, text};
    if (slice_is(text, "(expiry)"))
        return (struct service_writer){WRITER_EXPIRY, text};
    for (enum writer_kind kind = WRITER_TOKEN; kind <= WRITER_TOKEN_FILE; kind++) {
        const char *prefix = service_writer_kind_text(kind);
        size_t len = strlen(prefix);

        if (text.len > len && memcmp(bytes, prefix, len) == 0 && bytes[len] == ':')
            return (struct service_writer){kind, {bytes + len + 1, text.len - len - 1}};
    }
    return (struct service_writer){WRITER_UNKNOWN, text};
}

bool service_writer_matches(const struct service_writer *wanted, const struct kv_change *change)
{
    struct service_writer writer = service_writer_of(change);

    dkv_assert(wanted->name.len > 0);
    if (wanted->kind == WRITER_ANONYMOUS || wanted->kind == WRITER_EXPIRY)
        return wanted->kind == writer.kind;
    return (wanted->kind == WRITER_UNKNOWN || wanted->kind == writer.kind) &&
           writer.name.len == wanted->name.len && kv_key_compare(writer.name, wanted->name) == 0;
}
