#include "replica/warnings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/text.h"

static bool is_valid_kind(const char *kind)
{
    size_t len = strspn(kind, "abcdefghijklmnopqrstuvwxyz0123456789_");

    return len > 0 && len < WARNING_KIND_SIZE && kind[len] == '\0';
}

static void copy_printable(char *to, size_t size, const char *from)
{
    (void)snprintf(to, size, "%s", from);
    text_make_utf8(to);
    for (; *to != '\0'; to++) {
        if ((uint8_t)*to < ' ' || *to == 0x7f)
            *to = '?';
    }
}

void warning_list_add(struct warning_list *list, const char *member, const char *kind,
                      const char *text)
{
    struct warning warning = {0};

    dkv_assert(is_valid_kind(kind));
    copy_printable(warning.member, sizeof(warning.member), member);
    copy_printable(warning.kind, sizeof(warning.kind), kind);
    copy_printable(warning.text, sizeof(warning.text), text);
    warning_list_append(list, &(struct warning_list){&warning, 1});
}

void warning_list_append(struct warning_list *list, const struct warning_list *more)
{
    if (more->count == 0)
        return;
    list->items = xreallocarray(list->items, list->count + more->count, sizeof(*list->items));
    memcpy(list->items + list->count, more->items, more->count * sizeof(*list->items));
    list->count += more->count;
}

void warning_list_fini(struct warning_list *list)
{
    free(list->items);
    *list = (struct warning_list){0};
}

void warning_list_encode(struct buf *to, const struct warning_list *list)
{
    dkv_assert(list->count <= WARNINGS_PER_MEMBER_MAX);
    buf_add_u8(to, (uint8_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        buf_add_string(to, list->items[i].kind);
        buf_add_string(to, list->items[i].text);
    }
}

int warning_list_decode(const uint8_t *data, size_t len, const char *member,
                        struct warning_list *list_out)
{
    struct decoder d = decoder_of(data, len);
    uint8_t count = decoder_u8(&d);

    *list_out = (struct warning_list){0};
    if (d.failed || count > WARNINGS_PER_MEMBER_MAX)
        return DKV_EINVAL;
    while (list_out->count < count) {
        char kind[WARNING_KIND_SIZE], text[WARNING_TEXT_SIZE];

        if (!decoder_string(&d, kind, sizeof(kind)) || !is_valid_kind(kind) ||
            !decoder_string(&d, text, sizeof(text))) {
            warning_list_fini(list_out);
            return DKV_EINVAL;
        }
        warning_list_add(list_out, member, kind, text);
    }
    return DKV_OK;
}
